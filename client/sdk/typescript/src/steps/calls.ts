// A step that calls other jobs. They form a batch, and the collector, which waits for that batch,
// sends their results to the caller as a signal. Each library's collector serves all the others.
import { listJobs } from "../api.js";
import type { StepOutcome, StepRow } from "../backend.js";
import { batchResults, cancel, currentBackend, getBatch, getJob } from "../client.js";
import { invalidError, MusterError, Snooze, StepError } from "../errors.js";
import type { AnyJob, Run } from "../handler.js";
import { hasEnded, type JobInfo } from "../info.js";
import { Job, storeJobs } from "../job.js";
import { encode, FOR_LINE } from "../json.js";
import { checkOptions, computeKeyOptions, type JobOptions, mergeOptions } from "../options.js";
import { isWorthWaiting } from "../transport/failure.js";
import type { IfFailed } from "./api.js";
import type { StepHost } from "./host.js";

/** Children with the same kind and options. */
export interface Children {
  job: Job;
  args: unknown[];
  options: JobOptions;
}

/** The collector's args: the caller, its step, and the children in the order of their results. */
interface Collection {
  id: string;
  name: string;
  ids: string[];
  if_failed?: IfFailed;
}

/** Among the results, an object with this key stands for a child that has failed. */
const ERROR_KEY = "muster.error";
const HIDDEN = "[hidden]";
/** A queue's default limits must not end a collector, or its caller would wait forever. */
const NO_LIMITS = { expiresIn: "3650d", totalTimeout: "3650d", maxAttempts: 1000 };
/** The errors that keep the results from the caller, whose step then fails. */
const UNDELIVERABLE_CODES = ["batch_failed", "too_big", "hidden_result", "invalid_result"];
/** The errors that say that the job, or its step, has already ended. */
const UNWANTED_CODES = ["wrong_state", "too_late", "key_conflict", "not_found", "gone"];
/** Submits fail fast during an outage. */
const RETRY_PAUSE_MS = 500;

/** Repeats the requests until muster is back, or the run is stopped. */
export async function retryThroughOutage<T>(run: StepHost, requests: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await requests();
    } catch (error) {
      if (!(error instanceof MusterError && isWorthWaiting(error))) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, RETRY_PAUSE_MS));
    run.throwIfStopped();
  }
}

function ignoreIfEnded(error: MusterError): undefined {
  if (!UNWANTED_CODES.includes(error.code)) throw error;
}

export function childrenOf(job: AnyJob, args: Iterable<unknown>, shared: object, own = {}) {
  return { job: job as Job, args: [...args], options: mergeOptions(shared, own) };
}

/** Refuses a child in the caller's ordered group, where it would never start. */
export async function refuseOwnOrderedGroup(
  caller: Run,
  { job, args, options }: Children,
): Promise<void> {
  const merged = mergeOptions(job.options, options);
  if (caller.groupKey === undefined || (merged.queue ?? "default") !== caller.queue) return;
  const keys = computeKeyOptions(job.kind, merged, args) ?? [checkOptions(job.kind, merged)];
  if (!keys.some(({ groupKey }) => groupKey === caller.groupKey)) return;
  const { ordered, uniqueKey } = await getJob(caller.id);
  // A unique key without a group is an ordered group of its own.
  if (ordered || uniqueKey === caller.groupKey)
    throw invalidError(
      `the child job ${job.kind} would deadlock with its parent in ordered group ` +
        `${caller.groupKey}; use a different group or queue`,
    );
}

/**
 * Submits the children, and then the collector, which seals the batch. Each job has an idempotency
 * key, so this is safe to repeat.
 */
export async function submitChildrenAndCollector(
  { id, queue }: Run,
  { name, origin }: StepRow,
  groups: readonly Children[],
  ifFailed: IfFailed,
): Promise<void> {
  const batch = `${id}/${origin}`;
  const known = await getBatch(batch).catch(ignoreIfEnded);
  if (known && known.state !== "open") return;
  const { priority } = await getJob(id);
  const ids: string[] = [];
  for (const [i, { job, args, options }] of groups.entries()) {
    const key = { idempotencyKey: i ? `${batch}+${i}` : batch, idempotencyUntil: undefined };
    const all = { ...options, batch, keepResult: true, spool: false, ...key };
    for (const child of await job.submitMany(args, all)) ids.push(child.id);
  }
  const collection: Collection = { id, name, ids };
  if (ifFailed !== "wait") collection.if_failed = ifFailed;
  // The collector bypasses submit(), since the application's hooks are for its own jobs.
  await storeJobs({
    definition: collector,
    args: [encode(collection, "args")],
    options: {
      ...{ queue, after: [batch], expect: ids.length, runIf: "ended", idempotencyKey: batch },
      ...{ priority, ...NO_LIMITS },
    },
    keys: undefined,
    many: false,
    spool: false,
  });
}

/** Returns the batches of those calls of a job that are in one of these states. */
function batchesOfCalls({ id, steps = [] }: JobInfo, ...states: StepRow["state"][]): string[] {
  const calls = steps.filter((step) => step.type === "call" && states.includes(step.state));
  return calls.map((call) => `${id}/${call.origin}`);
}

/** Cancels a call's children, and theirs in turn. Returns whether all of them have stopped. */
async function cancelChildren(batch: string): Promise<boolean> {
  const known = await getBatch(batch).catch(ignoreIfEnded);
  if (!known?.members) return true;
  const children = await listJobs({ batch, limit: known.members });
  for (const { id, state } of children) if (!hasEnded(state)) await cancel(id).catch(ignoreIfEnded);
  let haveStopped = !(await getBatch(batch)).pending;
  for (const { id } of children.filter(({ state }) => state !== "completed")) {
    const child = await getJob(id).catch(ignoreIfEnded);
    for (const inner of child ? batchesOfCalls(child, "open", "timeout") : [])
      if (!(await cancelChildren(inner))) haveStopped = false;
  }
  return haveStopped;
}

/** A call that has timed out fails, but only once none of its children can do any more work. */
export async function failIfCallTimedOut(caller: Run, row: StepRow): Promise<StepRow> {
  if (row.type !== "call" || row.state !== "timeout") return row;
  if (!(await cancelChildren(`${caller.id}/${row.origin}`))) throw new Snooze("1s");
  // Every replay hands this text to the handler, so it must not change between versions.
  const error = { code: "timeout", message: "its jobs have not ended in time" };
  return { ...row, state: "failed", error };
}

export function withStepErrors({ name, result }: StepRow): unknown[] {
  const list = result as ({ [ERROR_KEY]?: StepRow["error"] } | null)[];
  return list.map((one) => (one?.[ERROR_KEY] ? new StepError(name, one[ERROR_KEY]) : one));
}

/** Returns why a child has no result, in the form that StepError parses. */
async function readChildError(id: string): Promise<StepOutcome["error"]> {
  const job = await getJob(id).catch(ignoreIfEnded);
  if (job && (!hasEnded(job.state) || job.state === "completed")) throw new Snooze("1s"); // retried
  const state = job?.state ?? "gone";
  const why = `${job?.error?.code ?? state}: ${job?.error?.message ?? `the job is ${state}`}`;
  return { code: "child_failed", message: `job ${id} failed with ${why}` };
}

async function isCallerWaiting(id: string, batch: string): Promise<boolean> {
  const job = await getJob(id).catch(ignoreIfEnded);
  if (!job || (hasEnded(job.state) && job.state !== "parked")) return false;
  return batchesOfCalls(job, "open").includes(batch);
}

function containsMaskedValue(value: unknown): boolean {
  if (typeof value !== "object" || !value) return value === HIDDEN;
  return Object.values(value).some(containsMaskedValue);
}

/** Returns the children's results in the order of `ids`, or the error of the first without one. */
async function readOutcomeOrSnooze(
  batch: string,
  { ids, if_failed }: Collection,
): Promise<StepOutcome> {
  const { state, lost, pending } = await getBatch(batch);
  if (!if_failed && (lost || state === "failed"))
    throw new MusterError(
      "batch_failed",
      `a job in batch ${batch} expired, was cancelled, or was deleted`,
    );
  // Somebody may retry a parked child, or has just done so.
  if (if_failed ? pending : state !== "completed") throw new Snooze("1m");
  const results = new Map<string, unknown>();
  for await (const { id, result } of batchResults(batch)) {
    if (containsMaskedValue(result))
      throw new MusterError(
        "hidden_result",
        `the result of job ${id} contains a key that is masked ` +
          "by `muster web --hide`; rename that key",
      );
    results.set(id, result);
  }
  for (const id of if_failed ? ids.filter((id) => !results.has(id)) : []) {
    const error = await readChildError(id);
    if (if_failed === "throw") return { error };
    results.set(id, { [ERROR_KEY]: error });
  }
  const inOrder = ids.map((id) => results.get(id));
  return { result: encode(inOrder, "results", FOR_LINE) };
}

/** A broker whose disk was nearly full has dropped the results, so a retry cannot help. */
function rethrowDropAsBatchFailed(error: MusterError): never {
  throw error.code === "disk_reserve" ? new MusterError("batch_failed", error.message) : error;
}

async function runCollector(call: Collection, { after: [batch = ""] }: Run): Promise<void> {
  const origin = batch.slice(call.id.length + 1);
  const signal = (outcome: StepOutcome) =>
    currentBackend()
      .signal(call.id, call.name, { ...outcome, origin })
      .catch(ignoreIfEnded);
  try {
    await signal(await readOutcomeOrSnooze(batch, call).catch(rethrowDropAsBatchFailed));
  } catch (error) {
    if (error instanceof Snooze && !(await isCallerWaiting(call.id, batch))) return;
    const { code, message } = error as MusterError;
    if (!UNDELIVERABLE_CODES.includes(code)) throw error;
    await signal({ error: { code, message } });
  }
}

export const collector = new Job("muster.collect", { run: runCollector });

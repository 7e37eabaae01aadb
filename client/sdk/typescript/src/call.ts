// A step that calls other jobs. They form a batch, and the collector, which waits for that batch,
// sends their results to the caller as a signal. Each library's collector serves all the others.
import { currentBackend, batchResults, getBatch, getJob } from "./client.js";
import { invalidError, MusterError, Snooze } from "./errors.js";
import { Job, type Run, storeJobs } from "./job.js";
import { encode, FOR_LINE } from "./json.js";
import { checkOptions, type JobOptions, computeKeyOptions, mergeOptions } from "./options.js";
import type { StepOutcome, StepRow } from "./steps.js";

interface Children<Args, Result, Input> {
  job: Job<Args, Result, Input>;
  args: Input[];
  options: JobOptions<Input>;
}

/** The collector's args: the caller, its step, and the children in the order of their results. */
interface Collection {
  id: string;
  name: string;
  ids: string[];
}

const HIDDEN = "[hidden]";
/** A queue's default limits must not end a collector, or its caller would wait forever. */
const NO_LIMITS = { expiresIn: "3650d", totalTimeout: "3650d", maxAttempts: 1000 };
/** The errors that keep the results from the caller, whose step then fails. */
const UNDELIVERABLE_CODES = ["batch_failed", "too_big", "hidden_result", "invalid_result"];
/** The errors that say that the caller, or its step, has already ended. */
const UNWANTED_CODES = ["wrong_state", "too_late", "key_conflict", "not_found", "gone"];

/** Refuses a child in the caller's ordered group, where it would never start. */
export async function refuseOwnOrderedGroup<Args, Result, Input>(
  caller: Run,
  { job, args, options }: Children<Args, Result, Input>,
): Promise<void> {
  const merged = mergeOptions(job.options, options as JobOptions);
  if (caller.groupKey === undefined || (merged.queue ?? "default") !== caller.queue) return;
  const keys = computeKeyOptions(job.kind, merged, args) ?? [checkOptions(job.kind, merged)];
  if (!keys.some(({ groupKey }) => groupKey === caller.groupKey)) return;
  const { ordered, uniqueKey } = await getJob(caller.id);
  // A unique key without a group is an ordered group of its own.
  if (ordered || uniqueKey === caller.groupKey)
    throw invalidError(
      `${job.kind} would wait behind its caller in the ordered group ${caller.groupKey}; ` +
        "give it another group or queue",
    );
}

/**
 * Submits the children, and then the collector, which seals the batch. Each job has an idempotency
 * key, so this is safe to repeat.
 */
export async function submitChildrenAndCollector<Args, Result, Input>(
  { id, queue }: Run,
  { name, origin }: StepRow,
  { job, args, options }: Children<Args, Result, Input>,
): Promise<void> {
  const batch = `${id}/${origin}`;
  const known = await getBatch(batch).catch((error: MusterError) => {
    if (error.code !== "not_found") throw error;
  });
  if (known && known.state !== "open") return;
  const sent = await job.submitMany(args, {
    ...options,
    batch,
    keepResult: true,
    spool: false,
    idempotencyKey: batch,
  });
  const collection: Collection = { id, name, ids: sent.map((child) => child.id) };
  // The collector bypasses submit(), since the application's hooks are for its own jobs.
  await storeJobs({
    definition: collector,
    args: [encode(collection, "args")],
    options: {
      ...{ queue, after: [batch], expect: sent.length, runIf: "ended", idempotencyKey: batch },
      ...NO_LIMITS,
    },
    keys: undefined,
    many: false,
    spool: false,
  });
}

function containsMaskedValue(value: unknown): boolean {
  if (typeof value !== "object" || !value) return value === HIDDEN;
  return Object.values(value).some(containsMaskedValue);
}

/** Returns the children's results as JSON, in the order of `ids`. Snoozes while one is parked. */
async function readResultsOrSnooze(batch: string, ids: readonly string[]): Promise<string> {
  const { state, lost } = await getBatch(batch);
  if (lost || state === "failed")
    throw new MusterError("batch_failed", `a job of ${batch} was cancelled, expired or deleted`);
  if (state !== "completed") throw new Snooze("1m"); // somebody may retry a parked child
  const results = new Map<string, unknown>();
  for await (const { id, result } of batchResults(batch)) {
    if (containsMaskedValue(result))
      throw new MusterError(
        "hidden_result",
        `\`muster web --hide\` masks a key in the result of job ${id}; rename that key`,
      );
    results.set(id, result);
  }
  const inOrder = ids.map((id) => results.get(id));
  return encode(inOrder, "results", FOR_LINE);
}

/** A broker whose disk was nearly full has dropped the results, so a retry cannot help. */
function rethrowDropAsBatchFailed(error: MusterError): never {
  throw error.code === "disk_reserve" ? new MusterError("batch_failed", error.message) : error;
}

async function runCollector(
  { id, name, ids }: Collection,
  { after: [batch = ""] }: Run,
): Promise<void> {
  const signal = (outcome: StepOutcome) =>
    currentBackend()
      .signal(id, name, { ...outcome, origin: batch.slice(id.length + 1) })
      .catch((error: MusterError) => {
        if (!UNWANTED_CODES.includes(error.code)) throw error;
      });
  try {
    await signal({ result: await readResultsOrSnooze(batch, ids).catch(rethrowDropAsBatchFailed) });
  } catch (error) {
    const { code, message } = error as MusterError;
    if (!UNDELIVERABLE_CODES.includes(code)) throw error;
    await signal({ error: { code, message } });
  }
}

export const collector = new Job("muster.collect", { run: runCollector });

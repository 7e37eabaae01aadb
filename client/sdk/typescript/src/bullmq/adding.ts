// Adds jobs: BullMQ's options become muster's.
import type { IQueueBackend, JobJson } from "bullmq";
import { invalidError } from "../errors.js";
import type { CheckedOptions } from "../options.js";
import { ANY_CHANGE, jobAdd, queueChange } from "./call-order.js";
import { type AddPlan, planKeepLast } from "./deduplication.js";
import { checkSupported, warnOnce } from "./errors.js";
import { finishedOn, idOf, type Keep, LINGER_MS, type Meta, metaOf, pack } from "./format.js";
import { ownIdOf, type Row, toDuration, toKeep, toKey } from "./format.js";
import { CALL_BYTES, type PendingCall } from "./offline-queue.js";
import { type NewJob, send } from "./ordered-adds.js";
import { type RemoteQueue, readJob } from "./remote-queue.js";
import type { Trimmers } from "./retention.js";

/** Adds the scheduler for a job with the option `repeat` of BullMQ 5, and returns the job's ID. */
type AddRepeatable = (job: JobJson) => Promise<string>;

/** The tag of an add that is not ready to be sent yet. Later adds must not overtake it. */
const HELD_ADD = "held add";
const META_MAX_BYTES = 1024;
/** The most bytes of UTF-8 for one unit of a string's length. */
const BYTES_PER_UNIT_MAX = 3;
/** The highest of BullMQ's priorities at each of muster's. 0 stands for none. */
const PRIORITY_LEVELS = [0, 1, 2, 3, 4, 5, 10, 20, 100, Infinity];

/** By level and queue, the first of BullMQ's priorities that this process has used. */
const firstPriorities = new Map<string, number>();

function warnIfLevelIsShared(queue: string, level: number, priority: number): void {
  const key = `${level} ${queue}`;
  const other = firstPriorities.get(key) ?? priority;
  firstPriorities.set(key, other);
  if (other !== priority)
    warnOnce(
      "priorities",
      `priorities ${other} and ${priority} are treated as equal in queue ${queue}; ` +
        "muster's priority levels are 1, 2, 3, 4, 5, 6-10, 11-20, 21-100, and over 100",
    );
}

function toPriority(queue: string, priority = 0): number {
  const level = PRIORITY_LEVELS.findIndex((highest) => !(priority > highest)); // NaN is none
  const hasOwnLevel = priority <= 5;
  if (!hasOwnLevel) warnIfLevelIsShared(queue, level, priority);
  return level;
}

function toRetainFor({ count, age = Infinity }: Keep): string {
  if (count === 0) return toDuration(LINGER_MS);
  return toDuration(1000 * age);
}

function serializeMeta(meta: Meta): string {
  const text = JSON.stringify(meta);
  const mayBeTooLong = BYTES_PER_UNIT_MAX * text.length > META_MAX_BYTES;
  if (mayBeTooLong && Buffer.byteLength(text) > META_MAX_BYTES)
    throw invalidError(
      "the job's name and options exceed the 1 KiB limit; move long values into the job data",
    );
  return text;
}

/** The options that a job has in common with a schedule. BullMQ itself decides about retries. */
export function sharedOptions(queue: string, meta: Meta): CheckedOptions {
  const { opts } = meta;
  checkSupported(opts);

  return {
    queue,
    meta: serializeMeta(meta),
    priority: toPriority(queue, opts.priority),
    maxAttempts: 1_000_000,
    runTimeout: "49d",
    retainFor: toRetainFor(toKeep(opts.removeOnComplete)),
    discardFailed: toKeep(opts.removeOnFail).count === 0,
  };
}

function toNewJob(queue: string, json: JobJson, moreMeta?: Partial<Meta>): NewJob {
  const { name, data = "{}", opts, timestamp } = json;
  const meta = { bullmq: `${name}`, opts, at: timestamp, ...moreMeta };
  const options = sharedOptions(queue, meta);
  const ownId = ownIdOf(meta);

  let delayMs = Number(opts.delay) || 0;
  if (delayMs > 0 && opts.timestamp) {
    options.at = new Date(timestamp + delayMs).toISOString();
    delayMs = 0;
  }
  if (ownId) {
    const isRemovedAtOnce = toKeep(opts.removeOnComplete).count === 0;
    options.idempotencyKey = toKey(ownId);
    options.idempotencyUntil = isRemovedAtOnce ? "ended" : "deleted";
  }
  if (opts.deduplication) {
    options.uniqueKey = toKey(opts.deduplication.id);
    options.uniqueUntil = "ended";
  }

  return { kind: queue, args: pack(data), options, delayMs };
}

/** The ID stays out of the options, which applications reuse for new jobs. */
function toMovedJob(queue: string, json: JobJson, dueAt: number | undefined): NewJob {
  const { id, attemptsMade: failures, attemptsStarted: runs, repeatJobKey: scheduler } = json;
  let moved: Meta["moved"];
  if (id !== json.opts.jobId) moved = { id };
  if (failures || runs) moved = { ...moved, saved: { failures, runs, delay: json.delay || 0 } };

  const job = toNewJob(queue, json, { scheduler, moved });
  if (dueAt) job.options.at = new Date(dueAt).toISOString();
  else delete job.options.at;
  return { ...job, delayMs: 0 };
}

const bytesOf = ({ data }: JobJson) => CALL_BYTES + (data?.length ?? 0);

/** Whether a job held this one's deduplication ID when it was added. */
function hasAbsorbed(row: Row, { opts, timestamp }: JobJson): boolean {
  const id = opts.deduplication?.id;
  if (id === undefined) return false;

  const hadFinished = (finishedOn(row) ?? Infinity) < timestamp;
  return !hadFinished && metaOf(row).opts.deduplication?.id === id;
}

export function addingMethods(
  queue: RemoteQueue,
  trimmers: Trimmers,
  addRepeatable: AddRepeatable,
) {
  const { callOrder, offline } = queue;

  /** Whether a job still holds its `jobId`. A surplus job is deleted here, which frees the ID. */
  async function keepsJobId(row: Row): Promise<boolean> {
    if (row.state !== "completed" && row.state !== "parked") return true;
    const wasDeleted = await trimmers[row.state].deleteIfSurplus(row);
    return !wasDeleted;
  }

  /** Returns BullMQ's ID of the job that made an add a duplicate, or undefined to send it again. */
  async function findOriginal(json: JobJson, musterId: string): Promise<string | undefined> {
    const { jobId } = json.opts;
    const row = await readJob(musterId);
    if (!jobId) return row ? idOf(row) : musterId;
    if (!row) return undefined;

    const originalId = idOf(row);
    const isOriginal = originalId === jobId ? await keepsJobId(row) : hasAbsorbed(row, json);
    return isOriginal ? originalId : undefined;
  }

  async function submit(json: JobJson, plan: AddPlan, call: PendingCall): Promise<string> {
    const { jobId } = json.opts;
    let previousId = "";
    while (true) {
      const { id, duplicate } = await send(plan.job, call);
      if (plan.id) return plan.id;
      if (!duplicate) return jobId || id;
      if (id === previousId)
        throw invalidError(
          `jobId "${jobId}" is already in use by job ${id}; remove that job, or use another jobId`,
        );

      const original = await call.retry(() => findOriginal(json, id));
      if (original) return original;
      previousId = id;
    }
  }

  function addInOrder(json: JobJson, job: NewJob, call: PendingCall): Promise<string> {
    const { after, tags } = jobAdd(json.opts);
    const earlierChanges = callOrder.after(after);
    const earlierAdds = callOrder.after([HELD_ADD]);
    const needsLookup = json.opts.deduplication?.keepLastIfActive;
    const mustWait = earlierChanges || earlierAdds || needsLookup;
    if (!mustWait) return callOrder.track(submit(json, { job }, call), tags);

    async function awaitTurn(): Promise<AddPlan> {
      await earlierChanges;
      let plan: AddPlan = { job };
      if (needsLookup) plan = await call.retry(() => planKeepLast(queue, json, job));
      await earlierAdds;
      return plan;
    }

    const turn = awaitTurn();
    const added = turn.then((plan) => submit(json, plan, call));
    callOrder.track(turn, [HELD_ADD]);
    return callOrder.track(added, tags);
  }

  function addRepeatableInOrder(json: JobJson, call: PendingCall): Promise<string> {
    const add = () => call.retry(() => addRepeatable(json));
    return callOrder.run(queueChange(), add);
  }

  /** Throws if the job is refused, and otherwise returns a function that adds it. */
  function prepare(json: JobJson): (call: PendingCall) => Promise<string> {
    const isRepeatable = Object(json.opts).repeat && !json.repeatJobKey;
    if (isRepeatable) return (call) => addRepeatableInOrder(json, call);

    const job = toNewJob(queue.name, json);
    return (call) => addInOrder(json, job, call);
  }

  function runChange<T>(change: (call: PendingCall) => Promise<T>, bytes: number): Promise<T> {
    return offline.run((call) => callOrder.track(change(call), [ANY_CHANGE]), bytes);
  }

  /** If the job's ID or deduplication ID was taken, returns the ID of the job that has it now. */
  async function addMovedJob(json: JobJson, dueAt?: number): Promise<string | undefined> {
    const job = toMovedJob(queue.name, json, dueAt);
    const keyed = { ...json, opts: { ...json.opts, jobId: json.id } };
    return runChange(async (call) => {
      // submit() finds the holder of a key, but does not tell whether there was one.
      const { duplicate } = await send(job, call);
      return duplicate ? submit(keyed, { job }, call) : undefined;
    }, bytesOf(json));
  }

  const methods = {
    addJob: async (json) => runChange(prepare(json), bytesOf(json)),

    async addJobs(entries, onJobAdded) {
      const adds = entries.map(({ job }) => prepare(job));
      const bytes = entries.reduce((sum, { job }) => sum + bytesOf(job), 0);
      const addAll = (call: PendingCall) => Promise.allSettled(adds.map((add) => add(call)));
      const results = await runChange(addAll, bytes);

      for (const [index, result] of results.entries()) {
        if (result.status === "fulfilled") onJobAdded?.(index, result.value);
      }
      return results.map((result) => {
        if (result.status === "rejected") throw result.reason;
        return result.value;
      });
    },
  } satisfies Partial<IQueueBackend>;

  return { ...methods, addMovedJob };
}

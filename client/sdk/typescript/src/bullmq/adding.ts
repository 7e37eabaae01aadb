// Adds jobs: BullMQ's options become muster's.
import type { IQueueBackend, JobJson } from "bullmq";
import type { Submitted } from "../client.js";
import { invalidError } from "../errors.js";
import { storeJobs } from "../job.js";
import type { CheckedOptions } from "../options.js";
import { checkSupported } from "./errors.js";
import { type Keep, LINGER_MS, type Meta, pack, toDuration, toKeep } from "./format.js";
import { type RemoteQueue, readJob } from "./remote-queue.js";
import type { Trimmers } from "./retention.js";

/** Adds the scheduler for a job with the option `repeat` of BullMQ 5, and returns the job's ID. */
type AddRepeatable = (job: JobJson) => Promise<string>;

const META_MAX_BYTES = 1024;
/** The highest of BullMQ's priorities at each of muster's. 0 stands for none. */
const PRIORITY_LEVELS = [0, 1, 2, 3, 4, 5, 10, 20, 100, Infinity];

const firstPriorities = new Map<string, number>();
let hasWarnedOfPriorities = false;

function toPriority(queue: string, priority = 0): number {
  const level = PRIORITY_LEVELS.findIndex((highest) => !(priority > highest)); // NaN is none
  if (priority <= 5 || hasWarnedOfPriorities) return level;
  const key = `${level} ${queue}`;
  const other = firstPriorities.get(key) ?? priority;
  firstPriorities.set(key, other);
  hasWarnedOfPriorities = other !== priority;
  if (hasWarnedOfPriorities)
    console.warn(
      `muster: the priorities ${other} and ${priority} are equal in the queue ${queue}; muster ` +
        "tells apart 1, 2, 3, 4, 5, up to 10, up to 20, up to 100, and the rest",
    );
  return level;
}

function toRetainFor({ count, age = Infinity }: Keep): string {
  return toDuration(count === 0 ? LINGER_MS : 1000 * age);
}

/** The options that a job has in common with a schedule. BullMQ itself decides about retries. */
export function sharedOptions(queue: string, meta: Meta): CheckedOptions {
  const { opts } = meta;
  checkSupported(opts);
  const text = JSON.stringify(meta);
  if (3 * text.length > META_MAX_BYTES && Buffer.byteLength(text) > META_MAX_BYTES)
    throw invalidError("a job's name and options exceed 1 KiB; move long values into its data");
  return {
    queue,
    meta: text,
    priority: toPriority(queue, opts.priority),
    maxAttempts: 1_000_000,
    runTimeout: "49d",
    retainFor: toRetainFor(toKeep(opts.removeOnComplete)),
    discardFailed: toKeep(opts.removeOnFail).count === 0,
  };
}

function toOptions(queue: string, { name, opts, timestamp }: JobJson): CheckedOptions {
  const options = sharedOptions(queue, { bullmq: `${name}`, opts, at: timestamp });
  const delay = Number(opts.delay);
  if (delay > 0 && opts.timestamp) options.at = new Date(timestamp + delay).toISOString();
  else if (delay > 0) options.delay = toDuration(delay);
  if (opts.jobId) {
    options.idempotencyKey = opts.jobId;
    options.idempotencyUntil = toKeep(opts.removeOnComplete).count === 0 ? "ended" : "deleted";
  } else if (opts.deduplication) {
    options.uniqueKey = String(opts.deduplication.id);
    options.uniqueUntil = "ended";
  }
  return options;
}

export function addingMethods(
  queue: RemoteQueue,
  trimmers: Trimmers,
  addRepeatable: AddRepeatable,
) {
  const definition = { kind: queue.name, options: {}, schema: undefined, handler: undefined };

  /** The job that has a `jobId` may only be waiting for its deletion. */
  async function freeJobId(holderId: string): Promise<boolean> {
    const row = await readJob(holderId);
    if (row?.state !== "completed" && row?.state !== "parked") return !row;
    return trimmers[row.state].deleteIfSurplus(row);
  }

  async function submit(job: JobJson, options: CheckedOptions, freedId = ""): Promise<string> {
    for (const key of ["drain", `remove ${job.opts.jobId}`])
      if (queue.pending.has(key)) await queue.pending.get(key);
    const args = [pack(job.data ?? "{}")];
    const jobs = { definition, args, options, keys: undefined, many: false, inOrder: true };
    const [{ id, duplicate }] = (await storeJobs(jobs)) as [Submitted];
    if (!job.opts.jobId) return id;
    if (id === freedId) throw invalidError(`${job.opts.jobId} is the idempotency key of job ${id}`);
    return duplicate && (await freeJobId(id)) ? submit(job, options, id) : job.opts.jobId;
  }

  /** Throws if the job is refused, and otherwise returns a function that adds it. */
  function prepare(job: JobJson): () => Promise<string> {
    if (Object(job.opts).repeat && !job.repeatJobKey) return () => addRepeatable(job);
    const options = toOptions(queue.name, job);
    return () => submit(job, options);
  }

  return {
    addJob: async (job) => queue.track(prepare(job)()),

    async addJobs(entries, onJobAdded) {
      const adds = entries.map(({ job }) => prepare(job));
      const results = await queue.track(Promise.allSettled(adds.map((add) => add())));
      for (const [i, result] of results.entries())
        if (result.status === "fulfilled") onJobAdded?.(i, result.value);
      return results.map((result) => {
        if (result.status === "rejected") throw result.reason;
        return result.value;
      });
    },
  } satisfies Partial<IQueueBackend>;
}

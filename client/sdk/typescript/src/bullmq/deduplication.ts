// A deduplication ID is a unique key. Two cases need a look at the queue before the job is sent.
import type { JobJson, JobsOptions } from "bullmq";
import { idOf, packReplacement, type Row, toDuration } from "./format.js";
import type { NewJob } from "./outbox.js";
import type { RemoteQueue } from "./remote-queue.js";

/** What an add does: the job that it sends, if any, and the ID that it returns, if it is known. */
export type AddPlan = { job: NewJob; id?: string } | { job?: never; id: string };

export function needsLookUp({ jobId, deduplication }: JobsOptions): boolean {
  return Boolean(deduplication && (jobId || deduplication.keepLastIfActive));
}

async function findNewest(queue: RemoteQueue, key: string): Promise<Row | undefined> {
  const [row] = await queue.lookUp({ unique_key: key });
  return row?.state === "parked" ? undefined : row;
}

/** The jobs of a unique key form a group, in which only the first can run. */
async function findActive(queue: RemoteQueue, key: string, newest: Row): Promise<Row | undefined> {
  if (newest.state === "running") return newest;
  if (newest.state === "ready") return undefined;
  const [active] = await queue.lookUp({ state: "running", group_key: key });
  return active;
}

/** Returns the job that holds a deduplication ID. */
export async function findHolder(queue: RemoteQueue, key: string): Promise<Row | undefined> {
  const newest = await findNewest(queue, key);
  return newest && ((await findActive(queue, key, newest)) ?? newest);
}

/**
 * For `keepLastIfActive`: while the holder runs, the job is debounced, so that it waits behind the
 * holder, or replaces the data of the job that does. If the holder starts or ends after the lookup,
 * the outcome is still that of an add at some moment during the call.
 */
export async function planKeepLast(
  queue: RemoteQueue,
  json: JobJson,
  job: NewJob,
): Promise<AddPlan> {
  const holder = await findHolder(queue, `${job.options.uniqueKey}`);
  if (holder?.state !== "running") return { job };
  const { uniqueUntil: _, at: _at, ...options } = job.options;
  options.debounce = toDuration(Math.max(1, json.opts.delay ?? 0));
  return { job: { ...job, args: packReplacement(json), options, delayMs: 0 }, id: idOf(holder) };
}

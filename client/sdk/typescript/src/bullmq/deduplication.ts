// Finds the job that holds a deduplication ID (a unique key), and implements `keepLastIfActive`.
import type { JobJson } from "bullmq";
import { idOf, mayBeRunning, packReplacement, type Row, toDuration } from "./format.js";
import type { NewJob } from "./ordered-adds.js";
import type { RemoteQueue } from "./remote-queue.js";

export interface AddPlan {
  job: NewJob;
  /** What the add returns, if that is not the ID of this job. */
  id?: string;
}

/** Returns the job that holds a deduplication ID. */
export async function findHolder(queue: RemoteQueue, key: string): Promise<Row | undefined> {
  const [newest] = await queue.lookUp({ unique_key: key });
  if (newest?.state === "parked") return undefined;
  if (newest?.state !== "scheduled") return newest;

  // The jobs of a unique key form a group, so this one may be waiting behind the holder.
  for (const state of ["ready", "running"]) {
    const [first] = await queue.lookUp({ state, group_key: key });
    if (first) return first;
  }
  return newest;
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
  if (!holder || !mayBeRunning(holder)) return { job };

  const { uniqueUntil: _, at: _at, ...options } = job.options;
  options.debounce = toDuration(Math.max(1, json.opts.delay ?? 0));
  options.debounceMax = toDuration(Infinity);
  const debounced = { ...job, args: packReplacement(json), options, delayMs: 0 };
  return { job: debounced, id: idOf(holder) };
}

// Counts a queue's completed jobs, without those that BullMQ has removed but that still linger.
import { REMOVED_MARK, stateOf } from "./format.js";
import { endedSince, PAGE_MAX, type RemoteQueue } from "./remote-queue.js";

/** How far this clock may be ahead of the broker's. */
const CLOCK_SKEW_MS = 5000;
const TRIES_MAX = 3;

/** By queue, the last time at which no job had `REMOVED_MARK`, and the queue's counts then. A
 * search for the mark makes the broker read jobs, so it covers only those that have ended since. */
const lastUnmarked = new Map<string, { at: number; ever: number; stored: number }>();

/** `ever` is the number of jobs that have ever completed in the queue. */
export async function countCompleted(queue: RemoteQueue, ever = 0): Promise<number> {
  if (!ever) return 0;

  const stored = await queue.count("completed");
  if (stored === undefined) return countByReading(queue, ever);
  if (!stored) return 0;

  const last = lastUnmarked.get(queue.name);
  const isStillUnmarked = last?.ever === ever && last.stored >= stored;
  if (isStillUnmarked) return stored;

  const at = Date.now() - CLOCK_SKEW_MS;
  const period = last ? endedSince(last.at) : {};
  const search = { text: REMOVED_MARK, ...period };
  const marked = await queue.count("completed", search);
  if (marked === undefined) return countByReading(queue, stored);

  const storedAfter = (await queue.count("completed")) ?? stored;
  if (!marked) {
    const kept = Math.min(stored, storedAfter); // a trim may have come just before the search
    lastUnmarked.set(queue.name, { at, ever, stored: kept });
    return kept;
  }
  if (stored === storedAfter) return stored - marked;

  const exact = await countWhileBusy(queue);
  if (exact !== undefined) return exact;

  const estimate = Math.max(0, stored - marked);
  return countByReading(queue, estimate);
}

/** Two counts can only be subtracted if they cover the same jobs. So this leaves out the jobs that
 * end meanwhile, and starts again if a trim has come in between. */
async function countWhileBusy(queue: RemoteQueue): Promise<number | undefined> {
  const ended = { ended: "true", until: new Date().toISOString() };
  for (let tries = 0; tries < TRIES_MAX; tries++) {
    const stored = await queue.count("completed", ended);
    const marked = await queue.count("completed", { ...ended, text: REMOVED_MARK });
    if (stored === undefined || marked === undefined) break;

    const storedAfter = await queue.count("completed", ended);
    if (stored === storedAfter) return stored - marked;
  }
  return undefined;
}

/** For when muster cannot count. Beyond one page of jobs, it settles for the estimate. */
async function countByReading(queue: RemoteQueue, estimate: number): Promise<number> {
  let seen = 0;
  let kept = 0;
  for await (const row of queue.scan("completed", { type: "completed" })) {
    seen++;
    if (seen > PAGE_MAX) return kept > 0 ? estimate : 0;
    if (stateOf(row) === "completed") kept++;
  }
  return kept;
}

// Counts a queue's completed jobs, without those that BullMQ has removed but that still linger.
import { REMOVED_MARK, stateOf } from "./format.js";
import { endedSince, PAGE_MAX, type RemoteQueue } from "./remote-queue.js";

/** How far this clock may be ahead of the broker's. */
const CLOCK_SKEW_MS = 5000;

/** By queue, the last time at which no job had `REMOVED_MARK`, and the queue's counts then. A
 * search for the mark makes the broker read jobs, so it covers only those that have ended since. */
const lastUnmarked = new Map<string, { at: number; ever: number; stored: number }>();

/** `ever` is the number of jobs that have ever completed in the queue. */
export async function countCompleted(queue: RemoteQueue, ever = 0): Promise<number> {
  const stored = ever && (await queue.count("completed"));
  if (stored === undefined) return countByReading(queue, ever);
  const marked = stored && (await countMarked(queue, ever, stored));
  if (marked === undefined) return countByReading(queue, stored);
  if (!marked) return stored;
  const storedNow = (await queue.count("completed")) ?? stored; // a trim may have come in between
  return Math.max(0, Math.min(stored, storedNow) - marked);
}

async function countMarked(queue: RemoteQueue, ever: number, stored: number) {
  const last = lastUnmarked.get(queue.name);
  if (last?.ever === ever && last.stored >= stored) return 0;
  const at = Date.now() - CLOCK_SKEW_MS;
  const filter = { text: REMOVED_MARK, ...(last && endedSince(last.at)) };
  const marked = await queue.count("completed", filter);
  if (marked === 0) lastUnmarked.set(queue.name, { at, ever, stored });
  return marked;
}

/** For when muster cannot count. Beyond one page of jobs, it settles for the estimate. */
async function countByReading(queue: RemoteQueue, estimate: number): Promise<number> {
  let [seen, kept] = [0, 0];
  for await (const row of queue.scan("completed", { type: "completed" })) {
    if (++seen > PAGE_MAX) return kept && estimate;
    kept += Number(stateOf(row) === "completed");
  }
  return kept;
}

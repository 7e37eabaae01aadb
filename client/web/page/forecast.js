// Works out whether a queue is growing, and when it will be empty.

import { formatDuration, formatRate } from "./text.js";

const GROWS_READY = 100; // fewer ready jobs do not count as growth

/** Counts the jobs that are due and have not started. @param {Queue | Kind} queue */
export const countQueued = (queue) => queue.ready + queue.blocked;

/** Whether jobs wait only because of limits or their order. @param {Queue} queue */
export function isHeldByLimits(queue) {
  const hasWaitingJobs = Boolean(queue.blocked) || queue.oldest_ready_s >= 1;
  return hasWaitingJobs && !queue.paused && queue.oldest_waiting_s < 1;
}

/** How fast a queue grows, in jobs a second: the last minute's rate or the current one, whichever
 * is smaller, or the current one if their signs differ. @param {Queue} queue */
export function growthPerSecond(queue) {
  const present = queue.submitted_per_s - queue.completed_per_s - queue.parked_per_s;
  const minute = queue.submitted_per_s_1m - queue.completed_per_s_1m - queue.parked_per_s_1m;
  if (Math.sign(minute) !== Math.sign(present)) return present;
  return Math.abs(minute) < Math.abs(present) ? minute : present;
}

/** @param {Queue} queue */
export function isGrowing(queue) {
  if (queue.paused || isHeldByLimits(queue)) return false;
  return growthPerSecond(queue) >= 1 && countQueued(queue) >= GROWS_READY;
}

/** When the queue will be empty at this rate, or why it will not.
 * @param {Queue} queue @param {import("./attention.js").Item[]} items
 * @returns {{state?: string, text: string, dim?: boolean, ms?: number}} */
export function drainForecast(queue, items) {
  const queued = countQueued(queue);
  const growth = growthPerSecond(queue);
  const lacksWorker = items.some(
    (item) => item.state === "no_worker" && item.queues?.includes(queue.queue),
  );
  if (queue.paused) return { state: "paused", text: "paused" };
  if (queue.partly_paused) return { state: "paused", text: "partly paused" };
  if (lacksWorker && !queue.completed_per_s) return { state: "no_worker", text: "no worker" };
  if (!queued && queue.failing) return { state: "failing", text: "failing" };
  if (!queued) return { text: "empty", dim: true, ms: 0 };
  if (isGrowing(queue)) return { state: "grows", text: `growing ${formatRate(growth)}/s` };
  if (growth < -0.05) {
    const ms = (queued / -growth) * 1000;
    return { text: formatDuration(ms), ms };
  }
  if (isHeldByLimits(queue)) return { text: "held back", dim: true };
  return { text: "–", dim: true };
}

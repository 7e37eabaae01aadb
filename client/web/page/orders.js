// Retries, cancels and deletes many jobs by ID, in requests for up to 100 of them.

import { post } from "./api.js";
import { clearErrorCache } from "./groups.js";
import { formatCount } from "./text.js";

const AT_ONCE = 100; // with their args and logs, more may not fit into an answer
export const DONE = { retry: "retried", delete: "deleted", cancel: "cancelled" };

/** @param {string[]} ids */
export const chunkIds = (ids) =>
  Array.from({ length: Math.ceil(ids.length / AT_ONCE) }, (_, i) =>
    ids.slice(i * AT_ONCE, (i + 1) * AT_ONCE),
  );

/** Gives an order for these jobs, and returns a summary such as "312 retried". After an error, the
 * jobs that were already changed stay so.
 * @param {"retry" | "delete" | "cancel"} what
 * @param {string[]} ids
 * @param {(asked: number) => void} [onProgress] gets the number of jobs sent so far */
export async function applyJobAction(what, ids, onProgress) {
  let done = 0;
  let asked = 0;
  let why = "";
  try {
    for (const some of chunkIds(ids)) {
      const answer = await post(`jobs/${what}`, {}, { ids: some });
      done += answer[DONE[what]];
      asked += some.length;
      why ||= answer.refused[0]?.error.message ?? "";
      onProgress?.(asked);
    }
  } catch (error) {
    if (!done || !(error instanceof Error)) throw error;
    throw new Error(
      `${formatCount(done)} of ${formatCount(ids.length)} ${DONE[what]}: ${error.message}`,
    );
  } finally {
    clearErrorCache();
  }
  const left = ids.length - done;
  const summary = `${formatCount(done)} ${DONE[what]}`;
  if (!left) return summary;
  return `${summary}, ${formatCount(left)} not ${DONE[what]}: ${why}`;
}

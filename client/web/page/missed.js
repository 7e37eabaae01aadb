// Finds the runs that a schedule's history shows as missed or skipped, and backfills them.

import { apiPath, get, post } from "./api.js";
import { formatCount, pluralize } from "./text.js";

const LEDGER_ROWS = 1000; // the most that one request returns

/** @typedef {{from: string, until: string}} Period both included */
/** @typedef {{schedule: Schedule, run: Run, number: number, periods: Period[]}} Gap `run` is the
 * latest, and the periods, oldest first, have no other times that a backfill would run */

export const REASONS = /** @type {Record<string, string>} */ ({
  overlap: "The previous run had not finished.",
  gap: "The clocks went forward: this time did not exist.",
  window: "No scheduler was running, and it was too late to catch up.",
  superseded: "No scheduler was running. Only the latest of these times ran.",
  queue_full: "Its queue was full: it had reached its max_waiting.",
  trigger: "manual",
  backfill: "backfilled",
  due: "",
});

/** Counts the times of a ledger entry that were not backfilled.
 * @param {Run} run @param {number[]} backfilled */
function countStillMissing(run, backfilled) {
  if (!run.count) return run.count ?? 1;
  const first = Date.parse(run.first_time ?? run.nominal_time);
  const last = Date.parse(run.nominal_time);
  return run.count - backfilled.filter((time) => time >= first && time <= last).length;
}

/** Adds an older run to a gap. A pause leaves no trace in the history, but there was none between
 * two times if the second had passed before the first was judged.
 * @param {Gap} gap @param {Run} run @param {Run | undefined} newer the entry after the run's */
function extendPeriods({ periods }, run, newer) {
  const from = run.first_time ?? run.nominal_time;
  const [next] = periods;
  const adjoins = next && next.from === (newer?.first_time ?? newer?.nominal_time);
  if (adjoins && Date.parse(next.from) <= Date.parse(run.judged_at ?? "")) next.from = from;
  else periods.unshift({ from, until: run.nominal_time });
}

/** Groups missed and skipped runs by their reason. Times that were backfilled are left out.
 * @param {{schedule: Schedule, runs: Run[]}} $ the newest run first */
export function findGaps({ schedule, runs }) {
  const found = /** @type {Map<string, Gap>} */ (new Map());
  const backfilled = runs
    .filter((run) => run.reason === "backfill")
    .map((run) => Date.parse(run.nominal_time));
  for (const [at, run] of runs.entries()) {
    if (run.verdict !== "missed" && run.verdict !== "skipped") continue;
    const missing = countStillMissing(run, backfilled);
    if (missing <= 0) continue;
    const gap = found.get(run.reason) ?? { schedule, run, number: 0, periods: [] };
    gap.number += missing;
    extendPeriods(gap, run, runs[at - 1]);
    found.set(run.reason, gap);
  }
  return [...found.values()];
}

/** Reads the gap that ends with the schedule's `missed` run, unless it was just backfilled or the
 * schedule deleted. @param {Schedule} schedule @returns {Promise<Gap | undefined>} */
async function readLatestGap(schedule) {
  const before = new Date(Date.parse(schedule.missed?.nominal_time ?? "") + 1).toISOString();
  const runs = await readRuns(schedule.name, { before });
  return findGaps({ schedule, runs }).find((gap) => gap.run.reason === schedule.missed?.reason);
}

/** Reads a schedule's history, which is empty if it was just deleted.
 * @param {string} name @param {{from?: string, before?: string}} period
 * @returns {Promise<Run[]>} */
export const readRuns = (name, period) =>
  get(apiPath("schedules", name, "runs"), { ...period, limit: LEDGER_ROWS }).then(
    (answer) => answer.runs,
    (error) => (error.isGone ? [] : Promise.reject(error)),
  );

/** Backfills the periods, in as many calls as the API's limit requires. Returns the number of runs
 * submitted. @param {string} name @param {Period[]} periods @param {boolean} [includeForgotten] */
export async function submitBackfillRuns(name, periods, includeForgotten) {
  const path = apiPath("schedules", name, "backfill");
  let fired = 0;
  for (const period of periods) {
    const query = { ...period, include_forgotten: includeForgotten || null };
    while (true) {
      const done = /** @type {BackfillDone} */ (await post(path, query));
      fired += done.fired + done.waiting;
      if (!done.next) break;
      if (Date.parse(done.next) === Date.parse(query.from))
        throw new Error(`${formatCount(fired)} submitted; the broker has no room for the rest yet`);
      query.from = done.next;
    }
  }
  return fired;
}

/** @param {Gap} gap */
const backfillAction = ({ schedule, run, number, periods }) => ({
  key: run.nominal_time,
  label: number > 1 ? `Backfill ${pluralize(number, "run")}` : "Run now",
  done: (/** @type {number} */ fired) => (fired ? "Started" : "Nothing to run"),
  run: () => submitBackfillRuns(schedule.name, periods),
});

/** Describes a schedule's missed runs for Home. Without `inDetail`, its history is not read.
 * @param {Schedule} schedule @param {boolean} inDetail */
export async function describeMiss(schedule, inDetail) {
  const { name, missed } = schedule;
  const gap = inDetail ? await readLatestGap(schedule) : undefined;
  return {
    state: "missed",
    title: `${name} missed ${gap && gap.number > 1 ? pluralize(gap.number, "run") : "a run"}`,
    since: Date.parse(gap?.periods[0].from ?? missed?.nominal_time ?? ""),
    text: REASONS[missed?.reason ?? ""] ?? "",
    action: gap && backfillAction(gap),
  };
}

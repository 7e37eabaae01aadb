// Reads the history of schedules, and works out what their calendar shows. schedules.js draws it.

import { apiPath, get } from "./api.js";
import { getNewestJobs } from "./search.js";
import { displayedTimeZone } from "./backfill.js";
import { DAY, WEEKDAYS, brokerNow, formatCount, formatDate } from "./text.js";

const COLUMNS = 14;
const AHEAD = 4; // the minimum of future days
const LOOKED = 20; // schedules whose ledger is read for gaps and unfinished runs
const PARALLEL = 4; // ledgers that are read at the same time

/** @typedef {{schedule: Schedule, days: Map<string, CalendarDay>, due: Set<string>, since: string,
 *             runs: Run[]}} Past */
/** @typedef {Map<string, {date: string, state: string}>} Outcomes of runs, by their job's ID */

/** The states that a day can show, the worst first. "fired" means that the outcome of the job is
 * no longer known. */
const MARKS = [
  "missed",
  "parked",
  "no_worker",
  "failing",
  "paused",
  "skipped",
  "expired",
  "cancelled",
  "running",
  "waiting",
  "ready",
  "scheduled",
  "fired",
  "completed",
];
const STUCK = ["no_worker", "failing", "paused"];

/** Whether all jobs that were fired on this day have completed.
 * @param {CalendarDay | undefined} day */
const didAllRunsComplete = (day) => Boolean(day && day.completed >= day.fired);

// ---- reading ----

/** Reads the parked and failing runs of each schedule from the lists of jobs, since they may be
 * older than what the ledger keeps. */
export async function readFailedRuns() {
  const queues = /** @type {Queue[]} */ (await get("queues"));
  const reads = [getNewestJobs({ state: "parked" }, 1000)];
  if (queues.some((queue) => queue.failing)) reads.push(getNewestJobs({ failing: true }, 1000));
  const lists = await Promise.all(reads);

  const found = /** @type {Map<string, Outcomes>} */ (new Map());
  for (const { id, schedule, nominal_time: time, state } of lists.flatMap((list) => list.jobs)) {
    if (!schedule || !time) continue;
    const outcomes = found.get(schedule) ?? new Map();
    outcomes.set(id, { date: formatDate(time), state: state === "parked" ? state : "failing" });
    found.set(schedule, outcomes);
  }
  return found;
}

/** Reads the calendar in the displayed time zone, or in UTC if the server does not know that zone.
 * @returns {Promise<Calendar>} */
function readCalendar() {
  return get("calendar", { timezone: displayedTimeZone() }).catch((error) => {
    if (error.status === 400) return get("calendar");
    throw error;
  });
}

/** A ledger is read for the last two days, or back to the last job. @param {Schedule} schedule */
function ledgerStart({ last }) {
  const twoDaysAgo = brokerNow() - 2 * DAY;
  if (!last?.job) return twoDaysAgo;
  return Math.min(twoDaysAgo, Date.parse(last.nominal_time));
}

/** Whether a schedule has recent runs that are unfinished, missed or skipped. @param {Past} past */
function needsLedger({ schedule, days }) {
  const start = formatDate(ledgerStart(schedule));
  const recent = [formatDate(brokerNow()), formatDate(brokerNow() - DAY)];
  return [...days.values()].some((day) => {
    const isUnfinished = day.date >= start && !didAllRunsComplete(day);
    const hasGap = recent.includes(day.date) && (day.missed || day.skipped);
    return isUnfinished || hasGap;
  });
}

/** Fills in the runs of a schedule, unless it was just deleted. @param {Past} past */
async function loadLedger(past) {
  const path = apiPath("schedules", past.schedule.name, "runs");
  const from = new Date(ledgerStart(past.schedule)).toISOString();
  const { runs } = await get(path, { from, limit: 1000 }).catch((error) => {
    if (error.isGone) return { runs: [] };
    throw error;
  });
  past.runs = runs;
}

export async function readSchedulesWithHistory() {
  const [all, { schedules }] = await Promise.all([
    /** @type {Promise<Schedule[]>} */ (get("schedules")),
    readCalendar(),
  ]);
  const byName = new Map(schedules.map((one) => [one.name, one]));
  const past = all.map((schedule) => {
    const { days = [], due = [], known_since: since = "" } = byName.get(schedule.name) ?? {};
    return /** @type {Past} */ ({
      schedule,
      since,
      due: new Set(due),
      runs: [],
      days: new Map(days.map((one) => [one.date, one])),
    });
  });
  const unclear = past.filter(needsLedger).slice(0, LOOKED);
  for (let i = 0; i < unclear.length; i += PARALLEL)
    await Promise.all(unclear.slice(i, i + PARALLEL).map(loadLedger));
  return past;
}

// ---- outcomes ----

/** @param {string} state */
export const runStateLabel = (state) =>
  ({ paused: "in a paused queue", no_worker: "without a worker" })[state] ?? state;

/** @param {Past} past @param {Outcomes | undefined} failed @returns {Outcomes} */
export function collectJobOutcomes({ runs, days }, failed) {
  const all = new Map();
  for (const [job, outcome] of failed ?? [])
    if (!didAllRunsComplete(days.get(outcome.date))) all.set(job, outcome);
  for (const { job, job_state: state, nominal_time: time } of runs)
    if (job && state) all.set(job, { date: formatDate(time), state });
  return all;
}

/** @param {Past} past @param {Outcomes | undefined} failed */
export const hasStuckRun = (past, failed) =>
  [...collectJobOutcomes(past, failed).values()].some((job) => STUCK.includes(job.state));

/** Returns the outcome of the last run, or the state of the job that kept it from running.
 * @param {Run} run @param {Past} past @param {Outcomes} jobs */
export function lastRunState(run, { days }, jobs) {
  const fired = run.verdict === "fired";
  if (fired && didAllRunsComplete(days.get(formatDate(run.nominal_time)))) return "completed";
  const job = jobs.get(run.job ?? "");
  if (job && (fired || STUCK.includes(job.state))) return job.state;
  return run.verdict;
}

// ---- days ----

/** Adds days to a date such as "2026-12-22". It computes in UTC, since a local day may have 23
 * hours. @param {string} date @param {number} more */
const addDays = (date, more) => new Date(Date.parse(date) + more * DAY).toISOString().slice(0, 10);

/** @typedef {{date: string, class: string, name: string, number: number}} Column */

/** Returns the calendar's days: some ahead, and as far back as anything is known and fits.
 * @param {Past[]} past @returns {Column[]} */
export function calendarColumns(past) {
  const today = formatDate(brokerNow());
  const dates = past.flatMap(({ since, days }) => [since && formatDate(since), ...days.keys()]);
  const first = dates.filter(Boolean).sort()[0] ?? today;
  const known = Math.round((Date.parse(today) - Date.parse(first)) / DAY);
  const back = Math.min(Math.max(known, 2), COLUMNS - 1 - AHEAD);
  return Array.from({ length: Math.min(COLUMNS, back + 8) }, (_, i) => {
    const date = addDays(today, i - back);
    const far = i < back - 3 || i > back + 2;
    const look = `day ${far ? "wide" : ""} ${i === back ? "today" : ""}`;
    const at = new Date(Date.parse(date));
    return { date, class: look, name: WEEKDAYS[at.getUTCDay()], number: at.getUTCDate() };
  });
}

/** Returns the worst outcome of a schedule's runs on a date, how often it occurred, and a text with
 * all outcomes. @param {Past} past @param {Outcomes} jobs @param {string} date */
export function summarizeDay({ days, due, since }, jobs, date) {
  const counts = /** @type {Record<string, any>} */ ({ ...days.get(date) });
  counts.fired -= counts.completed;
  for (const job of jobs.values()) {
    if (job.date !== date || job.state === "completed") continue;
    counts[job.state] = (counts[job.state] ?? 0) + 1;
    counts.fired--;
  }
  const marks = MARKS.filter((mark) => counts[mark] > 0);
  const [worst] = marks;
  if (worst) {
    const parts = marks.map((mark) => `${formatCount(counts[mark])} ${runStateLabel(mark)}`);
    return { state: worst, number: counts[worst], text: parts.join(", ") };
  }
  if (due.has(date)) return { state: "due", number: 0, text: "due" };
  if (since && date < formatDate(since)) return { state: "", number: 0, text: "unknown" };
  return { state: "", number: 0, text: "" };
}

// ---- what did not run ----

/** @typedef {{name: string, zone: string, run: Run, first: string, number: number}} Gap */

/** Counts the times of a ledger entry that were not backfilled.
 * @param {Run} run @param {number[]} backfilled */
function countStillMissing(run, backfilled) {
  if (!run.count) return run.count ?? 1;
  const first = Date.parse(run.first_time ?? run.nominal_time);
  const last = Date.parse(run.nominal_time);
  return run.count - backfilled.filter((time) => time >= first && time <= last).length;
}

/** Groups missed and skipped runs into one row for each schedule and reason. Times that were
 * backfilled are left out. @param {Past[]} all */
export function groupMissedRuns(all) {
  const found = /** @type {Map<string, Gap>} */ (new Map());
  for (const { schedule, runs } of all) {
    const backfilled = runs
      .filter((run) => run.reason === "backfill")
      .map((run) => Date.parse(run.nominal_time));
    for (const run of runs) {
      if (run.verdict !== "missed" && run.verdict !== "skipped") continue;
      const missing = countStillMissing(run, backfilled);
      if (missing <= 0) continue;
      const key = `${schedule.name} ${run.verdict} ${run.reason}`;
      const gap = found.get(key);
      found.set(key, {
        name: schedule.name,
        zone: schedule.entry?.timezone ?? "UTC",
        run: gap?.run ?? run,
        first: run.first_time ?? run.nominal_time,
        number: (gap?.number ?? 0) + missing,
      });
    }
  }
  const last = (/** @type {Gap} */ { run }) => Date.parse(run.nominal_time);
  return [...found.values()].sort((a, b) => last(b) - last(a));
}

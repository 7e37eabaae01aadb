// Reads the history of schedules, and works out what their calendar shows. schedules.js draws it.

import { get } from "./api.js";
import { hasRecentMiss } from "./attention.js";
import { readRuns } from "./missed.js";
import { getNewestJobs } from "./search.js";
import { DAY, WEEKDAYS, brokerNow, formatCount, formatDate } from "./text.js";
import { dateInZone, displayedTimeZone, ownZone } from "./zones.js";

const COLUMNS = 14;
const AHEAD = 4; // the minimum of future days
const LOOKED = 20; // schedules whose ledger is read for gaps and unfinished runs
const PARALLEL = 4; // ledgers that are read at the same time

/** @typedef {{schedule: Schedule, days: Map<string, CalendarDay>, due: Set<string>, since: string,
 *             runs: Run[]}} Past */
/** @typedef {Map<string, {time: string, state: string}>} Outcomes of runs, by their job's ID */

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

/** Returns the date of a time in the calendar, which has each schedule's own days.
 * @param {Past} past @param {string | number} time */
export const dateOf = ({ schedule }, time) => dateInZone(time, ownZone(schedule));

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
    outcomes.set(id, { time, state: state === "parked" ? state : "failing" });
    found.set(schedule, outcomes);
  }
  return found;
}

/** Reads the calendar. Schedules without a zone of their own are counted in the displayed one, or
 * in UTC if the server does not know that zone.
 * @returns {Promise<Calendar>} */
function readCalendar() {
  return get("calendar", { own_days: true, timezone: displayedTimeZone() }).catch((error) => {
    if (error.status === 400) return get("calendar", { own_days: true });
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
function needsLedger(past) {
  if (hasRecentMiss(past.schedule)) return true;
  const start = dateOf(past, ledgerStart(past.schedule));
  const recent = [dateOf(past, brokerNow()), dateOf(past, brokerNow() - DAY)];
  return [...past.days.values()].some((day) => {
    const isUnfinished = day.date >= start && !didAllRunsComplete(day);
    const hasGap = recent.includes(day.date) && (day.missed || day.skipped);
    return isUnfinished || hasGap;
  });
}

/** Fills in the runs of a schedule. A recent miss may be the end of a long outage, so it needs all.
 * @param {Past} past */
async function loadLedger(past) {
  const { schedule } = past;
  const from = new Date(ledgerStart(schedule)).toISOString();
  past.runs = await readRuns(schedule.name, hasRecentMiss(schedule) ? {} : { from });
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
export function collectJobOutcomes(past, failed) {
  const { runs, days } = past;
  const all = new Map();
  for (const [job, outcome] of failed ?? [])
    if (!didAllRunsComplete(days.get(dateOf(past, outcome.time)))) all.set(job, outcome);
  for (const { job, job_state: state, nominal_time: time } of runs)
    if (job && state) all.set(job, { time, state });
  return all;
}

/** @param {Past} past @param {Outcomes | undefined} failed */
export const hasStuckRun = (past, failed) =>
  [...collectJobOutcomes(past, failed).values()].some((job) => STUCK.includes(job.state));

/** Whether a run was parked and none has completed since, whatever the newest one is doing.
 * @param {Past} past @param {Outcomes | undefined} failed */
export function keepsFailing(past, failed) {
  const parked = [...collectJobOutcomes(past, failed).values()]
    .filter(({ state }) => state === "parked")
    .map(({ time }) => Date.parse(time));
  if (!parked.length) return false;
  const latest = Math.max(...parked);
  const date = dateOf(past, latest);
  // A job that the broker has forgotten has probably completed. Without the ledger, any run that
  // completed on the same day may have been later.
  const isMendedByRun = past.runs.some(
    ({ verdict, job_state: state, nominal_time: time }) =>
      verdict === "fired" && (!state || state === "completed") && Date.parse(time) > latest,
  );
  const isLater = (/** @type {CalendarDay} */ day) =>
    past.runs.length ? day.date > date : day.date >= date;
  return !isMendedByRun && ![...past.days.values()].some((day) => day.completed && isLater(day));
}

/** Returns the outcome of the last run, or the state of the job that kept it from running.
 * @param {Run} run @param {Past} past @param {Outcomes} jobs */
export function lastRunState(run, past, jobs) {
  const fired = run.verdict === "fired";
  if (fired && didAllRunsComplete(past.days.get(dateOf(past, run.nominal_time))))
    return "completed";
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
export function summarizeDay(past, jobs, date) {
  const { days, due, since } = past;
  const counts = /** @type {Record<string, any>} */ ({ ...days.get(date) });
  counts.fired -= counts.completed;
  for (const job of jobs.values()) {
    if (job.state === "completed" || dateOf(past, job.time) !== date) continue;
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
  if (since && date < dateOf(past, since)) return { state: "", number: 0, text: "unknown" };
  return { state: "", number: 0, text: "" };
}

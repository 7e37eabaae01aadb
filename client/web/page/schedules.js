// The page of schedules: a calendar of what became of their runs, and when they run next.

import { apiPath, get, getNewestJobs, post } from "./api.js";
import { isScheduleLate } from "./attention.js";
import { BackfillForm, BackfillPreviewPanel, RunTimeItem, browserTimeZone } from "./backfill.js";
import { shownName } from "./envelope.js";
import {
  ActionButton,
  CopyableCommand,
  FilterField,
  LoadingOrError,
  PageHeading,
  escapeControls,
  html,
} from "./parts.js";
import { currentRoute, viewUrl } from "./router.js";
import { useCachedRead, useGet } from "./store.js";
import {
  DAY,
  WEEKDAYS,
  brokerNow,
  formatCount,
  formatDate,
  formatTime,
  hasAllWords,
  pluralize,
  usesUtc,
} from "./text.js";
import { useState } from "./vendor/hooks.js";

const COLUMNS = 14,
  AHEAD = 4;
const SHOWN = 100; // schedules at once
const MANY = 10; // with more schedules, there is a filter field
const LOOKED = 20; // schedules whose ledger is read for gaps and unfinished runs
const RUNS = 8; // past runs in the details of a schedule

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

// ---- reading ----

/** Reads the parked and failing runs of each schedule from the lists of jobs, since they may be
 * older than what the ledger keeps. */
async function readFailedRuns() {
  const some = (await get("queues")).some((/** @type {Queue} */ one) => one.failing);
  const lists = await Promise.all([
    getNewestJobs({ state: "parked" }, 1000),
    ...(some ? [getNewestJobs({ failing: true }, 1000)] : []),
  ]);
  const found = /** @type {Map<string, Outcomes>} */ (new Map());
  for (const { id, schedule, nominal_time: time, state } of lists.flatMap((list) => list.jobs))
    if (schedule && time)
      found.set(
        schedule,
        (found.get(schedule) ?? new Map()).set(id, {
          date: formatDate(time),
          state: state === "parked" ? state : "failing",
        }),
      );
  return found;
}

/** @param {Past} past @param {Outcomes | undefined} failed @returns {Outcomes} */
function collectJobOutcomes({ runs, days }, failed) {
  const all = new Map(
    [...(failed ?? [])].filter(
      ([, { date }]) => !days.has(date) || !didAllRunsComplete(days.get(date)),
    ),
  );
  for (const { job, job_state: state, nominal_time: time } of runs)
    if (job && state) all.set(job, { date: formatDate(time), state });
  return all;
}

/** Whether all jobs that were fired on this day have completed.
 * @param {CalendarDay | undefined} one */
const didAllRunsComplete = (one) => Boolean(one && one.completed >= one.fired);

/** Reads the calendar in the displayed time zone, or in UTC if the server does not know that zone.
 * @returns {Promise<Calendar>} */
const readCalendar = () =>
  get("calendar", { timezone: usesUtc() ? "UTC" : browserTimeZone() }).catch((error) =>
    error.status === 400 ? get("calendar") : Promise.reject(error),
  );

async function readSchedulesWithHistory() {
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
  const recent = [formatDate(brokerNow()), formatDate(brokerNow() - DAY)];
  const begin = (/** @type {Schedule} */ { last }) =>
    Math.min(brokerNow() - 2 * DAY, last?.job ? Date.parse(last.nominal_time) : Infinity);
  const gaps = past
    .filter(({ schedule, days }) =>
      [...days.values()].some(
        (one) =>
          (one.date >= formatDate(begin(schedule)) && !didAllRunsComplete(one)) ||
          (recent.includes(one.date) && (one.missed || one.skipped)),
      ),
    )
    .slice(0, LOOKED);
  for (let i = 0; i < gaps.length; i += 4)
    await Promise.all(
      gaps.slice(i, i + 4).map(async (one) => {
        const { runs } = await get(apiPath("schedules", one.schedule.name, "runs"), {
          from: new Date(begin(one.schedule)).toISOString(),
          limit: 1000,
        }).catch((error) => (error.isGone ? { runs: [] } : Promise.reject(error)));
        one.runs = runs;
      }),
    );
  return past;
}

// ---- words ----

const UNITS = /** @type {Record<string, string>} */ ({
  d: "day",
  h: "hour",
  m: "minute",
  s: "second",
});

/** Describes when a schedule runs, such as "daily 02:00". A complex cron expression stays as it is.
 * @param {Schedule} schedule */
function describeRecurrence({ entry }) {
  if (!entry) return "";
  if (entry.every) {
    const [, number, unit] = /^(\d+)([dhms])$/.exec(entry.every) ?? [];
    if (!unit) return `every ${entry.every}`;
    return number === "1" ? `every ${UNITS[unit]}` : `every ${number} ${UNITS[unit]}s`;
  }
  const [, often] = /^\*\/(\d+) \* \* \* \*$/.exec(entry.cron ?? "") ?? [];
  if (often && 60 % Number(often) === 0) return `every ${pluralize(Number(often), "minute")}`;
  const [, past] = /^(\d+) \* \* \* \*$/.exec(entry.cron ?? "") ?? [];
  if (past) return past === "0" ? "hourly" : `hourly at :${past.padStart(2, "0")}`;
  const simple = /^(\d+) (\d+) \* \* (\*|\d|\d-\d)$/.exec(entry.cron ?? "");
  const [, minute, hour, weekdays] = simple ?? [];
  const place =
    entry.timezone === "UTC"
      ? " UTC"
      : `, ${entry.timezone.replace(/.*\//, "").replaceAll("_", " ")}`;
  if (!hour) return `${entry.cron}${place}`;
  const days =
    weekdays === "*"
      ? "daily"
      : weekdays
          .split("-")
          .map((one) => WEEKDAYS[Number(one) % 7])
          .join(" to ");
  return `${days} ${hour.padStart(2, "0")}:${minute.padStart(2, "0")}${place}`;
}

const REASONS = /** @type {Record<string, string>} */ ({
  overlap: "The previous run had not finished.",
  gap: "The clocks went forward: this time did not exist.",
  window: "No scheduler was running, and it was too late to catch up.",
  superseded: "No scheduler was running. Only the latest of these times ran.",
  queue_full: "Its queue was full: it had reached its max_waiting.",
  trigger: "manual",
  backfill: "backfilled",
  due: "",
});

/** @param {string} state */
const runStateLabel = (state) =>
  ({ paused: "in a paused queue", no_worker: "without a worker" })[state] ?? state;

/** @param {Run} run */
const runReasonText = (run) => REASONS[run.reason] ?? run.reason;

// ---- the calendar ----

/** Adds days to a date such as "2026-12-22". It computes in UTC, since a local day may have 23
 * hours. @param {string} date @param {number} more */
const addDays = (date, more) => new Date(Date.parse(date) + more * DAY).toISOString().slice(0, 10);

/** @typedef {{date: string, class: string, name: string, number: number}} Column */

/** Returns the calendar's days: some ahead, and as far back as anything is known and fits.
 * @param {Past[]} past @returns {Column[]} */
function calendarColumns(past) {
  const today = formatDate(brokerNow());
  const dates = past.flatMap(({ since, days }) => [since && formatDate(since), ...days.keys()]);
  const first = dates.filter(Boolean).sort()[0] ?? today;
  const known = Math.round((Date.parse(today) - Date.parse(first)) / DAY);
  const back = Math.min(Math.max(known, 2), COLUMNS - 1 - AHEAD);
  return Array.from({ length: Math.min(COLUMNS, back + 8) }, (_, i) => {
    const date = addDays(today, i - back),
      far = i < back - 3 || i > back + 2;
    const look = `day ${far ? "wide" : ""} ${i === back ? "today" : ""}`;
    const at = new Date(Date.parse(date));
    return { date, class: look, name: WEEKDAYS[at.getUTCDay()], number: at.getUTCDate() };
  });
}

/** Returns the worst outcome of a schedule's runs on a date, how often it occurred, and a text with
 * all outcomes. @param {Past} past @param {Outcomes} jobs @param {string} date */
function summarizeDay({ days, due, since }, jobs, date) {
  const counts = /** @type {Record<string, any>} */ ({ ...days.get(date) });
  counts.fired -= counts.completed;
  for (const job of jobs.values()) {
    if (job.date !== date || job.state === "completed") continue;
    counts[job.state] = (counts[job.state] ?? 0) + 1;
    counts.fired--;
  }
  const all = MARKS.filter((mark) => counts[mark] > 0),
    [state] = all;
  if (state)
    return {
      state,
      number: counts[state],
      said: all.map((mark) => `${formatCount(counts[mark])} ${runStateLabel(mark)}`).join(", "),
    };
  if (due.has(date)) return { state: "due", number: 0, said: "due" };
  return { state: "", number: 0, said: since && date < formatDate(since) ? "not known" : "" };
}

/** @param {{past: Past, jobs: Outcomes, column: Column}} $ */
function DayCell({ past, jobs, column }) {
  const { state, number, said } = summarizeDay(past, jobs, column.date);
  const usual = state === "fired" || state === "completed";
  return html`<td class=${column.class} title=${said}>${
    state &&
    html`<i data-state=${state}
        role="img" aria-label=${said}></i>`
  }${
    !usual &&
    number > 1 &&
    html`${" "}
        ${number < 100 ? number : "99+"}`
  }</td>`;
}

/** @param {{schedule: Schedule}} $ */
function ScheduleActions({ schedule: { name, paused } }) {
  const act = paused ? "resume" : "pause";
  return html`<${ActionButton} class="quiet" need="submit" label="Run now" done="Started"
            run=${() => post(apiPath("schedules", name, "trigger"))} />
        <${ActionButton} class="quiet" key=${act} label=${paused ? "Resume" : "Pause"}
            run=${() => post(apiPath("schedules", name, act))} />`;
}

// ---- one schedule ----

/** @param {{run: Run}} $ */
const PastRun = ({ run }) => html`<li>
    <span data-state=${run.job_state ?? run.verdict}>${
      run.count && run.first_time ? `${formatTime(run.first_time)} to ` : ""
    }${formatTime(run.nominal_time)} ${runStateLabel(run.job_state ?? run.verdict)}${
      run.count ? ` ${pluralize(run.count, "time")}` : ""
    }</span>${" "}
    <small>${runReasonText(run)}</small>${" "}
    ${
      run.job && html`<a href=${viewUrl("job", { id: run.job })}><code>${run.job}</code></a>`
    }</li>`;

/** @param {{name: string}} $ */
function ScheduleDetails({ name }) {
  const { data: schedule, error } = useGet(apiPath("schedules", name), {}, 5000);
  const { data: past } = useGet(apiPath("schedules", name, "runs"), { limit: RUNS }, 2000);
  const [filling, setFilling] = useState(false);
  if (!schedule) return html`<p><small>${error?.message ?? "Looking…"}</small></p>`;
  const { entry, next, source } = /** @type {Schedule} */ (schedule);
  const zone = entry?.timezone ?? "UTC";
  return html`<p class="narrow"><${ScheduleActions} schedule=${schedule} /></p>
        ${schedule.error && html`<p role="alert">${schedule.error}</p>`}
        ${entry?.description && html`<p>${escapeControls(entry.description)}</p>`}
        <p><small>Runs</small> <a href=${viewUrl("jobs", { q: `kind:${entry?.kind}` })}>
            ${entry && shownName(entry)}</a>${" "}<small>in queue ${entry?.queue}, ${describeRecurrence(
              schedule,
            )}.
            ${` Source: ${source}`}</small></p>
        <div class="two"><section class="ask"><small>Last runs</small>
            ${
              past?.runs.length
                ? html`<ul>${past.runs.map(
                    (/** @type {Run} */ run) =>
                      html`<${PastRun} key=${run.nominal_time} run=${run} />`,
                  )}</ul>`
                : html`<p>None yet, or the broker no longer keeps them.</p>`
            }
        </section><section class="ask"><small>Next runs</small>
            ${
              next.length
                ? html`<ul>${next.map(
                    (time) => html`<${RunTimeItem} key=${time.utc}
                time=${time} zone=${zone} />`,
                  )}</ul>`
                : html`<p>${schedule.paused ? "None while it is paused." : "None."}</p>`
            }
        </section></div>
        <p><button aria-expanded=${filling} onClick=${() => setFilling(!filling)}>
            ${filling ? "Close" : "Backfill…"}</button></p>
        ${filling && html`<${BackfillForm} name=${name} zone=${zone} now=${brokerNow()} />`}`;
}

/** Shows the outcome of the last run, or the state of the job that kept it from running.
 * @param {{past: Past, jobs: Outcomes}} $ */
function LastRun({
  past: {
    schedule: { last: run },
    days,
  },
  jobs,
}) {
  if (!run) return null;
  const time = formatTime(run.nominal_time, true),
    job = jobs.get(run.job ?? "")?.state;
  const completed =
    run.verdict === "fired" && didAllRunsComplete(days.get(formatDate(run.nominal_time)));
  const state = completed
    ? "completed"
    : job && (run.verdict === "fired" || STUCK.includes(job))
      ? job
      : run.verdict;
  return html`<span data-state=${state} title=${runStateLabel(state)}>${
    run.job ? html`<a href=${viewUrl("job", { id: run.job })}>${time}</a>` : time
  }</span>`;
}

/** Says when a schedule runs next, or why it does not. @param {Schedule} schedule */
function describeNextRun(schedule) {
  const [next] = schedule.next;
  if (isScheduleLate(schedule))
    return { state: "missed", text: `late since ${formatTime(schedule.owed_since ?? "", true)}` };
  return schedule.state === "active"
    ? { text: next && formatTime(next.utc, true) }
    : { state: schedule.state, text: schedule.state };
}

/** @param {{past: Past, failed?: Outcomes, days: Column[]}} $ */
function ScheduleRow({ past, failed, days }) {
  const [open, setOpen] = useState(false);
  const { schedule } = past,
    next = describeNextRun(schedule),
    jobs = collectJobOutcomes(past, failed);
  return html`<tr>
        <th scope="row"><button class="name" aria-expanded=${open} onClick=${() => setOpen(!open)}>
        ${schedule.name}</button><small class="narrow"><br />${next.text}</small></th>
        <td class="wide"><small>${describeRecurrence(schedule)}</small></td>
        ${days.map(
          (one) => html`<${DayCell} key=${one.date} past=${past} jobs=${jobs}
            column=${one} />`,
        )}
        <td class="wide"><${LastRun} past=${past} jobs=${jobs} /></td>
        <td class="mid" data-state=${next.state}>${next.text}</td>
        <td class="acts mid"><${ScheduleActions} schedule=${schedule} /></td></tr>
        ${
          open &&
          html`<tr class="more"><td class="fill" colspan=${days.length + 5}>
        <${ScheduleDetails} name=${schedule.name} /></td></tr>`
        }`;
}

// ---- what did not run ----

/** @typedef {{name: string, zone: string, run: Run, first: string, number: number}} Gap */

/** Groups missed and skipped runs into one row for each schedule and reason. Times that were
 * backfilled are left out. @param {Past[]} all */
function groupMissedRuns(all) {
  const found = /** @type {Map<string, Gap>} */ (new Map());
  for (const { schedule, runs } of all) {
    const after = runs
      .filter((run) => run.reason === "backfill")
      .map((run) => Date.parse(run.nominal_time));
    for (const run of runs) {
      if (run.verdict !== "missed" && run.verdict !== "skipped") continue;
      const first = run.first_time ?? run.nominal_time;
      const left =
        (run.count ?? 1) -
        (run.count
          ? after.filter(
              (time) => time >= Date.parse(first) && time <= Date.parse(run.nominal_time),
            ).length
          : 0);
      if (left <= 0) continue;
      const key = `${schedule.name} ${run.verdict} ${run.reason}`,
        one = found.get(key);
      found.set(key, {
        name: schedule.name,
        zone: schedule.entry?.timezone ?? "UTC",
        run: one?.run ?? run,
        first,
        number: (one?.number ?? 0) + left,
      });
    }
  }
  const last = (/** @type {Gap} */ { run }) => Date.parse(run.nominal_time);
  return [...found.values()].sort((a, b) => last(b) - last(a));
}

/** @param {Gap} $ */
function MissedRunsRow({ name, zone, run, first, number }) {
  const [open, setOpen] = useState(false);
  const last = formatTime(run.nominal_time, true),
    begin = formatTime(first, true);
  return html`<tr>
        <th scope="row" data-state=${run.verdict}><b>${name}</b></th>
        <td><small>${begin === last ? last : `${begin} to ${last}`}</small></td>
        <td class="fill">${number > 1 && `${formatCount(number)} times. `}${runReasonText(run)}</td>
        <td class="acts">${
          run.verdict === "missed"
            ? html`<button aria-expanded=${open}
                onClick=${() => setOpen(!open)}>${
                  open ? "Close" : `Backfill ${formatCount(number)}…`
                }</button>`
            : run.job &&
              html`<a class="button" href=${viewUrl("job", { id: run.job })}>${
                run.reason === "overlap" ? "View previous run" : "View run"
              }</a>`
        }</td></tr>
        ${
          open &&
          html`<tr class="more"><td></td><td></td><td class="fill" colspan="2">
            <${BackfillPreviewPanel} name=${name} zone=${zone} from=${first}
                until=${run.nominal_time} />
            </td></tr>`
        }`;
}

/** @param {{all: Past[]}} $ */
function MissedRuns({ all }) {
  const rows = groupMissedRuns(all);
  return (
    rows.length > 0 &&
    html`<div class="head"><h2>Missed and skipped runs</h2></div>
        <table class="stack"><tbody>${rows.map(
          (row) =>
            html`<${MissedRunsRow} key=${row.name + row.run.verdict + row.run.reason}
                ...${row} />`,
        )}
        </tbody></table>`
  );
}

// ---- the page ----

/** @param {Past} past @param {string} words */
const matchesFilter = ({ schedule: { name, state, source, entry } }, words) =>
  hasAllWords(
    `${name} ${state} ${source} ${entry?.kind} ${entry && shownName(entry)} ${entry?.queue}`,
    words,
  );

/** @param {Past[]} past @param {string} date */
const countSchedulesMissedOn = (past, date) =>
  past.filter(({ days }) => days.get(date)?.missed).length;

export function SchedulesPage() {
  const { data: past, error } = useCachedRead(
    `calendar ${usesUtc()}`,
    readSchedulesWithHistory,
    5000,
  );
  const { data: failed } = useCachedRead(`failed runs ${usesUtc()}`, readFailedRuns, 30000);
  const [most, setMost] = useState(SHOWN);
  const typed = currentRoute().params.get("q") ?? "",
    words = typed.trim();
  if (!past) return html`<${LoadingOrError} title="Schedules" error=${error} />`;
  if (!past.length)
    return html`<${PageHeading} title="No schedules yet" />
        <p>Create one that runs every night, and start the scheduler:</p>
        <${CopyableCommand} text="muster schedule put nightly --cron '0 2 * * *' --kind report" />
        <${CopyableCommand} text="muster scheduler" />`;
  const missed = countSchedulesMissedOn(past, formatDate(brokerNow())),
    days = calendarColumns(past);
  const late = past.filter(({ schedule }) => isScheduleLate(schedule)).length;
  const found = past.filter((one) => matchesFilter(one, words)),
    many = past.length > MANY;
  const number = pluralize(past.length, "schedule");
  const paused = past.filter(({ schedule }) => schedule.paused).length;
  const stuck = past.filter((one) =>
    [...collectJobOutcomes(one, failed?.get(one.schedule.name)).values()].some((job) =>
      STUCK.includes(job.state),
    ),
  ).length;
  const trouble = late
    ? `${pluralize(late, "schedule is", "schedules are")} late`
    : missed
      ? `${pluralize(missed, "schedule")} missed runs today`
      : stuck
        ? `${pluralize(stuck, "schedule has a run", "schedules have runs")} failing or stuck`
        : "";
  return html`<${PageHeading} title=${trouble || `${number}, no missed runs today`}
            tab=${trouble || "Schedules"}>
            <small>${[trouble && number, paused && `${formatCount(paused)} paused`]
              .filter(Boolean)
              .join(", ")}</small><//>
        ${many && html`<${MissedRuns} all=${past} />`}
        ${
          (many || words) &&
          html`<${FilterField} view="schedules" value=${typed}
            by="name, state, source, kind or queue" />`
        }
        ${
          found.length
            ? html`<table><thead><tr><th>Schedule</th><th class="wide">Runs</th>
            ${days.map((one) => html`<th class=${one.class}>${one.name}<br />${one.number}</th>`)}
            <th class="wide">Last run</th><th class="mid">Next</th><td class="mid"></td></tr>
        </thead>
        <tbody>${found.slice(0, most).map(
          (one) => html`<${ScheduleRow} key=${one.schedule.name}
            past=${one} failed=${failed?.get(one.schedule.name)} days=${days} />`,
        )}</tbody></table>`
            : html`<p>None of ${number} matches <q>${words}</q>.</p>`
        }
        ${
          found.length > most &&
          html`<p><button onClick=${() => setMost(most + SHOWN)}>
            Show more</button> <small>${formatCount(
              most,
            )} of ${formatCount(found.length)}</small></p>`
        }
        ${!many && html`<${MissedRuns} all=${past} />`}`;
}

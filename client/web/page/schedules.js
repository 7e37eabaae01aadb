// The page of schedules: a calendar of what became of their runs, and when they run next.

import { apiPath, post } from "./api.js";
import { isScheduleLate } from "./attention.js";
import { BackfillForm, BackfillPreviewPanel, RunTimeItem } from "./backfill.js";
import {
  calendarColumns,
  collectJobOutcomes,
  dateOf,
  hasStuckRun,
  keepsFailing,
  lastRunState,
  readFailedRuns,
  readSchedulesWithHistory,
  runStateLabel,
  summarizeDay,
} from "./calendar.js";
import { shownName } from "./envelope.js";
import { FilterField } from "./fields.js";
import { REASONS, findGaps } from "./missed.js";
import {
  ActionButton,
  CopyableCommand,
  LoadingOrError,
  PageHeading,
  escapeControls,
  html,
} from "./parts.js";
import { currentRoute, viewUrl } from "./router.js";
import { useCachedRead, useGet } from "./store.js";
import { WEEKDAYS, brokerNow, formatCount, hasAllWords, pluralize, usesUtc } from "./text.js";
import { useState } from "./vendor/hooks.js";
import { formatTimeInZone, ownZone, timeZoneCity } from "./zones.js";

const SHOWN = 100; // schedules at first, and with each "Show more"
const MANY = 10; // with more schedules, there is a filter field
const FILTER_BY = "name, state, source, kind or queue";
const RUNS = 8; // past runs in the details of a schedule

/** @typedef {import("./calendar.js").Past} Past */
/** @typedef {import("./calendar.js").Outcomes} Outcomes */
/** @typedef {import("./calendar.js").Column} Column */
/** @typedef {import("./missed.js").Gap} Gap */

// ---- words ----

const UNITS = /** @type {Record<string, string>} */ ({
  d: "day",
  h: "hour",
  m: "minute",
  s: "second",
});

/** "every 5 minutes" for "5m". @param {string} interval */
function describeInterval(interval) {
  const [, number, unit] = /^(\d+)([dhms])$/.exec(interval) ?? [];
  if (!unit) return `every ${interval}`;
  if (number === "1") return `every ${UNITS[unit]}`;
  return `every ${number} ${UNITS[unit]}s`;
}

/** "Mon to Fri" for "1-5". @param {string} field of a cron expression */
function describeWeekdays(field) {
  const [first, last = first] = field.split("-").map(Number);
  if (field === "*" || last - first >= 6) return "daily";
  if (first === last) return WEEKDAYS[first % 7];
  return `${WEEKDAYS[first]} to ${WEEKDAYS[last % 7]}`;
}

/** "daily 02:00 UTC". A complex expression stays as it is.
 * @param {string} cron @param {string} zone */
function describeCron(cron, zone) {
  const [, step] = /^\*\/(\d+) \* \* \* \*$/.exec(cron) ?? [];
  if (step && 60 % Number(step) === 0) return `every ${pluralize(Number(step), "minute")}`;

  const [, pastHour] = /^(\d+) \* \* \* \*$/.exec(cron) ?? [];
  if (pastHour === "0") return "hourly";
  if (pastHour) return `hourly at :${pastHour.padStart(2, "0")}`;

  const [, minute, hour, weekdays] = /^(\d+) (\d+) \* \* (\*|\d|\d-\d)$/.exec(cron) ?? [];
  const place = zone === "UTC" ? " UTC" : `, ${timeZoneCity(zone)}`;
  if (!hour) return `${cron}${place}`;
  const time = `${hour.padStart(2, "0")}:${minute.padStart(2, "0")}`;
  return `${describeWeekdays(weekdays)} ${time}${place}`;
}

/** @param {Schedule} schedule */
function describeRecurrence({ entry }) {
  if (!entry) return "";
  if (entry.every) return describeInterval(entry.every);
  return describeCron(String(entry.cron), entry.timezone);
}

/** @param {Run} run */
const runReasonText = (run) => REASONS[run.reason] ?? run.reason;

/** "14:00 fired", or "13:00 to 14:00 missed 3 times".
 * @param {Run} run @param {string | null} zone */
function describeRun(run, zone) {
  const state = runStateLabel(run.job_state ?? run.verdict);
  const text = `${formatTimeInZone(run.nominal_time, zone)} ${state}`;
  if (!run.count) return text;
  const from = run.first_time ? `${formatTimeInZone(run.first_time, zone)} to ` : "";
  return `${from}${text} ${pluralize(run.count, "time")}`;
}

/** Says when a schedule runs next, or why it does not. @param {Schedule} schedule */
function describeNextRun(schedule) {
  const format = (/** @type {string} */ time) => formatTimeInZone(time, ownZone(schedule), true);
  if (isScheduleLate(schedule))
    return { state: "missed", text: `late since ${format(schedule.owed_since ?? "")}` };
  if (schedule.state !== "active") return { state: schedule.state, text: schedule.state };
  const [next] = schedule.next;
  return { text: next && format(next.utc) };
}

// ---- one schedule ----

/** @param {{schedule: Schedule}} $ */
function ScheduleActions({ schedule: { name, paused } }) {
  const [act, label] = paused ? ["resume", "Resume"] : ["pause", "Pause"];
  return html`
    <${ActionButton} class="quiet" need="submit" label="Run now" done="Started"
      run=${() => post(apiPath("schedules", name, "trigger"))} />
    <${ActionButton} class="quiet" key=${act} label=${label}
      run=${() => post(apiPath("schedules", name, act))} />`;
}

/** @param {{run: Run, zone: string | null}} $ */
const PastRun = ({ run, zone }) => html`
  <li>
    <span data-state=${run.job_state ?? run.verdict}>${describeRun(run, zone)}</span>${" "}
    <small>${runReasonText(run)}</small>${" "}
    ${run.job && html`<a href=${viewUrl("job", { id: run.job })}><code>${run.job}</code></a>`}
  </li>`;

/** @param {{runs?: Run[], zone: string | null}} $ */
function PastRuns({ runs, zone }) {
  if (!runs?.length) return html`<p>None yet, or the broker no longer keeps them.</p>`;
  const items = runs.map(
    (run) => html`<${PastRun} key=${run.nominal_time} run=${run} zone=${zone} />`,
  );
  return html`<ul>${items}</ul>`;
}

/** @param {{schedule: Schedule, zone: string | null}} $ */
function NextRuns({ schedule: { next, paused }, zone }) {
  if (!next.length) return html`<p>${paused ? "None while it is paused." : "None."}</p>`;
  const items = next.map(
    (time) => html`<${RunTimeItem} key=${time.utc} time=${time} zone=${zone} />`,
  );
  return html`<ul>${items}</ul>`;
}

/** @param {{name: string}} $ */
function ScheduleDetails({ name }) {
  const { data: schedule, error } = useGet(apiPath("schedules", name), {}, 5000);
  const { data: past } = useGet(apiPath("schedules", name, "runs"), { limit: RUNS }, 2000);
  const [filling, setFilling] = useState(false);
  if (!schedule) return html`<p><small>${error?.message ?? "Loading…"}</small></p>`;
  const { entry, source } = /** @type {Schedule} */ (schedule);
  const zone = ownZone(schedule);
  const group = entry?.group_key ? ` for group ${escapeControls(entry.group_key)}` : "";
  return html`
    <p class="narrow"><${ScheduleActions} schedule=${schedule} /></p>
    ${schedule.error && html`<p role="alert">${schedule.error}</p>`}
    ${entry?.description && html`<p>${escapeControls(entry.description)}</p>`}
    <p>
      <small>Runs</small>${" "}
      <a href=${viewUrl("jobs", { q: `kind:${entry?.kind}` })}>${entry && shownName(entry)}</a>
      ${" "}
      <small>
        in queue ${entry?.queue}${group}, ${describeRecurrence(schedule)}. Source: ${source}
      </small>
    </p>
    <div class="two">
      <section class="ask">
        <small>Last runs</small>
        <${PastRuns} runs=${past?.runs} zone=${zone} />
      </section>
      <section class="ask">
        <small>Next runs</small>
        <${NextRuns} schedule=${schedule} zone=${zone} />
      </section>
    </div>
    <p>
      <button aria-expanded=${filling} onClick=${() => setFilling(!filling)}>
        ${filling ? "Close" : "Backfill…"}
      </button>
    </p>
    ${filling && html`<${BackfillForm} name=${name} zone=${zone} now=${brokerNow()} />`}`;
}

// ---- the calendar ----

/** @param {{past: Past, jobs: Outcomes, column: Column}} $ */
function DayCell({ past, jobs, column }) {
  const { state, number, text } = summarizeDay(past, jobs, column.date);
  const showsCount = number > 1 && state !== "fired" && state !== "completed";
  const count = number < 100 ? number : "99+";
  return html`
    <td class=${column.class} title=${text}>
      ${state && html`<i data-state=${state} role="img" aria-label=${text}></i>`}
      ${showsCount && ` ${count}`}
    </td>`;
}

/** @param {{past: Past, jobs: Outcomes}} $ */
function LastRun({ past, jobs }) {
  const run = past.schedule.last;
  if (!run) return null;
  const time = formatTimeInZone(run.nominal_time, ownZone(past.schedule), true);
  const state = lastRunState(run, past, jobs);
  return html`
    <span data-state=${state} title=${runStateLabel(state)}>
      ${run.job ? html`<a href=${viewUrl("job", { id: run.job })}>${time}</a>` : time}
    </span>`;
}

/** @param {{past: Past, failed?: Outcomes, days: Column[]}} $ */
function ScheduleRow({ past, failed, days }) {
  const [open, setOpen] = useState(false);
  const { schedule } = past;
  const next = describeNextRun(schedule);
  const jobs = collectJobOutcomes(past, failed);
  const cells = days.map(
    (day) => html`<${DayCell} key=${day.date} past=${past} jobs=${jobs} column=${day} />`,
  );
  const details = html`
    <tr class="more">
      <td class="fill" colspan=${days.length + 5}><${ScheduleDetails} name=${schedule.name} /></td>
    </tr>`;
  return html`
    <tr>
      <th scope="row">
        <button class="name" aria-expanded=${open} onClick=${() => setOpen(!open)}>
          ${schedule.name}
        </button>
        <small class="narrow"><br />${next.text}</small>
      </th>
      <td class="wide"><small>${describeRecurrence(schedule)}</small></td>
      ${cells}
      <td class="wide"><${LastRun} past=${past} jobs=${jobs} /></td>
      <td class="mid" data-state=${next.state}>${next.text}</td>
      <td class="acts mid"><${ScheduleActions} schedule=${schedule} /></td>
    </tr>
    ${open && details}`;
}

/** @param {{all: Past[], shown: Past[], failed: Map<string, Outcomes> | null}} $ */
function CalendarTable({ all, shown, failed }) {
  const days = calendarColumns(all);
  const rows = shown.map((past) => {
    const { name } = past.schedule;
    return html`
      <${ScheduleRow} key=${name} past=${past} failed=${failed?.get(name)} days=${days} />`;
  });
  return html`
    <table>
      <thead>
        <tr>
          <th>Schedule</th>
          <th class="wide">Runs</th>
          ${days.map((day) => html`<th class=${day.class}>${day.name}<br />${day.number}</th>`)}
          <th class="wide">Last run</th>
          <th class="mid">Next run</th>
          <td class="mid"></td>
        </tr>
      </thead>
      <tbody>${rows}</tbody>
    </table>`;
}

// ---- what did not run ----

/** @param {{run: Run}} $ */
function SkippedRunLink({ run }) {
  if (!run.job) return null;
  const label = run.reason === "overlap" ? "View previous run" : "View run";
  return html`<a class="button" href=${viewUrl("job", { id: run.job })}>${label}</a>`;
}

/** @param {Gap} $ */
function MissedRunsRow({ schedule, run, number, periods }) {
  const { name } = schedule;
  const zone = ownZone(schedule);
  const [open, setOpen] = useState(false);
  const begin = formatTimeInZone(periods[0].from, zone, true);
  const last = formatTimeInZone(run.nominal_time, zone, true);
  const backfillButton = html`
    <button aria-expanded=${open} onClick=${() => setOpen(!open)}>
      ${open ? "Close" : `Backfill ${formatCount(number)}…`}
    </button>`;
  const preview = html`
    <tr class="more">
      <td></td>
      <td></td>
      <td class="fill" colspan="2">
        <${BackfillPreviewPanel} name=${name} zone=${zone} periods=${periods} />
      </td>
    </tr>`;
  return html`
    <tr>
      <th scope="row" data-state=${run.verdict}><b>${name}</b></th>
      <td><small>${begin === last ? last : `${begin} to ${last}`}</small></td>
      <td class="fill">${number > 1 && `${formatCount(number)} times. `}${runReasonText(run)}</td>
      <td class="acts">
        ${run.verdict === "missed" ? backfillButton : html`<${SkippedRunLink} run=${run} />`}
      </td>
    </tr>
    ${open && preview}`;
}

/** @param {{all: Past[]}} $ */
function MissedRuns({ all }) {
  const last = (/** @type {Gap} */ { run }) => Date.parse(run.nominal_time);
  const gaps = all.flatMap(findGaps).sort((a, b) => last(b) - last(a));
  const rows = gaps.map((gap) => {
    const key = `${gap.schedule.name} ${gap.run.reason}`;
    return html`<${MissedRunsRow} key=${key} ...${gap} />`;
  });
  if (!rows.length) return null;
  return html`
    <div class="head"><h2>Missed and skipped runs</h2></div>
    <table class="stack"><tbody>${rows}</tbody></table>`;
}

// ---- the page ----

/** @param {Past} past @param {string} words */
const matchesFilter = ({ schedule: { name, state, source, entry } }, words) =>
  hasAllWords(
    `${name} ${state} ${source} ${entry?.kind} ${entry && shownName(entry)} ${entry?.queue}`,
    words,
  );

/** Describes the most urgent problem, or returns "" if there is none.
 * @param {Past[]} past @param {Map<string, Outcomes> | null} failed */
function describeTrouble(past, failed) {
  const late = past.filter(({ schedule }) => isScheduleLate(schedule)).length;
  if (late) return `${pluralize(late, "schedule is", "schedules are")} late`;

  const failing = past.filter((one) => keepsFailing(one, failed?.get(one.schedule.name)));
  if (failing.length === 1) return `The runs of ${failing[0].schedule.name} are failing`;
  if (failing.length) return `The runs of ${formatCount(failing.length)} schedules are failing`;

  const missed = past.filter((one) => one.days.get(dateOf(one, brokerNow()))?.missed).length;
  if (missed) return `${pluralize(missed, "schedule")} missed runs today`;

  const stuck = past.filter((one) => hasStuckRun(one, failed?.get(one.schedule.name))).length;
  if (stuck)
    return `${pluralize(stuck, "schedule has a run", "schedules have runs")} failing or stuck`;
  return "";
}

/** @param {Past[]} past @param {Map<string, Outcomes> | null} failed */
function schedulesHeading(past, failed) {
  const trouble = describeTrouble(past, failed);
  const total = pluralize(past.length, "schedule");
  const paused = past.filter(({ schedule }) => schedule.paused).length;
  const notes = [];
  if (trouble) notes.push(total);
  if (paused) notes.push(`${formatCount(paused)} paused`);
  const title = trouble || `${total}, no missed runs today`;
  return html`
    <${PageHeading} title=${title} tab=${trouble || "Schedules"}>
      <small>${notes.join(", ")}</small>
    <//>`;
}

export function SchedulesPage() {
  const utc = usesUtc();
  const { data: past, error } = useCachedRead(`calendar ${utc}`, readSchedulesWithHistory, 5000);
  const { data: failed } = useCachedRead(`failed runs ${utc}`, readFailedRuns, 30000);
  const [most, setMost] = useState(SHOWN);
  if (!past) return html`<${LoadingOrError} title="Schedules" error=${error} />`;
  if (!past.length)
    return html`
      <${PageHeading} title="No schedules yet" />
      <p>Create one that runs every night, and start the scheduler:</p>
      <${CopyableCommand} text="muster schedule put nightly --cron '0 2 * * *' --kind report" />
      <${CopyableCommand} text="muster scheduler" />`;

  const typed = currentRoute().params.get("q") ?? "";
  const words = typed.trim();
  const found = past.filter((one) => matchesFilter(one, words));
  const shown = found.slice(0, most);
  const many = past.length > MANY;
  const showMore = html`
    <p>
      <button onClick=${() => setMost(most + SHOWN)}>Show more</button>${" "}
      <small>${formatCount(most)} of ${formatCount(found.length)}</small>
    </p>`;
  return html`
    ${schedulesHeading(past, failed)}
    ${many && html`<${MissedRuns} all=${past} />`}
    ${(many || words) && html`<${FilterField} view="schedules" value=${typed} by=${FILTER_BY} />`}
    ${!found.length && html`<p>No schedules match <q>${words}</q>.</p>`}
    ${found.length > 0 && html`<${CalendarTable} all=${past} shown=${shown} failed=${failed} />`}
    ${found.length > most && showMore}
    ${!many && html`<${MissedRuns} all=${past} />`}`;
}

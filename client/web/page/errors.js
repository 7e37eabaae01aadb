// The page of errors: parked and failing jobs, grouped by their message, with their workers and
// times.

import { FIRST, FURTHER, LOOKED, getCachedErrors } from "./groups.js";
import { canRun } from "./kinds.js";
import { ChoiceButtons, LoadingOrError, PageHeading, html, toOneLine } from "./parts.js";
import { ErrorGroupPanel, retryLabel } from "./retry.js";
import { currentRoute, viewUrl } from "./router.js";
import { hasRole, useCachedRead, useGet, useStore } from "./store.js";
import {
  DAY,
  HOUR,
  MINUTE,
  brokerNow,
  formatCount,
  formatTime,
  makeTimeAxis,
  pluralize,
} from "./text.js";
import { useEffect, useRef, useState } from "./vendor/hooks.js";

const SPANS = /** @type {Record<string, number>} */ ({
  "1 hour": HOUR,
  "24 hours": DAY,
  "7 days": 7 * DAY,
  All: 0,
});
const BARS = 48;
const HEIGHT = 22; // of a chart, in pixels
const ROWS = 50; // groups shown at first
const WORKERS = 24; // more do not fit into the picture
const OLD_MS = 6 * HOUR; // a group without a failure for so long is not urgent

/** @typedef {import("./groups.js").Group} Group */
/** @typedef {import("./groups.js").Errors} Found */

const byName = new Intl.Collator("en", { numeric: true }).compare;

/** Returns the names of the connected workers that could run a group's jobs.
 * @param {Group} group @param {Worker[]} workers */
function capableWorkers({ kinds, queues }, workers) {
  const jobs = queues.flatMap((queue) =>
    kinds.map((kind) => ({ queue: queue.name, kind: kind.name })),
  );
  return workers.filter((one) => jobs.some((job) => canRun(one, job))).map((one) => one.name);
}

/** Says on which workers a group's jobs failed. "only worker-3" means that others could have run
 * them too.
 * @param {Group} group
 * @param {Worker[]} workers */
function describeWhereFailed(group, workers) {
  const names = group.workers.map(({ name }) => name).sort(byName);
  const others = capableWorkers(group, workers).filter((name) => !names.includes(name)).length;
  if (!names.length) return "no worker";
  if (names.length === 1) return others && group.count > 1 ? `only ${names[0]}` : names[0];
  if (!others) return `all ${names.length} workers`;
  if (names.length === 2) return names.join(" and ");
  return `${names.length} of ${names.length + others} workers`;
}

/** Returns the state that colours a group's charts; "none" (grey) if its failures are over.
 * @param {Group} group */
function chartColorState(group) {
  if (!group.count) return "none";
  if (group.failing) return "failing";
  if (group.last > brokerNow() - OLD_MS) return "parked";
  return "none";
}

/** @param {number} count @param {number} most the count of the tallest bar */
function barHeight(count, most) {
  if (!count) return 1;
  return Math.max((HEIGHT * count) / most, 3);
}

/** @param {{group: Group, names: string[]}} $ */
function FailuresByWorkerChart({ group, names }) {
  const most = group.workers[0]?.count ?? 1;
  const width = Math.min(100 / names.length, 8.3);
  const bars = names.map((name, i) => {
    const count = group.workers.find((one) => one.name === name)?.count ?? 0;
    const height = barHeight(count, most);
    return html`
      <rect class=${count ? "" : "busy"} data-state=${count && chartColorState(group)}
        x="${i * width}%" y=${HEIGHT - height} width="${width * 0.75}%" height=${height}>
        <title>${name}: ${formatCount(count)}</title>
      </rect>`;
  });
  return html`<svg height=${HEIGHT} aria-hidden="true">${bars}</svg>`;
}

/** @param {{group: Group, time: ReturnType<typeof makeTimeAxis>}} $ */
function TimeChart({ group, time }) {
  const counts = new Array(BARS).fill(0);
  group.times.forEach((count, i) => {
    const x = time.x(group.from + (i + 0.5) * group.step);
    counts[Math.min(Math.floor((x / 100) * BARS), BARS - 1)] += count;
  });
  const most = Math.max(...counts);
  const bars = counts.map((count, i) => {
    if (!count) return null;
    const height = barHeight(count, most);
    return html`
      <rect data-state=${chartColorState(group)}
        x="${(i * 100) / BARS}%" y=${HEIGHT - height} width="${80 / BARS}%" height=${height} />`;
  });
  return html`<svg height=${HEIGHT} aria-hidden="true">${bars}</svg>`;
}

/** @param {Group} group */
function describeFailurePeriod({ first, last, count }) {
  if (!count) return "none left";
  const from = formatTime(first, true);
  const to = formatTime(last, true);
  if (count === 1 || from === to) return `at ${to}`;
  if (brokerNow() - last < 2 * MINUTE) return `since ${from}, ongoing`;
  return `${from} to ${to}`;
}

/** @param {{group: Group}} $ */
function ErrorCell({ group }) {
  const { count, variants } = group;
  const [kind, ...otherKinds] = group.kinds;
  const listed = variants.reduce((all, one) => all + one.count, 0);
  const plus = listed < count ? "+" : "";
  return html`
    <td class="said">
      <b class="narrow">${formatCount(count)} </b>
      <b>${kind?.name}</b>
      ${otherKinds.length > 0 && ` and ${pluralize(otherKinds.length, "other kind")}`}${" "}
      <small>${group.code}</small>${" "}
      ${group.failing && html`<small data-state="failing">will be tried again</small>`}
      <br />
      ${toOneLine(group.message)}${" "}
      ${variants.length > 1 && html`<small>(${variants.length}${plus} variants)</small>`}
    </td>`;
}

/** Returns the label of a row's button, or "" if it has none.
 * @param {Group} group @param {boolean} open */
function toggleLabel(group, open) {
  if (open) return "Close";
  if (!group.count) return "";
  if (!hasRole("operate")) return "Details";
  return retryLabel(group);
}

/** @param {{group: Group, names: string[], workers: Worker[],
 *          time: ReturnType<typeof makeTimeAxis>, filter: Record<string, any>}} $ */
function GroupRow({ group, names, workers, time, filter }) {
  const [open, setOpen] = useState(false);
  const label = toggleLabel(group, open);
  const toggle = () => {
    if (label) setOpen(!open);
  };
  const button = html`<button class=${open ? "quiet" : ""} aria-expanded=${open}>${label}</button>`;
  const panel = html`
    <tr class="more">
      <td class="mid"></td>
      <td class="fill" colspan="4"><${ErrorGroupPanel} group=${group} filter=${filter} /></td>
    </tr>`;
  return html`
    <tr onClick=${toggle}>
      <td class="n mid ${group.count ? "" : "no"}"><b>${formatCount(group.count)}</b></td>
      <${ErrorCell} group=${group} />
      <td>
        <p>${describeWhereFailed(group, workers)}</p>
        <${FailuresByWorkerChart} group=${group} names=${names} />
      </td>
      <td class="time">
        <p>${describeFailurePeriod(group)}</p>
        <${TimeChart} group=${group} time=${time} />
      </td>
      <td class="acts">${label && button}</td>
    </tr>
    ${open && panel}`;
}

/** Shows the first `most` groups. Their charts share the workers and the time axis of all groups.
 * @param {{groups: Group[], most: number, workers: Worker[], since: number,
 *          filter: Record<string, any>}} $ */
function ErrorsTable({ groups, most, workers, since, filter }) {
  const failedOn = groups.flatMap((group) => group.workers.map((one) => one.name));
  const capable = groups.flatMap((group) => capableWorkers(group, workers));
  const names = [...new Set([...failedOn, ...capable])].slice(0, WORKERS).sort(byName);
  const time = makeTimeAxis(brokerNow() - since);
  const rows = groups.slice(0, most).map(
    (group) => html`
      <${GroupRow} key=${group.key} group=${group} names=${names} workers=${workers} time=${time}
        filter=${filter} />`,
  );
  return html`
    <table class="stack tall errors">
      <thead>
        <tr>
          <th class="n mid">Jobs</th>
          <th>Error</th>
          <th>Workers</th>
          <th class="time"><ol>${time.labels.map((label) => html`<li>${label}</li>`)}</ol></th>
          <td></td>
        </tr>
      </thead>
      <tbody>${rows}</tbody>
    </table>`;
}

/** Keeps the last result on screen while more is read, and keeps its rows in place: new groups are
 * added at the end, and groups that are gone stay with a count of 0.
 * @param {Found | null} found @param {string} key */
function useStableRows(found, key) {
  const kept = useRef({ key, found, rows: /** @type {Map<string, Group>} */ (new Map()) });
  if (kept.current.key !== key) kept.current = { key, found, rows: new Map() };
  const { rows } = kept.current;
  if (found) {
    const fresh = new Map(found.groups.map((group) => [group.key, group]));
    for (const [name, group] of rows)
      if (!fresh.has(name)) rows.set(name, { ...group, count: 0, times: [] });
    for (const [name, group] of fresh) rows.set(name, group);
    kept.current.found = found;
  }
  return { shown: kept.current.found, rows: [...rows.values()] };
}

/** @param {Found} found @param {string} noun @param {number | null} all */
function summarizeErrors(found, noun, all) {
  let count = found.groups.reduce((sum, group) => sum + group.count, found.others);
  if (found.next && all) count = Math.max(all, count);
  if (!count) return `No ${noun}s`;
  const jobs = pluralize(count, noun);
  if (found.next) return jobs; // older ones may have other errors
  const errors = new Set(found.groups.map((one) => one.group)).size;
  if (errors > 1) return `${jobs}, ${formatCount(errors)} different errors`;
  if (count > 1) return `${jobs} with the same error`;
  return jobs;
}

/** @param {Found} found
 * @param {{queue?: string, kind?: string, since: string | null}} filter
 * @param {number | null} all the number of failed jobs without a filter */
function errorsTitle(found, { queue, kind, since }, all) {
  const noun = kind ? `failed ${kind} job` : "failed job";
  const filtered = queue || kind || since;
  let title = summarizeErrors(found, noun, filtered ? null : all);
  if (queue) title += `, in ${queue}`;
  if (since) title += `, since ${formatTime(since, true)}`;
  return title;
}

/** @param {{found: Found, further: () => void, loading: boolean}} $ */
function PartialScanNote({ found, further, loading }) {
  const backTo = found.looked_to && `, back to ${formatTime(found.looked_to, true)}`;
  const button = html`
    <button onClick=${further} disabled=${loading}>
      Include the newest ${formatCount(FURTHER)}
    </button>`;
  return html`
    <p>
      <small>From the newest ${formatCount(found.looked)} failed jobs${backTo}.</small>${" "}
      ${found.looked < FURTHER && button}
    </p>`;
}

/** Returns a span that ends now, with its start. @param {string} length of SPANS */
function spanUntilNow(length) {
  if (!SPANS[length]) return { length, since: null };
  return { length, since: new Date(brokerNow() - SPANS[length]).toISOString() };
}

export function ErrorsPage() {
  const { queue, kind } = Object.fromEntries(currentRoute().params);
  const [look, setLook] = useState(FIRST);
  const [most, setMost] = useState(ROWS);
  const [time, setTime] = useState(spanUntilNow("All"));
  const filter = { queue, kind, look, since: time.since };
  const key = `errors ${JSON.stringify(filter)}`;
  const { data: found, error } = useCachedRead(key, () => getCachedErrors(filter), 2000);
  const { data: workers } = useGet("workers", {}, 5000);
  const all = useStore(
    (from) => from.stats && (from.stats.parked ?? 0) + (from.stats.failing ?? 0),
  );
  useEffect(() => {
    if (found?.next && look === FIRST) setLook(LOOKED);
  }, [found, look]);
  const { shown, rows } = useStableRows(found, `${queue} ${kind} ${time.since}`);
  if (!shown) return html`<${LoadingOrError} title="Errors" error=${error} />`;

  const title = errorsTitle(shown, filter, all);
  const choice = html`
    <${ChoiceButtons} label="Failed in the last" words=${Object.keys(SPANS)} value=${time.length}
      set=${(/** @type {string} */ length) => setTime(spanUntilNow(length))} />`;
  if (!rows.length)
    return html`
      <${PageHeading} title=${title} tab="No errors">${choice}<//>
      <p>
        <small>Failed jobs appear here while they are being retried. Once they run out of
          attempts, they are parked for you to retry or delete.</small>
      </p>`;

  const since = Math.min(...rows.map((group) => group.first));
  const hidden = rows.length - most;
  const showAll = html`
    <p>
      <button onClick=${() => setMost(Infinity)}>Show ${pluralize(hidden, "smaller group")}</button>
    </p>`;
  const scanNote = html`
    <${PartialScanNote} found=${shown} loading=${!found && !error}
      further=${() => setLook(FURTHER)} />`;
  return html`
    <${PageHeading} title=${title}>
      ${(kind || queue) && html`<a href=${viewUrl("errors")}>All errors</a>`}
      ${!time.since && html`<small>since ${formatTime(since, true)}</small>`}
      ${choice}
    <//>
    <${ErrorsTable} groups=${rows} most=${most} workers=${workers ?? []} since=${since}
      filter=${filter} />
    ${hidden > 0 && showAll}
    ${shown.next && scanNote}
    ${!found && error && html`<p role="alert">${error.message}</p>`}`;
}

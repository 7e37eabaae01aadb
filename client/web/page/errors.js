// The page of errors: parked and failing jobs, grouped by their message, with their workers and
// times.

import { FIRST, FURTHER, LOOKED, getCachedErrors } from "./groups.js";
import { ChoiceButtons, LoadingOrError, PageHeading, html, toOneLine } from "./parts.js";
import { ErrorGroupPanel, retryLabel } from "./retry.js";
import { currentRoute, viewUrl } from "./router.js";
import { hasRole, useCachedRead, useGet, useStore } from "./store.js";
import { DAY, brokerNow, formatCount, formatTime, makeTimeAxis, pluralize } from "./text.js";
import { useEffect, useRef, useState } from "./vendor/hooks.js";

const SPANS = /** @type {Record<string, number>} */ ({
  "1 hour": DAY / 24,
  "24 hours": DAY,
  "7 days": 7 * DAY,
  All: 0,
});
const BARS = 48;
const ROWS = 50; // groups shown at first
const WORKERS = 24; // more do not fit into the picture
const OLD_MS = 6 * 3600000; // a group without a failure for so long is not urgent

/** @typedef {import("./groups.js").Group} Group */
/** @typedef {import("./groups.js").Errors} Found */

const byName = new Intl.Collator("en", { numeric: true }).compare;

/** Returns the names of the connected workers that could run a group's jobs.
 * @param {Group} group @param {Worker[]} workers */
const capableWorkers = (group, workers) =>
  workers
    .filter(
      (one) =>
        group.kinds.some(({ name }) => one.kinds.includes(name) || one.kinds.includes("*")) &&
        group.queues.some(({ name }) => one.queues.includes(name)),
    )
    .map((one) => one.name);

/** Says on which workers a group's jobs failed. "only worker-3" means that others could have run
 * them too.
 * @param {Group} group
 * @param {Worker[]} workers */
function describeWhereFailed(group, workers) {
  const text = group.workers.map(({ name }) => name).sort(byName);
  const others = capableWorkers(group, workers).filter((name) => !text.includes(name)).length;
  if (!text.length) return "no worker";
  if (text.length === 1) return others && group.count > 1 ? `only ${text[0]}` : text[0];
  if (!others) return `all ${text.length} workers`;
  return text.length < 3 ? text.join(" and ") : `${text.length} of ${text.length + others} workers`;
}

/** Returns the state that colours a group's charts; "none" (grey) if its failures are over.
 * @param {Group} group */
const chartColorState = (group) =>
  !group.count
    ? "none"
    : group.failing
      ? "failing"
      : group.last > brokerNow() - OLD_MS
        ? "parked"
        : "none";

/** @param {{group: Group, names: string[]}} $ */
function FailuresByWorkerChart({ group, names }) {
  const most = group.workers[0]?.count ?? 1,
    width = Math.min(100 / names.length, 8.3);
  return html`<svg height="22" aria-hidden="true">${names.map((name, i) => {
    const number = group.workers.find((one) => one.name === name)?.count ?? 0;
    const height = number ? Math.max((22 * number) / most, 3) : 1;
    return html`<rect class=${number ? "" : "busy"}
            data-state=${number && chartColorState(group)}
            x="${i * width}%" y=${22 - height} width="${width * 0.75}%" height=${height}>
            <title>${name}: ${formatCount(number)}</title></rect>`;
  })}</svg>`;
}

/** @param {{group: Group, time: ReturnType<typeof makeTimeAxis>}} $ */
function TimeChart({ group, time }) {
  const bars = new Array(BARS).fill(0);
  group.times.forEach((number, i) => {
    const x = time.x(group.from + (i + 0.5) * group.step);
    bars[Math.min(Math.floor((x / 100) * BARS), BARS - 1)] += number;
  });
  const most = Math.max(...bars);
  return html`<svg height="22" aria-hidden="true">${bars.map((number, i) => {
    const height = Math.max((22 * number) / most, 3);
    return (
      number > 0 &&
      html`<rect data-state=${chartColorState(group)} x="${(i * 100) / BARS}%"
            y=${22 - height} width="${80 / BARS}%" height=${height} />`
    );
  })}</svg>`;
}

/** @param {Group} group */
function describeFailurePeriod({ first, last, count: number }) {
  if (!number) return "none left";
  if (number === 1 || formatTime(first, true) === formatTime(last, true))
    return `at ${formatTime(last, true)}`;
  if (brokerNow() - last < 120000) return `since ${formatTime(first, true)}, ongoing`;
  return `${formatTime(first, true)} to ${formatTime(last, true)}`;
}

/** @param {Group["kinds"]} names */
const renderKindSummary = ([one, ...others]) =>
  html`<b>${one?.name}</b>${others.length > 0 && ` and ${pluralize(others.length, "other kind")}`}`;

/** @param {{group: Group, names: string[], workers: Worker[],
 *          time: ReturnType<typeof makeTimeAxis>, filter: Record<string, any>}} $ */
function GroupRow({ group, names, workers, time, filter }) {
  const [open, setOpen] = useState(false);
  const label = !group.count ? "" : hasRole("operate") ? retryLabel(group) : "Details";
  const { variants } = group,
    more = variants.reduce((all, one) => all - one.count, group.count);
  const toggle = () => (open || label) && setOpen(!open);
  return html`<tr onClick=${toggle}>
        <td class="n mid ${group.count ? "" : "no"}"><b>${formatCount(group.count)}</b></td>
        <td class="said"><b class="narrow">${formatCount(group.count)} </b>${renderKindSummary(
          group.kinds,
        )}${" "}
            <small>${group.code}</small>${" "}${
              group.failing && html`<small data-state="failing">will be tried again</small>`
            }
            <br />${toOneLine(group.message)}${" "}${
              variants.length > 1 &&
              html`<small>(${variants.length}${more > 0 ? "+" : ""} variants)</small>`
            }</td>
        <td><p>${describeWhereFailed(group, workers)}</p>
            <${FailuresByWorkerChart} group=${group} names=${names} /></td>
        <td class="time"><p>${describeFailurePeriod(group)}</p>
            <${TimeChart} group=${group} time=${time} /></td>
        <td class="acts">${
          (open || label) &&
          html`<button class=${open ? "quiet" : ""}
            aria-expanded=${open}>${open ? "Close" : label}</button>`
        }</td></tr>
        ${
          open &&
          html`<tr class="more"><td class="mid"></td>
            <td class="fill" colspan="4">
            <${ErrorGroupPanel} group=${group} filter=${filter} /></td></tr>`
        }`;
}

/** Keeps the last result on screen while more is read, and keeps its rows in place: new groups are
 * added at the end, and groups that are gone stay with a count of 0.
 * @param {Found | null} found @param {string} key */
function useStableRows(found, key) {
  const kept = useRef({ key, found, rows: /** @type {Map<string, Group>} */ (new Map()) });
  if (kept.current.key !== key) kept.current = { key, found, rows: new Map() };
  const { rows } = kept.current;
  if (found) {
    const fresh = new Map(found.jobs.map((group) => [group.key, group]));
    for (const [name, group] of rows)
      if (!fresh.has(name)) rows.set(name, { ...group, count: 0, times: [] });
    for (const [name, group] of fresh) rows.set(name, group);
    kept.current.found = found;
  }
  return { shown: kept.current.found, rows: [...rows.values()] };
}

/** @param {Found} found @param {string} kind @param {number | null} all */
function errorsTitle(found, kind, all) {
  const seen = found.jobs.reduce((sum, group) => sum + group.count, found.others);
  const number = found.next && all ? Math.max(all, seen) : seen;
  if (!number) return `No failed ${kind}jobs`;
  const errors = new Set(found.jobs.map((one) => one.group)).size;
  const text = pluralize(number, `failed ${kind}job`);
  if (found.next) return text; // older ones may have other errors
  return errors > 1
    ? `${text}, ${formatCount(errors)} different errors`
    : number > 1
      ? `${text} with the same error`
      : text;
}

/** @param {{found: Found, further: () => void, looks: boolean}} $ */
const PartialScanNote = ({ found, further, looks }) => html`<p><small>From the newest ${formatCount(
  found.looked,
)} failed jobs${found.looked_to && `, back to ${formatTime(found.looked_to, true)}`}.</small>${" "}
    ${
      found.looked < FURTHER &&
      html`<button onClick=${further} disabled=${looks}>
        Include the newest ${formatCount(FURTHER)}</button>`
    }</p>`;

export function ErrorsPage() {
  const { queue, kind } = Object.fromEntries(currentRoute().params);
  const [look, setLook] = useState(FIRST);
  const [most, setMost] = useState(ROWS);
  const [time, setTime] = useState({ length: "All", since: /** @type {string | null} */ (null) });
  const choice = html`<${ChoiceButtons} label="Failed in the last" words=${Object.keys(SPANS)}
        value=${time.length} set=${(/** @type {string} */ length) =>
          setTime({
            length,
            since: SPANS[length] ? new Date(brokerNow() - SPANS[length]).toISOString() : null,
          })} />`;
  const filter = { queue, kind, look, since: time.since },
    key = JSON.stringify(filter);
  const { data: found, error } = useCachedRead(
    `errors ${key}`,
    () => getCachedErrors(filter),
    2000,
  );
  const { data: workers } = useGet("workers", {}, 5000);
  const all = useStore(
    (from) => from.stats && (from.stats.parked ?? 0) + (from.stats.failing ?? 0),
  );
  useEffect(() => {
    if (found?.next && look === FIRST) setLook(LOOKED);
  }, [found, look]);
  const { shown, rows } = useStableRows(found, `${queue} ${kind} ${time.since}`);
  if (!shown) return html`<${LoadingOrError} title="Errors" error=${error} />`;
  const filtered = queue || kind || time.since;
  const text =
    errorsTitle(shown, kind ? `${kind} ` : "", filtered ? null : all) +
    (queue ? `, in ${queue}` : "") +
    (time.since ? `, since ${formatTime(time.since, true)}` : "");
  if (!rows.length)
    return html`<${PageHeading} title=${text} tab="No errors">${choice}<//>
        <p><small>Jobs that fail are here while they are tried again. When they have used up their
        attempts, they are parked until you retry or delete them.</small></p>`;
  const live = /** @type {Worker[]} */ (workers ?? []);
  const names = [
    ...new Set([
      ...rows.flatMap((group) => group.workers.map((one) => one.name)),
      ...rows.flatMap((group) => capableWorkers(group, live)),
    ]),
  ]
    .slice(0, WORKERS)
    .sort(byName);
  const since = Math.min(...rows.map((group) => group.first)),
    scale = makeTimeAxis(brokerNow() - since);
  return html`<${PageHeading} title=${text}>
            ${(kind || queue) && html`<a href=${viewUrl("errors")}>All errors</a>`}
            ${!time.since && html`<small>since ${formatTime(since, true)}</small>`}${choice}<//>
        <table class="stack tall errors"><thead><tr><th class="n mid">Jobs</th>
            <th>Error</th><th>Workers</th>
            <th class="time"><ol>${scale.labels.map((label) => html`<li>${label}</li>`)}</ol></th>
            <td></td></tr></thead>
        <tbody>${rows.slice(0, most).map(
          (group) => html`<${GroupRow} key=${group.key}
            group=${group} names=${names} workers=${live} time=${scale}
            filter=${filter} />`,
        )}</tbody></table>
        ${
          rows.length > most &&
          html`<p><button onClick=${() => setMost(Infinity)}>Show ${pluralize(
            rows.length - most,
            "smaller group",
          )}</button></p>`
        }
        ${
          shown.next &&
          html`<${PartialScanNote} found=${shown} looks=${!found && !error}
            further=${() => setLook(FURTHER)} />`
        }
        ${!found && error && html`<p role="alert">${error.message}</p>`}`;
}

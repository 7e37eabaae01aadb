// Backfills a schedule: previews its runs for past times, and then starts them.

import { apiPath, post } from "./api.js";
import { submitBackfillRuns } from "./missed.js";
import { ActionButton, html } from "./parts.js";
import { DAY, formatCount, formatTime, pluralize } from "./text.js";
import { useEffect, useState } from "./vendor/hooks.js";
import {
  dateInZone,
  displayedTimeZone,
  formatTimeInZone,
  parseWallTime,
  timeZoneCity,
  toWallTime,
} from "./zones.js";

const SHOWN = 6;

/** @typedef {import("./missed.js").Period} Period */
/** @typedef {BackfillPreview & {periods: Period[]}} Preview */

const CLOCKS = {
  gap: "this time does not exist there, so it runs right after the clocks go forward",
  overlap: "this time occurs twice there, but it runs only once",
};

/** Shows a run's time in the schedule's zone, and also in the page's if that is another.
 * @param {{time: ScheduleTime, zone: string | null}} $ */
export function RunTimeItem({ time, zone }) {
  const notes = [];
  if (zone) notes.push(`${formatTime(time.utc, true)} ${timeZoneCity(displayedTimeZone())}`);
  if (time.dst) notes.push(CLOCKS[time.dst]);
  return html`<li>${formatTimeInZone(time.utc, zone)} <small>${notes.join(", ")}</small></li>`;
}

// ---- the preview ----

/** Previews the periods, up to the first one that is too long for one request. The result's periods
 * cover only the times that it lists.
 * @param {string} name @param {Period[]} periods @param {boolean} includeForgotten */
async function readPreview(name, periods, includeForgotten) {
  const all = /** @type {Preview} */ ({
    times: [],
    judged: 0,
    forgotten: 0,
    next: null,
    periods: [],
  });
  const options = { dry_run: true, include_forgotten: includeForgotten || null };
  for (const period of periods) {
    const { times, judged, forgotten, next } = /** @type {BackfillPreview} */ (
      await post(apiPath("schedules", name, "backfill"), { ...period, ...options })
    );
    if (times.length) all.periods.push({ from: times[0].utc, until: times[times.length - 1].utc });
    all.times.push(...times);
    all.judged += judged;
    all.forgotten += forgotten;
    all.next = next;
    if (next) break;
  }
  return all;
}

/** @param {{preview: Preview, zone: string | null}} $ */
function PreviewSummary({ preview: { times, judged, forgotten, next }, zone }) {
  const runs = times.length ? pluralize(times.length, "run") : "Nothing";
  const was = judged === 1 ? "was" : "were";
  const others = `${pluralize(judged, "other")} already ran or ${was} skipped`;
  const older = pluralize(forgotten, "older run is", "older runs are");
  return html`
    <p>
      ${runs} to backfill${judged > 0 && `; ${others}`}.
      ${forgotten > 0 && ` ${older} no longer on record and may have run already.`}
      ${next && ` More runs follow, starting ${formatTimeInZone(next, zone)}.`}
    </p>`;
}

/** @param {{preview: Preview, zone: string | null}} $ */
function PreviewTimes({ preview: { times }, zone }) {
  const number = times.length;
  const listed = number > SHOWN + 1 ? SHOWN - 1 : number;
  const items = times
    .slice(0, listed)
    .map((time) => html`<${RunTimeItem} time=${time} zone=${zone} />`);
  if (listed < number) {
    const last = formatTimeInZone(times[number - 1].utc, zone);
    items.push(
      html`<li><small>and ${formatCount(number - listed)} more, until ${last}</small></li>`,
    );
  }
  return html`<ol class="ask">${items}</ol>`;
}

/** Submits the runs of a preview. If more follow, `onMore` gets the time of the next one.
 * @param {{name: string, preview: Preview, includeForgotten: boolean,
 *          onMore?: (next: string) => void}} $ */
function BackfillButton({ name, preview: { times, periods, next }, includeForgotten, onMore }) {
  if (!times.length) return null;
  const run = async () => {
    const fired = await submitBackfillRuns(name, periods, includeForgotten);
    if (next) onMore?.(next);
    return fired;
  };
  const done = (/** @type {number} */ fired) => `${formatCount(fired)} submitted`;
  const label = `Backfill ${pluralize(times.length, "run")}`;
  return html`<p><${ActionButton} class="go" label=${label} done=${done} run=${run} /></p>`;
}

/** @param {{name: string, zone: string | null, periods: Period[],
 *          onMore?: (next: string) => void}} $ */
export function BackfillPreviewPanel({ name, zone, periods, onMore }) {
  const [found, setFound] = useState(/** @type {Preview | null} */ (null));
  const [failure, setFailure] = useState("");
  const [includeForgotten, setIncludeForgotten] = useState(false);
  useEffect(() => {
    let shown = true;
    setFound(null);
    setFailure("");
    readPreview(name, periods, includeForgotten).then(
      (answer) => shown && setFound(answer),
      (error) => shown && setFailure(error.message),
    );
    return () => {
      shown = false;
    };
  }, [name, JSON.stringify(periods), includeForgotten]);
  if (failure) return html`<p role="alert">${failure}</p>`;
  const choice = html`
    <p>
      <label class="tick">
        <input type="checkbox" checked=${includeForgotten}
          onChange=${() => setIncludeForgotten(!includeForgotten)} />
        ${" "}Include runs that are no longer on record, even if that repeats them
      </label>
    </p>`;
  const runs = html`
    <${PreviewTimes} preview=${found} zone=${zone} />
    <${BackfillButton} name=${name} preview=${found} includeForgotten=${includeForgotten}
      onMore=${onMore} />`;
  return html`
    ${found && html`<${PreviewSummary} preview=${found} zone=${zone} />`}
    ${(includeForgotten || Boolean(found?.forgotten)) && choice}
    ${found ? runs : html`<p><small>Loading…</small></p>`}`;
}

// ---- the form ----

/** @param {{name: string, zone: string | null, now: number}} $ */
export function BackfillForm({ name, zone, now }) {
  const [from, setFrom] = useState(() => `${dateInZone(now - DAY, zone)}T00:00`);
  const [until, setUntil] = useState(() => toWallTime(now, zone));
  const [period, setPeriod] = useState(/** @type {Period | null} */ (null));
  const onInputFor = (/** @type {(field: string) => void} */ set) => (/** @type {any} */ event) => {
    set(event.target.value);
    setPeriod(null);
  };
  const onSubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    const [first, last] = [parseWallTime(from, zone), parseWallTime(until, zone)];
    if (first && last) setPeriod({ from: first, until: last });
  };
  const continueFrom = (/** @type {string} */ next) => setFrom(toWallTime(next, zone));
  const preview =
    period &&
    html`
      <${BackfillPreviewPanel} key=${period.from + period.until} name=${name} zone=${zone}
        periods=${[period]} onMore=${continueFrom} />`;
  return html`
    <form class="head ask" onSubmit=${onSubmit}>
      <label>
        From <input type="datetime-local" required value=${from} onInput=${onInputFor(setFrom)} />
      </label>
      <label>
        Until${" "}
        <input type="datetime-local" required value=${until} onInput=${onInputFor(setUntil)} />
      </label>
      <button>Preview</button>
      <span />
    </form>
    <p><small>Times are in ${zone ?? displayedTimeZone()}.</small></p>
    ${preview}`;
}

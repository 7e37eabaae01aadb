// Backfills a schedule: previews its runs for past times, and then starts them.

import { apiPath, post } from "./api.js";
import { ActionButton, html } from "./parts.js";
import { DAY, MINUTE, formatCount, formatTime, pluralize, usesUtc } from "./text.js";
import { useEffect, useState } from "./vendor/hooks.js";

const SHOWN = 6;

/** @param {string} name @param {string} from @param {string | null} until @param {boolean} dry */
const postBackfill = (name, from, until, dry) =>
  post(apiPath("schedules", name, "backfill"), { from, until, dry_run: dry || null });

/** Backfills the whole period, in as many calls as the API's limit requires. Returns the number of
 * runs submitted. @param {string} name @param {string} from @param {string} until */
async function submitBackfillRuns(name, from, until) {
  let fired = 0;
  let at = from;
  while (true) {
    const done = /** @type {BackfillDone} */ (await postBackfill(name, at, until, false));
    fired += done.fired + done.waiting;
    if (!done.next) return fired;
    if (done.next === at)
      throw new Error(`${formatCount(fired)} submitted; the broker has no room for the rest yet`);
    at = done.next;
  }
}

const CLOCKS = {
  gap: "this time does not exist there, so it runs right after the clocks go forward",
  overlap: "this time occurs twice there, but it runs only once",
};

export const displayedTimeZone = () =>
  usesUtc() ? "UTC" : Intl.DateTimeFormat().resolvedOptions().timeZone;

/** "New York" for "America/New_York". @param {string} zone */
export const timeZoneCity = (zone) => zone.replace(/.*\//, "").replaceAll("_", " ");

/** Shows a run's time, and also its local time if the schedule is in another time zone.
 * @param {{time: ScheduleTime, zone: string}} $ */
export function RunTimeItem({ time, zone }) {
  const notes = [];
  if (zone !== displayedTimeZone())
    notes.push(`${time.local.slice(11, 16)} in ${timeZoneCity(zone)}`);
  if (time.dst) notes.push(CLOCKS[time.dst]);
  return html`<li>${formatTime(time.utc)} <small>${notes.join(", ")}</small></li>`;
}

// ---- the preview ----

/** @param {{since: string}} $ */
const RepeatWarning = ({ since }) => html`
  <span data-state="failed">
    Runs before ${formatTime(since)} are no longer on record and may run again.
  </span>`;

/** @param {{preview: BackfillPreview, from: string}} $ */
function PreviewSummary({ preview, from }) {
  const { would_fire: number, judged, next, known_since: since } = preview;
  const runs = number ? pluralize(number, "run") : "Nothing";
  const was = judged === 1 ? "was" : "were";
  const others = `${pluralize(judged, "other")} already ran or ${was} skipped`;
  const mayRepeat = since && Date.parse(from) < Date.parse(since);
  return html`
    <p>
      ${runs} to backfill${judged > 0 && `; ${others}`}.
      ${next && ` More runs follow, starting ${formatTime(next)}.`}
      ${mayRepeat && html` <${RepeatWarning} since=${since} />`}
    </p>`;
}

/** @param {{preview: BackfillPreview, zone: string}} $ */
function PreviewTimes({ preview, zone }) {
  const { times, would_fire: number } = preview;
  const listed = number > SHOWN + 1 ? SHOWN - 1 : number;
  const items = times
    .slice(0, listed)
    .map((time) => html`<${RunTimeItem} time=${time} zone=${zone} />`);
  if (listed < number) {
    const last = formatTime(times[number - 1].utc);
    items.push(
      html`<li><small>and ${formatCount(number - listed)} more, until ${last}</small></li>`,
    );
  }
  return html`<ol class="ask">${items}</ol>`;
}

/** Submits the runs of a preview. If more follow, `onMore` gets the time of the next one.
 * @param {{name: string, preview: BackfillPreview, onMore?: (next: string) => void}} $ */
function BackfillButton({ name, preview, onMore }) {
  const { times, would_fire: number, next } = preview;
  if (!number) return null;
  const run = async () => {
    const fired = await submitBackfillRuns(name, times[0].utc, times[number - 1].utc);
    if (next) onMore?.(next);
    return fired;
  };
  const done = (/** @type {number} */ fired) => `${formatCount(fired)} submitted`;
  const label = `Backfill ${pluralize(number, "run")}`;
  return html`<p><${ActionButton} class="go" label=${label} done=${done} run=${run} /></p>`;
}

/** @param {{name: string, zone: string, from: string, until: string | null,
 *          onMore?: (next: string) => void}} $ */
export function BackfillPreviewPanel({ name, zone, from, until, onMore }) {
  const [found, setFound] = useState(/** @type {BackfillPreview | null} */ (null));
  const [failure, setFailure] = useState("");
  useEffect(() => {
    let shown = true;
    setFound(null);
    setFailure("");
    postBackfill(name, from, until, true).then(
      (answer) => shown && setFound(answer),
      (error) => shown && setFailure(error.message),
    );
    return () => {
      shown = false;
    };
  }, [name, from, until]);
  if (failure) return html`<p role="alert">${failure}</p>`;
  if (!found) return html`<p><small>Loading…</small></p>`;
  return html`
    <${PreviewSummary} preview=${found} from=${from} />
    <${PreviewTimes} preview=${found} zone=${zone} />
    <${BackfillButton} name=${name} preview=${found} onMore=${onMore} />`;
}

// ---- the form ----

/** Formats a time for a datetime-local input, in the displayed time zone. @param {number} time */
function toDatetimeInput(time) {
  const shift = usesUtc() ? 0 : new Date(time).getTimezoneOffset() * MINUTE;
  return new Date(time - shift).toISOString().slice(0, 16);
}

/** @param {string} field */
const parseDatetimeInput = (field) => new Date(`${field}${usesUtc() ? "Z" : ""}`);

/** @param {{name: string, zone: string, now: number}} $ */
export function BackfillForm({ name, zone, now }) {
  const [from, setFrom] = useState(() => toDatetimeInput(now - (now % DAY) - DAY));
  const [until, setUntil] = useState(() => toDatetimeInput(now));
  const [span, setSpan] = useState(/** @type {string[] | null} */ (null));
  const onInputFor = (/** @type {(field: string) => void} */ set) => (/** @type {any} */ event) => {
    set(event.target.value);
    setSpan(null);
  };
  const onSubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    const times = [parseDatetimeInput(from), parseDatetimeInput(until)];
    if (times.every((time) => !Number.isNaN(Number(time))))
      setSpan(times.map((time) => time.toISOString()));
  };
  const continueFrom = (/** @type {string} */ next) => setFrom(toDatetimeInput(Date.parse(next)));
  const preview =
    span &&
    html`
      <${BackfillPreviewPanel} key=${span.join()} name=${name} zone=${zone}
        from=${span[0]} until=${span[1]} onMore=${continueFrom} />`;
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
    ${preview}`;
}

// Backfills a schedule: previews its runs for past times, and then starts them.

import { apiPath, post } from "./api.js";
import { ActionButton, html } from "./parts.js";
import { formatCount, formatTime, pluralize, usesUtc } from "./text.js";
import { useEffect, useState } from "./vendor/hooks.js";

const SHOWN = 6;

/** @param {string} name @param {string} from @param {string | null} until @param {boolean} dry */
const postBackfill = (name, from, until, dry) =>
  post(apiPath("schedules", name, "backfill"), { from, until, dry_run: dry || null });

/** Backfills the whole period, in as many calls as the API's limit requires. Returns the number of
 * runs submitted. @param {string} name @param {string} from @param {string} until */
async function submitBackfillRuns(name, from, until) {
  let fired = 0,
    at = /** @type {string | null} */ (from);
  for (let before = ""; at && at !== before; ) {
    before = at;
    const done = /** @type {BackfillDone} */ (await postBackfill(name, at, until, false));
    fired += done.fired + done.waiting;
    at = done.next;
  }
  if (at)
    throw new Error(`${formatCount(fired)} submitted; the broker has no room for the others now`);
  return fired;
}

const CLOCKS = {
  gap: "does not exist there: runs right after the clocks go forward",
  overlap: "occurs twice there: runs once",
};

/** Shows a run's time, and also its local time if the schedule is in another time zone.
 * @param {{time: ScheduleTime, zone: string}} $ */
export const RunTimeItem = ({ time, zone }) => html`<li>${formatTime(time.utc)}${" "}
    <small>${[
      zone !== (usesUtc() ? "UTC" : browserTimeZone()) &&
        `${time.local.slice(11, 16)} in ${zone.replace(/.*\//, "").replaceAll("_", " ")}`,
      time.dst && CLOCKS[time.dst],
    ]
      .filter(Boolean)
      .join(", ")}</small></li>`;

/** @param {{name: string, zone: string, from: string, until: string | null,
 *          told?: (next: string) => void}} $ */
export function BackfillPreviewPanel({ name, zone, from, until, told }) {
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
    return () => void (shown = false);
  }, [name, from, until]);
  if (failure) return html`<p role="alert">${failure}</p>`;
  if (!found) return html`<p><small>Looking…</small></p>`;
  const { times, would_fire: number, judged, next, known_since: since } = found;
  const last = times[number - 1];
  const more = number - SHOWN > 1 ? number - SHOWN : 0,
    first = more ? SHOWN - 1 : number;
  return html`<p>${number ? `${pluralize(number, "run")} to backfill` : "Nothing to backfill"}${
    judged > 0 &&
    `; ${pluralize(judged, "other")} already ran or ${judged === 1 ? "was" : "were"} skipped`
  }.
        ${next && ` These are the first. More follow from ${formatTime(next)}.`}
        ${
          since &&
          Date.parse(from) < Date.parse(since) &&
          html` <span data-state="failed">Runs
            before ${formatTime(since)} are no longer on record and may run again.</span>`
        }</p>
        <ol class="ask">${times
          .slice(0, first)
          .map((time) => html`<${RunTimeItem} time=${time} zone=${zone} />`)}
        ${
          more > 0 &&
          html`<li><small>and ${formatCount(number - first)} more, until ${formatTime(
            last.utc,
          )}</small></li>`
        }</ol>
        ${
          number > 0 &&
          html`<p><${ActionButton} class="go"
            label=${`Backfill ${pluralize(number, "run")}`} done=${(/** @type {number} */ fired) =>
              `${formatCount(fired)} submitted`}
            run=${async () => {
              const fired = await submitBackfillRuns(name, times[0].utc, last.utc);
              if (next) told?.(next);
              return fired;
            }} /></p>`
        }`;
}

export const browserTimeZone = () => Intl.DateTimeFormat().resolvedOptions().timeZone;

// ---- the form ----

/** Formats a time for a datetime-local input, in the displayed time zone. @param {number} time */
function toDatetimeInput(time) {
  const shift = usesUtc() ? 0 : new Date(time).getTimezoneOffset() * 60000;
  return new Date(time - shift).toISOString().slice(0, 16);
}

/** @param {string} field */
const parseDatetimeInput = (field) => new Date(`${field}${usesUtc() ? "Z" : ""}`);

/** @param {{name: string, zone: string, now: number}} $ */
export function BackfillForm({ name, zone, now }) {
  const [from, setFrom] = useState(() => toDatetimeInput(now - (now % 86400000) - 86400000));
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
  return html`<form class="head ask" onSubmit=${onSubmit}>
            <label>From <input type="datetime-local" required value=${from}
                onInput=${onInputFor(setFrom)} /></label>
            <label>Until <input type="datetime-local" required value=${until}
                onInput=${onInputFor(setUntil)} /></label>
            <button>Preview</button><span /></form>
        ${
          span &&
          html`<${BackfillPreviewPanel} key=${span.join()} name=${name} zone=${zone}
            from=${span[0]} until=${span[1]} told=${(/** @type {string} */ next) =>
              setFrom(toDatetimeInput(Date.parse(next)))} />`
        }`;
}

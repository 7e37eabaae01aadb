// Reads the history of queues from muster web, and draws it as sparklines.

import { html } from "./parts.js";
import { store, useGet } from "./store.js";
import {
  DAY,
  HOUR,
  MINUTE,
  brokerNow,
  dayOfMonth,
  formatHhMm,
  formatWeekday,
  makeTimeAxis,
  usesUtc,
} from "./text.js";

/** The time of the data on the page. */
export const shownDataTime = () => store.away || brokerNow();

const POINTS = 72; // as many as a row's picture can show

/** For each label of a figure: its key in /v1/history, and its current value. */
export const FIGURES =
  /** @type {Record<string, {key: keyof Figures, now: (queue: Queue) => number | null}>} */ ({
    Ready: { key: "ready", now: (queue) => queue.ready },
    Blocked: { key: "blocked", now: (queue) => queue.blocked },
    Done: { key: "completed_per_s", now: (queue) => queue.completed_per_s },
    Failed: { key: "failed_per_s", now: (queue) => queue.failed_per_s },
    Wait: { key: "wait_ms", now: (queue) => queue.wait_ms?.p50 ?? null },
    Run: { key: "run_ms", now: (queue) => queue.run_ms?.p50 ?? null },
  });

// ---- the time axis ----

/** An axis of three days in half days, which makeTimeAxis() does not offer. */
function makeThreeDayAxis() {
  const step = DAY / 2;
  const shift = usesUtc() ? 0 : new Date(brokerNow()).getTimezoneOffset() * MINUTE;
  const end = (Math.floor((brokerNow() - shift) / step) + 1) * step + shift;
  const begin = end - 6 * step;
  const label = (/** @type {number} */ time) =>
    formatHhMm(time) === "00:00" ? `${formatWeekday(time)} ${dayOfMonth(time)}` : formatHhMm(time);
  return {
    begin,
    end,
    step,
    labels: Array.from({ length: 6 }, (_, part) => label(begin + part * step)),
    x: (/** @type {number} */ time) =>
      Math.min(Math.max((time - begin) / (end - begin), 0), 1) * 100,
  };
}

export const SPANS = /** @type {Record<string, {span: string, axis: () => Axis}>} */ ({
  "1 hour": { span: "1h", axis: () => makeTimeAxis((HOUR * 5) / 6) },
  "3 days": { span: "3d", axis: makeThreeDayAxis },
});

/** @typedef {ReturnType<typeof makeTimeAxis>} Axis */
/** @typedef {[number, number | null][]} Line times, and what was then; null: not known */

// ---- reading ----

/** Returns the time of each point of a history. @param {History | null} past */
export function historyTimes(past) {
  if (!past) return [];
  const begin = Date.parse(past.begin);
  return Array.from({ length: past.points }, (_, i) => begin + i * past.step_s * 1000);
}

/** Reads one figure of all queues. Each line ends with the current value.
 * @param {string} figure of FIGURES @param {string} span of SPANS */
export function useQueueHistory(figure, span) {
  const { key, now: present } = FIGURES[figure];
  const params = { figure: key, points: POINTS, span: SPANS[span].span };
  const past = /** @type {History | null} */ (useGet("history", params, 20000).data);
  const lines = new Map(past?.queues?.map((one) => [one.queue, plainOrP50Series(one[key])]));
  const times = historyTimes(past);
  /** @param {Queue} queue */
  const of = (queue) => {
    /** @type {Line} */
    const line = (lines.get(queue.queue) ?? []).map((value, i) => [times[i], value]);
    line.push([shownDataTime(), present(queue)]);
    return line;
  };
  /** Adds up all queues, even those without a history of their own. @param {Queue[]} queues */
  const sum = (queues) => {
    /** @type {Line} */
    const line = times.map((time) => [time, null]);
    for (const values of [...lines.values(), plainOrP50Series(past?.others?.[key])])
      values.forEach((value, i) => {
        if (value !== null) line[i][1] = (line[i][1] ?? 0) + value;
      });
    line.push([shownDataTime(), queues.reduce((all, one) => all + (present(one) ?? 0), 0)]);
    return line;
  };
  return { of, sum };
}

/** @param {Points | Spans | undefined} values @returns {Points} */
function plainOrP50Series(values) {
  if (Array.isArray(values)) return values;
  return values?.p50 ?? [];
}

// ---- pictures ----

/** @param {Line} line @param {Axis} time */
function splitAtGaps(line, time) {
  /** @type {[number, number][][]} */
  const all = [[]];
  for (const [at, value] of line) {
    if (value === null) all.push([]);
    else if (at >= time.begin) all[all.length - 1].push([time.x(at), value]);
  }
  return all.filter((piece) => piece.length);
}

/** @param {{line: Line, time: Axis, state?: string}} $ */
export function Sparkline({ line, time, state }) {
  const pieces = splitAtGaps(line, time);
  const most = Math.max(...pieces.flat().map(([, value]) => value), 1);
  const y = (/** @type {number} */ value) => (22 - (19 * value) / most).toFixed(1);
  const paths = pieces.map((piece) => piece.map(([x, value]) => `${x.toFixed(2)},${y(value)}`));
  const strokes = paths.map((path) => `M${path.join(" ")}h.2`);
  const areas = pieces.map((piece, i) => {
    const [left] = piece[0];
    const [right] = piece[piece.length - 1];
    return `M${left.toFixed(2)},24 ${paths[i].join(" ")} ${right.toFixed(2)},24z`;
  });
  const hasCurrentValue = typeof line.at(-1)?.[1] === "number";
  return html`
    <svg data-state=${state} viewBox="0 0 100 24" height="24" preserveAspectRatio="none"
      aria-hidden="true">
      <path class="area" d=${areas.join("")} />
      <path class="line" d=${strokes.join("")} />
      ${hasCurrentValue && html`<path class="pen" d="M${paths.at(-1)?.at(-1)}h0" />`}
    </svg>`;
}

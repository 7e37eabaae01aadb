// Draws how busy workers were in the last half hour, from muster web's history. Each lane of the
// picture is a slot; if there are more slots than lanes, several share one.

import { html } from "./parts.js";
import { brokerNow, formatTime } from "./text.js";

const LANES = 8;
const LANES_OF_MANY = 4;
const LONG_MS = 30000; // such runs are drawn one by one

/** @typedef {{kind: string, job: string, begin: number, end: number}} Piece */
/** @typedef {{lane: number, begin: number, end: number, look: string}} Bar */
/** @typedef {{slots: number, begin: number, step: number, running: (number | null)[],
 *             lasting: number[], long: Piece[], fails: number, lanes: number}} Busy
 * lasting: how many of those running were long; fails: since when all runs do */

/** Adds up the activity of several workers, for the row of their host.
 * @param {Busy[]} all @returns {Busy} */
export function sumWorkerActivity(all) {
  const most = Math.max(0, ...all.map((one) => one.running.length));
  const sums = (/** @type {"running" | "lasting"} */ of) =>
    Array.from({ length: most }, (_, at) =>
      all.reduce((total, one) => total + (one[of][at] ?? 0), 0),
    );
  return {
    ...all[0],
    slots: all.reduce((total, one) => total + one.slots, 0),
    long: [],
    fails: Infinity,
    lanes: LANES_OF_MANY,
    running: sums("running"),
    lasting: sums("lasting"),
  };
}

/** Makes a bar for each long run, in a lane that it keeps while it lasts.
 * @param {Piece[]} pieces
 * @param {number} lanes @returns {Bar[]} */
function longRunBars(pieces, lanes) {
  const ends = new Array(lanes).fill(0);
  return pieces
    .filter((one) => Math.min(one.end, brokerNow()) - one.begin >= LONG_MS)
    .sort((a, b) => a.begin - b.begin)
    .flatMap(({ begin, end }) => {
      const lane = ends.findIndex((last) => last <= begin);
      if (lane < 0) return [];
      ends[lane] = end;
      return [{ lane, begin, end: Math.min(end, brokerNow()), look: "one" }];
    });
}

/** @param {number} slots */
export const laneCountForSlots = (slots) => Math.min(Math.max(slots, 1), LANES);

/** Returns the look of each lane that has a bar in one step of the history, long jobs first.
 * @param {Busy} busy
 * @param {number} at the index of the step
 * @param {Set<number>} taken the lanes that longRunBars() has filled
 * @returns {Map<number, string>} */
function laneLooks({ slots, running, lasting, lanes }, at, taken) {
  const slotsPerLane = Math.max(slots, 1) / lanes;
  const busyLanes = Math.ceil((running[at] ?? 0) / slotsPerLane) - taken.size;
  const longLanes = Math.round((lasting[at] ?? 0) / slotsPerLane) - taken.size;
  const looks = new Map();
  for (let lane = 0; lane < lanes && looks.size < busyLanes; lane++)
    if (!taken.has(lane)) looks.set(lane, looks.size < longLanes ? "long" : "busy");
  return looks;
}

/** Makes the bars of a worker's picture: first its long runs, then the other running jobs in the
 * lanes that are left. @param {Busy} busy @returns {Bar[]} */
function computeBars(busy) {
  const { slots, begin, step, running, long, fails, lanes } = busy;
  const longBars = slots > LANES ? [] : longRunBars(long, lanes);
  const bars = [...longBars];
  /** The previous step's bars, which this step may extend, by lane. @type {Map<number, Bar>} */
  let previous = new Map();
  for (const at of running.keys()) {
    const from = begin + at * step;
    const to = Math.min(from + step, brokerNow());
    const overlapping = longBars.filter((bar) => bar.begin < to && bar.end > from);
    const taken = new Set(overlapping.map((bar) => bar.lane));
    const current = new Map();
    for (const [lane, usualLook] of laneLooks(busy, at, taken)) {
      const look = to > fails ? "fails" : usualLook;
      let bar = previous.get(lane);
      if (bar?.look === look) {
        bar.end = to;
      } else {
        bar = { lane, begin: from, end: to, look };
        bars.push(bar);
      }
      current.set(lane, bar);
    }
    previous = current;
  }
  return bars;
}

/** @typedef {{time: number, state: string, text: string}} Mark */
/** @typedef {ReturnType<typeof import("./text.js").makeTimeAxis>} Axis */

/** @param {Axis} axis @param {number} time */
const xPercent = (axis, time) => `${axis.x(time).toFixed(2)}%`;

/** @param {Bar} bar @param {Axis} axis */
function drawBar({ lane, begin, end, look }, axis) {
  const x = xPercent(axis, begin);
  const y = 4 + 7 * lane;
  if (look === "fails")
    return html`
      <line class="fails" x1=${x} x2=${xPercent(axis, end)} y1=${y + 2.5} y2=${y + 2.5} />`;
  const width = `${Math.max(axis.x(end) - axis.x(begin), 0.2)}%`;
  return html`
    <rect class=${look === "busy" ? "busy" : ""} data-state="running"
      x=${x} y=${y} width=${width} height="5" />`;
}

const LABEL_LEFT = { dx: -6, "text-anchor": "end" };
const LABEL_RIGHT = { dx: 18, "text-anchor": "start" };

/** @param {Mark} mark @param {Axis} axis @param {number} y of the mark's center */
function drawMark({ time, state, text }, axis, y) {
  const x = xPercent(axis, time);
  const roomUntil = innerWidth > 900 ? 75 : 40; // percent; beyond it, no label fits on the right
  const side = axis.x(time) > roomUntil ? LABEL_LEFT : LABEL_RIGHT;
  return html`
    <rect class="mark" data-state=${state} x=${x} y=${y - 6} width="12" height="12" />
    ${text && html`<text x=${x} y=${y + 4} ...${side}>${text} ${formatTime(time, true)}</text>`}`;
}

/** @param {{busy: Busy, time: Axis, marks?: Mark[]}} $ */
export function BusyChart({ busy, time, marks = [] }) {
  const height = Math.max(busy.lanes * 7 + 6, 20);
  const visibleBars = computeBars(busy).filter((bar) => bar.end > time.begin);
  const visibleMarks = marks.filter((mark) => mark.time > time.begin);
  return html`
    <svg height=${height} aria-hidden="true">
      ${visibleBars.map((bar) => drawBar(bar, time))}
      ${visibleMarks.map((mark) => drawMark(mark, time, height / 2))}
    </svg>`;
}

/** @param {{label: string, children: any}} $ */
const LegendItem = ({ label, children }) =>
  html`<span><svg width="24" height="5" aria-hidden="true">${children}</svg> ${label}</span>`;

/** @param {{since: number | null}} $ null: since before the picture begins */
export const Legend = ({ since }) => html`
  <p class="key">
    <${LegendItem} label="long jobs"><rect data-state="running" width="24" height="5" /><//>
    <${LegendItem} label="short jobs"><rect class="busy" width="24" height="5" /><//>
    <${LegendItem} label="all failing"><line class="fails" x2="24" y1="2.5" y2="2.5" /><//>
    ${since && html`<small>Recorded since ${formatTime(since, true)}.</small>`}
  </p>`;

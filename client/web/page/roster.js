// Draws how busy workers were in the last half hour, from muster web's history. Each lane of the
// picture is a slot; if there are more slots than lanes, several share one.

import { html } from "./parts.js";
import { brokerNow, formatTime } from "./text.js";

const LANES = 8,
  LANES_OF_MANY = 4;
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

/** Makes the bars of a worker's picture: first its long runs, then the other running jobs in the
 * lanes that are left. @param {Busy} busy @returns {Bar[]} */
function computeBars({ slots, begin, step, running, lasting, long, fails, lanes }) {
  const each = Math.max(slots, 1) / lanes;
  const found = slots > LANES ? [] : longRunBars(long, lanes),
    known = found.length;
  const open = /** @type {(Bar | null)[]} */ (new Array(lanes).fill(null));
  running.forEach((number, at) => {
    const from = begin + at * step,
      to = Math.min(from + step, brokerNow());
    const taken = new Set(
      found
        .slice(0, known)
        .filter((one) => one.begin < to && one.end > from)
        .map((one) => one.lane),
    );
    let left = Math.ceil((number ?? 0) / each) - taken.size;
    const short = left + taken.size - Math.round((lasting[at] ?? 0) / each);
    for (let lane = 0; lane < lanes; lane++) {
      const look =
        taken.has(lane) || left-- <= 0 ? "" : to > fails ? "fails" : left < short ? "busy" : "long";
      const last = open[lane];
      open[lane] = null;
      if (!look) continue;
      const bar = last?.look === look ? last : { lane, begin: from, end: to, look };
      bar.end = to;
      if (bar !== last) found.push(bar);
      open[lane] = bar;
    }
  });
  return found;
}

/** @typedef {{time: number, state: string, text: string}} Mark */

/** @param {{busy: Busy, time: ReturnType<typeof import("./text.js").makeTimeAxis>,
 *          marks?: Mark[]}} $ */
export function BusyChart({ busy, time, marks = [] }) {
  const height = Math.max(busy.lanes * 7 + 6, 20);
  const x = (/** @type {number} */ at) => `${time.x(at).toFixed(2)}%`;
  const bars = computeBars(busy).filter((one) => one.end > time.begin);
  return html`<svg height=${height} aria-hidden="true">
        ${bars.map(({ lane, begin, end, look }) => {
          const y = 4 + 7 * lane,
            width = `${Math.max(time.x(end) - time.x(begin), 0.2)}%`;
          return look === "fails"
            ? html`<line class="fails" x1=${x(begin)} x2=${x(end)} y1=${y + 2.5}
                    y2=${y + 2.5} />`
            : html`<rect class=${look === "busy" ? "busy" : ""} data-state="running"
                    x=${x(begin)} y=${y} width=${width} height="5" />`;
        })}
        ${marks
          .filter((mark) => mark.time > time.begin)
          .map(({ time: at, state, text }) => {
            const left = time.x(at) > (innerWidth > 900 ? 75 : 40); // else it has no room
            return html`<rect class="mark" data-state=${state} x=${x(at)} y=${height / 2 - 6}
                    width="12" height="12" />
                ${
                  text &&
                  html`<text x=${x(at)} dx=${left ? -6 : 18} y=${height / 2 + 4}
                    text-anchor=${left ? "end" : "start"}>${text} ${formatTime(at, true)}</text>`
                }`;
          })}</svg>`;
}

/** @param {any} shape */
const legendSwatch = (shape) => html`<svg width="24" height="5" aria-hidden="true">${shape}</svg>`;

/** @param {{since: number | null}} $ null: since before the picture begins */
export const Legend = ({ since }) => html`<p class="key">
    <span>${legendSwatch(
      html`<rect data-state="running" width="24" height="5" />`,
    )} long jobs</span>
    <span>${legendSwatch(html`<rect class="busy" width="24" height="5" />`)} short ones</span>
    <span>${legendSwatch(html`<line class="fails" x2="24" y1="2.5" y2="2.5" />`)} all failing</span>
    ${since && html`<small>Recorded since ${formatTime(since, true)}.</small>`}</p>`;

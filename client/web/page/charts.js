// Line charts over time. uPlot is loaded when the first one is shown.

import { html } from "./parts.js";
import {
  HOUR,
  MINUTE,
  formatCount,
  formatDuration,
  formatHhMm,
  formatRate,
  formatTime,
} from "./text.js";
import { useEffect, useRef, useState } from "./vendor/hooks.js";

/** @typedef {import("./past.js").Axis} Axis */

/**
 * @typedef {object} ChartLine
 * @property {string} name
 * @property {"go" | "dim" | "warn"} color of tokens.css
 * @property {Points} values one for each time
 * @property {boolean} [filled]
 */

/** Of a chart's values; `least`: what its height is at least.
 * @typedef {{write: (value: number) => string, steps: number[], least: number}} Unit */

// The possible distances between a chart's horizontal lines.
const POWERS_OF_TEN = Array.from({ length: 13 }, (_, i) => 10 ** i);
const STEPS = POWERS_OF_TEN.flatMap((ten) => [ten, 2 * ten, 5 * ten]);
const TIME_STEPS = [
  ...[1, 2, 5, 10, 20, 50, 100, 200, 500],
  ...[1, 2, 5, 10, 20, 30].map((seconds) => seconds * 1000),
  ...[1, 2, 5, 10, 20, 30].map((minutes) => minutes * MINUTE),
  ...[1, 2, 4, 8, 12, 24, 48, 120, 240].map((hours) => hours * HOUR),
];

/** @type {Record<"jobs" | "rate" | "time", Unit>} */
export const UNITS = {
  jobs: { write: (value) => formatCount(Math.round(value)), steps: STEPS, least: 1 },
  rate: { write: formatRate, steps: [0.1, 0.2, 0.5, ...STEPS], least: 0.2 },
  time: { write: formatDuration, steps: TIME_STEPS, least: 1 },
};

/** Adds one of the page's style sheets, once it is needed. @param {string} name */
export const loadStyleSheet = (name) =>
  new Promise((resolve) => {
    const sheet = document.createElement("link");
    sheet.rel = "stylesheet";
    sheet.href = new URL(name, import.meta.url).href;
    sheet.onload = resolve;
    sheet.onerror = resolve;
    document.head.append(sheet);
  });

/** @type {Promise<typeof import("./vendor/uplot.js").default> | null} */
let loading = null;

function loadUplot() {
  loading ??= Promise.all([import("./vendor/uplot.js"), loadStyleSheet("vendor/uplot.css")]).then(
    ([plot]) => plot.default,
    (error) => {
      loading = null;
      throw error;
    },
  );
  return loading;
}

// ---- colours and options: from tokens.css, in the current theme ----

/** @param {Element} at @param {string} name @param {number} [alpha] */
function themeColor(at, name, alpha = 1) {
  const probe = at.appendChild(document.createElement("i"));
  probe.style.color = `var(--${name})`;
  const found = getComputedStyle(probe).color;
  probe.remove();
  return alpha === 1 ? found : found.replace(/^rgb\((.+)\)$/, `rgba($1, ${alpha})`);
}

/** Returns the indexes of values without a neighbour. They get a dot, since no line would show
 * them. @param {{data: Points[]}} plot @param {number} at */
function findIsolatedPoints(plot, at) {
  const values = plot.data[at];
  const has = (/** @type {number} */ i) => typeof values[i] === "number";
  return [...values.keys()].filter((i) => has(i) && !has(i - 1) && !has(i + 1));
}

/** @param {HTMLElement} at @param {Unit} unit @param {{axis: Axis}} now */
function plotAxes(at, unit, now) {
  const style = {
    stroke: () => themeColor(at, "dim"),
    font: `12px ${getComputedStyle(at).fontFamily}`,
    grid: { stroke: () => themeColor(at, "line"), width: 1 },
    ticks: { show: false },
  };
  const splits = () => now.axis.labels.map((_, i) => (now.axis.begin + i * now.axis.step) / 1000);
  const timeLabels = () => {
    if (at.clientWidth > 400) return now.axis.labels;
    return now.axis.labels.map((label, i) => (i % 2 ? "" : label));
  };
  /** @param {unknown} _plot @param {number[]} values */
  const valueLabels = (_plot, values) =>
    values.map((value) => (value ? unit.write(value).replace(/\.0$/, "") : "0"));
  return [
    { ...style, size: 24, align: 1, splits, values: timeLabels },
    { ...style, size: 56, space: 40, incrs: unit.steps, values: valueLabels },
  ];
}

/** Draws a vertical line at each time. @param {any} plot @param {number[]} times */
function drawMarks(plot, times) {
  const { ctx, bbox } = plot;
  ctx.fillStyle = themeColor(plot.root, "ink", 0.6);
  for (const time of times)
    ctx.fillRect(plot.valToPos(time / 1000, "x", true), bbox.top, devicePixelRatio, bbox.height);
}

/**
 * @param {HTMLElement} at
 * @param {ChartLine[]} lines
 * @param {Unit} unit
 * @param {{axis: Axis, marks: number[]}} now what may change
 * @param {(index: number | null) => void} point
 */
function plotOptions(at, lines, unit, now, point) {
  /** @param {unknown} _plot @param {number} _least @param {number} most */
  const valueRange = (_plot, _least, most) => [0, Math.max(most * 1.1, unit.least)];
  return {
    width: at.clientWidth,
    height: at.clientHeight,
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false }, sync: { key: "time" } },
    hooks: {
      setCursor: [(/** @type {any} */ plot) => point(plot.cursor.idx)],
      draw: [(/** @type {any} */ plot) => drawMarks(plot, now.marks)],
    },
    scales: {
      x: { range: () => [now.axis.begin / 1000, now.axis.end / 1000] },
      y: { range: valueRange },
    },
    axes: plotAxes(at, unit, now),
    series: [
      {},
      ...lines.map((line) => ({
        stroke: () => themeColor(at, line.color),
        width: 1.5,
        fill: line.filled ? () => themeColor(at, line.color, 0.15) : undefined,
        points: { size: 4, fill: () => themeColor(at, line.color), filter: findIsolatedPoints },
      })),
    ],
  };
}

/** Calls `draw` when the theme or the dimming of stale data changes. Returns a function that stops
 * that. @param {() => void} draw */
function watchColorChanges(draw) {
  const dark = matchMedia("(prefers-color-scheme: dark)");
  const change = () => setTimeout(draw);
  const watcher = new MutationObserver(change);
  dark.addEventListener("change", change);
  watcher.observe(document.documentElement, { attributeFilter: ["data-theme"] });
  for (const part of document.querySelectorAll("fieldset"))
    watcher.observe(part, { attributeFilter: ["class"] });
  return () => {
    dark.removeEventListener("change", change);
    watcher.disconnect();
  };
}

// ---- the chart ----

/** Draws the lines into the element that is given `ref`. `index` is the point under the cursor.
 * @param {number[]} times @param {ChartLine[]} lines @param {Axis} axis @param {Unit} unit
 * @param {number[]} marks */
function usePlot(times, lines, axis, unit, marks) {
  const ref = useRef(/** @type {HTMLElement | null} */ (null));
  const plot = useRef(/** @type {any} */ (null));
  const [index, setIndex] = useState(/** @type {number | null} */ (null));
  const [failure, setFailure] = useState("");
  const data = [times.map((time) => time / 1000), ...lines.map((line) => line.values)];
  const now = useRef({ axis, data, marks }).current; // for callbacks that outlive this render
  Object.assign(now, { axis, data, marks });
  useEffect(() => {
    const at = /** @type {HTMLElement} */ (ref.current);
    const size = new ResizeObserver(() =>
      plot.current?.setSize({ width: at.clientWidth, height: at.clientHeight }),
    );
    const stopWatching = watchColorChanges(() => plot.current?.redraw(false));
    let shown = true;
    loadUplot().then(
      (Plot) => {
        if (!shown) return;
        const options = plotOptions(at, lines, unit, now, setIndex);
        plot.current = new Plot(options, now.data, at);
        size.observe(at);
      },
      () => setFailure("Can't load this chart: muster web did not respond."),
    );
    return () => {
      shown = false;
      stopWatching();
      size.disconnect();
      plot.current?.destroy();
    };
  }, []);
  useEffect(() => plot.current?.setData(data));
  return { ref, index, failure };
}

/** A chart with a legend above it, which shows each line's value at the cursor, or its latest one.
 * `marks` are times that get a vertical line.
 * @param {{title: string, times: number[], lines: ChartLine[], axis: Axis, unit: Unit,
 *          marks?: number[]}} $ */
export function Chart({ title, times, lines, axis, unit, marks = [] }) {
  const { ref, index, failure } = usePlot(times, lines, axis, unit, marks);
  const pointed = index !== null && index < times.length;
  const shown = pointed ? index : times.length - 1;
  const values = lines
    .map((line) => line.values[shown])
    .map((value) => (typeof value === "number" ? unit.write(value) : "–"));
  const summary = lines.map((line, i) => `${line.name} ${values[i]}`).join(", ");
  const legend = lines.map(
    (line, i) => html`
      <span data-line=${line.color}><i></i><small>${line.name}</small> ${values[i]}</span>`,
  );
  return html`
    <div>
      <h3>
        <b>${title}</b>
        ${legend}
        ${pointed && html`<small>${formatTime(times[shown], true)}</small>`}
      </h3>
      <div class="chart" role="img" ref=${ref}
        aria-label="${title} since ${formatHhMm(axis.begin)}; ${summary}"></div>
      ${failure && html`<p role="alert">${failure}</p>`}
    </div>`;
}

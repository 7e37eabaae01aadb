// Line charts over time. uPlot is loaded when the first one is shown.

import { html } from "./parts.js";
import { formatCount, formatDuration, formatHhMm, formatRate, formatTime } from "./text.js";
import { useEffect, useRef, useState } from "./vendor/hooks.js";

/**
 * @typedef {object} ChartLine
 * @property {string} name
 * @property {"go" | "dim" | "warn"} color of tokens.css
 * @property {Points} values one for each time
 * @property {boolean} [filled]
 */

/** Of a chart's values; `least`: what its height is at least.
 * @typedef {{write: (value: number) => string, steps: number[], least: number}} Unit */

const steps = Array.from({ length: 13 }, (_, i) => 10 ** i).flatMap((ten) => [
  ten,
  2 * ten,
  5 * ten,
]);
/** @type {Record<"jobs" | "rate" | "time", Unit>} */
export const UNITS = {
  jobs: { write: (value) => formatCount(Math.round(value)), steps, least: 1 },
  rate: { write: formatRate, steps: [0.1, 0.2, 0.5, ...steps], least: 0.2 },
  time: {
    write: formatDuration,
    least: 1,
    steps: [
      ...[1, 10, 100, 1000].flatMap((ten) => [ten, 2 * ten, 5 * ten]),
      1e4,
      2e4,
      3e4,
      ...[1, 2, 5, 10, 20, 30, 60, 120, 240, 480, 720, 1440, 2880, 7200, 14400].map(
        (minute) => minute * 60000,
      ),
    ],
  },
};

/** Adds one of the page's style sheets, once it is needed. @param {string} name */
export const loadStyleSheet = (name) =>
  new Promise((resolve) => {
    const sheet = document.createElement("link");
    sheet.rel = "stylesheet";
    sheet.href = new URL(name, import.meta.url).href;
    sheet.onload = sheet.onerror = resolve;
    document.head.append(sheet);
  });

/** @type {Promise<typeof import("./vendor/uplot.js").default> | null} */
let loading = null;
const loadUplot = () =>
  (loading ??= Promise.all([import("./vendor/uplot.js"), loadStyleSheet("vendor/uplot.css")]).then(
    ([plot]) => plot.default,
    (error) => {
      loading = null;
      throw error;
    },
  ));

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
const findIsolatedPoints = (plot, at) =>
  plot.data[at].flatMap((value, i, all) =>
    value !== null && (all[i - 1] ?? null) === null && (all[i + 1] ?? null) === null ? [i] : [],
  );

/**
 * @param {HTMLElement} at
 * @param {ChartLine[]} lines
 * @param {Unit} unit
 * @param {{axis: import("./past.js").Axis}} now what may change
 * @param {(index: number | null) => void} point
 */
function plotOptions(at, lines, unit, now, point) {
  const font = `12px ${getComputedStyle(at).fontFamily}`,
    dim = () => themeColor(at, "dim");
  const grid = { stroke: () => themeColor(at, "line"), width: 1 },
    ticks = { show: false };
  return {
    width: at.clientWidth,
    height: at.clientHeight,
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false }, sync: { key: "time" } },
    hooks: { setCursor: [(/** @type {any} */ plot) => point(plot.cursor.idx)] },
    scales: {
      x: { range: () => [now.axis.begin / 1000, now.axis.end / 1000] },
      y: {
        range: (/** @type {any} */ _, /** @type {number} */ __, /** @type {number} */ most) => [
          0,
          Math.max(most * 1.1, unit.least),
        ],
      },
    },
    axes: [
      {
        stroke: dim,
        font,
        grid,
        ticks,
        size: 24,
        align: 1,
        splits: () => now.axis.labels.map((_, i) => (now.axis.begin + i * now.axis.step) / 1000),
        values: () =>
          at.clientWidth > 400
            ? now.axis.labels
            : now.axis.labels.map((label, i) => (i % 2 ? "" : label)),
      },
      {
        stroke: dim,
        font,
        grid,
        ticks,
        size: 56,
        space: 40,
        incrs: unit.steps,
        values: (/** @type {any} */ _, /** @type {number[]} */ all) =>
          all.map((value) => (value ? unit.write(value).replace(/\.0$/, "") : "0")),
      },
    ],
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
  const dark = matchMedia("(prefers-color-scheme: dark)"),
    change = () => setTimeout(draw);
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

/** A chart with a legend above it, which shows each line's value at the cursor, or its latest one.
 * @param {{title: string, times: number[], lines: ChartLine[],
 *          axis: import("./past.js").Axis, unit: Unit}} $ */
export function Chart({ title, times, lines, axis, unit }) {
  const { current: kept } = useRef(
    /** @type {{at: HTMLElement | null, plot: any, now: any}} */ ({
      at: null,
      plot: null,
      now: null,
    }),
  );
  const [index, setIndex] = useState(/** @type {number | null} */ (null));
  const [failure, setFailure] = useState("");
  const data = [times.map((time) => time / 1000), ...lines.map((line) => line.values)];
  kept.now = Object.assign(kept.now ?? {}, { axis, data });
  useEffect(() => {
    const at = /** @type {HTMLElement} */ (kept.at);
    const size = new ResizeObserver(() =>
      kept.plot?.setSize({ width: at.clientWidth, height: at.clientHeight }),
    );
    const stopWatching = watchColorChanges(() => kept.plot?.redraw(false));
    let shown = true;
    loadUplot().then(
      (Plot) => {
        if (!shown) return;
        const options = plotOptions(at, lines, unit, kept.now, setIndex);
        kept.plot = new Plot(options, kept.now.data, at);
        size.observe(at);
      },
      () => setFailure("Can't load this chart: muster web did not answer."),
    );
    return () => {
      shown = false;
      stopWatching();
      size.disconnect();
      kept.plot?.destroy();
    };
  }, []);
  useEffect(() => kept.plot?.setData(data));
  const pointed = index !== null && index < times.length,
    shown = pointed ? index : times.length - 1;
  const values = lines
    .map((line) => line.values[shown])
    .map((value) => (typeof value === "number" ? unit.write(value) : "–"));
  const summary = lines.map((line, i) => `${line.name} ${values[i]}`).join(", ");
  return html`<div><h3><b>${title}</b>${lines.map(
    (line, i) => html`<span data-line=${line.color}>
            <i></i><small>${line.name}</small> ${values[i]}</span>`,
  )}
            ${pointed && html`<small>${formatTime(times[shown], true)}</small>`}</h3>
        <div class="chart" role="img"
            aria-label="${title} since ${formatHhMm(axis.begin)}; ${summary}"
            ref=${(/** @type {HTMLElement | null} */ at) => {
              kept.at = at ?? kept.at;
            }}></div>
        ${failure && html`<p role="alert">${failure}</p>`}</div>`;
}

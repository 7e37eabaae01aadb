// The figures and charts that the pages of queues and kinds share.

import { findRestarts } from "./changes.js";
import { Chart, UNITS, loadStyleSheet } from "./charts.js";
import { ChoiceButtons, html } from "./parts.js";
import { SPANS, historyTimes, shownDataTime } from "./past.js";
import { viewUrl } from "./router.js";
import { get } from "./api.js";
import { hasUnscopedToken, useCachedRead, useGet } from "./store.js";
import { capitalize, durationParts, formatCount, formatRate } from "./text.js";
import { useState } from "./vendor/hooks.js";

/** @typedef {{queue: string, kind?: string}} Subject a queue, or one kind in it */

await loadStyleSheet("charts.css");

/** Returns the search for a subject's jobs. @param {Subject} subject */
export const searchFor = ({ queue, kind }) => `queue:${queue}${kind ? ` kind:${kind}` : ""}`;

// ---- figures ----

/** @param {{name: string, children: any}} $ */
export const Fact = ({ name, children }) => html`<div><dt>${name}</dt><dd>${children}</dd></div>`;

/** A count, which is a link unless it is 0. @param {{name: string, count: number, to: string}} $ */
export function CountFact({ name, count, to }) {
  const text = formatCount(count);
  return html`<${Fact} name=${name}>${count ? html`<a href=${to}>${text}</a>` : text}<//>`;
}

/** @param {number | null | undefined} ms */
export const renderDuration = (ms) => {
  if (ms === null || ms === undefined) return "–";
  const [number, unit] = durationParts(ms);
  return html`${number} <small>${unit}</small>`;
};

/** @param {{of: Queue | Kind,
 *          state: "ready" | "running" | "blocked" | "scheduled" | "failing" | "parked"}} $ */
export const StateFact = ({ of, state }) => html`
  <${CountFact} name=${capitalize(state)} count=${of[state] ?? 0}
    to=${viewUrl("jobs", { q: `state:${state} ${searchFor(of)}` })} />`;

/** @param {{of: Queue | Kind}} $ */
export const RateFacts = ({ of }) => html`
  <${Fact} name="In /s">${formatRate(of.submitted_per_s)}<//>
  <${Fact} name="Done /s">${formatRate(of.completed_per_s)}<//>
  <${Fact} name="Failed /s">${formatRate(of.failed_per_s)}<//>`;

/** Only a token for all queues may see the workers' events. */
const readRestarts = async () =>
  hasUnscopedToken() ? findRestarts((await get("workers/history")).events) : [];

/** Returns the periods in which workers were restarted, the oldest first.
 * @param {number} every */
export const useRestarts = (every) => useCachedRead("restarts", readRestarts, every).data ?? [];

// ---- charts ----

/** Returns the title, unit and lines of each chart. Each line ends with the current value.
 * @param {Partial<Queue>} now @param {History | null} past */
function chartsOf(now, past) {
  const kept = (past?.queues ?? past?.kinds)?.[0];
  const unknown = Array.from({ length: past?.points ?? 0 }, () => null);
  /** @param {string} name @param {string} color @param {Points | undefined} values
   * @param {number | null | undefined} present @param {boolean} [filled] */
  const line = (name, color, values, present, filled) => ({
    name,
    color,
    filled,
    values: [...(values ?? unknown), present ?? null],
  });
  const counts = [
    line("ready", "go", kept?.ready, now.ready, true),
    line("blocked", "warn", kept?.blocked, now.blocked),
    line("running", "dim", kept?.running, now.running),
  ];
  const rates = [
    line("done", "go", kept?.completed_per_s, now.completed_per_s, true),
    line("in", "dim", kept?.submitted_per_s, now.submitted_per_s),
    line("failed", "warn", kept?.failed_per_s, now.failed_per_s),
  ];
  const percentiles = (/** @type {"wait_ms" | "run_ms"} */ key) => [
    line("median", "go", kept?.[key]?.p50, now[key]?.p50, true),
    line("95th percentile", "dim", kept?.[key]?.p95, now[key]?.p95),
  ];
  return [
    { title: "Jobs", unit: UNITS.jobs, lines: counts },
    { title: "Jobs per second", unit: UNITS.rate, lines: rates },
    { title: "Time to start", unit: UNITS.time, lines: percentiles("wait_ms"), onlyQueues: true },
    { title: "Run time", unit: UNITS.time, lines: percentiles("run_ms") },
  ];
}

/** @param {{subject: Subject, present?: Partial<Queue>}} $ */
export function HistoryCharts({ subject, present = {} }) {
  const [length, setLength] = useState("1 hour");
  const params = { ...subject, span: SPANS[length].span };
  const where = subject.kind ? "kinds/history" : "history";
  const past = /** @type {History | null} */ (useGet(where, params, 10000).data);
  const axis = SPANS[length].axis();
  const times = [...historyTimes(past), shownDataTime()];
  const marks = useRestarts(60000)
    .map((restart) => restart.begin)
    .filter((time) => time >= axis.begin);
  const charts = chartsOf(present, past)
    .filter((chart) => !subject.kind || !chart.onlyQueues)
    .map(
      (chart) => html`
        <${Chart} key=${chart.title} ...${chart} times=${times} axis=${axis} marks=${marks} />`,
    );
  return html`
    <div class="head">
      <h2>History</h2>
      ${marks.length > 0 && html`<small class="restarts">workers restarted</small>`}
      <${ChoiceButtons} label="Time" words=${Object.keys(SPANS)} value=${length} set=${setLength} />
    </div>
    <div class="charts">${charts}</div>`;
}

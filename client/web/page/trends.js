// The Kinds page: which kinds got slower or began to fail, and what each is doing now.

import { get } from "./api.js";
import { RECENT_MS, compareRuns, lastRestart } from "./changes.js";
import { countQueued } from "./forecast.js";
import { useRestarts } from "./history.js";
import { CountingNote, keyOf, useKinds } from "./kind_rows.js";
import { canRun } from "./kinds.js";
import { DurationCell, LoadingOrError, NumberCell, PageHeading, html } from "./parts.js";
import { SPANS, Sparkline, historyTimes, shownDataTime } from "./past.js";
import { currentRoute, viewUrl } from "./router.js";
import { useCachedRead, useGet } from "./store.js";
import { MINUTE, formatCount, formatRate, formatTime, pluralize } from "./text.js";
import { useMemo, useRef, useState } from "./vendor/hooks.js";

/** @typedef {import("./changes.js").Step} Step */
/** @typedef {import("./changes.js").Comparison} Comparison */
/** @typedef {{steps: Step[], comparison: Comparison}} Trend */
/** @typedef {{text: string, state: string, isWorse: boolean}} Change */

const LIMIT = 500; // as many as have a history
const MANY = 50; // more rows are shown on request

// ---- history ----

/** Reads one figure of all kinds. Returns each kind's points by their time.
 * @param {keyof Figures} figure @param {Record<string, any>} params */
async function readFigure(figure, params) {
  const past = /** @type {History} */ (await get("kinds/history", { figure, ...params }));
  const byKind = new Map(past.kinds?.map((one) => [keyOf(one), /** @type {any} */ (one[figure])]));
  const stepMs = past.step_s * 1000;
  const indexOf = (/** @type {number} */ time) => (time - Date.parse(past.begin)) / stepMs;
  return { byKind, stepMs, times: historyTimes(past), indexOf };
}

/** Returns the steps of each kind. The first step after a gap is left out, since its rates may be
 * those of only a moment.
 * @param {Record<string, any>} params */
async function readSteps(params) {
  const [done, failed, run] = await Promise.all([
    readFigure("completed_per_s", params),
    readFigure("failed_per_s", params),
    readFigure("run_ms", params),
  ]);
  const seconds = done.stepMs / 1000;
  /** @type {Map<string, Step[]>} */
  const all = new Map();
  for (const [key, rates] of done.byKind) {
    const steps = done.times.map((begin, i) => {
      const failures = (failed.byKind.get(key)?.[failed.indexOf(begin)] ?? 0) * seconds;
      const timeOf = (/** @type {string} */ part) =>
        run.byKind.get(key)?.[part][run.indexOf(begin)] ?? null;
      const counts = { runs: rates[i] * seconds + failures, failed: failures };
      return { begin, end: begin + done.stepMs, ...counts, p50: timeOf("p50"), p95: timeOf("p95") };
    });
    const isWhole = (/** @type {number} */ i) => params.span === "1h" || rates[i - 1] !== null;
    all.set(
      key,
      steps.filter((_, i) => rates[i] !== null && isWhole(i)),
    );
  }
  return all;
}

/** @param {Record<string, any>} params @param {number} every */
const useSteps = (params, every) =>
  useCachedRead(`steps ${JSON.stringify(params)}`, () => readSteps(params), every).data;

/** Compares all kinds that have a history. Returns null until that is loaded.
 * @param {string} queue @param {import("./changes.js").Period | undefined} restart */
function useTrends(queue, restart) {
  const fine = useSteps({ queue, span: "1h", points: 120 }, 10000);
  const coarse = useSteps({ queue, span: "3d", points: 144 }, 5 * MINUTE);
  return useMemo(() => {
    if (!fine || !coarse) return null;
    /** @type {Map<string, Trend>} */
    const trends = new Map();
    for (const [key, steps] of fine) {
      const older = (coarse.get(key) ?? []).filter((step) => step.end <= steps[0]?.begin);
      const comparison = compareRuns([...older, ...steps], restart, shownDataTime());
      trends.set(key, { steps, comparison });
    }
    return trends;
  }, [fine, coarse, restart?.begin, restart?.end]);
}

/** Returns the workers that are set aside for a kind or cannot start it. They fail too few jobs for
 * the history to show it.
 * @param {Kind} kind @param {Worker[]} workers */
const findBrokenWorkers = (kind, workers) =>
  workers.flatMap((worker) =>
    worker.failing
      .filter((one) => one.kind === kind.kind && one.retry_at && canRun(worker, kind))
      .map((one) => ({ name: worker.name, since: Date.parse(one.since) })),
  );

/** @param {Comparison | undefined} comparison @param {{name: string}[]} broken */
function describeFailures(comparison, broken) {
  if (broken.length === 1) return `fails on ${broken[0].name}`;
  if (broken.length) return `fails on ${pluralize(broken.length, "worker")}`;
  if (!comparison?.failsMore) return "";
  return comparison.before.failed ? "fails more" : "began to fail";
}

/** @param {Comparison | undefined} comparison */
function describeSlowdown(comparison) {
  if (!comparison?.isSlower) return "";
  const times = (comparison.recent.median ?? 0) / (comparison.before.median ?? 1);
  return `${times < 9.95 ? times.toFixed(1) : formatCount(Math.round(times))}× slower`;
}

/** Says what is wrong with a kind. A broken worker is always named, but the kind got worse only if
 * that is news, and it has enough runs to compare.
 * @param {Kind} kind @param {Comparison | undefined} comparison @param {Worker[]} workers
 * @returns {Change} */
function describeChange(kind, comparison, workers) {
  const broken = findBrokenWorkers(kind, workers);
  const fails = describeFailures(comparison, broken);
  const text = [describeSlowdown(comparison), fails].filter(Boolean).join(", ");
  const { hasEnoughRuns, isSlower, failsMore, since = 0 } = comparison ?? {};
  const hasBroken = hasEnoughRuns && broken.some((one) => one.since > since);
  const isWorse = Boolean(isSlower || failsMore || hasBroken);
  return { text, state: fails ? "failing" : "grows", isWorse };
}

// ---- the table ----

/** `unit` is as for NumberCell.
 * @param {{of: number | null | undefined, class: string, unit?: string}} $ */
function PercentCell({ of, class: more, unit }) {
  if (of === null || of === undefined) return html`<td class="n no ${more}">–</td>`;
  const text = of > 0 && of < 0.005 ? "<1" : Math.round(of * 100);
  return html`<${NumberCell} class="${more} ${of ? "" : "no"}" text="${text}%" unit=${unit} />`;
}

/** @param {{kind: Kind, trend?: Trend, change: Change, busy: number,
 *          time: import("./past.js").Axis}} $ */
function KindRow({ kind, trend, change, busy, time }) {
  const { before, recent, hasEnoughTimes, isSlower } = trend?.comparison ?? {};
  const runNow = hasEnoughTimes || isSlower ? recent?.median : (kind.run_ms?.p50 ?? recent?.median);
  const midIfZero = (/** @type {number | null | undefined} */ value) => (value ? "" : "mid");
  const state = change.text ? change.state : undefined;
  /** @type {import("./past.js").Line} */
  const line = (trend?.steps ?? []).map((step) => [step.begin, step.p50]);
  line.push([shownDataTime(), kind.run_ms?.p50 ?? null]);
  const url = viewUrl("kind", { queue: kind.queue, name: kind.kind });
  return html`
    <tr>
      <th scope="row" class="long"><a href=${url}>${kind.kind}</a></th>
      <td class="long"><a href=${viewUrl("queue", { name: kind.queue })}>
        <small>${kind.queue}</small></a></td>
      <td class="change" data-state=${state}>${change.text}</td>
      <td class="time"><${Sparkline} line=${line} time=${time} state=${state} /></td>
      <${DurationCell} class="mid" ms=${before?.median} />
      <${DurationCell} class=${midIfZero(runNow)} ms=${runNow} />
      <${PercentCell} class="mid" of=${before?.failedShare} />
      <${PercentCell} class=${midIfZero(recent?.failedShare)} of=${recent?.failedShare}
        unit="failed" />
      <${NumberCell} class=${midIfZero(countQueued(kind))} of=${countQueued(kind)} unit="waiting" />
      <${NumberCell} class=${midIfZero(kind.parked)} of=${kind.parked} unit="parked" />
      <${NumberCell} class="wide" of=${kind.completed_per_s}
        text=${formatRate(kind.completed_per_s)} />
      <${PercentCell} class="wide" of=${busy ? kind.busy_slots_1m / busy : null} />
    </tr>`;
}

const HeadingsRow = () => html`
  <tr>
    <th>Kind</th>
    <th>Queue</th>
    <th>Change</th>
    <th class="time"><p>Run time, last hour</p></th>
    <th class="n mid">Run before</th>
    <th class="n mid">Run now</th>
    <th class="n mid">Failed before</th>
    <th class="n mid">Failed now</th>
    <th class="n">Waiting</th>
    <th class="n">Parked</th>
    <th class="n wide">Done /s</th>
    <th class="n wide">Workers' time</th>
  </tr>`;

/** @param {Kind[]} kinds @param {(kind: Kind) => number} measure */
const sumOf = (kinds, measure) => kinds.reduce((sum, one) => sum + measure(one), 0);

/** Orders kinds by their shares of the workers' time and of the waiting jobs. A kind then keeps its
 * place, so that rows do not move under the pointer.
 * @param {Kind[]} kinds @param {number} busy */
function useSteadyOrder(kinds, busy) {
  const { current: places } = useRef(/** @type {Map<string, number>} */ (new Map()));
  const waiting = sumOf(kinds, countQueued);
  const weight = (/** @type {Kind} */ one) =>
    one.busy_slots_1m / (busy || 1) + countQueued(one) / (waiting + MANY);
  const placeOf = (/** @type {Kind} */ one) => places.get(keyOf(one)) ?? 0;
  const unplaced = kinds.filter((one) => !places.has(keyOf(one)));
  for (const one of unplaced.sort((a, b) => weight(b) - weight(a)))
    places.set(keyOf(one), places.size);
  return kinds.toSorted((a, b) => placeOf(a) - placeOf(b));
}

/** @param {{kinds: Kind[], changes: Map<Kind, Change>, trends: Map<string, Trend> | null}} $ */
function KindsTable({ kinds, changes, trends }) {
  const [all, setAll] = useState(false);
  const busy = sumOf(kinds, (one) => one.busy_slots_1m);
  const urgency = (/** @type {Kind} */ one) =>
    Number(changes.get(one)?.isWorse) + Number(Boolean(changes.get(one)?.text));
  const ordered = useSteadyOrder(kinds, busy).sort((a, b) => urgency(b) - urgency(a));
  const shown = ordered.filter((one, i) => all || i < MANY || urgency(one));
  const omitted = Math.max(...kinds.map((one) => one.omitted));
  const time = SPANS["1 hour"].axis();
  const rows = shown.map(
    (kind) => html`
      <${KindRow} key=${keyOf(kind)} kind=${kind} trend=${trends?.get(keyOf(kind))}
        change=${changes.get(kind)} busy=${busy} time=${time} />`,
  );
  const showAll = html`
    <p><button onClick=${() => setAll(true)}>Show ${pluralize(kinds.length, "kind")}</button></p>`;
  const omittedAre = pluralize(omitted, "less busy kind is", "less busy kinds are");
  return html`
    <table class="stack kinds">
      <thead><${HeadingsRow} /></thead>
      <tbody>${rows}</tbody>
    </table>
    ${shown.length < kinds.length && showAll}
    ${omitted > 0 && html`<p><small>${omittedAre} left out.</small></p>`}`;
}

// ---- the page ----

/** @param {number} worse @param {boolean} isComparable @param {string} queue
 * @param {import("./changes.js").Period | undefined} restart */
function describeResult(worse, isComparable, queue, restart) {
  const where = queue && ` in ${queue}`;
  const restarted = restart && `workers restarted at ${formatTime(restart.begin, true)}`;
  const when = restart ? `since ${restarted}` : `in the last ${RECENT_MS / MINUTE} minutes`;
  if (!isComparable)
    return {
      title: `Kinds${where}`,
      note: `It is too early to tell whether a kind got worse ${when}.`,
    };
  const baseline = restart ? "the time before the restart" : "the day before";
  return {
    title: `${worse ? pluralize(worse, "kind") : "No kind"}${where} got worse ${when}`,
    note: `The last ${RECENT_MS / MINUTE} minutes of runs, compared with ${baseline}.`,
  };
}

export function KindsPage() {
  const queue = currentRoute().params.get("queue") ?? "";
  const { data: kinds, error } = useKinds({ queue, limit: LIMIT });
  const { data: workers } = useGet("workers", {}, 5000); // null: they may not be seen
  const restart = lastRestart(useRestarts(10000), shownDataTime());
  const trends = useTrends(queue, restart);
  if (!kinds) return html`<${LoadingOrError} title="Kinds" error=${error} />`;
  if (!kinds.length)
    return html`
      <${PageHeading} title="No kinds${queue && ` in ${queue}`}" />
      <p>A kind is listed while it has jobs, and for an hour after that.</p>`;

  const comparisonOf = (/** @type {Kind} */ one) => trends?.get(keyOf(one))?.comparison;
  const changeOf = (/** @type {Kind} */ one) =>
    describeChange(one, comparisonOf(one), workers ?? []);
  const changes = new Map(kinds.map((one) => [one, changeOf(one)]));
  const worse = [...changes.values()].filter((one) => one.isWorse).length;
  const isComparable = worse > 0 || kinds.some((one) => comparisonOf(one)?.hasEnoughTimes);
  const { title, note } = describeResult(worse, isComparable, queue, restart);
  return html`
    <${PageHeading} title=${title} tab="Kinds">
      ${queue && html`<a href=${viewUrl("kinds")}>All kinds</a>`}
    <//>
    <p><small>${trends ? note : "Loading the history…"}</small></p>
    <${CountingNote} kinds=${kinds} />
    <${KindsTable} key=${queue} kinds=${kinds} changes=${changes} trends=${trends} />`;
}

// The page of one queue: when it will be empty, which jobs wait and why, its history, and its
// newest jobs.

import { apiPath, callApi, get, post } from "./api.js";
import {
  countQueued,
  drainForecast,
  growthPerSecond,
  isGrowing,
  isHeldByLimits,
} from "./forecast.js";
import { Chart, UNITS, loadStyleSheet } from "./charts.js";
import { shownName } from "./envelope.js";
import { waitingKindsOf } from "./kinds.js";
import { GroupsTable, QueueLimits } from "./limits.js";
import { SPANS, historyTimes, shownDataTime } from "./past.js";
import {
  ActionButton,
  ChoiceButtons,
  ConfirmPrompt,
  DurationCell,
  LoadingOrError,
  PageHeading,
  html,
  toOneLine,
} from "./parts.js";
import { TABLE_PREVIEW, summarizeValue } from "./preview.js";
import { currentRoute, navigate, viewUrl } from "./router.js";
import { hasRole, useCachedRead, useGet } from "./store.js";
import {
  capitalize,
  durationParts,
  formatCount,
  formatDuration,
  formatRate,
  formatTime,
  pluralize,
} from "./text.js";
import { describeWaitReason, displayState, stepWaitState } from "./waits.js";
import { useState } from "./vendor/hooks.js";

const LOOKED = 200; // how many of the oldest waiting jobs are examined
const PATIENCE = 2000; // ms
const NEWEST = 20;
const BRIEF_S = 1; // shorter waits are not listed, or the page would keep moving
const FIXABLE = ["no_worker", "cannot_start", "drained"]; // reasons to wait that have a remedy

await loadStyleSheet("charts.css");

// ---- what waits ----

/** @typedef {{key: string, reason: string, jobs: Job[]}} Waits jobs of one kind, for one reason */

/** Returns the oldest ready jobs of a queue. A page may be empty if other queues' jobs came first,
 * so further pages are read for a moment.
 * @param {string} queue
 * @param {number} limit
 * @returns {Promise<Job[]>} */
async function getOldestReadyJobs(queue, limit) {
  const end = Date.now() + PATIENCE;
  let after = "0".repeat(13);
  while (true) {
    const { jobs, next } = await get("jobs", { queue, state: "ready", after, limit });
    if (jobs.length || !next || Date.now() > end) return jobs;
    after = next;
  }
}

/** @param {string} queue @returns {Promise<{groups: Waits[], looked: number}>} */
async function readReadyByKindAndReason(queue) {
  const jobs = await getOldestReadyJobs(queue, LOOKED);
  /** @type {Map<string, Waits>} */
  const groups = new Map();
  for (const job of jobs) {
    const reason = job.waits?.reason ?? "behind";
    const key = `${job.kind} ${reason}`;
    const group = groups.get(key) ?? { key, reason, jobs: [] };
    group.jobs.push(job);
    groups.set(key, group);
  }
  return {
    groups: [...groups.values()].sort((a, b) => b.jobs.length - a.jobs.length),
    looked: jobs.length,
  };
}

/** @param {{group: Waits}} $ */
function WaitingRow({ group: { reason, jobs } }) {
  const [oldest] = jobs;
  const url = viewUrl("job", { id: oldest.id });
  return html`
    <tr>
      <th scope="row" data-state=${reason}>
        <a href=${url}>${pluralize(jobs.length, `${oldest.kind} job`)}</a>
      </th>
      <td><small>${formatTime(oldest.run_at ?? oldest.created_at, true)}</small></td>
      <td class="fill">${capitalize(describeWaitReason(oldest))}.</td>
      <td class="acts">
        ${FIXABLE.includes(reason) && html`<a class="button" href=${url}>How to fix</a>`}
      </td>
    </tr>`;
}

/** @param {{queue: Queue, groups: Waits[], looked: number}} $ */
function WaitingJobs({ queue, groups, looked }) {
  if (!groups.length) return null;
  const rows = groups.map((group) => html`<${WaitingRow} key=${group.key} group=${group} />`);
  return html`
    <div class="head">
      <h2>Waiting jobs</h2>
      ${looked < queue.ready && html`<small>the oldest ${formatCount(looked)}</small>`}
    </div>
    <table class="stack"><tbody>${rows}</tbody></table>`;
}

// ---- figures ----

/** Returns a kind that no worker handles, however far back in the queue its jobs are.
 * @param {string} queue */
function useKindWithoutWorker(queue) {
  const { data: waiting } = useGet("waiting", {}, 3000);
  const { data: workers } = useGet("workers", {}, 5000);
  const kinds = waitingKindsOf(queue, waiting ?? [], workers ?? []);
  return kinds.find((one) => one.lacksWorker && one.seconds >= BRIEF_S)?.kind;
}

/** @param {Queue} queue @param {Waits[]} groups @param {string | undefined} kindWithoutWorker */
function queueTitle(queue, groups, kindWithoutWorker) {
  const name = queue.queue;
  const queued = countQueued(queue);
  const stuck =
    groups.find((group) => group.reason === "no_worker")?.jobs[0].kind ?? kindWithoutWorker;
  const working = queue.running || queue.completed_per_s;
  const { ms } = drainForecast(queue, []);
  const jobsAre = (/** @type {number} */ count) => pluralize(count, "job is", "jobs are");
  if (queue.paused) return `${name} is paused`;
  if (queue.partly_paused) return `${name} is paused on some shards`;
  if (stuck) return `${name} is waiting: no worker handles ${stuck}`;
  if (isGrowing(queue))
    return `${name} is growing by ${formatRate(growthPerSecond(queue))} per second`;
  if (!queued && queue.failing) return `${jobsAre(queue.failing)} failing in ${name}`;
  if (!queued && !queue.running && queue.scheduled)
    return `${jobsAre(queue.scheduled)} scheduled in ${name}`;
  if (working && !queue.blocked && queue.oldest_ready_s < BRIEF_S) return `${name} is keeping up`;
  if (!queued) return `${name} is empty`;
  if (ms) return `${name} will be empty in ${formatDuration(ms)}`;
  if (isHeldByLimits(queue)) return `${jobsAre(queued)} held back in ${name}`;
  return `${jobsAre(queued)} waiting in ${name}`;
}

/** @param {{name: string, children: any}} $ */
const Fact = ({ name, children }) => html`<div><dt>${name}</dt><dd>${children}</dd></div>`;

/** A count, which is a link unless it is 0. @param {{name: string, count: number, to: string}} $ */
function CountFact({ name, count, to }) {
  const text = formatCount(count);
  return html`<${Fact} name=${name}>${count ? html`<a href=${to}>${text}</a>` : text}<//>`;
}

/** @param {number | null | undefined} ms */
const renderDuration = (ms) => {
  if (ms === null || ms === undefined) return "–";
  const [number, unit] = durationParts(ms);
  return html`${number} <small>${unit}</small>`;
};

/** @param {{queue: Queue}} $ */
function QueueFacts({ queue }) {
  const { data: workers } = useGet("workers", {}, 5000); // null: they may not be seen
  const serving = workers?.filter((/** @type {Worker} */ one) => one.queues.includes(queue.queue));
  const workersUrl = viewUrl("workers", { q: queue.queue });
  const oldestMs = queue.ready ? queue.oldest_ready_s * 1000 : null;
  /** @param {"ready" | "running" | "blocked" | "scheduled" | "failing" | "parked"} state */
  const stateFact = (state) => html`
    <${CountFact} name=${capitalize(state)} count=${queue[state] ?? 0}
      to=${viewUrl("jobs", { q: `state:${state} queue:${queue.queue}` })} />`;
  return html`
    <dl class="facts">
      ${stateFact("ready")}
      <${Fact} name="Oldest">${renderDuration(oldestMs)}<//>
      ${stateFact("running")}
      ${Boolean(queue.blocked) && stateFact("blocked")}
      ${stateFact("scheduled")}
      ${Boolean(queue.failing) && stateFact("failing")}
      ${stateFact("parked")}
      <${Fact} name="In /s">${formatRate(queue.submitted_per_s)}<//>
      <${Fact} name="Done /s">${formatRate(queue.completed_per_s)}<//>
      <${Fact} name="Failed /s">${formatRate(queue.failed_per_s)}<//>
      <${Fact} name="Time to start">${renderDuration(queue.wait_ms?.p50)}<//>
      <${Fact} name="Run time">${renderDuration(queue.run_ms?.p50)}<//>
      ${serving && html`<${CountFact} name="Workers" count=${serving.length} to=${workersUrl} />`}
    </dl>`;
}

// ---- charts ----

/** Returns the title, unit and lines of each chart. Each line ends with the current value.
 * @param {Queue} queue @param {History | null} past */
function chartsOf(queue, past) {
  const kept = past?.queues[0];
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
    line("ready", "go", kept?.ready, queue.ready, true),
    line("blocked", "warn", kept?.blocked, queue.blocked),
    line("running", "dim", kept?.running, queue.running),
  ];
  const rates = [
    line("done", "go", kept?.completed_per_s, queue.completed_per_s, true),
    line("in", "dim", kept?.submitted_per_s, queue.submitted_per_s),
    line("failed", "warn", kept?.failed_per_s, queue.failed_per_s),
  ];
  const percentiles = (/** @type {"wait_ms" | "run_ms"} */ key) => [
    line("median", "go", kept?.[key]?.p50, queue[key]?.p50, true),
    line("95th percentile", "dim", kept?.[key]?.p95, queue[key]?.p95),
  ];
  return [
    { title: "Jobs", unit: UNITS.jobs, lines: counts },
    { title: "Jobs per second", unit: UNITS.rate, lines: rates },
    { title: "Time to start", unit: UNITS.time, lines: percentiles("wait_ms") },
    { title: "Run time", unit: UNITS.time, lines: percentiles("run_ms") },
  ];
}

/** @param {{queue: Queue}} $ */
function HistoryCharts({ queue }) {
  const [length, setLength] = useState("1 hour");
  const params = { queue: queue.queue, span: SPANS[length].span };
  const past = /** @type {History | null} */ (useGet("history", params, 10000).data);
  const axis = SPANS[length].axis();
  const times = [...historyTimes(past), shownDataTime()];
  const charts = chartsOf(queue, past).map(
    (chart) => html`<${Chart} key=${chart.title} ...${chart} times=${times} axis=${axis} />`,
  );
  return html`
    <div class="head">
      <h2>History</h2>
      <${ChoiceButtons} label="Time" words=${Object.keys(SPANS)} value=${length} set=${setLength} />
    </div>
    <div class="charts">${charts}</div>`;
}

// ---- jobs ----

/** @param {Job} job */
function rowState(job) {
  if (job.failures > 0 && displayState(job) === "retry") return "failing";
  if (job.blocked) return "blocked";
  return stepWaitState(job) ?? job.state;
}

/** @param {Job} job */
function runTimeMs({ started_at, finished_at }) {
  if (!started_at || !finished_at) return null;
  return Date.parse(finished_at) - Date.parse(started_at);
}

/** @param {Job} job */
function errorOrArgs(job) {
  if (job.error && job.state !== "completed") return toOneLine(job.error.message || job.error.code);
  return summarizeValue(job, "args");
}

/** @param {{job: Job}} $ */
function JobRow({ job }) {
  const state = rowState(job);
  return html`
    <tr>
      <td data-state=${state}>${state.replace("_", " ")}</td>
      <${DurationCell} class="mid" ms=${runTimeMs(job)} />
      <td><a href=${viewUrl("job", { id: job.id })}>${shownName(job)}</a></td>
      <td class="cut fill"><small>${errorOrArgs(job)}</small></td>
      <td class="n">${formatTime(job.created_at)}</td>
    </tr>`;
}

/** @param {{queue: string, jobs: Job[]}} $ */
function NewestJobs({ queue, jobs }) {
  if (!jobs.length) return null;
  return html`
    <div class="head">
      <h2>Newest jobs</h2>
      <a href=${viewUrl("jobs", { q: `queue:${queue}` })}>All jobs in ${queue}</a>
    </div>
    <table class="stack">
      <thead>
        <tr>
          <th>State</th>
          <th class="n mid">Took <small></small></th>
          <th>Kind</th>
          <th>Details</th>
          <th class="n">Submitted</th>
        </tr>
      </thead>
      <tbody>${jobs.map((job) => html`<${JobRow} key=${job.id} job=${job} />`)}</tbody>
    </table>`;
}

// ---- the page ----

/** A queue that keeps up is often empty. It does not count as idle, or its buttons would jump.
 * @param {Queue} queue */
function isIdle(queue) {
  const hasJobs = countQueued(queue) || queue.running || queue.scheduled || queue.parked;
  return !hasJobs && !queue.completed_per_s;
}

/** @param {{queue: Queue, asks: boolean, toggleDelete: () => void}} $ */
function QueueActions({ queue, asks, toggleDelete }) {
  const name = queue.queue;
  const action = queue.paused ? "resume" : "pause";
  const resume = () => post(apiPath("queues", name, "resume"));
  const deleteButton = html`
    <button class="quiet" aria-expanded=${asks} onClick=${toggleDelete}>Delete queue…</button>`;
  return html`
    <${ActionButton} key=${action} class=${queue.paused ? "go" : ""}
      label="${capitalize(action)} ${name}" run=${() => post(apiPath("queues", name, action))} />
    ${queue.partly_paused && html`<${ActionButton} label="Resume ${name}" run=${resume} />`}
    ${isIdle(queue) && hasRole("operate") && deleteButton}`;
}

/** @param {{name: string, close: () => void}} $ */
function DeleteQueuePrompt({ name, close }) {
  const remove = () => callApi("DELETE", apiPath("queues", name)).then(() => navigate(viewUrl("")));
  return html`
    <${ConfirmPrompt} label="Delete ${name}" run=${remove} close=${close}>
      This deletes the queue and its totals. Finished jobs and limits stay, and a new job brings it
      back.
    <//>`;
}

export function QueuePage() {
  const name = currentRoute().params.get("name") ?? "";
  const { data: queues, error } = useGet("queues");
  const [toDelete, setToDelete] = useState("");
  const { data: waiting } = useCachedRead(
    `waiting ${name}`,
    () => readReadyByKindAndReason(name),
    3000,
  );
  const { data: newest } = useGet("jobs", { queue: name, limit: NEWEST, preview: TABLE_PREVIEW });
  const kindWithoutWorker = useKindWithoutWorker(name);
  if (!queues) return html`<${LoadingOrError} title=${name} error=${error} />`;
  const queue = /** @type {Queue[]} */ (queues).find((one) => one.queue === name);
  if (!queue)
    return html`
      <${PageHeading} title="There is no queue ${name}" />
      <p>
        A queue is created when its first job is submitted. <a href=${viewUrl("")}>All queues</a>
      </p>`;

  const jobs = /** @type {Job[]} */ (newest?.jobs ?? []);
  const groups = waiting && queue.oldest_ready_s >= BRIEF_S ? waiting.groups : [];
  const kinds = [...jobs, ...groups.map((group) => group.jobs[0])].map((job) => job.kind);
  const asks = toDelete === name;
  const toggleDelete = () => setToDelete(asks ? "" : name);
  return html`
    <${PageHeading} title=${queueTitle(queue, groups, kindWithoutWorker)}>
      <${QueueActions} queue=${queue} asks=${asks} toggleDelete=${toggleDelete} />
    <//>
    ${asks && html`<${DeleteQueuePrompt} name=${name} close=${() => setToDelete("")} />`}
    <${QueueFacts} queue=${queue} />
    <${WaitingJobs} queue=${queue} groups=${groups} looked=${waiting?.looked ?? 0} />
    <${QueueLimits} key="limits ${name}" queue=${name} kinds=${kinds} />
    <${GroupsTable} key="groups ${name}" queue=${name} />
    <${HistoryCharts} key=${name} queue=${queue} />
    <${NewestJobs} queue=${name} jobs=${jobs} />`;
}

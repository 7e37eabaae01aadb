// The page of one queue: when it will be empty, which jobs wait and why, its history, and its
// newest jobs.

import { apiPath, callApi, get, getOldestReadyJobs, post } from "./api.js";
import {
  countQueued,
  drainForecast,
  growthPerSecond,
  isGrowing,
  isHeldByLimits,
} from "./attention.js";
import { Chart, UNITS, loadStyleSheet } from "./charts.js";
import { shownArgs, shownName } from "./envelope.js";
import { GroupsTable, QueueLimits } from "./limits.js";
import { SPANS, shownDataTime } from "./past.js";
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
import { currentRoute, navigate, viewUrl } from "./router.js";
import { hasRole, useCachedRead, useGet } from "./store.js";
import {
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
const NEWEST = 20;
const BRIEF_S = 1; // shorter waits are not listed, or the page would keep moving

await loadStyleSheet("charts.css");

// ---- what waits ----

/** @typedef {{key: string, reason: string, jobs: Job[]}} Waits jobs of one kind, for one reason */

/** @param {string} queue @returns {Promise<{groups: Waits[], looked: number}>} */
async function readReadyByKindAndReason(queue) {
  const jobs = await getOldestReadyJobs(queue, LOOKED);
  /** @type {Map<string, Waits>} */
  const groups = new Map();
  for (const job of jobs) {
    const reason = job.waits?.reason ?? "behind",
      key = `${job.kind} ${reason}`;
    const group = groups.get(key) ?? { key, reason, jobs: [] };
    group.jobs.push(job);
    groups.set(key, group);
  }
  return {
    groups: [...groups.values()].sort((a, b) => b.jobs.length - a.jobs.length),
    looked: jobs.length,
  };
}

/** @param {{queue: Queue, groups: Waits[], looked: number}} $ */
const WaitingJobs = ({ queue, groups, looked }) => html`
    <div class="head"><h2>Waiting jobs</h2>${
      looked < queue.ready && html`<small>the oldest ${formatCount(looked)}</small>`
    }</div>
    <table class="stack"><tbody>${groups.map(
      ({ key, reason, jobs }) => html`<tr key=${key}>
        <th scope="row" data-state=${reason}><a href=${viewUrl("job", { id: jobs[0].id })}>${pluralize(
          jobs.length,
          `${jobs[0].kind} job`,
        )}</a></th>
        <td><small>${formatTime(jobs[0].run_at ?? jobs[0].created_at, true)}</small></td>
        <td class="fill">${describeWaitReason(jobs[0]).replace(/^./, (one) =>
          one.toUpperCase(),
        )}.</td>
        <td class="acts">${
          ["no_worker", "cannot_start", "drained"].includes(reason) &&
          html`<a class="button" href=${viewUrl("job", { id: jobs[0].id })}>How to fix</a>`
        }</td>
    </tr>`,
    )}</tbody></table>`;

// ---- figures ----

/** @param {Queue} queue @param {Waits[]} groups */
function queueTitle(queue, groups) {
  const name = queue.queue,
    stuck = groups.find((group) => group.reason === "no_worker");
  const { ms } = drainForecast(queue, []);
  if (queue.paused) return `${name} is paused`;
  if (queue.partly_paused) return `${name} is paused at some shards only`;
  if (stuck) return `${name} is waiting: no worker handles ${stuck.jobs[0].kind}`;
  if (isGrowing(queue))
    return `${name} is growing by ${formatRate(growthPerSecond(queue))} a second`;
  if (!countQueued(queue) && queue.failing)
    return `${pluralize(queue.failing, "job is", "jobs are")} failing in ${name}`;
  if (!countQueued(queue) && !queue.running && queue.scheduled)
    return `${pluralize(queue.scheduled, "job is", "jobs are")} scheduled in ${name}`;
  if (!queue.blocked && queue.oldest_ready_s < BRIEF_S && (queue.running || queue.completed_per_s))
    return `${name} is keeping up`;
  if (!countQueued(queue)) return `${name} is empty`;
  return ms
    ? `${name} will be empty in ${formatDuration(ms)}`
    : `${pluralize(countQueued(queue), "job is", "jobs are")} ${
        isHeldByLimits(queue) ? "held back" : "waiting"
      } in ${name}`;
}

/** @param {{name: string, children: any, to?: string}} $ */
const Fact = ({ name, children, to }) => html`<div><dt>${name}</dt>
    <dd>${to ? html`<a href=${to}>${children}</a>` : children}</dd></div>`;

/** @param {number | null | undefined} ms */
const renderDuration = (ms) => {
  if (ms === null || ms === undefined) return "–";
  const [number, unit] = durationParts(ms);
  return html`${number} <small>${unit}</small>`;
};

/** @param {{queue: Queue}} $ */
function QueueFacts({ queue }) {
  const { data: workers } = useGet("workers", {}, 5000); // null: they may not be seen
  const serve = /** @type {Worker[] | null} */ (workers)?.filter((one) =>
    one.queues.includes(queue.queue),
  ).length;
  /** @param {"ready" | "running" | "blocked" | "scheduled" | "failing" | "parked"} state */
  const stateFact = (state) =>
    html`<${Fact} name=${state[0].toUpperCase() + state.slice(1)}
            to=${queue[state] ? viewUrl("jobs", { q: `state:${state} queue:${queue.queue}` }) : ""}>
            ${formatCount(queue[state] ?? 0)}<//>`;
  return html`<dl class="facts">${stateFact("ready")}
        <${Fact} name="Oldest">${renderDuration(
          queue.ready ? queue.oldest_ready_s * 1000 : null,
        )}<//>
        ${stateFact("running")}${queue.blocked ? stateFact("blocked") : ""}
        ${stateFact("scheduled")}${queue.failing ? stateFact("failing") : ""}${stateFact("parked")}
        <${Fact} name="In /s">${formatRate(queue.submitted_per_s)}<//>
        <${Fact} name="Done /s">${formatRate(queue.completed_per_s)}<//>
        <${Fact} name="Failed /s">${formatRate(queue.failed_per_s)}<//>
        <${Fact} name="Time to start">${renderDuration(queue.wait_ms?.p50)}<//>
        <${Fact} name="Run time">${renderDuration(queue.run_ms?.p50)}<//>
        ${
          serve !== undefined &&
          html`<${Fact} name="Workers"
            to=${serve ? viewUrl("workers", { q: queue.queue }) : ""}>${formatCount(serve)}<//>`
        }</dl>`;
}

// ---- charts ----

/** Returns a figure's past values, with its current value at the end.
 * @param {Points | undefined} past
 * @param {number | null | undefined} present @param {number} length @returns {Points} */
const appendCurrentValue = (past, present, length) => [
  ...(past ?? Array.from({ length }, () => null)),
  present ?? null,
];

/** @param {{queue: Queue}} $ */
function HistoryCharts({ queue }) {
  const [length, setLength] = useState("1 hour");
  const params = { queue: queue.queue, span: SPANS[length].span };
  const { data } = useCachedRead(
    `history ${JSON.stringify(params)}`,
    () => get("history", params),
    10000,
  );
  const past = /** @type {History | null} */ (data);
  const axis = SPANS[length].axis(),
    begin = Date.parse(past?.begin ?? "");
  const points = past?.points ?? 0,
    kept = past?.queues[0];
  const times = [
    ...Array.from({ length: points }, (_, i) => begin + i * (past?.step_s ?? 0) * 1000),
    shownDataTime(),
  ];
  /** @param {string} name @param {string} color @param {Points | undefined} values
   * @param {number | null | undefined} present @param {boolean} [filled] */
  const line = (name, color, values, present, filled) => ({
    name,
    color,
    filled,
    values: appendCurrentValue(values, present, points),
  });
  const { wait_ms: wait, run_ms: run } = queue;
  const all = /** @type {const} */ ([
    [
      "Jobs",
      "jobs",
      [
        line("ready", "go", kept?.ready, queue.ready, true),
        line("blocked", "warn", kept?.blocked, queue.blocked),
        line("running", "dim", kept?.running, queue.running),
      ],
    ],
    [
      "Jobs per second",
      "rate",
      [
        line("done", "go", kept?.completed_per_s, queue.completed_per_s, true),
        line("in", "dim", kept?.submitted_per_s, queue.submitted_per_s),
        line("failed", "warn", kept?.failed_per_s, queue.failed_per_s),
      ],
    ],
    [
      "Time to start",
      "time",
      [
        line("median", "go", kept?.wait_ms?.p50, wait?.p50, true),
        line("95th percentile", "dim", kept?.wait_ms?.p95, wait?.p95),
      ],
    ],
    [
      "Run time",
      "time",
      [
        line("median", "go", kept?.run_ms?.p50, run?.p50, true),
        line("95th percentile", "dim", kept?.run_ms?.p95, run?.p95),
      ],
    ],
  ]);
  return html`<div class="head"><h2>History</h2>
            <${ChoiceButtons} label="Time" words=${Object.keys(SPANS)} value=${length}
                set=${setLength} /></div>
        <div class="charts">${all.map(
          ([name, unit, lines]) => html`<${Chart} key=${name}
            title=${name} times=${times} lines=${lines} axis=${axis}
            unit=${UNITS[unit]} />`,
        )}</div>`;
}

// ---- jobs ----

/** @param {{job: Job}} $ */
function JobRow({ job }) {
  const took =
    job.started_at && job.finished_at
      ? Date.parse(job.finished_at) - Date.parse(job.started_at)
      : null;
  const failed = job.state !== "completed" && job.error;
  const state =
    job.failures > 0 && displayState(job) === "retry"
      ? "failing"
      : job.blocked
        ? "blocked"
        : (stepWaitState(job) ?? job.state);
  return html`<tr>
        <td data-state=${state}>${state.replace("_", " ")}</td><${DurationCell}
            class="mid" ms=${took} />
        <td><a href=${viewUrl("job", { id: job.id })}>${shownName(job)}</a></td>
        <td class="cut fill"><small>${toOneLine(
          failed ? failed.message || failed.code : shownArgs(job),
        )}</small></td>
        <td class="n">${formatTime(job.created_at)}</td></tr>`;
}

/** @param {{queue: string, jobs: Job[]}} $ */
function NewestJobs({ queue, jobs }) {
  return (
    jobs.length > 0 &&
    html`<div class="head"><h2>Newest jobs</h2>
            <a href=${viewUrl("jobs", { q: `queue:${queue}` })}>All jobs in ${queue}</a></div>
        <table class="stack"><thead><tr><th>State</th><th class="n mid">Took <small></small></th>
            <th>Kind</th><th>Details</th><th class="n">Submitted</th></tr></thead>
        <tbody>${jobs.map((job) => html`<${JobRow} key=${job.id} job=${job} />`)}</tbody></table>`
  );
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
  const jobs = /** @type {Job[]} */ (
    useGet("jobs", { queue: name, limit: NEWEST }).data?.jobs ?? []
  );
  if (!queues) return html`<${LoadingOrError} title=${name} error=${error} />`;
  const queue = /** @type {Queue[]} */ (queues).find((one) => one.queue === name);
  if (!queue)
    return html`<${PageHeading} title="There is no queue ${name}" />
            <p>A queue is created when its first job is submitted.${" "}
                <a href=${viewUrl("")}>All queues</a></p>`;
  const groups = queue.oldest_ready_s >= BRIEF_S ? (waiting?.groups ?? []) : [];
  const act = queue.paused ? "resume" : "pause";
  // A queue that keeps up is often empty, and its buttons must not jump.
  const isIdle = !(
    countQueued(queue) ||
    queue.running ||
    queue.scheduled ||
    queue.parked ||
    queue.completed_per_s
  );
  const asks = toDelete === name;
  const remove = () => callApi("DELETE", apiPath("queues", name)).then(() => navigate(viewUrl("")));
  return html`<${PageHeading} title=${queueTitle(queue, groups)}><${ActionButton} key=${act}
            class=${queue.paused ? "go" : ""} label=${
              queue.paused ? `Resume ${name}` : `Pause ${name}`
            } run=${() => post(apiPath("queues", name, act))} />
            ${
              queue.partly_paused &&
              html`<${ActionButton} label="Resume ${name}"
                run=${() => post(apiPath("queues", name, "resume"))} />`
            }
            ${
              isIdle &&
              hasRole("operate") &&
              html`<button class="quiet" aria-expanded=${asks}
                onClick=${() => setToDelete(asks ? "" : name)}>Delete queue…</button>`
            }<//>
        ${
          asks &&
          html`<${ConfirmPrompt} label="Delete ${name}" run=${remove}
            close=${() => setToDelete("")}>This deletes the queue and its totals. Finished jobs
            and limits stay, and a new job brings it back.<//>`
        }
        <${QueueFacts} queue=${queue} />
        ${
          groups.length > 0 &&
          html`<${WaitingJobs} queue=${queue} groups=${groups}
            looked=${waiting?.looked ?? 0} />`
        }
        <${QueueLimits} key="limits ${name}" queue=${name}
            kinds=${[...jobs, ...groups.map((group) => group.jobs[0])].map((job) => job.kind)} />
        <${GroupsTable} key="groups ${name}" queue=${name} />
        <${HistoryCharts} key=${name} queue=${queue} /><${NewestJobs} queue=${name}
            jobs=${jobs} />`;
}

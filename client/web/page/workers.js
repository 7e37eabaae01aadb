// The page of workers: what each one runs, and how busy it was. If there are many, those with
// problems come first, and the others are grouped by host.

import { apiPath, get, post } from "./api.js";
import { shownName } from "./envelope.js";
import { FilterField } from "./fields.js";
import { canRun } from "./kinds.js";
import {
  ActionButton,
  CopyableCommand,
  LoadingOrError,
  PageHeading,
  escapeControls,
  html,
} from "./parts.js";
import { BusyChart, Legend, laneCountForSlots, sumWorkerActivity } from "./roster.js";
import { currentRoute, viewUrl } from "./router.js";
import { getNewestJobs } from "./search.js";
import { useCachedRead, useGet } from "./store.js";
import {
  MINUTE,
  brokerNow,
  capitalize,
  describeVersion,
  formatCount,
  formatDuration,
  formatProgress,
  formatTime,
  hasAllWords,
  makeTimeAxis,
  pluralize,
} from "./text.js";
import { useState } from "./vendor/hooks.js";

const SHOWN_MS = 25 * MINUTE;
const LOOKED = 200; // newest jobs examined for workers whose runs all fail
const MANY = 30; // workers; more are grouped by host
const FAILS = 3; // failed runs in a row that mark a worker as failing
const SLOTS = 50; // running jobs shown for one worker
const GONE = 20; // lost workers shown
const FILTER_ABOVE = 20; // with more workers, there is a filter field
const FILTER_BY = "name, host, state, kind, queue or version";

/** @typedef {import("./roster.js").Piece} Piece */
/** @typedef {import("./roster.js").Busy} Busy */
/** @typedef {import("./roster.js").Mark} Mark */
/** @typedef {import("./roster.js").Axis} Axis */

/** @template T @param {T[]} items @param {(item: T) => string} keyOf */
function groupBy(items, keyOf) {
  /** @type {Map<string, T[]>} */
  const groups = new Map();
  for (const item of items) {
    const group = groups.get(keyOf(item));
    if (group) group.push(item);
    else groups.set(keyOf(item), [item]);
  }
  return groups;
}

/** @param {Worker[]} workers @param {"running" | "slots"} field */
const sumOf = (workers, field) => workers.reduce((total, worker) => total + worker[field], 0);

// ---- reading ----

/** The cached list of running jobs. Finding them among a million waiting ones is slow, so it is
 * kept longer the longer it took to read. @type {{until: number, jobs: Job[]}} */
const kept = { until: 0, jobs: [] };

async function readRunningJobs() {
  const begin = Date.now();
  if (begin < kept.until) return kept.jobs;
  const { jobs } = await get("jobs", { state: "running", limit: 1000 }).catch((error) => {
    if (error.isUnreachable) return kept;
    throw error;
  });
  const took = Date.now() - begin;
  kept.jobs = jobs;
  kept.until = Date.now() + Math.min(20 * took, MINUTE);
  return kept.jobs;
}

/** @param {Job[]} running @returns {Map<string, Piece[]>} */
function groupRunsByWorker(running) {
  const runs = [];
  for (const { id, kind, meta, worker, started_at: startedAt } of running) {
    if (!worker || !startedAt) continue;
    const begin = Date.parse(startedAt);
    runs.push({ worker, kind: shownName({ kind, meta }), job: id, begin, end: Infinity });
  }
  return groupBy(runs, (run) => run.worker);
}

/** @typedef {{worker: string, job: Job, begin: number, end: number, failed: boolean}} EndedRun */

/** Returns the ended runs by the name of their worker, the latest first. @param {Job[]} jobs */
function groupEndedRunsByWorker(jobs) {
  /** @type {EndedRun[]} */
  const ended = [];
  for (const job of jobs) {
    for (const { worker, started_at: begin, ended_at: end, outcome } of job.attempts) {
      if (!worker || !begin || !end) continue;
      const failed = outcome === "failed" || outcome === "timeout";
      ended.push({ worker, job, begin: Date.parse(begin), end: Date.parse(end), failed });
    }
  }
  ended.sort((a, b) => b.end - a.end);
  return groupBy(ended, (run) => run.worker);
}

/** Returns since when a worker has failed all its runs, or Infinity. @param {EndedRun[]} runs */
function failingSince(runs) {
  const lastGood = runs.findIndex((run) => !run.failed);
  const streak = lastGood < 0 ? runs.length : lastGood;
  return streak >= FAILS ? runs[streak - 1].begin : Infinity;
}

async function readRuns() {
  const [running, newest] = await Promise.all([readRunningJobs(), getNewestJobs({}, LOOKED)]);
  return { runs: groupRunsByWorker(running), ended: groupEndedRunsByWorker(newest.jobs) };
}

/** @param {string} session @returns {Promise<Job[]>} */
async function readJobsOfWorker(session) {
  const workers = /** @type {Worker[]} */ (await get("workers"));
  const ids = workers.find((one) => one.session === session)?.jobs ?? [];
  const reads = ids.slice(0, SLOTS).map((id) => get(apiPath("jobs", id)).catch(() => null));
  const jobs = await Promise.all(reads);
  return jobs.filter((job) => job?.state === "running");
}

// ---- rows ----

/** @type {WorkersHistory} */
const NO_HISTORY = { from: "", step_s: 10, workers: [], events: [] };

const MARKS = /** @type {Record<string, string>} */ ({
  "worker.lost": "lost",
  "worker.draining": "draining",
  "worker.drained": "draining",
});

const FAILING_WORDS = {
  cannot_start: "cannot start",
  on_trial: "on trial for",
  set_aside: "set aside for",
};

/** @param {Failing} fault */
const describeFailing = ({ kind, status }) => `${FAILING_WORDS[status]} ${kind}`;

/** @typedef {{name: string, host: string, state: string, worker: Worker | null, busy: Busy,
 *             marks: Mark[], runs: Piece[]}} Row */

/** @param {Worker} worker @param {boolean} fails */
function workerDisplayState(worker, fails) {
  if (worker.drained) return "draining";
  if (worker.failing.length || fails) return "failed";
  return worker.state;
}

/** Returns how busy a worker was. A restarted worker continues the history of its earlier
 * sessions, unless several connected workers share its name.
 * @param {WorkersHistory} past
 * @param {{name: string, session: string, slots: number}} worker
 * @param {boolean} [sharesName]
 * @returns {Busy} */
function workerActivity(past, { name, session, slots }, sharesName = false) {
  const sessions = past.workers.filter((one) => one.session === session).slice(-1);
  if (!sharesName)
    sessions.push(...past.workers.filter((one) => one.name === name && one.session !== session));
  const length = Math.max(0, ...sessions.map((one) => one.running.length));
  const running = [];
  const lasting = [];
  for (let at = 0; at < length; at++) {
    const connected = sessions.find((one) => typeof one.running[at] === "number");
    running.push(connected?.running[at] ?? null);
    lasting.push(Math.max(...sessions.map((one) => one.long[at] ?? 0)));
  }
  return {
    slots,
    begin: Date.parse(past.from) || brokerNow(),
    step: past.step_s * 1000,
    running,
    lasting,
    long: [],
    fails: Infinity,
    lanes: laneCountForSlots(slots),
  };
}

/** @param {WorkersHistory} past @param {string} name @returns {Mark[]} */
const workerMarks = (past, name) =>
  past.events
    .filter((event) => event.worker === name && MARKS[event.topic])
    .map((event) => ({ time: Date.parse(event.time), state: MARKS[event.topic], text: "" }));

/** @param {WorkersHistory} past @param {string} name @param {number} time @returns {Row} */
function buildLostRow(past, name, time) {
  const last = past.workers.find((one) => one.name === name);
  const jobs = last?.running.filter((one) => one !== null).pop();
  const text = jobs ? `lost with ${pluralize(jobs, "job")} at` : "lost at";
  return {
    name,
    host: last?.host ?? "",
    state: "lost",
    worker: null,
    runs: [],
    marks: [{ time, state: "lost", text }],
    busy: workerActivity(past, last ?? { name, session: "", slots: 1 }),
  };
}

/** Returns the rows of connected and recently lost workers, sorted by name.
 * @param {Worker[]} workers
 * @param {WorkersHistory} past
 * @param {Awaited<ReturnType<typeof readRuns>> | null} known
 * @returns {Row[]} */
function buildWorkerRows(workers, past, known) {
  const byName = groupBy(workers, (worker) => worker.name);
  const connected = workers.map((worker) => {
    const { name, host } = worker;
    const sharesName = byName.get(name)?.length !== 1;
    let runs = known?.runs.get(name) ?? [];
    let ended = known?.ended.get(name) ?? [];
    if (sharesName) {
      // A job records only the name of its worker.
      runs = runs.filter((run) => worker.jobs.includes(run.job));
      ended = ended.filter((run) => canRun(worker, run.job));
    }
    const fails = failingSince(ended);
    return {
      name,
      host,
      worker,
      runs,
      marks: workerMarks(past, name),
      state: workerDisplayState(worker, fails < Infinity),
      busy: { ...workerActivity(past, worker, sharesName), long: runs, fails },
    };
  });

  /** @type {Map<string, Row>} */
  const lost = new Map();
  for (const { topic, worker: name, time } of past.events) {
    if (topic !== "worker.lost" || byName.has(name)) continue;
    const lostAt = Date.parse(time);
    if (lostAt >= brokerNow() - SHOWN_MS) lost.set(name, buildLostRow(past, name, lostAt));
  }

  const order = new Intl.Collator("en", { numeric: true });
  return [...connected, ...lost.values()].sort((a, b) => order.compare(a.name, b.name));
}

// ---- one worker ----

/** A link to the first run of a kind, with the number of runs or the age of a single long one.
 * @param {string} kind @param {Piece[]} runs */
function kindSummary(kind, runs) {
  const link = html`<a href=${viewUrl("job", { id: runs[0].job })}>${kind}</a>`;
  const age = brokerNow() - runs[0].begin;
  let detail = "";
  if (runs.length > 1) detail = ` ${formatCount(runs.length)}`;
  else if (age > MINUTE) detail = ` ${formatDuration(age)}`;
  return html`${link}${detail}`;
}

/** Summarizes a worker's running jobs by kind, such as "image.resize 3, data.sync 6 min".
 * @param {{row: Row}} $ */
function RunningKinds({ row: { runs, state, worker } }) {
  const kinds = [...groupBy(runs, (run) => run.kind)];
  const failing = worker?.failing ?? [];
  const parts = kinds.slice(0, 3).map(([kind, some]) => kindSummary(kind, some));
  if (kinds.length > 3) parts.push(pluralize(kinds.length - 3, "other kind"));
  if (state === "failed" && !failing.length) parts.push("all failing");
  const faults = failing.slice(0, 3).map(
    (fault) => html`
      <div data-state="failed" title=${fault.message ?? fault.code}>
        ${describeFailing(fault)}
      </div>`,
  );
  return html`
    ${parts.map((part, i) => html`${i > 0 && ", "}${part}`)}
    ${faults}`;
}

/** @param {{worker: Worker, class?: string}} $ */
function DrainButton({ worker: { session, drained, running, failing }, class: look = "quiet" }) {
  const act = drained ? "resume" : "drain";
  const canEndTrials = !drained && failing.some(({ status }) => status !== "cannot_start");
  const endTrials = () => post(apiPath("workers", session, "resume"));
  const status = running ? `${pluralize(running, "job")} left` : "idle";
  return html`
    ${drained && html`<small>${status}</small> `}
    ${canEndTrials && html`<${ActionButton} class=${look} label="Resume" run=${endTrials} /> `}
    <${ActionButton} class=${look} key=${act} label=${capitalize(act)}
      run=${() => post(apiPath("workers", session, act))} />`;
}

/** @param {{job: Job}} $ */
function RunningJobRow({ job }) {
  const percent = job.progress?.percent;
  const hasPercent = typeof percent === "number";
  return html`
    <tr>
      <th scope="row" data-state="running">
        <a href=${viewUrl("job", { id: job.id })}>${shownName(job)}</a>
      </th>
      <td><small>since ${formatTime(job.started_at ?? brokerNow())}</small></td>
      <td class="n">${formatDuration(brokerNow() - Date.parse(job.started_at ?? ""))}</td>
      <td class="fill">
        ${hasPercent && html`<progress max="100" value=${percent} aria-label="Progress" />`}
      </td>
      <td><small>${formatProgress(job.progress)}</small></td>
    </tr>`;
}

/** @param {string[]} words */
function abbreviateList(words) {
  if (words.length <= 6) return words.join(", ");
  return `${words.slice(0, 5).join(", ")} and ${words.length - 5} more`;
}

/** Says what a worker handles and where it runs. @param {Worker} worker */
function describeWorker(worker) {
  const { kinds, queues, pid, host } = worker;
  const version = worker.version ? `, version ${describeVersion(worker)}` : "";
  const where = `Process ${pid} on ${host}${version}.`;
  if (!kinds.length) return where;
  const from = queues.length ? ` from ${abbreviateList(queues)}` : "";
  return `It handles ${abbreviateList(kinds)}${from}. ${where}`;
}

/** @param {{fault: Failing}} $ */
const FailingKind = ({ fault }) => html`
  <p data-state="failed">
    ${capitalize(describeFailing(fault))} since ${formatTime(fault.since, true)}:${" "}
    ${escapeControls(fault.message ?? fault.code)}
  </p>`;

/** Shows the job in each of a worker's slots, and what the worker handles.
 * @param {{worker: Worker}} $ */
function WorkerDetails({ worker }) {
  const { session } = worker;
  const { data: jobs } = useCachedRead(`slots ${session}`, () => readJobsOfWorker(session), 2000);
  const unlisted = worker.running - Math.min(worker.jobs.length, SLOTS);
  const free = worker.slots - worker.running;
  return html`
    <p class="narrow"><${DrainButton} worker=${worker} class="" /></p>
    ${worker.failing.map((fault) => html`<${FailingKind} fault=${fault} />`)}
    <table class="stack">
      <tbody>${jobs?.map((job) => html`<${RunningJobRow} key=${job.id} job=${job} />`)}</tbody>
    </table>
    <p>
      ${unlisted > 0 && html`<small>${formatCount(unlisted)} more running. </small>`}
      ${free > 0 && `${pluralize(free, "free slot")}. `}
      <small>${describeWorker(worker)}</small>
    </p>`;
}

/** "3 of 8". @param {Worker[]} workers */
const formatBusySlots = (workers) =>
  `${formatCount(sumOf(workers, "running"))} of ${formatCount(sumOf(workers, "slots"))}`;

/** @param {{row: Row, time: Axis}} $ */
function WorkerRow({ row, time }) {
  const [open, setOpen] = useState(false);
  const { name, host, worker, state } = row;
  const showsState = state !== "alive" && state !== "failed";
  const toggle = html`
    <button class="name" aria-expanded=${open} onClick=${() => setOpen(!open)}>${name}</button>`;
  const details = html`
    <tr class="more">
      <td class="fill" colspan="6"><${WorkerDetails} worker=${worker} /></td>
    </tr>`;
  return html`
    <tr>
      <th scope="row" data-state=${state}>
        ${worker ? toggle : name} <small>${host}${showsState && `, ${state}`}</small>
      </th>
      <td class="n">${worker && formatBusySlots([worker])}</td>
      <td class="time"><${BusyChart} busy=${row.busy} marks=${row.marks} time=${time} /></td>
      <td class="mid"><${RunningKinds} row=${row} /></td>
      <td class="mid"><small>${worker && describeVersion(worker)}</small></td>
      <td class="acts mid">${worker && html`<${DrainButton} worker=${worker} />`}</td>
    </tr>
    ${open && worker && details}`;
}

// ---- many workers ----

/** @param {Row[]} rows @param {Axis} time */
const workerRows = (rows, time) =>
  rows.map(
    (row) => html`<${WorkerRow} key=${row.worker?.session ?? row.name} row=${row} time=${time} />`,
  );

/** "image.resize 12, data.sync 3". @param {Piece[]} runs */
const describeBusiestKinds = (runs) =>
  [...groupBy(runs, (run) => run.kind)]
    .sort(([, a], [, b]) => b.length - a.length)
    .slice(0, 3)
    .map(([kind, some]) => `${kind} ${formatCount(some.length)}`)
    .join(", ");

/** @param {{host: string, rows: Row[], time: Axis}} $ */
function HostRow({ host, rows, time }) {
  const [open, setOpen] = useState(false);
  const workers = rows.flatMap((row) => row.worker ?? []);
  const busy = sumWorkerActivity(rows.map((row) => row.busy));
  return html`
    <tr>
      <th scope="row" data-state="alive">
        <button class="name" aria-expanded=${open} onClick=${() => setOpen(!open)}>${host}</button>
        ${" "}<small>${pluralize(rows.length, "worker")}</small>
      </th>
      <td class="n">${formatBusySlots(workers)}</td>
      <td class="time"><${BusyChart} busy=${busy} time=${time} /></td>
      <td class="mid">${describeBusiestKinds(rows.flatMap((row) => row.runs))}</td>
      <td class="mid" colspan="2"></td>
    </tr>
    ${open && workerRows(rows, time)}`;
}

/** @param {{time: Axis, title?: string, children: any}} $ */
const WorkersTable = ({ time, title = "Worker", children }) => html`
  <table class="stack">
    <thead>
      <tr>
        <th>${title}</th>
        <th class="n">Busy</th>
        <th class="time"><ol>${time.labels.map((label) => html`<li>${label}</li>`)}</ol></th>
        <th class="mid">Running</th>
        <th class="mid">Version</th>
        <td class="mid"></td>
      </tr>
    </thead>
    <tbody>${children}</tbody>
  </table>`;

const WORST = ["lost", "failed", "suspect", "draining"];

/** @param {{rows: Row[], time: Axis}} $ */
function WorkersByHost({ rows, time }) {
  const bad = WORST.flatMap((state) => rows.filter((row) => row.state === state));
  const good = rows.filter((row) => !WORST.includes(row.state));
  const hosts = [...groupBy(good, (row) => row.host)].map(
    ([host, some]) => html`<${HostRow} key=${host} host=${host} rows=${some} time=${time} />`,
  );
  const more = `${formatCount(bad.length - MANY)} more: filter by state to see them.`;
  const problems = html`
    <${WorkersTable} time=${time} title="Needs attention">
      ${workerRows(bad.slice(0, MANY), time)}
    <//>
    ${bad.length > MANY && html`<p><small>${more}</small></p>`}
    <div class="head"><h2>Other workers, by host</h2></div>`;
  return html`
    ${bad.length > 0 && problems}
    <${WorkersTable} time=${time} title="Host">${hosts}<//>`;
}

// ---- the page ----

/** @param {Row} row @param {string} words */
function matchesFilter({ name, host, state, worker }, words) {
  const { session, version, commit, queues = [], kinds = [] } = worker ?? {};
  const fields = [name, host, state, session, version, commit, ...queues, ...kinds];
  return hasAllWords(fields.join(" "), words);
}

/** @param {{rows: Row[], time: Axis}} $ */
function WorkerList({ rows, time }) {
  if (rows.length > MANY) return html`<${WorkersByHost} rows=${rows} time=${time} />`;
  return html`<${WorkersTable} time=${time}>${workerRows(rows, time)}<//>`;
}

const NoWorkersHint = () => html`
  <p>Jobs wait until you start one, with a command for each kind of job:</p>
  <${CopyableCommand} text="muster-worker --exec 'word.count=wc -w'" />`;

/** @param {number} here @param {number} lost */
function workersTitle(here, lost) {
  const text = here ? `${pluralize(here, "worker")} connected` : "No workers connected";
  return lost ? `${text}, ${formatCount(lost)} lost` : text;
}

export function WorkersPage() {
  const { data: workers, error } = useGet("workers");
  const { data: past } = useGet("workers/history", {}, 10000);
  const { data: known } = useCachedRead("runs", readRuns, 5000);
  if (!workers) return html`<${LoadingOrError} title="Workers" error=${error} />`;

  const typed = currentRoute().params.get("q") ?? "";
  const words = typed.trim();
  const all = buildWorkerRows(workers, past ?? NO_HISTORY, known);
  const lost = all.filter((row) => !row.worker);
  const rows = all.filter((row) => matchesFilter(row, words) && lost.indexOf(row) < GONE);
  const hasFilter = all.length > FILTER_ABOVE || words;
  const noMatch = all.length > 0 && !rows.length;

  const time = makeTimeAxis(SHOWN_MS);
  const since = Date.parse(past?.from ?? "") || 0;
  const busy = formatCount(sumOf(workers, "running"));
  const slots = pluralize(sumOf(workers, "slots"), "slot");
  return html`
    <${PageHeading} title=${workersTitle(workers.length, lost.length)}>
      <small>${workers.length > 0 && `${busy} of ${slots} busy`}</small>
    <//>
    ${!workers.length && html`<${NoWorkersHint} />`}
    ${hasFilter && html`<${FilterField} view="workers" value=${typed} by=${FILTER_BY} />`}
    ${noMatch && html`<p>No workers match <q>${words}</q>.</p>`}
    ${rows.length > 0 && html`<${WorkerList} rows=${rows} time=${time} />`}
    ${rows.length > 0 && html`<${Legend} since=${since > time.begin ? since : null} />`}`;
}

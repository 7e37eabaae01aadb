// The page of workers: what each one runs, and how busy it was. If there are many, those with
// problems come first, and the others are grouped by host.

import { apiPath, get, getNewestJobs, post } from "./api.js";
import { shownName } from "./envelope.js";
import {
  ActionButton,
  CopyableCommand,
  FilterField,
  LoadingOrError,
  PageHeading,
  escapeControls,
  html,
} from "./parts.js";
import { BusyChart, Legend, laneCountForSlots, sumWorkerActivity } from "./roster.js";
import { currentRoute, viewUrl } from "./router.js";
import { useCachedRead, useGet } from "./store.js";
import {
  brokerNow,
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

const SHOWN_MS = 25 * 60000;
const LOOKED = 200; // newest jobs examined for workers whose runs all fail
const MANY = 30; // workers; more are grouped by host
const FAILS = 3; // failed runs in a row that mark a worker as failing
const SLOTS = 50; // running jobs shown for one worker
const GONE = 20; // lost workers shown

/** @typedef {import("./roster.js").Piece} Piece */
/** @typedef {import("./roster.js").Busy} Busy */
/** @typedef {import("./roster.js").Mark} Mark */
/** @typedef {ReturnType<typeof makeTimeAxis>} Axis */

// ---- reading ----

/** The cached list of running jobs. Finding them among a million waiting ones is slow, so it is
 * kept longer the longer it took to read. @type {{until: number, jobs: Job[]}} */
const kept = { until: 0, jobs: [] };

async function readRunningJobs() {
  const begin = Date.now();
  if (begin < kept.until) return kept.jobs;
  const { jobs } = await get("jobs", { state: "running", limit: 1000 }).catch((error) =>
    error.isUnreachable ? kept : Promise.reject(error),
  );
  const took = Date.now() - begin;
  return Object.assign(kept, { jobs, until: Date.now() + Math.min(20 * took, 60000) }).jobs;
}

/** Returns the running jobs of each worker, and since when each failing worker has failed all
 * its runs. */
async function readRunsAndFailStreaks() {
  const [now, last] = await Promise.all([readRunningJobs(), getNewestJobs({}, LOOKED)]);
  /** @type {Map<string, Piece[]>} */
  const runs = new Map();
  for (const { id, kind, meta, worker, started_at: begin } of now)
    if (worker && begin)
      runs.set(worker, [
        ...(runs.get(worker) ?? []),
        { kind: shownName({ kind, meta }), job: id, begin: Date.parse(begin), end: Infinity },
      ]);
  /** @type {Map<string, {begin: number, end: number, failed: boolean}[]>} */
  const ends = new Map();
  for (const job of last.jobs)
    for (const run of job.attempts)
      if (run.worker && run.started_at && run.ended_at)
        ends.set(run.worker, [
          ...(ends.get(run.worker) ?? []),
          {
            begin: Date.parse(run.started_at),
            end: Date.parse(run.ended_at),
            failed: run.outcome === "failed" || run.outcome === "timeout",
          },
        ]);
  /** @type {Map<string, number>} */
  const fails = new Map();
  for (const [worker, all] of ends) {
    const sorted = all.sort((a, b) => b.end - a.end);
    const good = sorted.findIndex((one) => !one.failed);
    const bad = good < 0 ? sorted : sorted.slice(0, good);
    if (bad.length >= FAILS) fails.set(worker, bad[bad.length - 1].begin);
  }
  return { runs, fails };
}

const MARKS = /** @type {Record<string, string>} */ ({
  "worker.lost": "lost",
  "worker.draining": "draining",
  "worker.drained": "draining",
});

/** @typedef {{name: string, host: string, state: string, worker: Worker | null, busy: Busy,
 *             marks: Mark[], runs: Piece[]}} Row */

/** @param {Worker} worker @param {boolean} fails */
const workerDisplayState = (worker, fails) =>
  worker.drained ? "draining" : worker.failing.length || fails ? "failed" : worker.state;

/**
 * @param {Worker[]} workers @param {WorkersHistory | null} past
 * @param {Awaited<ReturnType<typeof readRunsAndFailStreaks>> | null} known @returns {Row[]}
 */
function buildWorkerRows(workers, past, known) {
  const names = new Map(workers.map((one) => [one.name, 0]));
  for (const { name } of workers) names.set(name, (names.get(name) ?? 0) + 1);
  const kept = new Map((past?.workers ?? []).map((one) => [one.session, one]));
  const step = (past?.step_s ?? 10) * 1000,
    begin = Date.parse(past?.from ?? "") || brokerNow();
  const marks = (/** @type {string} */ name) =>
    (past?.events ?? [])
      .filter((event) => event.worker === name && MARKS[event.topic])
      .map((event) => ({ time: Date.parse(event.time), state: MARKS[event.topic], text: "" }));
  const others = (/** @type {string} */ name, /** @type {string} */ session) =>
    (past?.workers ?? []).filter((one) => one.name === name && one.session !== session);
  const busy = (
    /** @type {string} */ name,
    /** @type {string} */ session,
    /** @type {number} */ slots,
    /** @type {number} */ fails,
  ) => {
    // A worker that was restarted continues in the same row.
    const before = (names.get(name) ?? 0) > 1 ? [] : others(name, session);
    const own = kept.get(session)?.running ?? [];
    const length = Math.max(own.length, ...before.map((one) => one.running.length));
    const running = Array.from(
      { length },
      (_, at) =>
        own[at] ??
        before.map((one) => one.running[at]).find((one) => one !== null && one !== undefined) ??
        null,
    );
    const lasting = running.map((_, at) =>
      Math.max(kept.get(session)?.long[at] ?? 0, ...before.map((one) => one.long[at] ?? 0)),
    );
    return {
      slots,
      begin,
      step,
      running,
      lasting,
      long: [],
      fails,
      lanes: laneCountForSlots(slots),
    };
  };
  const here = workers.map((worker) => {
    const { name, host, session, slots } = worker;
    const fails = known?.fails.get(name) ?? Infinity,
      runs = known?.runs.get(name) ?? [];
    return {
      name,
      host,
      worker,
      runs,
      marks: marks(name),
      state: workerDisplayState(worker, fails < Infinity),
      busy: { ...busy(name, session, slots, fails), long: runs },
    };
  });
  /** @type {Map<string, Row>} */
  const lost = new Map();
  for (const event of past?.events ?? []) {
    const { worker: name, time } = event;
    if (
      event.topic !== "worker.lost" ||
      names.has(name) ||
      Date.parse(time) < brokerNow() - SHOWN_MS
    )
      continue;
    const last = (past?.workers ?? []).find((one) => one.name === name);
    const had = last?.running.filter((one) => one !== null).pop();
    const text = `lost${had ? ` with ${pluralize(had, "job")}` : ""} at`;
    lost.set(name, {
      name,
      host: last?.host ?? "",
      state: "lost",
      worker: null,
      runs: [],
      marks: [{ time: Date.parse(time), state: "lost", text }],
      busy: busy(name, last?.session ?? "", last?.slots ?? 1, Infinity),
    });
  }
  return [...here, ...lost.values()];
}

// ---- one worker ----

/** Summarizes a worker's running jobs by kind, such as "image.resize 3, data.sync 6 min".
 * @param {{row: Row}} $ */
function RunningKinds({ row: { runs, state, worker } }) {
  const kinds = new Map(runs.map((piece) => [piece.kind, /** @type {Piece[]} */ ([])]));
  for (const piece of runs) kinds.get(piece.kind)?.push(piece);
  const words = [...kinds].slice(0, 3).map(([kind, some], i) => {
    const lasts = brokerNow() - some[0].begin;
    const more =
      some.length > 1
        ? ` ${formatCount(some.length)}`
        : lasts > 60000
          ? ` ${formatDuration(lasts)}`
          : "";
    return html`${i ? ", " : ""}<a href=${viewUrl("job", { id: some[0].job })}>${kind}</a>${more}`;
  });
  return html`${words}${kinds.size > 3 && `, ${pluralize(kinds.size - 3, "other kind")}`}${
    state === "failed" && !worker?.failing.length && html`${words.length ? ", " : ""}all fail`
  }
        ${worker?.failing.slice(0, 3).map(
          (fault) => html`<div data-state="failed"
            title=${fault.message ?? fault.code}>cannot start ${fault.kind}</div>`,
        )}`;
}

/** @param {{worker: Worker, class?: string}} $ */
function DrainButton({ worker: { session, drained, running }, class: look = "quiet" }) {
  const act = drained ? "resume" : "drain";
  return html`${
    drained &&
    html`<small>${running ? `${pluralize(running, "job")} left` : "idle"}
        </small> `
  }<${ActionButton} class=${look} key=${act} label=${drained ? "Resume" : "Drain"}
        run=${() => post(apiPath("workers", session, act))} />`;
}

/** @param {{job: Job}} $ */
const RunningJobRow = ({ job }) => html`<tr>
    <th scope="row" data-state="running"><a href=${viewUrl("job", { id: job.id })}>${shownName(
      job,
    )}</a></th>
    <td><small>since ${formatTime(job.started_at ?? brokerNow())}</small></td>
    <td class="n">${formatDuration(brokerNow() - Date.parse(job.started_at ?? ""))}</td>
    <td class="fill">${
      typeof job.progress?.percent === "number" &&
      html`<progress max="100"
        value=${job.progress.percent} aria-label="How far it is"></progress>`
    }</td>
    <td><small>${formatProgress(job.progress)}</small></td></tr>`;

/** Shows the job in each of a worker's slots, and what the worker handles.
 * @param {{worker: Worker}} $ */
function WorkerDetails({ worker }) {
  const ids = worker.jobs.slice(0, SLOTS);
  const { data } = useCachedRead(
    `slots ${worker.session}`,
    () =>
      get("workers").then(async (all) => {
        const now = /** @type {Worker | undefined} */ (
          all.find((/** @type {Worker} */ one) => one.session === worker.session)
        );
        const found = await Promise.allSettled(
          (now?.jobs ?? []).slice(0, SLOTS).map((id) => get(apiPath("jobs", id))),
        );
        return found.flatMap((one) =>
          one.status === "fulfilled" && one.value.state === "running" ? [one.value] : [],
        );
      }),
    2000,
  );
  const jobs = /** @type {Job[]} */ (data ?? []),
    free = worker.slots - worker.running;
  return html`<p class="narrow"><${DrainButton} worker=${worker} class="" /></p>
        ${worker.failing.map(
          (fault) => html`<p data-state="failed">It can't start ${fault.kind}
            since ${formatTime(fault.since, true)}: ${escapeControls(
              fault.message ?? fault.code,
            )}</p>`,
        )}
        <table class="stack"><tbody>${jobs.map(
          (job) => html`<${RunningJobRow} key=${job.id} job=${job} />`,
        )}</tbody></table>
        <p>${
          ids.length < worker.running &&
          html`<small>${formatCount(worker.running - ids.length)} more
            running. </small>`
        }${free > 0 && `${pluralize(free, "free slot")}. `}
        <small>${
          worker.kinds.length > 0 &&
          `It handles ${abbreviateList(worker.kinds)}${
            worker.queues.length > 0 ? ` from ${abbreviateList(worker.queues)}` : ""
          }. `
        }Process ${worker.pid} on ${worker.host}${
          worker.version ? `, version ${describeVersion(worker)}` : ""
        }.</small></p>`;
}

/** @param {string[]} words */
const abbreviateList = (words) =>
  words.length > 6
    ? `${words.slice(0, 5).join(", ")} and ${words.length - 5} more`
    : words.join(", ");

/** @param {{row: Row, time: Axis}} $ */
function WorkerRow({ row, time }) {
  const [open, setOpen] = useState(false);
  const { name, host, worker, state } = row;
  const text = state === "alive" || state === "failed" ? "" : `, ${state}`;
  return html`<tr>
        <th scope="row" data-state=${state}>${
          worker
            ? html`<button class="name"
            aria-expanded=${open} onClick=${() => setOpen(!open)}>${name}</button>`
            : name
        }${" "}
            <small>${host}${text}</small></th>
        <td class="n">${
          worker && `${formatCount(worker.running)} of ${formatCount(worker.slots)}`
        }</td>
        <td class="time"><${BusyChart} busy=${row.busy} marks=${row.marks} time=${time} /></td>
        <td class="mid"><${RunningKinds} row=${row} /></td>
        <td class="mid"><small>${worker && describeVersion(worker)}</small></td>
        <td class="acts mid">${worker && html`<${DrainButton} worker=${worker} />`}</td></tr>
        ${
          open &&
          worker &&
          html`<tr class="more"><td class="fill" colspan="6">
            <${WorkerDetails} worker=${worker} /></td></tr>`
        }`;
}

// ---- many workers ----

/** @param {{host: string, rows: Row[], time: Axis}} $ */
function HostRow({ host, rows, time }) {
  const [open, setOpen] = useState(false);
  const sum = (/** @type {(one: Worker) => number} */ of) =>
    rows.reduce((total, { worker }) => total + (worker ? of(worker) : 0), 0);
  const kinds = new Map(rows.flatMap((row) => row.runs).map((run) => [run.kind, 0]));
  for (const { runs } of rows)
    for (const { kind } of runs) kinds.set(kind, (kinds.get(kind) ?? 0) + 1);
  const busiest = [...kinds].sort(([, a], [, b]) => b - a).slice(0, 3);
  return html`<tr>
        <th scope="row" data-state="alive"><button class="name" aria-expanded=${open}
            onClick=${() => setOpen(!open)}>${host}</button>${" "}
            <small>${pluralize(rows.length, "worker")}</small></th>
        <td class="n">${formatCount(
          sum((one) => one.running),
        )} of ${formatCount(sum((one) => one.slots))}</td>
        <td class="time"><${BusyChart} busy=${sumWorkerActivity(rows.map((row) => row.busy))}
            time=${time} /></td>
        <td class="mid">${busiest
          .map(([kind, number]) => `${kind} ${formatCount(number)}`)
          .join(", ")}</td>
        <td class="mid" colspan="2"></td></tr>
        ${
          open &&
          rows.map(
            (row) => html`<${WorkerRow} key=${row.worker?.session ?? row.name}
            row=${row} time=${time} />`,
          )
        }`;
}

/** @param {Row} row @param {string} words */
const matchesFilter = ({ name, host, state, worker }, words) =>
  hasAllWords(
    [
      name,
      host,
      state,
      worker?.session,
      worker?.version,
      worker?.commit,
      ...(worker?.queues ?? []),
      ...(worker?.kinds ?? []),
    ].join(" "),
    words,
  );

/** @param {{rows: Row[], time: Axis, title?: any, children: any}} $ */
const WorkersTable = ({ time, title, children }) => html`<table class="stack"><thead><tr>
        <th>${title ?? "Worker"}</th><th class="n">Busy</th>
        <th class="time"><ol>${time.labels.map((label) => html`<li>${label}</li>`)}</ol></th>
        <th class="mid">Running</th><th class="mid">Version</th><td class="mid"></td></tr></thead>
    <tbody>${children}</tbody></table>`;

const WORST = ["lost", "failed", "suspect", "draining"];

/** @param {{rows: Row[], time: Axis}} $ */
function WorkersByHost({ rows, time }) {
  const bad = WORST.flatMap((state) => rows.filter((row) => row.state === state));
  const good = rows.filter((row) => !bad.includes(row));
  /** @type {Map<string, Row[]>} */
  const hosts = new Map();
  for (const row of good) hosts.set(row.host, [...(hosts.get(row.host) ?? []), row]);
  const shown = bad.slice(0, MANY);
  return html`${
    bad.length > 0 &&
    html`<${WorkersTable} time=${time} title="Needs attention">
            ${shown.map(
              (row) => html`<${WorkerRow} key=${row.worker?.session ?? row.name}
                row=${row} time=${time} />`,
            )}<//>
        ${
          bad.length > shown.length &&
          html`<p><small>${formatCount(bad.length - shown.length)} more:
            filter by state to see them.</small></p>`
        }
        <div class="head"><h2>Other workers, by host</h2></div>`
  }
        <${WorkersTable} time=${time} title="Host">${[...hosts].map(
          ([host, some]) => html`<${HostRow} key=${host} host=${host} rows=${some} time=${time} />`,
        )}<//>`;
}

/** @param {number} here @param {number} lost */
function workersTitle(here, lost) {
  const text = here ? `${pluralize(here, "worker")} connected` : "No workers connected";
  return lost ? `${text}, ${formatCount(lost)} lost` : text;
}

export function WorkersPage() {
  const { data: workers, error } = useGet("workers");
  const { data: past } = useGet("workers/history", {}, 10000);
  const { data: known } = useCachedRead("runs", readRunsAndFailStreaks, 5000);
  const typed = currentRoute().params.get("q") ?? "",
    words = typed.trim();
  if (!workers) return html`<${LoadingOrError} title="Workers" error=${error} />`;
  const time = makeTimeAxis(SHOWN_MS),
    order = new Intl.Collator("en", { numeric: true });
  const all = buildWorkerRows(workers, past, known).sort((a, b) => order.compare(a.name, b.name));
  const lost = all.filter((row) => !row.worker);
  const rows = all.filter((row) => matchesFilter(row, words) && lost.indexOf(row) < GONE);
  const sum = (/** @type {(one: Worker) => number} */ what) =>
    workers.reduce(
      (/** @type {number} */ total, /** @type {Worker} */ one) => total + what(one),
      0,
    );
  const since = Date.parse(past?.from ?? "") || 0;
  const busy = formatCount(sum((one) => one.running)),
    slots = pluralize(
      sum((one) => one.slots),
      "slot",
    );
  return html`<${PageHeading} title=${workersTitle(workers.length, lost.length)}>
            <small>${workers.length > 0 && `${busy} of ${slots} busy`}</small><//>
        ${
          !workers.length &&
          html`<p>Jobs wait until you start one, with a command for each
            kind of job:</p><${CopyableCommand} text="muster-worker --exec 'word.count=wc -w'" />`
        }
        ${
          (all.length > 20 || words) &&
          html`<${FilterField} view="workers" value=${typed}
            by="name, host, state, kind, queue or version" />`
        }
        ${rows.length > MANY && html`<${WorkersByHost} rows=${rows} time=${time} />`}
        ${
          rows.length > 0 &&
          rows.length <= MANY &&
          html`<${WorkersTable} time=${time}>
            ${rows.map(
              (row) => html`<${WorkerRow} key=${row.worker?.session ?? row.name} row=${row}
                time=${time} />`,
            )}<//>`
        }
        ${
          all.length > 0 &&
          !rows.length &&
          html`<p>None of ${pluralize(all.length, "worker")} matches
            ${" "}<q>${words}</q>.</p>`
        }
        ${rows.length > 0 && html`<${Legend} since=${since > time.begin ? since : null} />`}`;
}

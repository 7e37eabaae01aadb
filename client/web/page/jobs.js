// The list of jobs, newest first. Its filter is in the URL. Rows never move: new jobs appear only
// when the user presses a button.

import { post } from "./api.js";
import { HighlightedText, JobDetailsCell } from "./details.js";
import { shownName } from "./envelope.js";
import {
  formatCorrectedFilter,
  formatFilter,
  formatWidenedFilter,
  wantsWholeWords,
} from "./filter.js";
import { STATES } from "./find.js";
import { NewJobForm } from "./new.js";
import { DONE, applyJobAction } from "./orders.js";
import {
  ActionButton,
  ConfirmPrompt,
  CopyButton,
  DurationCell,
  LoadingOrError,
  PageHeading,
  escapeControls,
  html,
  orderWarningText,
} from "./parts.js";
import { currentRoute, viewUrl } from "./router.js";
import { getNewestJobs, parseTime, useSearch } from "./search.js";
import { hasRole, store, useCachedRead, useGet } from "./store.js";
import { brokerNow, formatCount, formatTime, ofMaxAttempts, pluralize } from "./text.js";
import { useEffect, useState } from "./vendor/hooks.js";
import { displayState, formatWaitDeadline, stepWaitState } from "./waits.js";

const OPEN = ["scheduled", "ready", "running"];
const COUNTED = ["parked", "failing", "running", "ready", "blocked", "scheduled"];
const COUNT_MOST = 10000; // jobs read at most to count those that an order will change

/** @typedef {import("./filter.js").Filter} Filter */
/** @typedef {"retry" | "cancel" | "delete"} Order */

/** @param {Job[]} jobs */
const idsOf = (jobs) => jobs.map((job) => job.id);

// ---- words ----

/** Whether the filter has words or times, so that the broker must examine jobs one by one.
 * @param {Filter} filter */
const needsJobScan = ({ words, since, until, ended }) =>
  words.length > 0 || Boolean(since ?? until ?? ended);

/** Formats a time filter, such as "since 13:00".
 * @param {string} word @param {string | undefined} time */
function describeTimeFilter(word, time) {
  if (!time) return "";
  if (/^[a-z]+$/.test(time)) return `${word} ${time}`;
  return `${word} ${formatTime(parseTime(time) ?? "", true)}`;
}

/** Describes a filter in words, such as "parked email.send jobs in mail since yesterday".
 * @param {Filter} filter @param {number} [count] of the jobs, to choose singular or plural */
function describeFilter({ state, kind, queue, group, batch, words, since, until, ended }, count) {
  const parts = [
    state,
    kind,
    count === 1 ? "job" : "jobs",
    group && `of group ${escapeControls(group)}`,
    batch && `of batch ${batch}`,
    queue && `in ${queue}`,
    words.length && `with ${words.join(" and ")}`,
    describeTimeFilter("since", since),
    describeTimeFilter("ended since", ended),
    describeTimeFilter("until", until),
  ];
  return parts.filter(Boolean).join(" ");
}

/** @param {Job} job @param {string | undefined} state of the filter that found the job */
function isStillInState(job, state) {
  if (!state || state === "failed") return true;
  if (state === "failing") return job.failures > 0 && OPEN.includes(job.state);
  if (job.blocked) return state === "blocked";
  return state === job.state;
}

/** @param {Filter} filter @param {Jobs} page @param {number | null} total */
function listTitle(filter, page, total) {
  const count = page.jobs.filter((job) => isStillInState(job, filter.state)).length;
  const jobs = describeFilter(filter);
  if (!count) return page.next ? `No ${jobs} so far` : `No ${jobs}`;
  if (!page.next) return `${formatCount(count)} ${describeFilter(filter, count)}`;
  const newest = `The newest ${formatCount(count)}`;
  if (total && total > count) return `${newest} of ${formatCount(total)} ${jobs}`;
  return `${newest} ${jobs}`;
}

/** Returns how many of the filter's jobs are in a state, from the counts of the queues. Returns
 * null if those cannot tell.
 * @param {Filter} filter @param {string | undefined} state @param {Queue[] | null} queues */
function countInState(filter, state, queues) {
  if (!queues || !state || !COUNTED.includes(state)) return null;
  if (filter.kind || filter.group || filter.batch || needsJobScan(filter)) return null;
  return queues
    .filter((one) => !filter.queue || one.queue === filter.queue)
    .reduce((sum, one) => sum + (one[/** @type {"blocked"} */ (state)] ?? 0), 0);
}

/** Returns for how long a job has been in its state or, if it has completed, how long it ran.
 * @param {Job} job */
function msInState(job) {
  const enteredAt = /** @type {Record<string, string | null>} */ ({
    running: job.started_at,
    ready: job.run_at ?? job.created_at,
    parked: job.finished_at,
  });
  const since = enteredAt[job.state];
  if (since) return brokerNow() - Date.parse(since);
  if (job.state !== "completed" || !job.started_at || !job.finished_at) return undefined;
  return Date.parse(job.finished_at) - Date.parse(job.started_at);
}

// ---- the list ----

/** @param {{job: Job}} $ */
function StateCell({ job }) {
  const state = displayState(job);
  const due = ["scheduled", "retry"].includes(state) && job.run_at;
  return html`
    <td data-state=${state}>
      ${job.stopping ? "stopping" : state.replace("_", " ")}
      ${due && html` <small>${formatTime(due, true)}</small>`}
      ${stepWaitState(job) && html` <small>${formatWaitDeadline(job)}</small>`}
    </td>`;
}

/** @param {{job: Job}} $ */
function TimeInStateCell({ job }) {
  const ms = msInState(job);
  if (ms === undefined) return html`<td class="n mid"></td>`;
  return html`<${DurationCell} class="mid" ms=${ms} />`;
}

/** @param {{job: Job, words: string[], selected: boolean, toggle: () => void}} $ */
const JobRow = ({ job, words, selected, toggle }) => html`
  <tr>
    <td>
      <input type="checkbox" aria-label="Select ${job.id}" checked=${selected} onChange=${toggle} />
    </td>
    <${StateCell} job=${job} />
    <${TimeInStateCell} job=${job} />
    <td>
      <a href=${viewUrl("job", { id: job.id })}>
        <${HighlightedText} text=${shownName(job)} words=${words} />
      </a>
    </td>
    <${JobDetailsCell} job=${job} words=${words} />
    <td class="mid"><a href=${viewUrl("queue", { name: job.queue })}>${job.queue}</a></td>
    <td class="n wide">${job.failures > 0 && `${job.failures}${ofMaxAttempts(job)}`}</td>
    <td class="n">${formatTime(job.created_at)}</td>
    <td class="wide"><code>${job.id}</code></td>
  </tr>`;

/** @param {{jobs: Job[], words: string[], selected: Set<string>,
 *          setSelected: (ids: Set<string>) => void}} $ */
function JobTable({ jobs, words, selected, setSelected }) {
  if (!jobs.length) return null;
  const all = jobs.every((job) => selected.has(job.id));
  const toggleAll = () => setSelected(new Set(all ? [] : idsOf(jobs)));
  const toggle = (/** @type {string} */ id) => {
    const next = new Set(selected);
    if (!next.delete(id)) next.add(id);
    setSelected(next);
  };
  const rows = jobs.map(
    (job) => html`
      <${JobRow} key=${job.id} job=${job} words=${words} selected=${selected.has(job.id)}
        toggle=${() => toggle(job.id)} />`,
  );
  return html`
    <table class="stack">
      <thead>
        <tr>
          <th class="pick">
            <input type="checkbox" aria-label="Select all" checked=${all} onChange=${toggleAll} />
            ${" "}<small class="narrow">Select all</small>
          </th>
          <th>State</th>
          <th class="n mid">Duration <small></small></th>
          <th>Kind</th>
          <th>Details</th>
          <th class="mid">Queue</th>
          <th class="n wide">Failures</th>
          <th class="n">Submitted</th>
          <th class="wide">ID</th>
        </tr>
      </thead>
      <tbody>${rows}</tbody>
    </table>`;
}

/** Whether a state is worth a tab. @param {string} state @param {Queue[] | null} queues */
const hasTab = (state, queues) => state !== "blocked" || queues?.some((one) => one.blocked);

/** Links that filter by state, each with its number of jobs if that is known.
 * @param {{filter: Filter, queues: Queue[] | null}} $ */
function StateTabs({ filter, queues }) {
  const current = filter.state || undefined;
  const states = STATES.filter((state) => state === current || hasTab(state, queues));
  const tabs = [undefined, ...states].map((state) => {
    const count = countInState(filter, state, queues);
    const url = viewUrl("jobs", { q: formatFilter({ ...filter, state }) });
    return html`
      <a href=${url} data-state=${state} aria-current=${state === current ? "true" : undefined}>
        ${count !== null && `${formatCount(count)} `}${state ?? "all"}
      </a> `;
  });
  return html`<nav aria-label="States">${tabs}</nav>`;
}

// ---- orders for selected jobs ----

const VERBS = { retry: "Retry", cancel: "Cancel", delete: "Delete" };

/** The orders that can apply to all matching jobs in a state, even to those that are not shown.
 * @type {Record<string, Order[]>} */
const ORDERS_BY_STATE = {
  parked: ["retry", "delete"],
  ready: ["cancel"],
  running: ["cancel"],
  scheduled: ["cancel"],
};

/** Whether an order by filter would affect exactly the jobs of this list. Cancelling scheduled jobs
 * also cancels blocked ones, so there must be none.
 * @param {Filter} filter @param {Queue[] | null} queues */
function canOrderAll(filter, queues) {
  const { state = "", queue } = filter;
  if (needsJobScan(filter)) return false;
  if (state === "scheduled") return countInState({ queue, words: [] }, "blocked", queues) === 0;
  return state in ORDERS_BY_STATE;
}

/** Applies an order to all matching jobs, and returns a text such as "120 cancelled".
 * @param {Order} what @param {Filter} filter */
async function orderAll(what, { state, kind, queue, group, batch }) {
  const answer = await post(`jobs/${what}`, {
    kind,
    queue,
    all: kind || queue ? null : true,
    state: what === "delete" ? null : state,
    group_key: group,
    batch,
  });
  const done = DONE[what];
  return `${formatCount(answer[done])} ${done}`;
}

/** Asks to confirm an order for all matching jobs. It counts them itself if the filter has a kind,
 * group or batch, by which queues do not count.
 * @param {{filter: Filter, total: number | null, what: Order, run: () => Promise<void>,
 *          close: () => void}} $ */
function ConfirmOrderAll({ filter, total, what, ...confirm }) {
  const { state, kind, queue, group, batch } = filter;
  const [asked] = useState(brokerNow);
  const readMatching = async () => {
    if (total !== null) return null;
    return getNewestJobs({ state, kind, queue, group_key: group, batch }, COUNT_MOST);
  };
  const { data, error } = useCachedRead(`count ${asked}`, readMatching, 60000);
  const count = total ?? data?.jobs.length;
  if (count === undefined)
    return html`<${ConfirmPrompt} label="" ...${confirm}>${error?.message ?? "Counting…"}<//>`;
  const many = data?.next ? `at least ${formatCount(count)}` : formatCount(count);
  return html`
    <${ConfirmPrompt} label="${VERBS[what]} ${many}" ...${confirm}>
      ${orderWarningText(what, `${many} ${describeFilter(filter, count)}`)}
    <//>`;
}

/** @param {{filter: Filter, total: number | null, clear: () => void, restart: () => void}} $ */
function AllMatchingBar({ filter, total, clear, restart }) {
  const [result, setResult] = useState("");
  const [confirming, setConfirming] = useState(/** @type {Order | null} */ (null));
  const count = total ? ` ${formatCount(total)}` : "";
  /** @param {Order} what */
  const run = async (what) => {
    setResult(await orderAll(what, filter));
    restart();
  };
  /** @param {Order} what */
  const orderButton = (what) => {
    const label = `${VERBS[what]} all${count}`;
    if (what === "retry")
      return html`<${ActionButton} class="go" label=${label} run=${() => run(what)} />`;
    return html`
      <button aria-expanded=${confirming !== null} onClick=${() => setConfirming(what)}>
        ${label}…
      </button>`;
  };
  /** @param {Order} what */
  const confirmation = (what) => html`
    <${ConfirmOrderAll} filter=${filter} total=${total} what=${what} run=${() => run(what)}
      close=${() => setConfirming(null)} />`;
  const status = result || `All${count} ${describeFilter(filter)} selected`;
  return html`
    <div class="bar" role="region" aria-label="Selected jobs">
      <b class="tally" role="status">${status}</b>
      ${!result && ORDERS_BY_STATE[filter.state ?? ""].map(orderButton)}
      ${confirming && confirmation(confirming)}
      <button class="quiet" onClick=${clear}>Clear</button>
    </div>`;
}

/** @param {{jobs: Job[]}} $ */
function StateCounts({ jobs }) {
  const counts = /** @type {Map<string, number>} */ (new Map());
  for (const state of jobs.map(displayState)) counts.set(state, (counts.get(state) ?? 0) + 1);
  return [...counts].map(
    ([state, count]) => html`
      <span class="mid" data-state=${state}>
        ${formatCount(count)} ${state.replace("_", " ")}
      </span>`,
  );
}

/** @typedef {{what: Order, targets: Job[]}} SelectionOrder */

/** The actions for the selected jobs. Buttons are disabled instead of hidden, so that none moves. A
 * confirmation applies to the jobs that were selected when it opened.
 * @param {{jobs: Job[], clear: () => void, selectMatching: (() => void) | null,
 *          renew: (jobs: Job[]) => Promise<void>}} $ */
function SelectionBar({ jobs, clear, selectMatching, renew }) {
  const [result, setResult] = useState("");
  const [stale, setStale] = useState(false); // while their states are read again
  const [confirming, setConfirming] = useState(/** @type {SelectionOrder | null} */ (null));
  useEffect(() => {
    setResult("");
    setConfirming(null);
  }, [jobs.length]);

  /** @param {Order} what @param {Job[]} targets */
  const run = async (what, targets) => {
    setResult(await applyJobAction(what, idsOf(targets)));
    setStale(true);
    await renew(targets);
    setStale(false);
  };
  /** @param {Order} what @param {Job[]} targets */
  const orderButton = (what, targets) => html`
    <button class="order" disabled=${stale || !targets.length}
      aria-expanded=${confirming?.what === what} onClick=${() => setConfirming({ what, targets })}>
      ${VERBS[what]} ${formatCount(targets.length)}…
    </button>`;
  /** @param {SelectionOrder} order */
  const confirmation = ({ what, targets }) => html`
    <${ConfirmPrompt} key=${what} label="${VERBS[what]} ${formatCount(targets.length)}"
      run=${() => run(what, targets)} close=${() => setConfirming(null)}>
      ${orderWarningText(what, pluralize(targets.length, "job"))}
    <//>`;

  const failed = jobs.filter((job) => job.state === "parked" || displayState(job) === "retry");
  const parked = jobs.filter((job) => job.state === "parked");
  const open = jobs.filter((job) => OPEN.includes(job.state));
  return html`
    <div class="bar" role="region" aria-label="Selected jobs">
      <div class="tally">
        <b role="status">${result || `${formatCount(jobs.length)} selected`}</b>
        <${StateCounts} jobs=${jobs} />
      </div>
      ${selectMatching && html`<button onClick=${selectMatching}>Select all that match</button>`}
      <${ActionButton} class="go order" label="Retry ${formatCount(failed.length)}"
        off=${stale || !failed.length} run=${() => run("retry", failed)} />
      ${hasRole("operate") && [orderButton("cancel", open), orderButton("delete", parked)]}
      ${confirming && confirmation(confirming)}
      <${CopyButton} class="mid" label="Copy IDs" text=${idsOf(jobs).join("\n")} />
      <button class="quiet" onClick=${clear}>Clear</button>
    </div>`;
}

// ---- the page ----

/** Shows how far back the search has looked, and offers to continue or stop it.
 * @param {{filter: Filter, page: Jobs, looking: boolean, look: () => void, stop: () => void}} $ */
function SearchProgress({ filter, page, looking, look, stop }) {
  const isSearch = looking || page.jobs.length < 100 || needsJobScan(filter);
  const lookedTo = isSearch && page.looked_to;
  const lookLabel = lookedTo ? "Look further back" : "Show older";
  const lookButton = page.next && html`<button onClick=${look}>${lookLabel}</button>`;
  const caveat = store.session?.hides_values
    ? html`Args and results were skipped, since they may contain secrets (<code>hide</code>).`
    : html`Finished jobs may have lost their args (<code>retain-args</code>).`;
  const searchedAll = html`<small>All jobs were searched. ${caveat}</small>`;
  return html`
    <p>
      ${lookedTo && html`<small>Looked back to ${formatTime(lookedTo)}.</small> `}
      ${looking ? html`<button onClick=${stop}>Stop</button>` : lookButton}
      ${!page.next && filter.words.length > 0 && searchedAll}
    </p>`;
}

/** Offers a wider search and, if nothing was found, a corrected one.
 * @param {{filter: Filter, page: Jobs}} $ */
function SearchSuggestions({ filter, page }) {
  const typed = formatFilter(filter);
  const meant = page.jobs.length ? typed : formatCorrectedFilter(filter);
  const wider = formatWidenedFilter(filter);
  const partial = formatFilter({ ...filter, partial: true });
  const canWiden = wider !== typed && !/\s/.test(filter.group ?? "");
  /** @param {string} q @param {string} label */
  const link = (q, label) => html`<a href=${viewUrl("jobs", { q })}>${label}</a>`;
  return html`
    ${wantsWholeWords(filter) && html`<p>${link(partial, "Look inside longer words, too")}</p>`}
    ${canWiden && html`<p>${link(wider, "Look in args and errors, too")}</p>`}
    ${meant !== typed && html`<p>Did you mean ${link(meant, meant)}?</p>`}`;
}

/** @param {string} name of a batch, or a pattern that ends in "*" */
const batchUrl = (name) =>
  name.endsWith("*") ? viewUrl("batches", { q: name }) : viewUrl("batch", { name });

/** @param {{title: string, filter: Filter, newer: number, showNewer: () => void}} $ */
function ListHeading({ title, filter, newer, showNewer }) {
  const [creating, setCreating] = useState(false);
  const { queue, group, batch } = filter;
  const close = () => setCreating(false);
  const newJobButton = html`
    <button aria-expanded=${creating} onClick=${() => setCreating(!creating)}>New job…</button>`;
  return html`
    <${PageHeading} title=${title}>
      ${newer > 0 && html`<button onClick=${showNewer}>Show ${formatCount(newer)} newer</button>`}
      ${queue && html`<a href=${viewUrl("queue", { name: queue })}>Queue ${queue}</a>`}
      ${batch && html`<a href=${batchUrl(batch)}>Batch ${batch}</a>`}
      ${hasRole("submit") && newJobButton}
    <//>
    ${creating && html`<${NewJobForm} queue=${queue} group=${group} close=${close} />`}`;
}

/** @param {{q: string}} $ */
function JobList({ q }) {
  const { filter, error, shown, newer, showNewer, renew, restart, ...progress } = useSearch(q);
  const { data: queues } = useGet("queues");
  const [selected, setSelected] = useState(/** @type {Set<string>} */ (new Set()));
  const [allMatching, setAllMatching] = useState(false);
  if (!shown) return html`<${LoadingOrError} title="Jobs" error=${error} />`;

  const total = countInState(filter, filter.state, queues);
  const clear = () => {
    setSelected(new Set());
    setAllMatching(false);
  };
  const actionBar = () => {
    if (allMatching) {
      return html`
        <${AllMatchingBar} filter=${filter} total=${total} clear=${clear} restart=${restart} />`;
    }
    const chosen = shown.jobs.filter((job) => selected.has(job.id));
    if (!chosen.length) return null;
    const allShown = chosen.length === shown.jobs.length;
    const canExtend = allShown && shown.next && canOrderAll(filter, queues) && hasRole("operate");
    return html`
      <${SelectionBar} jobs=${chosen} clear=${clear} renew=${renew}
        selectMatching=${canExtend ? () => setAllMatching(true) : null} />`;
  };
  return html`
    <${ListHeading} title=${listTitle(filter, shown, total)} filter=${filter} newer=${newer.length}
      showNewer=${showNewer} />
    <${StateTabs} filter=${filter} queues=${queues} />
    <${JobTable} jobs=${shown.jobs} words=${filter.words} selected=${selected}
      setSelected=${setSelected} />
    <${SearchProgress} filter=${filter} page=${shown} ...${progress} />
    <${SearchSuggestions} filter=${filter} page=${shown} />
    ${actionBar()}`;
}

/** Each filter gets a new list, so that the results of one are never shown for another. */
export function JobsPage() {
  const q = currentRoute().params.get("q") ?? "";
  return html`<${JobList} key=${q} q=${q} />`;
}

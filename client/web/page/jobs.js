// The list of jobs, newest first. Its filter is in the URL. Rows never move: new jobs appear only
// when the user presses a button.

import { getNewestJobs, post } from "./api.js";
import { HighlightedText, JobDetailsCell } from "./details.js";
import { shownName } from "./envelope.js";
import { STATES, correctFilterKeys, formatFilter, formatWidenedFilter } from "./find.js";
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
import { parseTime, useSearch } from "./search.js";
import { hasRole, useCachedRead, useGet } from "./store.js";
import { brokerNow, formatCount, formatTime, ofMaxAttempts, pluralize } from "./text.js";
import { useEffect, useState } from "./vendor/hooks.js";
import { displayState, formatWaitDeadline, stepWaitState } from "./waits.js";

const OPEN = ["scheduled", "ready", "running"];
const COUNTED = ["parked", "failing", "running", "ready", "blocked", "scheduled"];
const COUNT_MOST = 10000; // jobs read at most to count those that an order will change

// ---- words ----

/** Whether the filter has words or times, so that the broker must examine jobs one by one.
 * @param {import("./find.js").Filter} filter */
const needsJobScan = ({ words, since, until, ended }) =>
  words.length > 0 || Boolean(since ?? until ?? ended);

/** Formats a time filter, such as "since 13:00".
 * @param {string} word @param {string | undefined} time */
const describeTimeFilter = (word, time) =>
  time && `${word} ${/^[a-z]+$/.test(time) ? time : formatTime(parseTime(time) ?? "", true)}`;

/** Describes a filter in words, such as "parked email.send jobs in mail since yesterday".
 * @param {import("./find.js").Filter} filter */
const describeFilter = (
  { state, kind, queue, group, batch, words, since, until, ended },
  one = false,
) =>
  [
    state,
    kind,
    one ? "job" : "jobs",
    group && `of group ${escapeControls(group)}`,
    batch && `of batch ${batch}`,
    queue && `in ${queue}`,
    words.length && `with ${words.join(" and ")}`,
    describeTimeFilter("since", since),
    describeTimeFilter("ended since", ended),
    describeTimeFilter("until", until),
  ]
    .filter(Boolean)
    .join(" ");

/** @param {import("./find.js").Filter} filter @param {Jobs} page @param {number | null} all */
function listTitle(filter, page, all) {
  const number = page.jobs.filter(
    (job) =>
      !filter.state ||
      filter.state === "failed" ||
      (filter.state === "failing" && job.failures && OPEN.includes(job.state)) ||
      (job.blocked ? "blocked" : job.state) === filter.state,
  ).length;
  if (!number)
    return page.next ? `No ${describeFilter(filter)} so far` : `No ${describeFilter(filter)}`;
  if (!page.next) return `${formatCount(number)} ${describeFilter(filter, number === 1)}`;
  const of = all && all > number ? ` of ${formatCount(all)}` : "";
  return `The newest ${formatCount(number)}${of} ${describeFilter(filter)}`;
}

/** Returns how many of the filter's jobs are in a state, from the counts of the queues. Returns
 * null if those cannot tell.
 * @param {import("./find.js").Filter} filter @param {string | undefined} state
 * @param {Queue[] | null} queues */
const countInState = (filter, state, queues) =>
  !queues ||
  filter.kind ||
  filter.group ||
  filter.batch ||
  needsJobScan(filter) ||
  !state ||
  !COUNTED.includes(state)
    ? null
    : queues
        .filter((one) => !filter.queue || one.queue === filter.queue)
        .reduce((all, one) => all + (one[/** @type {"blocked"} */ (state)] ?? 0), 0);

/** Returns for how long a job has been in its state or, if it has completed, how long it ran.
 * @param {Job} job */
function msInState(job) {
  const since = {
    running: job.started_at,
    ready: job.run_at ?? job.created_at,
    parked: job.finished_at,
  }[/** @type {string} */ (job.state)];
  if (since) return brokerNow() - Date.parse(since);
  if (job.state !== "completed" || !job.started_at || !job.finished_at) return undefined;
  return Date.parse(job.finished_at) - Date.parse(job.started_at);
}

// ---- the list ----

/** @param {{job: Job, words: string[], selected: boolean, select: (id: string) => void}} $ */
function JobRow({ job, words, selected, select }) {
  const state = displayState(job),
    ms = msInState(job);
  return html`<tr>
        <td><input type="checkbox" aria-label="Select ${job.id}" checked=${selected}
            onChange=${() => select(job.id)} /></td>
        <td data-state=${state}>${job.stopping ? "stopping" : state.replace("_", " ")}${
          ["scheduled", "retry"].includes(state) &&
          job.run_at &&
          html`${" "}
                <small>${formatTime(job.run_at, true)}</small>`
        }${stepWaitState(job) && html` <small>${formatWaitDeadline(job)}</small>`}</td>
        ${
          ms === undefined
            ? html`<td class="n mid"></td>`
            : html`<${DurationCell}
            class="mid" ms=${ms} />`
        }
        <td><a href=${viewUrl("job", { id: job.id })}><${HighlightedText} text=${shownName(job)}
            words=${words} /></a></td>
        <${JobDetailsCell} job=${job} words=${words} />
        <td class="mid"><a href=${viewUrl("queue", { name: job.queue })}>${job.queue}</a></td>
        <td class="n wide">${job.failures > 0 && `${job.failures}${ofMaxAttempts(job)}`}</td>
        <td class="n">${formatTime(job.created_at)}</td>
        <td class="wide"><code>${job.id}</code></td></tr>`;
}

/** Links that filter by state, each with its number of jobs if that is known.
 * @param {{filter: import("./find.js").Filter, queues: Queue[] | null}} $ */
function StateTabs({ filter, queues }) {
  const number = (/** @type {string} */ state) => {
    const all = countInState(filter, state, queues);
    return all === null ? "" : `${formatCount(all)} `;
  };
  const to = (/** @type {string | undefined} */ state) =>
    viewUrl("jobs", { q: formatFilter({ ...filter, state }) });
  const absent = [
    !queues?.some((one) => one.blocked) && "blocked",
    queues?.some((one) => one.failing === undefined) && "failing",
  ]; // with an older broker
  const states = STATES.filter((state) => filter.state === state || !absent.includes(state));
  return html`<nav aria-label="States">
        <a href=${to(undefined)} aria-current=${filter.state ? undefined : "true"}>all</a>${" "}
        ${states.map(
          (state) => html`<a href=${to(state)} data-state=${state}
            aria-current=${filter.state === state ? "true" : undefined}>
                ${number(state)}${state}</a> `,
        )}</nav>`;
}

/** The orders that can apply to all matching jobs in a state, also to those that are not shown.
 * @type {Record<string, ["retry" | "cancel" | "delete", string][]>} */
const ORDERS_BY_STATE = {
  parked: [
    ["retry", "Retry"],
    ["delete", "Delete"],
  ],
  ready: [["cancel", "Cancel"]],
  running: [["cancel", "Cancel"]],
  scheduled: [["cancel", "Cancel"]],
};

/** Whether an order by filter would affect exactly the jobs of this list. Cancelling scheduled jobs
 * also cancels blocked ones, so there must be none.
 * @param {import("./find.js").Filter} filter @param {Queue[] | null} queues */
const canOrderAll = (filter, queues) =>
  !needsJobScan(filter) &&
  (filter.state ?? "") in ORDERS_BY_STATE &&
  (filter.state !== "scheduled" ||
    countInState({ queue: filter.queue, words: [] }, "blocked", queues) === 0);

/** @typedef {"retry" | "cancel" | "delete"} Order */

/** Asks to confirm an order for all matching jobs. It counts them itself if the filter has a kind,
 * group or batch, by which queues do not count.
 * @param {{filter: import("./find.js").Filter, all: number | null, what: Order, verb: string,
 *          run: () => Promise<void>, close: () => void}} $ */
function ConfirmOrderAll({ filter, all, what, verb, ...confirm }) {
  const { state, kind, queue, group, batch } = filter,
    [asked] = useState(brokerNow);
  const { data, error } = useCachedRead(
    `count ${asked}`,
    async () =>
      all === null
        ? getNewestJobs({ state, kind, queue, group_key: group, batch }, COUNT_MOST)
        : null,
    60000,
  );
  const number = all ?? data?.jobs.length;
  if (number === undefined)
    return html`<${ConfirmPrompt} label="" ...${confirm}>${error?.message ?? "Counting…"}<//>`;
  const many = `${data?.next ? "at least " : ""}${formatCount(number)}`;
  return html`<${ConfirmPrompt} label="${verb} ${many}" ...${confirm}>${orderWarningText(
    what,
    `${many} ${describeFilter(filter, number === 1)}`,
  )}<//>`;
}

/** @param {{filter: import("./find.js").Filter, all: number | null, clear: () => void,
 *          restart: () => void}} $ */
function AllMatchingBar({ filter, all, clear, restart }) {
  const { state = "", kind, queue, group, batch } = filter,
    [result, setResult] = useState("");
  const [dialog, setDialog] = useState(/** @type {{what: Order, verb: string} | null} */ (null));
  const run = (/** @type {Order} */ what) => async () => {
    const done = DONE[what],
      answer = await post(`jobs/${what}`, {
        kind,
        queue,
        all: kind || queue ? null : true,
        state: what === "delete" ? null : state,
        group_key: group,
        batch,
      });
    setResult(`${formatCount(answer[done])} ${done}`);
    restart();
  };
  const number = all ? `all ${formatCount(all)}` : "all";
  return html`<div class="bar" role="region" aria-label="Selected jobs">
        <b class="tally" role="status">${
          result || `A${number.slice(1)} ${describeFilter(filter)} selected`
        }</b>
        ${
          !result &&
          ORDERS_BY_STATE[state].map(([what, verb]) =>
            what === "retry"
              ? html`<${ActionButton} class="go" label="${verb} ${number}" run=${run(what)} />`
              : html`<button aria-expanded=${dialog !== null}
                onClick=${() => setDialog({ what, verb })}>${verb} ${number}…</button>`,
          )
        }
        ${
          dialog &&
          html`<${ConfirmOrderAll} filter=${filter} all=${all} ...${dialog}
            run=${run(dialog.what)} close=${() => setDialog(null)} />`
        }
        <button class="quiet" onClick=${clear}>Clear</button></div>`;
}

/** The actions for the selected jobs. Buttons are disabled instead of hidden, so that none moves. A
 * confirmation applies to the jobs that were selected when it opened.
 * @param {{jobs: Job[], clear: () => void, whole: (() => void) | null,
 *          renew: (jobs: Job[]) => Promise<void>}} $ */
function SelectionBar({ jobs, clear, whole, renew }) {
  const failed = jobs.filter((job) => job.state === "parked" || displayState(job) === "retry");
  const parked = jobs.filter((job) => job.state === "parked");
  const open = jobs.filter((job) => OPEN.includes(job.state));
  const ids = (/** @type {Job[]} */ some) => some.map((job) => job.id);
  const [result, setResult] = useState("");
  const [known, setKnown] = useState(true); // whether their states are up to date
  const [dialog, setDialog] = useState(/** @type {[Order, string, Job[]] | null} */ (null));
  const run = (/** @type {Order} */ what, /** @type {Job[]} */ some) => async () => {
    setResult(await applyJobAction(what, ids(some)));
    setKnown(false);
    await renew(some);
    setKnown(true);
  };
  useEffect(() => {
    setResult("");
    setDialog(null);
  }, [jobs.length]);
  const states = new Map(jobs.map((job) => [displayState(job), 0]));
  for (const job of jobs) states.set(displayState(job), (states.get(displayState(job)) ?? 0) + 1);
  const irreversible = /** @type {[Order, string, Job[]][]} */ ([
    ["cancel", "Cancel", open],
    ["delete", "Delete", parked],
  ]);
  return html`<div class="bar" role="region" aria-label="Selected jobs">
        <div class="tally"><b role="status">${result || `${formatCount(jobs.length)} selected`}</b>
            ${[...states].map(
              ([state, number]) =>
                html`<span class="mid" data-state=${state}>${formatCount(
                  number,
                )} ${state.replace("_", " ")}</span>`,
            )}</div>
        ${whole && html`<button onClick=${whole}>Select all that match</button>`}
        <${ActionButton} class="go order" label="Retry ${formatCount(failed.length)}"
            off=${!known || !failed.length} run=${run("retry", failed)} />
        ${
          hasRole("operate") &&
          irreversible.map(
            ([what, verb, some]) => html`<button class="order"
            disabled=${!known || !some.length} aria-expanded=${dialog?.[0] === what}
            onClick=${() => setDialog([what, verb, some])}>${verb} ${formatCount(
              some.length,
            )}…</button>`,
          )
        }
        ${
          dialog &&
          html`<${ConfirmPrompt} key=${dialog[0]}
            label="${dialog[1]} ${formatCount(dialog[2].length)}"
            run=${run(dialog[0], dialog[2])} close=${() => setDialog(null)}>${orderWarningText(
              dialog[0],
              pluralize(dialog[2].length, "job"),
            )}<//>`
        }
        <${CopyButton} class="mid" label="Copy IDs" text=${ids(jobs).join("\n")} />
        <button class="quiet" onClick=${clear}>Clear</button></div>`;
}

/** Shows how far back the search has looked, and offers to go on, stop, or change the search.
 * @param {{filter: import("./find.js").Filter, page: Jobs, looking: boolean, look: () => void,
 *          stop: () => void}} $ */
function SearchFooter({ filter, page, looking, look, stop }) {
  const typed = formatFilter(filter),
    meant = page.jobs.length ? typed : correctFilterKeys(typed);
  const wider = formatWidenedFilter(filter);
  const far = page.looked_to && (looking || page.jobs.length < 100 || needsJobScan(filter));
  return html`<p>${far && html`<small>Looked back to ${formatTime(page.looked_to ?? "")}.</small> `}
        ${
          looking
            ? html`<button onClick=${stop}>Stop</button>`
            : page.next &&
              html`<button onClick=${look}>${far ? "Look further back" : "Show older"}</button>`
        }
        ${
          !page.next &&
          filter.words.length > 0 &&
          html`<small>All jobs were searched. Finished
            jobs may have lost their args (<code>retain-args</code>).</small>`
        }</p>
        ${
          wider !== typed &&
          !/\s/.test(filter.group ?? "") &&
          html`<p><a
            href=${viewUrl("jobs", { q: wider })}>Look in args and errors, too</a></p>`
        }
        ${
          meant !== typed &&
          html`<p>Did you mean${" "}
            <a href=${viewUrl("jobs", { q: meant })}>${meant}</a>?</p>`
        }`;
}

/** @param {{q: string}} $ */
function JobList({ q }) {
  const { filter, error, shown, newer, looking, ...search } = useSearch(q);
  const [selected, setSelected] = useState(/** @type {Set<string>} */ (new Set()));
  const { data: queues } = useGet("queues");
  const [dialog, setDialog] = useState(false);
  const [whole, setWhole] = useState(false);
  const clear = () => {
    setSelected(new Set());
    setWhole(false);
  };
  if (!shown) return html`<${LoadingOrError} title="Jobs" error=${error} />`;
  const select = (/** @type {string} */ id) => {
    const next = new Set(selected);
    if (!next.delete(id)) next.add(id);
    setSelected(next);
  };
  const chosen = shown.jobs.filter((job) => selected.has(job.id));
  const all = chosen.length > 0 && chosen.length === shown.jobs.length;
  const more = all && shown.next && canOrderAll(filter, queues) && hasRole("operate");
  const selectAll = () => setSelected(new Set(all ? [] : shown.jobs.map((job) => job.id)));
  const total = countInState(filter, filter.state, queues);
  return html`<${PageHeading} title=${listTitle(filter, shown, total)}>
        ${
          newer.length > 0 &&
          html`<button onClick=${search.showNewer}>
                Show ${formatCount(newer.length)} newer</button>`
        }
        ${
          filter.queue &&
          html`<a href=${viewUrl("queue", { name: filter.queue })}>Queue ${filter.queue}</a>`
        }
        ${
          filter.batch &&
          html`<a href=${
            filter.batch.endsWith("*")
              ? viewUrl("batches", { q: filter.batch })
              : viewUrl("batch", { name: filter.batch })
          }>Batch ${filter.batch}</a>`
        }
        ${
          hasRole("submit") &&
          html`<button
            aria-expanded=${dialog} onClick=${() => setDialog(!dialog)}>
            New job…</button>`
        }<//>
        ${
          dialog &&
          html`<${NewJobForm} queue=${filter.queue} group=${filter.group}
            close=${() => setDialog(false)} />`
        }
        <${StateTabs} filter=${filter} queues=${queues} />
        ${
          shown.jobs.length > 0 &&
          html`<table class="stack">
            <thead><tr>
                <th class="pick"><input type="checkbox" aria-label="Select all" checked=${all}
                    onChange=${selectAll} /> <small class="narrow">Select all</small></th>
                <th>State</th><th class="n mid">For <small></small></th><th>Kind</th>
                <th>Details</th>
                <th class="mid">Queue</th><th class="n wide">Failures</th>
                <th class="n">Submitted</th>
                <th class="wide">ID</th></tr></thead>
            <tbody>${shown.jobs.map(
              (job) =>
                html`<${JobRow} key=${job.id} job=${job} words=${filter.words}
                selected=${selected.has(job.id)} select=${select} />`,
            )}</tbody></table>`
        }
        <${SearchFooter} filter=${filter} page=${shown} looking=${looking} ...${search} />
        ${
          whole
            ? html`<${AllMatchingBar} filter=${filter} clear=${clear} restart=${search.restart}
                all=${total} />`
            : chosen.length > 0 &&
              html`<${SelectionBar} jobs=${chosen} clear=${clear}
                renew=${search.renew} whole=${more ? () => setWhole(true) : null} />`
        }`;
}

/** Each filter gets a new list, so that the results of one are never shown for another. */
export function JobsPage() {
  const q = currentRoute().params.get("q") ?? "";
  return html`<${JobList} key=${q} q=${q} />`;
}

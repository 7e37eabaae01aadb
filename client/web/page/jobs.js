// Jobs, the newest first. The filter is in the address, and rows never move: what is new waits
// behind a button.

import { newest, post } from "./api.js";
import { Details, Marked } from "./details.js";
import { corrected, STATES, widened, write } from "./find.js";
import { NewJob } from "./new.js";
import { DONE, order } from "./orders.js";
import { Act, Confirm, Copy, Head, html, Took, visible, Waiting, warning } from "./parts.js";
import { link, route } from "./router.js";
import { timeOf, useSearch } from "./search.js";
import { may, useGet, useRead } from "./store.js";
import { count, counted, now, when } from "./text.js";
import { useEffect, useState } from "./vendor/hooks.js";
import { stateAtStep, stateOf, untilText } from "./waits.js";

const OPEN = ["scheduled", "ready", "running"];
const COUNTED = ["parked", "failing", "running", "ready", "blocked", "scheduled"];
const COUNT_MOST = 10000;  // jobs that are read to tell how many an order will touch

// ---- words ----

/** Whether jobs are looked for one by one. @param {import("./find.js").Filter} filter */
const isSought = ({ words, since, until, ended }) =>
    words.length > 0 || Boolean(since ?? until ?? ended);

/** "since 13:00" @param {string} word @param {string | undefined} time */
const at = (word, time) => time && `${word} ${
    /^[a-z]+$/.test(time) ? time : when(timeOf(time) ?? "", true)}`;

/** "parked email.send jobs in mail since yesterday" @param {import("./find.js").Filter} filter */
const named = ({ state, kind, queue, group, batch, words, since, until, ended }, one = false) => [
    state, kind, one ? "job" : "jobs", group && `of group ${visible(group)}`,
    batch && `of batch ${batch}`, queue && `in ${queue}`,
    words.length && `with ${words.join(" and ")}`, at("since", since),
    at("ended since", ended), at("until", until)].filter(Boolean).join(" ");

/** @param {import("./find.js").Filter} filter @param {Jobs} page @param {number | null} all */
function title(filter, page, all) {
    const number = page.jobs.filter(job => !filter.state || filter.state === "failed" ||
        (filter.state === "failing" && job.failures && OPEN.includes(job.state)) ||
        (job.blocked ? "blocked" : job.state) === filter.state).length;
    if (!number) return page.next ? `No ${named(filter)} so far` : `No ${named(filter)}`;
    if (!page.next) return `${count(number)} ${named(filter, number === 1)}`;
    const of = all && all > number ? ` of ${count(all)}` : "";
    return `The newest ${count(number)}${of} ${named(filter)}`;
}

/** How many are in a state now, as far as queues tell that.
 * @param {import("./find.js").Filter} filter @param {string | undefined} state
 * @param {Queue[] | null} queues */
const total = (filter, state, queues) => !queues || filter.kind || filter.group ||
    filter.batch || isSought(filter) || !state || !COUNTED.includes(state) ? null : queues
    .filter(one => !filter.queue || one.queue === filter.queue)
    .reduce((all, one) => all + (one[/** @type {"blocked"} */ (state)] ?? 0), 0);

/** Since when it is in its state, or how long it ran. @param {Job} job */
function lasted(job) {
    const since = { running: job.started_at, ready: job.run_at ?? job.created_at,
        parked: job.finished_at }[/** @type {string} */ (job.state)];
    if (since) return now() - Date.parse(since);
    if (job.state !== "completed" || !job.started_at || !job.finished_at) return undefined;
    return Date.parse(job.finished_at) - Date.parse(job.started_at);
}

// ---- the list ----

/** @param {{job: Job, words: string[], selected: boolean, select: (id: string) => void}} $ */
function Row({ job, words, selected, select }) {
    const state = stateOf(job), ms = lasted(job);
    return html`<tr>
        <td><input type="checkbox" aria-label="Select ${job.id}" checked=${selected}
            onChange=${() => select(job.id)} /></td>
        <td data-state=${state}>${job.stopping ? "stopping" : state.replace("_", " ")}${
            ["scheduled", "retry"].includes(state) && job.run_at && html`${" "}
                <small>${when(job.run_at, true)}</small>`}${
            stateAtStep(job) && html` <small>${untilText(job)}</small>`}</td>
        ${ms === undefined ? html`<td class="n mid"></td>` : html`<${Took} class="mid" ms=${ms} />`}
        <td><a href=${link("job", { id: job.id })}><${Marked} text=${job.kind}
            words=${words} /></a></td>
        <${Details} job=${job} words=${words} />
        <td class="mid"><a href=${link("queue", { name: job.queue })}>${job.queue}</a></td>
        <td class="n wide">${job.failures > 0 && `${job.failures} of ${job.max_attempts}`}</td>
        <td class="n">${when(job.created_at)}</td>
        <td class="wide"><code>${job.id}</code></td></tr>`;
}

/** Each state with its number, if that is known.
 * @param {{filter: import("./find.js").Filter, queues: Queue[] | null}} $ */
function States({ filter, queues }) {
    const number = (/** @type {string} */ state) => {
        const all = total(filter, state, queues);
        return all === null ? "" : `${count(all)} `;
    };
    const to = (/** @type {string | undefined} */ state) =>
        link("jobs", { q: write({ ...filter, state }) });
    const absent = [!queues?.some(one => one.blocked) && "blocked",
        queues?.some(one => one.failing === undefined) && "failing"];  // with an older broker
    const states = STATES.filter(state => filter.state === state || !absent.includes(state));
    return html`<nav aria-label="States">
        <a href=${to(undefined)} aria-current=${filter.state ? undefined : "true"}>all</a>${" "}
        ${states.map(state => html`<a href=${to(state)} data-state=${state}
            aria-current=${filter.state === state ? "true" : undefined}>
                ${number(state)}${state}</a> `)}</nav>`;
}

/** What can be done with all that match, also with those that are not shown.
 * @type {Record<string, ["retry" | "cancel" | "delete", string][]>} */
const WHOLE = { parked: [["retry", "Retry"], ["delete", "Delete"]],
    ready: [["cancel", "Cancel"]], running: [["cancel", "Cancel"]],
    scheduled: [["cancel", "Cancel"]] };

/** Whether an order can name exactly the jobs of the list: cancelling takes blocked jobs for
 * scheduled ones.
 * @param {import("./find.js").Filter} filter @param {Queue[] | null} queues */
const isWhole = (filter, queues) => !isSought(filter) && (filter.state ?? "") in WHOLE &&
    (filter.state !== "scheduled" ||
        total({ queue: filter.queue, words: [] }, "blocked", queues) === 0);

/** @typedef {"retry" | "cancel" | "delete"} Order */

/** Queues do not count by kind, group or batch; then the jobs are counted here.
 * @param {{filter: import("./find.js").Filter, all: number | null, what: Order, verb: string,
 *          run: () => Promise<void>, close: () => void}} $ */
function ConfirmWhole({ filter, all, what, verb, ...confirm }) {
    const { state, kind, queue, group, batch } = filter, [asked] = useState(now);
    const { data, error } = useRead(`count ${asked}`, async () => all === null
        ? newest({ state, kind, queue, group_key: group, batch }, COUNT_MOST) : null, 60000);
    const number = all ?? data?.jobs.length;
    if (number === undefined)
        return html`<${Confirm} label="" ...${confirm}>${error?.message ?? "Counting…"}<//>`;
    const many = `${data?.next ? "at least " : ""}${count(number)}`;
    return html`<${Confirm} label="${verb} ${many}" ...${confirm}>${
        warning(what, `${many} ${named(filter, number === 1)}`)}<//>`;
}

/** @param {{filter: import("./find.js").Filter, all: number | null, clear: () => void,
 *          restart: () => void}} $ */
function Whole({ filter, all, clear, restart }) {
    const { state = "", kind, queue, group, batch } = filter, [told, setTold] = useState("");
    const [asks, setAsks] = useState(/** @type {{what: Order, verb: string} | null} */ (null));
    const run = (/** @type {Order} */ what) => async () => {
        const done = DONE[what], answer = await post(`jobs/${what}`, { kind, queue,
            all: kind || queue ? null : true, state: what === "delete" ? null : state,
            group_key: group, batch });
        setTold(`${count(answer[done])} ${done}`);
        restart();
    };
    const number = all ? `all ${count(all)}` : "all";
    return html`<div class="bar" role="region" aria-label="Selected jobs">
        <b class="tally" role="status">${
            told || `A${number.slice(1)} ${named(filter)} selected`}</b>
        ${!told && WHOLE[state].map(([what, verb]) => what === "retry"
            ? html`<${Act} class="go" label="${verb} ${number}" run=${run(what)} />`
            : html`<button aria-expanded=${asks !== null}
                onClick=${() => setAsks({ what, verb })}>${verb} ${number}…</button>`)}
        ${asks && html`<${ConfirmWhole} filter=${filter} all=${all} ...${asks}
            run=${run(asks.what)} close=${() => setAsks(null)} />`}
        <button class="quiet" onClick=${clear}>Clear</button></div>`;
}

/** Each button has its place, also while it has nothing to do. A question is about the jobs that
 * it has counted.
 * @param {{jobs: Job[], clear: () => void, whole: (() => void) | null,
 *          renew: (jobs: Job[]) => Promise<void>}} $ */
function Selected({ jobs, clear, whole, renew }) {
    const failed = jobs.filter(job => job.state === "parked" || stateOf(job) === "retry");
    const parked = jobs.filter(job => job.state === "parked");
    const open = jobs.filter(job => OPEN.includes(job.state));
    const ids = (/** @type {Job[]} */ some) => some.map(job => job.id);
    const [told, setTold] = useState("");
    const [known, setKnown] = useState(true);  // what can be done with them now
    const [asks, setAsks] = useState(/** @type {[Order, string, Job[]] | null} */ (null));
    const run = (/** @type {Order} */ what, /** @type {Job[]} */ some) => async () => {
        setTold(await order(what, ids(some)));
        setKnown(false);
        await renew(some);
        setKnown(true);
    };
    useEffect(() => { setTold(""); setAsks(null); }, [jobs.length]);
    const states = new Map(jobs.map(job => [stateOf(job), 0]));
    for (const job of jobs) states.set(stateOf(job), (states.get(stateOf(job)) ?? 0) + 1);
    const grave = /** @type {[Order, string, Job[]][]} */ ([
        ["cancel", "Cancel", open], ["delete", "Delete", parked]]);
    return html`<div class="bar" role="region" aria-label="Selected jobs">
        <div class="tally"><b role="status">${told || `${count(jobs.length)} selected`}</b>
            ${[...states].map(([state, number]) => html`<span class="mid" data-state=${state}>${
                count(number)} ${state.replace("_", " ")}</span>`)}</div>
        ${whole && html`<button onClick=${whole}>Select all that match</button>`}
        <${Act} class="go order" label="Retry ${count(failed.length)}"
            off=${!known || !failed.length} run=${run("retry", failed)} />
        ${may("operate") && grave.map(([what, verb, some]) => html`<button class="order"
            disabled=${!known || !some.length} aria-expanded=${asks?.[0] === what}
            onClick=${() => setAsks([what, verb, some])}>${verb} ${count(some.length)}…</button>`)}
        ${asks && html`<${Confirm} key=${asks[0]} label="${asks[1]} ${count(asks[2].length)}"
            run=${run(asks[0], asks[2])} close=${() => setAsks(null)}>${
            warning(asks[0], counted(asks[2].length, "job"))}<//>`}
        <${Copy} class="mid" label="Copy IDs" text=${ids(jobs).join("\n")} />
        <button class="quiet" onClick=${clear}>Clear</button></div>`;
}

/** How far was looked, and the way on.
 * @param {{filter: import("./find.js").Filter, page: Jobs, looking: boolean, look: () => void,
 *          stop: () => void}} $ */
function Back({ filter, page, looking, look, stop }) {
    const typed = write(filter), meant = page.jobs.length ? typed : corrected(typed);
    const wider = widened(filter);
    const far = page.looked_to && (looking || page.jobs.length < 100 || isSought(filter));
    return html`<p>${far && html`<small>Looked back to ${when(page.looked_to ?? "")}.</small> `}
        ${looking ? html`<button onClick=${stop}>Stop</button>` : page.next &&
            html`<button onClick=${look}>${far ? "Look further back" : "Show older"}</button>`}
        ${!page.next && filter.words.length > 0 && html`<small>All jobs were searched. Finished
            jobs may have lost their args (<code>retain-args</code>).</small>`}</p>
        ${wider !== typed && !/\s/.test(filter.group ?? "") && html`<p><a
            href=${link("jobs", { q: wider })}>Look in args and errors, too</a></p>`}
        ${meant !== typed && html`<p>Did you mean${" "}
            <a href=${link("jobs", { q: meant })}>${meant}</a>?</p>`}`;
}

/** @param {{q: string}} $ */
function List({ q }) {
    const { filter, error, shown, newer, looking, ...search } = useSearch(q);
    const [selected, setSelected] = useState(/** @type {Set<string>} */ (new Set()));
    const { data: queues } = useGet("queues");
    const [asks, setAsks] = useState(false);
    const [whole, setWhole] = useState(false);
    const clear = () => { setSelected(new Set()); setWhole(false); };
    if (!shown) return html`<${Waiting} title="Jobs" error=${error} />`;
    const select = (/** @type {string} */ id) => {
        const next = new Set(selected);
        if (!next.delete(id)) next.add(id);
        setSelected(next);
    };
    const chosen = shown.jobs.filter(job => selected.has(job.id));
    const all = chosen.length > 0 && chosen.length === shown.jobs.length;
    const more = all && shown.next && isWhole(filter, queues) && may("operate");
    const selectAll = () => setSelected(new Set(all ? [] : shown.jobs.map(job => job.id)));
    return html`<${Head} title=${title(filter, shown, total(filter, filter.state, queues))}>
        ${newer.length > 0 &&
            html`<button onClick=${search.showNewer}>
                Show ${count(newer.length)} newer</button>`}
        ${filter.queue && html`<a href=${link("queue", { name: filter.queue })}>Queue ${
            filter.queue}</a>`}
        ${filter.batch && html`<a href=${filter.batch.endsWith("*")
            ? link("batches", { q: filter.batch }) : link("batch", { name: filter.batch })}>Batch ${
            filter.batch}</a>`}
        ${may("submit") && html`<button aria-expanded=${asks} onClick=${() => setAsks(!asks)}>
            New job…</button>`}<//>
        ${asks && html`<${NewJob} queue=${filter.queue} group=${filter.group}
            close=${() => setAsks(false)} />`}
        <${States} filter=${filter} queues=${queues} />
        ${shown.jobs.length > 0 && html`<table class="stack">
            <thead><tr>
                <th class="pick"><input type="checkbox" aria-label="Select all" checked=${all}
                    onChange=${selectAll} /> <small class="narrow">Select all</small></th>
                <th>State</th><th class="n mid">For <small></small></th><th>Kind</th>
                <th>Details</th>
                <th class="mid">Queue</th><th class="n wide">Failures</th>
                <th class="n">Submitted</th>
                <th class="wide">ID</th></tr></thead>
            <tbody>${shown.jobs.map(job =>
                html`<${Row} key=${job.id} job=${job} words=${filter.words}
                selected=${selected.has(job.id)} select=${select} />`)}</tbody></table>`}
        <${Back} filter=${filter} page=${shown} looking=${looking} ...${search} />
        ${whole ? html`<${Whole} filter=${filter} clear=${clear} restart=${search.restart}
                all=${total(filter, filter.state, queues)} />`
            : chosen.length > 0 && html`<${Selected} jobs=${chosen} clear=${clear}
                renew=${search.renew} whole=${more ? () => setWhole(true) : null} />`}`;
}

/** Each filter has a list of its own: what was found by one is never shown as another's. */
export function Jobs() {
    const q = route().params.get("q") ?? "";
    return html`<${List} key=${q} q=${q} />`;
}

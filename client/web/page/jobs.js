// Jobs, the newest first. The filter is in the address, and rows never move: what is new waits
// behind a button.

import { post } from "./api.js";
import { corrected, STATES, write } from "./find.js";
import { NewJob } from "./new.js";
import { DONE, order } from "./orders.js";
import { Act, brief, Copy, Head, html, Took, visible, Waiting } from "./parts.js";
import { link, route } from "./router.js";
import { timeOf, useSearch } from "./search.js";
import { may, useGet } from "./store.js";
import { count, howFar, now, when } from "./text.js";
import { useEffect, useState } from "./vendor/hooks.js";
import { stateOf } from "./waits.js";

const COUNTED = ["parked", "running", "ready", "blocked", "scheduled"];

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
    const number = page.jobs.filter(job =>
        !filter.state || (job.blocked ? "blocked" : job.state) === filter.state).length;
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

/** @param {{text: string, words: string[]}} $ */
function Marked({ text, words }) {
    const at = words.map(word => text.toLowerCase().indexOf(word)).find(place => place >= 0) ?? -1;
    const word = words.find(one => text.toLowerCase().startsWith(one, at)) ?? "";
    if (at < 0 || !word) return text;
    const begin = Math.max(0, at - 60);
    return html`${begin ? "…" : ""}${text.slice(begin, at)}<mark>${
        text.slice(at, at + word.length)}</mark>${text.slice(at + word.length)}`;
}

/** What is to be known of it at a glance. @param {{job: Job, words: string[]}} $ */
function What({ job, words }) {
    const wrong = job.state !== "completed" && job.error;
    const text = wrong ? brief(`${wrong.code}: ${wrong.message ?? ""}`)
        : [brief(job.args), howFar(job.state === "running" ? job.progress : null),
            brief(job.result)]
            .filter(Boolean).join(": ");
    const hidden = words.length > 0 && !words.some(word => text.toLowerCase().includes(word));
    const marked = html`<${Marked} words=${words} text=${hidden ? visible(
        JSON.stringify([job.args, job.result, job.meta, job.error])) : text} />`;
    return html`<td class="cut fill">${wrong ? marked : html`<small>${marked}</small>`}</td>`;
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
                <small>${when(job.run_at, true)}</small>`}</td>
        ${ms === undefined ? html`<td class="n mid"></td>` : html`<${Took} class="mid" ms=${ms} />`}
        <td><a href=${link("job", { id: job.id })}>${job.kind}</a></td>
        <${What} job=${job} words=${words} />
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
    const states = STATES.filter(state => state !== "blocked" || filter.state === state ||
        queues?.some(one => one.blocked));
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

/** @param {{filter: import("./find.js").Filter, all: number | null, clear: () => void,
 *          restart: () => void}} $ */
function Whole({ filter, all, clear, restart }) {
    const { state = "", kind, queue, group, batch } = filter, [told, setTold] = useState("");
    const run = (/** @type {"retry" | "cancel" | "delete"} */ what) => async () => {
        const done = DONE[what], answer = await post(`jobs/${what}`, { kind, queue,
            all: kind || queue ? null : true, state: what === "delete" ? null : state,
            group_key: group, batch });
        setTold(`${count(answer[done])} ${done}`);
        restart();
    };
    const number = all ? `all ${count(all)}` : "all";
    return html`<div class="bar" role="region" aria-label="Selected jobs">
        <b role="status">${told || `A${number.slice(1)} ${named(filter)} selected`}</b>
        ${!told && WHOLE[state].map(([what, label], i) => html`<${Act} key=${what}
            class=${i ? "" : "go"} label="${label} ${number}" run=${run(what)} />`)}
        <button class="quiet" onClick=${clear}>Clear</button></div>`;
}

/** @param {{jobs: Job[], clear: () => void, whole: (() => void) | null,
 *          renew: (jobs: Job[]) => Promise<void>}} $ */
function Selected({ jobs, clear, whole, renew }) {
    const failed = jobs.filter(job => job.state === "parked" || stateOf(job) === "retry");
    const parked = jobs.filter(job => job.state === "parked");
    const open = jobs.filter(job => ["scheduled", "ready", "running"].includes(job.state));
    const ids = (/** @type {Job[]} */ some) => some.map(job => job.id);
    const [told, setTold] = useState("");
    const [known, setKnown] = useState(true);  // what can be done with them now
    const run = (/** @type {"retry" | "cancel" | "delete"} */ what,
        /** @type {Job[]} */ some) => async () => {
        setTold(await order(what, ids(some)));
        setKnown(false);
        await renew(some);
        setKnown(true);
    };
    useEffect(() => setTold(""), [jobs.length]);
    const states = new Map(jobs.map(job => [stateOf(job), 0]));
    for (const job of jobs) states.set(stateOf(job), (states.get(stateOf(job)) ?? 0) + 1);
    const acts = /** @type {["retry" | "cancel" | "delete", string, Job[]][]} */ ([
        ["retry", "Retry", failed], ["cancel", "Cancel", open], ["delete", "Delete", parked]]);
    return html`<div class="bar" role="region" aria-label="Selected jobs">
        <b role="status">${told || `${count(jobs.length)} selected`}</b>
        ${whole && html`<button onClick=${whole}>Select all that match</button>`}
        ${[...states].map(([state, number]) => html`<span class="mid" data-state=${state}>${
            count(number)} ${state.replace("_", " ")}</span>`)}
        ${known && acts.map(([what, label, some], i) => some.length > 0 &&
            html`<${Act} key=${what + some.length} class=${i ? "" : "go"}
                label="${label} ${count(some.length)}" run=${run(what, some)} />`)}
        <${Copy} class="mid" label="Copy IDs" text=${ids(jobs).join("\n")} />
        <button class="quiet" onClick=${clear}>Clear</button></div>`;
}

/** How far was looked, and the way on.
 * @param {{filter: import("./find.js").Filter, page: Jobs, looking: boolean, look: () => void,
 *          stop: () => void}} $ */
function Back({ filter, page, looking, look, stop }) {
    const typed = write(filter), meant = page.jobs.length ? typed : corrected(typed);
    const far = page.looked_to && (looking || page.jobs.length < 100 || isSought(filter));
    return html`<p>${far && html`<small>Looked back to ${when(page.looked_to ?? "")}.</small> `}
        ${looking ? html`<button onClick=${stop}>Stop</button>` : page.next &&
            html`<button onClick=${look}>${far ? "Look further back" : "Show older"}</button>`}
        ${!page.next && filter.words.length > 0 && html`<small>All jobs were searched. Finished
            jobs keep their args only if the broker has <code>retain-args</code>.</small>`}</p>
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

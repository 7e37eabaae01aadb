// The limits that apply to a queue, and its groups.

import { call, path } from "./api.js";
import { write } from "./find.js";
import { Act, Figure, html, visible } from "./parts.js";
import { link } from "./router.js";
import { useGet } from "./store.js";
import { count, when } from "./text.js";
import { useState } from "./vendor/hooks.js";

const PAGE = 20;  // groups

/** What a limit is for, as /v1/limits takes it. @param {Partial<Limit>} limit */
const scopeOf = ({ queue, kind, group_key, each_group }) => kind ? { kind }
    : { queue, ...group_key ? { group_key } : each_group && { each_group } };

/** @param {Partial<Limit>} limit */
const nameOf = ({ queue, kind, each_group }) =>
    kind ? `kind ${kind}` : each_group ? "each group" : `queue ${queue}`;

/** "2 at once, 30/1m" @param {Partial<Limit>} limit */
const settings = ({ concurrency, rate, burst }) => [
    typeof concurrency === "number" && `${count(concurrency)} at once`, rate,
    burst && `burst ${count(burst)}`].filter(Boolean).join(", ");

/** @param {{queue: string, group: string}} $ */
export const GroupLink = ({ queue, group }) =>
    html`<a dir="auto" href=${link("jobs", { q: write({ queue, group, words: [] }) })}>${
        visible(group)}</a>`;

/** @param {{id: string}} $ */
const JobLink = ({ id }) => html`<a href=${link("job", { id })}><code>${id}</code></a>`;

/** The last cells of a row. @param {{limit: Partial<Limit>, children: any}} $ */
function Hold({ limit, children }) {
    const { held_until: until, held_by: by } = limit;
    return html`<td class="fill">${until && html`<span data-state="paused">held until ${
            when(until)}${by && html` by job <${JobLink} id=${by} />`}</span> `}${children}</td>
        <td class="acts">${until && html`<${Act} label="Lift hold"
            run=${() => call("PUT", "limits", {}, { ...scopeOf(limit), hold: "0s" })} />`}</td>`;
}

/** Those of kinds apply in every queue. @param {{queue: string}} $ */
export function Limits({ queue }) {
    const all = /** @type {Limit[]} */ (useGet("limits").data ?? []);  // an older broker has none
    const limits = [...all.filter(one => one.queue === queue), ...all.filter(one => one.kind)];
    return limits.length > 0 && html`<div class="head"><h2>Limits</h2>
            <small>Change them with <code>muster limit set</code></small></div>
        <table class="stack" aria-label="Limits"><tbody>${limits.map((limit, i) => html`
            <tr key=${nameOf(limit) + i}><th scope="row">${nameOf(limit)}${limit.kind &&
                html`<small>, in all queues</small>`}</th><td>${settings(limit)}</td>
            <${Hold} limit=${limit}>${limit.used !== null &&
                html`<small>${count(limit.used)} running</small>`}<//></tr>`)}</tbody></table>`;
}

/** @param {{group: JobGroup}} $ */
function Group({ group }) {
    const { queue, group_key: name, owner, own_limits: own } = group;
    return html`<tr>
        <th scope="row" class="long"><${GroupLink} queue=${queue} group=${name} /></th>
        <${Figure} of=${group.active} unit="active" /><${Figure} of=${group.blocked}
            unit="blocked" />
        <td class=${own ? "" : "no"}>${settings(group)}</td>
        <${Hold} limit=${group}>${owner &&
            html`<small>in order, at job <${JobLink} id=${owner} /></small>`}<//></tr>`;
}

/** @param {{queue: string}} $ */
export function Groups({ queue }) {
    const [pages, setPages] = useState([""]);  // the name after which each one begins
    const { data } = useGet(path("queues", queue, "groups"), { after: pages.at(-1), limit: PAGE });
    const groups = /** @type {JobGroup[]} */ (data?.groups ?? []);
    if (!groups.length && !data?.next && pages.length === 1) return null;
    return html`<div class="head"><h2>Groups</h2>${(data?.next || pages.length > 1) && html`<div>
            <button disabled=${pages.length === 1} onClick=${() => setPages(pages.slice(0, -1))}>
                Previous</button>${" "}
            <button disabled=${!data?.next} onClick=${() => setPages([...pages, data.next])}>
                Next</button></div>`}</div>
        <table class="stack" aria-label="Groups"><thead><tr><th>Group</th>
            <th class="n" title="Ready or running">Active</th><th class="n">Blocked</th>
            <th>Limit</th><td></td><td></td></tr></thead>
        <tbody>${groups.map(group => html`<${Group} key=${group.group_key} group=${group} />`)
            }</tbody></table>`;
}

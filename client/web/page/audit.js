// The audit log: the latest orders to this muster web, with the token and user that gave them.

import { get } from "./api.js";
import { Head, html, visible, Waiting } from "./parts.js";
import { link } from "./router.js";
import { seesAll, sessionLoaded, useGet, useRead } from "./store.js";
import { when } from "./text.js";

const DONE = /** @type {Record<string, string>} */ ({
    cancel: "cancelled", retry: "retried", delete: "deleted", pause: "paused", resume: "resumed",
    drain: "drained", trigger: "started", backfill: "backfilled", PUT: "set", DELETE: "removed",
    signals: "signalled", "run-now": "run early", "delete-finished": "deleted finished" });

/** @param {Order} order */
const describeAction = ({ what, status }) => status >= 400 ? `${what.toLowerCase()} failed`
    : DONE[what] ?? what.toLowerCase();

/** Names who gave an order. On a server without tokens, only the users of an application have
 * names. @param {Order} order */
function describeActor({ who, user }) {
    if (who === "this-machine") return user ? visible(user) : "someone on this machine";
    return user ? `${visible(user)} (${who})` : who;
}

/** Returns the latest orders for one job as texts, such as "retried 14:03:11 by ana". Tokens that
 * are limited to some queues or schedules get none. @param {string} name @returns {string[]} */
export function useOrders(name) {
    const { data } = useRead(`orders ${name}`, async () => {
        await sessionLoaded;
        return seesAll() ? get("orders", { name, limit: 5 }) : [];
    }, 5000);
    return (data ?? []).map((/** @type {Order} */ order) =>
        `${describeAction(order)} ${when(order.time)} by ${describeActor(order)}`);
}

/** Shows what an order was for, as a link if that has a page. @param {Order} order */
function OrderTarget({ about, name, params }) {
    const to = /** @type {Record<string, () => string>} */ ({
        jobs: () => link("job", { id: name }),
        queues: () => link("queue", { name }),
        workers: () => link("workers", { q: name }),
        schedules: () => link("schedules", { q: name }),
    })[about];
    return html`${about.replace(/s$/, name ? "" : "s")}${" "}
        ${name && (to ? html`<a href=${to()}>${name}</a>` : name)}${" "}
        <small>${visible(params ?? "")}</small>`;
}

export function OrdersPage() {
    const { data: all, error } = useGet("orders", { limit: 500 }, 2000);
    if (!all) return html`<${Waiting} title="Audit log" error=${error} />`;
    // A preview changes nothing.
    const data = /** @type {Order[]} */ (all).filter(one => !one.params?.includes("dry_run=true"));
    if (!data.length) return html`
        <${Head} title="No actions yet" tab="Audit log" />
        <p>Retries, cancellations, pauses and other actions are listed here, with who took
            them.</p>`;
    return html`<${Head} title="Audit log"><small>since muster web started; older actions are
            in its log</small><//>
        <table class="stack"><thead><tr><th>Time</th><th>Who</th><th>Action</th><th>Target</th></tr>
            </thead><tbody>${data.map(order => html`<tr>
                <td>${when(order.time)}</td><td><b>${describeActor(order)}</b></td>
                <td>${describeAction(order)}</td>
                <td class="fill"><${OrderTarget} ...${order} /></td></tr>`)}</tbody></table>`;
}

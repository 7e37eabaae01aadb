// The audit log: the latest orders to this muster web, with the token and user that gave them.

import { get } from "./api.js";
import { LoadingOrError, PageHeading, escapeControls, html } from "./parts.js";
import { viewUrl } from "./router.js";
import { hasUnscopedToken, sessionLoaded, useCachedRead, useGet } from "./store.js";
import { formatTime } from "./text.js";

const DONE = /** @type {Record<string, string>} */ ({
  cancel: "cancelled",
  retry: "retried",
  delete: "deleted",
  pause: "paused",
  resume: "resumed",
  drain: "drained",
  trigger: "started",
  backfill: "backfilled",
  PUT: "set",
  DELETE: "removed",
  signals: "signalled",
  "run-now": "run early",
  "delete-finished": "deleted finished",
});

/** @param {Order} order */
function describeAction({ what, status }) {
  if (status >= 400) return `${what.toLowerCase()} failed`;
  return DONE[what] ?? what.toLowerCase();
}

/** Names who gave an order. On a server without tokens, only the users of an application have
 * names. @param {Order} order */
function describeActor({ who, user }) {
  if (who === "this-machine") return user ? escapeControls(user) : "someone on this machine";
  return user ? `${escapeControls(user)} (${who})` : who;
}

/** Returns the latest orders for one job as texts, such as "retried 14:03:11 by ana". Tokens that
 * are limited to some queues or schedules get none. @param {string} name @returns {string[]} */
export function useJobOrderTexts(name) {
  const read = async () => {
    await sessionLoaded;
    return hasUnscopedToken() ? get("orders", { name, limit: 5 }) : [];
  };
  const { data } = useCachedRead(`orders ${name}`, read, 5000);
  return (data ?? []).map(
    (/** @type {Order} */ order) =>
      `${describeAction(order)} ${formatTime(order.time)} by ${describeActor(order)}`,
  );
}

/** @type {Record<string, ((name: string) => string) | undefined>} */
const TARGET_URLS = {
  jobs: (id) => viewUrl("job", { id }),
  queues: (name) => viewUrl("queue", { name }),
  workers: (name) => viewUrl("workers", { q: name }),
  schedules: (name) => viewUrl("schedules", { q: name }),
};

/** Shows what an order was for, as a link if that has a page. @param {Order} order */
function OrderTarget({ about, name, params }) {
  const noun = name ? about.replace(/s$/, "") : about;
  const url = name && TARGET_URLS[about]?.(name);
  const target = url ? html`<a href=${url}>${name}</a>` : name;
  return html`${noun} ${target} <small>${escapeControls(params ?? "")}</small>`;
}

/** @param {{order: Order}} $ */
const OrderRow = ({ order }) => html`
  <tr>
    <td>${formatTime(order.time)}</td>
    <td><b>${describeActor(order)}</b></td>
    <td>${describeAction(order)}</td>
    <td class="fill"><${OrderTarget} ...${order} /></td>
  </tr>`;

const NotCovered = () => html`
  <p><small>
    This log covers only actions on this page and through its HTTP API. Commands such as${" "}
    <code>muster cancel</code>, and those sent to another muster web, are in the broker's log.
  </small></p>`;

export function AuditLogPage() {
  const { data: all, error } = useGet("orders", { limit: 500 }, 2000);
  if (!all) return html`<${LoadingOrError} title="Audit log" error=${error} />`;
  // A preview changes nothing.
  const data = /** @type {Order[]} */ (all).filter((one) => !one.params?.includes("dry_run=true"));
  if (!data.length)
    return html`
      <${PageHeading} title="No actions yet" tab="Audit log" />
      <p>Retries, cancellations, pauses and other actions are listed here, along with who
        performed them.</p>
      <${NotCovered} />`;
  return html`
    <${PageHeading} title="Audit log">
      <small>since muster web started; older actions are in its log</small>
    <//>
    <table class="stack">
      <thead>
        <tr><th>Time</th><th>Who</th><th>Action</th><th>Target</th></tr>
      </thead>
      <tbody>${data.map((order) => html`<${OrderRow} order=${order} />`)}</tbody>
    </table>
    <${NotCovered} />`;
}

// Shows and edits the limits that apply to a queue, and lists its groups.

import { apiPath, callApi } from "./api.js";
import { formatFilter } from "./find.js";
import {
  ActionButton,
  ChoiceButtons,
  NumberCell,
  TextField,
  closeOnEscape,
  escapeControls,
  html,
} from "./parts.js";
import { viewUrl } from "./router.js";
import { hasRole, hasUnscopedToken, useGet } from "./store.js";
import { formatCount, formatTime } from "./text.js";
import { useRef, useState } from "./vendor/hooks.js";

const PAGE = 20; // groups

/** @typedef {Partial<Limit>} Draft what a limit is for, and its settings so far */

/** Returns the queue, kind or group that a limit applies to, in the form that /v1/limits takes.
 * @param {Draft} limit */
const limitScope = ({ queue, kind, group_key, each_group }) =>
  kind ? { kind } : { queue, ...(group_key ? { group_key } : each_group && { each_group }) };

/** @param {Draft} limit */
const describeLimitScope = ({ queue, kind, each_group }) =>
  kind ? `kind ${kind}` : each_group ? "each group" : `queue ${queue}`;

/** Describes a limit's settings, such as "2 at once, 30/1m". @param {Draft} limit */
const describeSettings = ({ concurrency, rate, burst, max_waiting: most }) =>
  [
    typeof concurrency === "number" && `${formatCount(concurrency)} at once`,
    rate,
    burst && `burst ${formatCount(burst)}`,
    most && `at most ${formatCount(most)} waiting`,
  ]
    .filter(Boolean)
    .join(", ");

/** @param {{queue: string, group: string}} $ */
export const GroupLink = ({ queue, group }) =>
  html`<a dir="auto" href=${viewUrl("jobs", { q: formatFilter({ queue, group, words: [] }) })}>${escapeControls(
    group,
  )}</a>`;

// ---- editing a limit ----

const FIELDS = /** @type {const} */ ([
  ["concurrency", "Jobs at once", "any number; 0 pauses"],
  ["rate", "Rate", "none, or 600/1m"],
  ["burst", "Burst", "starts at once"],
  ["max_waiting", "Max waiting", "then new jobs are refused"],
]);

/** The form for a limit. It sends only the edited settings, since a group may inherit the others
 * from the limit for each group.
 * @param {{queue: string, old?: Draft, close: (kind?: string | null) => void}} $ */
function LimitForm({ queue, old, close }) {
  const [scope, setScope] = useState("This queue");
  const [name, setName] = useState("");
  const [edited, setEdited] = useState(/** @type {Record<string, string>} */ ({}));
  const scopes = /** @type {Record<string, Draft>} */ ({
    "This queue": { queue },
    "Each group": { queue, each_group: true },
    "One group": { queue, group_key: name },
    ...(hasUnscopedToken() && { "A kind": { kind: name } }),
  });
  const named = { "One group": "Group", "A kind": "Kind" }[scope];
  const target = /** @type {Draft} */ (old ? limitScope(old) : scopes[scope]);
  const fields = FIELDS.filter(
    ([key]) => key !== "max_waiting" || Object.keys(target).join() === "queue",
  );
  const run = async () => {
    const given = fields
      .filter(([key]) => (old ? key in edited : edited[key]?.trim()))
      .map(([key]) => [key, edited[key].trim() || null]);
    await callApi("PUT", "limits", {}, { ...target, ...Object.fromEntries(given) });
    close(target.kind);
  };
  return html`<section class="ask" aria-label="Limit" onKeyDown=${closeOnEscape(close)}>
        ${
          !old &&
          html`<${ChoiceButtons} label="Limit for" words=${Object.keys(scopes)}
            value=${scope} set=${setScope} />`
        }
        <form class="fields" onSubmit=${(/** @type {Event} */ event) => event.preventDefault()}>
        ${
          named &&
          html`<div><${TextField} name="name" label=${named} value=${name}
            set=${setName} /></div>`
        }
        ${fields.map(
          ([key, label, hint]) => html`<${TextField} name=${key} label=${label}
            hint=${hint} value=${edited[key] ?? old?.[key] ?? ""}
            set=${(/** @type {string} */ text) => setEdited({ ...edited, [key]: text })} />`,
        )}
        <div><${ActionButton} class="go" run=${run} label="Set limit" />${" "}
            <button class="quiet" onClick=${close}>Close</button></div></form></section>`;
}

/** A table row that ends with a limit's hold and buttons, and can open its form below.
 * @param {{limit: Draft, set: boolean, columns: number, children: any, note?: any}} $ */
function LimitRow({ limit, set, columns, children, note }) {
  const [open, setOpen] = useState(false);
  const { queue, held_until: until, held_by: by } = limit,
    scope = limitScope(limit);
  return html`<tr>${children}
        <td class="fill">${
          until &&
          html`<span data-state="paused">held until ${formatTime(until)}${
            by && html` by job <a href=${viewUrl("job", { id: by })}><code>${by}</code></a>`
          }</span> `
        }${note}</td>
        <td class="acts">${
          until &&
          html`<${ActionButton} label="Lift hold"
                run=${() => callApi("PUT", "limits", {}, { ...scope, hold: "0s" })} /> `
        }
            ${
              hasRole("operate") &&
              html`<button class="quiet" aria-expanded=${open}
                onClick=${() => setOpen(!open)}>${set ? "Change…" : "Limit…"}</button>`
            }
            ${
              set &&
              html`<${ActionButton} class="quiet" label="Remove limit"
                run=${() => callApi("DELETE", "limits", scope)} />`
            }</td></tr>
        ${
          open &&
          html`<tr class="more"><td class="fill" colspan=${columns + 2}><${LimitForm}
            queue=${queue} old=${limit} close=${() => setOpen(false)} /></td></tr>`
        }`;
}

// ---- limits ----

/** Lists a queue's limits. Limits of kinds apply in every queue, so only those of the `kinds` seen
 * in this queue are shown, and the others on request.
 * @param {{queue: string, kinds: string[]}} $ */
export function QueueLimits({ queue, kinds }) {
  const { data } = useGet("limits"); // null: the broker is too old to have any
  const [open, setOpen] = useState(false);
  const all = /** @type {Limit[]} */ (data ?? []);
  const [others, setOthers] = useState(false),
    seen = useRef(new Set()).current;
  for (const kind of kinds) seen.add(kind);
  const hidden = all.filter((one) => one.kind && !others && !seen.has(one.kind));
  const limits = [
    ...all.filter((one) => one.queue === queue),
    ...all.filter((one) => one.kind && !hidden.includes(one)),
  ];
  if (!data || (!limits.length && !hidden.length && !hasRole("operate"))) return null;
  return html`<div class="head"><h2>Limits</h2>${!limits.length && html`<small>none</small>`}
            ${
              hidden.length > 0 &&
              html`<button class="quiet" onClick=${() => setOthers(true)}>
                Show ${formatCount(hidden.length)} for other kinds</button>`
            }
            ${
              hasRole("operate") &&
              html`<button
                aria-expanded=${open} onClick=${() => setOpen(!open)}>
                New limit…</button>`
            }</div>
        ${
          open &&
          html`<${LimitForm} queue=${queue}
            close=${(/** @type {unknown} */ kind) => {
              seen.add(kind);
              setOpen(false);
            }} />`
        }
        ${
          limits.length > 0 &&
          html`<table class="stack" aria-label="Limits"><tbody>${limits.map(
            (limit, i) => html`<${LimitRow} key=${describeLimitScope(limit) + i}
                limit=${limit}
                columns=${2} set=${describeSettings(limit) !== ""} note=${
                  limit.used !== null && html`<small>${formatCount(limit.used)} running</small>`
                }>
                <th scope="row">${describeLimitScope(limit)}${
                  limit.kind && html`<small>, in all queues</small>`
                }</th>
                <td>${describeSettings(limit)}${
                  describeSettings(limit) &&
                  limit.shards &&
                  html`<small>, at each of ${limit.shards} shards</small>`
                }</td><//>`,
          )}</tbody></table>`
        }`;
}

// ---- groups ----

/** @param {{group: JobGroup}} $ */
function GroupRow({ group }) {
  const { queue, group_key: name, owner, own_limits: own } = group;
  return html`<${LimitRow} limit=${group} set=${own} columns=${4}
        note=${
          owner &&
          html`<small>in order,
            at job <a href=${viewUrl("job", { id: owner })}><code>${owner}</code></a></small>`
        }>
        <th scope="row" class="long"><${GroupLink} queue=${queue} group=${name} /></th>
        <${NumberCell} of=${group.active} unit="active" /><${NumberCell} of=${group.blocked}
            unit="blocked" />
        <td class=${own ? "" : "no"}>${describeSettings(group)}</td><//>`;
}

/** @param {{queue: string}} $ */
export function GroupsTable({ queue }) {
  const [pages, setPages] = useState([""]); // the name after which each one begins
  const { data } = useGet(apiPath("queues", queue, "groups"), { after: pages.at(-1), limit: PAGE });
  const groups = /** @type {JobGroup[]} */ (data?.groups ?? []);
  if (!groups.length && !data?.next && pages.length === 1) return null;
  return html`<div class="head"><h2>Groups</h2>${
    (data?.next || pages.length > 1) &&
    html`<div>
            <button disabled=${pages.length === 1} onClick=${() => setPages(pages.slice(0, -1))}>
                Previous</button>${" "}
            <button disabled=${!data?.next} onClick=${() => setPages([...pages, data.next])}>
                Next</button></div>`
  }</div>
        <table class="stack" aria-label="Groups"><thead><tr><th>Group</th>
            <th class="n" title="Ready or running">Active</th><th class="n">Blocked</th>
            <th>Limit</th><td></td><td></td></tr></thead>
        <tbody>${groups.map(
          (group) => html`<${GroupRow} key=${group.group_key} group=${group} />`,
        )}</tbody></table>`;
}

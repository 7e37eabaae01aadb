// Shows and edits the limits that apply to a queue, and lists its groups.

import { apiPath, callApi } from "./api.js";
import { TextField } from "./fields.js";
import { formatFilter } from "./filter.js";
import {
  ActionButton,
  ChoiceButtons,
  NumberCell,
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
function limitScope({ queue, kind, group_key, each_group }) {
  if (kind) return { kind };
  if (group_key) return { queue, group_key };
  if (each_group) return { queue, each_group };
  return { queue };
}

/** @param {Draft} limit */
function describeLimitScope({ queue, kind, each_group }) {
  if (kind) return `kind ${kind}`;
  if (each_group) return "each group";
  return `queue ${queue}`;
}

/** Describes a limit's settings, such as "2 at a time, 30/1m". @param {Draft} limit */
function describeSettings({ concurrency, rate, burst, max_waiting }) {
  const parts = [];
  if (typeof concurrency === "number") parts.push(`${formatCount(concurrency)} at a time`);
  if (rate) parts.push(rate);
  if (burst) parts.push(`burst ${formatCount(burst)}`);
  if (max_waiting) parts.push(`at most ${formatCount(max_waiting)} waiting`);
  return parts.join(", ");
}

/** @param {{queue: string, group: string}} $ */
export function GroupLink({ queue, group }) {
  const url = viewUrl("jobs", { q: formatFilter({ queue, group, words: [] }) });
  return html`<a dir="auto" href=${url}>${escapeControls(group)}</a>`;
}

/** @param {{id: string}} $ */
const JobLink = ({ id }) => html`<a href=${viewUrl("job", { id })}><code>${id}</code></a>`;

// ---- editing a limit ----

const FIELDS = /** @type {const} */ ([
  ["concurrency", "Concurrency", "any number; 0 pauses"],
  ["rate", "Rate", "none, or 600/1m"],
  ["burst", "Burst", "jobs that start together"],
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
  });
  if (hasUnscopedToken()) scopes["A kind"] = { kind: name };
  const nameLabel = { "One group": "Group", "A kind": "Kind" }[scope];
  const target = /** @type {Draft} */ (old ? limitScope(old) : scopes[scope]);
  const isWholeQueue = Object.keys(target).join() === "queue";
  const fields = FIELDS.filter(([key]) => isWholeQueue || key !== "max_waiting");
  const run = async () => {
    const given = fields
      .filter(([key]) => (old ? key in edited : edited[key]?.trim()))
      .map(([key]) => [key, edited[key].trim() || null]);
    await callApi("PUT", "limits", {}, { ...target, ...Object.fromEntries(given) });
    close(target.kind);
  };
  const scopeChoice = html`
    <${ChoiceButtons} label="Limit for" words=${Object.keys(scopes)} value=${scope}
      set=${setScope} />`;
  const nameField = html`
    <div><${TextField} name="name" label=${nameLabel} value=${name} set=${setName} /></div>`;
  const settingFields = fields.map(
    ([key, label, hint]) => html`
      <${TextField} name=${key} label=${label} hint=${hint} value=${edited[key] ?? old?.[key] ?? ""}
        set=${(/** @type {string} */ text) => setEdited({ ...edited, [key]: text })} />`,
  );
  return html`
    <section class="ask" aria-label="Limit" onKeyDown=${closeOnEscape(close)}>
      ${!old && scopeChoice}
      <form class="fields" onSubmit=${(/** @type {Event} */ event) => event.preventDefault()}>
        ${nameLabel && nameField}
        ${settingFields}
        <div>
          <${ActionButton} class="go" run=${run} label="Set limit" />${" "}
          <button class="quiet" onClick=${close}>Close</button>
        </div>
      </form>
    </section>`;
}

/** @param {{until: string, by?: string | null}} $ */
const HoldNote = ({ until, by }) => html`
  <span data-state="paused">
    held until ${formatTime(until)}${by && html` by job <${JobLink} id=${by} />`}
  </span>`;

/** A table row that ends with a limit's hold and buttons, and can open its form below.
 * @param {{limit: Draft, set: boolean, columns: number, children: any, note?: any}} $ */
function LimitRow({ limit, set, columns, children, note }) {
  const [open, setOpen] = useState(false);
  const { queue, held_until: until, held_by: by } = limit;
  const scope = limitScope(limit);
  const liftHold = () => callApi("PUT", "limits", {}, { ...scope, hold: "0s" });
  const remove = () => callApi("DELETE", "limits", scope);
  const editButton = html`
    <button class="quiet" aria-expanded=${open} onClick=${() => setOpen(!open)}>
      ${set ? "Change…" : "Limit…"}
    </button>`;
  const formRow = html`
    <tr class="more">
      <td class="fill" colspan=${columns + 2}>
        <${LimitForm} queue=${queue} old=${limit} close=${() => setOpen(false)} />
      </td>
    </tr>`;
  return html`
    <tr>
      ${children}
      <td class="fill">${until && html`<${HoldNote} until=${until} by=${by} /> `}${note}</td>
      <td class="acts">
        ${until && html`<${ActionButton} label="Lift hold" run=${liftHold} /> `}
        ${hasRole("operate") && editButton}
        ${set && html`<${ActionButton} class="quiet" label="Remove limit" run=${remove} />`}
      </td>
    </tr>
    ${open && formRow}`;
}

// ---- limits ----

/** @param {{limits: Limit[]}} $ */
function LimitsTable({ limits }) {
  const rows = limits.map((limit, i) => {
    const scope = describeLimitScope(limit);
    const settings = describeSettings(limit);
    const running = limit.used !== null && html`<small>${formatCount(limit.used)} running</small>`;
    const perShard = limit.shards && html`<small>, on each of ${limit.shards} shards</small>`;
    return html`
      <${LimitRow} key=${scope + i} limit=${limit} columns=${2} set=${settings !== ""}
        note=${running}>
        <th scope="row">${scope}${limit.kind && html`<small>, in all queues</small>`}</th>
        <td>${settings}${settings && perShard}</td>
      <//>`;
  });
  return html`<table class="stack" aria-label="Limits"><tbody>${rows}</tbody></table>`;
}

/** Lists a queue's limits. Limits of kinds apply in every queue, so only those of the `kinds` seen
 * in this queue are shown, and the others on request.
 * @param {{queue: string, kinds: string[]}} $ */
export function QueueLimits({ queue, kinds }) {
  const { data } = useGet("limits");
  const [open, setOpen] = useState(false);
  const all = /** @type {Limit[]} */ (data ?? []);
  const [others, setOthers] = useState(false);
  const seen = useRef(new Set()).current;
  for (const kind of kinds) seen.add(kind);
  const hidden = all.filter((one) => one.kind && !others && !seen.has(one.kind));
  const limits = [
    ...all.filter((one) => one.queue === queue),
    ...all.filter((one) => one.kind && !hidden.includes(one)),
  ];
  const isEmpty = !limits.length && !hidden.length;
  if (!data || (isEmpty && !hasRole("operate"))) return null;

  const closeForm = (/** @type {unknown} */ kind) => {
    seen.add(kind);
    setOpen(false);
  };
  const showOthers = html`
    <button class="quiet" onClick=${() => setOthers(true)}>
      Show ${formatCount(hidden.length)} for other kinds
    </button>`;
  const newLimit = html`
    <button aria-expanded=${open} onClick=${() => setOpen(!open)}>New limit…</button>`;
  return html`
    <div class="head">
      <h2>Limits</h2>
      ${!limits.length && html`<small>none</small>`}
      ${hidden.length > 0 && showOthers}
      ${hasRole("operate") && newLimit}
    </div>
    ${open && html`<${LimitForm} queue=${queue} close=${closeForm} />`}
    ${limits.length > 0 && html`<${LimitsTable} limits=${limits} />`}`;
}

// ---- groups ----

/** @param {{group: JobGroup}} $ */
function GroupRow({ group }) {
  const { queue, group_key: name, owner, own_limits: own } = group;
  const note = owner && html`<small>ordered, current job <${JobLink} id=${owner} /></small>`;
  return html`
    <${LimitRow} limit=${group} set=${own} columns=${4} note=${note}>
      <th scope="row" class="long"><${GroupLink} queue=${queue} group=${name} /></th>
      <${NumberCell} of=${group.active} unit="active" />
      <${NumberCell} of=${group.blocked} unit="blocked" />
      <td class=${own ? "" : "no"}>${describeSettings(group)}</td>
    <//>`;
}

/** @param {{queue: string}} $ */
export function GroupsTable({ queue }) {
  const [pages, setPages] = useState([""]); // the name after which each one begins
  const { data } = useGet(apiPath("queues", queue, "groups"), { after: pages.at(-1), limit: PAGE });
  const groups = /** @type {JobGroup[]} */ (data?.groups ?? []);
  const hasPrevious = pages.length > 1;
  const hasNext = Boolean(data?.next);
  const isPaged = hasPrevious || hasNext;
  if (!groups.length && !isPaged) return null;

  const pager = html`
    <div>
      <button disabled=${!hasPrevious} onClick=${() => setPages(pages.slice(0, -1))}>
        Previous
      </button>${" "}
      <button disabled=${!hasNext} onClick=${() => setPages([...pages, data.next])}>Next</button>
    </div>`;
  const rows = groups.map((group) => html`<${GroupRow} key=${group.group_key} group=${group} />`);
  return html`
    <div class="head"><h2>Groups</h2>${isPaged && pager}</div>
    <table class="stack" aria-label="Groups">
      <thead>
        <tr>
          <th>Group</th>
          <th class="n" title="Ready or running">Active</th>
          <th class="n">Blocked</th>
          <th>Limit</th>
          <td></td>
          <td></td>
        </tr>
      </thead>
      <tbody>${rows}</tbody>
    </table>`;
}

// The list of batches, each with its progress bar and the time that it still needs.

import { apiPath, get } from "./api.js";
import { FilterField } from "./fields.js";
import { LoadingOrError, NumberCell, PageHeading, html } from "./parts.js";
import { currentRoute, viewUrl } from "./router.js";
import { useCachedRead, useGet } from "./store.js";
import { brokerNow, durationParts, formatCount, formatTime, pluralize } from "./text.js";
import { useRef, useState } from "./vendor/hooks.js";

const PAGE = 100;
const STATES = ["parked", "running", "open", "failed", "completed"];
const PACE_MS = 60000; // the time left is estimated from the pace in this window

/** @param {{name: string}} $ */
export const BatchLink = ({ name }) => html`<a href=${viewUrl("batch", { name })}>${name}</a>`;

/** Whether a batch depends on others and none of its jobs has finished, so that it may still be
 * waiting for them. @param {Batch} batch */
export const mayAwaitOtherBatches = ({ after, pending, members }) =>
  after.length > 0 && pending > 0 && pending === members;

/** Returns the state to show for a batch. The broker calls a batch running even while all its
 * members wait; only `held_by` reveals that, and lists do not include it. @param {Batch} batch */
export function batchDisplayState(batch) {
  if (batch.cancelled) return "cancelled";
  const allScheduled = batch.held_by?.every((one) => one.state === "scheduled");
  if (allScheduled && mayAwaitOtherBatches(batch)) return "waiting";
  return batch.state;
}

/** Estimates the ms that a batch still needs, from the progress seen by this page. Its age cannot
 * be used, since that includes the wait for other batches. @param {Batch | null} batch */
export function useTimeLeft(batch) {
  const seen = useRef(/** @type {{at: number, pending: number}[]} */ ([])).current;
  if (batch?.state !== "running") return null;
  const { pending } = batch;
  const at = brokerNow();
  if (pending > (seen.at(-1)?.pending ?? 0)) seen.length = 0;
  if (pending !== seen.at(-1)?.pending) seen.push({ at, pending });
  while (seen.length > 2 && at - seen[0].at > PACE_MS) seen.shift();
  const done = seen[0].pending - pending;
  const ms = at - seen[0].at;
  if (done <= 0 || ms < 1000) return null;
  return (pending / done) * ms;
}

/** "19,998 of 20,000 completed, 2 parked" @param {Batch} batch */
export const formatBatchCounts = ({ members, completed, parked, lost }) =>
  [
    `${formatCount(completed)} of ${formatCount(members)} completed`,
    parked && `${formatCount(parked)} parked`,
    lost && `${formatCount(lost)} cancelled, expired or deleted`,
  ]
    .filter(Boolean)
    .join(", ");

/** A batch's progress bar. Parked and lost jobs are drawn from the right, wide enough that one job
 * in a million shows. @param {{batch: Batch}} $ */
export function BatchProgressBar({ batch }) {
  const share = (/** @type {number} */ jobs) => jobs && Math.max((jobs / batch.members) * 100, 1);
  const lost = share(batch.lost);
  const parked = share(batch.parked);
  /** @param {string} state @param {number} x @param {number} width */
  const part = (state, x, width) =>
    html`<rect data-state=${state} x="${x}%" width="${width}%" height="100%" />`;
  return html`
    <svg class="share" role="img" aria-label=${formatBatchCounts(batch)}>
      ${part(batch.pending ? "running" : "completed", 0, share(batch.completed))}
      ${part("parked", 100 - lost - parked, parked)}
      ${part("failed", 100 - lost, lost)}
    </svg>`;
}

/** Returns the state to show for a batch from a list, or "" while its `held_by` is being read.
 * @param {Batch} batch */
function useListedState(batch) {
  const mayWait = mayAwaitOtherBatches(batch);
  const read = async () => (mayWait ? get(apiPath("batches", batch.name)) : {});
  const { data } = useCachedRead(`holders ${mayWait} ${batch.name}`, read, 5000);
  if (mayWait && !data) return "";
  return batchDisplayState({ ...batch, held_by: data?.held_by });
}

/** @param {{ms: number}} $ */
function TimeLeft({ ms }) {
  const [number, unit] = durationParts(ms);
  return html`${number} <small>${unit}</small><span class="narrow">left</span>`;
}

/** @param {{batch: Batch}} $ */
function BatchRow({ batch }) {
  const state = useListedState(batch);
  const left = useTimeLeft(batch);
  return html`
    <tr>
      <th scope="row" class="long"><${BatchLink} name=${batch.name} /></th>
      <td data-state=${state}>${state}</td>
      <td class="fill"><${BatchProgressBar} batch=${batch} /></td>
      <td class="n">${formatCount(batch.completed)} of ${formatCount(batch.members)}</td>
      <${NumberCell} class="mid" of=${batch.parked} />
      <td class="n">${left && html`<${TimeLeft} ms=${left} />`}</td>
      <td class="wide"><a href=${viewUrl("queue", { name: batch.queue })}>${batch.queue}</a></td>
      <td class="n mid">${formatTime(batch.created_at, true)}</td>
    </tr>`;
}

/** @param {{batches: Batch[]}} $ */
const BatchTable = ({ batches }) => html`
  <table class="stack" aria-label="Batches">
    <thead>
      <tr>
        <th>Batch</th>
        <th>State</th>
        <td></td>
        <th class="n">Completed</th>
        <th class="n mid">Parked</th>
        <th class="n">Time left <small></small></th>
        <th class="wide">Queue</th>
        <th class="n mid">Created</th>
      </tr>
    </thead>
    <tbody>${batches.map((one) => html`<${BatchRow} key=${one.name} batch=${one} />`)}</tbody>
  </table>`;

/** @param {Batch[]} batches */
function summarize(batches) {
  if (!batches.length) return "No batches";
  const stuck = batches.filter((one) => one.parked && !one.cancelled).length;
  if (stuck) return `${pluralize(stuck, "batch has", "batches have")} parked jobs`;
  const busy = batches.filter((one) => one.pending).length;
  if (busy) return `${pluralize(busy, "batch is", "batches are")} in progress`;
  return pluralize(batches.length, "batch", "batches");
}

/** @param {{q: string, current: string}} $ */
function StateTabs({ q, current }) {
  const tabs = ["", ...STATES].map(
    (state) => html`
      <a data-state=${state || undefined} href=${viewUrl("batches", { q, state })}
        aria-current=${state === current ? "true" : undefined}>${state || "all"}</a> `,
  );
  return html`<nav aria-label="States">${tabs}</nav>`;
}

/** `pages` holds, for each page up to the current one, the name after which it begins.
 * @param {{pages: string[], next?: string, setPages: (pages: string[]) => void}} $ */
function Pager({ pages, next = "", setPages }) {
  const back = () => setPages(pages.slice(0, -1));
  const forward = () => setPages([...pages, next]);
  return html`
    <p>
      <button disabled=${pages.length === 1} onClick=${back}>Previous</button>${" "}
      <button disabled=${!next} onClick=${forward}>Next</button>
    </p>`;
}

const NoBatchesHint = () => html`
  <p>
    Jobs that are submitted with <code>--batch NAME</code> or by${" "}
    <code>muster import</code> appear here.
  </p>`;

export function BatchesPage() {
  const { params } = currentRoute();
  const q = params.get("q") ?? "";
  const state = params.get("state") ?? "";

  // Another filter starts at the first page.
  const filter = `${state} ${q}`;
  const [paged, setPaged] = useState({ filter: "", pages: [""] });
  const pages = paged.filter === filter ? paged.pages : [""];
  const setPages = (/** @type {string[]} */ next) => setPaged({ filter, pages: next });

  const name = `${q.trim().replace(/\*$/, "")}*`;
  const { data, error } = useGet("batches", { name, state, after: pages.at(-1), limit: PAGE });
  const batches = /** @type {Batch[]} */ (data?.batches ?? []);
  const onePage = !data?.next && pages.length === 1;
  const noneFound = data && onePage && !batches.length;
  const title = onePage ? summarize(batches) : `${summarize(batches)} on this page`;
  const heading = data
    ? html`<${PageHeading} title=${title} tab="Batches" />`
    : html`<${LoadingOrError} title="Batches" error=${error} />`;
  return html`
    ${heading}
    <${StateTabs} q=${q} current=${state} />
    <${FilterField} view="batches" value=${q} by="name prefix" keep=${{ state }} />
    ${batches.length > 0 && html`<${BatchTable} batches=${batches} />`}
    ${noneFound && !q && !state && html`<${NoBatchesHint} />`}
    ${!onePage && html`<${Pager} pages=${pages} next=${data?.next} setPages=${setPages} />`}`;
}

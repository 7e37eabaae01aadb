// The list of batches, each with its progress bar and the time that it still needs.

import { apiPath, get } from "./api.js";
import { FilterField, LoadingOrError, NumberCell, PageHeading, html } from "./parts.js";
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
export const batchDisplayState = (batch) =>
  batch.cancelled
    ? "cancelled"
    : mayAwaitOtherBatches(batch) && batch.held_by?.every((one) => one.state === "scheduled")
      ? "waiting"
      : batch.state;

/** Estimates the ms that a batch still needs, from the progress seen by this page. Its age cannot
 * be used, since that includes the wait for other batches. @param {Batch | null} batch */
export function useTimeLeft(batch) {
  const seen = useRef(/** @type {{at: number, pending: number}[]} */ ([])).current;
  if (batch?.state !== "running") return null;
  const { pending } = batch,
    at = brokerNow();
  if (pending > (seen.at(-1)?.pending ?? 0)) seen.length = 0;
  if (pending !== seen.at(-1)?.pending) seen.push({ at, pending });
  while (seen.length > 2 && at - seen[0].at > PACE_MS) seen.shift();
  const done = seen[0].pending - pending,
    ms = at - seen[0].at;
  return done > 0 && ms >= 1000 ? (pending / done) * ms : null;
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
  const lost = share(batch.lost),
    parked = share(batch.parked);
  const part = (
    /** @type {string} */ state,
    /** @type {number} */ x,
    /** @type {number} */ width,
  ) => html`<rect data-state=${state} x="${x}%" width="${width}%" height="100%" />`;
  return html`<svg class="share" role="img" aria-label=${formatBatchCounts(batch)}>
        ${part(batch.pending ? "running" : "completed", 0, share(batch.completed))}
        ${part("parked", 100 - lost - parked, parked)}${part("failed", 100 - lost, lost)}</svg>`;
}

/** @param {{batch: Batch}} $ */
function BatchRow({ batch }) {
  const { data } = useCachedRead(
    `holders ${mayAwaitOtherBatches(batch)} ${batch.name}`,
    async () => (mayAwaitOtherBatches(batch) ? get(apiPath("batches", batch.name)) : {}),
    5000,
  );
  const left = useTimeLeft(batch);
  const state =
    mayAwaitOtherBatches(batch) && !data
      ? ""
      : batchDisplayState({ ...batch, held_by: data?.held_by });
  return html`<tr><th scope="row" class="long"><${BatchLink} name=${batch.name} /></th>
        <td data-state=${state}>${state}</td>
        <td class="fill"><${BatchProgressBar} batch=${batch} /></td>
        <td class="n">${formatCount(batch.completed)} of ${formatCount(batch.members)}</td>
        <${NumberCell} class="mid" of=${batch.parked} />
        <td class="n">${
          left &&
          html`${durationParts(left)[0]} <small>${durationParts(left)[1]}</small><span
            class="narrow">left</span>`
        }</td>
        <td class="wide"><a href=${viewUrl("queue", { name: batch.queue })}>${batch.queue}</a></td>
        <td class="n mid">${formatTime(batch.created_at, true)}</td></tr>`;
}

/** @param {Batch[]} batches @param {boolean} all whether there are no other pages */
function listTitle(batches, all) {
  const stuck = batches.filter((one) => one.parked && !one.cancelled).length;
  const busy = batches.filter((one) => one.pending).length;
  const summary = stuck
    ? `${pluralize(stuck, "batch has", "batches have")} parked jobs`
    : busy
      ? `${pluralize(busy, "batch is", "batches are")} under way`
      : batches.length
        ? pluralize(batches.length, "batch", "batches")
        : "No batches";
  return all ? summary : `${summary} on this page`;
}

export function BatchesPage() {
  const { params } = currentRoute(),
    q = params.get("q") ?? "",
    state = params.get("state") ?? "";
  const [paged, setPaged] = useState({ of: "", pages: [""] }); // each begins after a name
  const of = `${state} ${q}`,
    pages = paged.of === of ? paged.pages : [""];
  const name = `${q.trim().replace(/\*$/, "")}*`;
  const { data, error } = useGet("batches", { name, state, after: pages.at(-1), limit: PAGE });
  const batches = /** @type {Batch[]} */ (data?.batches ?? []);
  const all = !data?.next && pages.length === 1;
  return html`${
    data
      ? html`<${PageHeading} title=${listTitle(batches, all)} tab="Batches" />`
      : html`<${LoadingOrError} title="Batches" error=${error} />`
  }
        <nav aria-label="States">${["", ...STATES].map(
          (one) => html`<a data-state=${one || undefined}
            href=${viewUrl("batches", { q, state: one })}
            aria-current=${one === state ? "true" : undefined}>${one || "all"}</a> `,
        )}</nav>
        <${FilterField} view="batches" value=${q} by="the beginning of the name"
            keep=${{ state }} />
        ${
          batches.length > 0 &&
          html`<table class="stack" aria-label="Batches"><thead><tr>
            <th>Batch</th><th>State</th><td></td><th class="n">Completed</th>
            <th class="n mid">Parked</th><th class="n">Left <small></small></th>
            <th class="wide">Queue</th><th class="n mid">Begun</th></tr></thead>
            <tbody>${batches.map((one) => html`<${BatchRow} key=${one.name} batch=${one} />`)}</tbody>
            </table>`
        }
        ${
          data &&
          all &&
          !batches.length &&
          !q &&
          !state &&
          html`<p>Jobs that are submitted
            with <code>--batch NAME</code> or by <code>muster import</code> appear here.</p>`
        }
        ${
          !all &&
          html`<p><button disabled=${pages.length === 1}
                onClick=${() => setPaged({ of, pages: pages.slice(0, -1) })}>Previous</button>${" "}
            <button disabled=${!data?.next}
                onClick=${() => setPaged({ of, pages: [...pages, data.next] })}>Next</button>
            </p>`
        }`;
}

// The page of one batch: its progress, the jobs that hold it up, and the batches it is connected
// to.

import { path, post } from "./api.js";
import { Bar, countsText, stateOf as stateOfBatch, useTimeLeft } from "./batches.js";
import { Graph } from "./graph.js";
import { Act, brief, Confirm, Head, html, Terms, Waiting, warning } from "./parts.js";
import { link, route } from "./router.js";
import { may, seesAll, useGet } from "./store.js";
import { count, counted, exactTime, howFar, span } from "./text.js";
import { stateOf, waitsFor } from "./waits.js";
import { useState } from "./vendor/hooks.js";

/** @param {Batch} batch @param {number | null} left */
function batchTitle(batch, left) {
    const { name, parked, pending, created_at, ended_at } = batch;
    switch (stateOfBatch(batch)) {
    case "cancelled": return `${name} was cancelled`;
    case "waiting": return `${name} is waiting, with ${counted(pending, "job")} to go`;
    case "open": return `${name} is open, with ${counted(pending, "job")} to go`;
    case "running": return `${name} is running, ${
        left ? `about ${span(left)}` : counted(pending, "job")} left`;
    case "parked": return `${name} is held up by ${counted(parked, "parked job")}`;
    case "failed": return `${name} has failed`;
    default: return `${name} completed in ${
        span(Date.parse(ended_at ?? created_at) - Date.parse(created_at))}`;
    }
}

/** @param {{member: Member}} $ */
function MemberRow({ member }) {
    const { data } = useGet(path("jobs", member.id), {}, 5000);
    const job = /** @type {Job | null} */ (data?.state === member.state ? data : null);
    const state = job ? stateOf(job) : member.state;
    const why = !job ? "" : job.state === "running" ? howFar(job.progress) || `on ${job.worker}`
        : job.error && ["parked", "retry"].includes(state) ? job.error.message || job.error.code
        : job.waits ? waitsFor(job) : "";
    return html`<tr><td data-state=${state}>${state.replace("_", " ")}</td>
        <th scope="row"><a href=${link("job", { id: member.id })}>${member.kind}</a></th>
        <td class="cut fill"><small>${brief(why)}</small></td>
        <td class="wide"><code>${member.id}</code></td></tr>`;
}

/** @param {{batch: Batch}} $ */
function HeldBy({ batch: { held_by: members = [], pending, parked } }) {
    return members.length > 0 && html`<div class="head"><h2>Who holds it up</h2>${
            members.length < pending + parked &&
            html`<small>${members.length} of ${count(pending + parked)}</small>`}</div>
        <table class="stack" aria-label="Who holds it up"><tbody>${members.map(member =>
            html`<${MemberRow} key=${member.id} member=${member} />`)}</tbody></table>`;
}

/** @param {{batch: Batch}} $ */
const BatchFacts = ({ batch }) => html`<div class="head"><h2>Batch</h2>
        <a href=${`v1/${path("batches", batch.name)}`} target="_blank">JSON</a></div>
    <${Terms} rows=${[
        ["Members", html`<a href=${link("jobs", { q: `batch:${batch.name}` })}>${
            counted(batch.members, "job")}</a>`],
        ["Waiting for it", batch.waiters && counted(batch.waiters, "job")],
        ["Queue", html`<a href=${link("queue", { name: batch.queue })}>${batch.queue}</a>`],
        ["Begun", exactTime(batch.created_at)],
        ["Sealed", batch.sealed_at ? exactTime(batch.sealed_at) : "when a job first waits for it"],
        ["Ended", batch.ended_at && exactTime(batch.ended_at)],
        ["Results", batch.results_dropped
            ? `${count(batch.results_dropped)} were not kept: the disk was full`
            : batch.results && html`<a href=${`v1/${path("batches", batch.name, "results")}`}
                target="_blank">${count(batch.results)} kept</a>`]]} />`;

/** @param {{name: string}} $ */
function BatchView({ name }) {
    const { data, error } = useGet(path("batches", name), {}, 1000);
    const batch = /** @type {Batch | null} */ (data), left = useTimeLeft(batch);
    const [confirming, setConfirming] = useState(false);
    if (error?.gone || !name)
        return html`<${Head} title="Batch ${name} was not found" tab="No batch" />
            <p>A batch is kept for a day after its last job has gone.${" "}
                <a href=${link("batches")}>All batches</a></p>`;
    if (!batch) return html`<${Waiting} title=${name} error=${error} />`;
    const order = (/** @type {string} */ what, /** @type {string} */ state = "") =>
        post(`jobs/${what}`, { batch: name, state, queue: seesAll() ? "" : batch.queue });
    const close = () => setConfirming(false);
    return html`<${Head} title=${batchTitle(batch, left)} tab=${`${name}: ${stateOfBatch(batch)}`}
            quiet=${batch.pending > 0}><div>
            ${batch.parked > 0 && html`<${Act} class="go" label="Retry ${count(batch.parked)}"
                run=${() => order("retry", "parked")} /> `}
            ${batch.pending > 0 && may("operate") && html`<button aria-expanded=${confirming}
                onClick=${() => setConfirming(!confirming)}>Cancel…</button>`}</div><//>
        ${confirming && html`<${Confirm} label="Cancel ${name}" run=${() => order("cancel")}
            close=${close}>${warning("cancel", counted(batch.pending, "unfinished job"))}${
            batch.waiters ? " Jobs that need the batch to complete are cancelled too." : ""}<//>`}
        <${Bar} batch=${batch} /><p class="under">${countsText(batch)}</p>
        <${Graph} name=${name} />
        <div class="two">${batch.held_by?.length ? html`<section><${HeldBy} batch=${batch} />
            </section>` : ""}<section><${BatchFacts} batch=${batch} /></section></div>`;
}

export function BatchPage() {
    const name = route().params.get("name") ?? "";
    return html`<${BatchView} key=${name} name=${name} />`;
}

// The page of one batch: its progress, the jobs that hold it up, and the batches it is connected
// to.

import { apiPath, post } from "./api.js";
import { BatchProgressBar, batchDisplayState, formatBatchCounts, useTimeLeft } from "./batches.js";
import { shownName } from "./envelope.js";
import { BatchGraph } from "./graph.js";
import {
  ActionButton,
  ConfirmPrompt,
  DefinitionList,
  LoadingOrError,
  PageHeading,
  html,
  orderWarningText,
  toOneLine,
} from "./parts.js";
import { currentRoute, viewUrl } from "./router.js";
import { hasRole, hasUnscopedToken, useGet } from "./store.js";
import { formatCount, formatDuration, formatExactTime, formatProgress, pluralize } from "./text.js";
import { callStepBatchName, describeWaitReason, displayState, quoteNames } from "./waits.js";
import { useState } from "./vendor/hooks.js";

/** @param {Batch} batch @param {number | null} left */
function batchTitle(batch, left) {
  const { name, parked, pending, created_at, ended_at } = batch;
  switch (batchDisplayState(batch)) {
    case "cancelled":
      return `${name} was cancelled`;
    case "waiting":
      return `${name} is waiting, with ${pluralize(pending, "job")} to go`;
    case "open":
      return `${name} is open, with ${pluralize(pending, "job")} to go`;
    case "running":
      return `${name} is running, ${
        left ? `about ${formatDuration(left)}` : pluralize(pending, "job")
      } left`;
    case "parked":
      return `${name} is held up by ${pluralize(parked, "parked job")}`;
    case "failed":
      return `${name} has failed`;
    default:
      return `${name} completed in ${formatDuration(
        Date.parse(ended_at ?? created_at) - Date.parse(created_at),
      )}`;
  }
}

/** @param {{member: Member}} $ */
function MemberRow({ member }) {
  const { data } = useGet(apiPath("jobs", member.id), {}, 5000);
  const job = /** @type {Job | null} */ (data?.state === member.state ? data : null);
  const state = job ? displayState(job) : member.state;
  const why = !job
    ? ""
    : job.state === "running"
      ? formatProgress(job.progress) || `on ${job.worker}`
      : job.error && ["parked", "retry"].includes(state)
        ? job.error.message || job.error.code
        : job.waits
          ? describeWaitReason(job)
          : "";
  return html`<tr><td data-state=${state}>${state.replace("_", " ")}</td>
        <th scope="row"><a href=${viewUrl("job", { id: member.id })}>${shownName(
          data ?? member,
        )}</a></th>
        <td class="cut fill"><small>${toOneLine(why)}</small></td>
        <td class="wide"><code>${member.id}</code></td></tr>`;
}

/** @param {{batch: Batch}} $ */
function BlockingMembers({ batch: { held_by: members = [], pending, parked } }) {
  return (
    members.length > 0 &&
    html`<div class="head"><h2>Who holds it up</h2>${
      members.length < pending + parked &&
      html`<small>${members.length} of ${formatCount(pending + parked)}</small>`
    }</div>
        <table class="stack" aria-label="Who holds it up"><tbody>${members.map(
          (member) => html`<${MemberRow} key=${member.id} member=${member} />`,
        )}</tbody></table>`
  );
}

/** Lists the parked children of a call, on its caller's page. @param {{job: Job, step: Step}} $ */
export function ParkedChildren({ job, step }) {
  const { data } = useGet(apiPath("batches", callStepBatchName(job, step)));
  if (!data?.parked) return null;
  const { parked, held_by: members = [] } = /** @type {Batch} */ (data);
  return html`<div class="head"><h2>${quoteNames([step.name])} has ${pluralize(
    parked,
    "parked job",
  )}</h2></div>
        <table class="stack" aria-label="Parked children"><tbody>${members
          .filter((member) => member.state === "parked")
          .map(
            (member) => html`<${MemberRow} key=${member.id} member=${member} />`,
          )}</tbody></table>`;
}

/** @param {{batch: Batch}} $ */
const BatchFacts = ({ batch }) => html`<div class="head"><h2>Batch</h2>
        <a href=${`v1/${apiPath("batches", batch.name)}`} target="_blank">JSON</a></div>
    <${DefinitionList} rows=${[
      [
        "Members",
        html`<a href=${viewUrl("jobs", { q: `batch:${batch.name}` })}>${pluralize(
          batch.members,
          "job",
        )}</a>`,
      ],
      ["Waiting for it", batch.waiters && pluralize(batch.waiters, "job")],
      ["Queue", html`<a href=${viewUrl("queue", { name: batch.queue })}>${batch.queue}</a>`],
      ["Begun", formatExactTime(batch.created_at)],
      [
        "Sealed",
        batch.sealed_at ? formatExactTime(batch.sealed_at) : "when a job first waits for it",
      ],
      ["Ended", batch.ended_at && formatExactTime(batch.ended_at)],
      [
        "Results",
        batch.results_dropped
          ? `${formatCount(batch.results_dropped)} were not kept: the disk was full`
          : batch.results &&
            html`<a href=${`v1/${apiPath("batches", batch.name, "results")}`}
                target="_blank">${formatCount(batch.results)} kept</a>`,
      ],
    ]} />`;

/** @param {{name: string}} $ */
function BatchView({ name }) {
  const { data, error } = useGet(apiPath("batches", name), {}, 1000);
  const batch = /** @type {Batch | null} */ (data),
    left = useTimeLeft(batch);
  const [confirming, setConfirming] = useState(false);
  if (error?.isGone || !name)
    return html`<${PageHeading} title="Batch ${name} was not found" tab="No batch" />
            <p>A batch is kept for a day after its last job has gone.${" "}
                <a href=${viewUrl("batches")}>All batches</a></p>`;
  if (!batch) return html`<${LoadingOrError} title=${name} error=${error} />`;
  const order = (/** @type {string} */ what, /** @type {string} */ state = "") =>
    post(`jobs/${what}`, { batch: name, state, queue: hasUnscopedToken() ? "" : batch.queue });
  const close = () => setConfirming(false);
  return html`<${PageHeading} title=${batchTitle(batch, left)}
        tab=${`${name}: ${batchDisplayState(batch)}`} quiet=${batch.pending > 0}><div>
            ${
              batch.parked > 0 &&
              html`<${ActionButton} class="go"
                label="Retry ${formatCount(batch.parked)}"
                run=${() => order("retry", "parked")} /> `
            }
            ${
              batch.pending > 0 &&
              hasRole("operate") &&
              html`<button aria-expanded=${confirming}
                onClick=${() => setConfirming(!confirming)}>Cancel…</button>`
            }</div><//>
        ${
          confirming &&
          html`<${ConfirmPrompt} label="Cancel ${name}" run=${() => order("cancel")}
            close=${close}>${orderWarningText(
              "cancel",
              pluralize(batch.pending, "unfinished job"),
            )}${
              batch.waiters ? " Jobs that need the batch to complete are cancelled too." : ""
            }<//>`
        }
        <${BatchProgressBar} batch=${batch} /><p class="under">${formatBatchCounts(batch)}</p>
        <${BatchGraph} name=${name} />
        <div class="two">${
          batch.held_by?.length
            ? html`<section><${BlockingMembers}
            batch=${batch} />
            </section>`
            : ""
        }<section><${BatchFacts} batch=${batch} /></section></div>`;
}

export function BatchPage() {
  const name = currentRoute().params.get("name") ?? "";
  return html`<${BatchView} key=${name} name=${name} />`;
}

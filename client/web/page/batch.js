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
      if (left) return `${name} is running, about ${formatDuration(left)} left`;
      return `${name} is running, ${pluralize(pending, "job")} left`;
    case "parked":
      return `${name} is held up by ${pluralize(parked, "parked job")}`;
    case "failed":
      return `${name} has failed`;
    default: {
      const took = Date.parse(ended_at ?? created_at) - Date.parse(created_at);
      return `${name} completed in ${formatDuration(took)}`;
    }
  }
}

/** Says what a member is doing, or why it is not running. @param {Job} job */
function describeMember(job) {
  if (job.state === "running") return formatProgress(job.progress) || `on ${job.worker}`;
  const failed = ["parked", "retry"].includes(displayState(job));
  if (failed && job.error) return job.error.message || job.error.code;
  return job.waits ? describeWaitReason(job) : "";
}

/** @param {{member: Member}} $ */
function MemberRow({ member }) {
  const { id } = member;
  const { data: job } = useGet(apiPath("jobs", id), {}, 5000);
  const upToDate = job?.state === member.state;
  const state = upToDate ? displayState(job) : member.state;
  return html`
    <tr>
      <td data-state=${state}>${state.replace("_", " ")}</td>
      <th scope="row"><a href=${viewUrl("job", { id })}>${shownName(job ?? member)}</a></th>
      <td class="cut fill"><small>${upToDate && toOneLine(describeMember(job))}</small></td>
      <td class="wide"><code>${id}</code></td>
    </tr>`;
}

/** @param {{label: string, members: Member[]}} $ */
const MemberTable = ({ label, members }) => html`
  <table class="stack" aria-label=${label}>
    <tbody>
      ${members.map((member) => html`<${MemberRow} key=${member.id} member=${member} />`)}
    </tbody>
  </table>`;

/** @param {{batch: Batch}} $ */
function BlockingMembers({ batch: { held_by: members, pending, parked } }) {
  if (!members?.length) return null;
  const total = pending + parked;
  return html`
    <section>
      <div class="head">
        <h2>Remaining jobs</h2>
        ${members.length < total && html`<small>${members.length} of ${formatCount(total)}</small>`}
      </div>
      <${MemberTable} label="Remaining jobs" members=${members} />
    </section>`;
}

/** Lists the parked children of a call, on its caller's page. @param {{job: Job, step: Step}} $ */
export function ParkedChildren({ job, step }) {
  const { data } = useGet(apiPath("batches", callStepBatchName(job, step)));
  if (!data?.parked) return null;
  const { parked, held_by: members = [] } = /** @type {Batch} */ (data);
  const children = members.filter((member) => member.state === "parked");
  return html`
    <div class="head">
      <h2>${quoteNames([step.name])} has ${pluralize(parked, "parked job")}</h2>
    </div>
    <${MemberTable} label="Parked children" members=${children} />`;
}

/** @param {Batch} batch */
function describeResults({ name, results, results_dropped: dropped }) {
  if (dropped) return `${formatCount(dropped)} were not kept: the disk was full`;
  if (!results) return null;
  const url = `v1/${apiPath("batches", name, "results")}`;
  return html`<a href=${url} target="_blank">${formatCount(results)} kept</a>`;
}

/** @param {{batch: Batch}} $ */
function BatchFacts({ batch }) {
  const { name, queue, members, waiters, created_at, sealed_at, ended_at } = batch;
  const membersUrl = viewUrl("jobs", { q: `batch:${name}` });
  const rows = [
    ["Members", html`<a href=${membersUrl}>${pluralize(members, "job")}</a>`],
    ["Waiting for it", waiters && pluralize(waiters, "job")],
    ["Queue", html`<a href=${viewUrl("queue", { name: queue })}>${queue}</a>`],
    ["Created", formatExactTime(created_at)],
    ["Sealed", sealed_at ? formatExactTime(sealed_at) : "when a job first waits for it"],
    ["Ended", ended_at && formatExactTime(ended_at)],
    ["Results", describeResults(batch)],
  ];
  return html`
    <section>
      <div class="head">
        <h2>Batch</h2>
        <a href="v1/${apiPath("batches", name)}" target="_blank">JSON</a>
      </div>
      <${DefinitionList} rows=${rows} />
    </section>`;
}

/** @param {{name: string}} $ */
const BatchNotFound = ({ name }) => html`
  <${PageHeading} title="Batch ${name} was not found" tab="No batch" />
  <p>
    A batch is kept for a day after its last job is gone.${" "}
    <a href=${viewUrl("batches")}>All batches</a>
  </p>`;

/** @param {{name: string}} $ */
function BatchView({ name }) {
  const { data, error } = useGet(apiPath("batches", name), {}, 1000);
  const batch = /** @type {Batch | null} */ (data);
  const left = useTimeLeft(batch);
  const [confirming, setConfirming] = useState(false);
  if (error?.isGone || !name) return html`<${BatchNotFound} name=${name} />`;
  if (!batch) return html`<${LoadingOrError} title=${name} error=${error} />`;

  /** @param {string} what @param {string} [state] */
  const order = (what, state = "") =>
    post(`jobs/${what}`, { batch: name, state, queue: hasUnscopedToken() ? "" : batch.queue });
  const retryButton = html`
    <${ActionButton} class="go" label="Retry ${formatCount(batch.parked)}"
      run=${() => order("retry", "parked")} /> `;
  const cancelButton = html`
    <button aria-expanded=${confirming} onClick=${() => setConfirming(!confirming)}>
      Cancel…
    </button>`;
  const confirmation = html`
    <${ConfirmPrompt} label="Cancel ${name}" run=${() => order("cancel")}
      close=${() => setConfirming(false)}>
      ${orderWarningText("cancel", pluralize(batch.pending, "unfinished job"))}
      ${batch.waiters > 0 && " Jobs that need the batch to complete are cancelled too."}
    <//>`;
  const tab = `${name}: ${batchDisplayState(batch)}`;
  return html`
    <${PageHeading} title=${batchTitle(batch, left)} tab=${tab} quiet=${batch.pending > 0}>
      <div>
        ${batch.parked > 0 && retryButton}
        ${batch.pending > 0 && hasRole("operate") && cancelButton}
      </div>
    <//>
    ${confirming && confirmation}
    <${BatchProgressBar} batch=${batch} />
    <p class="under">${formatBatchCounts(batch)}</p>
    <${BatchGraph} name=${name} />
    <div class="two">
      <${BlockingMembers} batch=${batch} />
      <${BatchFacts} batch=${batch} />
    </div>`;
}

export function BatchPage() {
  const name = currentRoute().params.get("name") ?? "";
  return html`<${BatchView} key=${name} name=${name} />`;
}

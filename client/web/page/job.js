// The page of one job: what happens to it on the left, its args and options on the right.

import { apiPath, get, post } from "./api.js";
import { NOT_KEPT, RunAgainForm, areArgsKept, formatSubmitCommand } from "./again.js";
import { AttemptLog, Attempts, explainError } from "./attempts.js";
import { ParkedChildren } from "./batch.js";
import { BatchLink } from "./batches.js";
import { bullMqMeta, isCeleryTask, openEnvelope, shownCheckpoint, shownName } from "./envelope.js";
import { useLiveJob } from "./follow.js";
import { GroupLink } from "./limits.js";
import {
  ActionButton,
  ConfirmPrompt,
  CopyButton,
  DefinitionList,
  LoadingOrError,
  PageHeading,
  escapeControls,
  html,
  orderWarningText,
  toOneLine,
} from "./parts.js";
import { useJobOrderTexts } from "./audit.js";
import { hasOwnBackoff } from "./preview.js";
import { currentRoute, navigate, viewUrl } from "./router.js";
import { SignalForm, sendSignal } from "./signal.js";
import { StepsTable } from "./steps.js";
import { hasRole, useCachedRead, useGet } from "./store.js";
import {
  brokerNow,
  formatCount,
  formatDuration,
  formatExactTime,
  formatHhMmSs,
  formatProgress,
  formatRate,
  formatTime,
  ofMaxAttempts,
  pluralize,
} from "./text.js";
import { FOLD_BYTES, JobValue, WholeValue, jsonBytes } from "./value.js";
import {
  StartConditions,
  StepWaitNotice,
  awaitedStep,
  describeStepWait,
  describeWaitReason,
  displayState,
  hasEnded,
  stepWaitState,
} from "./waits.js";
import { useMemo, useState } from "./vendor/hooks.js";

const SOON_MS = 300000; // a time this near is shown with seconds
const PAST = 50; // completed jobs read for the usual duration
const NAME_BYTES = 256; // the start of the args that names a mail
const REFRESH_MS = 1000;
const SLOW_REFRESH_MS = 30000; // for a job that has ended

/** @typedef {[string, any][]} Facts */
/** @typedef {{median: number, longest: number, count: number}} UsualDuration */

/** @param {Job} job */
const isEndedOrParked = (job) => hasEnded(job) || job.state === "parked";

/** @param {Job} job */
const isWaiting = (job) => !isEndedOrParked(job) && job.state !== "running";

/** Whether the reader probably wants to know why the last attempt did not complete.
 * @param {Job} job */
function beginsWithLog(job) {
  if (job.state === "completed" || stepWaitState(job)) return false;
  return job.state === "parked" || job.failures > 0;
}

/** Returns when the job first started. For a job with steps that is its first attempt, while
 * started_at is its last; if that attempt is no longer kept, its first step serves.
 * @param {Job} job */
function firstStartTime({ steps, attempts: [oldest], started_at: last }) {
  if (!steps || !oldest) return last;
  return oldest.attempt === 1 ? oldest.started_at : steps[0].started_at;
}

/** @param {string | null} from @param {string | null} to */
const msBetween = (from, to) => (from && to ? Date.parse(to) - Date.parse(from) : null);

// ---- progress ----

/** Estimates the ms left and the units per second, from this run's first and latest progress
 * report. Returns null if they are too close. @param {Progress | null} progress */
function estimatePace(progress) {
  const { percent, first_percent: first, at, first_at: since, total } = progress ?? {};
  if (!at || !since || typeof percent !== "number" || typeof first !== "number") return null;
  const ms = Date.parse(at) - Date.parse(since);
  const gained = percent - first;
  if (ms < 1000 || gained <= 0) return null;
  const sinceReport = brokerNow() - Date.parse(at);
  const left = ((100 - percent) / gained) * ms - sinceReport;
  const units = (gained / 100) * (total ?? 0);
  return { left: Math.max(left, 0), perSecond: (units / ms) * 1000 };
}

/** Returns the median and the longest run time of the latest completed jobs with this job's kind
 * and name, or null if there are too few. @param {Job} like */
async function readUsualDuration(like) {
  const { jobs } = /** @type {Jobs} */ (
    await get("jobs", { kind: like.kind, state: "completed", limit: PAST, preview: NAME_BYTES })
  );
  const took = jobs
    .filter((job) => shownName(job) === shownName(like))
    .map((job) => msBetween(job.started_at, job.finished_at) ?? 0)
    .sort((a, b) => a - b);
  const count = took.length;
  if (count < 3) return null;
  return { median: took[Math.floor(count / 2)], longest: took[count - 1], count };
}

/** @param {{job: Job}} $ */
function ProgressBar({ job: { state, progress } }) {
  if (state !== "running" || !progress) return null;
  const { percent } = progress;
  const known = typeof percent === "number";
  const pace = estimatePace(progress);
  const rate = pace?.perSecond ?? 0;
  return html`
    ${known && html`<progress max="100" value=${percent} aria-label="Progress"></progress>`}
    <div class="head under">
      ${known && html`<b>${Math.floor(percent)} %</b>`}
      <span dir="auto">${escapeControls(formatProgress(progress))}</span>
      ${rate !== 0 && html`<small class="mid">${formatRate(rate)} per second</small>`}
      ${pace && html`<small>done at about ${formatTime(brokerNow() + pace.left, true)}</small>`}
    </div>`;
}

// ---- the heading ----

/** Formats a time, with seconds if it is near. @param {string | null} time */
function formatClockTime(time) {
  const ms = time ? Date.parse(time) : brokerNow();
  return Math.abs(ms - brokerNow()) < SOON_MS ? formatHhMmSs(ms) : formatTime(ms, true);
}

/** Whether a cancelled job was ended by the failure of its last attempt. @param {Job} job */
function wasDiscarded({ attempts, error }) {
  const last = attempts.at(-1);
  return last?.outcome === "failed" && last.code === error?.code;
}

/** @param {Job} job */
function jobTitle(job) {
  const name = shownName(job);
  const reason = toOneLine(job.error?.message || job.error?.code || "no reason given");
  if (job.stopping) return `${name} is stopping`;
  if (stepWaitState(job)) return `${name} is ${describeStepWait(job)}`;
  switch (displayState(job)) {
    case "running": {
      const left = estimatePace(job.progress)?.left;
      if (left) return `${name} is running, about ${formatDuration(left)} left`;
      return `${name} is running, started at ${formatClockTime(firstStartTime(job))}`;
    }
    case "scheduled":
      return `${name} starts at ${formatClockTime(job.run_at)}`;
    case "retry": {
      const attempt = `${job.failures + 1}${ofMaxAttempts(job)}`;
      return `${name} retries at ${formatClockTime(job.run_at)}, attempt ${attempt}`;
    }
    case "completed": {
      const took = msBetween(firstStartTime(job), job.finished_at) ?? 0;
      return `${name} completed in ${formatDuration(took)}`;
    }
    case "parked":
      return `${name} failed: ${reason}`;
    case "cancelled":
      if (wasDiscarded(job)) return `${name} failed and was discarded: ${reason}`;
      if (job.error?.code === "superseded") return `${name} failed, and a newer job replaced it`;
      return `${name} was cancelled`;
    case "expired":
      return `${name} expired before it ran`;
    default:
      return `${name} is waiting: ${describeWaitReason(job)}`;
  }
}

/** @param {Job} job */
function tabTitle(job) {
  const percent = job.progress?.percent;
  if (job.state === "running" && percent) return `${Math.floor(percent)} % of ${shownName(job)}`;
  return `${shownName(job)}: ${displayState(job).replace("_", " ")}`;
}

// ---- actions ----

/** @param {Job} job */
const canCancel = (job) => !isEndedOrParked(job) && !job.stopping && hasRole("submit");

/** @param {Job} job */
const canDelete = (job) => isEndedOrParked(job) && hasRole("operate");

/** @param {Job} job */
const canRestart = (job) => job.state === "parked" && Boolean(job.steps) && hasRole("operate");

/** @param {{job: Job, close: () => void}} $ */
function ConfirmCancel({ job, close }) {
  if (!canCancel(job)) return null;
  const run = () => post(apiPath("jobs", job.id, "cancel"));
  return html`
    <${ConfirmPrompt} label="Cancel 1 job" need="submit" run=${run} close=${close}>
      ${orderWarningText("cancel", "1 job")}
    <//>`;
}

/** @param {{job: Job, close: () => void}} $ */
function ConfirmDelete({ job, close }) {
  if (!canDelete(job)) return null;
  const run = async () => {
    await post(apiPath("jobs", job.id, "delete"));
    navigate(viewUrl("jobs", { q: `state:${job.state}` }));
  };
  return html`
    <${ConfirmPrompt} label="Delete 1 job" run=${run} close=${close}>
      ${orderWarningText("delete", "1 job")}
    <//>`;
}

/** @param {{job: Job, close: () => void}} $ */
function ConfirmRestart({ job, close }) {
  const [newKeys, setNewKeys] = useState(false);
  if (!canRestart(job)) return null;
  const params = { from_start: true, ...(newKeys && { new_keys: true }) };
  const run = () => post(apiPath("jobs", job.id, "retry"), params);
  const steps = pluralize(job.steps?.length ?? 0, "step");
  return html`
    <${ConfirmPrompt} label="Drop ${steps} and retry" run=${run} close=${close}>
      This permanently drops the job's steps, signals and checkpoint.<br />
      Steps run again with the same keys, so a payment service ignores a repeated charge.${" "}
      With new keys, it charges again.<br />
      <label class="tick">
        <input type="checkbox" checked=${newKeys} onChange=${() => setNewKeys(!newKeys)} /> New keys
      </label>
    <//>`;
}

/** `open` names the form or confirmation that is shown below the buttons.
 * @param {{job: Job, open: string, setOpen: (what: string) => void}} $ */
function JobActions({ job, open, setOpen }) {
  /** @param {string} what @param {string} label @param {string} [look] */
  const orderButton = (what, label, look) => {
    const run = () => post(apiPath("jobs", job.id, what));
    return html`<${ActionButton} key=${what} class=${look} label=${label} run=${run} /> `;
  };
  /** @param {string} what @param {string} label */
  const toggleButton = (what, label) => {
    const toggle = () => setOpen(open === what ? "" : what);
    return html`<button key=${what} aria-expanded=${open === what} onClick=${toggle}>
      ${label}…
    </button> `;
  };
  /** @param {Step} sleep */
  const skipButton = ({ name }) => html`
    <${ActionButton} key="skip ${name}" need="submit" label="Skip sleep"
      run=${() => sendSignal(job, name)} /> `;

  const parked = job.state === "parked";
  const awaitsRetry = displayState(job) === "retry" && job.failures > 0;
  const canRetry = parked || awaitsRetry;
  const delayed = job.state === "scheduled" && job.run_at !== null;
  // A job that waits at a step would only replay its steps and wait again.
  const canRunNow = delayed && !canRetry && !stepWaitState(job);
  const againLabel = areArgsKept(job) ? "Run again" : "Run again with new args";
  const step = awaitedStep(job);
  return html`
    <div>
      ${canRunNow && orderButton("run-now", "Run now")}
      ${canRetry && orderButton("retry", parked ? "Retry" : "Run now", "go")}
      ${canRestart(job) && toggleButton("restart", "Retry from the start")}
      ${step?.type === "wait" && hasRole("submit") && toggleButton("signal", "Send signal")}
      ${step?.type === "sleep" && skipButton(step)}
      ${isEndedOrParked(job) && hasRole("submit") && toggleButton("again", againLabel)}
      ${canCancel(job) && toggleButton("cancel", "Cancel")}
      ${canDelete(job) && toggleButton("delete", "Delete")}
      <${CopyButton} text=${() => formatSubmitCommand(job)} label="Copy as command" />
    </div>`;
}

// ---- args and options ----

/** @param {{job: Job}} $ */
function EnvelopeFields({ job }) {
  const envelope = useMemo(() => openEnvelope(job), [job.args, job.meta]);
  if (!envelope) return null;
  const { library, fields } = envelope;
  return html`
    <details>
      <summary>${library}</summary>
      <${WholeValue} label=${library} value=${fields} file="${job.id}-${library}" />
    </details>`;
}

/** The fields of an envelope are part of the args, so they may have to wait for all of them.
 * @param {{job: Job}} $ */
function JobArgs({ job }) {
  const [whole, setWhole] = useState(/** @type {Job | null} */ (null));
  const none = areArgsKept(job) ? "null" : NOT_KEPT;
  return html`
    <${JobValue} job=${job} name="args" title="Args" none=${none} onRead=${setWhole} />
    <${EnvelopeFields} job=${job.cut?.args && whole ? whole : job} />`;
}

/** @param {Job} job */
const hasLargeCheckpoint = (job) =>
  Boolean(job.cut?.checkpoint) || jsonBytes(job.checkpoint) > FOLD_BYTES;

/** Joins the parts that apply. @param {unknown[]} parts */
const commaList = (...parts) => parts.filter(Boolean).join(", ");

/** What the job is, and where it belongs. @param {Job} job @returns {Facts} */
function identityFacts(job) {
  const bullMq = bullMqMeta(job);
  const queueUrl = viewUrl("queue", { name: job.queue });
  const group = html`
    <${GroupLink} queue=${job.queue} group=${job.group_key} />
    ${job.ordered && ", in order"}
    ${job.skip_parked && ", skipped if parked"}`;
  const after = job.after?.map((name) => html`<${BatchLink} name=${name} />, `);
  const unique = job.unique_key && `${escapeControls(job.unique_key)}, until ${job.unique_until}`;
  return [
    ["ID", html`<code>${job.id}</code>`],
    ["Name", toOneLine(bullMq?.bullmq)],
    ["jobId", toOneLine(bullMq?.moved?.id ?? bullMq?.opts?.jobId)],
    ["Kind", html`<a href=${viewUrl("jobs", { q: `kind:${job.kind}` })}>${job.kind}</a>`],
    ["Queue", html`<a href=${queueUrl}>${job.queue}</a>, priority ${job.priority}`],
    ["Group", job.group_key && group],
    ["Batch", job.batch && html`<${BatchLink} name=${job.batch} />`],
    ["After", after && html`${after}if ${job.run_if}`],
    ["Unique key", unique],
  ];
}

/** @param {Job} job */
function describeSubmission(job) {
  const submitted = formatExactTime(job.created_at);
  if (job.failures + job.losses !== 0) return submitted;
  const waited = msBetween(job.created_at, firstStartTime(job));
  if (waited === null) return submitted;
  return `${submitted}, started ${formatDuration(waited)} later`;
}

/** @param {UsualDuration} usual */
const describeUsualDuration = ({ median, longest, count }) =>
  `${formatDuration(median)}, at most ${formatDuration(longest)} (last ${count})`;

/** @param {Job} job @param {UsualDuration | null} usual @returns {Facts} */
function timingFacts(job, usual) {
  const debounceMax = job.debounce_max && `at most ${job.debounce_max}`;
  const schedule = html`
    <a href=${viewUrl("schedules", { q: job.schedule })}>${job.schedule}</a>
    ${job.nominal_time && `, for ${formatTime(job.nominal_time)}`}`;
  return [
    ["Debounce", job.debounce && commaList(job.debounce, debounceMax)],
    ["Submitted", describeSubmission(job)],
    ["Finished", job.finished_at && formatExactTime(job.finished_at)],
    // For a job with steps, lists have only the time of the last run.
    ["Usually takes", usual && !job.steps && describeUsualDuration(usual)],
    ["Schedule", job.schedule && schedule],
  ];
}

/** @param {Job} job @returns {Facts} */
function failureFacts(job) {
  const losses = job.losses && `lost ${pluralize(job.losses, "time")}`;
  const handler = job.on_failure && `runs ${job.on_failure}`;
  const timeouts = commaList(
    `${job.run_timeout} per attempt`,
    job.stall && `${job.stall} without progress or output`,
    job.total_timeout && `${job.total_timeout} in total`,
  );
  return [
    ["Failures", commaList(`${formatCount(job.failures)}${ofMaxAttempts(job)}`, losses)],
    ["Backoff", !hasOwnBackoff(job) && job.backoff],
    ["If it fails", commaList(!isCeleryTask(job) && handler, job.discard_failed && "is discarded")],
    ["If cancelled", job.handle_cancelled && handler && `${handler}, as it does on expiry`],
    ["Timeout", !bullMqMeta(job) && timeouts],
  ];
}

/** @param {{job: Job}} $ */
function JobFacts({ job }) {
  const key = `usual ${job.kind} ${shownName(job)}`;
  const { data: usual } = useCachedRead(key, () => readUsualDuration(job), 30000);
  const orders = useJobOrderTexts(job.id);
  const rows = [
    ...identityFacts(job),
    ...timingFacts(job, usual),
    ...failureFacts(job),
    ["Checkpoint", !hasLargeCheckpoint(job) && toOneLine(shownCheckpoint(job))],
    ["Actions", orders.length > 0 && orders.map((one) => html`<div>${one}</div>`)],
    ["Expires", job.expires_at && formatExactTime(job.expires_at)],
    ["Kept for", job.retain_for && `${job.retain_for} after it has finished`],
    ["Meta", !bullMqMeta(job) && toOneLine(job.meta)],
  ];
  return html`
    <div class="head">
      <h2>Job</h2>
      <a href="v1/${apiPath("jobs", job.id)}" target="_blank">JSON</a>
    </div>
    <${DefinitionList} rows=${rows} />`;
}

// ---- the page ----

/** Explains what a parked job is waiting for, and links to similar ones. @param {{job: Job}} $ */
function ParkedNotice({ job }) {
  const similar = viewUrl("jobs", { q: `state:parked kind:${job.kind}` });
  const parkedAt = formatClockTime(job.finished_at);
  const blocksGroup = job.ordered && !job.skip_parked;
  return html`
    <p>
      It failed ${pluralize(job.failures, "time")} and was parked at ${parkedAt}.${" "}
      ${job.waits?.reason === "gave_way" && "It had attempts left, but the next run was due. "}
      It won't run again until you retry it.${" "}
      ${job.steps && "A retry keeps the steps that are done. "}
      ${blocksGroup && "Later jobs of its group wait until you retry or delete it. "}
      <a href=${similar}>All parked ${job.kind} jobs</a>
    </p>`;
}

/** @param {{job: Job}} $ */
function LastError({ job }) {
  if (!job.failures || !job.error) return null;
  const { code, message } = job.error;
  const attempt = job.attempts.findLast((run) => run.code === code);
  return html`
    <p>
      Last error: <b>${toOneLine(code)}</b> ${message !== code && toOneLine(message)}${" "}
      <small>${attempt && explainError(job, attempt)}</small>
    </p>`;
}

/** @param {{id: string}} $ */
const JobNotFound = ({ id }) => html`
  <${PageHeading} title="Job ${id} was not found" tab="No job" />
  <p>
    It may have been deleted, or it finished longer ago than the broker keeps jobs
    (<code>retain-age</code>). <a href=${viewUrl("jobs")}>All jobs</a>
  </p>`;

/** @param {{job: Job, lines: import("./follow.js").Line[]}} $ */
function JobColumns({ job, lines }) {
  const result = html`<${JobValue} job=${job} name="result" title="Result" none="No result." />`;
  const checkpoint = html`<${JobValue} job=${job} name="checkpoint" title="Checkpoint" />`;
  return html`
    <div class="two">
      <section>
        ${isWaiting(job) && !stepWaitState(job) && html`<${StartConditions} job=${job} />`}
        ${job.state === "completed" && result}
        <${Attempts} job=${job} />
        ${!beginsWithLog(job) && html`<${AttemptLog} job=${job} lines=${lines} />`}
      </section>
      <section>
        <${JobArgs} job=${job} />
        ${hasLargeCheckpoint(job) && checkpoint}
        <${JobFacts} job=${job} />
      </section>
    </div>`;
}

/** @param {{id: string}} $ */
function JobView({ id }) {
  const [open, setOpen] = useState("");
  const [every, setEvery] = useState(REFRESH_MS);
  const { data, error } = useGet(apiPath("jobs", id), { preview: FOLD_BYTES }, every);
  const { job, lines } = useLiveJob(data);
  if (error?.isGone || error?.status === 400) return html`<${JobNotFound} id=${id} />`;
  if (!job) return html`<${LoadingOrError} title="Job ${id}" error=${error} />`;

  const isSettled = hasEnded(job) && !job.stopping;
  const refreshMs = isSettled ? SLOW_REFRESH_MS : REFRESH_MS;
  if (every !== refreshMs) setEvery(refreshMs);

  const close = () => setOpen("");
  const step = awaitedStep(job);
  const awaitsCall = step?.type === "call" && stepWaitState(job);
  return html`
    <${PageHeading} title=${jobTitle(job)} tab=${tabTitle(job)} quiet=${job.state === "running"}>
      <${JobActions} job=${job} open=${open} setOpen=${setOpen} />
    <//>
    ${open === "restart" && html`<${ConfirmRestart} job=${job} close=${close} />`}
    ${open === "cancel" && html`<${ConfirmCancel} job=${job} close=${close} />`}
    ${open === "delete" && html`<${ConfirmDelete} job=${job} close=${close} />`}
    <${ProgressBar} job=${job} />
    ${job.state === "parked" && html`<${ParkedNotice} job=${job} />`}
    ${stepWaitState(job) && html`<${StepWaitNotice} job=${job} />`}
    ${isWaiting(job) && html`<${LastError} job=${job} />`}
    ${open === "again" && html`<${RunAgainForm} job=${job} close=${close} />`}
    ${open === "signal" && html`<${SignalForm} job=${job} step=${step} close=${close} />`}
    ${beginsWithLog(job) && html`<${AttemptLog} job=${job} lines=${lines} />`}
    ${awaitsCall && html`<${ParkedChildren} job=${job} step=${step} />`}
    ${job.steps && html`<${StepsTable} job=${job} steps=${job.steps} />`}
    <${JobColumns} job=${job} lines=${lines} />`;
}

export function JobPage() {
  const id = currentRoute().params.get("id") ?? "";
  if (!id) return html`<${JobNotFound} id="" />`;
  return html`<${JobView} key=${id} id=${id} />`;
}

// The page of one job: what happens to it on the left, its args and options on the right.

import { apiPath, get, post } from "./api.js";
import { NOT_KEPT, RunAgainForm, areArgsKept, formatSubmitCommand } from "./again.js";
import { AttemptLog, Attempts } from "./attempts.js";
import { ParkedChildren } from "./batch.js";
import { BatchLink } from "./batches.js";
import {
  bullMqMeta,
  isCeleryTask,
  openEnvelope,
  shownArgs,
  shownCheckpoint,
  shownName,
  shownResult,
} from "./envelope.js";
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
  prettyPrint,
  toOneLine,
} from "./parts.js";
import { useJobOrderTexts } from "./audit.js";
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
import { useState } from "./vendor/hooks.js";

const SOON_MS = 300000; // a time this near is shown with seconds
const PAST = 50; // completed jobs read for the usual duration

const isEndedOrParked = (/** @type {Job} */ job) => hasEnded(job) || job.state === "parked";

/** Returns when the job first started. For a job with steps that is its first attempt, while
 * started_at is its last; if that attempt is no longer kept, its first step serves.
 * @param {Job} job */
const firstStartTime = ({ steps, attempts: [oldest], started_at: last }) =>
  !steps || !oldest ? last : oldest.attempt === 1 ? oldest.started_at : steps[0].started_at;

/** @param {string | null} from @param {string | null} to */
const msBetween = (from, to) => (from && to ? Date.parse(to) - Date.parse(from) : null);

// ---- progress ----

/** Estimates the ms left and the units per second, from this run's first and latest progress
 * report. Returns null if they are too close. @param {Progress | null} progress */
function estimatePace(progress) {
  const { percent, first_percent: first, at, first_at: since, total } = progress ?? {};
  if (!at || !since || typeof percent !== "number" || typeof first !== "number") return null;
  const ms = Date.parse(at) - Date.parse(since),
    part = percent - first;
  if (ms < 1000 || part <= 0) return null;
  const left = ((100 - percent) / part) * ms - (brokerNow() - Date.parse(at));
  return { left: Math.max(left, 0), each: total ? (((part / 100) * total) / ms) * 1000 : 0 };
}

/** Returns the median and the longest run time of the latest completed jobs with this job's kind
 * and name, or null if there are too few. @param {Job} like */
async function readUsualDuration(like) {
  const { jobs } = /** @type {Jobs} */ (
    await get("jobs", { kind: like.kind, state: "completed", limit: PAST })
  );
  const took = jobs
    .filter((job) => shownName(job) === shownName(like))
    .map((job) => msBetween(job.started_at, job.finished_at) ?? 0)
    .sort((a, b) => a - b);
  return took.length < 3
    ? null
    : { middle: took[took.length >> 1], most: took[took.length - 1], number: took.length };
}

/** @param {{job: Job}} $ */
function ProgressBar({ job }) {
  const { progress } = job,
    found = estimatePace(progress);
  if (job.state !== "running" || !progress) return null;
  const known = typeof progress.percent === "number";
  return html`${
    known &&
    html`<progress max="100" value=${progress.percent}
            aria-label="Progress"></progress>`
  }
        <div class="head under">${known && html`<b>${Math.floor(progress.percent ?? 0)} %</b>`}
            <span dir="auto">${escapeControls(formatProgress(progress))}</span>
            ${
              found?.each ? html`<small class="mid">${formatRate(found.each)} a second</small>` : ""
            }
            ${
              found &&
              html`<small>done at about ${formatTime(brokerNow() + found.left, true)}</small>`
            }</div>`;
}

// ---- the heading ----

/** Formats a time, with seconds if it is near. @param {string | null} time */
const formatClockTime = (time) => {
  const ms = time ? Date.parse(time) : brokerNow();
  return Math.abs(ms - brokerNow()) < SOON_MS ? formatHhMmSs(ms) : formatTime(ms, true);
};

/** Whether a cancelled job was ended by the failure of its last attempt. @param {Job} job */
function failedForGood({ attempts, error }) {
  const last = attempts.at(-1);
  return last?.outcome === "failed" && last.code === error?.code;
}

/** @param {Job} job */
function jobTitle(job) {
  const { error } = job,
    name = shownName(job);
  const failed = error?.message || error?.code || "no reason given";
  if (job.stopping) return `${name} is stopping`;
  if (stepWaitState(job)) return `${name} is ${describeStepWait(job)}`;
  switch (displayState(job)) {
    case "running": {
      const left = estimatePace(job.progress)?.left;
      return left
        ? `${name} is running, about ${formatDuration(left)} left`
        : `${name} is running, started at ${formatClockTime(firstStartTime(job))}`;
    }
    case "scheduled":
      return `${name} starts at ${formatClockTime(job.run_at)}`;
    case "retry":
      return `${name} retries at ${formatClockTime(job.run_at)}, attempt ${
        job.failures + 1
      }${ofMaxAttempts(job)}`;
    case "completed":
      return `${name} completed in ${formatDuration(
        msBetween(firstStartTime(job), job.finished_at) ?? 0,
      )}`;
    case "parked":
      return `${name} failed: ${toOneLine(failed)}`;
    case "cancelled":
      return failedForGood(job)
        ? `${name} failed and was discarded: ${toOneLine(failed)}`
        : `${name} was cancelled`;
    case "expired":
      return `${name} expired before it ran`;
    default:
      return `${name} is waiting: ${describeWaitReason(job)}`;
  }
}

/** @param {Job} job @param {string} what */
const isActionOffered = (job, what) =>
  what === "delete"
    ? isEndedOrParked(job) && hasRole("operate")
    : what === "restart"
      ? job.state === "parked" && Boolean(job.steps) && hasRole("operate")
      : what === "cancel" && !isEndedOrParked(job) && !job.stopping && hasRole("submit");

/** @param {{job: Job, what: string, close: () => void}} $ */
function ConfirmCancelOrDelete({ job, what, close }) {
  const run = async () => {
    await post(apiPath("jobs", job.id, what));
    if (what === "delete") navigate(viewUrl("jobs", { q: `state:${job.state}` }));
  };
  return (
    isActionOffered(job, what) &&
    html`<${ConfirmPrompt} need="submit" run=${run}
        close=${close} label="${what === "delete" ? "Delete" : "Cancel"} 1 job">${orderWarningText(
          what,
          "1 job",
        )}<//>`
  );
}

/** @param {{job: Job, close: () => void}} $ */
function ConfirmRestart({ job, close }) {
  const [newKeys, setNewKeys] = useState(false);
  const run = () =>
    post(apiPath("jobs", job.id, "retry"), {
      from_start: true,
      ...(newKeys && { new_keys: true }),
    });
  return (
    isActionOffered(job, "restart") &&
    html`<${ConfirmPrompt} close=${close} run=${run}
        label="Drop ${pluralize(job.steps?.length ?? 0, "step")} and retry">
        This drops the job's steps, signals and checkpoint for good.<br />
        Steps run again with the same keys, so a payment service ignores a repeated charge.${" "}
        With new keys, it charges again.<br />
        <label class="tick"><input type="checkbox" checked=${newKeys}
            onChange=${() => setNewKeys(!newKeys)} /> New keys</label><//>`
  );
}

/** @param {{job: Job, open: string, turn: (what: string) => void}} $ */
function JobActions({ job, open, turn }) {
  const act = (/** @type {string} */ what) => () => post(apiPath("jobs", job.id, what));
  const toggleButton = (/** @type {string} */ what, /** @type {string} */ label) =>
    html`<button key=${what} aria-expanded=${open === what} onClick=${() => turn(what)}>${
      label
    }…</button> `;
  const retries = job.state === "parked" || (displayState(job) === "retry" && job.failures > 0);
  const delayed =
    !retries && job.state === "scheduled" && job.run_at !== null && !stepWaitState(job); // it would only replay its steps and wait again
  const step = awaitedStep(job);
  return html`<div>
        ${delayed && html`<${ActionButton} key="now" run=${act("run-now")} label="Run now" /> `}
        ${
          retries &&
          html`<${ActionButton} key="retry" class="go" run=${act("retry")}
            label=${job.state === "parked" ? "Retry" : "Run now"} /> `
        }
        ${isActionOffered(job, "restart") && toggleButton("restart", "Retry from the start")}
        ${step?.type === "wait" && hasRole("submit") && toggleButton("signal", "Send signal")}
        ${
          step?.type === "sleep" &&
          html`<${ActionButton} key="skip ${step.name}" need="submit"
            run=${() => sendSignal(job, step.name)} label="Skip sleep" /> `
        }
        ${
          isEndedOrParked(job) &&
          hasRole("submit") &&
          toggleButton("again", areArgsKept(job) ? "Run again" : "Run again with new args")
        }
        ${isActionOffered(job, "cancel") && toggleButton("cancel", "Cancel")}
        ${isActionOffered(job, "delete") && toggleButton("delete", "Delete")}
        <${CopyButton} text=${() => formatSubmitCommand(job)} label="Copy as command" /></div>`;
}

// ---- args and options ----

/** @param {{title: string, value: unknown, none?: string}} $ */
const ValueBlock = ({ title, value, none = "" }) => html`
    <div class="head"><h2>${title}</h2>${
      value !== null && html`<${CopyButton} class="quiet" text=${() => JSON.stringify(value)} />`
    }</div>
    ${
      value === null
        ? html`<p><small>${none}</small></p>`
        : html`<pre dir="auto" tabindex="0" role="region" aria-label=${title}>${prettyPrint(
            value,
          )}</pre>`
    }`;

/** @param {{job: Job}} $ */
function EnvelopeFields({ job }) {
  const envelope = openEnvelope(job);
  return (
    envelope &&
    html`<details><summary>${envelope.library}</summary>
        <pre dir="auto" tabindex="0" role="region" aria-label=${envelope.library}>${prettyPrint(
          envelope.fields,
        )}</pre></details>`
  );
}

/** @param {{job: Job}} $ */
function JobFacts({ job }) {
  const { data: past } = useCachedRead(
    `usual ${job.kind} ${shownName(job)}`,
    () => readUsualDuration(job),
    30000,
  );
  const orders = useJobOrderTexts(job.id),
    bullMq = bullMqMeta(job);
  const began =
    job.failures + job.losses === 0 ? msBetween(job.created_at, firstStartTime(job)) : null;
  const rows = /** @type {[string, any][]} */ ([
    ["ID", html`<code>${job.id}</code>`],
    ["Name", toOneLine(bullMq?.bullmq)],
    ["jobId", toOneLine(bullMq?.opts?.jobId)],
    ["Kind", html`<a href=${viewUrl("jobs", { q: `kind:${job.kind}` })}>${job.kind}</a>`],
    [
      "Queue",
      html`<a href=${viewUrl("queue", { name: job.queue })}>
            ${job.queue}</a>, priority ${job.priority}`,
    ],
    [
      "Group",
      job.group_key &&
        html`<${GroupLink} queue=${job.queue} group=${job.group_key} />${
          job.ordered && ", in order"
        }${job.skip_parked && ", skipped if parked"}`,
    ],
    ["Batch", job.batch && html`<${BatchLink} name=${job.batch} />`],
    [
      "After",
      job.after &&
        html`${job.after.map((name) => html`<${BatchLink} name=${name} />, `)}if ${job.run_if}`,
    ],
    [
      "Unique key",
      job.unique_key && `${escapeControls(job.unique_key)}, until ${job.unique_until}`,
    ],
    [
      "Debounce",
      job.debounce && `${job.debounce}${job.debounce_max ? `, at most ${job.debounce_max}` : ""}`,
    ],
    [
      "Submitted",
      `${formatExactTime(job.created_at)}${
        began === null ? "" : `, started ${formatDuration(began)} later`
      }`,
    ],
    ["Finished", job.finished_at && formatExactTime(job.finished_at)],
    [
      "Usually takes",
      past &&
        !job.steps && // lists have only the time of the last run
        `${formatDuration(past.middle)}, at most ${formatDuration(past.most)} (last ${
          past.number
        })`,
    ],
    [
      "Schedule",
      job.schedule &&
        html`<a
            href=${viewUrl("schedules", { q: job.schedule })}>${job.schedule}</a>${
              job.nominal_time ? `, for ${formatTime(job.nominal_time)}` : ""
            }`,
    ],
    [
      "Failures",
      `${formatCount(job.failures)}${ofMaxAttempts(job)}${
        job.losses ? `, lost ${pluralize(job.losses, "time")}` : ""
      }`,
    ],
    ["Backoff", !openEnvelope(job) && job.backoff], // the other library sets each delay
    [
      "If it fails",
      [
        job.on_failure && !isCeleryTask(job) && `runs ${job.on_failure}`,
        job.discard_failed && "is discarded",
      ]
        .filter(Boolean)
        .join(", "),
    ],
    [
      "If cancelled",
      job.handle_cancelled && job.on_failure && `runs ${job.on_failure}, as it does on expiry`,
    ],
    [
      "Timeout",
      !bullMq &&
        `${job.run_timeout} per attempt${
          job.stall ? `, ${job.stall} without progress or output` : ""
        }${job.total_timeout ? `, ${job.total_timeout} in all` : ""}`,
    ],
    ["Checkpoint", job.checkpoint !== null && toOneLine(shownCheckpoint(job))],
    ["Actions", orders.length > 0 && orders.map((one) => html`<div>${one}</div>`)],
    ["Expires", job.expires_at && formatExactTime(job.expires_at)],
    ["Kept for", job.retain_for && `${job.retain_for} after it has finished`],
    ["Meta", !bullMq && toOneLine(job.meta)],
  ]);
  return html`<div class="head"><h2>Job</h2>
            <a href=${`v1/${apiPath("jobs", job.id)}`} target="_blank">JSON</a></div>
        <${DefinitionList} rows=${rows} />`;
}

/** Explains what a parked job is waiting for, and links to similar ones. @param {{job: Job}} $ */
function ParkedNotice({ job }) {
  const same = viewUrl("jobs", { q: `state:parked kind:${job.kind}` });
  return html`<p>It failed ${pluralize(job.failures, "time")} and was parked at ${formatClockTime(
    job.finished_at,
  )}. It won't run again until you retry it.${" "}
        ${job.steps && "A retry keeps the steps that are done. "}
        ${
          job.ordered &&
          !job.skip_parked &&
          "Later jobs of its group wait until you retry or delete it. "
        }
        <a href=${same}>All parked ${job.kind} jobs</a></p>`;
}

/** @param {{id: string}} $ */
const JobNotFound = ({ id }) => html`<${PageHeading} title="Job ${id} was not found" tab="No job" />
    <p>It may have been deleted, or it finished longer ago than the broker keeps jobs
        (<code>retain-age</code>).${" "}<a href=${viewUrl("jobs")}>All jobs</a></p>`;

/** @param {{id: string}} $ */
function JobView({ id }) {
  const [open, setOpen] = useState("");
  const [every, setEvery] = useState(1000);
  const { data, error } = useGet(apiPath("jobs", id), {}, every);
  const { job, lines } = useLiveJob(data);
  if (error?.isGone || error?.status === 400) return html`<${JobNotFound} id=${id} />`;
  if (!job) return html`<${LoadingOrError} title="Job ${id}" error=${error} />`;
  const over = hasEnded(job) && !job.stopping;
  if (over !== every > 1000) setEvery(over ? 30000 : 1000); // an ended job rarely changes
  const waits = !isEndedOrParked(job) && job.state !== "running";
  const state = displayState(job).replace("_", " "),
    percent = job.progress?.percent;
  const tab =
    job.state === "running" && percent
      ? `${Math.floor(percent)} % of ${shownName(job)}`
      : `${shownName(job)}: ${state}`;
  const close = () => setOpen(""),
    step = awaitedStep(job);
  return html`<${PageHeading} title=${jobTitle(job)} tab=${tab} quiet=${job.state === "running"}>
            <${JobActions} job=${job} open=${open}
                turn=${(/** @type {string} */ what) => setOpen(what === open ? "" : what)} /><//>
        ${
          open === "restart"
            ? html`<${ConfirmRestart} job=${job} close=${close} />`
            : html`<${ConfirmCancelOrDelete} key=${open} job=${job} what=${open} close=${close} />`
        }
        <${ProgressBar} job=${job} />
        ${job.state === "parked" && html`<${ParkedNotice} job=${job} />`}
        ${stepWaitState(job) && html`<${StepWaitNotice} job=${job} />`}
        ${
          waits &&
          job.failures > 0 &&
          job.error &&
          html`<p>Last error: ${toOneLine(job.error.message || job.error.code)}</p>`
        }
        ${open === "again" && html`<${RunAgainForm} job=${job} close=${close} />`}
        ${open === "signal" && html`<${SignalForm} job=${job} step=${step} close=${close} />`}
        ${
          step?.type === "call" &&
          stepWaitState(job) &&
          html`<${ParkedChildren} job=${job} step=${step} />`
        }
        ${job.steps && html`<${StepsTable} job=${job} steps=${job.steps} />`}
        <div class="two">
            <section>
                ${waits && !stepWaitState(job) && html`<${StartConditions} job=${job} />`}
                ${
                  job.state === "completed" &&
                  html`<${ValueBlock} title="Result"
                    value=${shownResult(job)} none="No result." />`
                }
                <${Attempts} job=${job} />
                <${AttemptLog} job=${job} lines=${lines} />
            </section>
            <section><${ValueBlock} title="Args" value=${shownArgs(job)}
                none=${areArgsKept(job) ? "null" : NOT_KEPT} />
            <${EnvelopeFields} job=${job} />
            <${JobFacts} job=${job} /></section>
        </div>`;
}

export function JobPage() {
  const id = currentRoute().params.get("id") ?? "";
  return id ? html`<${JobView} key=${id} id=${id} />` : html`<${JobNotFound} id="" />`;
}

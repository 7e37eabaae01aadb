// Explains why a job does not run yet, and what to do about it.

import { apiPath, post } from "./api.js";
import { ActionButton, CopyableCommand, escapeControls, html, shellQuote } from "./parts.js";
import { viewUrl } from "./router.js";
import { hasRole, useGet } from "./store.js";
import { DAY, brokerNow, formatTime, ofMaxAttempts, pluralize } from "./text.js";

/** The reasons for waiting that lists show as a job's state. With any other reason, a job shows
 * as "ready". */
const REASONS = ["scheduled", "retry", "paused", "no_worker", "drained", "cannot_start"];

/** The texts that follow "KIND is waiting: " for jobs that a limit, their group or a batch holds
 * back. */
const HELD = /** @type {Record<string, string>} */ ({
  limit: "a limit is reached",
  rate: "a rate limit applies",
  hold: "a hold is in place",
  turn: "its group is waiting for its turn",
  group: "another job of its group goes first",
  batch: "an earlier batch has to end first",
  apart: "jobs that lost a worker are kept apart",
});

/** The reasons of a job that waits at one of its steps, with the word for its state. */
const AT_STEP = /** @type {Record<string, string>} */ ({
  sleep: "sleeping",
  signal: "awaiting_signal",
  call: "awaiting_call",
});

/** A wait without a deadline is stored as a delay of ten years. */
const ENDLESS_MS = 5 * 365 * DAY;

/** A waiting job without another reason is behind others. @param {Job} job */
const waitReason = (job) => job.waits?.reason ?? "behind";

/** Whether the job will never run again, unlike a parked one. @param {Job} job */
export const hasEnded = (job) => ["completed", "cancelled", "expired"].includes(job.state);

/** Returns the state to show for a job that waits at a step, or undefined for other jobs.
 * @param {Job} job @returns {string | undefined} */
export const stepWaitState = (job) => AT_STEP[job.waits?.reason ?? ""];

/** Returns the sleep, wait or call at which the job waits. Earlier open steps are left over from an
 * older version of its code. @param {Job} job */
export const awaitedStep = (job) =>
  hasEnded(job)
    ? undefined
    : job.steps?.findLast((step) => step.state === "open" && step.type !== "run");

/** Returns the names of the signals that can end an open step. One that has come already was taken
 * by an earlier wait. @param {Job} job @param {Step} step */
export const awaitedSignals = (job, { name, signals = [name] }) =>
  signals.filter(
    (signal) =>
      !job.steps?.some(
        (one) =>
          ["done", "failed"].includes(one.state) && (one.signals?.[0] ?? one.name) === signal,
      ),
  );

/** Returns "“approved” or “rejected”". @param {string[]} names */
export const quoteNames = (names) => names.map((name) => `“${escapeControls(name)}”`).join(" or ");

/** The batch with the jobs of a call. @param {Job} job @param {Step} step */
export const callStepBatchName = (job, step) => `${job.id}/${step.origin}`;

/** Returns "until Thu 14:06" for a job that waits at a step, or "" if the wait has no deadline.
 * @param {Job} job */
export const formatWaitDeadline = ({ run_at: due }) =>
  due && Date.parse(due) - brokerNow() < ENDLESS_MS ? `until ${formatTime(due)}` : "";

/** Returns the text that follows "KIND is " for a job that waits at a step. @param {Job} job */
export function describeStepWait(job) {
  const step = awaitedStep(job),
    reason = job.waits?.reason;
  const name = quoteNames(step ? awaitedSignals(job, step) : []);
  return `${
    reason === "sleep"
      ? "sleeping"
      : reason === "signal"
        ? `waiting for the signal ${name}`
        : `waiting for the jobs of ${name}`
  } ${formatWaitDeadline(job)}`.trimEnd();
}

/** Returns the state to show for a job, which also selects its symbol. @param {Job} job */
export const displayState = (job) =>
  job.blocked
    ? "blocked"
    : job.waits && REASONS.includes(job.waits.reason)
      ? job.waits.reason
      : (stepWaitState(job) ?? job.state);

/** Returns why a job waits, as the text that follows "KIND is waiting: ". @param {Job} job */
export function describeWaitReason(job) {
  if (stepWaitState(job)) return describeStepWait(job);
  const texts = /** @type {Record<string, string>} */ ({
    paused: `queue ${job.queue} is paused`,
    no_worker: `no worker of queue ${job.queue} handles it`,
    drained: "the workers for this kind are drained",
    no_credit: "all workers for this kind are busy",
    behind: "other jobs are ahead",
    restart: "its worker has not reconnected yet",
    cannot_start: "no worker can start its command",
    ...HELD,
  });
  const reason = waitReason(job);
  return texts[reason] ?? job.waits?.text ?? texts.behind;
}

/** The conditions for a job to start, each with the reasons that mean it is not met, in the
 * order in which the broker checks them. Those after the first unmet one are not known. */
const CONDITIONS = /** @type {[string, string[]][]} */ ([
  ["Due", ["scheduled", "retry"]],
  ["An active queue", ["paused"]],
  ["A worker for this kind", ["no_worker", "drained", "cannot_start"]],
  ["A free slot", ["no_credit", "restart"]],
  ["Its turn", ["behind"]],
]);

/** @param {Job} job @param {Worker[]} workers */
const capableWorkers = (job, workers) =>
  workers.filter(
    (one) =>
      one.queues.includes(job.queue) && (one.kinds.includes(job.kind) || one.kinds.includes("*")),
  );

/** @param {Worker[]} workers */
const listWorkerNames = (workers) =>
  workers
    .slice(0, 5)
    .map((one) => one.name)
    .join(", ") + (workers.length > 5 ? ` and ${workers.length - 5} more` : "");

/** Returns a text for each of the CONDITIONS. @param {Job} job @param {Worker[]} workers */
function startConditionTexts(job, workers) {
  const fits = capableWorkers(job, workers),
    reason = job.waits?.reason;
  const serve = workers.filter((one) => one.queues.includes(job.queue));
  const elsewhere = workers.filter((one) => one.kinds.includes(job.kind));
  const served = [...new Set(elsewhere.flatMap((one) => one.queues))].join(", ");
  const none = !workers.length
    ? "No worker is connected."
    : elsewhere.length
      ? `${listWorkerNames(elsewhere)} ${
          elsewhere.length > 1 ? "handle" : "handles"
        } ${job.kind}, but only in ${served}.`
      : serve.length
        ? `${pluralize(serve.length, "worker serves", "workers serve")} queue ${
            job.queue
          }, but only for other kinds.`
        : `No worker serves queue ${job.queue}.`;
  const divided = fits.some((one) => Object.keys(one.queue_slots ?? {}).length);
  const sum = (/** @type {"running" | "slots"} */ key) =>
    fits.reduce((total, one) => total + one[key], 0);
  const slotsText = divided
    ? (job.waits?.text ?? "")
    : `${sum("running")} of ${sum("slots")} are busy`;
  const due = formatTime(job.run_at ?? job.created_at);
  return [
    reason === "scheduled" || reason === "retry" ? `at ${due}` : `since ${due}`,
    reason === "paused" ? `${job.queue} is paused` : job.queue,
    fits.length ? listWorkerNames(fits) : none,
    reason === "no_credit" ? slotsText : describeWaitReason(job),
    describeWaitReason(job),
  ];
}

/** @param {{title?: string, children?: any}} $ */
const Advice = ({ title = "How to fix it", children }) =>
  html`<div class="head"><h2>${title}</h2></div>${children}`;

/** @param {{children?: any}} $ */
const WhatHappensNext = ({ children }) =>
  html`<${Advice} title="What happens next">${children}<//>`;

/** @param {{job: Job, workers: Worker[]}} $ */
function WaitAdvice({ job, workers }) {
  const command = `muster-worker --queue ${shellQuote(job.queue)} --exec ${shellQuote(
    `${job.kind}=./COMMAND`,
  )}`;
  switch (job.waits?.reason) {
    case "retry":
      return html`<${WhatHappensNext}><p>It retries by itself${
        ofMaxAttempts(job) && `, with ${pluralize(job.max_attempts - job.failures, "attempt")} left`
      }.${
        hasRole("operate") &&
        html` If you
        have fixed the problem, press <b>Run now</b>.`
      }</p><//>`;
    case "scheduled":
      return html`<${WhatHappensNext}><p>It starts by itself.${
        hasRole("operate") &&
        html` <b>Run now</b> ends its delay; limits, the order of its group and
        its batches still apply.`
      }</p><//>`;
    case "paused":
      return html`<${Advice}>
        <p><${ActionButton} class="go" label="Resume ${job.queue}"
            run=${() => post(apiPath("queues", job.queue, "resume"))} />${" "}
            <small>${
              hasRole("operate")
                ? "Its jobs then start in order."
                : "Someone with the role operate can resume it."
            }</small></p><//>`;
    case "no_worker":
      return html`<${Advice}>
        <p>Start a worker for it, with your own command instead of <code>./COMMAND</code>:</p>
        <${CopyableCommand} text=${command} />
        <p><small>Waiting jobs start as soon as it connects. If a worker handles ${job.kind} in
            other queues, you can instead restart it with <code>--queue ${job.queue}</code>,
            too.</small></p><//>`;
    case "cannot_start":
      return html`<${Advice}>
        <p>The command for ${job.kind} is missing on the workers' machines or is not executable.
            See the workers' logs.${" "}<a href=${viewUrl("workers")}>Workers</a></p><//>`;
    case "drained":
      return html`<${Advice}>
        <p>Let a worker take jobs again:</p>${capableWorkers(job, workers)
          .slice(0, 5)
          .map(
            (one) => html`
            <p><${ActionButton} key=${one.name} label="Resume ${one.name}"
                run=${() => post(apiPath("workers", one.name, "resume"))} /></p>`,
          )}<//>`;
    case "no_credit":
      return html`<${WhatHappensNext}>
        <p>It starts when a slot is free.${" "}
            <a href=${viewUrl("workers")}>What the workers are running</a></p><//>`;
    case "restart":
      return html`<${WhatHappensNext}>
        <p>The broker has restarted and gives the job's worker time to reconnect. After that,
            another worker runs it.</p><//>`;
    default:
      return null;
  }
}

/** Shows why a job is held back, in the broker's own words, which include the numbers.
 * @param {{job: Job}} $ */
function HeldBackNotice({ job }) {
  const { reason, text = "", job: other } = job.waits ?? {};
  return html`<${Advice} title="Why it is waiting">
        <p>${escapeControls(text.charAt(0).toUpperCase() + text.slice(1))}.</p>
        ${
          reason === "batch"
            ? html`<p>${job.after?.map(
                (name) => html`<a class="button"
            href=${viewUrl("batch", { name })}>View ${name}</a> `,
              )}</p>`
            : html`<p>${
                other &&
                html`<a class="button" href=${viewUrl("job", { id: other })}>${
                  reason === "hold" ? "View the job that set the hold" : "View the job ahead"
                }</a> `
              }
            <a class="button" href=${viewUrl("queue", { name: job.queue })}>
                Limits and groups of ${job.queue}</a></p>`
        }<//>`;
}

/** Says what will end the wait of a job that waits at a step. @param {{job: Job}} $ */
export function StepWaitNotice({ job }) {
  const step = awaitedStep(job);
  if (!step) return null;
  const batch = viewUrl("batch", { name: callStepBatchName(job, step) });
  const end =
    step.type === "sleep"
      ? "by itself"
      : step.type === "wait"
        ? "when the signal comes"
        : html`when <a href=${batch}>its batch</a> has ended`;
  return html`<p>It continues ${end}${
    step.type !== "sleep" && step.until && ", or at the timeout"
  }. Until then, it holds no slot and uses no attempt.</p>`;
}

/** @param {{job: Job}} $ */
export function StartConditions({ job }) {
  const { data, error } = useGet("workers", {}, 5000);
  const reason = waitReason(job);
  if (reason in HELD) return html`<${HeldBackNotice} job=${job} />`;
  const failed = CONDITIONS.findIndex(([, reasons]) => reasons.includes(reason));
  const texts = startConditionTexts(job, data ?? []);
  if (!data && !error) texts[2] = ""; // not known yet
  if (error) texts[2] = describeWaitReason(job);
  return html`<div class="head"><h2>What it needs to start</h2></div>
        <table><tbody>${CONDITIONS.map(
          ([name], i) => html`<tr>
            ${
              i === failed
                ? html`<th scope="row" data-state=${reason}><b>${name}</b></th>
                    <td class="fill">${texts[i]}</td>`
                : html`<th scope="row" data-state=${i < failed ? "completed" : "ready"}>${name}</th>
                    <td class="fill"><small>${i < failed ? texts[i] : "not known yet"}</small></td>`
            }</tr>`,
        )}</tbody></table>
        <${WaitAdvice} job=${job} workers=${data ?? []} />`;
}

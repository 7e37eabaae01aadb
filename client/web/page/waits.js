// Explains why a job does not run yet, and what to do about it.

import { apiPath, post } from "./api.js";
import { canRun } from "./kinds.js";
import { ActionButton, CopyableCommand, escapeControls, html, shellQuote } from "./parts.js";
import { viewUrl } from "./router.js";
import { hasRole, useGet } from "./store.js";
import { DAY, brokerNow, capitalize, formatTime, ofMaxAttempts, pluralize } from "./text.js";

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
export function awaitedStep(job) {
  if (hasEnded(job)) return undefined;
  return job.steps?.findLast((step) => step.state === "open" && step.type !== "run");
}

/** Returns the names of the signals that can end an open step. One that has come already was taken
 * by an earlier wait. @param {Job} job @param {Step} step */
export function awaitedSignals(job, { name, signals = [name] }) {
  const taken = (job.steps ?? [])
    .filter((step) => step.state === "done" || step.state === "failed")
    .map((step) => step.signals?.[0] ?? step.name);
  return signals.filter((signal) => !taken.includes(signal));
}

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
  const step = awaitedStep(job);
  const names = step ? quoteNames(awaitedSignals(job, step)) : "";
  const texts = /** @type {Record<string, string>} */ ({
    sleep: "sleeping",
    signal: `waiting for the signal ${names}`,
    call: `waiting for the jobs of ${names}`,
  });
  return `${texts[waitReason(job)]} ${formatWaitDeadline(job)}`.trimEnd();
}

/** Returns the state to show for a job, which also selects its symbol. @param {Job} job */
export function displayState(job) {
  if (job.blocked) return "blocked";
  const reason = waitReason(job);
  if (REASONS.includes(reason)) return reason;
  return stepWaitState(job) ?? job.state;
}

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
    set_aside: "the free workers keep failing this kind",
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
  ["A free slot", ["no_credit", "restart", "set_aside"]],
  ["Its turn", ["behind"]],
]);

const WORKERS_SHOWN = 5;

/** @param {Job} job @param {Worker[]} workers */
const capableWorkers = (job, workers) => workers.filter((one) => canRun(one, job));

/** @param {Worker[]} workers */
function listWorkerNames(workers) {
  const names = workers.slice(0, WORKERS_SHOWN).map((one) => one.name);
  const more = workers.length - names.length;
  return more ? `${names.join(", ")} and ${more} more` : names.join(", ");
}

/** Names the workers that can run a job, or explains why there are none.
 * @param {Job} job @param {Worker[]} workers */
function describeWorkers(job, workers) {
  if (!workers.length) return "No worker is connected.";
  const capable = capableWorkers(job, workers);
  if (capable.length) return listWorkerNames(capable);

  const elsewhere = workers.filter((one) => one.kinds.includes(job.kind));
  if (elsewhere.length) {
    const handle = elsewhere.length > 1 ? "handle" : "handles";
    const queues = [...new Set(elsewhere.flatMap((one) => one.queues))].join(", ");
    return `${listWorkerNames(elsewhere)} ${handle} ${job.kind}, but only in ${queues}.`;
  }

  const serving = workers.filter((one) => one.queues.includes(job.queue));
  if (!serving.length) return `No worker serves queue ${job.queue}.`;
  const workersServe = pluralize(serving.length, "worker serves", "workers serve");
  return `${workersServe} queue ${job.queue}, but only for other kinds.`;
}

/** @param {Job} job @param {Worker[]} workers */
function describeBusySlots(job, workers) {
  const capable = capableWorkers(job, workers);
  const dividedByQueue = capable.some((one) => Object.keys(one.queue_slots).length);
  if (dividedByQueue) return job.waits?.text ?? "";
  const running = capable.reduce((sum, one) => sum + one.running, 0);
  const slots = capable.reduce((sum, one) => sum + one.slots, 0);
  return `${running} of ${slots} are busy`;
}

/** Returns a text for each of the CONDITIONS.
 * @param {Job} job
 * @param {Worker[] | null} workers null until they have been read
 * @param {Error | null} error why they could not be read */
function startConditionTexts(job, workers, error) {
  const reason = waitReason(job);
  const why = describeWaitReason(job);
  const due = formatTime(job.run_at ?? job.created_at);
  return [
    reason === "scheduled" || reason === "retry" ? `at ${due}` : `since ${due}`,
    reason === "paused" ? `${job.queue} is paused` : job.queue,
    error ? why : workers && describeWorkers(job, workers),
    reason === "no_credit" ? describeBusySlots(job, workers ?? []) : why,
    why,
  ];
}

/** @param {{title?: string, children?: any}} $ */
const Advice = ({ title = "How to fix it", children }) =>
  html`<div class="head"><h2>${title}</h2></div>${children}`;

/** @param {{children?: any}} $ */
const WhatHappensNext = ({ children }) =>
  html`<${Advice} title="What happens next">${children}<//>`;

/** The advice for each reason to wait.
 * @type {Record<string, ((job: Job, workers: Worker[]) => any) | undefined>} */
const ADVICE = {
  retry(job) {
    const left = pluralize(job.max_attempts - job.failures, "attempt");
    return html`
      <${WhatHappensNext}>
        <p>
          It retries automatically${ofMaxAttempts(job) && `, with ${left} left`}.
          ${hasRole("operate") && html` If you have fixed the problem, press <b>Run now</b>.`}
        </p>
      <//>`;
  },

  scheduled() {
    const hint = html`${" "}
      <b>Run now</b> ends its delay; limits, the order of its group and its batches still apply.`;
    return html`
      <${WhatHappensNext}>
        <p>It starts automatically.${hasRole("operate") && hint}</p>
      <//>`;
  },

  paused({ queue }) {
    const resume = () => post(apiPath("queues", queue, "resume"));
    const hint = hasRole("operate")
      ? "Its jobs then start in order."
      : "Someone with the operate role can resume it.";
    return html`
      <${Advice}>
        <p>
          <${ActionButton} class="go" label="Resume ${queue}" run=${resume} />${" "}
          <small>${hint}</small>
        </p>
      <//>`;
  },

  no_worker({ kind, queue }) {
    const exec = shellQuote(`${kind}=./COMMAND`);
    return html`
      <${Advice}>
        <p>Start a worker for it, with your own command instead of <code>./COMMAND</code>:</p>
        <${CopyableCommand} text="muster-worker --queue ${shellQuote(queue)} --exec ${exec}" />
        <p>
          <small>
            Waiting jobs start as soon as it connects. If a worker handles ${kind} in other queues,
            you can instead add <code>--queue ${queue}</code> and restart it.
          </small>
        </p>
      <//>`;
  },

  cannot_start: ({ kind }) => html`
    <${Advice}>
      <p>
        The command for ${kind} is missing on the workers' machines or is not executable.
        See the workers' logs. <a href=${viewUrl("workers")}>Workers</a>
      </p>
    <//>`,

  drained(job, workers) {
    const shown = capableWorkers(job, workers).slice(0, WORKERS_SHOWN);
    const buttons = shown.map(({ name }) => {
      const resume = () => post(apiPath("workers", name, "resume"));
      return html`<p><${ActionButton} key=${name} label="Resume ${name}" run=${resume} /></p>`;
    });
    return html`
      <${Advice}>
        <p>Let a worker take jobs again:</p>
        ${buttons}
      <//>`;
  },

  set_aside: ({ kind }) => html`
    <${WhatHappensNext}>
      <p>
        It starts when another worker has a free slot, or as a trial. If the free workers are not
        to blame for failing ${kind}, resume them. <a href=${viewUrl("workers")}>Workers</a>
      </p>
    <//>`,

  no_credit: () => html`
    <${WhatHappensNext}>
      <p>
        It starts when a slot is free.${" "}
        <a href=${viewUrl("workers")}>What the workers are running</a>
      </p>
    <//>`,

  restart: () => html`
    <${WhatHappensNext}>
      <p>
        The broker has restarted and gives the job's worker time to reconnect. After that,
        another worker runs it.
      </p>
    <//>`,
};

/** Links to whatever holds a job back. @param {{job: Job}} $ */
function HeldBackLinks({ job: { waits, after, queue } }) {
  if (waits?.reason === "batch") {
    return after?.map(
      (name) => html`<a class="button" href=${viewUrl("batch", { name })}>View ${name}</a> `,
    );
  }
  const id = waits?.job;
  const label = waits?.reason === "hold" ? "View the job that set the hold" : "View the job ahead";
  return html`
    ${id && html`<a class="button" href=${viewUrl("job", { id })}>${label}</a> `}
    <a class="button" href=${viewUrl("queue", { name: queue })}>Limits and groups of ${queue}</a>`;
}

/** Shows why a job is held back, in the broker's own words, which include the numbers.
 * @param {{job: Job}} $ */
function HeldBackNotice({ job }) {
  const text = job.waits?.text ?? "";
  return html`
    <${Advice} title="Why it is waiting">
      <p>${escapeControls(capitalize(text))}.</p>
      <p><${HeldBackLinks} job=${job} /></p>
    <//>`;
}

/** Returns the text that follows "It continues ". @param {Job} job @param {Step} step */
function describeWaitEnd(job, step) {
  if (step.type === "sleep") return "automatically";
  const orTimeout = step.until && ", or at the timeout";
  if (step.type === "wait") return html`when the signal arrives${orTimeout}`;
  const batch = viewUrl("batch", { name: callStepBatchName(job, step) });
  return html`when <a href=${batch}>its batch</a> has ended${orTimeout}`;
}

/** Says what will end the wait of a job that waits at a step. @param {{job: Job}} $ */
export function StepWaitNotice({ job }) {
  const step = awaitedStep(job);
  if (!step) return null;
  const when = describeWaitEnd(job, step);
  return html`<p>It continues ${when}. Until then, it holds no slot and uses no attempt.</p>`;
}

/** @param {string} state @param {unknown} name @param {unknown} text */
const conditionRow = (state, name, text) => html`
  <tr>
    <th scope="row" data-state=${state}>${name}</th>
    <td class="fill">${text}</td>
  </tr>`;

/** @param {{job: Job}} $ */
export function StartConditions({ job }) {
  const { data: workers, error } = useGet("workers", {}, 5000);
  const reason = waitReason(job);
  if (reason in HELD) return html`<${HeldBackNotice} job=${job} />`;

  const texts = startConditionTexts(job, workers, error);
  const unmet = CONDITIONS.findIndex(([, reasons]) => reasons.includes(reason));
  const rows = CONDITIONS.map(([name], i) => {
    if (i < unmet) return conditionRow("completed", name, html`<small>${texts[i]}</small>`);
    if (i === unmet) return conditionRow(reason, html`<b>${name}</b>`, texts[i]);
    return conditionRow("ready", name, html`<small>not known yet</small>`);
  });
  return html`
    <div class="head"><h2>What it needs to start</h2></div>
    <table><tbody>${rows}</tbody></table>
    ${ADVICE[reason]?.(job, workers ?? [])}`;
}

// Explains why a job does not run yet, and what to do about it.

import { path, post } from "./api.js";
import { Act, Command, html, shellQuote, visible } from "./parts.js";
import { link } from "./router.js";
import { may, useGet } from "./store.js";
import { counted, DAY, now, when } from "./text.js";

/** The reasons for waiting that lists show as a job's state. With any other reason, a job shows
 * as "ready". */
const REASONS = ["scheduled", "retry", "paused", "no_worker", "drained", "cannot_start"];

/** The texts that follow "KIND is waiting: " for jobs that a limit, their group or a batch holds
 * back. */
const HELD = /** @type {Record<string, string>} */ ({
    limit: "a limit is reached", rate: "a rate limit applies", hold: "a hold is in place",
    turn: "its group is waiting for its turn", group: "another job of its group goes first",
    batch: "an earlier batch has to end first", apart: "jobs that lost a worker are kept apart" });

/** The reasons of a job that waits at one of its steps, with the word for its state. */
const AT_STEP = /** @type {Record<string, string>} */ ({
    sleep: "sleeping", signal: "awaiting_signal", call: "awaiting_call" });

/** A wait without a deadline is stored as a delay of ten years. */
const ENDLESS_MS = 5 * 365 * DAY;

/** A waiting job without another reason is behind others. @param {Job} job */
const reasonOf = job => job.waits?.reason ?? "behind";

/** Whether the job will never run again, unlike a parked one. @param {Job} job */
export const isOver = job => ["completed", "cancelled", "expired"].includes(job.state);

/** Returns the state to show for a job that waits at a step, or undefined for other jobs.
 * @param {Job} job @returns {string | undefined} */
export const stateAtStep = job => AT_STEP[job.waits?.reason ?? ""];

/** Returns the sleep, wait or call at which the job waits. Earlier open steps are left over from an
 * older version of its code. @param {Job} job */
export const awaitedStep = job => isOver(job) ? undefined
    : job.steps?.findLast(step => step.state === "open" && step.type !== "run");

/** The batch with the jobs of a call. @param {Job} job @param {Step} step */
export const batchOf = (job, step) => `${job.id}/${step.origin}`;

/** Returns "until Thu 14:06" for a job that waits at a step, or "" if the wait has no deadline.
 * @param {Job} job */
export const untilText = ({ run_at: due }) =>
    due && Date.parse(due) - now() < ENDLESS_MS ? `until ${when(due)}` : "";

/** Returns the text that follows "KIND is " for a job that waits at a step. @param {Job} job */
export function describeWait(job) {
    const name = `“${visible(awaitedStep(job)?.name ?? "")}”`, reason = job.waits?.reason;
    return `${reason === "sleep" ? "sleeping" : reason === "signal"
        ? `waiting for the signal ${name}` : `waiting for the jobs of ${name}`} ${
        untilText(job)}`.trimEnd();
}

/** Returns the state to show for a job, which also selects its symbol. @param {Job} job */
export const stateOf = job => job.blocked ? "blocked"
    : job.waits && REASONS.includes(job.waits.reason) ? job.waits.reason
    : stateAtStep(job) ?? job.state;

/** Returns why a job waits, as the text that follows "KIND is waiting: ". @param {Job} job */
export function waitsFor(job) {
    if (stateAtStep(job)) return describeWait(job);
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
    const reason = reasonOf(job);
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
const capableWorkers = (job, workers) => workers.filter(one => one.queues.includes(job.queue) &&
    (one.kinds.includes(job.kind) || one.kinds.includes("*")));

/** @param {Worker[]} workers */
const listNames = workers => workers.slice(0, 5).map(one => one.name).join(", ") +
    (workers.length > 5 ? ` and ${workers.length - 5} more` : "");

/** Returns a text for each of the CONDITIONS. @param {Job} job @param {Worker[]} workers */
function describeConditions(job, workers) {
    const fits = capableWorkers(job, workers), reason = job.waits?.reason;
    const serve = workers.filter(one => one.queues.includes(job.queue));
    const elsewhere = workers.filter(one => one.kinds.includes(job.kind));
    const served = [...new Set(elsewhere.flatMap(one => one.queues))].join(", ");
    const none = !workers.length ? "No worker is connected."
        : elsewhere.length ? `${listNames(elsewhere)} ${
            elsewhere.length > 1 ? "handle" : "handles"} ${job.kind}, but only in ${served}.`
        : serve.length ? `${counted(serve.length, "worker serves", "workers serve")} queue ${
            job.queue}, but only for other kinds.` : `No worker serves queue ${job.queue}.`;
    const divided = fits.some(one => Object.keys(one.queue_slots ?? {}).length);
    const sum = (/** @type {"running" | "slots"} */ key) =>
        fits.reduce((total, one) => total + one[key], 0);
    const slotsText = divided ? job.waits?.text ?? ""
        : `${sum("running")} of ${sum("slots")} are busy`;
    const due = when(job.run_at ?? job.created_at);
    return [
        reason === "scheduled" || reason === "retry" ? `at ${due}` : `since ${due}`,
        reason === "paused" ? `${job.queue} is paused` : job.queue,
        fits.length ? listNames(fits) : none,
        reason === "no_credit" ? slotsText : waitsFor(job),
        waitsFor(job),
    ];
}

/** @param {{title?: string, children?: any}} $ */
const Advice = ({ title = "How to fix it", children }) =>
    html`<div class="head"><h2>${title}</h2></div>${children}`;

/** @param {{children?: any}} $ */
const WhatHappensNext = ({ children }) =>
    html`<${Advice} title="What happens next">${children}<//>`;

/** @param {{job: Job, workers: Worker[]}} $ */
function NextAction({ job, workers }) {
    const command = `muster-worker --queue ${shellQuote(job.queue)} --exec ${
        shellQuote(`${job.kind}=./COMMAND`)}`;
    switch (job.waits?.reason) {
    case "retry": return html`<${WhatHappensNext}><p>It retries by itself, with ${
        counted(job.max_attempts - job.failures, "attempt")} left.${may("operate") && html` If you
        have fixed the problem, press <b>Run now</b>.`}</p><//>`;
    case "scheduled": return html`<${WhatHappensNext}><p>It starts by itself.${
        may("operate") && html` <b>Run now</b> ends its delay; limits, the order of its group and
        its batches still apply.`}</p><//>`;
    case "paused": return html`<${Advice}>
        <p><${Act} class="go" label="Resume ${job.queue}"
            run=${() => post(path("queues", job.queue, "resume"))} />${" "}
            <small>${may("operate") ? "Its jobs then start in order."
                : "Someone with the role operate can resume it."}</small></p><//>`;
    case "no_worker": return html`<${Advice}>
        <p>Start a worker for it, with your own command instead of <code>./COMMAND</code>:</p>
        <${Command} text=${command} />
        <p><small>Waiting jobs start as soon as it connects. If a worker handles ${job.kind} in
            other queues, you can instead restart it with <code>--queue ${job.queue}</code>,
            too.</small></p><//>`;
    case "cannot_start": return html`<${Advice}>
        <p>The command for ${job.kind} is missing on the workers' machines or is not executable.
            See the workers' logs.${" "}<a href=${link("workers")}>Workers</a></p><//>`;
    case "drained": return html`<${Advice}>
        <p>Let a worker take jobs again:</p>${
            capableWorkers(job, workers).slice(0, 5).map(one => html`
            <p><${Act} key=${one.name} label="Resume ${one.name}"
                run=${() => post(path("workers", one.name, "resume"))} /></p>`)}<//>`;
    case "no_credit": return html`<${WhatHappensNext}>
        <p>It starts when a slot is free.${" "}
            <a href=${link("workers")}>What the workers are running</a></p><//>`;
    case "restart": return html`<${WhatHappensNext}>
        <p>The broker has restarted and gives the job's worker time to reconnect. After that,
            another worker runs it.</p><//>`;
    default: return null;
    }
}

/** Shows why a job is held back, in the broker's own words, which include the numbers.
 * @param {{job: Job}} $ */
function HeldBack({ job }) {
    const { reason, text = "", job: other } = job.waits ?? {};
    return html`<${Advice} title="Why it is waiting">
        <p>${visible(text.charAt(0).toUpperCase() + text.slice(1))}.</p>
        ${reason === "batch" ? html`<p>${job.after?.map(name => html`<a class="button"
            href=${link("batch", { name })}>View ${name}</a> `)}</p>`
        : html`<p>${other && html`<a class="button" href=${link("job", { id: other })}>${
            reason === "hold" ? "View the job that set the hold" : "View the job ahead"}</a> `}
            <a class="button" href=${link("queue", { name: job.queue })}>
                Limits and groups of ${job.queue}</a></p>`}<//>`;
}

/** Says what will end the wait of a job that waits at a step. @param {{job: Job}} $ */
export function StepWaitNotice({ job }) {
    const step = awaitedStep(job);
    if (!step) return null;
    const batch = link("batch", { name: batchOf(job, step) });
    const end = step.type === "sleep" ? "by itself" : step.type === "wait" ? "when the signal comes"
        : html`when <a href=${batch}>its batch</a> has ended`;
    return html`<p>It continues ${end}${step.type !== "sleep" && step.until && ", or at the timeout"
        }. Until then, it holds no slot and uses no attempt.</p>`;
}

/** @param {{job: Job}} $ */
export function StartConditions({ job }) {
    const { data, error } = useGet("workers", {}, 5000);
    const reason = reasonOf(job);
    if (reason in HELD) return html`<${HeldBack} job=${job} />`;
    const failed = CONDITIONS.findIndex(([, reasons]) => reasons.includes(reason));
    const texts = describeConditions(job, data ?? []);
    if (!data && !error) texts[2] = "";  // not known yet
    if (error) texts[2] = waitsFor(job);
    return html`<div class="head"><h2>What it needs to start</h2></div>
        <table><tbody>${CONDITIONS.map(([name], i) => html`<tr>
            ${i === failed
                ? html`<th scope="row" data-state=${reason}><b>${name}</b></th>
                    <td class="fill">${texts[i]}</td>`
                : html`<th scope="row" data-state=${i < failed ? "completed" : "ready"}>${name}</th>
                    <td class="fill"><small>${i < failed ? texts[i] : "not known yet"}</small></td>`
            }</tr>`)}</tbody></table>
        <${NextAction} job=${job} workers=${data ?? []} />`;
}

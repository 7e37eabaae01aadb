// One job: what happens to it at the left, what it is at the right.

import { get, path, post } from "./api.js";
import { Again, asCommand, keptArgs, NOT_KEPT } from "./again.js";
import { Attempts, Log } from "./attempts.js";
import { BatchLink } from "./batches.js";
import { useFollowed } from "./follow.js";
import { GroupLink } from "./limits.js";
import { Act, brief, Confirm, Copy, Head, html, pretty, Terms, visible, Waiting, warning }
    from "./parts.js";
import { useOrders } from "./audit.js";
import { go, link, route } from "./router.js";
import { sendSignal, SignalForm } from "./signal.js";
import { Steps } from "./steps.js";
import { may, useGet, useRead } from "./store.js";
import { count, counted, exactly, howFar, now, rate, seconds, span, when } from "./text.js";
import { AtStep, awaitedStep, describeWait, isOver, Needs, stateAtStep, stateOf, waitsFor }
    from "./waits.js";
import { useState } from "./vendor/hooks.js";

const SOON_MS = 300000;  // then a time is told with its seconds
const PAST = 50;         // jobs that tell what is usual

const ended = (/** @type {Job} */ job) => isOver(job) || job.state === "parked";

/** A job with steps is one piece of work over all its runs, but started_at is that of the last.
 * Only the newest attempts are kept. @param {Job} job */
const startOf = ({ steps, attempts: [oldest], started_at: last }) =>
    !steps || !oldest ? last : oldest.attempt === 1 ? oldest.started_at : steps[0].started_at;

/** @param {string | null} from @param {string | null} to */
const between = (from, to) => from && to ? Date.parse(to) - Date.parse(from) : null;

// ---- how far it is ----

/** From what this run has told first and last. @param {Progress | null} progress */
function pace(progress) {
    const { percent, first_percent: first, at, first_at: since, total } = progress ?? {};
    if (!at || !since || typeof percent !== "number" || typeof first !== "number") return null;
    const ms = Date.parse(at) - Date.parse(since), part = percent - first;
    if (ms < 1000 || part <= 0) return null;
    const left = (100 - percent) / part * ms - (now() - Date.parse(at));
    return { left: Math.max(left, 0), each: total ? part / 100 * total / ms * 1000 : 0 };
}

/** How long the last of a kind took: the middle one, and the longest. @param {string} kind */
async function usual(kind) {
    const { jobs } = /** @type {Jobs} */ (
        await get("jobs", { kind, state: "completed", limit: PAST }));
    const took = jobs.map(job => between(job.started_at, job.finished_at) ?? 0)
        .sort((a, b) => a - b);
    return took.length < 3 ? null
        : { middle: took[took.length >> 1], most: took[took.length - 1], number: took.length };
}

/** @param {{job: Job}} $ */
function Far({ job }) {
    const { progress } = job, found = pace(progress);
    if (job.state !== "running" || !progress) return null;
    const known = typeof progress.percent === "number";
    return html`${known && html`<progress max="100" value=${progress.percent}
            aria-label="Progress"></progress>`}
        <div class="head under">${known && html`<b>${Math.floor(progress.percent ?? 0)} %</b>`}
            <span dir="auto">${visible(howFar(progress))}</span>
            ${found?.each ? html`<small class="mid">${rate(found.each)} a second</small>` : ""}
            ${found && html`<small>done at about ${when(now() + found.left, true)}</small>`}</div>`;
}

// ---- the heading ----

/** A clock time, with seconds if it is near. @param {string | null} time */
const at = time => {
    const ms = time ? Date.parse(time) : now();
    return Math.abs(ms - now()) < SOON_MS ? seconds(ms) : when(ms, true);
};

/** @param {Job} job */
function title(job) {
    const { kind, error } = job, failed = error?.message || error?.code || "no reason given";
    if (job.stopping) return `${kind} is stopping`;
    if (stateAtStep(job)) return `${kind} is ${describeWait(job)}`;
    switch (stateOf(job)) {
    case "running": {
        const left = pace(job.progress)?.left;
        return left ? `${kind} is running, about ${span(left)} left`
            : `${kind} is running, started at ${at(startOf(job))}`;
    }
    case "scheduled": return `${kind} starts at ${at(job.run_at)}`;
    case "retry": return `${kind} retries at ${at(job.run_at)}, attempt ${
        job.failures + 1} of ${job.max_attempts}`;
    case "completed": return `${kind} completed in ${
        span(between(startOf(job), job.finished_at) ?? 0)}`;
    case "parked": return `${kind} failed: ${brief(failed)}`;
    case "cancelled": return `${kind} was cancelled`;
    case "expired": return `${kind} expired before it ran`;
    default: return `${kind} is waiting: ${waitsFor(job)}`;
    }
}

/** @param {Job} job @param {string} what */
const offers = (job, what) =>
    what === "delete" ? ended(job) && may("operate")
        : what === "restart" ? job.state === "parked" && Boolean(job.steps) && may("operate")
        : what === "cancel" && !ended(job) && !job.stopping && may("submit");

/** @param {{job: Job, what: string, close: () => void}} $ */
function Question({ job, what, close }) {
    const run = async () => {
        await post(path("jobs", job.id, what));
        if (what === "delete") go(link("jobs", { q: `state:${job.state}` }));
    };
    return offers(job, what) && html`<${Confirm} need="submit" run=${run} close=${close}
        label="${what === "delete" ? "Delete" : "Cancel"} 1 job">${warning(what, "1 job")}<//>`;
}

/** @param {{job: Job, close: () => void}} $ */
const Restart = ({ job, close }) => offers(job, "restart") && html`<${Confirm} close=${close}
    label="Drop ${counted(job.steps?.length ?? 0, "step")} and retry"
    run=${() => post(path("jobs", job.id, "retry"), { from_start: true })}>This drops the job's
    ${" "}steps, signals and checkpoint for good. Steps that are done run again.<//>`;

/** @param {{job: Job, open: string, turn: (what: string) => void}} $ */
function Acts({ job, open, turn }) {
    const act = (/** @type {string} */ what) => () => post(path("jobs", job.id, what));
    const opens = (/** @type {string} */ what, /** @type {string} */ label) =>
        html`<button key=${what} aria-expanded=${open === what} onClick=${() => turn(what)}>${
            label}…</button> `;
    const retries = job.state === "parked" || (stateOf(job) === "retry" && job.failures > 0);
    const delayed = !retries && job.state === "scheduled" && job.run_at !== null &&
        !stateAtStep(job);  // it would only replay its steps and wait again
    const step = awaitedStep(job);
    return html`<div>
        ${delayed && html`<${Act} key="now" run=${act("run-now")} label="Run now" /> `}
        ${retries && html`<${Act} key="retry" class="go" run=${act("retry")}
            label=${job.state === "parked" ? "Retry" : "Run now"} /> `}
        ${offers(job, "restart") && opens("restart", "Retry from the start")}
        ${step?.type === "wait" && may("submit") && opens("signal", "Send signal")}
        ${step?.type === "sleep" && html`<${Act} key="skip ${step.name}" need="submit"
            run=${() => sendSignal(job, step.name)} label="Skip sleep" /> `}
        ${ended(job) && may("submit") &&
            opens("again", keptArgs(job) ? "Run again" : "Run again with new args")}
        ${offers(job, "cancel") && opens("cancel", "Cancel")}
        ${offers(job, "delete") && opens("delete", "Delete")}
        <${Copy} text=${() => asCommand(job)} label="Copy as command" /></div>`;
}

// ---- what it is ----

/** @param {{title: string, value: unknown, none?: string}} $ */
const Value = ({ title, value, none = "" }) => html`
    <div class="head"><h2>${title}</h2>${value !== null &&
        html`<${Copy} class="quiet" text=${() => JSON.stringify(value)} />`}</div>
    ${value === null ? html`<p><small>${none}</small></p>`
        : html`<pre dir="auto" tabindex="0" role="region" aria-label=${title}>${
            pretty(value)}</pre>`}`;

/** @param {{job: Job}} $ */
function Facts({ job }) {
    const { data: past } = useRead(`usual ${job.kind}`, () => usual(job.kind), 30000);
    const orders = useOrders(job.id);
    const began = job.failures + job.losses === 0 ? between(job.created_at, startOf(job)) : null;
    const rows = /** @type {[string, any][]} */ ([
        ["ID", html`<code>${job.id}</code>`],
        ["Kind", html`<a href=${link("jobs", { q: `kind:${job.kind}` })}>${job.kind}</a>`],
        ["Queue", html`<a href=${link("queue", { name: job.queue })}>
            ${job.queue}</a>, priority ${job.priority}`],
        ["Group", job.group_key && html`<${GroupLink} queue=${job.queue} group=${job.group_key} />${
            job.ordered && ", in order"}${job.skip_parked && ", skipped if parked"}`],
        ["Batch", job.batch && html`<${BatchLink} name=${job.batch} />`],
        ["After", job.after && html`${job.after.map(name => html`<${BatchLink} name=${name} />, `)
            }if ${job.run_if}`],
        ["Unique key", job.unique_key && `${visible(job.unique_key)}, until ${job.unique_until}`],
        ["Debounce", job.debounce &&
            `${job.debounce}${job.debounce_max ? `, at most ${job.debounce_max}` : ""}`],
        ["Submitted", `${exactly(job.created_at)}${
            began === null ? "" : `, started ${span(began)} later`}`],
        ["Finished", job.finished_at && exactly(job.finished_at)],
        ["Usually takes", past && !job.steps &&  // lists have only the time of the last run
            `${span(past.middle)}, at most ${span(past.most)} (last ${past.number})`],
        ["Schedule", job.schedule && html`<a
            href=${link("schedules", { q: job.schedule })}>${job.schedule}</a>${
            job.nominal_time ? `, for ${when(job.nominal_time)}` : ""}`],
        ["Failures", `${count(job.failures)} of ${count(job.max_attempts)}${
            job.losses ? `, lost ${counted(job.losses, "time")}` : ""}`],
        ["Backoff", job.backoff],
        ["If it fails", [job.on_failure && `runs ${job.on_failure}`,
            job.discard_failed && "is discarded"].filter(Boolean).join(", ")],
        ["Timeout", `${job.run_timeout} per attempt${
            job.stall ? `, ${job.stall} without progress or output` : ""}${
            job.total_timeout ? `, ${job.total_timeout} in all` : ""}`],
        ["Checkpoint", job.checkpoint !== null && brief(job.checkpoint)],
        ["Actions", orders.length > 0 && orders.map(one => html`<div>${one}</div>`)],
        ["Expires", job.expires_at && exactly(job.expires_at)],
        ["Meta", job.meta && brief(job.meta)],
    ]);
    return html`<div class="head"><h2>Job</h2>
            <a href=${`v1/${path("jobs", job.id)}`} target="_blank">JSON</a></div>
        <${Terms} rows=${rows} />`;
}

/** What to do with one that has failed for good. @param {{job: Job}} $ */
function Parked({ job }) {
    const same = link("jobs", { q: `state:parked kind:${job.kind}` });
    return html`<p>It failed ${counted(job.failures, "time")} and was parked at ${
        at(job.finished_at)}. It won't run again until you retry it.${" "}
        ${job.steps && "A retry keeps the steps that are done. "}
        ${job.ordered && !job.skip_parked &&
            "Later jobs of its group wait until you retry or delete it. "}
        <a href=${same}>All parked ${job.kind} jobs</a></p>`;
}

/** @param {{id: string}} $ */
const Gone = ({ id }) => html`<${Head} title="Job ${id} was not found" tab="No job" />
    <p>It may have been deleted, or it finished longer ago than the broker keeps jobs
        (<code>retain-age</code>).${" "}<a href=${link("jobs")}>All jobs</a></p>`;

/** @param {{id: string}} $ */
function One({ id }) {
    const [open, setOpen] = useState("");
    const [every, setEvery] = useState(1000);
    const { data, error } = useGet(path("jobs", id), {}, every);
    const { job, lines } = useFollowed(data);
    if (error?.gone || error?.status === 400) return html`<${Gone} id=${id} />`;
    if (!job) return html`<${Waiting} title="Job ${id}" error=${error} />`;
    const over = isOver(job) && !job.stopping;
    if (over !== every > 1000) setEvery(over ? 30000 : 1000);  // nothing happens to it any more
    const waits = !ended(job) && job.state !== "running";
    const state = stateOf(job).replace("_", " "), percent = job.progress?.percent;
    const tab = job.state === "running" && percent ? `${Math.floor(percent)} % of ${job.kind}`
        : `${job.kind}: ${state}`;
    const close = () => setOpen("");
    return html`<${Head} title=${title(job)} tab=${tab} quiet=${job.state === "running"}>
            <${Acts} job=${job} open=${open}
                turn=${(/** @type {string} */ what) => setOpen(what === open ? "" : what)} /><//>
        ${open === "restart" ? html`<${Restart} job=${job} close=${close} />`
            : html`<${Question} key=${open} job=${job} what=${open} close=${close} />`}
        <${Far} job=${job} />
        ${job.state === "parked" && html`<${Parked} job=${job} />`}
        ${stateAtStep(job) && html`<${AtStep} job=${job} />`}
        ${waits && job.failures > 0 && job.error &&
            html`<p>Last error: ${brief(job.error.message || job.error.code)}</p>`}
        ${open === "again" && html`<${Again} job=${job} close=${close} />`}
        ${open === "signal" &&
            html`<${SignalForm} job=${job} step=${awaitedStep(job)} close=${close} />`}
        ${job.steps && html`<${Steps} job=${job} steps=${job.steps} />`}
        <div class="two">
            <section>
                ${waits && !stateAtStep(job) && html`<${Needs} job=${job} />`}
                ${job.state === "completed" && html`<${Value} title="Result" value=${job.result}
                    none="No result." />`}
                <${Attempts} job=${job} />
                <${Log} job=${job} lines=${lines} />
            </section>
            <section><${Value} title="Args" value=${job.args} none=${keptArgs(job) ? "null"
                : NOT_KEPT} />
            <${Facts} job=${job} /></section>
        </div>`;
}

export function JobPage() {
    const id = route().params.get("id") ?? "";
    return id ? html`<${One} key=${id} id=${id} />` : html`<${Gone} id="" />`;
}

// The same job once more, also with other args, here or on a command line.

import { countHidden, parseTyped, post } from "./api.js";
import { Act, html, onEscape, quoted } from "./parts.js";
import { go, link } from "./router.js";
import { counted } from "./text.js";
import { isOver } from "./waits.js";
import { useLayoutEffect, useRef, useState } from "./vendor/hooks.js";

/** What a new job takes over from an old one, if it was said at the submit; the rest comes from the
 * defaults of its kind and queue again. */
const OPTIONS = /** @type {const} */ ([
    "priority", "max_attempts", "backoff", "run_timeout", "stall", "total_timeout", "meta",
    "on_failure", "discard_failed"
]);

/** These have no defaults: a job has them only if they were given. */
const FLOW = /** @type {const} */ (["group_key", "ordered", "skip_parked", "unique_key",
    "unique_until", "debounce", "debounce_max"]);

/** One word of a command may have 128 KiB. */
const WORD_MAX = 100000;

/** @param {Job} job */
const options = job => ({ queue: job.queue, ...Object.fromEntries([
    ...OPTIONS.filter(name => job.set_by?.[name] === "submit" && job[name] !== null),
    ...FLOW.filter(name => job[name])].map(name => [name, job[name]])) });

export const NOT_KEPT = "They were null, or were not kept after the job finished. The broker " +
    "drops args larger than retain-args, and any while it is very busy or short of disk space.";

/** Finished jobs keep their args up to a size alone: retain-args of the broker. @param {Job} job */
export const keptArgs = job => job.args !== null || !isOver(job);

/** @param {Job} job */
export function asCommand(job) {
    const args = JSON.stringify(job.args), long = args.length > WORD_MAX;
    const flags = Object.entries(options(job))
        .filter(([name, value]) => name !== "queue" || value !== "default")
        .map(([name, value]) => `--${name.replace("_key", "").replaceAll("_", "-")}${
            /** @type {unknown} */ (value) === true ? "" : ` ${quoted(String(value))}`}`);
    const word = !keptArgs(job) ? "ARGS" : long ? "-" : quoted(args);
    const command = ["muster submit", quoted(job.kind), word, ...flags].join(" ");
    return long ? `${command} <<'END'\n${args}\nEND` : command;
}

/** What somebody has typed as args. @param {string} text */
export const readArgs = text => parseTyped(text, "These args are");

/** @param {{job: Job, close: () => void}} $ */
export function Again({ job, close }) {
    const kept = keptArgs(job);
    const [text, setText] = useState(() => kept ? JSON.stringify(job.args, null, 2) : "");
    const field = useRef(/** @type {HTMLTextAreaElement | null} */ (null));
    const hidden = countHidden(text);
    const edited = kept && text !== JSON.stringify(job.args, null, 2);
    useLayoutEffect(() => field.current?.focus(), []); // before the next key is pressed
    const submit = async () => {
        if (!text.trim()) throw new Error("Enter the args first, or {} for none");
        const args = readArgs(text);
        if (hidden)
            throw new Error(`Fill in the hidden values first: there ${
                hidden === 1 ? "is 1" : `are ${hidden}`}`);
        const { id } = await post("jobs", {}, { ...options(job), kind: job.kind, args });
        go(link("job", { id }));
    };
    return html`<div class="ask" onKeyDown=${onEscape(close)}>
        <textarea aria-label="Args" rows=${Math.min(text.split("\n").length + 1, 16)}
            spellcheck="false" dir="auto" ref=${field} value=${text}
            placeholder="Args as JSON"
            onInput=${(/** @type {any} */ event) => setText(event.target.value)}></textarea>
        <div class="head under"><div><${Act} class="go" need="submit" run=${submit}
                label=${edited || !kept ? `Run ${job.kind} with these args`
                    : `Run ${job.kind} again`} />${" "}
            <button class="quiet" onClick=${close}>Close</button></div>
            <small>This submits a new job to queue ${job.queue}; the old one stays as it is.${" "}
                ${job.steps && "The new job runs every step again. "}
                ${!kept && "The old args were null or not kept: enter them. "}
                ${hidden > 0 && `Fill in ${counted(hidden, "hidden value")}.`}</small></div></div>`;
}

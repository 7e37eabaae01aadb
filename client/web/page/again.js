// Submits a copy of a job, with the same or edited args, or writes the command that does so.

import { countHiddenValues, parseUserJson, post } from "./api.js";
import { argsForCopy, metaForCopy, openEnvelope, shownArgs, shownName } from "./envelope.js";
import { ActionButton, closeOnEscape, html, shellQuote } from "./parts.js";
import { navigate, viewUrl } from "./router.js";
import { pluralize } from "./text.js";
import { hasEnded } from "./waits.js";
import { useLayoutEffect, useRef, useState } from "./vendor/hooks.js";

/** A copy inherits these options only if they were set when the old job was submitted. Otherwise
 * it gets the current defaults of its kind and queue. */
const OPTIONS = /** @type {const} */ ([
  "priority",
  "max_attempts",
  "backoff",
  "run_timeout",
  "stall",
  "total_timeout",
  "meta",
  "on_failure",
  "discard_failed",
  "handle_cancelled",
  "retain_for",
]);

/** These options have no defaults, so a copy inherits each one that the old job has. */
const FLOW = /** @type {const} */ ([
  "group_key",
  "ordered",
  "skip_parked",
  "unique_key",
  "unique_until",
  "debounce",
  "debounce_max",
]);

/** Longer args go to standard input, since one argument of a command may have only 128 KiB. */
const WORD_MAX = 100000;

/** @param {Job} job */
const inheritedOptions = (job) => ({
  queue: job.queue,
  ...Object.fromEntries(
    [
      ...OPTIONS.filter((name) => job.set_by?.[name] === "submit" && job[name] !== null),
      ...FLOW.filter((name) => job[name]),
    ].map((name) => [name, name === "meta" ? metaForCopy(job) : job[name]]),
  ),
});

export const NOT_KEPT =
  "They were null, or were not kept after the job finished. The broker " +
  "drops args larger than retain-args, and any while it is very busy or short of disk space.";

/** Whether the job's args are still known. The broker keeps those of a finished job only up to the
 * size retain-args. @param {Job} job */
export const areArgsKept = (job) => job.args !== null || !hasEnded(job);

/** @param {Job} job */
export function formatSubmitCommand(job) {
  const args = JSON.stringify(argsForCopy(job, shownArgs(job))),
    long = args.length > WORD_MAX;
  const flags = Object.entries(inheritedOptions(job))
    .filter(([name, value]) => name !== "queue" || value !== "default")
    .map(
      ([name, value]) =>
        `--${name.replace("_key", "").replaceAll("_", "-")}${
          /** @type {unknown} */ (value) === true ? "" : ` ${shellQuote(String(value))}`
        }`,
    );
  const word = !areArgsKept(job) ? "ARGS" : long ? "-" : shellQuote(args);
  const command = ["muster submit", shellQuote(job.kind), word, ...flags].join(" ");
  return long ? `${command} <<'END'\n${args}\nEND` : command;
}

/** Parses args that the user has typed, or throws an error for the user. @param {string} text */
export const parseArgs = (text) => parseUserJson(text, "These args are");

/** @param {{job: Job, close: () => void}} $ */
export function RunAgainForm({ job, close }) {
  const kept = areArgsKept(job),
    envelope = openEnvelope(job);
  const [text, setText] = useState(() => (kept ? JSON.stringify(shownArgs(job), null, 2) : ""));
  const field = useRef(/** @type {HTMLTextAreaElement | null} */ (null));
  const hidden = countHiddenValues(text);
  const edited = kept && text !== JSON.stringify(shownArgs(job), null, 2);
  useLayoutEffect(() => field.current?.focus(), []); // before the next key is pressed
  const submit = async () => {
    const none = Array.isArray(envelope?.args) ? "[]" : "{}";
    if (!text.trim()) throw new Error(`Enter the args first, or ${none} for none`);
    const args = argsForCopy(job, parseArgs(text));
    if (hidden)
      throw new Error(
        `Fill in the hidden values first: there ${hidden === 1 ? "is 1" : `are ${hidden}`}`,
      );
    if (envelope && countHiddenValues(JSON.stringify(args)))
      throw new Error(
        `This job's ${envelope.library} fields have hidden values. ` +
          "Use Copy as command, and fill them in there",
      );
    const { id } = await post("jobs", {}, { ...inheritedOptions(job), kind: job.kind, args });
    navigate(viewUrl("job", { id }));
  };
  return html`<div class="ask" onKeyDown=${closeOnEscape(close)}>
        <textarea aria-label="Args" rows=${Math.min(text.split("\n").length + 1, 16)}
            spellcheck="false" dir="auto" ref=${field} value=${text}
            placeholder="Args as JSON"
            onInput=${(/** @type {any} */ event) => setText(event.target.value)}></textarea>
        <div class="head under"><div><${ActionButton} class="go" need="submit" run=${submit}
                label=${
                  edited || !kept
                    ? `Run ${shownName(job)} with these args`
                    : `Run ${shownName(job)} again`
                } />${" "}
            <button class="quiet" onClick=${close}>Close</button></div>
            <small>This submits a new job to queue ${job.queue}; the old one stays as it is.${" "}
                ${job.steps && "The new job runs every step again. "}
                ${!kept && "The old args were null or not kept: enter them. "}
                ${
                  hidden > 0 && `Fill in ${pluralize(hidden, "hidden value")}.`
                }</small></div></div>`;
}

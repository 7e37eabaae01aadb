// Submits a copy of a job, with the same or edited args, or writes the command that does so.

import { parseUserJson, post } from "./api.js";
import { argsForCopy, metaForCopy, openEnvelope, shownArgs, shownName } from "./envelope.js";
import { countHiddenValues, unquoteHiddenValues } from "./hidden.js";
import { ActionButton, closeOnEscape, html, shellQuote } from "./parts.js";
import { getWholeJob } from "./preview.js";
import { navigate, viewUrl } from "./router.js";
import { pluralize } from "./text.js";
import { jsonBytes, useReadOnce } from "./value.js";
import { hasEnded } from "./waits.js";
import { useLayoutEffect, useMemo, useRef, useState } from "./vendor/hooks.js";

/** The options of groups and unique jobs have no defaults, so `set_by` does not list them. */
const FLOW_OPTIONS = [
  "group_key",
  "ordered",
  "skip_parked",
  "unique_key",
  "unique_until",
  "debounce",
  "debounce_max",
];

/** Active Job passes only the keys that are listed under this one as Ruby keywords. */
const KEYWORDS = "_aj_ruby2_keywords";

/** Longer args go to standard input, since one argument of a command may have only 128 KiB. */
const WORD_MAX = 100000;
/** A text field with more bytes of args would freeze the tab. */
const EDIT_MAX = 512 * 1024;

/** The options that a copy inherits: those that the submit set and the job still shows, which
 * excludes its delay and expiry. The copy starts a new trace, and gets the current defaults of its
 * kind and queue. @param {Job} job */
function inheritedOptions(job) {
  /** @type {Record<string, unknown>} */
  const values = { ...job, meta: metaForCopy(job), traceparent: null };
  /** @type {Record<string, unknown>} */
  const options = { queue: job.queue };
  for (const [name, source] of Object.entries(job.set_by)) {
    const value = values[name] ?? null;
    if (source === "submit" && value !== null) options[name] = value;
  }
  for (const name of FLOW_OPTIONS) {
    if (values[name]) options[name] = values[name];
  }
  return options;
}

export const NOT_KEPT =
  "They were null, or were not kept after the job finished. The broker drops args that are " +
  "larger than retain-args, and all args while it is very busy or short of disk space.";

/** Whether the job's args are still known. The broker keeps those of a finished job only up to the
 * size retain-args. @param {Job} job */
export const areArgsKept = (job) => job.args !== null || Boolean(job.cut?.args) || !hasEnded(job);

/** @param {string} name @param {unknown} value */
function formatFlag(name, value) {
  const flag = `--${name.replace("_key", "").replaceAll("_", "-")}`;
  return value === true ? flag : `${flag} ${shellQuote(String(value))}`;
}

/** @param {Job} job @returns {string | Promise<string>} a promise if it must fetch the args */
export function formatSubmitCommand(job) {
  if (job.cut?.args) return getWholeJob(job).then(formatSubmitCommand);
  const flags = Object.entries(inheritedOptions(job))
    .filter(([name, value]) => name !== "queue" || value !== "default")
    .map(([name, value]) => formatFlag(name, value));
  /** @param {string} word */
  const commandWith = (word) => ["muster submit", shellQuote(job.kind), word, ...flags].join(" ");

  if (!areArgsKept(job)) return commandWith("ARGS");
  const args = unquoteHiddenValues(JSON.stringify(argsForCopy(job, shownArgs(job))));
  if (args.length > WORD_MAX) return `${commandWith("-")} <<'END'\n${args}\nEND`;
  return commandWith(shellQuote(args));
}

/** Parses args that the user has typed, or throws an error for the user. @param {string} text */
export const parseArgs = (text) => parseUserJson(text, "These args are");

/** Returns the args of the job's copy, or throws an error for the user.
 * @param {Job} job @param {string} text what the user has typed */
function parseArgsForCopy(job, text) {
  const envelope = openEnvelope(job);
  if (!text.trim()) {
    const none = Array.isArray(envelope?.args) ? "[]" : "{}";
    throw new Error(`Enter the args first, or ${none} for none`);
  }
  const args = argsForCopy(job, parseArgs(text));
  const hidden = countHiddenValues(text);
  if (hidden) {
    const verb = hidden === 1 ? "is" : "are";
    throw new Error(`Fill in the hidden values first: there ${verb} ${hidden}`);
  }
  if (envelope && countHiddenValues(JSON.stringify(args))) {
    throw new Error(
      `This job's ${envelope.library} fields have hidden values. ` +
        "Use Copy as command, and fill them in there",
    );
  }
  return args;
}

/** @typedef {{text: string, setText: (text: string) => void, at: any}} ArgsInput */

/** @param {ArgsInput} $ */
function ArgsField({ text, setText, at }) {
  const rows = text.split("\n", 15).length + 1;
  return html`
    <textarea aria-label="Args" placeholder="Args as JSON" rows=${rows} spellcheck="false"
      dir="auto" ref=${at} value=${text}
      onInput=${(/** @type {any} */ event) => setText(event.target.value)}></textarea>`;
}

/** Takes edited args from a file. Without a file, they are the original ones.
 * @param {ArgsInput} $ */
function ArgsFileField({ text, setText, at }) {
  const [original] = useState(text);
  const [failure, setFailure] = useState("");
  const onChange = async (/** @type {any} */ event) => {
    const [file] = event.target.files;
    try {
      const decoder = new TextDecoder("utf-8", { fatal: true });
      setText(file ? decoder.decode(await file.arrayBuffer()) : original);
      setFailure("");
    } catch {
      setText("");
      setFailure(`Cannot read ${file.name} as UTF-8. Save it in that encoding.`);
    }
  };
  return html`
    <label>
      <small>
        These args are too large to edit here.${" "}
        To change them, download them, edit the file and choose it.
      </small>
      <input type="file" ref=${at} onChange=${onChange} />
    </label>
    ${failure && html`<p role="alert">${failure}</p>`}`;
}

/** `job` has its whole args. @param {{job: Job, close: () => void}} $ */
function CopyForm({ job, close }) {
  const kept = areArgsKept(job);
  const [original] = useState(() => (kept ? JSON.stringify(shownArgs(job), null, 2) : ""));
  const Field = useMemo(
    () => (jsonBytes(shownArgs(job)) > EDIT_MAX ? ArgsFileField : ArgsField),
    [],
  );
  const [text, setText] = useState(original);
  const field = useRef(/** @type {HTMLElement | null} */ (null));
  useLayoutEffect(() => field.current?.focus(), []); // before the next key is pressed

  const submit = async () => {
    const args = parseArgsForCopy(job, text);
    const { id } = await post("jobs", {}, { ...inheritedOptions(job), kind: job.kind, args });
    navigate(viewUrl("job", { id }));
  };
  const unchanged = kept && text === original;
  const label = `Run ${shownName(job)} ${unchanged ? "again" : "with these args"}`;
  const hidden = useMemo(() => countHiddenValues(text), [text]);

  return html`<div class="ask" onKeyDown=${closeOnEscape(close)}>
    <${Field} text=${text} setText=${setText} at=${field} />
    <div class="head under">
      <div>
        <${ActionButton} class="go" need="submit" run=${submit} label=${label} />${" "}
        <button class="quiet" onClick=${close}>Close</button>
      </div>
      <small>
        This submits a new job to queue ${job.queue}; the old one stays as it is.${" "}
        ${job.steps && "The new job runs every step again. "}
        ${!kept && "The old args were null or not kept: enter them. "}
        ${text.includes(KEYWORDS) && `If you add a keyword, also list it in ${KEYWORDS}. `}
        ${hidden > 0 && `Fill in ${pluralize(hidden, "hidden value")}.`}
      </small>
    </div>
  </div>`;
}

/** @param {{job: Job, close: () => void}} $ */
export function RunAgainForm({ job, close }) {
  const isCut = Boolean(job.cut?.args);
  const { data, error } = useReadOnce(`${isCut}`, async () => (isCut ? getWholeJob(job) : null));
  const whole = isCut ? data : job;
  if (!whole)
    return html`<p class="ask" role="status">${error?.message ?? "Loading the args…"}</p>`;
  return html`<${CopyForm} job=${whole} close=${close} />`;
}

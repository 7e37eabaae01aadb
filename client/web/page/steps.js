// A job's durable steps, on a time line.

import { apiPath, get } from "./api.js";
import { BatchLink } from "./batches.js";
import {
  ChoiceButtons,
  CopyButton,
  DefinitionList,
  DurationCell,
  escapeControls,
  html,
  toOneLine,
} from "./parts.js";
import { formatSize } from "./preview.js";
import { useStore } from "./store.js";
import { brokerNow, formatCount, formatExactTime, formatTime, pluralize } from "./text.js";
import { FOLD_BYTES, FoldedValue, prettyPrint, useReadOnce } from "./value.js";
import { callStepBatchName, hasEnded, quoteNames } from "./waits.js";
import { useState } from "./vendor/hooks.js";

const LATEST = 20; // steps that are shown at first
const PAGE = 100; // steps
const LINEAR_MS = 10; // times up to about this long are drawn to scale
const THINNEST = 0.6; // of a bar, in percent of the time line

/** The codes that a step can have in place of an error, each with the state to show, and the words
 * before its message. */
const RESERVED_CODES = new Map([
  ["muster.trying", { state: "running", note: "" }],
  ["muster.last_try", { state: "running", note: "last try" }],
  ["muster.given_up", { state: "given up", note: "" }],
  ["muster.unstored", { state: "done", note: "value not stored: " }],
]);

/** Returns a step's `begin` and `end` (now, if it is open), and the `limit` at which its bar ends.
 * For an open step that is its deadline, so that nothing moves while it waits. A step is `untimed`
 * if it has stopped at a time that is not stored.
 * @param {Job} job @param {Step} step */
function stepTimes(job, step) {
  const untimed = ["given up", "interrupted"].includes(stepDisplayState(job, step));
  const ended = untimed ? step.started_at : (step.ended_at ?? job.finished_at);
  const begin = Date.parse(step.started_at);
  const end = Math.max(ended ? Date.parse(ended) : brokerNow(), begin);
  const limit = !ended && step.until ? Math.max(Date.parse(step.until), end) : end;
  return { begin, end, limit, ongoing: !ended, untimed };
}

/** Where each of these times is drawn, in percent. The distance between neighbours grows with the
 * logarithm of their difference: order and overlap are true, and 20 ms are visible beside a week.
 * @param {number[]} times */
function logGapScale(times) {
  const sorted = [...new Set(times)].sort((a, b) => a - b);
  const places = /** @type {Map<number, number>} */ (new Map());
  let total = 0;
  let previous = sorted[0];
  for (const time of sorted) {
    total += Math.log1p((time - previous) / LINEAR_MS);
    places.set(time, total);
    previous = time;
  }
  return (/** @type {number} */ time) =>
    ((places.get(time) ?? 0) / (total || 1)) * (100 - THINNEST);
}

/** Returns the state to show for a step, which also selects its symbol.
 * @param {Job} job @param {Step} step */
function stepDisplayState(job, { type, state, ended_at: ended, until, error }) {
  const reserved = RESERVED_CODES.get(error?.code ?? "")?.state;
  if (reserved === "running" && job.state !== "running" && !job.stopping) return "interrupted";
  if (reserved) return reserved;
  const endedEarly = ended && until && ended < until;
  if (state === "done" && type === "sleep" && endedEarly) return "skipped";
  if (state !== "open") return state;
  if (hasEnded(job)) return "unfinished";
  if (type === "run") return "failing";
  if (type === "sleep") return "sleeping";
  return "waiting";
}

/** Says in plain words what a reserved code or name means; returns undefined for other steps.
 * @param {Job} job @param {Step} step */
function reservedNote(job, { name, result, error }) {
  if (name === "muster.keys" && typeof result === "number")
    return `started over with the keys ${job.id}.${result}/NAME`;
  const reserved = RESERVED_CODES.get(error?.code ?? "");
  return reserved && escapeControls(reserved.note + (error?.message ?? ""));
}

/** Whether a step's result was not sent with the job. A result that really is null has one byte.
 * @param {Step} step */
const isResultOmitted = (step) => step.result === null && step.result_bytes > 1;

/** @param {Step} step */
const formatResultSize = ({ result_bytes: bytes }) =>
  bytes > FOLD_BYTES ? formatSize(bytes) : pluralize(bytes, "byte");

/** @param {{job: Job, step: Step, toggle: () => void}} $ */
function StepOutcome({ job, step, toggle }) {
  const { error, result, until } = step;
  const note = reservedNote(job, step);
  if (note !== undefined) return note;
  if (error) return toOneLine(error.message || error.code);
  if (result !== null) return html`<code>${toOneLine(JSON.stringify(result))}</code>`;
  if (isResultOmitted(step))
    return html`<button onClick=${toggle}>Show ${formatResultSize(step)}</button>`;
  if (step.state !== "open") return null;
  if (step.type === "call") return html`<${BatchLink} name=${callStepBatchName(job, step)} />`;
  return until && html`<small>until ${formatTime(until)}</small>`;
}

/** @param {{value: unknown}} $ */
const StepResult = ({ value }) => html`
  <pre class="cmd" tabindex="0">
    <code>${prettyPrint(value)}</code>
    <${CopyButton} text=${() => JSON.stringify(value)} />
  </pre>`;

/** Fetches a result that was not sent with the job, only once since it does not change.
 * @param {{job: Job, step: Step}} $ */
function OmittedResult({ job, step: { name, origin, result_bytes: bytes } }) {
  const { data, error } = useReadOnce(
    `${job.id}/${origin}/${name}`,
    () => /** @type {Promise<Job>} */ (get(apiPath("jobs", job.id), { step: name })),
  );
  if (!data) return error?.message ?? "Loading…";
  const value = data.steps?.find((one) => one.name === name)?.result ?? null;
  if (value === null) return "It was not kept after the job finished (retain-args).";
  if (bytes <= FOLD_BYTES) return html`<${StepResult} value=${value} />`;
  return html`
    <${FoldedValue} label="Result of ${name}" start=${value} bytes=${bytes}
      read=${async () => value} file="${job.id}-${name}" />`;
}

/** @param {Step} step */
function describeError({ error }) {
  if (!error || RESERVED_CODES.has(error.code)) return "";
  return escapeControls(`${error.code}: ${error.message ?? ""}`);
}

/** @param {{job: Job, step: Step}} $ */
function StepDetails({ job, step }) {
  const result = step.result !== null && html`<${StepResult} value=${step.result} />`;
  const omittedResult = html`<${OmittedResult} job=${job} step=${step} />`;
  const rows = [
    ["Started", formatExactTime(step.started_at)],
    ["Ended", step.ended_at && formatExactTime(step.ended_at)],
    ["Deadline", step.until && formatExactTime(step.until)],
    ["Tries", step.tries > 0 && formatCount(step.tries)],
    ["Batch", step.type === "call" && html`<${BatchLink} name=${callStepBatchName(job, step)} />`],
    ["Signal", step.signals && quoteNames(step.signals)],
    ["Note", reservedNote(job, step)],
    [step.state === "open" ? "Last error" : "Error", describeError(step)],
    ["Result", isResultOmitted(step) ? omittedResult : result],
  ];
  return html`
    <tr class="more">
      <td class="fill" colspan="7"><${DefinitionList} rows=${rows} /></td>
    </tr>`;
}

/** Shows the time since a step began. It redraws itself, since a sleeping job is not read again.
 * @param {{since: number}} $ */
function ElapsedCell({ since }) {
  useStore((from) => from.held || from.heard);
  return html`<${DurationCell} ms=${brokerNow() - since} />`;
}

/** @typedef {ReturnType<typeof stepTimes>} StepTimes */
/** @typedef {ReturnType<typeof logGapScale>} Scale */

/** @param {{times: StepTimes}} $ */
function StepDurationCell({ times: { begin, end, ongoing, untimed } }) {
  if (ongoing) return html`<${ElapsedCell} since=${begin} />`;
  return html`<${DurationCell} ms=${untimed ? null : end - begin} />`;
}

/** A step's bar on the time line. Until its deadline, only the time that has passed is filled in.
 * @param {{type: string, state: string, times: StepTimes, x: Scale}} $ */
function StepBar({ type, state, times: { begin, end, limit }, x }) {
  const width = Math.max(x(limit) - x(begin), THINNEST);
  const hasTimeLeft = limit > end;
  const passed = hasTimeLeft ? (width * (end - begin)) / (limit - begin) : width;
  /** @param {string} look @param {number} percent */
  const bar = (look, percent) => html`
    <rect class=${look} data-state=${state} x="${x(begin)}%" width="${percent}%" height="10" />`;
  return html`
    <svg height="10" aria-hidden="true">
      ${hasTimeLeft && bar("area", width)}
      ${bar(type, Math.max(passed, THINNEST))}
    </svg>`;
}

/** @param {{job: Job, step: Step, times: StepTimes, x: Scale, open: boolean,
 *          toggle: () => void}} $ */
function StepRow({ job, step, times, x, open, toggle }) {
  const state = stepDisplayState(job, step);
  return html`
    <tr>
      <td data-state=${state}>${state}</td>
      <th scope="row">
        <button class="name" dir="auto" aria-expanded=${open} onClick=${toggle}>
          ${escapeControls(step.name)}
        </button>
      </th>
      <td class="no">${step.type}</td>
      <td class="n mid">${formatTime(step.started_at)}</td>
      <td class="time"><${StepBar} type=${step.type} state=${state} times=${times} x=${x} /></td>
      <${StepDurationCell} times=${times} />
      <td class="cut fill">
        ${step.tries > 1 && html`<small>${formatCount(step.tries)} tries </small>`}
        ${step.signals && `${quoteNames(step.signals)} `}
        <${StepOutcome} job=${job} step=${step} toggle=${toggle} />
      </td>
    </tr>
    ${open && html`<${StepDetails} job=${job} step=${step} />`}`;
}

/** Returns the labels of the pages, such as "1–100" and "101–150", or none for a short list.
 * @param {number} total */
function pageRangeLabels(total) {
  if (total <= LATEST) return [];
  const labels = [];
  for (let at = 0; at < total; at += PAGE) labels.push(`${at + 1}–${Math.min(at + PAGE, total)}`);
  return labels;
}

/** The table of a job's steps: one page of them, or the latest ones and all that are open or have
 * failed. @param {{job: Job, steps: Step[]}} $ */
export function StepsTable({ job, steps }) {
  const [page, setPage] = useState(-1);
  const [opened, setOpened] = useState("");
  const pages = pageRangeLabels(steps.length);
  /** @param {Step} step @param {number} i */
  const isNotable = ({ name, state }, i) =>
    i >= steps.length - LATEST || name === opened || state === "open" || state === "failed";
  const shown = pages[page] ? steps.slice(page * PAGE, (page + 1) * PAGE) : steps.filter(isNotable);
  const times = shown.map((step) => stepTimes(job, step));
  const x = logGapScale(times.flatMap(({ begin, limit }) => [begin, limit]));
  const rows = shown.map((step, i) => {
    const open = step.name === opened;
    return html`
      <${StepRow} key=${step.name} job=${job} step=${step} times=${times[i]} x=${x} open=${open}
        toggle=${() => setOpened(open ? "" : step.name)} />`;
  });
  const pager = html`
    <small>${formatCount(shown.length)} of ${formatCount(steps.length)}</small>
    <${ChoiceButtons} label="Steps to show" words=${["Latest", ...pages]}
      value=${pages[page] ?? "Latest"}
      set=${(/** @type {string} */ word) => setPage(pages.indexOf(word))} />`;
  return html`
    <div class="head">
      <h2>Steps</h2>
      ${pages.length > 0 && pager}
    </div>
    <table class="stack steps" aria-label="Steps">
      <thead>
        <tr>
          <th>State</th>
          <th>Name</th>
          <th>Type</th>
          <th class="n mid">Started</th>
          <th class="time">Timeline (not to scale)</th>
          <th class="n">Took <small></small></th>
          <th>Result or error</th>
        </tr>
      </thead>
      <tbody>${rows}</tbody>
    </table>`;
}

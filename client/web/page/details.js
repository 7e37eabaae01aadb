// The details of a job in one line of a list: its error and its args, with what matches the search
// first.

import { bullMqMeta, openEnvelope } from "./envelope.js";
import { escapeControls, html, shownEntries, toOneLine } from "./parts.js";
import { summarizeValue, valueOrStart } from "./preview.js";
import { formatProgress } from "./text.js";

const AROUND = 24; // characters kept on each side of a match
const AFTER_LAST = 80; // characters kept after the last match
const OTHERS = 8; // fields after those that match

/** @typedef {{name: string, text: string}} Field */

/** Flattens a value into its texts and numbers, each with its key. The key of a nested object or
 * array is listed with an empty text.
 * @param {unknown} value @param {string} name @returns {Field[]} */
function flattenFields(value, name) {
  if (value === undefined) return [];
  if (typeof value === "string") return [{ name, text: value }];
  if (typeof value !== "object" || value === null || "rawJSON" in value)
    return [{ name, text: JSON.stringify(value) }];
  const parent = { name, text: "" };
  if (Array.isArray(value)) return [parent, ...value.flatMap((one) => flattenFields(one, name))];
  return [parent, ...shownEntries(value).flatMap(([key, one]) => flattenFields(one, key))];
}

/** Whether a search word of the form NAME:VALUE matches this field, by the same rule as in the
 * broker.
 * @param {Field} field
 * @param {string} typed */
function matchesField({ name, text }, typed) {
  const word = typed.toLowerCase();
  if (text === "" || !word.startsWith(`${name.toLowerCase()}:`)) return false;
  const both = `${name}:${text}`.toLowerCase();
  return word.endsWith("*") ? both.startsWith(word.slice(0, -1)) : both === word;
}

/** @param {string} text @param {string} word */
const hasSubstring = (text, word) => text.toLowerCase().includes(word.toLowerCase());

/** Keeps `head` characters at the start and `tail` at the end, unless that would save little.
 * @param {string} text @param {number} head @param {number} tail */
function abridge(text, head, tail) {
  if (text.length <= head + tail + AROUND) return escapeControls(text);
  return escapeControls(`${text.slice(0, head)}…${text.slice(text.length - tail)}`);
}

/** Splits a text so that the pieces at odd positions are the matches.
 * @param {string} text @param {string[]} words */
function splitAtMatches(text, words) {
  const pattern = words.map((word) => word.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")).join("|");
  if (!pattern) return [text];
  return text.split(new RegExp(`(${pattern})`, "i"), 2 * OTHERS + 1);
}

/** Shows a text with the search words highlighted. A long text is cut down to their surroundings.
 * @param {{text: string, words: string[]}} $ */
export function HighlightedText({ text, words }) {
  const pieces = splitAtMatches(text, words);
  return pieces.map((piece, i) => {
    if (i % 2) return html`<mark>${escapeControls(piece)}</mark>`;
    if (i === pieces.length - 1) return abridge(piece, AFTER_LAST, 0);
    if (i === 0) return abridge(piece, 0, AROUND);
    return abridge(piece, AROUND, AROUND);
  });
}

/** @param {{field: Field, words: string[]}} $ */
function HighlightedField({ field, words }) {
  if (words.some((word) => matchesField(field, word)))
    return html`<mark>${toOneLine(field.name)}: ${toOneLine(field.text)}</mark>`;
  return html`
    <${HighlightedText} text=${field.name} words=${words} />
    ${field.text && ": "}
    <${HighlightedText} text=${field.text} words=${words} />`;
}

/** Returns the field that matches each search word, followed by some other fields. Returns none if
 * no word matches. @param {Job} job @param {string[]} words @returns {Field[]} */
function fieldsToShow(job, words) {
  if (!words.length) return [];
  const { worker, schedule, batch, group_key: group } = job;
  const meta = bullMqMeta(job) ? null : job.meta;
  const args = valueOrStart(job, "args");
  const values = Object.entries({ args, result: valueOrStart(job, "result"), meta })
    .filter(([, value]) => value !== null)
    .flatMap(([name, value]) => flattenFields(value, name));
  const facts = Object.entries({ worker, schedule, group, batch }).map(([name, text]) => ({
    name,
    text: text ?? "",
  }));
  const envelope = openEnvelope(job); // its fields are shown only if they match, such as a jid
  const searched = values.concat(envelope ? flattenFields(envelope.fields, "") : []);
  const matches = words.flatMap(
    (word) =>
      [...searched, ...facts].find((one) => matchesField(one, word)) ??
      searched.find((one) => hasSubstring(one.text, word)) ??
      searched.find((one) => hasSubstring(one.name, word)) ??
      [],
  );
  if (!matches.length) return [];
  const others = values.filter((one) => one.text).slice(0, OTHERS);
  return [...new Set([...matches, ...others])];
}

/** The error of a completed job is shown only if it matches the search.
 * @param {Job} job @param {string[]} words */
function errorSummary({ error, state }, words) {
  const text = error ? `${error.code}: ${error.message ?? ""}` : "";
  if (words.some((word) => hasSubstring(text, word)))
    return html`<${HighlightedText} text=${text} words=${words} />`;
  return state !== "completed" && toOneLine(text);
}

/** Returns the fields that match the search, or else the job's args, progress and result.
 * @param {Job} job @param {string[]} words */
function valuesSummary(job, words) {
  const fields = fieldsToShow(job, words);
  if (fields.length) {
    return fields.map(
      (field, i) => html`${i > 0 && ", "}<${HighlightedField} field=${field} words=${words} />`,
    );
  }
  const progress = job.state === "running" && formatProgress(job.progress);
  const parts = [summarizeValue(job, "args"), progress, summarizeValue(job, "result")];
  return parts.filter(Boolean).join(": ");
}

/** @param {{job: Job, words: string[]}} $ */
export function JobDetailsCell({ job, words }) {
  const error = errorSummary(job, words);
  const values = valuesSummary(job, words);
  return html`
    <td class="cut fill">
      <div class="pair">
        ${error && html`<span>${error}</span>`}
        ${values && html`<small>${values}</small>`}
      </div>
    </td>`;
}

// The details of a job in one line of a list: its error and its args, with what matches the search
// first.

import { bullMqMeta, openEnvelope, shownArgs, shownResult } from "./envelope.js";
import { escapeControls, html, toOneLine } from "./parts.js";
import { formatProgress } from "./text.js";

const BEFORE = 24,
  AFTER = 80; // characters around a match
const OTHERS = 8; // fields after those that match

/** @typedef {{name: string, text: string}} Field */

/** Flattens a value into its texts and numbers, each with its key. The key of a nested object or
 * array is listed with an empty text.
 * @param {unknown} value @param {string} name @returns {Field[]} */
function flattenFields(value, name) {
  if (typeof value !== "object" || value === null || "rawJSON" in value)
    return [{ name, text: typeof value === "string" ? value : JSON.stringify(value) }];
  return [
    { name, text: "" },
    ...(Array.isArray(value)
      ? value.flatMap((one) => flattenFields(one, name))
      : Object.entries(value).flatMap(([key, one]) => flattenFields(one, key))),
  ];
}

/** Whether a search word of the form NAME:VALUE matches this field, by the same rule as in the
 * broker.
 * @param {Field} field
 * @param {string} word */
function matchesField({ name, text }, word) {
  const both = `${name}:${text}`.toLowerCase();
  return (
    text !== "" &&
    word.startsWith(`${name.toLowerCase()}:`) &&
    (word.endsWith("*") ? both.startsWith(word.slice(0, -1)) : both === word)
  );
}

/** @param {string} text @param {string} word */
const hasSubstring = (text, word) => text.toLowerCase().includes(word);

/** Shows a text with the search words highlighted. A long text is cut down to their surroundings.
 * @param {{text: string, words: string[]}} $ */
export function HighlightedText({ text, words }) {
  const any = words.map((word) => word.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")).join("|");
  const pieces = any ? text.split(new RegExp(`(${any})`, "i"), 2 * OTHERS + 1) : [text];
  return pieces.map((piece, i) => {
    if (i % 2) return html`<mark>${escapeControls(piece)}</mark>`;
    const last = i === pieces.length - 1;
    const head = last ? AFTER : i ? BEFORE : 0,
      tail = last ? 0 : BEFORE;
    return escapeControls(
      piece.length <= head + tail + BEFORE
        ? piece
        : `${piece.slice(0, head)}…${piece.slice(piece.length - tail)}`,
    );
  });
}

/** @param {{field: Field, words: string[]}} $ */
const HighlightedField = ({ field, words }) =>
  words.some((word) => matchesField(field, word))
    ? html`<mark>${toOneLine(field.name)}: ${toOneLine(field.text)}</mark>`
    : html`<${HighlightedText} text=${field.name} words=${words} />${
        field.text && ": "
      }<${HighlightedText} text=${field.text} words=${words} />`;

/** Returns the field that matches each search word, followed by some other fields. Returns none if
 * no word matches. @param {Job} job @param {string[]} words @returns {Field[]} */
function fieldsToShow(job, words) {
  if (!words.length) return [];
  const { worker, schedule, batch, group_key: group } = job;
  const meta = bullMqMeta(job) ? null : job.meta;
  const values = Object.entries({ args: shownArgs(job), result: shownResult(job), meta }).flatMap(
    ([name, value]) => (value === null ? [] : flattenFields(value, name)),
  );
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
  const others = values.filter((one) => one.text).slice(0, OTHERS);
  return matches.length ? [...new Set([...matches, ...others])] : [];
}

/** @param {{job: Job, words: string[]}} $ */
export function JobDetailsCell({ job, words }) {
  const error = job.error ? `${job.error.code}: ${job.error.message ?? ""}` : "";
  const errorMatches = words.some((word) => hasSubstring(error, word));
  const errorText = errorMatches
    ? html`<${HighlightedText} text=${error} words=${words} />`
    : job.state !== "completed" && toOneLine(error);
  const fields = fieldsToShow(job, words);
  const rest = fields.length
    ? fields.map(
        (field, i) => html`${i ? ", " : ""}<${HighlightedField} field=${field} words=${words} />`,
      )
    : [
        toOneLine(shownArgs(job)),
        formatProgress(job.state === "running" ? job.progress : null),
        toOneLine(shownResult(job)),
      ]
        .filter(Boolean)
        .join(": ");
  return html`<td class="cut fill"><div class="pair">${
    errorText && html`<span>${errorText}</span>`
  }${rest && html`<small>${rest}</small>`}</div></td>`;
}

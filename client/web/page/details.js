// A job in one line of a list: its error and its args, and first of all where a search found it.

import { brief, html, visible } from "./parts.js";
import { howFar } from "./text.js";

const BEFORE = 24, AFTER = 80;  // characters around a match
const OTHERS = 8;               // fields after those that match

/** @typedef {{name: string, text: string}} Field */

/** The texts and numbers in a value, each with its key. Keys of maps and arrays are there, too.
 * @param {unknown} value @param {string} name @returns {Field[]} */
function fieldsOf(value, name) {
    if (typeof value !== "object" || value === null || "rawJSON" in value)
        return [{ name, text: typeof value === "string" ? value : JSON.stringify(value) }];
    return [{ name, text: "" }, ...Array.isArray(value) ? value.flatMap(one => fieldsOf(one, name))
        : Object.entries(value).flatMap(([key, one]) => fieldsOf(one, key))];
}

/** Whether the word is NAME:VALUE, as the broker reads it. @param {Field} field
 * @param {string} word */
function isField({ name, text }, word) {
    const both = `${name}:${text}`.toLowerCase();
    return text !== "" && word.startsWith(`${name.toLowerCase()}:`) &&
        (word.endsWith("*") ? both.startsWith(word.slice(0, -1)) : both === word);
}

/** @param {string} text @param {string} word */
const has = (text, word) => text.toLowerCase().includes(word);

/** With its words marked; of a long one, what is around them.
 * @param {{text: string, words: string[]}} $ */
export function Marked({ text, words }) {
    const any = words.map(word => word.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")).join("|");
    const pieces = any ? text.split(new RegExp(`(${any})`, "i"), 2 * OTHERS + 1) : [text];
    return pieces.map((piece, i) => {
        if (i % 2) return html`<mark>${visible(piece)}</mark>`;
        const last = i === pieces.length - 1;
        const head = last ? AFTER : i ? BEFORE : 0, tail = last ? 0 : BEFORE;
        return visible(piece.length <= head + tail + BEFORE ? piece
            : `${piece.slice(0, head)}…${piece.slice(piece.length - tail)}`);
    });
}

/** @param {{field: Field, words: string[]}} $ */
const Named = ({ field, words }) => words.some(word => isField(field, word))
    ? html`<mark>${brief(field.name)}: ${brief(field.text)}</mark>`
    : html`<${Marked} text=${field.name} words=${words} />${field.text && ": "}<${Marked}
        text=${field.text} words=${words} />`;

/** A field for each word, then some others; none if no word is in one.
 * @param {Job} job @param {string[]} words @returns {Field[]} */
function found(job, words) {
    if (!words.length) return [];
    const { args, result, meta, worker, schedule, batch, group_key: group } = job;
    const values = Object.entries({ args, result, meta })
        .flatMap(([name, value]) => value === null ? [] : fieldsOf(value, name));
    const facts = Object.entries({ worker, schedule, group, batch })
        .map(([name, text]) => ({ name, text: text ?? "" }));
    const matches = words.flatMap(word =>
        [...values, ...facts].find(one => isField(one, word)) ??
        values.find(one => has(one.text, word)) ?? values.find(one => has(one.name, word)) ?? []);
    const others = values.filter(one => one.text).slice(0, OTHERS);
    return matches.length ? [...new Set([...matches, ...others])] : [];
}

/** @param {{job: Job, words: string[]}} $ */
export function Details({ job, words }) {
    const error = job.error ? `${job.error.code}: ${job.error.message ?? ""}` : "";
    const sought = words.some(word => has(error, word));
    const wrong = sought ? html`<${Marked} text=${error} words=${words} />`
        : job.state !== "completed" && brief(error);
    const fields = found(job, words);
    const rest = fields.length ? fields.map((field, i) =>
        html`${i ? ", " : ""}<${Named} field=${field} words=${words} />`)
        : [brief(job.args), howFar(job.state === "running" ? job.progress : null),
            brief(job.result)].filter(Boolean).join(": ");
    return html`<td class="cut fill"><div class="pair">${wrong && html`<span>${wrong}</span>`}${
        rest && html`<small>${rest}</small>`}</div></td>`;
}

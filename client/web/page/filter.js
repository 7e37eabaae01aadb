// The syntax of a search: state:parked kind:email.send queue:mail since:13:00, and words. The
// broker also reads words as fields: userId:17, worker:app-2.

import { STATES } from "./find.js";
import { escapeControls } from "./parts.js";

const KEYS = /** @type {const} */ ([
  "state",
  "queue",
  "kind",
  "group",
  "batch",
  "since",
  "until",
  "ended",
]);
/** A group's name is any text, so it may be written as a string of JSON. Other text in quotes is
 * only words, never a key or a state. Phones type curly quotes. */
const TERMS = /group:"(?:[^"\\]|\\.)*"|["“][^"”]*["”](?!\S)|\S+/g;
const OUTER_QUOTES = /^["“”]+|["“”]+$/g;

/** `partial`: a number was in quotes, so it may also be part of a longer word.
 * @typedef {Partial<Record<KEYS[number], string>> & {words: string[], partial?: boolean}} Filter */

/** @param {string} value */
function unquote(value) {
  if (!value.startsWith('"')) return value;
  try {
    return String(JSON.parse(value));
  } catch {
    return value;
  }
}

/** @param {string} [value] */
function quoteIfNeeded(value = "") {
  const needsQuotes = /[\s"]/.test(value) || escapeControls(value) !== value;
  return needsQuotes ? escapeControls(JSON.stringify(value)) : value;
}

/** @param {string} term */
const isState = (term) => STATES.includes(term) || term === "failed";

/** @param {string} word */
const isNumber = (word) => /^\d+$/.test(word);

/** @param {string} term */
const keyOf = (term) =>
  KEYS.find((key) => term.startsWith(`${key}:`) && term.length > key.length + 1);

/** The broker ignores only the case of ASCII letters, so other letters must stay as they are.
 * @param {string} term */
const splitIntoWords = (term) =>
  term
    .replace(/[A-Z]/g, (letter) => letter.toLowerCase())
    .split(/\s+|(?<=mailer)#/) // the name of a Rails mail is stored as two words
    .map((word) => word.replace(OUTER_QUOTES, ""))
    .filter(Boolean);

/** "expired" is short for state:expired, but not next to other text, as in "token expired".
 * @param {string} text @returns {Filter} */
export function parseFilter(text) {
  const terms = text.match(TERMS) ?? [];
  const plainTerms = terms.filter((term) => !/^[\w.-]+:\S/.test(term));
  const mayBeState = plainTerms.length === 1 && !terms.some((term) => keyOf(term) === "state");
  /** @type {Filter} */
  const filter = { words: [] };
  for (const term of terms) {
    const key = keyOf(term);
    if (key) filter[key] = unquote(term.slice(key.length + 1));
    else if (mayBeState && isState(term)) filter.state = term;
    else filter.words.push(...splitIntoWords(term));
    if (/^["“][\d ]+["”]$/.test(term)) filter.partial = true;
  }
  return filter;
}

/** Numbers alone are taken for IDs, such as a customer's, which must match as a whole.
 * @param {Filter} filter */
export const wantsWholeWords = ({ words, partial }) =>
  !partial && words.length > 0 && words.every(isNumber);

/** @param {Filter} filter */
export const formatFilter = (filter) =>
  [
    ...KEYS.filter((key) => filter[key]).map((key) => `${key}:${quoteIfNeeded(filter[key])}`),
    ...filter.words.map((word) =>
      keyOf(word) || isState(word) || (filter.partial && isNumber(word)) ? `"${word}"` : word,
    ),
  ].join(" ");

/** Turns group and batch into words, which are also found in args and errors.
 * @param {Filter} filter */
export function formatWidenedFilter({ group, batch, ...filter }) {
  const words = [...filter.words];
  if (group) words.push(`group:${group}`);
  if (batch) words.push(`batch:${batch}`);
  return formatFilter({ ...filter, words });
}

/** Corrects misspelled keys: "stat:parked" becomes "state:parked". @param {string} text */
const correctKeys = (text) =>
  text.replace(
    /(?<!\S)(\w\w)\w*(?=:\S)/g,
    (word, begin) => KEYS.find((key) => key.startsWith(begin)) ?? word,
  );

/** Guesses what a search that found nothing was meant to be. @param {Filter} filter */
export function formatCorrectedFilter(filter) {
  const state = filter.words.find(isState);
  if (filter.state || !state) return correctKeys(formatFilter(filter));
  return formatFilter({ ...filter, state, words: filter.words.filter((word) => word !== state) });
}

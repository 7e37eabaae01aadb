// Small parts that all views share.

import { databaseOutageText, hasRole, refreshAll, useStore } from "./store.js";
import { capitalize, durationParts, formatCount } from "./text.js";
import { useEffect, useState } from "./vendor/hooks.js";
import htm from "./vendor/htm.js";
import { h } from "./vendor/preact.js";

/** Builds elements from a template; inserted values stay text. */
export const html = htm.bind(h);

/** Sets the title of the browser's tab. @param {string} title */
function useTitle(title) {
  useEffect(() => {
    document.title = `${title} · muster`;
  }, [title]);
}

/** A view's heading. Screen readers announce its changes, unless it is `quiet`.
 * @param {{title: string, tab?: string, quiet?: boolean, children?: any}} $ */
export function PageHeading({ title, tab, quiet, children }) {
  const away = useStore((from) => from.away > 0);
  useTitle(away ? "No answer" : (tab ?? title));
  return html`
    <div class="head">
      <h1 aria-live=${quiet ? "off" : "polite"}>${title}</h1>
      ${children}
    </div>`;
}

/** @param {string} missingShards @param {Error | null} error */
function describeDelay(missingShards, error) {
  if (missingShards) return "This may have to wait for the missing shard…";
  if (error) return "The broker is taking longer than usual. Trying again…";
  return "Loading…";
}

/** The placeholder until the first answer, or the error instead of it.
 * @param {{title: string, error: import("./api.js").Problem | null}} $ */
export function LoadingOrError({ title, error }) {
  const away = useStore((from) => from.away > 0 || databaseOutageText(from) !== "");
  const missing = useStore((from) => from.missing);
  const [late, setLate] = useState(false);
  useEffect(() => {
    const timer = setTimeout(setLate, 1000, true);
    return () => clearTimeout(timer);
  }, []);
  const message = error && !error.isUnreachable ? capitalize(error.message) : "";
  const showsDelay = late && !message && !away;
  return html`
    <div aria-busy=${!error}>
      <${PageHeading} title=${message || title} tab=${title} />
      ${showsDelay && html`<p><small>${describeDelay(missing, error)}</small></p>`}
    </div>`;
}

// ---- figures ----

/** A number's cell. `unit` is for narrow screens, where columns have no heading.
 * @param {{of: number, class?: string, text?: string, unit?: string}} $ */
export const NumberCell = ({ of, class: more = "", text = formatCount(of), unit }) => html`
  <td class="n ${more} ${Number(text) === 0 ? "no" : ""}">
    ${text}${unit && html`<span class="narrow"> ${unit}</span>`}
  </td>`;

/** A table cell with a duration. @param {{ms: number | null | undefined, class?: string}} $ */
export function DurationCell({ ms, class: more = "" }) {
  if (ms === null || ms === undefined) return html`<td class="n no ${more}">– <small /></td>`;
  const [number, unit] = durationParts(ms);
  return html`<td class="n ${more}">${number} <small>${unit}</small></td>`;
}

// ---- buttons ----

/** A button that calls `run`. After that, the text `done` replaces it, if given.
 * @param {{label: string, run: () => Promise<any>, done?: string | ((answer: any) => string),
 *          need?: "submit" | "operate", class?: string, off?: boolean}} $ */
export function ActionButton({ label, run, done, need = "operate", class: look, off }) {
  const [result, setResult] = useState("");
  const [busy, setBusy] = useState(false);
  const [failure, setFailure] = useState("");
  const press = async () => {
    setBusy(true);
    setFailure("");
    try {
      const answer = await run();
      if (done) setResult(typeof done === "string" ? done : done(answer));
      refreshAll();
    } catch (error) {
      setFailure(error instanceof Error ? error.message : String(error));
    }
    setBusy(false);
  };
  if (!hasRole(need)) return null;
  if (result) return html`<small role="status">${result}</small>`;
  return html`
    ${failure && html`<span role="alert">${failure}</span>`}${" "}
    <button class=${look} disabled=${busy || off} onClick=${press}>${label}</button>`;
}

/** Makes a key handler: Escape closes a form and focuses the button that opened it.
 * @param {() => void} close */
export const closeOnEscape = (close) => (/** @type {any} */ event) => {
  if (event.key !== "Escape") return;
  event.currentTarget.parentElement.querySelector("[aria-expanded=true]")?.focus();
  close();
};

/** Asks before an action that cannot be undone, next to the button that opened it.
 * @param {{label: string, run: () => Promise<any>, close: () => void, children: any,
 *          need?: "submit" | "operate"}} $ */
export function ConfirmPrompt({ label, run, close, need, children }) {
  const confirm = () => run().then(close);
  return html`
    <p class="ask confirm" role="group" aria-label="Confirm" onKeyDown=${closeOnEscape(close)}>
      <span role="status">${children}</span>${" "}
      ${label && html`<${ActionButton} label=${label} need=${need} run=${confirm} />`}${" "}
      <button class="quiet" onClick=${close}>Keep</button>
    </p>`;
}

/** Warns what a delete or cancel does. @param {string} what @param {string} jobs "3 jobs" */
export function orderWarningText(what, jobs) {
  if (what === "delete")
    return `This permanently deletes ${jobs}, including args, results and logs.`;
  return `This permanently cancels ${jobs}. Running jobs are stopped.`;
}

/** Falls back to execCommand() where there is no clipboard API, as over plain HTTP.
 * @param {string | Promise<string>} text */
async function copyToClipboard(text) {
  if (text instanceof Promise && window.ClipboardItem) {
    // Safari allows a write only during the click.
    const blob = text.then((all) => new Blob([all], { type: "text/plain" }));
    return navigator.clipboard
      .write([new ClipboardItem({ "text/plain": blob })])
      .finally(() => blob);
  }
  if (navigator.clipboard) return navigator.clipboard.writeText(await text);
  const area = document.createElement("textarea");
  area.value = await text;
  document.body.append(area);
  area.select();
  const copied = document.execCommand("copy");
  area.remove();
  if (!copied) throw new Error("The browser blocked access to the clipboard");
}

/** @param {{text: string | (() => string | Promise<string>), label?: string, class?: string}} $ */
export function CopyButton({ text, label = "Copy", class: look }) {
  const [result, setResult] = useState("");
  const press = () =>
    copyToClipboard(typeof text === "string" ? text : text()).then(
      () => setResult("Copied"),
      (error) => setResult(error.message),
    );
  useEffect(() => {
    if (!result) return;
    const timer = setTimeout(setResult, 2000, "");
    return () => clearTimeout(timer);
  }, [result]);
  return html`
    <button class=${look} data-room=${`${label}\nCopied`} onClick=${press}>
      ${result || label}
    </button>`;
}

/** A command with a button that copies it. @param {{text: string}} $ */
export const CopyableCommand = ({ text }) =>
  html`<pre class="cmd"><code>${text}</code><${CopyButton} text=${text} /></pre>`;

/** Buttons to choose one of several words.
 * @param {{label: string, words: string[], value: string, set: (word: string) => void}} $ */
export function ChoiceButtons({ label, words, value, set }) {
  const buttons = words.map(
    (word) => html`
      <button class="quiet" aria-pressed=${word === value} onClick=${() => set(word)}>
        ${word}
      </button>`,
  );
  return html`<div role="group" aria-label=${label}>${buttons}</div>`;
}

/** A definition list, without the rows that have no value. @param {{rows: [string, any][]}} $ */
export function DefinitionList({ rows }) {
  const items = rows
    .filter(([, value]) => value)
    .map(([name, value]) => html`<dt>${name}</dt><dd dir="auto">${value}</dd>`);
  return html`<dl>${items}</dl>`;
}

// ---- what users wrote ----

/** @param {string} text */
export const shellQuote = (text) =>
  /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;

/** Escapes control characters and those that change the writing direction. @param {string} text */
export const escapeControls = (text) =>
  text.replace(
    // biome-ignore lint/suspicious/noControlCharactersInRegex: these are what it escapes
    /[\u0000-\u0008\u000b-\u001f\u007f-\u009f\u200e\u200f\u202a-\u202e\u2066-\u2069]/g,
    (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );

/** The entries of an object, without Active Job's notes on Ruby's types. @param {object} value */
export const shownEntries = (value) =>
  Object.entries(value).filter(([key]) => !/^_aj_(?!globalid)/.test(key));

/** Summarizes any value in one line. @param {unknown} value @returns {string} */
export function toOneLine(value) {
  if (value === null || value === undefined) return "";
  if (Array.isArray(value)) return value.slice(0, 20).map(toOneLine).filter(Boolean).join(", ");
  if (typeof value === "object" && !("rawJSON" in value))
    return shownEntries(value)
      .slice(0, 20)
      .map(([key, one]) => (typeof one === "string" ? toOneLine(one) : `${key} ${toOneLine(one)}`))
      .join(", ");
  const text = typeof value === "object" ? JSON.stringify(value) : String(value);
  return escapeControls(text.length > 200 ? `${text.slice(0, 200)}…` : text);
}

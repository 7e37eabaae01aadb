// Shows args, a result or a checkpoint. A large value is folded, and is fetched only on request.

import { download } from "./download.js";
import { CopyButton, escapeControls, html } from "./parts.js";
import { formatSize, getWholeJob, valueOrStart } from "./preview.js";
import { brokerNow, formatTime } from "./text.js";
import { useEffect, useMemo, useState } from "./vendor/hooks.js";

/** Larger values are folded. */
export const FOLD_BYTES = 16384;

const FOLDED_LINES = 12;
const FOLDED_CHARS = 600;

/** A piece of a long text, which ends with a line if it can. */
const CHUNK = /.{1,16000}(\n|$)|.{16000}/gsu;
/** The browser lays out only the chunks that are in view, but still searches all of them. */
const CHUNK_STYLE = { contentVisibility: "auto", containIntrinsicHeight: "auto 300lh" };

/** @param {unknown} value */
export const prettyPrint = (value) =>
  escapeControls(typeof value === "string" ? value : (JSON.stringify(value, null, 2) ?? ""));

/** @param {unknown} value */
export const jsonBytes = (value) => new TextEncoder().encode(JSON.stringify(value)).length;

/** Like useCachedRead(), for what is too large to poll. It reads again only if `key` changes.
 * @template T @param {string} key @param {() => Promise<T>} read */
export function useReadOnce(key, read) {
  const [answer, setAnswer] = useState(/** @type {{data?: T, error?: Error}} */ ({}));
  useEffect(() => {
    let current = true;
    read().then(
      (data) => current && setAnswer({ data }),
      (error) => current && setAnswer({ error }),
    );
    return () => {
      current = false;
    };
  }, [key]);
  return answer;
}

/** Returns the first lines of a value. @param {unknown} value */
function foldedText(value) {
  if (value === null) return "";
  const start = prettyPrint(value).slice(0, FOLDED_CHARS);
  const lines = start.replace(/\p{Surrogate}$/u, "").split("\n", FOLDED_LINES);
  return `${lines.join("\n")}…`;
}

/** @param {unknown} value */
function unfoldedText(value) {
  const chunks = prettyPrint(value).match(CHUNK) ?? [];
  return chunks.map((chunk) => html`<div style=${CHUNK_STYLE}>${chunk}</div>`);
}

/** @param {{label: string, children: any}} $ */
const TextRegion = ({ label, children }) =>
  html`<pre dir="auto" tabindex="0" role="region" aria-label=${label}>${children}</pre>`;

/** A large value. `start` is null if it may not be shown, and `read` returns the whole value.
 * `file` is the name of its download, without the extension.
 * @param {{label: string, start: unknown, bytes: number, read: () => Promise<unknown>,
 *          file: string}} $ */
export function FoldedValue({ label, start, bytes, read, file }) {
  const [whole, setWhole] = useState(/** @type {{value: unknown, at: number} | null} */ (null));
  const [status, setStatus] = useState("");
  const folded = useMemo(() => foldedText(start), [start]);
  const unfolded = useMemo(() => whole && unfoldedText(whole.value), [whole]);

  const readJson = async () => JSON.stringify(whole ? whole.value : await read());
  const toggle = async () => setWhole(whole ? null : { value: await read(), at: brokerNow() });
  const save = async () =>
    download(new Blob([await readJson()], { type: "application/json" }), `${file}.json`);
  /** @param {() => Promise<void>} action */
  const withStatus = (action) => () => {
    setStatus("Loading…");
    action().then(
      () => setStatus(""),
      (error) => setStatus(error.message),
    );
  };

  const text = unfolded ?? folded;
  return html`
    <div role="group" aria-label=${label}>
      <p class="ask">
        <button aria-expanded=${whole !== null} onClick=${withStatus(toggle)}>
          ${whole ? "Show less" : `Show all ${formatSize(bytes)}`}
        </button>${" "}
        <${CopyButton} class="quiet" text=${readJson} />${" "}
        <button class="quiet" onClick=${withStatus(save)}>Download</button>${" "}
        <small role="status">${status || (whole && `as of ${formatTime(whole.at)}`)}</small>
      </p>
      ${text && html`<${TextRegion} label=${label}>${text}<//>`}
    </div>`;
}

/** A value that the page has in full. @param {{label: string, value: unknown, file: string}} $ */
export function WholeValue({ label, value, file }) {
  const bytes = useMemo(() => jsonBytes(value), [value]);
  if (bytes <= FOLD_BYTES) return html`<${TextRegion} label=${label}>${prettyPrint(value)}<//>`;
  return html`
    <${FoldedValue} label=${label} start=${value} bytes=${bytes} read=${async () => value}
      file=${file} />`;
}

/** One of a job's values, with its heading. `none` is the text for null. `onRead` gets the whole
 * job whenever it was fetched.
 * @param {{job: Job, name: ValueName, title: string, none?: string,
 *          onRead?: (whole: Job) => void}} $ */
export function JobValue({ job, name, title, none, onRead }) {
  const cut = job.cut?.[name];
  const value = useMemo(() => valueOrStart(job, name), [job[name], cut]);
  const bytes = useMemo(() => cut?.bytes ?? jsonBytes(value), [value, cut]);
  const read = async () => {
    if (!cut) return value;
    const whole = await getWholeJob(job);
    if (whole[name] === null) throw new Error(`The job no longer has its ${name}`);
    onRead?.(whole);
    return valueOrStart(whole, name);
  };

  if (bytes > FOLD_BYTES || cut) {
    return html`
      <div class="head"><h2>${title}</h2></div>
      <${FoldedValue} label=${title} start=${value} bytes=${bytes} read=${read}
        file="${job.id}-${name}" />`;
  }
  if (value === null) {
    return html`
      <div class="head"><h2>${title}</h2></div>
      <p><small>${none}</small></p>`;
  }
  return html`
    <div class="head">
      <h2>${title}</h2>
      <${CopyButton} class="quiet" text=${() => JSON.stringify(value)} />
    </div>
    <${TextRegion} label=${title}>${prettyPrint(value)}<//>`;
}

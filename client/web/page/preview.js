// A job that was read with `preview` has null in place of each large value. The value's size and
// start are in its `cut`. The start is only for display.

import { apiPath, get } from "./api.js";
import {
  isActiveJob,
  isCeleryTask,
  mailName,
  openEnvelope,
  shownArgs,
  shownCheckpoint,
  shownName,
  shownResult,
} from "./envelope.js";
import { toOneLine } from "./parts.js";

/** The `preview` of a table that shows values. */
export const TABLE_PREVIEW = 4096;

const SHOWN = { args: shownArgs, result: shownResult, checkpoint: shownCheckpoint };

/** Formats the size of a large value: "17 KiB", "3.8 MiB". @param {number} bytes */
export function formatSize(bytes) {
  const kib = Math.round(bytes / 1024);
  return kib < 1024 ? `${kib} KiB` : `${(kib / 1024).toFixed(1)} MiB`;
}

/** An envelope ends with its library's fields, so its start may have only the arguments.
 * @param {any} start */
const startsEnvelope = (start) =>
  Array.isArray(start?.args) && Object.keys(start).every((key) => /^(args|sidekiq)$/.test(key));

/** Whether another library sets the delay of each retry. Works even if the args were cut.
 * @param {Job} job */
export const hasOwnBackoff = (job) =>
  !isActiveJob(job, job.args) &&
  (openEnvelope(job) !== null || isCeleryTask(job) || startsEnvelope(job.cut?.args?.start));

/** The field that says whether a Celery task's arguments are secret may have been cut off, so
 * only Celery's own description of them is safe to show. @param {any} start */
function describeCeleryArgs(start) {
  const { argsrepr: args, kwargsrepr: kwargs } = start?.celery?.headers ?? {};
  return [args, kwargs].filter((text) => text?.length > "()".length).join(" ") || null;
}

/** @param {Job} job @param {any} start */
function startOfArgs(job, start) {
  if (isCeleryTask(job) || start?.celery) return describeCeleryArgs(start);
  if (isActiveJob(job, start)) return start.arguments;
  return startsEnvelope(start) ? start.args : start;
}

/** Returns a value without its envelope or, if it was cut, as much of its start as may be shown.
 * @param {Job} job @param {ValueName} name @returns {unknown} */
export function valueOrStart(job, name) {
  const cut = job.cut?.[name];
  if (!cut) return SHOWN[name](job);
  if (name === "result") return shownResult({ ...job, result: cut.start });
  return startOfArgs(job, cut.start);
}

/** Summarizes a value in one line, with its size if it was cut.
 * @param {Job} job @param {ValueName} name */
export function summarizeValue(job, name) {
  const value = valueOrStart(job, name);
  const isMail = name === "args" && Array.isArray(value) && mailName(job);
  const text = toOneLine(isMail ? value.slice(3) : value); // the rest is in its name
  const cut = job.cut?.[name];
  if (!cut) return text;
  const size = formatSize(cut.bytes);
  return text ? `(${size}) ${text}` : `(${name} of ${size})`;
}

/** Summarizes a job's args, after its name if that is not its kind. @param {Job} job */
export function summarizeJob(job) {
  const name = shownName(job);
  return [name !== job.kind && name, summarizeValue(job, "args")].filter(Boolean).join(", ");
}

/** @param {Job} job @returns {Promise<Job>} */
export const getWholeJob = (job) => get(apiPath("jobs", job.id), { preview: null });

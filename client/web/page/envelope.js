// A job of another library has its arguments in an envelope, next to that library's own fields:
// {"args": [...], "sidekiq": {...}}, {"args": [...], "kwargs": {...}, "celery": {...}}, or Active
// Job's {"arguments": [...], "locale": ...}. The page shows and edits the arguments. A BullMQ job
// has plain args, and its name and options in its meta: {"bullmq": NAME, "opts": {...}, "at": MS}.

import { parseJson } from "./api.js";
import { toOneLine } from "./parts.js";
import { brokerNow } from "./text.js";

/** @typedef {{library: string, args: unknown, fields: unknown,
 *     copyWith: (args: any) => unknown}} Envelope */

/** Fields that belong to one job, so that a copy must not have them. */
const SIDEKIQ_OWN = /^(jid|created_at|enqueued_at|retry_count|failed_at|retried_at|error_.*)$/;
const CELERY_OWN = /^((root_|parent_)?id|group(_index)?|eta|expires|retries)$/;
const ACTIVE_JOB_OWN =
  /^(job_id|(enqueued|scheduled)_at|(exception_)?executions|continuation|resumptions|_sentry)$/;

/** @param {any} value */
const isObject = (value) => value?.constructor === Object;

/** @param {any} value */
const isEmpty = (value) => Object.keys(value ?? {}).length === 0;

/** @param {object} fields @param {RegExp} keys */
const without = (fields, keys) =>
  Object.fromEntries(Object.entries(fields).filter(([key]) => !keys.test(key)));

/** @param {unknown} edited @param {string} job such as "a Sidekiq job" */
function requireArray(edited, job) {
  if (Array.isArray(edited)) return edited;
  throw new Error(`The args of ${job} must be an array, or [] for none`);
}

/** @param {any} stored @returns {Envelope} */
const openSidekiq = ({ args, sidekiq }) => ({
  library: "Sidekiq",
  args,
  fields: sidekiq,
  copyWith: (edited) => ({
    args: requireArray(edited, "a Sidekiq job"),
    sidekiq: without(sidekiq, SIDEKIQ_OWN),
  }),
});

/** @param {any} stored @returns {Envelope} */
const openActiveJob = ({ arguments: args, ...fields }) => ({
  library: "Active Job",
  args,
  fields,
  copyWith: (edited) => ({
    arguments: requireArray(edited, "a Rails job"),
    ...without(fields, ACTIVE_JOB_OWN),
  }),
});

/** The kind is a Ruby class. A copy has no job_id, and the start of large args may have only the
 * arguments. @param {{kind: string}} job @param {any} stored */
export const isActiveJob = ({ kind }, stored) =>
  /^[A-Z][\w:]*$/.test(kind) &&
  Array.isArray(stored?.arguments) &&
  ("locale" in stored || /^[\da-f-]{36}$/.test(stored.job_id) || Object.keys(stored).length === 1);

/** Celery's own text for the arguments is shown if the body is not JSON, or if the application has
 * chosen that text to hide secrets. A copy drops the chain or chord, unless the body is opaque.
 * @param {any} stored @returns {Envelope} */
function openCelery({ celery, canvas, retry_of: _, ...body }) {
  const { headers = {}, properties = {} } = celery;
  const asText = "body" in body || "argsrepr" in properties || "kwargsrepr" in properties;
  const parts = asText ? { args: headers.argsrepr, kwargs: headers.kwargsrepr } : body;
  const args = Object.fromEntries(Object.entries(parts).filter(([, part]) => !isEmpty(part)));
  const kept = without(headers, CELERY_OWN);

  /** @param {unknown} edited */
  const copyUnchanged = (edited) => {
    if (JSON.stringify(edited) !== JSON.stringify(args))
      throw new Error("These args are only Celery's description, and cannot be edited");
    return { ...body, celery: { ...celery, headers: kept } };
  };

  /** @param {any} edited */
  const copyEdited = (edited) => {
    const { args: list = [], kwargs = {}, ...others } = edited ?? {};
    if (!Array.isArray(list) || !isObject(kwargs) || !isEmpty(others))
      throw new Error('The args of a Celery task must look like {"args": [], "kwargs": {}}');
    return { ...edited, celery: { ...celery, headers: without(kept, /argsrepr$/) } };
  };

  const copyWith = asText ? copyUnchanged : copyEdited;
  return { library: "Celery", args, fields: { ...celery, canvas }, copyWith };
}

/** Returns the parsed meta of a job or schedule of BullMQ, or else null.
 * @param {{meta?: string | null}} job
 * @returns {{bullmq: string, opts?: any, moved?: any} | null} */
export function bullMqMeta({ meta }) {
  try {
    return meta?.startsWith('{"bullmq":"') ? parseJson(meta) : null;
  } catch {
    return null; // anybody can write a meta
  }
}

/** Returns the parts of a job's envelope, or null if it has none.
 * @param {Job} job @returns {Envelope | null} */
export function openEnvelope(job) {
  const stored = /** @type {any} */ (job.args);
  const bullMq = bullMqMeta(job);
  if (bullMq)
    return { library: "BullMQ", args: stored, fields: bullMq.opts ?? {}, copyWith: (all) => all };
  if (isObject(stored?.celery?.headers)) return openCelery(stored);
  if (isActiveJob(job, stored)) return openActiveJob(stored);
  const isSidekiq =
    Array.isArray(stored?.args) && isObject(stored.sidekiq) && Object.keys(stored).length === 2;
  return isSidekiq ? openSidekiq(stored) : null;
}

/** Its failure handler runs only after a cancel. @param {Job} job */
export const isCeleryTask = (job) => job.on_failure === "celery.cancelled";

/** Returns "OrderMailer#receipt" for a Rails mail, whose arguments begin with these names.
 * @param {Partial<Job>} job */
export function mailName(job) {
  const stored = /** @type {any} */ (job.args ?? job.cut?.args?.start);
  const list = stored?.arguments ?? stored?.args;
  const isMail = Array.isArray(list) && ["deliver_now", "deliver_now!"].includes(list[2]);
  return isMail ? `${toOneLine(list[0])}#${toOneLine(list[1])}` : undefined;
}

/** All Rails mails share one kind, and a BullMQ job's kind is only the name of its queue.
 * Their own names may be any text, so they are cut to what fits a column.
 * @param {Partial<Job> & {kind: string}} job */
export function shownName(job) {
  const name = bullMqMeta(job)?.bullmq.trim() ?? mailName(job);
  if (!name) return job.kind;
  return toOneLine(name.replace(/^(.{40}).+/su, "$1…"));
}

/** The result of a BullMQ job may hold the job's saved state as well as the return value.
 * @param {Job} job @returns {unknown} */
export function shownResult(job) {
  const stored = /** @type {any} */ (job.result);
  if (bullMqMeta(job) && stored?.$bullmq) return stored.returnvalue ?? null;
  return stored;
}

/** @param {Job} job @returns {unknown} */
export const shownArgs = (job) => openEnvelope(job)?.args ?? job.args;

/** A Celery task's checkpoint is the envelope of its retry. A BullMQ job's errors are left out.
 * @param {Job} job */
export function shownCheckpoint(job) {
  if (!bullMqMeta(job)) return shownArgs({ ...job, args: job.checkpoint });
  const { data, dataPatch, progress } = Object(job.checkpoint);
  return data ?? dataPatch?.set ?? progress ?? null;
}

/** Returns what to submit so that a copy of `job` gets `args`, or throws an error for the user.
 * @param {Job} job @param {unknown} args */
export const argsForCopy = (job, args) => openEnvelope(job)?.copyWith(args) ?? args;

/** A copy of a job of BullMQ gets an ID and a time of its own. @param {Job} job */
export function metaForCopy(job) {
  const meta = bullMqMeta(job);
  if (!meta) return job.meta;
  const opts = without(meta.opts ?? {}, /^jobId$/);
  return JSON.stringify({ ...without(meta, /^moved$/), opts, at: Math.round(brokerNow()) });
}

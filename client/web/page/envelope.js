// A job of another library has its arguments in an envelope, next to that library's own fields:
// {"args": [...], "sidekiq": {...}}. The page shows and edits the arguments.

/** Fields that belong to one job, so that a copy must not have them. */
const NOT_COPIED = /^(jid|created_at|enqueued_at|retry_count|failed_at|retried_at|error_.*)$/;

/** Returns the parts of a job's envelope, or null if it has none. @param {Job} job */
export function openEnvelope(job) {
    const stored = /** @type {any} */ (job.args);
    return Array.isArray(stored?.args) && stored.sidekiq?.constructor === Object &&
        Object.keys(stored).length === 2
        ? { library: "Sidekiq", args: stored.args, fields: stored.sidekiq } : null;
}

/** @param {Job} job @returns {unknown} */
export const shownArgs = job => openEnvelope(job)?.args ?? job.args;

/** Returns what to submit so that a copy of `job` gets `args`, or throws an error for the user.
 * @param {Job} job @param {unknown} args */
export function argsForCopy(job, args) {
    const envelope = openEnvelope(job);
    if (!envelope) return args;
    if (!Array.isArray(args))
        throw new Error(`The args of a ${envelope.library} job must be an array, or [] for none`);
    const fields = Object.entries(envelope.fields).filter(([key]) => !NOT_COPIED.test(key));
    return { args, sidekiq: Object.fromEntries(fields) };
}

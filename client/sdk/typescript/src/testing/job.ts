// A job in the fake, and how the reports and the answer of a run change it.
import { type Attempt, hasEnded, type JobInfo, type JobState } from "../info.js";
import { decode } from "../json.js";
import type { CheckedOptions } from "../options.js";
import type { Answer, Report } from "../worker/run.js";

export interface FakeJob extends JobInfo {
  /** The options that the definition, the submit and the hooks have set. */
  options: CheckedOptions;
}

const MAX_ATTEMPTS = 25;
const OUTCOMES: Record<Answer[0], [Attempt["outcome"], JobState]> = {
  ok: ["completed", "completed"],
  error: ["failed", "scheduled"],
  park: ["failed", "parked"],
  snooze: ["snoozed", "scheduled"],
  hold: ["snoozed", "scheduled"],
  discard: ["cancelled", "cancelled"],
  release: ["released", "ready"],
};

export const maxAttempts = ({ options }: FakeJob) => Number(options.maxAttempts ?? MAX_ATTEMPTS);

export function newJob(id: string, kind: string, args: string, options: CheckedOptions): FakeJob {
  const keys = options as Record<string, string>;
  const { uniqueKey = null, groupKey = uniqueKey, batch = null } = keys;
  return {
    ...{ groupKey, uniqueKey, batch, after: options.after?.length ? options.after : null },
    ...{ ordered: options.ordered === true, priority: Number(options.priority ?? 5) },
    ...{ id, kind, options, queue: String(options.queue ?? "default"), args: decode(args) },
    state: options.delay || options.at || options.debounce ? "scheduled" : "ready",
    ...{ result: null, error: null, progress: null, checkpoint: null, failures: 0, attempts: [] },
    ...{ createdAt: new Date().toISOString(), startedAt: null, finishedAt: null },
  };
}

/** A unique key without a group is also the job's group, with `ordered` and `skipParked`. */
export function isGroupedByUniqueKey({ uniqueKey, options }: FakeJob): boolean {
  return uniqueKey !== null && options.groupKey === undefined;
}

/** Whether new submits with the job's unique key are merged into it. */
export function acceptsDuplicates({ state, startedAt, options }: FakeJob): boolean {
  return !hasEnded(state) && (!startedAt || options.uniqueUntil === "ended");
}

export function applyReport(job: FakeJob, attempt: Attempt, [type, json]: Report): void {
  if (type === "log") attempt.log = (attempt.log ?? "") + JSON.parse(json);
  if (type === "checkpoint") job.checkpoint = decode(json);
  if (type === "progress") {
    const { done = null, total = null, percent = null, text = null } = JSON.parse(json);
    job.progress = { done, total, percent: total ? (100 * done) / total : percent, text };
  }
}

export function applyAnswer(job: FakeJob, attempt: Attempt, [type, json]: Answer): void {
  [attempt.outcome, job.state] = OUTCOMES[type];
  if (type === "ok") [job.result, job.error] = [decode(json), null];
  if (type === "error" || type === "park") {
    job.error = JSON.parse(json);
    Object.assign(attempt, job.error);
    job.failures++;
    if (job.failures >= maxAttempts(job)) job.state = "parked";
  }
  job.attempts = [...job.attempts, attempt];
  if (hasEnded(job.state)) job.finishedAt = new Date().toISOString();
}

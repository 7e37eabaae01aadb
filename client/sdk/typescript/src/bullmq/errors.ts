// What the backend refuses, and the errors that BullMQ's own backends raise.
import { ErrorCode, type JobsOptions } from "bullmq";
import { MusterError } from "../errors.js";

const FLOWS = "use muster's batches, or add the next job from a processor";
const READD = "remove the job, and add it again";
const ONLY_ID = "use deduplication: { id }, or muster's debounce";

/** The backend's methods that only throw: the name that the application knows, and the advice. */
export const REFUSED_CALLS = {
  addFlow: ["FlowProducer", FLOWS],
  moveToWaitingChildren: ["moveToWaitingChildren()", FLOWS],
  removeChildDependency: ["removeChildDependency()", FLOWS],
  removeUnprocessedChildren: ["removeUnprocessedChildren()", FLOWS],
  paginate: ["queue.getDependencies()", FLOWS],
  changeDelay: ["changeDelay()", READD],
  changePriority: ["changePriority()", READD],
  clearLogs: ["clearLogs()", "logs are cut to size without it"],
  removeDeduplicationKey: ["removeDeduplicationKey()", "remove the job that has the key"],
  deleteDeduplicationKey: ["removeDeduplicationKey()", "remove the job that has the key"],
  getCountsPerPriority: ["getCountsPerPriority()", "use getWaitingCount()"],
  publishEvent: ["custom events", "add a job to a queue for them"],
} as const;

export function checkSupported({ parent, lifo, jobId, deduplication }: JobsOptions): void {
  if (parent) refuse("the option parent", FLOWS);
  if (lifo) refuse("the option lifo", "give urgent jobs no priority, and the others priority 1");
  const { ttl, replace, keepLastIfActive, reschedule } = Object(deduplication);
  if (jobId && keepLastIfActive) refuse("jobId together with keepLastIfActive", "leave out jobId");
  // BullMQ itself ignores the ttl of a job with keepLastIfActive.
  if (ttl && !keepLastIfActive) refuse("the option deduplication.ttl", ONLY_ID);
  if (replace) refuse("the option deduplication.replace", ONLY_ID);
  if (reschedule) warnOnce("reschedule", "deduplication.reschedule does not postpone a job");
}

const warnedTopics = new Set<string>();

export function warnOnce(topic: string, message: string): void {
  if (!warnedTopics.has(topic)) console.warn(`muster: ${message}`);
  warnedTopics.add(topic);
}

export function refuse(what: string, advice: string): never {
  const message = `muster does not support ${what}; ${advice}. See docs/moving/bullmq.md in muster`;
  throw new MusterError("unsupported", message);
}

/** Applications test the `code` and the text of these errors. */
function bullError(code: ErrorCode, message: string): Error {
  return Object.assign(new Error(message), { code });
}

export const missingJob = (id: string, command: string): Error =>
  bullError(ErrorCode.JobNotExist, `Missing key for job ${id}. ${command}`);

export const missingLock = (id: string, command: string): Error =>
  bullError(ErrorCode.JobLockNotExist, `Missing lock for job ${id}. ${command}`);

export const lockMismatch = (id: string, command: string): Error =>
  bullError(ErrorCode.JobLockMismatch, `Lock mismatch for job ${id}. Cmd ${command} from active`);

export const notInState = (id: string, state: string, command: string): Error =>
  bullError(ErrorCode.JobNotInState, `Job ${id} is not in the ${state} state. ${command}`);

/** Returns a handler for `catch()` that swallows muster's errors with these codes. */
export function ignoring(...codes: string[]): (error: MusterError) => undefined {
  return (error) => {
    if (!codes.includes(error.code)) throw error;
  };
}

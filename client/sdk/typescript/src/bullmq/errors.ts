// What the backend refuses, and the errors that BullMQ's own backends raise.
import { ErrorCode, type JobsOptions } from "bullmq";
import { MusterError } from "../errors.js";

const FLOW_ADVICE = "use muster's batches, or add the next job from a processor";
const ADD_AGAIN_ADVICE = "replace the job with a new one instead";
const DEDUPLICATION_ADVICE = "use `deduplication: { id }` or muster's debounce option instead";

/** The backend's methods that only throw: the name that the application knows, and the advice. */
export const REFUSED_CALLS = {
  addFlow: { feature: "FlowProducer", advice: FLOW_ADVICE },
  moveToWaitingChildren: { feature: "moveToWaitingChildren()", advice: FLOW_ADVICE },
  removeChildDependency: { feature: "removeChildDependency()", advice: FLOW_ADVICE },
  removeUnprocessedChildren: { feature: "removeUnprocessedChildren()", advice: FLOW_ADVICE },
  paginate: { feature: "queue.getDependencies()", advice: FLOW_ADVICE },
  changeDelay: { feature: "changeDelay()", advice: ADD_AGAIN_ADVICE },
  changePriority: { feature: "changePriority()", advice: ADD_AGAIN_ADVICE },
  clearLogs: { feature: "clearLogs()", advice: "logs are truncated automatically" },
  removeDeduplicationKey: {
    feature: "removeDeduplicationKey()",
    advice: "remove the job that holds the key instead",
  },
  deleteDeduplicationKey: {
    feature: "removeDeduplicationKey()",
    advice: "remove the job that holds the key instead",
  },
  getCountsPerPriority: {
    feature: "getCountsPerPriority()",
    advice: "use getWaitingCount() instead",
  },
  publishEvent: { feature: "custom events", advice: "send them as jobs on a dedicated queue" },
} as const;

export function checkSupported({ parent, lifo, jobId, deduplication }: JobsOptions): void {
  if (parent) refuse("the parent option", FLOW_ADVICE);
  if (lifo)
    refuse(
      "the lifo option",
      "to run urgent jobs first, add them without a priority and give all other jobs priority 1",
    );

  const { ttl, replace, keepLastIfActive, reschedule } = Object(deduplication);
  if (jobId && keepLastIfActive)
    refuse("combining the jobId and keepLastIfActive options", "omit jobId");
  // BullMQ itself ignores the ttl of a job with keepLastIfActive.
  if (ttl && !keepLastIfActive) refuse("the deduplication.ttl option", DEDUPLICATION_ADVICE);
  if (replace) refuse("the deduplication.replace option", DEDUPLICATION_ADVICE);
  if (reschedule)
    warnOnce(
      "reschedule",
      "the deduplication.reschedule option is not supported and will be ignored",
    );
}

const warnedTopics = new Set<string>();

export function warnOnce(topic: string, message: string): void {
  if (warnedTopics.has(topic)) return;
  console.warn(`muster: ${message}`);
  warnedTopics.add(topic);
}

export function refuse(feature: string, advice: string): never {
  const reference = "See docs/moving/bullmq.md in the muster repository.";
  const message = `muster does not support ${feature}; ${advice}. ${reference}`;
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

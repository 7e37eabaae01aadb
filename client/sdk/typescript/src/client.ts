// What can be done with a job that was submitted: get it, wait for it, cancel it.
import type { Backend, ResultPage, Stored } from "./backend.js";
import { parseDuration } from "./duration.js";
import { JobFailedError, MusterError } from "./errors.js";
import {
  type BatchInfo,
  type BatchResult,
  type Duration,
  hasEnded,
  type JobInfo,
  type SpoolStatus,
} from "./info.js";
import { encode, FOR_LINE } from "./json.js";
import { checkStepName } from "./options.js";
import { errorIfResultNotStored } from "./result.js";
import { state } from "./state.js";
import { httpBackend } from "./transport/backend.js";

export interface WaitOptions {
  /** Default: none. A timeout does not affect the job. */
  timeout?: Duration | undefined;
  signal?: AbortSignal | undefined;
}

const POLL_MS = 30_000;
const LAST_ANSWER_MS = 1000;
const STARVED_MS = 10_000;

export function currentBackend(): Backend {
  return state.fake ?? httpBackend;
}

/** Returns the job. Throws `not_found`, or `gone` if the job has ended and is no longer kept. */
export async function getJob<Result = unknown>(id: string): Promise<JobInfo<Result>> {
  return (await currentBackend().get(id)) as JobInfo<Result>;
}

function warnOfStarvation({ id, kind, queue }: JobInfo): void {
  console.warn(
    `muster: a handler is waiting for job ${id} (${kind}), which has been ready to run ` +
      `in queue ${queue} for 10 s. Waiting jobs can deadlock if they occupy every slot; ` +
      "move the awaited job to a queue with dedicated slots (queueSlots)",
  );
}

/** Returns the job when it has ended or is parked. Throws with the code `timeout`. */
export async function waitFor<Result = unknown>(
  id: string,
  { timeout, signal }: WaitOptions = {},
): Promise<JobInfo<Result>> {
  const limitMs = timeout === undefined ? Infinity : parseDuration(timeout, "timeout");
  const end = performance.now() + limitMs;
  let mayStarve = Boolean(state.runningJob?.());
  let readySince = performance.now();
  while (true) {
    signal?.throwIfAborted();
    const leftMs = Math.max(0, Math.ceil(end - performance.now()));
    const ms = Math.min(leftMs, mayStarve ? STARVED_MS / 4 : POLL_MS);
    const job = await currentBackend().get(id, { ms, limitMs: leftMs + LAST_ANSWER_MS, signal });
    if (hasEnded(job.state)) return job as JobInfo<Result>;
    if (job.state !== "ready") readySince = performance.now();
    if (mayStarve && performance.now() - readySince >= STARVED_MS) {
      warnOfStarvation(job);
      mayStarve = false;
    }
    if (performance.now() >= end)
      throw new MusterError("timeout", `job ${id} is still ${job.state} after ${timeout}`);
  }
}

/** Cancels a job, and aborts its signal if it is running. Throws `wrong_state` if it has ended. */
export async function cancel(id: string): Promise<JobInfo> {
  return currentBackend().cancel(id);
}

/**
 * Ends the job's wait of this name with a value, also if the job has not reached it yet. Resolves
 * when that is stored, and is safe to repeat. Throws `too_late` after the wait's timeout,
 * `key_conflict` if it has another value, and `wrong_state` if the job has ended.
 */
export async function sendSignal(
  id: string,
  name: string,
  value: unknown = true,
): Promise<{ duplicate: boolean }> {
  checkStepName(name);
  return currentBackend().signal(id, name, {
    result: encode(value, `step ${name}: value`, FOR_LINE),
  });
}

function checkResultStored<Result>(id: string, result: unknown): Result {
  const error = errorIfResultNotStored(id, result);
  if (error) throw error;
  return result as Result;
}

/** Returns the batch, or throws with the code `not_found`. */
export async function getBatch(name: string): Promise<BatchInfo> {
  return currentBackend().batch(name);
}

/**
 * Yields the results of the completed members that have `keepResult`, in the order of their IDs.
 * Like `result()`, it throws at a result that was not stored.
 */
export async function* batchResults<Result = unknown>(
  name: string,
): AsyncGenerator<BatchResult<Result>, void> {
  let page: ResultPage | undefined;
  do {
    page = await currentBackend().results(name, page?.next ?? undefined);
    for (const member of page.results)
      yield { ...member, result: checkResultStored<Result>(member.id, member.result) };
  } while (page.next);
}

/** A job that muster has stored, or that waits in the spool. */
export class Submitted<Result = unknown> {
  readonly id: string;
  /** Lets a browser follow this one job. */
  readonly watchToken: string;
  /** Lets a browser follow the counts of its batch, if it has one. */
  readonly batchWatchToken: string | undefined;
  /** The idempotency key was known, and this is the job that has it. */
  readonly duplicate: boolean;
  /** The job is in the spool. It has an `idempotencyKey`, and whatever needs its ID throws. */
  declare readonly spooled?: boolean;
  declare readonly idempotencyKey?: string;

  constructor(stored: Stored) {
    this.id = stored.id;
    this.watchToken = stored.watchToken;
    this.batchWatchToken = stored.batchWatchToken;
    this.duplicate = stored.duplicate;
  }

  async get(): Promise<JobInfo<Result>> {
    return getJob(this.id);
  }

  /**
   * Waits through all retries. Throws a JobFailedError unless the job completes, and with the code
   * `invalid_result` or `too_big` if its result could not be stored.
   */
  async result(options?: WaitOptions): Promise<Result> {
    const job = await waitFor<Result>(this.id, options);
    if (job.state !== "completed") throw new JobFailedError(job);
    return checkResultStored(job.id, job.result);
  }

  async cancel(): Promise<JobInfo> {
    return cancel(this.id);
  }
}

function throwSpooled(): never {
  const advice = "submit it with `spool: false` if you need one";
  throw new MusterError("spooled", `the job was saved to the spool and has no ID yet; ${advice}`);
}

// The getters are inherited and not enumerable, so printing or copying a handle calls none.
const WITHOUT_ID = Object.create(Submitted.prototype, {
  id: { get: throwSpooled },
  watchToken: { get: throwSpooled },
  batchWatchToken: { get: throwSpooled },
});
// As a field, `spooled` would show in the JSON of every stored job.
Object.defineProperty(Submitted.prototype, "spooled", { value: false, writable: true });

export function spooledHandle(idempotencyKey: string): Submitted {
  return Object.setPrototypeOf({ idempotencyKey, duplicate: false, spooled: true }, WITHOUT_ID);
}

/** Counts the files that wait in the spool, for a health check. */
export async function spoolStatus(): Promise<SpoolStatus> {
  return state.spool?.()?.status() ?? { files: 0, bytes: 0, oldestAgeS: 0, refused: 0 };
}

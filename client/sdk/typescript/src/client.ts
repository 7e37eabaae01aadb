// What can be done with a job that was submitted: get it, wait for it, cancel it.
import { type Duration, parseDuration } from "./duration.js";
import { invalid, JobFailedError, MusterError, type SubmitError } from "./errors.js";
import { Call, foreignFailure, type Request, type Wait } from "./http.js";
import { hasEnded, type JobInfo } from "./info.js";
import { decode } from "./json.js";
import { state } from "./state.js";
import { type NewJobs, type Stored, submitOverHttp } from "./submit.js";

/** Where the jobs are: in muster, or in the fake. */
export interface Backend {
  submit(jobs: NewJobs): Promise<(Stored | SubmitError)[]>;
  /** May return before the job or the wait has ended. */
  get(id: string, wait?: Wait): Promise<JobInfo>;
  cancel(id: string): Promise<JobInfo>;
}

export interface WaitOptions {
  /** Default: none. The job goes on when the time is up. */
  timeout?: Duration | undefined;
  signal?: AbortSignal | undefined;
}

const POLL_MS = 30_000;
const LAST_ANSWER_MS = 1000;
const CUT = /\[cut: the \w+ had \d+ bytes\]$/;

function camelCase(object: object): object {
  const rename = (key: string) => key.replace(/_(.)/g, (_, next: string) => next.toUpperCase());
  return Object.fromEntries(Object.entries(object).map(([key, value]) => [rename(key), value]));
}

function readJob(text: string): JobInfo | undefined {
  try {
    const job = decode(text) as JobInfo;
    const progress = job.progress && camelCase(job.progress);
    return { ...camelCase(job), progress, attempts: job.attempts.map(camelCase) } as JobInfo;
  } catch {
    return undefined;
  }
}

async function requestJob(method: Request["method"], path: string, wait?: Wait): Promise<JobInfo> {
  const call = new Call(wait);
  // A retry does not wait again: the call would run out of time although muster is back.
  for (let query = wait?.ms ? `?wait=${wait.ms}ms` : ""; ; query = "") {
    const reply = await call.send(method, path + query);
    const job = typeof reply === "string" && readJob(reply);
    if (job) return job;
    const failure = typeof reply === "string" ? foreignFailure(call.url, 200) : reply;
    if (!failure.temporary || !(await call.retry())) throw failure.error;
  }
}

/** IDs often come from an application's users, and must not lead to another route. */
function pathOf(id: string): string {
  if (typeof id === "string" && /^[0-9a-z]{13}$/i.test(id)) return `/v1/jobs/${id}`;
  throw invalid(`${JSON.stringify(id)} is not the ID of a job, which has 13 letters and digits`);
}

const overHttp: Backend = {
  submit: submitOverHttp,
  get: (id, wait) => requestJob("GET", pathOf(id), wait),
  cancel: (id) => requestJob("POST", `${pathOf(id)}/cancel`),
};

export function backend(): Backend {
  return state.fake ?? overHttp;
}

/** Throws with the code `not_found`, or `gone` if the job has ended and is no longer kept. */
export async function getJob<Result = unknown>(id: string): Promise<JobInfo<Result>> {
  return (await backend().get(id)) as JobInfo<Result>;
}

/** Returns the job when it has ended or is parked. Throws with the code `timeout`. */
export async function waitFor<Result = unknown>(
  id: string,
  { timeout, signal }: WaitOptions = {},
): Promise<JobInfo<Result>> {
  const limitMs = timeout === undefined ? Infinity : parseDuration(timeout, "timeout");
  const end = performance.now() + limitMs;
  for (;;) {
    signal?.throwIfAborted();
    const leftMs = Math.max(0, Math.ceil(end - performance.now()));
    const wait = { ms: Math.min(leftMs, POLL_MS), limitMs: leftMs + LAST_ANSWER_MS, signal };
    const job = await backend().get(id, wait);
    if (hasEnded(job.state)) return job as JobInfo<Result>;
    if (performance.now() >= end)
      throw new MusterError("timeout", `job ${id} is still ${job.state} after ${timeout}`);
  }
}

/** Cancels a job, and aborts its signal if it is running. Throws `wrong_state` if it has ended. */
export async function cancel(id: string): Promise<JobInfo> {
  return backend().cancel(id);
}

/** A job that muster has stored. */
export class Submitted<Result = unknown> {
  readonly id: string;
  /** Lets a browser follow this one job. */
  readonly watchToken: string;
  /** The idempotency key was known, and this is the job that has it. */
  readonly duplicate: boolean;

  constructor(stored: Stored) {
    this.id = stored.id;
    this.watchToken = stored.watchToken;
    this.duplicate = stored.duplicate;
  }

  get(): Promise<JobInfo<Result>> {
    return getJob(this.id);
  }

  /** Waits through all retries. Throws a JobFailedError unless the job completes. */
  async result(options?: WaitOptions): Promise<Result> {
    const job = await waitFor<Result>(this.id, options);
    if (job.state !== "completed") throw new JobFailedError(job);
    if (typeof job.result === "string" && CUT.test(job.result))
      throw new MusterError(
        "too_big",
        `the result of job ${job.id} was cut at the broker's max-payload`,
      );
    return job.result as Result;
  }

  cancel(): Promise<JobInfo> {
    return cancel(this.id);
  }
}

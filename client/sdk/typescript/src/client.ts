// What can be done with a job that was submitted: get it, wait for it, cancel it.
import { type Duration, parseDuration } from "./duration.js";
import { invalidError, JobFailedError, MusterError } from "./errors.js";
import { badAnswerFailure, type Failure, TOO_OLD_CODES } from "./failure.js";
import { Call, type Request, type Wait } from "./http.js";
import { type BatchInfo, type BatchResult, hasEnded, type JobInfo } from "./info.js";
import { encode, FOR_LINE, type Reader, decodeWithReaderOrFalse } from "./json.js";
import { checkName } from "./options.js";
import { errorIfResultNotStored } from "./result.js";
import { state } from "./state.js";
import { checkStepName, type StepChange, type StepRow, type StepSignal } from "./steps.js";
import { type NewJobs, type Outcome, type Stored, submitOverHttp } from "./submit.js";

/** The operations on jobs, which either muster or the fake carries out. */
export interface Backend {
  submit(jobs: NewJobs): Promise<Outcome[]>;
  /** Gets a job. With `wait`, it waits for the job's end, but may return earlier. */
  get(id: string, wait?: Wait): Promise<JobInfo>;
  cancel(id: string): Promise<JobInfo>;
  batch(name: string): Promise<BatchInfo>;
  results(name: string, after: string | undefined): Promise<ResultPage>;
  replay(run: SteppingRun): Promise<StepRow[]>;
  /** Returns the row as it is stored. */
  writeStep(run: SteppingRun, change: StepChange): Promise<StepRow>;
  signal(id: string, name: string, signal: StepSignal): Promise<{ duplicate: boolean }>;
}

/** A run that reads and writes its steps. */
export interface SteppingRun {
  readonly id: string;
  readonly token: string;
  readonly stopped: boolean;
}

export interface ResultPage {
  results: BatchResult[];
  /** The `after` for the next page, or null on the last page. */
  next: string | null;
}

export interface WaitOptions {
  /** Default: none. A timeout does not affect the job. */
  timeout?: Duration | undefined;
  signal?: AbortSignal | undefined;
}

const POLL_MS = 30_000;
const LAST_ANSWER_MS = 1000;
const STARVED_MS = 10_000;

function camelCaseKeys(object: object): object {
  const rename = (key: string) => key.replace(/_(.)/g, (_, next: string) => next.toUpperCase());
  return Object.fromEntries(Object.entries(object).map(([key, value]) => [rename(key), value]));
}

export const parseJob: Reader<JobInfo> = (job) => {
  const progress = job.progress && camelCaseKeys(job.progress);
  const steps = job.steps && { steps: job.steps.map(camelCaseKeys) };
  const attempts = job.attempts.map(camelCaseKeys);
  return { ...camelCaseKeys(job), progress, attempts, ...steps } as JobInfo;
};
const parseBatch: Reader<BatchInfo> = (batch) =>
  "members" in batch && (camelCaseKeys(batch) as BatchInfo);
const parseResults: Reader<ResultPage> = (page) => Array.isArray(page.results) && page;
const parseRows: Reader<{ steps: StepRow[] }> = (reply) => Array.isArray(reply.steps) && reply;
const parseRow: Reader<StepRow> = (row) => "origin" in row && row;
const parseSignal: Reader<{ duplicate: boolean }> = (reply) => "duplicate" in reply && reply;

interface RequestOptions {
  wait?: Wait | undefined;
  body?: string | undefined;
  token?: string | undefined;
  /** The request is repeated only if it has certainly not been sent. */
  once?: boolean;
  /** The request is repeated only once, whatever the timeout is. */
  brief?: boolean;
  /** The request is repeated until this run is stopped, however long that takes. */
  run?: SteppingRun;
}

function mayRetry({ error, temporary, inDoubt }: Failure, { once, run }: RequestOptions): boolean {
  const wasSent = inDoubt || error.code !== "unreachable";
  if (once && wasSent) return false;
  if (run && (run.stopped || TOO_OLD_CODES.includes(error.code))) return false;
  return temporary;
}

/** An export has a job on each line, and becomes an array. Other answers are JSON already. */
function wrapExportAsArray(path: string, text: string): string {
  return path === "/v1/jobs/export" ? `[${text.trim().split("\n").join(",")}]` : text;
}

/** Calls a route that answers with JSON, and retries temporary failures. */
export async function request<Value>(
  read: Reader<Value>,
  method: Request["method"],
  path: string,
  options: RequestOptions = {},
): Promise<Value> {
  const { wait, body, token, run, brief } = options;
  let call = new Call({ ...wait, brief });
  let query = wait?.ms ? `?wait=${wait.ms}ms` : "";
  while (true) {
    let reply = await call.send(method, path + query, body, token);
    if (typeof reply === "string") {
      const value = decodeWithReaderOrFalse(read, wrapExportAsArray(path, reply));
      if (value) return value;
      reply = badAnswerFailure(call.url, 200);
    }
    const isUnsupportedRead = method === "GET" && reply.error.code === "unknown_type";
    if (isUnsupportedRead || !mayRetry(reply, options)) throw reply.error;
    const hasTime = await call.failOverAndPause();
    if (!hasTime) {
      if (!run) throw reply.error;
      call = new Call();
    }
    // A retry does not wait again, or the call would time out although muster is back.
    query = "";
  }
}

/** Checks the ID, since it may come from an end user and must not lead to another route. */
function jobPath(id: string): string {
  if (typeof id === "string" && /^[0-9a-z]{13}$/i.test(id)) return `/v1/jobs/${id}`;
  throw invalidError(
    `${JSON.stringify(id)} is not the ID of a job, which has 13 letters and digits`,
  );
}

function batchPath(name: string): string {
  checkName(name, "the batch");
  return `/v1/batches/${encodeURIComponent(name)}`;
}

/** Returns `fields` as JSON, with one more key whose value is already JSON. */
function stringifyWithRaw(fields: object, key: string, json: string | undefined): string {
  const body = JSON.stringify(fields);
  return json === undefined ? body : `${body.slice(0, -1)},"${key}":${json}}`;
}

const httpBackend: Backend = {
  submit: submitOverHttp,
  get: (id, wait) => request(parseJob, "GET", jobPath(id), { wait }),
  cancel: (id) => request(parseJob, "POST", `${jobPath(id)}/cancel`),
  batch: (name) => request(parseBatch, "GET", batchPath(name)),
  results: (name, after) =>
    request(parseResults, "GET", `${batchPath(name)}/results${after ? `?after=${after}` : ""}`),
  async replay(run) {
    const body = JSON.stringify({ token: run.token });
    return (await request(parseRows, "POST", `${jobPath(run.id)}/replay`, { body, run })).steps;
  },
  writeStep(run, { result, ...change }) {
    const body = stringifyWithRaw({ token: run.token, ...change }, "result", result);
    return request(parseRow, "POST", `${jobPath(run.id)}/steps`, { body, run });
  },
  signal(id, name, { result, error, origin }) {
    const body = stringifyWithRaw({ name, error, origin }, "value", result);
    return request(parseSignal, "POST", `${jobPath(id)}/signals`, { body });
  },
};

export function currentBackend(): Backend {
  return state.fake ?? httpBackend;
}

/** Returns the job. Throws `not_found`, or `gone` if the job has ended and is no longer kept. */
export async function getJob<Result = unknown>(id: string): Promise<JobInfo<Result>> {
  return (await currentBackend().get(id)) as JobInfo<Result>;
}

function warnOfStarvation({ id, kind, queue }: JobInfo): void {
  console.warn(
    `muster: a handler waits for job ${id} (${kind}), which has been ready in the queue ${queue} ` +
      "for 10 s. If waiting handlers hold all slots, give it a queue of its own in queueSlots",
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

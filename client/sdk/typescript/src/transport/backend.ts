// The backend that talks to `muster web`: its routes, their answers, and which ones are retried.
import type { Backend, ResultPage, SteppingRun, StepRow, Wait } from "../backend.js";
import { invalidError } from "../errors.js";
import type { BatchInfo, JobInfo } from "../info.js";
import { decodeWithReaderOrFalse, type Reader } from "../json.js";
import { checkName } from "../options.js";
import { badAnswerFailure, type Failure, PROTOCOL_CODES } from "./failure.js";
import { Call, type Request } from "./http.js";
import { submitOverHttp } from "./submit.js";

function camelCase(key: string): string {
  return key.replace(/_(.)/g, (_, next: string) => next.toUpperCase());
}

function camelCaseKeys(object: object): object {
  const entries = Object.entries(object).map(([key, value]) => [camelCase(key), value]);
  return Object.fromEntries(entries);
}

// A reader returns false, or throws, if the JSON is not what `muster web` would send.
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
  if (run?.stopped) return false;
  if (run && PROTOCOL_CODES.includes(error.code)) return false;
  return temporary;
}

/** An export has a job on each line, and becomes an array. Other answers are JSON already. */
function wrapExportAsArray(path: string, text: string): string {
  if (path !== "/v1/jobs/export") return text;
  const lines = text.trim().split("\n");
  return `[${lines.join(",")}]`;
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
      const json = wrapExportAsArray(path, reply);
      const value = decodeWithReaderOrFalse(read, json);
      if (value) return value;
      reply = badAnswerFailure(call.url, 200);
    }

    if (!mayRetry(reply, options)) throw reply.error;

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
  throw invalidError(`invalid job ID ${JSON.stringify(id)}: expected 13 alphanumeric characters`);
}

function batchPath(name: string): string {
  checkName(name, "the batch name");
  return `/v1/batches/${encodeURIComponent(name)}`;
}

/** Returns `fields` as JSON, with one more key whose value is already JSON. */
function stringifyWithRaw(fields: object, key: string, json: string | undefined): string {
  const body = JSON.stringify(fields);
  if (json === undefined) return body;
  return `${body.slice(0, -1)},"${key}":${json}}`;
}

export const httpBackend: Backend = {
  submit: submitOverHttp,
  get: (id, wait) => request(parseJob, "GET", jobPath(id), { wait }),
  cancel: (id) => request(parseJob, "POST", `${jobPath(id)}/cancel`),
  batch: (name) => request(parseBatch, "GET", batchPath(name)),

  results(name, after) {
    const query = after ? `?after=${after}` : "";
    return request(parseResults, "GET", `${batchPath(name)}/results${query}`);
  },

  async replay(run) {
    const body = JSON.stringify({ token: run.token });
    const reply = await request(parseRows, "POST", `${jobPath(run.id)}/replay`, { body, run });
    return reply.steps;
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

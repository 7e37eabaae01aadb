// Lists of jobs and queues, and one call for all other routes of `muster web`.
import type { Filter } from "./backend.js";
import { invalidError } from "./errors.js";
import type { AnyJob } from "./handler.js";
import type { JobInfo, JobState, QueueInfo } from "./info.js";
import { encode } from "./json.js";
import { checkCount, snakeCaseKeys, toKeyText } from "./options.js";
import { state } from "./state.js";
import { parseJob, request } from "./transport/backend.js";
import { DOT_DOT, type Request } from "./transport/http.js";

export interface JobFilter {
  /** Selects this definition's kind and queue. */
  job?: AnyJob | undefined;
  kind?: string | undefined;
  queue?: string | undefined;
  state?: JobState | undefined;
  groupKey?: string | number;
  batch?: string;
  /** Finds the newest job with this key, until it ends. Needs `job`, or `kind` and `queue`. */
  uniqueKey?: string | number;
  idempotencyKey?: string;
  /** Only jobs that are older than the one with this ID: the next page. */
  before?: string | undefined;
  /** Default: 100. */
  limit?: number | undefined;
}

const OPTIONAL_FILTERS = ["kind", "queue", "state", "before"];
// A key that is undefined by mistake must not select every job.
const KEY_FILTERS = ["groupKey", "batch", "uniqueKey", "idempotencyKey"];
const PAGE_MAX = 1000;
const STATES = ["scheduled", "ready", "running", "parked", "completed", "cancelled", "expired"];

/**
 * Calls a route below /v1/, such as `api("POST", "queues/mail/pause")`, and returns its JSON as it
 * is. A POST that may have arrived is not repeated.
 */
export async function api<Reply = unknown>(
  method: Request["method"],
  path: string,
  body?: unknown,
  { token }: { token?: string | undefined } = {},
): Promise<Reply> {
  if (state.fake)
    throw invalidError(`the fake backend does not support api("${method}", "${path}")`);
  if (DOT_DOT.test(path.replace(/\?.*/s, ""))) throw invalidError("the path must not contain '..'");
  const json = body == null ? undefined : encode(body, "body");
  const options = { body: json, token, once: method.toUpperCase() === "POST" };
  return request((reply: Reply) => reply, method, path.replace(/^\/?(v1\/)?/, "/v1/"), options);
}

function normalizeFilter(given: JobFilter, job: AnyJob | undefined): Filter {
  const filter: Filter = job ? { kind: job.kind, queue: job.options.queue ?? "default" } : {};
  for (const [name, value] of Object.entries(given)) {
    if (!KEY_FILTERS.includes(name) && !OPTIONAL_FILTERS.includes(name))
      throw invalidError(
        `unknown filter "${name}"; ` +
          `valid filters are job, ${[...OPTIONAL_FILTERS, ...KEY_FILTERS].join(", ")}`,
      );
    if (value != null || KEY_FILTERS.includes(name))
      filter[name] = toKeyText(value, `the ${name} filter`);
  }
  if (filter.uniqueKey && !(filter.kind && filter.queue))
    throw invalidError(
      "the uniqueKey filter requires either the job filter or both the kind and queue filters",
    );
  return filter;
}

/** Returns the jobs that match, newest first. */
export async function listJobs({ job, limit = 100, ...rest }: JobFilter = {}): Promise<JobInfo[]> {
  const filter = normalizeFilter(rest, job);
  checkCount(limit, "limit");
  if (state.fake) return state.fake.list(filter).slice(0, limit);
  const query = new URLSearchParams(snakeCaseKeys(filter));
  const read = (page: { jobs: JobInfo[]; next: string | null }) => ({
    jobs: page.jobs.map(parseJob) as JobInfo[],
    next: page.next,
  });
  const jobs: JobInfo[] = [];
  // One request searches a limited number of jobs, so even an empty page may have a next one.
  while (true) {
    query.set("limit", String(Math.min(limit - jobs.length, PAGE_MAX)));
    const page = await request(read, "GET", `/v1/jobs?${query}`);
    jobs.push(...page.jobs);
    if (jobs.length >= limit || !page.next) return jobs;
    query.set("before", page.next);
  }
}

/** One entry for each queue. With several brokers, it is `paused` if all of them have paused it. */
export async function listQueues(): Promise<QueueInfo[]> {
  const rows =
    state.fake?.queueRows() ??
    (await request((rows: QueueInfo[]) => Array.isArray(rows) && rows, "GET", "/v1/queues"));
  return sumQueueRows(rows);
}

/** @internal */
export function sumQueueRows(rows: object[]): QueueInfo[] {
  const queues = new Map<string, QueueInfo>();
  for (const row of rows as (QueueInfo & { oldest_waiting_s?: number })[]) {
    const sum = queues.get(row.queue) ?? ({ queue: row.queue, paused: true } as QueueInfo);
    for (const name of [...(STATES as JobState[]), "blocked" as const])
      sum[name] = (sum[name] ?? 0) + (row[name] ?? 0);
    sum.oldestWaitingS = Math.max(sum.oldestWaitingS ?? 0, row.oldest_waiting_s ?? 0);
    sum.paused &&= row.paused;
    queues.set(row.queue, sum);
  }
  return [...queues.values()].sort((a, b) => (a.queue < b.queue ? -1 : 1));
}

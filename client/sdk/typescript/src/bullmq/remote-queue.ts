// One queue, as seen through the HTTP API.
import { api, listQueues } from "../api.js";
import { request } from "../client.js";
import type { Request } from "../http.js";
import type { QueueInfo } from "../info.js";
import { ignoring } from "./errors.js";
import { idOf, type Row, stateOf } from "./format.js";

type Query = Record<string, string>;

export const PAGE_MAX = 1000;
const READS_MAX = 16;
const LOWEST_ID = "0".repeat(13);
const STATES: Record<string, Row["state"][]> = {
  waiting: ["ready", "scheduled"],
  delayed: ["scheduled"],
  active: ["running"],
  completed: ["completed"],
  failed: ["parked"],
};

let reads = 0;
const waitingReads: (() => void)[] = [];

/** Makes a GET request. Only a few run at once, since BullMQ may ask for thousands of jobs. */
export async function read<Reply>(path: string, query: Query = {}): Promise<Reply> {
  if (reads < READS_MAX) reads++;
  else await new Promise<void>((resume) => waitingReads.push(resume));
  try {
    return await api<Reply>("GET", withQuery(path, query));
  } finally {
    const next = waitingReads.shift();
    if (next) next();
    else reads--;
  }
}

export function withQuery(path: string, query: Query): string {
  return `${path}?${new URLSearchParams(query)}`.replace(/\?$/, "");
}

/** Makes a request that is safe to repeat while muster is down. The body is JSON. */
export function write(method: Request["method"], path: string, body?: string): Promise<object> {
  return request((reply: object) => reply, method, `/v1/${path}`, { body });
}

export function readJob(id: string): Promise<Row | undefined> {
  return read<Row>(`jobs/${id}`).catch(ignoring("not_found", "gone", "invalid"));
}

export class RemoteQueue {
  /** The changes under way. Redis finishes its calls in order, even those that nobody awaits. */
  readonly pending = new Map<unknown, Promise<unknown>>();

  /** `name` is muster's name of the queue, and also the kind of its jobs. */
  constructor(readonly name: string) {}

  /** Makes `close()` wait for a change, and also those calls that look for its `key`. */
  track<T>(change: Promise<T>, key: unknown = change): Promise<T> {
    const forget = () => this.pending.get(key) === settled && this.pending.delete(key);
    const settled: Promise<unknown> = change.then(forget, forget);
    this.pending.set(key, settled);
    return change;
  }

  /** Finds a job by BullMQ's or muster's ID, even if BullMQ counts it as removed. */
  async findAny(id: string): Promise<Row | undefined> {
    const row = /^[0-9a-z]{13}$/.test(id) ? await readJob(id) : undefined;
    if (row?.queue === this.name) return row;
    const [keyed] = (await this.lookUp({ idempotency_key: id }).catch(ignoring("invalid"))) ?? [];
    return keyed && idOf(keyed) === id ? keyed : undefined;
  }

  async find(id: string): Promise<Row | undefined> {
    const row = await this.findAny(id);
    return stateOf(row) === "unknown" ? undefined : row;
  }

  async lookUp(key: Query): Promise<Row[]> {
    return (await read<{ jobs: Row[] }>("jobs", { ...this.filter, ...key })).jobs;
  }

  /** Selects BullMQ's jobs, and no others that share the queue. */
  get filter(): Query {
    return { queue: this.name, kind: this.name };
  }

  /** Yields the jobs in one of muster's states. Each request reads at most `pageSize`. */
  async *scan(state: string, oldestFirst = false, pageSize = PAGE_MAX): AsyncGenerator<Row> {
    const query: Query = { ...this.filter, state, limit: String(Math.min(pageSize, PAGE_MAX)) };
    if (oldestFirst) query.after = LOWEST_ID;
    while (true) {
      const page = await read<{ jobs: Row[]; next: string | null }>("jobs", query);
      yield* page.jobs;
      if (!page.next) return;
      query[oldestFirst ? "after" : "before"] = page.next;
      query.limit = String(PAGE_MAX);
    }
  }

  /** Returns up to `max` jobs that are in one of BullMQ's states, and pass the test. */
  async list(
    type: string,
    { max = Infinity, oldestFirst = false, test = (_: Row): boolean => true } = {},
  ): Promise<Row[]> {
    const state = type === "wait" ? "waiting" : type;
    const rows: Row[] = [];
    for (const musterState of STATES[state] ?? []) {
      const isBlocked = state === "waiting" && musterState === "scheduled";
      if (isBlocked && !(await this.totals()).blocked) continue;
      const end = rows.length + max;
      for await (const row of this.scan(musterState, oldestFirst, max))
        if (stateOf(row) === state && test(row) && rows.push(row) >= end) break;
    }
    return rows.sort((a, b) => (a.id < b.id === oldestFirst ? -1 : 1)).slice(0, max);
  }

  async totals(): Promise<Partial<QueueInfo>> {
    return (await listQueues()).find(({ queue }) => queue === this.name) ?? {};
  }

  /** Whether jobs are waiting that a worker could be given. */
  async hasWork(): Promise<boolean> {
    const { ready, blocked, paused } = await this.totals();
    return Boolean(ready || blocked) && !paused;
  }

  /** Gives an order for a list of jobs, such as "retry". Those in another state are skipped. */
  async order(verb: string, ids: readonly string[]): Promise<void> {
    for (let i = 0; i < ids.length; i += PAGE_MAX)
      await api("POST", `jobs/${verb}`, { ids: ids.slice(i, i + PAGE_MAX) });
  }

  /** Removes a job that was seen in this state. Returns false if it is running, or has moved on. */
  async remove({ id, state }: Row): Promise<boolean> {
    if (state === "running") return false;
    const isFinished = state === "completed" || state === "parked";
    const path = `jobs/${id}/${isFinished ? "delete" : "cancel?unless_running=true"}`;
    if (await write("POST", path).catch(ignoring("wrong_state", "not_found", "gone"))) return true;
    return stateOf(await readJob(id)) === "unknown";
  }
}

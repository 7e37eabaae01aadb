// QueueEvents. muster's events have neither a job's name nor its result, so the job is read for
// those that have a listener.
import type { JobJson, QueueEvents, StreamReadRaw } from "bullmq";
import { MusterError } from "../errors.js";
import { errorIfResultNotStored } from "../result.js";
import { refuse } from "./errors.js";
import { EventStream, type FeedEvent } from "./event-stream.js";
import { hasFailed, type Row, rowToJson, savedOf, toMillis } from "./format.js";
import { outcomeOf } from "./reading.js";
import { type RemoteQueue, readJob } from "./remote-queue.js";

type BullEvent = { event: string } & Record<string, unknown>;
type Translate = (job: JobJson, row: Row, event: FeedEvent) => BullEvent[];

/** Stands for the end of a job that was deleted before it could be read. */
const MISSED: BullEvent[] = [];
const WAITING_AGAIN = { event: "waiting", prev: "active" };

const added: Translate = ({ name, opts: { delay }, timestamp }) => [
  { event: "added", name },
  delay && delay > 0 ? { event: "delayed", delay: timestamp + delay } : { event: "waiting" },
];

/** Progress events are thinned out, so the last value is repeated. */
const completed: Translate = ({ returnvalue, progress }) => [
  ...(progress ? [{ event: "progress", data: JSON.stringify(progress) }] : []),
  { event: "completed", returnvalue, prev: "active" },
];

const failed: Translate = ({ failedReason, attemptsMade, opts }) => [
  { event: "failed", failedReason, prev: "active" },
  ...(attemptsMade >= (opts.attempts ?? 0)
    ? [{ event: "retries-exhausted", attemptsMade: `${attemptsMade}` }]
    : []),
];

const postponed: Translate = (_job, row) => [
  savedOf(row).delay
    ? { event: "delayed", delay: toMillis(row.run_at) ?? Date.now() }
    : WAITING_AGAIN,
];

/** For each of muster's topics: the events of BullMQ that it can become, and how. */
const TOPICS: Record<string, [string[], Translate]> = {
  "job.submitted": [["added", "waiting", "delayed"], added],
  "job.started": [["active"], () => [{ event: "active", prev: "waiting" }]],
  "job.completed": [["completed", "progress"], completed],
  "job.parked": [["failed", "retries-exhausted"], failed],
  "job.snoozed": [["waiting", "delayed"], postponed],
  "job.released": [["waiting"], () => [WAITING_AGAIN]],
  "job.lost": [["waiting", "stalled"], () => [WAITING_AGAIN, { event: "stalled" }]],
  "job.failed": [
    ["waiting", "delayed"],
    (job, row, event) =>
      hasFailed(row) && event.attempt === row.failures ? [] : postponed(job, row, event),
  ],
  "job.cancelled": [
    ["failed", "retries-exhausted", "removed"],
    (job, row, event) => (hasFailed(row) ? failed(job, row, event) : [{ event: "removed" }]),
  ],
  progress: [
    ["progress"],
    (job, _row, { progress }) => [
      { event: "progress", data: progress?.text ?? JSON.stringify(job.progress) },
    ],
  ],
};
const QUEUE_TOPICS = ["queue.paused", "queue.resumed"];

export class EventReader {
  readonly stream: EventStream;
  /** How many calls of `waitUntilFinished()` are listening for each of muster's IDs. */
  readonly #waiters = new Map<string, number>();
  #count = 0;
  /** It stays until it is translated, which may fail and be tried again. */
  #batch: FeedEvent[] | undefined;

  constructor(
    private readonly queue: RemoteQueue,
    private readonly listeners: QueueEvents,
  ) {
    const { lastEventId = "$" } = listeners.opts as { lastEventId?: string };
    if (lastEventId !== "$")
      refuse("lastEventId", "read the jobs that you have missed by getJobs()");
    const topics = [...Object.keys(TOPICS), ...QUEUE_TOPICS].map((one) => `${one}.${queue.name}`);
    this.stream = new EventStream(topics, (error) => listeners.emit("error", error));
  }

  /** Runs `wait`, which listens for one of muster's IDs, and so needs no other job to be read. */
  async withWaiter<T>(id: string, wait: () => Promise<T>): Promise<T> {
    this.#waiters.set(id, (this.#waiters.get(id) ?? 0) + 1);
    try {
      return await wait();
    } finally {
      const left = (this.#waiters.get(id) ?? 0) - 1;
      if (left) this.#waiters.set(id, left);
      else this.#waiters.delete(id);
    }
  }

  /** Returns the next events, in the form of Redis's XREAD. */
  async read(): Promise<StreamReadRaw> {
    this.#batch ??= await this.stream.next();
    const batch = this.#batch;
    const names = this.listeners.eventNames().map(String);
    const heard = new Set(names.map((name) => this.#scopeOf(name)));
    const rows = new Map<string, Promise<Row | undefined>>();
    const translated = await Promise.all(batch.map((event) => this.#translate(event, heard, rows)));
    const hasGap = batch.some(({ topic, id }) => !id && !topic.startsWith("queue."));
    if (hasGap || translated.includes(MISSED)) await this.#recoverFromGap(names);
    this.#batch = undefined;
    const entries = translated
      .flat()
      .map((event) => [`${Date.now()}-${this.#count++}`, Object.entries(event).flat()]);
    return [["events", entries]] as StreamReadRaw;
  }

  /** Widens "EVENT:ID" to "EVENT" if the ID may be a `jobId`, which only the job itself shows. */
  #scopeOf(name: string): string {
    const [event = "", id = ""] = name.split(":");
    const isForWaiters = name === `completed:${id}` || name === `failed:${id}`;
    const waiters = isForWaiters ? (this.#waiters.get(id) ?? 0) : 0;
    return this.listeners.listenerCount(name) <= waiters ? name : event;
  }

  async #translate(
    event: FeedEvent,
    heard: Set<string>,
    rows: Map<string, Promise<Row | undefined>>,
  ): Promise<BullEvent[]> {
    // A topic is a prefix, so events of queues with longer names arrive too.
    const [, topic = "", queue] = /^((?:job|queue)\.\w+|progress)\.(.*)$/.exec(event.topic) ?? [];
    if (queue !== this.queue.name) return [];
    if (QUEUE_TOPICS.includes(topic)) return [{ event: topic.slice("queue.".length) }];
    const [becomes = [], translate] = TOPICS[topic] ?? [];
    const isHeard = (name: string) => heard.has(name) || heard.has(`${name}:${event.id}`);
    if (!event.id || !translate || !becomes.some(isHeard)) return [];
    if (!rows.has(event.id)) rows.set(event.id, readJob(event.id));
    const row = await rows.get(event.id);
    if (!row) return becomes.includes("completed") || becomes.includes("failed") ? MISSED : [];
    if (row.kind !== this.queue.name) return [];
    const job = rowToJson(row);
    // waitUntilFinished() listens for muster's ID, and must not return a result that was cut.
    if (job.id !== row.id || errorIfResultNotStored(job.id, row.result))
      this.#settleWaiters(row.id, row);
    return translate(job, row, event).map((fields) => ({ jobId: job.id, ...fields }));
  }

  #settleWaiters(jobId: string, row: Row | undefined): void {
    const [status, value] = outcomeOf(jobId, row);
    const emit = this.listeners.emit.bind(this.listeners) as (name: string, args: object) => void;
    if (status === 1) emit(`completed:${jobId}`, { jobId, returnvalue: JSON.parse(value) });
    else if (status) emit(`failed:${jobId}`, { jobId, failedReason: value });
  }

  async #recoverFromGap(names: string[]): Promise<void> {
    const message = `some events of the queue ${this.queue.name} may have been missed`;
    this.listeners.emit("error", new MusterError("gap", message));
    const awaited = names.filter((name) => name.startsWith("completed:"));
    for (const id of awaited.map((name) => name.slice("completed:".length)))
      this.#settleWaiters(id, await this.queue.findAny(id));
  }
}

// Translates muster's events into those of BullMQ's QueueEvents.
//
// muster's events have neither a job's name nor its result, so the job is read for each event that
// has a listener.
import type { JobJson, QueueEvents, StreamReadRaw } from "bullmq";
import { MusterError } from "../errors.js";
import { errorIfResultNotStored } from "../result.js";
import { refuse } from "./errors.js";
import { EventStream, type FeedEvent } from "./event-stream.js";
import { hasFailed, type Row, rowToJson, savedOf, toMillis } from "./format.js";
import { outcomeOf, STATUS } from "./reading.js";
import { type RemoteQueue, readJob } from "./remote-queue.js";

type BullEvent = { event: string } & Record<string, unknown>;

/** How the events of one of muster's topics are translated. */
interface Translation {
  /** The events of BullMQ that `translate()` can return. */
  becomes: string[];
  translate(job: JobJson, row: Row, event: FeedEvent): BullEvent[];
}

/** Stands for the end of a job that was deleted before it could be read. */
const MISSED: BullEvent[] = [];
const WAITING_AGAIN = { event: "waiting", prev: "active" };

function added({ name, opts: { delay }, timestamp }: JobJson): BullEvent[] {
  const events: BullEvent[] = [{ event: "added", name }];
  if (delay && delay > 0) events.push({ event: "delayed", delay: timestamp + delay });
  else events.push({ event: "waiting" });
  return events;
}

function completed({ returnvalue, progress }: JobJson): BullEvent[] {
  const events: BullEvent[] = [];
  // Progress events are throttled, so the last value is repeated.
  if (progress) events.push({ event: "progress", data: JSON.stringify(progress) });
  events.push({ event: "completed", returnvalue, prev: "active" });
  return events;
}

function failed({ failedReason, attemptsMade, opts }: JobJson): BullEvent[] {
  const events: BullEvent[] = [{ event: "failed", failedReason, prev: "active" }];
  const isExhausted = attemptsMade >= (opts.attempts ?? 0);
  if (isExhausted) events.push({ event: "retries-exhausted", attemptsMade: `${attemptsMade}` });
  return events;
}

function postponed(_job: JobJson, row: Row): BullEvent[] {
  if (!savedOf(row).delay) return [WAITING_AGAIN];
  const dueAt = toMillis(row.run_at) ?? Date.now();
  return [{ event: "delayed", delay: dueAt }];
}

function attemptFailed(job: JobJson, row: Row, event: FeedEvent): BullEvent[] {
  const wasLastAttempt = hasFailed(row) && event.attempt === row.failures;
  return wasLastAttempt ? [] : postponed(job, row);
}

function cancelled(job: JobJson, row: Row): BullEvent[] {
  return hasFailed(row) ? failed(job) : [{ event: "removed" }];
}

function progressed(job: JobJson, _row: Row, event: FeedEvent): BullEvent[] {
  const data = event.progress?.text ?? JSON.stringify(job.progress);
  return [{ event: "progress", data }];
}

const started = () => [{ event: "active", prev: "waiting" }];
const released = () => [WAITING_AGAIN];
const lost = () => [WAITING_AGAIN, { event: "stalled" }];

const JOB_TOPICS: Record<string, Translation> = {
  "job.submitted": { becomes: ["added", "waiting", "delayed"], translate: added },
  "job.started": { becomes: ["active"], translate: started },
  "job.completed": { becomes: ["completed", "progress"], translate: completed },
  "job.parked": { becomes: ["failed", "retries-exhausted"], translate: failed },
  "job.snoozed": { becomes: ["waiting", "delayed"], translate: postponed },
  "job.released": { becomes: ["waiting"], translate: released },
  "job.lost": { becomes: ["waiting", "stalled"], translate: lost },
  "job.failed": { becomes: ["waiting", "delayed"], translate: attemptFailed },
  "job.cancelled": { becomes: ["failed", "retries-exhausted", "removed"], translate: cancelled },
  progress: { becomes: ["progress"], translate: progressed },
};
const QUEUE_TOPICS = ["queue.paused", "queue.resumed"];
const TOPICS = [...Object.keys(JOB_TOPICS), ...QUEUE_TOPICS];
/** Splits "job.started.mail" into "job.started" and "mail". */
const TOPIC_AND_QUEUE = /^((?:job|queue)\.\w+|progress)\.(.*)$/;

function isGap({ topic, id }: FeedEvent): boolean {
  return !id && !topic.startsWith("queue.");
}

function canEndJob({ becomes }: Translation): boolean {
  return becomes.includes("completed") || becomes.includes("failed");
}

export class EventReader {
  readonly stream: EventStream;
  /** How many calls of `waitUntilFinished()` are listening for each of muster's IDs. */
  readonly #waiters = new Map<string, number>();
  #count = 0;
  /** The current batch is kept until it is translated, which may fail and be retried. */
  #batch: FeedEvent[] | undefined;

  constructor(
    private readonly queue: RemoteQueue,
    private readonly listeners: QueueEvents,
  ) {
    const { lastEventId = "$" } = listeners.opts as { lastEventId?: string };
    if (lastEventId !== "$")
      refuse("the lastEventId option", "use getJobs() to find any missed jobs");

    const topics = TOPICS.map((topic) => `${topic}.${queue.name}`);
    this.stream = new EventStream(topics, (error) => listeners.emit("error", error));
  }

  /** Runs `wait`, which listens for one of muster's IDs, and so needs no other job to be read. */
  async withWaiter<T>(id: string, wait: () => Promise<T>): Promise<T> {
    this.#countWaiters(id, 1);
    try {
      return await wait();
    } finally {
      this.#countWaiters(id, -1);
    }
  }

  #countWaiters(id: string, change: number): void {
    const waiters = (this.#waiters.get(id) ?? 0) + change;
    if (waiters) this.#waiters.set(id, waiters);
    else this.#waiters.delete(id);
  }

  /** Returns the next events, in the form of Redis's XREAD. */
  async read(): Promise<StreamReadRaw> {
    this.#batch ??= await this.stream.next();
    const batch = this.#batch;

    const names = this.listeners.eventNames().map(String);
    const heard = new Set(names.map((name) => this.#scopeOf(name)));
    const rows = new Map<string, Promise<Row | undefined>>();
    const translated = await Promise.all(batch.map((event) => this.#translate(event, heard, rows)));

    const hasGap = batch.some(isGap) || translated.includes(MISSED);
    if (hasGap) await this.#recoverFromGap(names);

    this.#batch = undefined;
    const entries = translated.flat().map((event) => this.#toStreamEntry(event));
    return [["events", entries]] as StreamReadRaw;
  }

  #toStreamEntry(event: BullEvent): [id: string, fields: unknown[]] {
    const id = `${Date.now()}-${this.#count}`;
    this.#count++;
    return [id, Object.entries(event).flat()];
  }

  /** Widens "EVENT:ID" to "EVENT" if the ID may be a `jobId`, which only the job itself shows. */
  #scopeOf(name: string): string {
    const [event = "", id = ""] = name.split(":");
    const isForWaiters = name === `completed:${id}` || name === `failed:${id}`;
    const waiters = isForWaiters ? (this.#waiters.get(id) ?? 0) : 0;
    const hasOtherListeners = this.listeners.listenerCount(name) > waiters;
    return hasOtherListeners ? event : name;
  }

  async #translate(
    event: FeedEvent,
    heard: Set<string>,
    rows: Map<string, Promise<Row | undefined>>,
  ): Promise<BullEvent[]> {
    // A topic is a prefix, so events of queues with longer names arrive too.
    const [, topic = "", queue] = TOPIC_AND_QUEUE.exec(event.topic) ?? [];
    if (queue !== this.queue.name) return [];
    if (QUEUE_TOPICS.includes(topic)) return [{ event: topic.slice("queue.".length) }];

    const translation = JOB_TOPICS[topic];
    if (!event.id || !translation) return [];
    const isHeard = (name: string) => heard.has(name) || heard.has(`${name}:${event.id}`);
    if (!translation.becomes.some(isHeard)) return [];

    if (!rows.has(event.id)) rows.set(event.id, readJob(event.id));
    const row = await rows.get(event.id);
    if (!row) return canEndJob(translation) ? MISSED : [];
    if (row.kind !== this.queue.name) return [];

    const job = rowToJson(row);
    // waitUntilFinished() listens for muster's ID, and must not return a result that was cut.
    const hasJobId = job.id !== row.id;
    if (hasJobId || errorIfResultNotStored(job.id, row.result)) this.#settleWaiters(row.id, row);

    const events = translation.translate(job, row, event);
    return events.map((fields) => ({ jobId: job.id, ...fields }));
  }

  #settleWaiters(jobId: string, row: Row | undefined): void {
    const { status, value } = outcomeOf(jobId, row);
    if (status === STATUS.unfinished) return;

    const emit = this.listeners.emit.bind(this.listeners) as (name: string, args: object) => void;
    if (status === STATUS.completed) {
      emit(`completed:${jobId}`, { jobId, returnvalue: JSON.parse(value) });
    } else {
      emit(`failed:${jobId}`, { jobId, failedReason: value });
    }
  }

  async #recoverFromGap(names: string[]): Promise<void> {
    const message = `some events for queue ${this.queue.name} may have been missed`;
    this.listeners.emit("error", new MusterError("gap", message));

    for (const name of names) {
      if (!name.startsWith("completed:")) continue;
      const id = name.slice("completed:".length);
      const row = await this.queue.findAny(id);
      this.#settleWaiters(id, row);
    }
  }
}

// Applies `removeOnComplete` and `removeOnFail` where the broker cannot.
//
// That covers a count, an age of failed jobs, and the options of a Worker, which are not known
// when a job is added.
import { TRIM } from "./call-order.js";
import {
  finishedOn,
  idOf,
  type Keep,
  keepOf,
  keepOptionOf,
  LINGER_MS,
  ownKeepOf,
  type Row,
  savedOf,
  unpack,
} from "./format.js";
import { endedSince, type RemoteQueue } from "./remote-queue.js";
import { isOutageError, shared } from "./requests.js";

export type Trimmers = Record<"completed" | "parked", Trimmer>;
type FinishedJob = Keep & { id: string; hasJobId: boolean; at: number; bytes: number };

/** How long a surplus job stays at least, so that QueueEvents can read its result. */
const GRACE_MS = 2000;
/** This much of a queue's surplus stays for `LINGER_MS`. More could push jobs that should be kept
 * out of the broker's history. */
const LINGERING_MAX = { jobs: 2000, bytes: 8 * 2 ** 20 };
/** The pause after a trim is this many times its duration, since a trim reads all finished jobs. */
const PAUSE_FACTOR = 20;
/** Beyond this many checks at once, as for `addBulk()`, one scan costs less than their counts. */
const CHECKS_MAX = 16;

export function deleteVerb(state: string): string {
  return state === "completed" ? "delete-finished" : "delete";
}

/** As on Redis, a job's count and age apply to all jobs that had finished when it did. */
function selectSurplus(newestFirst: FinishedJob[]): FinishedJob[] {
  let room = Infinity;
  let oldest = 0;
  return newestFirst.filter(({ at, count = Infinity, age = Infinity }) => {
    if (count === 0) return true; // a count of 0 applies only to the job itself

    room = Math.min(room, count) - 1;
    oldest = Math.max(oldest, at - 1000 * age);
    return room < 0 || at < oldest;
  });
}

/** Returns those of the surplus jobs, given newest first, that have lingered long enough. */
function selectDue(surplus: FinishedJob[]): FinishedJob[] {
  const now = Date.now();
  let bytes = 0;
  return surplus.filter((job, index) => {
    bytes += job.bytes;
    const hasRoom = index < LINGERING_MAX.jobs && bytes <= LINGERING_MAX.bytes;
    // An add can only tell that a `jobId` is free if the job has a count of its own.
    const blocksJobId = job.hasJobId && job.count === undefined;
    const staysMs = hasRoom && !blocksJobId ? LINGER_MS : GRACE_MS;
    return now - job.at >= staysMs;
  });
}

function sizeOf(row: Row, field: "args" | "result"): number {
  const sizeBeforePreview = row.cut?.[field]?.bytes;
  return sizeBeforePreview ?? unpack(row[field] ?? null).length;
}

function toFinishedJob(row: Row): FinishedJob {
  const bytes = sizeOf(row, "args") + sizeOf(row, "result");
  return {
    ...keepOf(row),
    id: row.id,
    hasJobId: idOf(row) !== row.id,
    at: finishedOn(row) ?? 0,
    bytes,
  };
}

/** Returns the words by which the broker finds the jobs that have the same `Keep` as this one. */
function sameKeepText(row: Row): string {
  const { keep } = savedOf(row);
  if (keep) return `$bullmq keep count:${keep.count}`;
  return `"${keepOptionOf(row)}":${JSON.stringify(ownKeepOf(row))}`;
}

/** Deletes a queue's surplus jobs of one state, shortly after jobs have finished. */
export class Trimmer {
  #timer: NodeJS.Timeout | undefined;
  #pauseMs = GRACE_MS;
  #checks = 0;
  readonly #findSurplus = shared(() => this.#scan().then(selectSurplus));

  constructor(
    private readonly queue: RemoteQueue,
    private readonly state: keyof Trimmers,
    private readonly onError: (error: Error) => void,
  ) {}

  schedule(): void {
    this.#timer ??= setTimeout(() => this.flush(), this.#pauseMs).unref();
  }

  /** Starts a scheduled trim now. */
  flush(): void {
    if (this.#timer) void this.queue.callOrder.track(this.#trim(), [TRIM]);
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  /** Returns the IDs of the jobs that had finished by a time, oldest first, for a retry. Surplus
   * jobs are deleted, since they would count as kept again once the newer ones have left. */
  async listKept(until: number): Promise<string[]> {
    const jobs = await this.#scan();
    const surplus = new Set(selectSurplus(jobs));
    await this.#delete([...surplus]);

    const kept = jobs.filter((job) => job.at <= until && !surplus.has(job));
    return kept.map(({ id }) => id).reverse();
  }

  /** Deletes a job now if its own count or age no longer covers it. Says whether it did. */
  async deleteIfSurplus(row: Row): Promise<boolean> {
    const { count, age } = keepOf(row);
    const keptSince = Date.now() - 1000 * (age ?? Infinity);
    const isTooOld = (finishedOn(row) ?? 0) < keptSince;
    if (count === 0 || isTooOld) return this.queue.remove(row);
    if (!count) return false;

    const isSurplus = await this.#isBeyond(count, row);
    if (!isSurplus) return false;
    return this.queue.remove(row);
  }

  async #isBeyond(count: number, row: Row): Promise<boolean> {
    this.#checks++;
    try {
      if (this.#checks <= CHECKS_MAX) {
        const isWithin = await this.#isSurelyWithin(count, row);
        if (isWithin) return false;
      }

      const surplus = await this.#findSurplus();
      return surplus.some(({ id }) => id === row.id);
    } finally {
      this.#checks--;
    }
  }

  /** Whether few enough jobs have ended since this one, and none can have had a lower count. */
  async #isSurelyWithin(count: number, row: Row): Promise<boolean> {
    const since = endedSince(finishedOn(row) ?? 0);
    const ended = (await this.queue.count(this.state, since)) ?? Infinity; // includes the job
    if (ended > count) return false;
    if (ended === 1) return true;

    const alike = await this.queue.count(this.state, { ...since, text: sameKeepText(row) });
    return (alike ?? 0) >= ended;
  }

  async #trim(): Promise<void> {
    try {
      const surplus = await this.#findSurplus();
      const due = selectDue(surplus);
      if (due.length < surplus.length) this.schedule();
      await this.#delete(due);
    } catch (error) {
      if (isOutageError(error)) this.schedule();
      else this.onError(error as Error);
    }
  }

  #delete(jobs: FinishedJob[]): Promise<void> {
    const ids = jobs.map(({ id }) => id);
    return this.queue.order(deleteVerb(this.state), ids);
  }

  /** Returns the finished jobs, newest first. */
  async #scan(): Promise<FinishedJob[]> {
    const began = performance.now();
    const jobs: FinishedJob[] = [];
    for await (const row of this.queue.scan(this.state, { type: this.state })) {
      const job = toFinishedJob(row);
      const isLeftToBroker = job.count === 0 && !savedOf(row).keep;
      if (!isLeftToBroker) jobs.push(job);
    }

    const elapsedMs = performance.now() - began;
    this.#pauseMs = Math.max(GRACE_MS, PAUSE_FACTOR * elapsedMs);
    return jobs.sort((a, b) => b.at - a.at);
  }
}

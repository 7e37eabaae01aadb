// `removeOnComplete` and `removeOnFail`, where the broker cannot apply them: a count, an age of
// failed jobs, and the options of a Worker, which are not known when a job is added.
import { finishedOn, type Keep, keepOf, type Row, savedOf, stateOf } from "./format.js";
import type { RemoteQueue } from "./remote-queue.js";

export type Finished = "completed" | "parked";

/** How long a surplus job stays at least, so that QueueEvents can read its result. */
const GRACE_MS = 2000;
/** The pause after a trim is this many times its duration, since a trim reads all finished jobs. */
const PAUSE_FACTOR = 20;

export const deleteVerb = (state: string) => (state === "completed" ? "delete-finished" : "delete");

/** Returns the jobs that `keep` does not cover, each with the time when it finished. */
async function findSurplus(queue: RemoteQueue, state: Finished, { count, age }: Keep) {
  type Job = { id: string; at: number };
  const [visible, removed]: [Job[], Job[]] = [[], []];
  for await (const row of queue.scan(state)) {
    const job = { id: row.id, at: finishedOn(row) ?? 0 };
    if (stateOf(row) !== "unknown") visible.push(job);
    else if (savedOf(row).keep) removed.push(job); // the broker does not know of that
  }
  const oldest = Date.now() - 1000 * (age ?? Infinity);
  // A count of 0 is only about the job that has it.
  const isSurplus = ({ at }: Job, i: number) => i >= (count || Infinity) || at < oldest;
  return [...removed, ...visible.sort((a, b) => b.at - a.at).filter(isSurplus)];
}

/** Deletes a finished job if Redis would have removed it by now. Returns whether it did. */
export async function deleteIfSurplus(queue: RemoteQueue, row: Row): Promise<boolean> {
  if (row.state !== "completed" && row.state !== "parked") return false;
  const keep = keepOf(row);
  const isTooOld = (finishedOn(row) ?? 0) < Date.now() - 1000 * (keep.age ?? Infinity);
  const isSurplus =
    keep.count === 0 ||
    isTooOld ||
    (keep.count !== undefined &&
      (await findSurplus(queue, row.state, keep)).some(({ id }) => id === row.id));
  return isSurplus && queue.remove(row);
}

/** Deletes a queue's surplus jobs of one state, shortly after jobs have finished. */
export class Trimmer {
  #keep: Keep | undefined;
  #timer: NodeJS.Timeout | undefined;
  #trimming = Promise.resolve();
  #pauseMs = GRACE_MS;

  constructor(
    private readonly queue: RemoteQueue,
    private readonly state: Finished,
    private readonly onError: (error: Error) => void,
  ) {}

  /** As on Redis, the options of the job that has finished last apply to all. */
  schedule(keep: Keep): void {
    if (keep.count === undefined && keep.age === undefined) return;
    this.#keep = keep;
    this.#timer ??= setTimeout(() => this.flush(), this.#pauseMs).unref();
  }

  /** Trims now, if that is due at all. */
  flush(): Promise<void> {
    clearTimeout(this.#timer);
    this.#trimming = this.#trimming.then(() => this.#trim()).catch(this.onError);
    return this.#trimming;
  }

  async #trim(): Promise<void> {
    const keep = this.#keep;
    this.#keep = this.#timer = undefined;
    if (!keep) return;
    const began = performance.now();
    const surplus = await findSurplus(this.queue, this.state, keep);
    this.#pauseMs = Math.max(GRACE_MS, PAUSE_FACTOR * (performance.now() - began));
    const due = surplus.filter(({ at }) => at <= Date.now() - GRACE_MS).map(({ id }) => id);
    if (due.length < surplus.length) this.schedule(this.#keep ?? keep);
    await this.queue.order(deleteVerb(this.state), due);
  }
}

// Detects the jobs that the application fetches itself, instead of a Worker for its processor.
//
// Nothing announces the start of such a job, so it counts as started at once.
import type { Job, Worker } from "bullmq";

type CallProcessor = (job: Job, lock: string, ...rest: unknown[]) => Promise<unknown>;

export class ManualFetches {
  /** For each of BullMQ's tokens, how many processors and calls of `getNextJob()` have it now. */
  readonly #uses = new Map<string, number>();

  constructor(private readonly worker: Worker) {
    const getNextJob = worker.getNextJob.bind(worker);
    worker.getNextJob = (lock, options) => this.#use(lock, () => getNextJob(lock, options));

    // A processor can also fetch a job by passing its token to `moveToCompleted()`.
    const internals = worker as unknown as { callProcessJob: CallProcessor };
    const call = internals.callProcessJob.bind(worker);
    internals.callProcessJob = (job, lock, ...rest) =>
      this.#use(lock, () => call(job, lock, ...rest));
  }

  /** Whether a job that is fetched with this token now goes to the application's own code. */
  includes(lock: string): boolean {
    const workerId = /^(.*):\d+$/.exec(lock)?.[1];
    const isFromRunLoop = workerId === this.worker.id && this.worker.isRunning();
    return !isFromRunLoop || this.#uses.has(lock);
  }

  async #use<T>(lock: string, action: () => Promise<T>): Promise<T> {
    this.#count(lock, 1);
    try {
      return await action();
    } finally {
      this.#count(lock, -1);
    }
  }

  #count(lock: string, change: number): void {
    const uses = (this.#uses.get(lock) ?? 0) + change;
    if (uses) this.#uses.set(lock, uses);
    else this.#uses.delete(lock);
  }
}

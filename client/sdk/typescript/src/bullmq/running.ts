// What a Worker asks of its backend: to get jobs, and to end them.
import type { IQueueBackend, JobsOptions, Worker } from "bullmq";
import { formatSummary } from "../worker/summary.js";
import { ActiveJob } from "./active-job.js";
import { lockMismatch, missingLock, refuse, warnOnce } from "./errors.js";
import { type KeepOption, REMOVED_MARK, type Saved, toKeep } from "./format.js";
import { Limiter } from "./limits.js";
import type { RemoteQueue } from "./remote-queue.js";
import { isOutageError } from "./requests.js";
import type { Trimmers } from "./retention.js";
import { Supply } from "./supply.js";

const LIMITER_RETRY_MS = 5000;
const HAND_OUT_MS = 2000;
/** BullMQ's token that matches any lock. */
const ANY_LOCK = "0";

/** The jobs of all Workers of the process, so that any Queue or Job object can reach them. */
const activeJobs = new Map<string, ActiveJob>();
const keyOf = (queue: RemoteQueue, id: string | undefined) => `${queue.name} ${id}`;

/** Prepares the summary for the job's log, if the job is running in this process. */
export function noteFailure(queue: RemoteQueue, id: string | undefined, error: unknown): void {
  const job = activeJobs.get(keyOf(queue, id));
  if (job) job.summary = formatSummary(error);
}

/** The part of the backend that only a Worker has. */
export class Runner {
  readonly supply: Supply;
  readonly #limiter: Limiter;
  #isLimiterSet = false;
  #claims = 0;
  #limiterTimer: NodeJS.Timeout | undefined;

  constructor(
    private readonly queue: RemoteQueue,
    readonly worker: Worker,
  ) {
    this.supply = new Supply(queue.name, worker);
    this.#limiter = new Limiter(queue, worker.opts.limiter);
    this.#checkDrainedEvents();
    this.#followProcessors();
    queueMicrotask(() => this.#start());
  }

  /** The child waits for the limiter. A Worker without an ID has thrown in its constructor. */
  async #start(): Promise<void> {
    const { worker, queue, supply } = this;
    if (!worker.id || worker.closing) return;

    if (!worker.opts.limiter) supply.child.start();
    this.#limiter.open();
    try {
      await queue.offline.retry(() => this.#limiter.apply());
      this.#isLimiterSet = true;
      supply.child.start();
    } catch (error) {
      if (worker.closing) return;
      worker.emit(
        "error",
        new Error(`cannot check or set the rate limit for queue ${queue.name}: ${error}`),
      );
      this.#limiterTimer = setTimeout(() => this.#start(), LIMITER_RETRY_MS);
    }
  }

  /** Reports the error of a check in the background, unless that is only an outage. */
  #onCheckError(error: Error): void {
    if (!isOutageError(error)) this.worker.emit("error", error);
  }

  checkLimiter(): void {
    if (this.#isLimiterSet) this.#limiter.check().catch((error) => this.#onCheckError(error));
  }

  #hasWork(): Promise<boolean> {
    return this.queue.offline.retry(() => this.queue.hasWork());
  }

  /** BullMQ emits `drained` whenever it gets no job, but here one may be on its way. */
  #checkDrainedEvents(): void {
    const { worker } = this;
    const emit = worker.emit.bind(worker) as (event: string, ...args: unknown[]) => boolean;

    const emitIfDrained = async () => {
      const claimsBefore = this.#claims;
      const hasWork = await this.#hasWork();
      const hasReceivedJob = this.#claims !== claimsBefore || this.supply.hasJob;
      if (!hasWork && !hasReceivedJob && !worker.closing) emit("drained");
    };

    worker.emit = (event: string, ...args: unknown[]) => {
      if (event !== "drained") return emit(event, ...args);
      if (worker.listenerCount(event)) emitIfDrained().catch((error) => this.#onCheckError(error));
      return true;
    };
  }

  /** Tells each job when its processor begins and ends. */
  #followProcessors(): void {
    const processJob = this.worker.processJob.bind(this.worker);
    this.worker.processJob = (job, ...rest) => {
      const key = keyOf(this.queue, job.id);
      const active = activeJobs.get(key);
      const mayStart = this.supply.tryStartClaimed(job.token ?? "");
      if (!mayStart) {
        if (active?.lock === job.token) activeJobs.delete(key);
        return Promise.resolve();
      }

      if (active) active.isInProcessor = true;
      return processJob(job, ...rest).finally(() => {
        if (activeJobs.get(key) === active) activeJobs.delete(key);
        return active?.answerIfOpen().catch((error) => this.worker.emit("error", error));
      });
    };
  }

  /** Returns the next job in the form of `moveToActive()`, or an empty array. */
  async claim(lock: string): Promise<unknown[]> {
    const delivery = this.supply.claim(lock);
    if (!delivery) return [];
    this.#claims++;

    const job = new ActiveJob(this.supply, delivery, lock);
    job.extendLock(this.worker.opts.lockDuration ?? 0);
    job.json.processedBy = this.worker.opts.name;

    const key = keyOf(this.queue, job.json.id);
    activeJobs.set(key, job);
    delivery.onStop = (reason) => this.worker.cancelJob(job.json.id, reason);

    const { maxStalledCount = 1 } = this.worker.opts;
    if (job.mayHaveStalled(maxStalledCount)) {
      const mayStart = await job.checkStalls(maxStalledCount);
      if (!mayStart) {
        activeJobs.delete(key);
        return [];
      }
    }
    return [job.json, job.json.id, 0, 0];
  }

  /** `getNextJob()` expects a job if the queue has one, but that must first be handed out. */
  async moveToActive(lock: string): Promise<unknown[]> {
    if (!this.worker.isRunning() && !this.supply.hasJob) {
      const hasWork = await this.#hasWork();
      if (hasWork) await this.supply.waitForJob(HAND_OUT_MS);
    }
    return this.claim(lock);
  }

  /** Gives back the jobs that BullMQ has pulled and forgotten. The broker finds other lost jobs. */
  async releaseStalled(): Promise<string[]> {
    const own = [...activeJobs.values()].filter((job) => job.supply === this.supply);
    const stalled = own.filter((job) => !job.isInProcessor && job.lockedUntil < Date.now());

    for (const { json } of stalled) activeJobs.delete(keyOf(this.queue, json.id));
    await Promise.all(stalled.map((job) => job.postpone("front")));
    return stalled.map(({ json }) => json.id);
  }

  close(force: boolean): Promise<void> {
    clearTimeout(this.#limiterTimer);
    this.#limiter.close();
    return this.supply.close(force);
  }
}

export function runningMethods(queue: RemoteQueue, trimmers: Trimmers, runner?: Runner) {
  /** Returns the job if its processor is running in this process. */
  function ownJob(id: string | undefined, call: string, lock?: string): ActiveJob | undefined {
    const job = activeJobs.get(keyOf(queue, id));
    if (!job) return undefined;
    if (lock && lock !== job.lock) throw lockMismatch(job.json.id, call);

    const isAnswered = job.delivery.onSettled !== undefined;
    return isAnswered ? undefined : job;
  }

  /** Reports often come from listeners, where an error would end the process. */
  function ownJobOrWarn(id: string, call: string): ActiveJob | undefined {
    const job = ownJob(id, call);
    if (!job) warnOnce(call, `${call}() has no effect outside of the job's processor (job ${id})`);
    return job;
  }

  /** Returns the active job, which the caller must end. */
  function take(id = "", lock: string | undefined, command: string): ActiveJob {
    const key = keyOf(queue, id);
    const job = activeJobs.get(key);
    if (!job || job.postponedTo !== undefined) throw missingLock(id, command);

    const holdsLock = !lock || lock === ANY_LOCK || lock === job.lock;
    if (!holdsLock) throw lockMismatch(id, command);

    if (!job.isInProcessor) activeJobs.delete(key);
    return job;
  }

  /** The job's own option wins. The Worker's must be saved, since the job does not have it. */
  function chooseKeep(own: JobsOptions[KeepOption], name: KeepOption) {
    const inherited = own === undefined ? runner?.worker.opts[name] : undefined;
    const keep = toKeep(inherited || own);
    const saved: Saved = inherited ? { keep } : {};
    return { keep, saved };
  }

  function nextJob(lock = "", isWanted = false) {
    if (!isWanted || !runner) return [];
    return runner.moveToActive(lock);
  }

  const moveToDelayed: IQueueBackend["moveToDelayed"] = async (id, _now, delay, lock, options) => {
    const job = take(id, lock, "moveToDelayed");
    if (options?.skipAttempt) await job.postpone(delay);
    else await job.fail("error", options?.fieldsToUpdate ?? {}, { delay });
    return nextJob(lock, options?.fetchNext);
  };

  return {
    moveToActive: async (lock) => runner?.moveToActive(lock) ?? [],
    async waitForJob(seconds) {
      if (!runner) return null;
      return runner.supply.waitForJob(1000 * seconds).then(() => null);
    },
    disconnectBlocking: async () => runner?.supply.adjust(),
    reconnectBlocking: async () => {},

    async moveToCompleted({ id }, value, remove, lock, fetchNext) {
      const { keep, saved } = chooseKeep(remove, "removeOnComplete");
      if (saved.keep?.count === 0) saved[REMOVED_MARK] = true;
      const job = take(id, lock, "moveToFinished");
      await job.complete(value, saved);

      // The broker itself removes a job by its age, or as it ends, if the job has said so.
      if (saved.keep || keep.count) trimmers.completed.schedule();
      return { finishedOn: Date.now(), result: await nextJob(lock, fetchNext) };
    },

    async moveToFailed({ id }, _reason, remove, lock, fetchNext, failure = {}) {
      const { keep, saved } = chooseKeep(remove, "removeOnFail");
      const job = take(id, lock, "moveToFinished");
      const type = keep.count === 0 ? "discard" : "park";
      await job.fail(type, failure, saved);

      if (keep.count ?? keep.age) trimmers.parked.schedule();
      return { finishedOn: Date.now(), result: await nextJob(lock, fetchNext) };
    },

    moveToDelayed,

    async retryJob(id, _lifo, lock, options) {
      await moveToDelayed(id, 0, 0, lock, options);
    },

    /** Returns 0 as the time to wait, since the broker itself holds a rate-limited queue. */
    async moveJobFromActiveToWait(id, lock) {
      const job = take(id, lock, "moveJobFromActiveToWait");
      await job.postpone("front");
      return 0;
    },

    async updateData(job, data) {
      const active = ownJob(job.id, "updateData", Object(job).token);
      if (!active)
        refuse(
          "calling updateData() outside of the job's processor",
          "store the data in your own database instead",
        );
      await active.updateData(data, queue.offline);
    },

    async updateProgress(id, value) {
      const job = ownJobOrWarn(id, "updateProgress");
      job?.updateProgress(value);
    },

    async addLog(id, row) {
      const job = ownJobOrWarn(id, "log");
      return job?.log(row) ?? 0;
    },

    async extendLock(id, _lock, ms) {
      const job = activeJobs.get(keyOf(queue, id));
      return job?.extendLock(ms) ?? 0;
    },

    extendLocks: async () => [], // a processor keeps its job, whose lease the child holds

    async moveStalledJobsToWait() {
      runner?.checkLimiter();
      return runner?.releaseStalled() ?? [];
    },
  } satisfies Partial<IQueueBackend>;
}

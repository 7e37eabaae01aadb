// Moves one queue from one side to the other. Whatever moves keeps its ID, and is removed only
// after its copy has been stored. That is why an interrupted move can simply be repeated.
import type { JobType } from "bullmq";
import { invalidError, MusterError, SubmitError } from "../../errors.js";
import { warnOnce } from "../errors.js";
import type { MovingJob, MovingScheduler, Page, Side } from "./side.js";
import { isSameJob, isSameScheduler } from "./side.js";

/** These errors concern a single job or scheduler. Any other one ends the move. */
const REFUSAL_CODES = ["invalid", "unsupported", "too_big"];
const MOVABLE = ["waiting", "prioritized", "delayed"] as const;
const UNFINISHED = [...MOVABLE, "active", "waiting-children"] as const;
const PROGRESS_INTERVAL_MS = 2000;

const format = (count: number): string => count.toLocaleString("en-US");
const pluralize = (count: number, noun: string): string =>
  `${format(count)} ${noun}${count === 1 ? "" : "s"}`;

const isRefusal = (error: unknown): error is MusterError =>
  error instanceof MusterError && REFUSAL_CODES.includes(error.code);

const conflict = (reason: string): Error =>
  invalidError(`${reason}; remove one of the two, and run the command again`);

export class Move {
  #jobs = 0;
  #schedulers = 0;
  #hasProblems = false;
  #progressAt = performance.now();

  constructor(
    private readonly from: Side,
    private readonly to: Side,
  ) {}

  async checkNoWorkers(): Promise<void> {
    for (const side of [this.from, this.to]) {
      if (await side.hasWorkers())
        throw invalidError(
          `queue ${side.queue.name} has a Worker on ${side.name}; stop the Workers on both ` +
            "sides, or wait a moment if one has just been killed",
        );
    }
  }

  /** Returns whether everything that is unfinished has moved. */
  async run(): Promise<boolean> {
    const { from, to } = this;
    const isPaused = await from.queue.isPaused();
    if (isPaused) {
      await to.queue.pause();
      this.#say(`paused the queue in ${to.name}, because it is paused in ${from.name}`);
    } else if (await to.queue.isPaused()) {
      this.#say(`the queue is paused in ${to.name}, so its jobs will wait until you resume it`);
    }

    await this.#moveSchedulers();
    const total = this.#jobs + (await from.queue.getJobCountByTypes(...MOVABLE));
    for await (const page of from.pages()) {
      await this.checkNoWorkers();
      await this.#movePage(page);
      this.#showProgress(this.#jobs, total, "job");
    }

    await this.#summarize();
    // The pause moves too. If it stayed, it would take effect again in a later move.
    if (isPaused && !this.#hasProblems) await from.queue.resume();
    else if (isPaused) this.#say(`the queue also stays paused in ${from.name}`);
    return !this.#hasProblems;
  }

  async #copyJob(job: MovingJob): Promise<void> {
    if (job.obstacle) throw invalidError(job.obstacle);

    const { to } = this;
    const holder = await to.addJob(job);
    if (!holder) throw invalidError(`its copy was not found in ${to.name}`);
    if (holder.id !== job.id)
      throw conflict(`its deduplication ID belongs to job "${holder.id}" in ${to.name}`);
    if (!isSameJob(job, holder)) throw conflict(`its ID belongs to a different job in ${to.name}`);
  }

  async #movePage({ jobs, remove }: Page): Promise<void> {
    const isCopied = await Promise.all(
      jobs.map((job) => this.#reportRefusal("job", job.id, this.#copyJob(job))),
    );
    const copied = jobs.filter((_, index) => isCopied[index]);
    const changed = await remove(copied);
    this.#jobs += copied.length - changed.length;

    for (const { id } of changed)
      this.#reportProblem(
        `job ${JSON.stringify(id)} has changed in ${this.from.name} while it was being moved; ` +
          `check whether you still need its copy in ${this.to.name}`,
      );
  }

  async #moveSchedulers(): Promise<void> {
    const keysAndTimes = await this.from.queue.getBackend().getJobSchedulersRange(0, -1, true);
    const keys = keysAndTimes.filter((_, index) => index % 2 === 0);
    for (const key of keys) {
      await this.#reportRefusal("scheduler", key, this.#moveScheduler(key));
      this.#showProgress(this.#schedulers, keys.length, "scheduler");
    }
  }

  async #copyScheduler(scheduler: MovingScheduler): Promise<void> {
    if (scheduler.obstacle) throw invalidError(scheduler.obstacle);

    const { to } = this;
    if (scheduler.pattern && !scheduler.tz) {
      const { timeZone } = Intl.DateTimeFormat().resolvedOptions();
      warnOnce("time zone", `schedulers without tz are moved in the time zone ${timeZone}`);
    }
    if (!(await to.readScheduler(scheduler.key))) await to.addScheduler(scheduler);
    const copy = await to.readScheduler(scheduler.key);
    if (!copy) throw invalidError(`its copy was not found in ${to.name}`);
    if (!isSameScheduler(scheduler, copy))
      throw conflict(`its ID belongs to a different scheduler in ${to.name}`);
  }

  async #copyNextJob(scheduler: MovingScheduler): Promise<void> {
    const { key, nextJob, hasEnded } = scheduler;
    if (!nextJob || (await this.to.coversNextRun?.(scheduler))) return;

    try {
      await this.#copyJob(nextJob);
      this.#jobs++;
    } catch (error) {
      // The scheduler stays with its job, and must not run on both sides.
      if (isRefusal(error) && !hasEnded) await this.to.queue.removeJobScheduler(key);
      throw error;
    }
  }

  async #moveScheduler(key: string): Promise<void> {
    const scheduler = await this.from.readScheduler(key);
    if (!scheduler) return;

    if (!scheduler.hasEnded) await this.#copyScheduler(scheduler);
    await this.#copyNextJob(scheduler);
    await this.from.queue.removeJobScheduler(key);
    if (scheduler.hasEnded) this.#say(`removed scheduler ${JSON.stringify(key)}, which has ended`);
    else this.#schedulers++;
  }

  /** Returns whether the work has succeeded. */
  async #reportRefusal(noun: string, id: string, work: Promise<void>): Promise<boolean> {
    try {
      await work;
      return true;
    } catch (error) {
      if (!isRefusal(error)) throw error;
      const { message } = error instanceof SubmitError ? error.reason : error;
      this.#reportProblem(`${noun} ${JSON.stringify(id)} stays in ${this.from.name}: ${message}`);
      return false;
    }
  }

  #reportProblem(message: string): void {
    this.#hasProblems = true;
    console.error(`${this.from.queue.name}: ${message}`);
  }

  #say(message: string): void {
    console.log(`${this.from.queue.name}: ${message}`);
  }

  #showProgress(done: number, total: number, noun: string): void {
    if (performance.now() - this.#progressAt < PROGRESS_INTERVAL_MS) return;
    this.#progressAt = performance.now();
    this.#say(`${format(done)} of ${pluralize(total, noun)}`);
  }

  /** Returns a text such as "2 active, 1 delayed", which is empty if there are no such jobs. */
  async #describeJobsLeft(...states: JobType[]): Promise<string> {
    const counts = Object.entries(await this.from.queue.getJobCounts(...states));
    const present = counts.filter(([, count]) => count > 0);
    return present.map(([state, count]) => `${format(count)} ${state}`).join(", ");
  }

  async #summarize(): Promise<void> {
    const { from, to } = this;
    const moved = `${pluralize(this.#jobs, "job")} and ${pluralize(this.#schedulers, "scheduler")}`;
    this.#say(`moved ${moved} from ${from.name} to ${to.name}`);

    const { concurrency, max } = await from.queue.getMeta();
    if (concurrency || max)
      this.#say(`the global concurrency or rate limit has not moved; set it again in ${to.name}`);

    const finished = await this.#describeJobsLeft("completed", "failed");
    if (finished)
      this.#say(`finished jobs stay in ${from.name}, so their IDs can be reused: ${finished}`);

    const unfinished = await this.#describeJobsLeft(...UNFINISHED);
    if (unfinished)
      this.#reportProblem(
        `these jobs are still in ${from.name}: ${unfinished}; ` +
          "unless a message above says otherwise, let a Worker finish them there",
      );

    const hasFoundAny = this.#jobs || this.#schedulers || finished || this.#hasProblems;
    if (!hasFoundAny)
      this.#say(`if you expected jobs, check the queue's name, --prefix and ${from.urlVariable}`);
  }
}

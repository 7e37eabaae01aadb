// What a move needs from Redis and from muster. Either one can be its source or its destination.
import type { JobJson, JobSchedulerJson, Queue } from "bullmq";

/** A page ends at whichever limit it reaches first. */
export const PAGE_JOBS = 250;
export const PAGE_BYTES = 4 * 2 ** 20;

export interface MovingJob extends JobJson {
  /** Only a delayed job has this. */
  dueAt?: number | undefined;
  /** The time for which one of muster's schedules has added the job. */
  nominalTime?: number | undefined;
  /** Why the job must stay at the source. */
  obstacle?: string | undefined;
}

export interface MovingScheduler extends JobSchedulerJson {
  /** On Redis, the delayed job for the next run. It is removed together with its scheduler. */
  nextJob?: MovingJob | undefined;
  /** It will add no more jobs, so it needs no copy. */
  hasEnded?: boolean;
  obstacle?: string | undefined;
}

export interface Page {
  jobs: MovingJob[];
  /** Returns the jobs that it could not remove, because they have changed since they were read. */
  remove(jobs: MovingJob[]): Promise<MovingJob[]>;
}

export interface Side {
  readonly name: string;
  /** The environment variable that holds its address. */
  readonly urlVariable: string;
  readonly queue: Queue;
  hasWorkers(): Promise<boolean>;
  /** Yields the waiting and delayed jobs. Call a page's `remove()` before asking for the next. */
  pages(): AsyncIterable<Page>;
  /** Adds the job, unless its ID or deduplication ID is taken, and returns the job that has it now.
   * Concurrent calls keep their order. */
  addJob(job: MovingJob): Promise<JobJson | undefined>;
  readScheduler(key: string): Promise<MovingScheduler | undefined>;
  /** Keeps the scheduler's times, and adds no job for an immediate first run. */
  addScheduler(scheduler: MovingScheduler): Promise<void>;
  /** Whether the scheduler was stored in time to make the run at `next` on this side. */
  coversNextRun?(scheduler: MovingScheduler): Promise<boolean>;
}

export const hasHiddenValue = (json: string): boolean => /(^|":)"\[hidden\]"/.test(json);

/** Data that `--hide` has masked cannot be compared, so the other fields must decide. */
function isSameData(original: string, copy: string): boolean {
  return original === copy || hasHiddenValue(copy);
}

export function isSameJob(original: JobJson, copy: JobJson): boolean {
  const hasSameFields = original.id === copy.id && original.name === copy.name;
  // On Redis, BullMQ drops the fraction of a timestamp when it reads the job.
  const hasSameTime = Math.floor(original.timestamp) === Math.floor(copy.timestamp);
  return hasSameFields && hasSameTime && isSameData(original.data, copy.data);
}

export function templateDataOf({ template }: JobSchedulerJson): string {
  return JSON.stringify(template?.data ?? {});
}

export function isSameScheduler(original: JobSchedulerJson, copy: JobSchedulerJson): boolean {
  const fields = ["name", "pattern", "every", "tz", "endDate"] as const;
  const hasSameFields = fields.every((field) => original[field] === copy[field]);
  return hasSameFields && isSameData(templateDataOf(original), templateDataOf(copy));
}

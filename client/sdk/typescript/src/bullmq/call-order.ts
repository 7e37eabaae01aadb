// Keeps calls in the order that Redis would give them.
//
// Redis carries out a connection's calls in order, even those that nobody awaits. Here calls run
// concurrently, so that they share disk syncs, and each waits only for the earlier changes that
// could affect it.
import type { IQueueBackend, JobsOptions } from "bullmq";

/** A call starts after the earlier calls that have one of the tags in `after`. */
export interface Rule {
  after: string[];
  tags: string[];
}

export const ANY_CHANGE = "change";
/** Only `close()` waits for a trim. */
export const TRIM = "trim";
const QUEUE_CHANGE = "queue change";
const CLEANING = "cleaning";
const JOB_CHANGE = "job change";
const DEDUPLICATED_ADD = "deduplicated add";

const queueRead = (): Rule => ({ after: [ANY_CHANGE], tags: [] });
export const queueChange = (): Rule => ({ after: [ANY_CHANGE], tags: [ANY_CHANGE, QUEUE_CHANGE] });

/** Cleaning finished jobs can take seconds, and does not affect an add without a `jobId`. */
function cleaning(state: string): Rule {
  if (state !== "completed" && state !== "failed") return queueChange();
  return { after: [ANY_CHANGE], tags: [ANY_CHANGE, CLEANING] };
}

export function jobRead(id: string): Rule {
  return { after: [QUEUE_CHANGE, CLEANING, `add ${id}`, `change ${id}`], tags: [] };
}

/** Any job may hold a deduplication ID, so its changes keep their order with such adds. */
function jobChange(id: string): Rule {
  return {
    after: [...jobRead(id).after, DEDUPLICATED_ADD],
    tags: [ANY_CHANGE, JOB_CHANGE, `change ${id}`],
  };
}

function schedulerChange(key: string): Rule {
  return { after: [QUEUE_CHANGE, `scheduler ${key}`], tags: [ANY_CHANGE, `scheduler ${key}`] };
}

/** Adds are sent in order anyway, so they do not wait for each other. */
export function jobAdd({ jobId, deduplication }: JobsOptions): Rule {
  const rule: Rule = { after: [QUEUE_CHANGE], tags: [] };
  if (jobId) {
    rule.after.push(CLEANING, `change ${jobId}`);
    rule.tags.push(`add ${jobId}`);
  }
  if (deduplication) {
    rule.after.push(JOB_CHANGE);
    rule.tags.push(DEDUPLICATED_ADD);
  }
  return rule;
}

/** The rule for each method that asks muster, from the method's first argument. Adds,
 * `isFinished()` and `setQueueMeta()` apply their rules themselves. */
export const RULES = {
  pause: queueChange,
  drain: queueChange,
  promoteJobs: queueChange,
  retryFinishedJobs: queueChange,
  cleanJobsByState: cleaning,
  obliterate: queueChange,
  removeQueueMetaFields: queueChange,
  setRateLimit: queueChange,
  removeRateLimitKey: queueChange,
  remove: jobChange,
  promote: jobChange,
  retryFinishedJob: ({ id }: { id: string }) => jobChange(id),
  addJobScheduler: schedulerChange,
  removeJobScheduler: schedulerChange,
  getJobData: jobRead,
  getState: jobRead,
  getJobLogs: jobRead,
  isJobInState: queueRead,
  getRanges: queueRead,
  getCounts: queueRead,
  getMetrics: queueRead,
  getDeduplicationJobId: queueRead,
  getClientList: queueRead,
  getQueueMeta: queueRead,
  getQueueMetaField: queueRead,
  getQueueMetaFields: queueRead,
  hasQueueMetaField: queueRead,
  isMaxed: queueRead,
  getRateLimitTtl: queueRead,
  getJobScheduler: queueRead,
  getJobSchedulerData: queueRead,
  getJobSchedulersCount: queueRead,
  getJobSchedulersRange: queueRead,
} satisfies Partial<Record<keyof IQueueBackend, (subject: never) => Rule>>;

const ignore = (): void => {};

/** By queue and tag, a promise that resolves when all such calls have ended. */
type OpenCalls = Map<string, Promise<void>>;
const openByConnection = new WeakMap<object, OpenCalls>();

/** Objects that share a queue and a `connection` also share their order. */
export class CallOrder {
  readonly #open: OpenCalls;

  constructor(
    private readonly queue: string,
    connection: object,
  ) {
    this.#open = openByConnection.get(connection) ?? new Map();
    openByConnection.set(connection, this.#open);
  }

  /** Returns undefined if no call with one of the tags is under way. */
  after(tags: readonly string[]): Promise<unknown> | undefined {
    const calls = tags.map((tag) => this.#open.get(`${this.queue} ${tag}`));
    return calls.some(Boolean) ? Promise.all(calls) : undefined;
  }

  track<T>(call: Promise<T>, tags: readonly string[]): Promise<T> {
    for (const tag of tags) {
      const key = `${this.queue} ${tag}`;
      const ended = call.then(ignore, ignore);
      const earlierEnded = this.#open.get(key);
      const allEnded = earlierEnded ? earlierEnded.then(() => ended) : ended;

      this.#open.set(key, allEnded);
      void allEnded.then(() => {
        if (this.#open.get(key) === allEnded) this.#open.delete(key);
      });
    }
    return call;
  }

  run<T>({ after, tags }: Rule, start: () => Promise<T>): Promise<T> {
    const earlierCalls = this.after(after);
    const call = earlierCalls ? earlierCalls.then(start) : start();
    return this.track(call, tags);
  }
}

// A fake for unit tests: jobs stay in memory, and run when the test says so.
import type { ScheduleEntry } from "./backend.js";
import type { AnyJob } from "./handler.js";
import { state } from "./state.js";
import { Fake, RUNS_MAX } from "./testing/fake.js";
import type { FakeJob } from "./testing/job.js";

export type { FakeJob };

export interface FakeJobs extends Disposable {
  /** Every job that was submitted, in order. */
  readonly all: readonly FakeJob[];
  /** The args of the submitted jobs of this kind, as they are after JSON. */
  of(job: AnyJob): unknown[];
  /**
   * Gives each waiting job one attempt, whatever its delay, and also the jobs that these submit.
   * Returns the jobs that ran. Those that failed or snoozed wait for the next call, and so do
   * the jobs that wait for them, in an ordered group or with `after`. A step's sleep is skipped.
   * If no job can run at all, the wait with the earliest deadline times out first.
   */
  run(): Promise<FakeJob[]>;
  /** While this is true, a submit gives its job one attempt, and throws what the handler throws. */
  inline: boolean;
  /** The schedules by name, each with its `source`. They never run. */
  readonly schedules: Record<string, ScheduleEntry>;
  /** Forgets all jobs, batches and schedules. */
  clear(): void;
  /** Sends submits to muster again. `using` does this by itself. */
  restore(): void;
}

/**
 * Keeps all submits of the process in memory, until `restore()`. A job runs with the handler of
 * the definition that submitted it, unless `handlers` has one for its kind.
 */
export function fakeJobs(handlers: readonly AnyJob[] = []): FakeJobs {
  const fake = new Fake(handlers, () => jobs.inline);
  const previous = state.fake;
  const all = () => {
    fake.settleWaiters();
    return Array.from(fake.entries.values(), ({ job }) => job);
  };
  const restore = () => {
    if (state.fake === fake) state.fake = previous;
  };
  state.fake = fake;
  const jobs: FakeJobs = {
    get all() {
      return all();
    },
    of: ({ kind }) => all().flatMap((job) => (job.kind === kind ? [job.args] : [])),
    async run() {
      const ran = new Set<FakeJob>();
      const limit = fake.entries.size + RUNS_MAX;
      fake.settleWaiters();
      if (![...fake.entries.values()].some((entry) => fake.canRun(entry)))
        fake.timeOutEarliestWait();
      for (let before = -1; before !== ran.size; ) {
        before = ran.size;
        fake.settleWaiters();
        for (const entry of fake.entries.values()) {
          if (ran.has(entry.job) || !fake.canRun(entry)) continue;
          ran.add(entry.job);
          if (ran.size > limit)
            throw new Error("possible infinite loop: jobs keep submitting more jobs");
          await fake.runAttempt(entry);
        }
      }
      return [...ran];
    },
    inline: false,
    get schedules() {
      return Object.fromEntries(fake.schedules);
    },
    clear: () => fake.clear(),
    restore,
    [Symbol.dispose]: restore,
  };
  return jobs;
}

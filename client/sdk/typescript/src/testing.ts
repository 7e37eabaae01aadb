// A fake for unit tests: jobs stay in memory, and run when the test says so.
import { isDeepStrictEqual } from "node:util";
import type { Backend } from "./client.js";
import { MusterError, SubmitError } from "./errors.js";
import type { Wait } from "./http.js";
import { type Attempt, hasEnded, type JobInfo, type JobState } from "./info.js";
import type { AnyJob } from "./job.js";
import { decode, encode } from "./json.js";
import type { CheckedOptions } from "./options.js";
import { type Answer, byKind, JobRun, type Report } from "./run.js";
import { state } from "./state.js";
import { keyOf, type NewJobs, type Stored } from "./submit.js";

export interface FakeJob extends JobInfo {
  /** The options that the definition, the submit and the hooks have set. */
  options: CheckedOptions;
}

export interface FakeJobs extends Disposable {
  /** Every job that was submitted, in order. */
  readonly all: readonly FakeJob[];
  /** The args of the submitted jobs of this kind, as they are after JSON. */
  of(job: AnyJob): unknown[];
  /**
   * Gives each waiting job one attempt, whatever its delay, and also the jobs that these submit.
   * Returns the jobs that ran. Those that failed or snoozed wait for the next call, and so do
   * the ordered jobs behind them.
   */
  run(): Promise<FakeJob[]>;
  /** Sends submits to muster again. `using` does this by itself. */
  restore(): void;
}

interface Entry {
  job: FakeJob;
  definition: AnyJob;
  args: string;
  /** If it is ordered: all ordered jobs of its group. */
  line?: Entry[];
  running?: { run: JobRun; ended: Promise<void>; cancelled?: true } | undefined;
}

const MAX_ATTEMPTS = 25;
const RUNS_MAX = 10_000;
const OUTCOMES: Record<Answer[0], [Attempt["outcome"], JobState]> = {
  ok: ["completed", "completed"],
  error: ["failed", "scheduled"],
  park: ["failed", "parked"],
  snooze: ["snoozed", "scheduled"],
  hold: ["snoozed", "scheduled"],
  discard: ["cancelled", "cancelled"],
  release: ["released", "ready"],
};

function newJob(id: string, kind: string, args: string, options: CheckedOptions): FakeJob {
  const { uniqueKey = null, groupKey = uniqueKey } = options as Record<string, string | null>;
  return {
    ...{ groupKey, uniqueKey },
    ...{ id, kind, options, queue: String(options.queue ?? "default"), args: decode(args) },
    state: options.delay || options.at || options.debounce ? "scheduled" : "ready",
    ...{ result: null, error: null, progress: null, checkpoint: null, failures: 0, attempts: [] },
    ...{ createdAt: new Date().toISOString(), startedAt: null, finishedAt: null },
  };
}

/** A unique key without a group is also the job's group, with `ordered` and `skipParked`. */
function isOwnGroup({ uniqueKey, options }: FakeJob): boolean {
  return uniqueKey !== null && options.groupKey === undefined;
}

/** Whether submits with its unique key are merged into it. */
function absorbs({ state, startedAt, options }: FakeJob): boolean {
  return !hasEnded(state) && (!startedAt || options.uniqueUntil === "ended");
}

/** The job that has to run first: the entry itself, or an earlier one of its group. */
function firstOf(entry: Entry): Entry {
  const goesOn = (job: FakeJob) => job.options.skipParked || isOwnGroup(job);
  const isFirst = ({ job }: Entry) =>
    job.state === "parked" ? !goesOn(job) : !hasEnded(job.state);
  return entry.line?.find(isFirst) ?? entry;
}

function takeReport(job: FakeJob, attempt: Attempt, [type, json]: Report): void {
  if (type === "log") attempt.log = (attempt.log ?? "") + JSON.parse(json);
  if (type === "checkpoint") job.checkpoint = decode(json);
  if (type === "progress") {
    const { done = null, total = null, percent = null, text = null } = JSON.parse(json);
    job.progress = { done, total, percent: total ? (100 * done) / total : percent, text };
  }
}

function takeAnswer(job: FakeJob, attempt: Attempt, [type, json]: Answer): void {
  [attempt.outcome, job.state] = OUTCOMES[type];
  if (type === "ok") [job.result, job.error] = [decode(json), null];
  if (type === "error" || type === "park") {
    job.error = JSON.parse(json);
    Object.assign(attempt, job.error);
    if (++job.failures >= Number(job.options.maxAttempts ?? MAX_ATTEMPTS)) job.state = "parked";
  }
  job.attempts = [...job.attempts, attempt];
  if (hasEnded(job.state)) job.finishedAt = new Date().toISOString();
}

class Fake implements Backend {
  readonly entries = new Map<string, Entry>();
  readonly #byKey = new Map<string, { job: FakeJob; args: unknown }>();
  readonly #byUniqueKey = new Map<string, Entry>();
  readonly #lines = new Map<string, Entry[]>();
  readonly #handlers: Map<string, AnyJob>;

  constructor(handlers: readonly AnyJob[]) {
    this.#handlers = byKind(handlers);
  }

  async submit(jobs: NewJobs): Promise<(Stored | SubmitError)[]> {
    const { definition } = jobs;
    return jobs.args.map((args, i) => {
      const id = String(this.entries.size + 1).padStart(13, "0");
      const own = newJob(id, definition.kind, args, { ...jobs.options, ...jobs.keys?.[i] });
      const key = keyOf(jobs, i);
      const place = `${own.queue} ${key}`;
      const known = this.#byKey.get(place);
      if (known && (known.job.kind !== own.kind || !isDeepStrictEqual(known.args, own.args))) {
        const message = "the idempotency key was used with another kind or other args";
        return new SubmitError(new MusterError("key_conflict", message), false, key as string);
      }
      const job = known?.job ?? this.#add({ job: own, definition, args });
      if (key !== undefined) this.#byKey.set(place, { job, args: own.args });
      return { id: job.id, watchToken: `fake-${job.id}`, duplicate: job !== own };
    });
  }

  /** Returns the entry's job, or the one that it was merged into. */
  #add(entry: Entry): FakeJob {
    const { job } = entry;
    if (job.uniqueKey !== null) {
      const place = `${job.queue} ${job.kind} ${job.uniqueKey}`;
      const other = this.#byUniqueKey.get(place);
      if (other && absorbs(other.job)) {
        if (job.options.debounce && !other.job.startedAt)
          [other.args, other.job.args] = [entry.args, job.args];
        return other.job;
      }
      this.#byUniqueKey.set(place, entry);
    }
    if (job.options.ordered || isOwnGroup(job)) {
      const place = `${job.queue} ${job.groupKey}`;
      entry.line = this.#lines.get(place) ?? [];
      this.#lines.set(place, entry.line);
      entry.line.push(entry);
    }
    this.entries.set(job.id, entry);
    return job;
  }

  /** Waiting for a job runs it and those ahead of it, since nobody else would. */
  async get(id: string, wait?: Wait): Promise<JobInfo> {
    const entry = this.#find(id);
    for (let runs = 0; wait?.ms && !hasEnded(entry.job.state); runs++) {
      if (runs === RUNS_MAX) throw new Error(`${entry.job.kind} has run ${runs} times without end`);
      const first = firstOf(entry);
      if (first.job.state === "parked")
        throw new Error(`job ${id} waits behind job ${first.job.id} of its group, which is parked`);
      await this.attempt(first);
    }
    return { ...entry.job };
  }

  async cancel(id: string): Promise<JobInfo> {
    const { job, running } = this.#find(id);
    if (running) {
      running.cancelled = true;
      running.run.stop("cancel");
    } else if (job.state === "completed") {
      throw new MusterError("wrong_state", `job ${id} is ${job.state}`);
    } else {
      job.state = "cancelled";
    }
    return { ...job };
  }

  #find(id: string): Entry {
    const entry = this.entries.get(id);
    if (!entry) throw new MusterError("not_found", `there is no job ${id}`);
    return entry;
  }

  /** Returns when the job's current or next attempt has ended. */
  attempt(entry: Entry): Promise<void> {
    if (entry.running) return entry.running.ended;
    const { job } = entry;
    const definition = this.#handlers.get(job.kind) ?? entry.definition;
    if (!definition.handler)
      throw new Error(`${job.kind} has no handler; import the file that calls its handle()`);
    const number = job.attempts.length + 1;
    const attempt: Attempt = {
      attempt: number,
      outcome: "lost",
      code: null,
      message: null,
      log: null,
    };
    const line = {
      ...{ id: job.id, kind: job.kind, queue: job.queue, token: `${job.id}.${number}` },
      ...{ attempt: job.failures + 1, args: decode(entry.args) },
      ...(job.options as { meta?: string; traceparent?: string }),
      group_key: job.groupKey ?? undefined,
      checkpoint: decode(encode(job.checkpoint, "checkpoint")) ?? undefined,
    };
    const run = new JobRun(line, {
      congested: false,
      report: (_token, report) => takeReport(job, attempt, report),
    });
    const ended = Promise.resolve().then(async () => {
      const answer = await run.perform(definition);
      takeAnswer(job, attempt, entry.running?.cancelled ? ["discard", "true"] : answer);
      entry.running = undefined;
    });
    job.state = "running";
    job.startedAt ??= new Date().toISOString();
    entry.running = { run, ended };
    return ended;
  }
}

/**
 * Keeps all submits of the process in memory, until `restore()`. A job runs with the handler of
 * the definition that submitted it, unless `handlers` has one for its kind.
 */
export function fakeJobs(handlers: readonly AnyJob[] = []): FakeJobs {
  const fake = new Fake(handlers);
  const previous = state.fake;
  const all = () => Array.from(fake.entries.values(), ({ job }) => job);
  const restore = () => {
    if (state.fake === fake) state.fake = previous;
  };
  state.fake = fake;
  return {
    get all() {
      return all();
    },
    of: ({ kind }) => all().flatMap((job) => (job.kind === kind ? [job.args] : [])),
    async run() {
      const ran: FakeJob[] = [];
      const limit = fake.entries.size + RUNS_MAX;
      for (const entry of fake.entries.values()) {
        if (hasEnded(entry.job.state) || firstOf(entry) !== entry) continue;
        if (ran.push(entry.job) > limit) throw new Error("the jobs submit more jobs without end");
        await fake.attempt(entry);
      }
      return ran;
    },
    restore,
    [Symbol.dispose]: restore,
  };
}

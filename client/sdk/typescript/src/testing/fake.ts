// The backend that keeps jobs in memory, with the broker's rules for keys, groups and batches.
import { isDeepStrictEqual } from "node:util";
import type {
  FakeBackend,
  Filter,
  NewJobs,
  ResultPage,
  StepChange,
  StepOutcome,
  SteppingRun,
  StepRow,
  Stored,
  Wait,
} from "../backend.js";
import { parseDuration } from "../duration.js";
import { MusterError, SubmitError } from "../errors.js";
import type { AnyJob } from "../handler.js";
import { type Attempt, type BatchInfo, hasEnded, type JobInfo } from "../info.js";
import { Job } from "../job.js";
import { decode, encode } from "../json.js";
import { findExpiryRefusal } from "../options.js";
import { idempotencyKeyOf } from "../transport/submit.js";
import { indexByKind, JobRun } from "../worker/run.js";
import { FakeBatch, waiterVerdict } from "./batch.js";
import {
  acceptsDuplicates,
  applyAnswer,
  applyReport,
  type FakeJob,
  isGroupedByUniqueKey,
  maxAttempts,
  newJob,
} from "./job.js";
import { FakeSchedules } from "./schedules.js";
import { FakeSteps } from "./steps.js";

interface Entry {
  job: FakeJob;
  definition: AnyJob;
  args: string;
  /** For an ordered job: all ordered jobs of its group. */
  line?: Entry[];
  running?: { run: JobRun; ended: Promise<void>; cancelled?: true } | undefined;
  /** What the handler threw last, and the job that was submitted for `onFailure`. */
  error?: Error;
  failureEntry?: Entry;
  steps?: FakeSteps;
}

/** The job of an idempotency key, and the args and `idempotencyUntil` of the key's first submit. */
type KeyUse = { job: FakeJob; args: unknown; until: unknown };

export const RUNS_MAX = 10_000;
const SNOOZES_MAX = 100;

/** Whether the job has freed a key that was tied to it. No time passes in the fake. */
function isFree({ job: { state, options }, until }: KeyUse): boolean {
  const isOver = until === "ended" || parseDuration(options.retainFor ?? "1s", "retainFor") === 0;
  return Boolean(until) && (state === "cancelled" || (state === "completed" && isOver));
}

/** The job that has to run first: the entry itself, or an earlier one of its group. */
function firstInGroup(entry: Entry): Entry {
  const goesOn = (job: FakeJob) => job.options.skipParked || isGroupedByUniqueKey(job);
  const isFirst = ({ job }: Entry) =>
    job.state === "parked" ? !goesOn(job) : !hasEnded(job.state);
  return entry.line?.find(isFirst) ?? entry;
}

export class Fake implements FakeBackend {
  readonly entries = new Map<string, Entry>();
  readonly schedules = new FakeSchedules();
  readonly #byKey = new Map<string, KeyUse>();
  readonly #byUniqueKey = new Map<string, Entry>();
  readonly #orderedGroups = new Map<string, Entry[]>();
  readonly #batches = new Map<string, FakeBatch<FakeJob>>();
  /** The jobs that wait for batches. */
  readonly #waiters = new Set<Entry>();
  readonly #handlers: Map<string, AnyJob>;
  readonly #isInline: () => boolean;
  #inlineRuns = 0;

  constructor(handlers: readonly AnyJob[], isInline: () => boolean) {
    this.#isInline = isInline;
    this.#handlers = indexByKind(handlers);
  }

  clear(): void {
    for (const part of [this.entries, this.schedules, this.#byKey, this.#byUniqueKey]) part.clear();
    for (const part of [this.#orderedGroups, this.#batches, this.#waiters]) part.clear();
  }

  get #nextId(): string {
    return String(this.entries.size + 1).padStart(13, "0");
  }

  async submit(jobs: NewJobs): Promise<(Stored | SubmitError)[]> {
    const outcomes = this.#storeJobs(jobs);
    if (!this.#isInline()) return outcomes;
    for (const outcome of outcomes)
      if ("id" in outcome && !outcome.duplicate) await this.#runInline(this.#findEntry(outcome.id));
    return outcomes;
  }

  async #runInline(entry: Entry): Promise<void> {
    this.settleWaiters();
    if (!this.canRun(entry)) return;
    if (this.#inlineRuns === RUNS_MAX)
      throw new Error("possible infinite loop: jobs keep submitting more jobs");
    const attempt = this.runAttempt(entry);
    this.#inlineRuns++;
    await attempt;
    this.#inlineRuns--;
    if (entry.failureEntry) await this.#runInline(entry.failureEntry).catch(() => {});
    if (entry.error) throw entry.error;
  }

  #storeJobs(jobs: NewJobs): (Stored | SubmitError)[] {
    const { definition } = jobs;
    return jobs.args.map((args, i) => {
      const id = this.#nextId;
      const own = newJob(id, definition.kind, args, { ...jobs.options, ...jobs.keys?.[i] });
      const key = idempotencyKeyOf(jobs, i);
      const place = `${own.queue} ${key}`;
      const last = this.#byKey.get(place);
      if (last?.job.after) this.settleWaiters();
      const known = last && !isFree(last) ? last : undefined;
      const isSame = known?.job.kind === own.kind && isDeepStrictEqual(known.args, own.args);
      if (known && !isSame && !known.until) {
        const message =
          "the idempotency key was already used with a different kind or different args";
        return new SubmitError(new MusterError("key_conflict", message), false, key as string);
      }
      const isNeeded = known?.job.state !== "completed" || own.options.keepResult;
      if (known && own.batch && known.job.batch !== own.batch && isNeeded) {
        const message = `the idempotency key belongs to a job that is not in batch ${own.batch}`;
        return new SubmitError(new MusterError("key_conflict", message), false, key as string);
      }
      const refusal = findExpiryRefusal(jobs.options) ?? (!known && this.#findBatchRefusal(own));
      if (refusal) return new SubmitError(refusal, false, key ?? id);
      const job = known?.job ?? this.#addOrMerge({ job: own, definition, args });
      if (key !== undefined && !known)
        this.#byKey.set(place, { job, args: own.args, until: own.options.idempotencyUntil });
      const batchWatchToken = own.batch ? `fake-${own.batch}` : undefined;
      return { id: job.id, watchToken: `fake-${job.id}`, batchWatchToken, duplicate: job !== own };
    });
  }

  #findBatchRefusal({ batch, after, options }: FakeJob): MusterError | undefined {
    const own = this.#batches.get(batch ?? "");
    if (own?.sealed) this.settleWaiters();
    if (own?.hasEnded)
      return new MusterError(
        "batch_ended",
        `cannot add jobs to batch ${batch}: it has already ended`,
      );
    const least = Number(options.expect ?? 1);
    const short = after?.find((name) => (this.#batches.get(name)?.members.length ?? 0) < least);
    if (!short) return undefined;
    return new MusterError(
      "too_few_members",
      `batch ${short} has too few members (expected at least ${least})`,
    );
  }

  #getOrCreateBatch(name: string): FakeBatch<FakeJob> {
    const batch = this.#batches.get(name) ?? new FakeBatch(name);
    this.#batches.set(name, batch);
    return batch;
  }

  /** Returns the entry's job, or the one that it was merged into. */
  #addOrMerge(entry: Entry): FakeJob {
    const { job } = entry;
    if (job.uniqueKey !== null) {
      const place = `${job.queue} ${job.kind} ${job.uniqueKey}`;
      const other = this.#byUniqueKey.get(place);
      if (other && acceptsDuplicates(other.job)) {
        if (job.options.debounce && !other.job.startedAt)
          [other.args, other.job.args] = [entry.args, job.args];
        return other.job;
      }
      this.#byUniqueKey.set(place, entry);
    }
    if (job.batch) this.#getOrCreateBatch(job.batch).members.push(job);
    for (const name of job.after ?? []) this.#getOrCreateBatch(name).sealed = true;
    if (job.after) {
      job.state = "scheduled";
      this.#waiters.add(entry);
    } else {
      this.#joinOrderedGroup(entry);
    }
    this.entries.set(job.id, entry);
    return job;
  }

  #joinOrderedGroup(entry: Entry): void {
    const { job } = entry;
    if (!job.options.ordered && !isGroupedByUniqueKey(job)) return;
    const place = `${job.queue} ${job.groupKey}`;
    entry.line = this.#orderedGroups.get(place) ?? [];
    this.#orderedGroups.set(place, entry.line);
    entry.line.push(entry);
  }

  /**
   * Makes ready, or cancels, the jobs whose batches have reached their outcome. Call it before
   * reading a job's state.
   */
  settleWaiters(): void {
    for (let before = -1; before !== this.#waiters.size; ) {
      before = this.#waiters.size;
      for (const entry of this.#waiters) {
        const { job } = entry;
        const batches = (job.after ?? []).map((name) => this.#getOrCreateBatch(name).info);
        const code = waiterVerdict(job.options.runIf, batches);
        if (code === "wait") continue;
        this.#waiters.delete(entry);
        job.state = code === "go" ? "ready" : "cancelled";
        if (code === "go") this.#joinOrderedGroup(entry);
        else [job.error, job.finishedAt] = [{ code, message: null }, new Date().toISOString()];
        if (code === "batch_failed") this.#handleCancelled(entry, code);
      }
    }
  }

  canRun(entry: Entry): boolean {
    const waits = this.#waiters.has(entry) || entry.steps?.blockingStep;
    return !hasEnded(entry.job.state) && !waits && firstInGroup(entry) === entry;
  }

  /** Ends the wait with the earliest deadline, and returns its job, if there is one. */
  timeOutEarliestWait(): Entry | undefined {
    const deadline = ({ steps }: Entry) => steps?.blockingStep?.until ?? "";
    const waiting = [...this.entries.values()].filter(deadline);
    const [first] = waiting.sort((a, b) => deadline(a).localeCompare(deadline(b)));
    first?.steps?.timeOutBlockingStep();
    return first;
  }

  /**
   * Picks a job to run while a step waits. Any job may send the signal, so all run before a wait
   * times out, except those that keep snoozing.
   */
  #anyRunnableOrTimeOut(snoozes: Map<Entry, number>): Entry | undefined {
    for (const entry of this.entries.values()) {
      const hasHandler = this.#handlers.has(entry.job.kind) || entry.definition.handler;
      const polls = (snoozes.get(entry) ?? 0) >= SNOOZES_MAX;
      if (hasHandler && !polls && !entry.running && this.canRun(entry)) return entry;
    }
    return this.timeOutEarliestWait();
  }

  /**
   * Returns this job if it can run now, or else a runnable job that it waits for. The jobs that
   * wait are added to `seen`.
   */
  #runnableJobOrBlocker(entry: Entry, seen: Set<Entry>): Entry | undefined {
    if (hasEnded(entry.job.state) || seen.has(entry)) return undefined;
    if (this.canRun(entry)) return entry;
    seen.add(entry);
    if (!this.#waiters.has(entry)) return this.#runnableJobOrBlocker(firstInGroup(entry), seen);
    for (const name of entry.job.after ?? [])
      for (const { id } of this.#getOrCreateBatch(name).members) {
        const next = this.#runnableJobOrBlocker(this.#findEntry(id), seen);
        if (next) return next;
      }
    return undefined;
  }

  /** Gets a job. With `wait`, it first runs the job and those ahead of it, as nobody else would. */
  async get(id: string, wait?: Wait): Promise<JobInfo> {
    const entry = this.#findEntry(id);
    const limit = this.entries.size + RUNS_MAX;
    const snoozes = new Map<Entry, number>();
    this.settleWaiters();
    for (let runs = 0; wait?.ms && !hasEnded(entry.job.state); runs++) {
      if (runs === limit)
        throw new Error(`job ${entry.job.kind} did not finish after ${runs} runs`);
      const waiting = new Set<Entry>();
      let next = this.#runnableJobOrBlocker(entry, waiting);
      const asleep = next ? undefined : [...waiting].find(({ steps }) => steps?.blockingStep);
      if (asleep) next = this.#anyRunnableOrTimeOut(snoozes);
      if (!next && asleep)
        throw new Error(
          `job ${asleep.job.id} is waiting at step ${asleep.steps?.blockingStep?.name}, ` +
            "but the step has no timeout and no other job can signal it",
        );
      if (!next && this.#waiters.has(entry))
        throw new Error(
          `job ${id} is waiting for batch ${entry.job.after}, which is blocked by a parked job`,
        );
      if (!next)
        throw new Error(
          `job ${id} is blocked by parked job ${firstInGroup(entry).job.id} in the same group`,
        );
      await this.runAttempt(next);
      if (next.job.attempts.at(-1)?.outcome === "snoozed" && !next.steps?.blockingStep)
        snoozes.set(next, (snoozes.get(next) ?? 0) + 1);
      this.settleWaiters();
    }
    return { ...entry.job };
  }

  /** Returns a row for each job, with a 1 in the field of QueueInfo that counts it. */
  queueRows(): { queue: string; paused: boolean }[] {
    this.settleWaiters();
    return Array.from(this.entries.values(), (entry) => {
      const { queue, state } = entry.job;
      const isBehind = state === "ready" && firstInGroup(entry) !== entry;
      const isWaiter = state === "scheduled" && this.#waiters.has(entry);
      return { queue, paused: false, [isBehind || isWaiter ? "blocked" : state]: 1 };
    });
  }

  /** Returns the jobs that match, newest first. */
  list({ uniqueKey, idempotencyKey, before, ...fields }: Filter): JobInfo[] {
    this.settleWaiters();
    const hasKey = (job: FakeJob) => this.#byKey.get(`${job.queue} ${idempotencyKey}`)?.job === job;
    const jobs = Array.from(this.entries.values(), ({ job }) => job)
      .filter((job) => Object.entries(fields).every(([name, is]) => Object(job)[name] === is))
      .filter((job) => (!before || job.id < before) && (!idempotencyKey || hasKey(job)))
      .reverse()
      .map((job) => ({ ...job }));
    if (!uniqueKey) return jobs;
    return jobs.filter((job) => job.uniqueKey === uniqueKey && !hasEnded(job.state)).slice(0, 1);
  }

  async batch(name: string): Promise<BatchInfo> {
    this.settleWaiters();
    return this.#findBatch(name).info;
  }

  async results(name: string): Promise<ResultPage> {
    const kept = this.#findBatch(name).members.filter(
      (job) => job.options.keepResult && job.state === "completed",
    );
    return { results: kept.map(({ id, queue, result }) => ({ id, queue, result })), next: null };
  }

  #findBatch(name: string): FakeBatch<FakeJob> {
    const batch = this.#batches.get(name);
    if (!batch) throw new MusterError("not_found", `batch ${name} not found`);
    return batch;
  }

  async cancel(id: string): Promise<JobInfo> {
    const entry = this.#findEntry(id);
    const { job, running } = entry;
    this.#waiters.delete(entry);
    if (running) {
      running.cancelled = true;
      running.run.stop("cancel");
    } else if (job.state === "completed") {
      throw new MusterError("wrong_state", `job ${id} is ${job.state}`);
    } else {
      job.state = "cancelled";
      this.#handleCancelled(entry);
    }
    return { ...job };
  }

  async replay({ id }: SteppingRun): Promise<StepRow[]> {
    return this.#stepsOf(id).replay();
  }

  async writeStep({ id }: SteppingRun, change: StepChange): Promise<StepRow> {
    return this.#stepsOf(id).write(change);
  }

  async signal(id: string, name: string, outcome: StepOutcome): Promise<{ duplicate: boolean }> {
    return this.#stepsOf(id).signal(name, outcome);
  }

  #stepsOf(id: string): FakeSteps {
    const entry = this.#findEntry(id);
    entry.steps ??= new FakeSteps(entry.job);
    return entry.steps;
  }

  #findEntry(id: string): Entry {
    const entry = this.entries.get(id);
    if (!entry) throw new MusterError("not_found", `job ${id} not found`);
    return entry;
  }

  #handleCancelled(entry: Entry, code = "cancelled"): void {
    if (entry.job.options.handleCancelled && !entry.failureEntry)
      this.#failForGood(entry, { code, message: "" });
  }

  #failForGood(entry: Entry, error = entry.job.error): void {
    const { job, args } = entry;
    const { onFailure, discardFailed, queue, priority, traceparent } = job.options;
    if (discardFailed) job.state = "cancelled";
    if (!onFailure || onFailure === "none") return;
    const kind = String(onFailure);
    const meta = JSON.stringify({ id: job.id, ...error });
    const own = entry.definition.failureJob;
    entry.failureEntry = {
      job: newJob(this.#nextId, kind, args, { queue, priority, traceparent, meta }),
      definition: own?.kind === kind ? own : new Job(kind, {}),
      args,
    };
    this.#addOrMerge(entry.failureEntry);
  }

  /** Starts an attempt unless one is running, and resolves when that attempt has ended. */
  runAttempt(entry: Entry): Promise<void> {
    if (entry.running) return entry.running.ended;
    const { job } = entry;
    const definition = this.#handlers.get(job.kind) ?? entry.definition;
    if (!definition.handler)
      throw new Error(
        `no handler found for job kind ${job.kind}; ` +
          "import the file that calls handle() for this job",
      );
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
      ...{ attempt: job.failures + 1, max_attempts: maxAttempts(job), args: decode(entry.args) },
      ...(job.options as { meta?: string; traceparent?: string }),
      ...{ group_key: job.groupKey ?? undefined, batch: job.batch ?? undefined },
      after: job.after ?? undefined,
      checkpoint: decode(encode(job.checkpoint, "checkpoint")) ?? undefined,
    };
    const run = new JobRun(line, {
      congested: false,
      report: (_token, report) => applyReport(job, attempt, report),
    });
    const ended = Promise.resolve().then(async () => {
      const answer = await run.perform(definition, (_, error) => (entry.error = error));
      applyAnswer(job, attempt, entry.running?.cancelled ? ["discard", "true"] : answer);
      if (job.state === "parked") this.#failForGood(entry);
      else if (job.state === "cancelled")
        this.#handleCancelled(entry, entry.running?.cancelled ? "cancelled" : "discarded");
      entry.running = undefined;
    });
    job.state = "running";
    job.startedAt ??= new Date().toISOString();
    entry.running = { run, ended };
    return ended;
  }
}

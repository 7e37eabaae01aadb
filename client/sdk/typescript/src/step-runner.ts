// The steps of one run: replays those that have ended, performs others, and ends the run to wait.
import { AsyncLocalStorage } from "node:async_hooks";
import { errorCodeAndMessage } from "./bare-error.js";
import { refuseOwnOrderedGroup, submitChildrenAndCollector } from "./call.js";
import { currentBackend } from "./client.js";
import { type Duration, parseDuration } from "./duration.js";
import { findControlError, MusterError, Park, Release, Snooze, StepError } from "./errors.js";
import { TOO_OLD_CODES } from "./http.js";
import type { Job, StoredResult } from "./job.js";
import { encode, FOR_LINE } from "./json.js";
import { checkCount, type JobOptions } from "./options.js";
import type { JobRun } from "./run.js";
import { checkStepName, type StepChange, type StepRow, type Steps } from "./steps.js";

/** The work of a `run` step while it is being done. */
interface Work {
  name: string;
  /** Set if the work has begun another step, which fails it even if it catches the error. */
  misuse?: Park;
}

/** Performs a step that is still open. `row` is what earlier runs have stored. */
type Perform = (row: StepRow | undefined) => Promise<StepRow>;

const STEPS_MAX = 1000;
/** Errors that no retry can cure. */
const MISUSE_CODES = ["invalid", "too_big", "key_conflict", "too_few_members"];
const WAITING = { sleep: "sleeping", wait: "waiting for a signal", call: "waiting for its jobs" };
const currentWork = new AsyncLocalStorage<Work>();

const neverSettles = () => new Promise<never>(() => {});

/** The time until a deadline is negative when a run computes it again after the wait. */
function parseDurationNegativeAsZero(time: Duration, what: string): number {
  if (!/^-\d/.test(time)) return parseDuration(time, what);
  parseDuration(time.slice(1), what);
  return 0;
}

function misuseError(name: string, why: string): Park {
  return new Park(why.startsWith("step ") ? why : `step ${name}: ${why}`, { code: "invalid_step" });
}

/**
 * Runs `action`, and turns a refusal by the library or muster into a Park. A step's own work must
 * not run in here.
 */
async function parkIfRefused<T>(name: string, action: () => T | Promise<T>): Promise<T> {
  try {
    return await action();
  } catch (error) {
    const isMisuse = error instanceof MusterError && MISUSE_CODES.includes(error.code);
    throw isMisuse ? misuseError(name, error.message) : error;
  }
}

export class StepRunner implements Steps {
  readonly #run: JobRun;
  readonly #names = new Set<string>();
  readonly #pending = new Set<Promise<unknown>>();
  readonly #working = new Set<Work>();
  #rows: Promise<Map<string, StepRow>> | undefined;
  #newRows = 0;
  /** Whether the step that began last is a sleep, wait or call. */
  #lastWaits = false;
  #hasWorked = false;
  #closed = false;

  constructor(run: JobRun) {
    this.#run = run;
  }

  /** Lets no more steps begin, and resolves when the running ones are stored. */
  close(): Promise<unknown> {
    this.#closed = true;
    return Promise.all(this.#pending);
  }

  run<Value>(
    name: string,
    work: (step: { key: string }) => Value | PromiseLike<Value>,
    { attempts }: { attempts?: number | undefined } = {},
  ): Promise<StoredResult<Value>> {
    return this.#performStep(name, "run", async (row) => {
      if (typeof work !== "function") throw misuseError(name, "its work is not a function");
      if (attempts !== undefined) await parkIfRefused(name, () => checkCount(attempts, "attempts"));
      // Each run does at least one step, so that a job advances even if every process is drained.
      if (this.#hasWorked && this.#run.draining) throw new Release();
      return this.#runAndStoreWork(name, work, (attempts ?? Infinity) - (row?.tries ?? 0));
    });
  }

  async sleep(name: string, time: Duration): Promise<void> {
    await this.#sleepOrWaitStep(name, "sleep", () => parseDurationNegativeAsZero(time, "the time"));
  }

  wait<Value>(
    name: string,
    { timeout }: { timeout?: Duration | undefined } = {},
  ): Promise<Value | undefined> {
    const toMs = () =>
      timeout === undefined ? undefined : parseDurationNegativeAsZero(timeout, "timeout");
    return this.#sleepOrWaitStep(name, "wait", toMs);
  }

  /** The time is parsed within the step, so that a wrong one parks the job. */
  #sleepOrWaitStep<Value>(name: string, type: "sleep" | "wait", toMs: () => number | undefined) {
    const open = () => this.#writeOpenRow(name, type, toMs());
    return this.#performStep<Value>(name, type, () => parkIfRefused(name, open));
  }

  async call<Args, Result, Input>(
    name: string,
    job: Job<Args, Result, Input>,
    args: Input,
    options?: JobOptions<Input>,
  ): Promise<StoredResult<Result>> {
    return (await this.callMany(name, job, [args], options))[0] as StoredResult<Result>;
  }

  callMany<Args, Result, Input>(
    name: string,
    job: Job<Args, Result, Input>,
    args: Iterable<Input>,
    options: JobOptions<Input> = {},
  ): Promise<StoredResult<Result>[]> {
    return this.#performStep(name, "call", (stored) =>
      parkIfRefused(name, async () => {
        const children = { job, args: [...args], options };
        if (!stored && !children.args.length)
          return this.#writeRow({ name, type: "call", state: "done", result: "[]" });
        await refuseOwnOrderedGroup(this.#run, children);
        const row = await this.#writeOpenRow(name, "call");
        if (row.state === "open") await submitChildrenAndCollector(this.#run, row, children);
        return row;
      }),
    );
  }

  async #performStep<Value>(name: string, type: StepRow["type"], perform: Perform): Promise<Value> {
    const outer = currentWork.getStore();
    if (outer && this.#working.has(outer)) {
      outer.misuse = misuseError(name, `it is inside of step ${outer.name}; move it out`);
      throw outer.misuse;
    }
    if (this.#closed || this.#run.ended) return this.#skipLateStep(name);
    const outcome = this.#replayOrPerform(name, type, perform).catch((error) =>
      this.#run.end(error),
    );
    this.#pending.add(outcome);
    const row = await outcome;
    this.#pending.delete(outcome);
    if (!row) return neverSettles();
    if (row.state === "failed") throw new StepError(name, row.error);
    return (row.state === "timeout" ? undefined : row.result) as Value;
  }

  #skipLateStep(name: string): Promise<never> {
    const advice = "await all other work before a sleep, wait or call, and before returning";
    if (this.#lastWaits || this.#run.ended)
      console.warn(`muster: step ${name} of job ${this.#run.id} came after its run; ${advice}`);
    return neverSettles();
  }

  /** Returns the row of a step that has ended, or throws what ends the run. */
  async #replayOrPerform(name: string, type: StepRow["type"], perform: Perform): Promise<StepRow> {
    this.#checkAndRegisterStep(name, type);
    this.#rows ??= this.#loadRows();
    const rows = await this.#rows;
    const stored = rows.get(name);
    const isSkipped = type === "sleep" && stored?.type === "wait" && stored.state !== "open";
    if (stored && stored.type !== type && !isSkipped)
      throw misuseError(name, `it was stored as a ${stored.type}, and is now a ${type}; rename it`);
    if (stored && stored.state !== "open") return stored;
    if (!stored) {
      this.#newRows++;
      if (rows.size + this.#newRows > STEPS_MAX)
        throw misuseError(name, `a job can have ${STEPS_MAX} steps; go on in another job`);
    }
    await parkIfRefused(name, () => checkStepName(name));
    this.#run.throwIfStopped();
    const row = await perform(stored);
    const waits = row.state === "open" && type !== "run";
    this.#run.appendToLog(`step ${name}: ${waits ? WAITING[type] : row.state}\n`);
    if (waits) throw new Snooze(`${row.left_ms}ms`);
    return row;
  }

  #checkAndRegisterStep(name: string, type: StepRow["type"]): void {
    if (this.#pending.size && (type !== "run" || this.#lastWaits))
      throw misuseError(name, "it overlaps another step, but a sleep, wait or call must run alone");
    if (this.#names.has(name))
      throw misuseError(name, "the name is used twice; in a loop, put a number into it");
    this.#names.add(name);
    this.#lastWaits = type !== "run";
  }

  /**
   * Does a step's work, and returns the row if it is closed. Otherwise it throws the work's error.
   */
  async #runAndStoreWork(
    name: string,
    action: (step: { key: string }) => unknown,
    triesLeft: number,
  ): Promise<StepRow> {
    const work: Work = { name };
    const began = performance.now();
    const write = (change: () => Omit<StepChange, "name" | "type">) => {
      const took_ms = Math.round(performance.now() - began);
      return parkIfRefused(name, () => this.#writeRow({ name, type: "run", took_ms, ...change() }));
    };
    let value: unknown;
    this.#working.add(work);
    try {
      value = await currentWork.run(work, action, { key: `${this.#run.id}/${name}` });
      if (work.misuse) throw work.misuse;
      this.#run.throwIfStoppedAndSignalRead();
    } catch (thrown) {
      const error = work.misuse ?? thrown;
      const control = findControlError(error);
      const isTry = control ? control instanceof Park && !work.misuse : !this.#run.stopped;
      if (!isTry) throw error;
      // With `attempts`, the handler deals with a failure for good, which a Park is, too.
      const state = triesLeft <= 1 || (control && triesLeft < Infinity) ? "failed" : "open";
      const row = await write(() => ({ state, error: errorCodeAndMessage(error) }));
      if (row.state !== "open") return row;
      this.#run.appendToLog(`step ${name}: failed in try ${row.tries}\n`);
      throw error;
    } finally {
      this.#working.delete(work);
      this.#hasWorked = true;
    }
    return write(() => ({ state: "done", result: encode(value ?? null, "result", FOR_LINE) }));
  }

  /** Stores a step as open. Each waiting run must, since a signal ends only the snooze after it. */
  #writeOpenRow(name: string, type: StepRow["type"], timeout_ms?: number): Promise<StepRow> {
    return this.#writeRow({ name, type, state: "open", timeout_ms });
  }

  #writeRow(change: StepChange): Promise<StepRow> {
    return currentBackend().writeStep(this.#run, change).catch(this.#stopIfOutdated);
  }

  async #loadRows(): Promise<Map<string, StepRow>> {
    try {
      return new Map((await currentBackend().replay(this.#run)).map((row) => [row.name, row]));
    } catch (error) {
      const { code, message } = error as MusterError;
      if (code !== "not_found" && !TOO_OLD_CODES.includes(code)) return this.#stopIfOutdated(error);
      const advice = "if muster web or the broker is too old for steps, upgrade it";
      throw new MusterError(code, `the job's steps cannot be read: ${message}; ${advice}`);
    }
  }

  readonly #stopIfOutdated = (error: unknown): never => {
    // This run no longer counts, so its end is no failure for an error tracker.
    if ((error as MusterError).code === "wrong_state" && !this.#run.stopped)
      this.#run.stop("abandon");
    throw error;
  };
}

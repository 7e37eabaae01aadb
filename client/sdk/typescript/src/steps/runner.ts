// The steps of one run: replays those that have ended, performs others, and ends the run to wait.
import { AsyncLocalStorage } from "node:async_hooks";
import { types } from "node:util";
import type { StepChange, StepRow } from "../backend.js";
import { errorCodeAndMessage } from "../bare-error.js";
import { currentBackend } from "../client.js";
import { parseDuration } from "../duration.js";
import { findControlError, MusterError, Park, Release, Snooze, StepError } from "../errors.js";
import type { AnyJob, StoredResult } from "../handler.js";
import type { Duration } from "../info.js";
import { encode, FOR_LINE } from "../json.js";
import { checkCount, checkStepName, type JobOptions } from "../options.js";
import type { CallOptions, IfFailed, RunOptions, Steps, Work } from "./api.js";
import * as calls from "./calls.js";
import type { StepHost } from "./host.js";
import { KEYS_ROW, letBranchesRun, StepOrder } from "./order.js";
import { checkSignals, MARKS, nextTry } from "./rows.js";
import { unstoredValue } from "./values.js";

/** The work of a `run` step while it is being done. */
interface RunningWork {
  name: string;
  /** Set if the work has begun another step, which fails it even if it catches the error. */
  misuse?: Park;
}

/** Performs a step that is still open. `row` is what earlier runs have stored. */
type Perform = (row: StepRow | undefined) => Promise<StepRow>;
type AnyCallOptions = CallOptions<never, IfFailed>;
type WaitOptions = Parameters<Steps["wait"]>[1];

const STEPS_MAX = 1000;
/** Errors that no retry can cure. */
const MISUSE_CODES = ["invalid", "too_big", "key_conflict", "too_few_members"];
const WAITING = { sleep: "sleeping", wait: "waiting for a signal", call: "waiting for child jobs" };
const currentWork = new AsyncLocalStorage<RunningWork>();

const neverSettles = () => new Promise<never>(() => {});

/** The time until a deadline is negative when a run computes it again after the wait. */
function msUntil(time: Duration | Date | undefined, what: string): number {
  if (types.isDate(time) && !Number.isNaN(+time)) return Math.max(0, +time - Date.now());
  if (typeof time !== "string" || !/^-\d/.test(time)) return parseDuration(time, what);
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

/** Returns the error as it is stored, with a code that cannot be taken for a mark. */
function storedError(error: unknown): StepChange["error"] {
  const { code, message } = errorCodeAndMessage(error);
  return { code: Object.values(MARKS).includes(code) ? `_${code}` : code, message };
}

export class StepRunner implements Steps {
  readonly #run: StepHost;
  readonly #names = new Set<string>();
  readonly #pending = new Set<Promise<unknown>>();
  readonly #working = new Set<RunningWork>();
  /** For each failed step whose StepError is held back: the function that lets it go. */
  readonly #heldErrors = new Map<string, () => void>();
  readonly #order = new StepOrder(
    () => this.#closed,
    (text) => this.#run.appendToLog(text),
  );
  #rows: Promise<Map<string, StepRow>> | undefined;
  #newRows = 0;
  /** Whether the step that began last is a sleep, wait or call. */
  #lastWaits = false;
  #hasWorked = false;
  #closed = false;

  constructor(run: StepHost) {
    this.#run = run;
  }

  /** Lets no more steps begin, and resolves when the running ones are stored. */
  close(): Promise<unknown> {
    this.#closed = true;
    return Promise.all(this.#pending).then(() => this.#order.awaitQuiet());
  }

  async run<Value>(name: string, work: Work<Value>, { attempts }: RunOptions = {}) {
    const { result } = await this.#performStep(name, "run", async (row) => {
      if (row?.error?.code === MARKS.givenUp)
        throw misuseError(
          name,
          `an earlier run abandoned this step after an error (${row.error.message})`,
        );
      if (typeof work !== "function") throw misuseError(name, "the step body must be a function");
      if (attempts !== undefined) await parkIfRefused(name, () => checkCount(attempts, "attempts"));
      // Each run does at least one step, so that a job advances even if every process is drained.
      if (this.#hasWorked && this.#run.draining) throw new Release();
      const triesLeft = (attempts ?? Infinity) - nextTry(row) + 1;
      // With this mark, the broker counts the try if the work hangs or its process dies.
      const error = { code: triesLeft > 1 ? MARKS.trying : MARKS.lastTry, message: "" };
      if (attempts !== undefined) await this.#writeRow({ name, type: "run", state: "open", error });
      return this.#runAndStoreWork(name, work, triesLeft);
    });
    return result as StoredResult<Value>;
  }

  async sleep(name: string, time: Duration | Date): Promise<void> {
    await this.#performStep(name, "sleep", () => this.#writeOpenRow(name, "sleep", time));
  }

  async wait<Value>(name: string, { timeout, signal }: WaitOptions = {}) {
    const signals = signal == null ? undefined : [signal];
    return (await this.#wait<Value, string>(name, timeout, signals))?.value;
  }

  waitAny<Value, Signal>(name: string, signals: readonly string[], options?: WaitOptions) {
    return this.#wait<Value, Signal>(name, options?.timeout, signals ?? []);
  }

  async #wait<Value, Signal>(name: string, timeout?: Duration, signals?: readonly string[]) {
    // A signal has the row of its name, which must stay free after this wait's timeout.
    const rowName = Array.isArray(signals) && signals.includes(name) ? `${name} (wait)` : name;
    const open = () => this.#writeOpenRow(rowName, "wait", timeout, signals);
    const row = await this.#performStep(rowName, "wait", open);
    if (row.state === "timeout") return undefined;
    return { signal: (row.signals?.[0] ?? name) as Signal, value: row.result as Value };
  }

  async call<Result>(name: string, job: AnyJob, args: unknown, options?: AnyCallOptions) {
    return (await this.callMany<[Result]>(name, job, [args], options))[0];
  }

  callMany<Results>(name: string, job: AnyJob, args: Iterable<unknown>, options?: AnyCallOptions) {
    return this.#call<Results>(name, options, (shared) => [calls.childrenOf(job, args, shared)]);
  }

  callAll<Results>(name: string, children: readonly unknown[], options?: AnyCallOptions) {
    const list = children as [AnyJob, unknown, JobOptions?][];
    return this.#call<Results>(name, options, (shared) =>
      list.map(([job, args, own]) => calls.childrenOf(job, [args], shared, own)),
    );
  }

  async #call<Results>(
    name: string,
    { timeout, ifFailed = "wait", ...options }: AnyCallOptions = {},
    listChildren: (options: JobOptions<never>) => calls.Children[],
  ): Promise<Results> {
    const submit: Perform = async (stored) => {
      if (!["wait", "throw", "return"].includes(ifFailed))
        throw misuseError(name, `ifFailed must be "wait", "throw" or "return", got "${ifFailed}"`);
      // Nobody may retry a child after the caller has compensated for its failure.
      if (ifFailed !== "wait") options.discardFailed ??= true;
      const groups = listChildren(options);
      if (!stored && !groups[0]?.args.length)
        return this.#writeRow({ name, type: "call", state: "done", result: "[]" });
      return calls.retryThroughOutage(this.#run, async () => {
        for (const group of groups) await calls.refuseOwnOrderedGroup(this.#run, group);
        const row = await this.#writeOpenRow(name, "call", timeout);
        if (row.state === "open")
          await calls.submitChildrenAndCollector(this.#run, row, groups, ifFailed);
        return row;
      });
    };
    const row = await this.#performStep(name, "call", (r) => parkIfRefused(name, () => submit(r)));
    return (ifFailed === "return" ? calls.withStepErrors(row) : row.result) as Results;
  }

  async #performStep(name: string, type: StepRow["type"], perform: Perform): Promise<StepRow> {
    const outer = currentWork.getStore();
    if (outer && this.#working.has(outer)) {
      outer.misuse = misuseError(
        name,
        `steps cannot be nested; move this step out of step ${outer.name}`,
      );
      throw outer.misuse;
    }
    if (this.#closed || this.#run.ended) return this.#skipLateStep(name);
    const outcome = this.#replayOrPerform(name, type, perform)
      .then((row) => calls.failIfCallTimedOut(this.#run, row))
      .catch(this.#run.end);
    this.#pending.add(outcome);
    const row = await outcome;
    this.#pending.delete(outcome);
    if (!row) return neverSettles();
    await this.#order.takeTurn(name, this.#pending.size > 0);
    if (row.state !== "failed") return row;
    if (type === "run" && row.error?.code === MARKS.unstored)
      return { ...row, result: unstoredValue(name, row.error.message) };
    await new Promise<void>((release) => {
      if (this.#heldErrors.set(name, release).size === 1) void this.#releaseHeldErrors();
    });
    throw new StepError(name, row.error);
  }

  /**
   * Lets each StepError go when no step runs, so that no compensation overtakes a step. They go in
   * the order of their names, which does not depend on timing.
   */
  async #releaseHeldErrors(): Promise<void> {
    while (this.#heldErrors.size && !this.#closed) {
      await Promise.all(this.#pending);
      await this.#order.awaitQuiet();
      await letBranchesRun(); // they may begin a step
      if (this.#pending.size || this.#order.isBusy || this.#closed) continue;
      const [first = ""] = [...this.#heldErrors.keys()].sort();
      this.#heldErrors.get(first)?.();
      this.#heldErrors.delete(first);
    }
  }

  #skipLateStep(name: string): Promise<never> {
    const advice = "await all concurrent work before the handler waits or returns";
    if (this.#lastWaits || this.#run.ended)
      console.warn(
        `muster: step ${name} of job ${this.#run.id} was skipped ` +
          `because the run had already ended; ${advice}`,
      );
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
      throw misuseError(
        name,
        `the step type changed from ${stored.type} to ${type}; rename the step`,
      );
    if (stored && stored.state !== "open") return stored;
    if (!stored) {
      this.#newRows++;
      if (rows.size + this.#newRows > STEPS_MAX)
        throw misuseError(
          name,
          `a job can have at most ${STEPS_MAX} steps; split the work across several jobs`,
        );
    }
    await parkIfRefused(name, () => checkStepName(name));
    this.#run.throwIfStopped();
    const row = await perform(stored);
    const waits = row.state === "open" && type !== "run";
    let end: string = row.state;
    if (row.error?.code === MARKS.unstored)
      end = `done, but the return value was not stored: ${row.error.message}`;
    this.#run.appendToLog(`step ${name}: ${waits ? WAITING[type] : end}\n`);
    if (waits) throw new Snooze(`${row.left_ms}ms`);
    return row;
  }

  #checkAndRegisterStep(name: string, type: StepRow["type"]): void {
    if (this.#pending.size && (type !== "run" || this.#lastWaits))
      throw misuseError(
        name,
        "cannot run concurrently with another step; " +
          "sleep, wait and call steps must run on their own",
      );
    if (this.#names.has(name))
      throw misuseError(name, "duplicate step name; in a loop, include the index in the name");
    this.#names.add(name);
    this.#lastWaits = type !== "run";
  }

  /**
   * Does a step's work, and returns the row if it is closed. Otherwise it throws the work's error.
   */
  async #runAndStoreWork(name: string, action: Work<unknown>, triesLeft: number): Promise<StepRow> {
    const work: RunningWork = { name };
    const keys = (await this.#rows)?.get(KEYS_ROW);
    const key = `${this.#run.id}${keys?.type === "run" ? `.${keys.result}` : ""}/${name}`;
    const began = performance.now();
    const write = (change: Omit<StepChange, "name" | "type">) => {
      const took_ms = Math.floor(performance.now() - began);
      return this.#writeRow({ name, type: "run", took_ms, ...change });
    };
    let value: unknown;
    this.#working.add(work);
    try {
      value = await currentWork.run(work, action, { key });
      if (work.misuse) throw work.misuse;
      this.#run.throwIfStoppedAndSignalRead();
    } catch (thrown) {
      const error = work.misuse ?? thrown;
      const control = findControlError(error);
      const isTry = control ? control instanceof Park && !work.misuse : !this.#run.stopped;
      if (!isTry) throw error;
      // With `attempts`, the handler deals with a failure for good, which a Park is, too.
      const state = triesLeft <= 1 || (control && triesLeft < Infinity) ? "failed" : "open";
      const row = await write({ state, error: storedError(error) });
      if (row.state !== "open") return row;
      this.#run.appendToLog(`step ${name}: failed on try ${row.tries}\n`);
      throw error;
    } finally {
      this.#working.delete(work);
      this.#hasWorked = true;
    }
    let result: string | undefined;
    try {
      result = encode(value ?? null, "result", { ...FOR_LINE, lenient: true });
      return await write({ state: "done", result });
    } catch (error) {
      if (result && !(error instanceof Park)) throw error; // muster has not refused the value
      const { message } = errorCodeAndMessage(error);
      return write({ state: "failed", error: { code: MARKS.unstored, message } });
    }
  }

  /** Stores a step as open. Each waiting run must, since a signal ends only the snooze after it. */
  #writeOpenRow(
    name: string,
    type: StepRow["type"],
    time?: Duration | Date,
    signals?: readonly string[],
  ): Promise<StepRow> {
    return parkIfRefused(name, () => {
      if (signals !== undefined) checkSignals(signals);
      const what = type === "sleep" ? "the duration" : "timeout";
      const timeout_ms = type !== "sleep" && time === undefined ? undefined : msUntil(time, what);
      return this.#writeRow({ name, type, state: "open", timeout_ms, signals });
    });
  }

  #writeRow(change: StepChange): Promise<StepRow> {
    const write = () => currentBackend().writeStep(this.#run, change).catch(this.#stopIfOutdated);
    return this.#order.trackWrite(parkIfRefused(change.name, write));
  }

  async #loadRows(): Promise<Map<string, StepRow>> {
    const rows = await currentBackend().replay(this.#run).catch(this.#stopIfOutdated);
    this.#order.load(rows);
    return new Map(rows.map((row) => [row.name, row]));
  }

  readonly #stopIfOutdated = (error: unknown): never => {
    // This run no longer counts, so its end is no failure for an error tracker.
    if ((error as MusterError).code === "wrong_state" && !this.#run.stopped)
      this.#run.stop("abandon");
    throw error;
  };
}

// Runs one attempt of a job, for the worker and for the fake.
import { AsyncResource } from "node:async_hooks";
import { format } from "node:util";
import {
  copyWithBareErrors,
  errorCodeAndMessage,
  isError,
  TEXT_MAX,
  toBareError,
} from "../bare-error.js";
import { parseDuration } from "../duration.js";
import {
  findControlError,
  Hold,
  invalidError,
  isFailure,
  MusterError,
  Park,
  Release,
  Snooze,
} from "../errors.js";
import type { AnyJob, ProgressReport, Run } from "../handler.js";
import { type Hooks, runInsideHooks } from "../hooks.js";
import { encode, FOR_LINE } from "../json.js";
import { formatNotStoredNote } from "../result.js";
import { type Schema, validate } from "../schema.js";
import { state } from "../state.js";
import type { Steps } from "../steps/api.js";
import { collector } from "../steps/calls.js";
import type { StepHost } from "../steps/host.js";
import { StepRunner } from "../steps/runner.js";
import { formatSummary } from "./summary.js";

/** A job as the worker hands it out. */
export interface JobLine {
  id: string;
  kind: string;
  queue: string;
  attempt: number;
  max_attempts?: number;
  token: string;
  args: unknown;
  group_key?: string | undefined;
  batch?: string | undefined;
  after?: string[] | undefined;
  meta?: string | undefined;
  traceparent?: string | undefined;
  schedule?: string;
  nominal_time?: string;
  checkpoint?: unknown;
  /** The offset of the job's cell in the start marks, if the worker may withdraw the job. */
  mark_at?: number;
}

/** The key of a line to the worker, and its value as JSON. */
export type Report = [type: "progress" | "checkpoint" | "log", json: string];
export type Answer = [
  type: "ok" | "error" | "park" | "snooze" | "hold" | "discard" | "release",
  json: string,
  scope?: "kind" | "queue",
];

export interface Reporter {
  /** Whether reports are being written faster than the worker reads them. */
  readonly congested: boolean;
  /** Whether the process gets no more jobs, and ends after the last one. */
  readonly draining?: boolean;
  report(token: string, report: Report): void;
}

const REPORT_INTERVAL_MS = 100;
const STOP_MESSAGES: Record<string, string> = {
  timeout: "the job has reached its time limit",
  cancel: "the job was cancelled",
  abandon: "the job is now running elsewhere",
  drain: "the worker is stopping",
};

/** Database drivers count in BigInts or strings. */
const toNumberIfSet = (count: unknown) => (count == null ? undefined : Number(count));

function errorAnswer(type: "error" | "park", error: unknown): Answer {
  return [type, JSON.stringify(errorCodeAndMessage(error))];
}

/**
 * Validates the args. A mismatch is retried, not parked: in a rolling deploy, newer code may accept
 * it.
 */
async function validateArgs(schema: Schema, args: unknown): Promise<unknown> {
  try {
    return await validate(schema, args, "args");
  } catch (error) {
    if (error instanceof MusterError) throw new MusterError("invalid_args", error.message);
    throw error; // the schema itself has failed, as when it asks a database
  }
}

function answerForHold({ delay, scope }: Hold): Answer {
  const json = `"${parseDuration(delay, "the Hold delay")}ms"`;
  if (scope === "group") return ["hold", json];
  if (scope === "kind" || scope === "queue") return ["hold", json, scope];
  throw invalidError(`the Hold scope must be "group", "kind" or "queue", got "${scope}"`);
}

function answerForSnooze({ delay }: Snooze): Answer {
  if (delay === undefined) return ["snooze", "true"];
  return ["snooze", `"${parseDuration(delay, "the Snooze delay")}ms"`];
}

export class JobRun implements Run, StepHost {
  readonly id: string;
  readonly kind: string;
  readonly queue: string;
  readonly groupKey: string | undefined;
  readonly batch: string | undefined;
  readonly after: readonly string[];
  readonly attempt: number;
  readonly lastAttempt: boolean;
  readonly token: string;
  readonly meta: string | undefined;
  readonly traceparent: string | undefined;
  readonly schedule: string | undefined;
  readonly nominalTime: Date | undefined;
  readonly checkpoint: unknown;
  ended = false;

  readonly #args: unknown;
  readonly #reporter: Reporter;
  #controller: AbortController | undefined;
  #signalWasRead = false;
  #stopped: string | undefined;
  #interrupted = false;
  #unhandled: { error: unknown } | undefined;
  #steps: StepRunner | undefined;
  /** These two settle the promise of #validateAndCallHandler(). */
  #resolve: ((result: unknown) => void) | undefined;
  #reject: ((error: unknown) => void) | undefined;
  /** The first error, and what AsyncLocalStorage had then, such as an error tracker's scope. */
  #thrown: { error: unknown; scope: AsyncResource } | undefined;
  /** What the hooks had put into AsyncLocalStorage when the handler was called. */
  #handlerScope: AsyncResource | undefined;
  #failure: Error | undefined;
  #heldLog = "";
  #heldCheckpoint = "";
  #heldProgress: object | undefined;
  #nextProgressAt = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(line: JobLine, reporter: Reporter) {
    this.id = line.id;
    this.kind = line.kind;
    this.queue = line.queue;
    this.groupKey = line.group_key;
    this.batch = line.batch;
    this.after = line.after ?? [];
    this.attempt = line.attempt;
    this.lastAttempt = line.attempt >= (line.max_attempts ?? Infinity);
    this.token = line.token;
    this.meta = line.meta;
    this.traceparent = line.traceparent;
    this.schedule = line.schedule;
    this.nominalTime = line.nominal_time ? new Date(line.nominal_time) : undefined;
    this.checkpoint = line.checkpoint;
    this.#args = line.args;
    this.#reporter = reporter;
  }

  /** The signal is made on first use, because it costs more than all the rest of an empty job. */
  get signal(): AbortSignal {
    this.#signalWasRead = true;
    this.#controller ??= new AbortController();
    return this.#controller.signal;
  }

  /** The steps are made on first use, so that a job without steps does not pay for them. */
  get step(): Steps {
    if (!this.#reject) throw invalidError("steps can only be used in a handler, not in a hook");
    this.#steps ??= new StepRunner(this);
    return this.#steps;
  }

  get stopped(): boolean {
    return this.#stopped !== undefined;
  }

  get draining(): boolean {
    return this.#reporter.draining === true;
  }

  readonly log = (...values: unknown[]): void =>
    this.appendToLog(`${format(...values.map((value) => copyWithBareErrors(value)))}\n`);

  readonly saveCheckpoint = (value: unknown): void => {
    if (value == null)
      throw invalidError(
        `checkpoint must not be ${value}; pass a value that records the job's progress`,
      );
    this.#heldCheckpoint = encode(value, "checkpoint", FOR_LINE);
    this.#flushReports();
  };

  /** May be called for every row: of reports in quick succession, only the last is sent. */
  readonly progress = (report: ProgressReport): void => {
    if (typeof report !== "object" || !report)
      throw invalidError("progress() expects { done, total, text } or { percent, text }");
    const { done, total, percent, text } = report as Record<string, unknown>;
    this.#heldProgress = {
      done: toNumberIfSet(done),
      total: toNumberIfSet(total),
      percent: toNumberIfSet(percent),
      text: text == null ? undefined : String(text).slice(0, TEXT_MAX),
    };
    this.#flushReports();
  };

  /** Appends text to the job's log. If output piles up, only its end is kept. */
  appendToLog(text: string): void {
    this.#heldLog += text;
    if (this.#heldLog.length > 2 * TEXT_MAX) this.#heldLog = this.#heldLog.slice(-TEXT_MAX);
    this.#flushReports();
  }

  /** Sends the reports that may go now, or `all` of them, and sets a timer for the rest. */
  #flushReports(all = false): void {
    if (this.ended) return;
    if (all || !this.#reporter.congested) {
      if (this.#heldCheckpoint) this.#report("checkpoint", this.#heldCheckpoint);
      if (this.#heldLog) this.#report("log", JSON.stringify(this.#heldLog.slice(-TEXT_MAX)));
      this.#heldLog = this.#heldCheckpoint = "";
      if (this.#heldProgress && (all || performance.now() >= this.#nextProgressAt)) {
        this.#report("progress", JSON.stringify(this.#heldProgress));
        this.#heldProgress = undefined;
        this.#nextProgressAt = performance.now() + REPORT_INTERVAL_MS;
      }
    }
    if (this.#timer || !(this.#heldCheckpoint || this.#heldLog || this.#heldProgress)) return;
    this.#timer = setTimeout(() => {
      this.#timer = undefined;
      this.#flushReports();
    }, REPORT_INTERVAL_MS);
  }

  #report(...report: Report): void {
    this.#reporter.report(this.token, report);
  }

  /** Aborts the signal with an AbortError whose `code` is the worker's reason for the stop. */
  stop(code: string): Error {
    this.#stopped = code;
    const error = new Error(STOP_MESSAGES[code] ?? `the job was stopped: ${code}`);
    this.#abort(Object.assign(error, { name: "AbortError", code }));
    return error;
  }

  /**
   * Reports the hang, since the process is about to be killed. JavaScript cannot throw into an
   * `await`, so the handler goes on, and its hooks must keep waiting for it.
   */
  interrupt(code: string, onFailure: Hooks["failure"]): void {
    if (this.stopped)
      this.log(
        "the job did not stop when requested; pass its `signal` to any operations that it awaits",
      );
    this.#interrupted = true;
    const error = this.stop(code);
    if (code === "timeout") this.#callFailureHooks(error, onFailure, this.#handlerScope);
  }

  /** Fails the attempt because of an unhandled rejection of one of the job's promises. */
  failOnUnhandledRejection(error: unknown): void {
    this.#unhandled ??= { error };
    this.#abort(error);
  }

  #abort(reason: unknown): void {
    this.#controller ??= new AbortController();
    this.#controller.abort(reason);
  }

  /** Unlike `signal.throwIfAborted()`, this does not count as a use of the signal. */
  throwIfStopped(): void {
    this.#controller?.signal.throwIfAborted();
  }

  /**
   * Throws if the run was stopped and the handler has read the signal. Such a handler may have
   * returned early from `while (!signal.aborted)`, with its work half done.
   */
  throwIfStoppedAndSignalRead(): void {
    if (this.#signalWasRead) this.throwIfStopped();
  }

  /**
   * Runs the attempt and returns its answer, without ever rejecting. `onFailure` is called after
   * the `failure` hooks.
   */
  async perform(job: AnyJob | undefined, onFailure?: Hooks["failure"]): Promise<Answer> {
    let answer: Answer;
    try {
      const call = () => this.#validateAndCallHandler(job);
      const result = await (job === collector ? call() : runInsideHooks("run", this, call));
      if (this.#unhandled) throw this.#unhandled.error;
      if (this.#interrupted && this.#thrown) throw this.#thrown.error; // a hook has swallowed it
      answer = this.#answerForResult(result);
    } catch (error) {
      answer = this.#answerForError(this.#unhandled ? this.#unhandled.error : error);
    }
    this.#flushReports(true);
    clearTimeout(this.#timer);
    this.ended = true;
    if (this.#failure) this.#callFailureHooks(this.#failure, onFailure);
    return answer;
  }

  #callFailureHooks(error: Error, onFailure: Hooks["failure"], scope = this.#thrown?.scope): void {
    scope ??= new AsyncResource("muster.failure");
    for (const hooks of [...(state.config.hooks ?? []), { failure: onFailure }])
      scope
        .runInAsyncScope(async () => hooks.failure?.(this, error))
        .catch((second) =>
          process.emitWarning(`a failure hook threw ${toBareError(second).stack}`),
        );
  }

  /**
   * Calls the handler. This is no async function, since a step may end the run before it returns.
   */
  #validateAndCallHandler(job: AnyJob | undefined): Promise<unknown> {
    return new Promise((resolve, reject) => {
      if (!job?.handler)
        throw invalidError(`this process has no handler for job kind ${this.kind}`);
      this.#resolve = resolve;
      this.#reject = reject;
      this.#steps = this.#thrown = undefined; // a hook may call the handler again
      if (state.config.hooks?.length) this.#handlerScope = new AsyncResource("muster.failure");
      if (this.#interrupted) this.end(this.#controller?.signal.reason);
      else if (!job.schema) this.#invokeHandler(job, this.#args);
      else
        validateArgs(job.schema, this.#args).then(
          (args) => this.#invokeHandler(job, args),
          this.end,
        );
    });
  }

  #invokeHandler(job: AnyJob, args: unknown): void {
    try {
      Promise.resolve(job.handler?.(args as never, this)).then(this.#finish, this.end);
    } catch (error) {
      this.end(error);
    }
  }

  /** Ends the run as if the handler had thrown this. The first error counts. */
  readonly end = (error: unknown): void => {
    this.#thrown ??= { error, scope: new AsyncResource("muster.failure") };
    this.#finish();
  };

  /** Settles the handler's promise, after the running steps have finished and are stored. */
  readonly #finish = (result?: unknown): void => {
    if (this.#steps) void this.#steps.close().then(() => this.#settleHandlerPromise(result));
    else this.#settleHandlerPromise(result);
  };

  #settleHandlerPromise(result: unknown): void {
    if (this.#thrown) {
      this.#reject?.(this.#thrown.error);
      return;
    }
    try {
      this.throwIfStoppedAndSignalRead();
      // An unhandled rejection or a timeout fails the attempt in any case, and hooks must see that.
      if (this.#unhandled || this.#stopped === "timeout") this.throwIfStopped();
      this.#resolve?.(result);
    } catch (error) {
      this.end(error);
    }
  }

  /** The work is done, so the job completes even if its result cannot be stored. */
  #answerForResult(result: unknown): Answer {
    try {
      return ["ok", encode(result ?? null, "result", FOR_LINE)];
    } catch (error) {
      const { message } = toBareError(error);
      this.appendToLog(`the result was not stored: ${message}\n`);
      return ["ok", JSON.stringify(formatNotStoredNote(message))];
    }
  }

  #answerForError(error: unknown): Answer {
    if (this.#interrupted) return ["release", "true"]; // the worker decides the outcome
    try {
      const control = findControlError(error);
      if (control instanceof Hold) return answerForHold(control);
      if (control instanceof Release) return ["release", "true"];
      if (control instanceof Snooze) return answerForSnooze(control);
      if (control instanceof Park) return this.#recordFailure(error, errorAnswer("park", control));
      if (control) return ["discard", "true"];
      if (this.#stopped === "drain") return ["release", "true"];
      return this.#recordFailure(error, errorAnswer("error", error));
    } catch (second) {
      return this.#recordFailure(second, errorAnswer("error", second));
    }
  }

  #recordFailure(error: unknown, answer: Answer): Answer {
    this.log(toBareError(error));
    if (isFailure(error, this.#stopped)) {
      this.log(formatSummary(error));
      this.#failure = isError(error) ? error : toBareError(error);
    }
    return answer;
  }
}

/** The jobs that have a handler, and their failure jobs, by kind. */
export function indexByKind(jobs: readonly AnyJob[]): Map<string, AnyJob> {
  const kinds = new Map<string, AnyJob>();
  for (const job of jobs.flatMap((job) => [job, job.failureJob])) {
    if (!job?.handler) continue;
    const other = kinds.get(job.kind);
    if (other && other.handler !== job.handler)
      throw invalidError(`job kind ${job.kind} has two handlers; register only one`);
    kinds.set(job.kind, job);
  }
  return kinds;
}

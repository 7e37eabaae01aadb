// The types of handlers, and of the run that they are given.
import type { JobOptions } from "./options.js";
import type { Schema } from "./schema.js";
import type { Steps } from "./steps/api.js";

/** One attempt of a job, as its handler sees it. All members may be destructured. */
export interface Run {
  /** The same in every attempt: use it as the idempotency key for other systems. */
  readonly id: string;
  readonly kind: string;
  readonly queue: string;
  readonly groupKey: string | undefined;
  readonly batch: string | undefined;
  /** The batches that the job has waited for; empty if there are none. */
  readonly after: readonly string[];
  /** The number of failures so far, plus 1. */
  readonly attempt: number;
  /** If this attempt fails, the job has failed for good, unless it saves a new checkpoint. */
  readonly lastAttempt: boolean;
  /** ID.RUN, where RUN grows with each run: for systems that must refuse outdated runs. */
  readonly token: string;
  readonly meta: string | undefined;
  readonly traceparent: string | undefined;
  /** The schedule that started the job, and the time for which it was planned. */
  readonly schedule: string | undefined;
  readonly nominalTime: Date | undefined;
  /** Aborted at a time limit, when the job is cancelled, and when the worker stops. */
  readonly signal: AbortSignal;
  /** What an earlier attempt has saved last, or undefined. */
  readonly checkpoint: unknown;
  /** Records how far the job has got, for the next attempt. The value has up to 64 KiB. */
  readonly saveCheckpoint: (value: NonNullable<unknown>) => void;
  /** Work that is not repeated once it is done, and waits that hold no slot. */
  readonly step: Steps;
  readonly progress: (report: ProgressReport) => void;
  /** Writes a line to the job's log, as `console.log` does while the job runs. */
  readonly log: (...values: unknown[]) => void;
}

export type ProgressReport = (
  | { done: number; total?: number | undefined }
  | { percent: number }
) & {
  text?: string | undefined;
};

export type Handler<Args, Result> = (args: Args, run: Run) => Result | PromiseLike<Result>;

/** The ID and the last error of a job that has failed for good. */
export interface JobFailure {
  id: string;
  code: string;
  message: string;
}

/** Handles a job that has failed for good. It runs as a job of its own, which `run` describes. */
export type FailureHandler<Args> = (args: Args, failure: JobFailure, run: Run) => unknown;

/** A handler or step that returns nothing has the result null. */
export type StoredResult<Result> = Result extends void ? null : Result;

/** A job with any types. Unlike the class, it also fits a job from another copy of the package. */
export interface AnyJob {
  readonly kind: string;
  readonly options: Readonly<JobOptions>;
  readonly schema: Schema | undefined;
  readonly handler: Handler<never, unknown> | undefined;
  readonly failureJob?: AnyJob | undefined;
}

// Durable steps as a handler sees them. See docs/steps.md.
import type { StepError } from "../errors.js";
import type { AnyJob, StoredResult } from "../handler.js";
import type { Duration } from "../info.js";
import type { Job } from "../job.js";
import type { JobOptions } from "../options.js";
import type { NameIfKnown, StepValue } from "./values.js";

export type IfFailed = "wait" | "throw" | "return";

/** The options of a call, and of its jobs. */
export interface CallOptions<Input = unknown, Mode = "wait" | "throw"> extends JobOptions<Input> {
  /** If a job fails for good: "wait" for a retry (default), or "throw" or "return" a StepError. */
  ifFailed?: Mode | undefined;
  /** After this time, the jobs are cancelled, and the call throws with the code `timeout`. */
  timeout?: Duration | undefined;
}

export type Work<Value> = (step: { key: string }) => Value | PromiseLike<Value>;
export type RunOptions = { attempts?: number | undefined };
type Outcome<Result, Mode> = StoredResult<Result> | (Mode extends "return" ? StepError : never);
type TypesOf<J> = J extends Job<infer _, infer Result, infer Input> ? [Input, Result] : unknown[];
type Child<J> = readonly [job: J, args: TypesOf<J>[0], options?: JobOptions<TypesOf<J>[0]>];

/**
 * Every run starts the handler from the top, and a step that has ended returns what is stored. So
 * each step of a job needs a name of its own. If a step ends the run, because it waits or has
 * failed, its promise never settles, and no `catch` or `finally` runs.
 */
export interface Steps {
  /**
   * Does the work, and stores its value as JSON. Interrupted work is done again, so give `key` to
   * other systems as the idempotency key. If the work throws, the job's attempt fails; with
   * `attempts`, the last error or a Park is stored, and thrown as a StepError.
   */
  run<Value>(
    name: NameIfKnown<Value>,
    work: Work<Value>,
    options?: RunOptions,
  ): Promise<StepValue<Value>>;
  /** In generic code, the value keeps its type, which is right only for plain JSON. */
  run<Value>(name: string, work: Work<Value>, options?: RunOptions): Promise<StoredResult<Value>>;
  sleep(name: string, time: Duration | Date): Promise<void>;
  /** The value of `signal` (by default, the wait's name), or undefined after the timeout. */
  wait<Value = unknown>(
    name: string,
    options?: { timeout?: Duration | undefined; signal?: string | undefined },
  ): Promise<Value | undefined>;
  /** The earliest of these signals that no other wait has taken, or undefined after the timeout. */
  waitAny<Value = unknown, Signal extends string = string>(
    name: string,
    signals: readonly Signal[],
    options?: { timeout?: Duration | undefined },
  ): Promise<{ signal: Signal; value: Value } | undefined>;
  /** Submits a job, and returns its result. Throws a StepError if it ends without one. */
  call<Args, Result, Input, Given extends Input, Mode extends IfFailed = "wait" | "throw">(
    name: string,
    job: Job<Args, Result, Input>,
    args: Given,
    options?: CallOptions<Input, Mode>,
  ): Promise<Outcome<Result, Mode>>;
  /** Submits a job for each element, and returns the results in the order of the list. */
  callMany<Args, Result, Input, Given extends Input, Mode extends IfFailed = "wait" | "throw">(
    name: string,
    job: Job<Args, Result, Input>,
    args: Iterable<Given>,
    options?: CallOptions<Input, Mode>,
  ): Promise<Outcome<Result, Mode>[]>;
  /** As `callMany`, for jobs of different kinds. A job's own options win over the call's. */
  callAll<Jobs extends readonly AnyJob[], Mode extends IfFailed = "wait">(
    name: string,
    children: readonly [...{ [Index in keyof Jobs]: Child<Jobs[Index]> }],
    options?: CallOptions<unknown, Mode>,
  ): Promise<{ [Index in keyof Jobs]: Outcome<TypesOf<Jobs[Index]>[1], Mode> }>;
}

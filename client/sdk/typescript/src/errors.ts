// The errors that the library throws, and those with which a handler ends its job.
import type { Duration, JobInfo } from "./info.js";

/**
 * Sets a class's name, and lets `instanceof` accept its errors from another copy of this package.
 */
function brandErrorClass(type: abstract new (...args: never[]) => Error, name: string): void {
  const brand = Symbol.for(`muster.${name}`);
  Object.defineProperty(type.prototype, "name", { value: name, writable: true });
  Object.defineProperty(type.prototype, brand, { value: true });
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      if (this === type) return brand in Object(value);
      return Function.prototype[Symbol.hasInstance].call(this, value); // for a user's subclass
    },
  });
}

/** Something was refused or did not work. `code` is one of muster's error codes. */
export class MusterError extends Error {
  readonly code: string;
  /** @internal failure.ts sets this for an answer that is retried. Wrapping errors copy it. */
  declare temporary?: true;
  /** @internal The HTTP status of a `bad_answer`. Express would answer with a field `status`. */
  declare proxyStatus?: number;

  constructor(code: string, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}
brandErrorClass(MusterError, "MusterError");

/** A submit was not confirmed. */
export class SubmitError extends MusterError {
  /** False: the job was certainly not stored. True: it may have been, but the answer was lost. */
  readonly mayExist: boolean;
  /** If the job exists, `muster show --idempotency-key` finds it by this. */
  readonly idempotencyKey: string;
  /** @internal The error without the job's fate. */
  declare readonly reason: MusterError;

  constructor(reason: MusterError, mayExist: boolean, idempotencyKey: string) {
    const fate = mayExist ? "the job may have been stored" : "the job was not stored";
    super(reason.code, `${fate}: ${reason.message}`, reason.cause ? { cause: reason.cause } : {});
    if (reason.temporary) this.temporary = true;
    Object.defineProperty(this, "reason", { value: reason, writable: true }); // not enumerable
    this.mayExist = mayExist;
    this.idempotencyKey = idempotencyKey;
  }
}
brandErrorClass(SubmitError, "SubmitError");

/** Some jobs of `submitMany()` were not confirmed. */
export class SubmitManyError extends MusterError {
  /** For each job, in order: the stored job, or what went wrong. */
  readonly results: readonly ({ id: string } | SubmitError)[];

  constructor(results: SubmitManyError["results"], first: SubmitError) {
    const failed = results.filter((result) => result instanceof SubmitError).length;
    const place = `first error at index ${results.indexOf(first)}`;
    super(
      first.code,
      `${failed} of ${results.length} submissions failed; ${place}: ${first.message}`,
    );
    if (first.temporary) this.temporary = true;
    this.results = results;
  }
}
brandErrorClass(SubmitManyError, "SubmitManyError");

/** A job has no result. `code` is its state: parked, cancelled or expired. */
export class JobFailedError extends MusterError {
  readonly job: JobInfo;

  constructor(job: JobInfo) {
    const error = job.state === "parked" || job.failures ? job.error : null;
    const lead = job.state === "parked" ? "" : " after failing";
    const why = error ? `${lead}: ${error.message ?? error.code}` : "";
    super(job.state, `job ${job.id} (${job.kind}) is ${job.state}${why}`);
    this.job = job;
  }
}
brandErrorClass(JobFailedError, "JobFailedError");

const CHILD_FAILURE = /^job (\w+) failed with (.*?): (.*)$/s;

/** A step has failed for good, and throws this in every run. `code` is that of its last error. */
export class StepError extends MusterError {
  /** The step's name. */
  readonly step: string;
  /** For the code `child_failed`: the job that has failed, and its error. */
  declare readonly child?: { id: string; code: string; message: string };

  constructor(step: string, error: JobInfo["error"]) {
    // Every replay hands this text to the handler, so it must not change between versions.
    super(error?.code ?? "Error", `step ${step} has failed: ${error?.message ?? error?.code}`);
    this.step = step;
    const [, id, code = "", message = ""] = CHILD_FAILURE.exec(error?.message ?? "") ?? [];
    if (id && this.code === "child_failed") this.child = { id, code, message };
  }

  /** Throw this to park the job at once, since no retry can change a stored error. */
  toPark(): Park {
    return new Park(this.message, { code: this.code, cause: this });
  }
}
brandErrorClass(StepError, "StepError");

/** Throw this if retrying cannot help: the job is parked for somebody to retry or delete. */
export class Park extends Error {
  readonly code: string;

  constructor(message: string, options?: ErrorOptions & { code?: string }) {
    super(message, options);
    this.code = options?.code ?? "parked";
  }
}
brandErrorClass(Park, "Park");

/** Throw this to run again after `delay`, or the backoff's base delay. It is not a failure. */
export class Snooze extends Error {
  readonly delay: Duration | undefined;

  constructor(delay?: Duration) {
    super(`the job will run again ${delay === undefined ? "later" : `in ${delay}`}`);
    this.delay = delay;
  }
}
brandErrorClass(Snooze, "Snooze");

/** Gives a job back between two steps, so that another process goes on with it. */
export class Release extends Snooze {}

/**
 * Throw this if an API has answered 429. The job is snoozed, and during the delay no other job of
 * `scope` starts. The default is its group, or its kind if it has no group.
 */
export class Hold extends Error {
  readonly delay: Duration;
  readonly scope: "group" | "kind" | "queue";

  constructor(delay: Duration, { scope = "group" }: { scope?: Hold["scope"] | undefined } = {}) {
    super(`similar jobs will be put on hold for ${delay}`);
    this.delay = delay;
    this.scope = scope;
  }
}
brandErrorClass(Hold, "Hold");

/** Throw this if the job is no longer wanted: it ends as cancelled. */
export class Discard extends Error {}
brandErrorClass(Discard, "Discard");

export const CAUSES_MAX = 20;

/**
 * Finds a Park, Snooze, Hold or Discard in an error or its causes, since libraries wrap what a
 * callback throws.
 */
export function findControlError(error: unknown): Park | Snooze | Hold | Discard | undefined {
  for (let depth = 0; error != null && depth <= CAUSES_MAX; depth++) {
    if ([Park, Snooze, Hold, Discard].some((type) => error instanceof type)) return error as Error;
    error = (error as Error).cause;
  }
  return undefined;
}

/** Whether a run that threw `error` has failed. `stop` is why the worker stopped it, if it did. */
export function isFailure(error: unknown, stop: unknown): boolean {
  const verdict = findControlError(error);
  if (verdict) return verdict instanceof Park;
  return stop !== "drain" && stop !== "cancel" && stop !== "abandon";
}

/** Returns the error's class name. An explicit `name` wins, since bundlers rename classes. */
export function classNameOf(error: unknown): string | undefined {
  if (typeof error !== "object" || !error) return undefined;
  const owners = [error, Object.getPrototypeOf(error) ?? {}];
  const isNamed = owners.some((owner) => Object.hasOwn(owner, "name"));
  const name: unknown = isNamed ? (error as Error).name : error.constructor?.name;
  return typeof name === "string" && name && name !== "Object" ? name : undefined;
}

export function invalidError(message: string): MusterError {
  return new MusterError("invalid", message);
}

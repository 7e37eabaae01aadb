// Durable steps as a handler sees them, and their rows as muster keeps them. See docs/steps.md.
import type { Duration } from "./duration.js";
import { invalidError } from "./errors.js";
import type { StepInfo } from "./info.js";
import type { Job, StoredResult } from "./job.js";
import type { JobOptions } from "./options.js";

/**
 * Every run starts the handler from the top, and a step that has ended returns what is stored. So
 * each step of a job needs a name of its own. If a step ends the run, because it waits or has
 * failed, its promise never settles, and no `catch` or `finally` runs.
 */
export interface Steps {
  /**
   * Does the work, and stores its value, which must be JSON. Interrupted work is done again, so
   * give `key` (ID/NAME) to other systems as the idempotency key. If the work throws, the job's
   * attempt fails; with `attempts`, the last error or a Park is stored, and thrown as a StepError.
   */
  run<Value>(
    name: string,
    work: (step: { key: string }) => Value | PromiseLike<Value>,
    options?: { attempts?: number | undefined },
  ): Promise<StoredResult<Value>>;
  sleep(name: string, time: Duration): Promise<void>;
  /** The value of the signal with this name, or undefined after the timeout. */
  wait<Value = unknown>(
    name: string,
    options?: { timeout?: Duration | undefined },
  ): Promise<Value | undefined>;
  /** Submits a job, and returns its result. Throws a StepError if it ends without one. */
  call<Args, Result, Input, Given extends Input>(
    name: string,
    job: Job<Args, Result, Input>,
    args: Given,
    options?: JobOptions<Input>,
  ): Promise<StoredResult<Result>>;
  /** Submits a job for each element, and returns the results in the order of the list. */
  callMany<Args, Result, Input, Given extends Input>(
    name: string,
    job: Job<Args, Result, Input>,
    args: Iterable<Given>,
    options?: JobOptions<Input>,
  ): Promise<StoredResult<Result>[]>;
}

/** What a run reads of a step, with the keys of the HTTP API. */
export interface StepRow extends Omit<StepInfo, "startedAt" | "endedAt" | "until"> {
  /** Identifies the step within its job, and is not reused even after a retry from the start. */
  origin: string;
  /** For an open sleep, wait or call: how long to snooze. */
  left_ms: number | null;
}

/** What ends a step: a result as JSON, or an error. */
export interface StepOutcome {
  result?: string | undefined;
  error?: { code: string; message: string } | undefined;
}

/** With `origin`, it closes only that step, and not one that a retry from the start has made. */
export interface StepSignal extends StepOutcome {
  origin?: string;
}

/** What a run writes, with the keys of the HTTP API. */
export interface StepChange extends StepOutcome, Pick<StepRow, "name" | "type"> {
  state: "open" | "done" | "failed";
  timeout_ms?: number | undefined;
  took_ms?: number;
}

const NAME_MAX_BYTES = 128;
// muster also counts as control characters those that change the direction of text.
const NAME = /^[^\p{Cc}\p{Surrogate}\u202a-\u202e\u2066-\u2069]+$/u;

export function checkStepName(name: unknown): void {
  const isText = typeof name === "string" && NAME.test(name);
  if (isText && new TextEncoder().encode(name).length <= NAME_MAX_BYTES) return;
  const rule = `use 1 to ${NAME_MAX_BYTES} bytes without control characters`;
  throw invalidError(`step ${JSON.stringify(name)}: the name is not valid; ${rule}`);
}

// The options of a job, and their names in muster's JSON and SQL.
import { parseDuration } from "./duration.js";
import { invalidError, type MusterError } from "./errors.js";
import type { Duration } from "./info.js";
import { utf8Length } from "./utf8.js";

/** Text of up to 256 bytes or a number, or a function that takes it from the submitted args. */
export type Key<Input> = string | number | ((args: Input) => string | number);

export type SpoolMode = boolean | "always";

/** What a definition sets for all its jobs. Options that nobody sets get the broker's defaults. */
export interface JobOptions<Input = unknown> {
  /** Default: "default". */
  queue?: string | undefined;
  /** 0 (first) to 9. Default: 5. */
  priority?: number | undefined;
  /** Start after this delay. */
  delay?: Duration | undefined;
  /** Park the job after this many failures. Default: 25. */
  maxAttempts?: number | undefined;
  /** Delay between attempts: "linear:5s:10m", "fixed:30s". Default: "exponential:15s:6h". */
  backoff?: string | undefined;
  /** Time limit for one attempt. Default: "30m". */
  runTimeout?: Duration | undefined;
  /** Do not start later than this after the submit. */
  expiresIn?: Duration | undefined;
  /** Text of up to 1 KiB for the handler. */
  meta?: string | undefined;
  /** Time limit without progress, checkpoint or log output. */
  stall?: Duration | undefined;
  /** Time limit from the first start, including retries. */
  totalTimeout?: Duration | undefined;
  /** The job's group within the queue, such as a tenant. Groups share the workers equally. */
  groupKey?: Key<Input> | undefined;
  /** Run alone, after the earlier ordered jobs of its group, even across retries. */
  ordered?: boolean | undefined;
  /** With `ordered`: the group continues if the job is parked. */
  skipParked?: boolean | undefined;
  /** Merge the submit into a waiting job with this key, queue and kind. */
  uniqueKey?: Key<Input> | undefined;
  /** With `uniqueKey`: merge until the earlier job has "started" (the default), or "ended". */
  uniqueUntil?: "started" | "ended" | undefined;
  /** With `uniqueKey`: start this long after the last submit, with its args. */
  debounce?: Duration | undefined;
  /**
   * With `debounce`: start at most this long after the first submit. Default: 10 times `debounce`.
   */
  debounceMax?: Duration | undefined;
  /** The kind of the job that muster submits when this one fails permanently. */
  onFailure?: string | undefined;
  /** End as cancelled instead of parked. */
  discardFailed?: boolean | undefined;
  /** Also submit `onFailure` when the job is cancelled or expires. */
  handleCancelled?: boolean | undefined;
  /** Keep the finished job and its args this long, within the broker's limits. May be "0s". */
  retainFor?: Duration | undefined;
  /** With a spool: use it in an outage (true, the default), "always", or never, to get an ID. */
  spool?: SpoolMode | undefined;
}

export interface SubmitOptions<Input = unknown> extends JobOptions<Input> {
  /** Start at this time, instead of after a delay: a Date, or "2030-01-31T09:00:00Z". */
  at?: Date | string | undefined;
  /** Submit only once in 24 hours. With `submitMany()`, job n has KEY/n, counted from 1. */
  idempotencyKey?: string | undefined;
  /**
   * With `idempotencyKey`: the job holds the key until it has "ended", or is "deleted", instead of
   * for 24 hours. Meanwhile any submit with the key is a duplicate. A parked job keeps the key,
   * and a cancelled one frees it.
   */
  idempotencyUntil?: "ended" | "deleted" | undefined;
  /** W3C trace context for the handler. */
  traceparent?: string | undefined;
  /** Make the job a member of this batch. The first member creates the batch. */
  batch?: string | undefined;
  /** Wait for up to 32 batches. This seals them, so await their members' submits first. */
  after?: string | readonly string[] | undefined;
  /** With `after`: when all members have "completed" (the default) or "ended", or one "failed". */
  runIf?: "completed" | "ended" | "failed" | undefined;
  /** With `after`: refuse the job unless each batch has had this many members. Default: 1. */
  expect?: number | undefined;
  /** With `batch`: keep the result for as long as the batch, for `batchResults()`. */
  keepResult?: boolean | undefined;
}

/** The options that are sent to muster. */
type OptionName = Exclude<keyof SubmitOptions, "spool">;

/** Each option's name in JSON, and its type in SQL. */
export const OPTIONS = {
  queue: ["queue", "text"],
  priority: ["priority", "int4"],
  delay: ["delay", "interval"],
  at: ["at", "timestamptz"],
  maxAttempts: ["max_attempts", "int4"],
  backoff: ["backoff", "text"],
  runTimeout: ["run_timeout", "interval"],
  expiresIn: ["expires_in", "interval"],
  idempotencyKey: ["idempotency_key", "text"],
  meta: ["meta", "text"],
  stall: ["stall", "interval"],
  totalTimeout: ["total_timeout", "interval"],
  traceparent: ["traceparent", "text"],
  groupKey: ["group_key", "text"],
  ordered: ["ordered", "boolean"],
  skipParked: ["skip_parked", "boolean"],
  uniqueKey: ["unique_key", "text"],
  uniqueUntil: ["unique_until", "text"],
  debounce: ["debounce", "interval"],
  debounceMax: ["debounce_max", "interval"],
  batch: ["batch", "text"],
  after: ["after", "text[]"],
  runIf: ["run_if", "text"],
  expect: ["expect", "int8"],
  keepResult: ["keep_result", "boolean"],
  onFailure: ["on_failure", "text"],
  discardFailed: ["discard_failed", "boolean"],
  handleCancelled: ["handle_cancelled", "boolean"],
  idempotencyUntil: ["idempotency_until", "text"],
  retainFor: ["retain_for", "interval"],
} as const satisfies Record<OptionName, readonly [string, string]>;

/** The options that a definition cannot have. */
export const SUBMIT_ONLY_OPTIONS = [
  "at",
  "idempotencyKey",
  "idempotencyUntil",
  "traceparent",
  "batch",
  "after",
  "runIf",
  "expect",
  "keepResult",
] as const satisfies readonly OptionName[];

/** The options that may be functions of the args. */
export const KEYS = ["groupKey", "uniqueKey"] as const;

type TypeOf<Name extends OptionName> = (typeof OPTIONS)[Name][1];

/** Options that have been checked. Those that are not set are left out. */
export type CheckedOptions = {
  [Name in OptionName]?: TypeOf<Name> extends "boolean"
    ? boolean
    : Name extends "after"
      ? string[]
      : string | number;
};

/** As in proto/model/expiry.c. */
const EXPIRES_BEFORE_DUE = "the job would expire before it is due";

export const isExpiryRefusal = (error: Error) => error.message.includes(EXPIRES_BEFORE_DUE);

/** Returns NaN if the option does not give a time. */
function msFromNow(name: OptionName, options: CheckedOptions): number {
  const text = String(options[name]);
  if (name === "at") return Date.parse(text) - Date.now();
  return /^\d/.test(text) ? parseDuration(text, name) : Number.NaN;
}

/** Returns the error that the broker would give a job that expires before it is due. */
export function findExpiryRefusal(options: CheckedOptions): MusterError | undefined {
  const expiresMs = msFromNow("expiresIn", options);
  for (const name of ["delay", "debounce", "at"] as const) {
    const dueMs = msFromNow(name, options);
    if (expiresMs > 0 && expiresMs <= dueMs)
      return invalidError(
        `${EXPIRES_BEFORE_DUE}: it expires in ${expiresMs}ms (expiresIn) and is due in ` +
          `${dueMs}ms (${name}); raise expiresIn`,
      );
  }
  return undefined;
}

export function checkName(name: unknown, what: string): void {
  if (typeof name === "string" && /^[A-Za-z0-9][\w.:/-]{0,127}$/.test(name)) return;
  const rule =
    "a string of up to 128 characters (letters, digits and ._:/-) that starts " +
    "with a letter or digit";
  throw invalidError(`${what} must be ${rule}, got ${JSON.stringify(name)}`);
}

const STEP_NAME_MAX_BYTES = 128;
// muster also counts as control characters those that change the direction of text.
const STEP_NAME = /^[^\p{Cc}\p{Surrogate}\u202a-\u202e\u2066-\u2069]+$/u;

export function checkStepName(name: unknown, what = "step"): void {
  const isText = typeof name === "string" && STEP_NAME.test(name);
  if (isText && utf8Length(name) <= STEP_NAME_MAX_BYTES) return;
  const rule = `must be a string of 1 to ${STEP_NAME_MAX_BYTES} bytes with no control characters`;
  throw invalidError(`${what} ${JSON.stringify(name)}: the name ${rule}`);
}

export function checkSpoolMode(mode: unknown, what: string): void {
  if (mode != null && typeof mode !== "boolean" && mode !== "always")
    throw invalidError(`${what} must be true, false or "always"`);
}

function isKeyOption(name: string): boolean {
  return (KEYS as readonly string[]).includes(name);
}

export function toKeyText(value: unknown, what: string): string {
  if (value === "") throw invalidError(`${what} must not be empty`);
  if (typeof value === "string" || typeof value === "bigint" || Number.isFinite(value))
    return String(value);
  const shown = Object(value) === value ? "an object" : String(value);
  throw invalidError(`${what} must be a string or a number (such as a user ID), got ${shown}`);
}

function checkOption(name: OptionName, value: unknown, what: string): unknown {
  const type = OPTIONS[name][1];
  if (isKeyOption(name)) return toKeyText(value, what);
  if (type === "boolean") {
    if (typeof value === "boolean") return value;
    throw invalidError(`${what} must be true or false`);
  }
  if (name === "after") {
    const names: unknown[] = [value].flat();
    for (const one of names) checkName(one, what);
    return names;
  }
  if (name === "queue" || name === "batch" || name === "onFailure") checkName(value, what);
  if (name === "idempotencyKey" && value === "") throw invalidError(`${what} must not be empty`);
  if (type === "interval") parseDuration(value, what);
  if (type === "int4" || type === "int8") {
    if (Number.isSafeInteger(value)) return value as number;
    throw invalidError(`${what} must be an integer`);
  }
  if (typeof value === "string") return value;
  const time: unknown = type === "timestamptz" && (value as Partial<Date>).toJSON?.();
  if (typeof time === "string") return time;
  throw invalidError(`${what} must be a ${type === "timestamptz" ? "valid Date or a " : ""}string`);
}

/**
 * Checks names and types, and leaves functions of the args to `computeKeyOptions()`. Ranges, and
 * which options go together, are left to muster, or to the spool.
 */
export function checkOptions(kind: string, { spool, ...options }: SubmitOptions): CheckedOptions {
  checkSpoolMode(spool, `${kind}: the spool option`);
  const checked: Record<string, unknown> = {};
  for (const [key, value] of Object.entries(options)) {
    if (!Object.hasOwn(OPTIONS, key)) {
      if (isKeyOption(`${key}Key`))
        throw invalidError(`${kind}: unknown option "${key}"; did you mean "${key}Key"?`);
      const known = [...Object.keys(OPTIONS), "spool"].join(", ");
      throw invalidError(`${kind}: unknown option "${key}"; valid options are ${known}`);
    }
    const name = key as OptionName;
    if (value == null || (isKeyOption(name) && typeof value === "function")) continue;
    checked[name] = checkOption(name, value, `${kind}: the ${name} option`);
  }
  return checked;
}

/** Calls the options that are functions with the args of each job; undefined if there are none. */
export function computeKeyOptions(
  kind: string,
  options: SubmitOptions,
  all: readonly unknown[],
): CheckedOptions[] | undefined {
  let keys: CheckedOptions[] | undefined;
  for (const name of KEYS) {
    const keyOf = options[name];
    if (typeof keyOf !== "function") continue;
    const what = `${kind}: the return value of the ${name} function`;
    keys = all.map((args = {}, i) => ({ ...keys?.[i], [name]: toKeyText(keyOf(args), what) }));
  }
  return keys;
}

/** A submit's options win over the definition's; a time also replaces a delay. */
export function mergeOptions(defaults: JobOptions, own: SubmitOptions): SubmitOptions {
  const merged: Record<string, unknown> = { ...defaults };
  if (own.at != null) delete merged.delay;
  for (const [name, value] of Object.entries(own)) if (value != null) merged[name] = value;
  return merged;
}

export function snakeCaseKeys<Value>(object: Record<string, Value>): Record<string, Value> {
  const rename = (key: string) => key.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
  return Object.fromEntries(Object.entries(object).map(([key, value]) => [rename(key), value]));
}

export function checkCount(count: number, what: string): void {
  if (!Number.isInteger(count) || count < 1)
    throw invalidError(`${what} must be a positive integer`);
}

// The options of a job, and their names in muster's JSON and SQL.
import { type Duration, parseDuration } from "./duration.js";
import { invalid } from "./errors.js";

/** What a definition sets for all its jobs. Options that nobody sets get the broker's defaults. */
export interface JobOptions {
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
}

export interface SubmitOptions extends JobOptions {
  /** Start at this time, instead of after a delay: a Date, or "2030-01-31T09:00:00Z". */
  at?: Date | string | undefined;
  /** Submit only once in 24 hours. With `submitMany()`, job n has KEY/n, counted from 1. */
  idempotencyKey?: string | undefined;
  /** W3C trace context for the handler. */
  traceparent?: string | undefined;
}

/** The name on the wire, and the type in SQL. */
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
} as const satisfies Record<keyof SubmitOptions, readonly [string, string]>;

/** Only the options that are set. */
export type CheckedOptions = { [Name in keyof SubmitOptions]?: string | number };

export function checkName(name: unknown, what: string): void {
  if (typeof name === "string" && /^[A-Za-z0-9][\w.:/-]{0,127}$/.test(name)) return;
  const rule = "use up to 128 letters, digits and ._:/-, beginning with a letter or digit";
  throw invalid(`${what} ${JSON.stringify(name)} is not a valid name; ${rule}`);
}

function checkOption(name: keyof SubmitOptions, value: unknown, what: string): string | number {
  const type = OPTIONS[name][1];
  if (name === "queue") checkName(value, what);
  if (name === "idempotencyKey" && value === "") throw invalid(`${what} is empty`);
  if (type === "interval") parseDuration(value, what);
  if (type === "int4") {
    if (Number.isSafeInteger(value)) return value as number;
    throw invalid(`${what} must be a whole number`);
  }
  if (typeof value === "string") return value;
  const time: unknown = type === "timestamptz" && (value as Partial<Date>).toJSON?.();
  if (typeof time === "string") return time;
  throw invalid(`${what} must be a ${type === "timestamptz" ? "valid Date or a " : ""}string`);
}

/** Checks names and types. Ranges are left to muster, so that they are written in one place. */
export function checkOptions(kind: string, options: SubmitOptions): CheckedOptions {
  const checked: CheckedOptions = {};
  for (const [key, value] of Object.entries(options)) {
    if (!Object.hasOwn(OPTIONS, key)) {
      const known = Object.keys(OPTIONS).join(", ");
      throw invalid(`${kind}: unknown option "${key}"; the options are ${known}`);
    }
    const name = key as keyof SubmitOptions;
    if (value != null) checked[name] = checkOption(name, value, `${kind}: ${name}`);
  }
  return checked;
}

/** A submit's options win over the definition's; a time also replaces a delay. */
export function mergeOptions(defaults: JobOptions, own: SubmitOptions): SubmitOptions {
  const merged: Record<string, unknown> = { ...defaults };
  if (own.at != null) delete merged.delay;
  for (const [name, value] of Object.entries(own)) if (value != null) merged[name] = value;
  return merged;
}

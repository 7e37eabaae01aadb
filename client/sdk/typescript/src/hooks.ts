// Code that runs around every submit and every run, after every failure, and at start and stop.
import type { Run } from "./handler.js";
import type { SubmitOptions } from "./options.js";
import { state } from "./state.js";

export interface Submission {
  readonly kind: string;
  /** The args of each job: one for `submit()`, any number for `submitMany()`. */
  readonly args: readonly unknown[];
  /** A hook may change the options before it calls `next()`. */
  readonly options: SubmitOptions;
}

/** A hook that wraps an action. It must call `next()` once, and return that result. */
type Around<Subject> = <T>(subject: Subject, next: () => Promise<T>) => Promise<T>;

export interface Hooks {
  submit?: Around<Submission>;
  run?: Around<Run>;
  /** For error trackers: once for each attempt that failed or parked, in the handler's context. */
  failure?: (run: Run, error: Error) => unknown;
  /** Awaited before a process of handlers takes jobs. If it throws, the process ends. */
  start?: () => unknown;
  /** Awaited after the process's last job, in reverse order. All share `stop-timeout` (5 s). */
  stop?: () => unknown;
}

/** Runs `action` inside the configured hooks of this name. */
export function runInsideHooks<Name extends "submit" | "run", T>(
  name: Name,
  subject: Parameters<Required<Hooks>[Name]>[0],
  action: () => Promise<T>,
): Promise<T> {
  const wrap = (next: () => Promise<T>, hooks: Hooks) => async () =>
    hooks[name] ? hooks[name](subject as Submission & Run, next) : next();
  return (state.config.hooks?.reduceRight(wrap, action) ?? action)();
}

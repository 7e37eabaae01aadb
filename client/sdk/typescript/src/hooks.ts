// Code that runs around every submit and every run.
import type { Run } from "./job.js";
import type { SubmitOptions } from "./options.js";

export interface Submission {
  readonly kind: string;
  /** The args of each job: one for `submit()`, any number for `submitMany()`. */
  readonly args: readonly unknown[];
  /** A hook may change them before it calls `next()`. */
  readonly options: SubmitOptions;
}

/** Calls `next()` once, and returns what that returns. */
type Around<Subject> = <T>(subject: Subject, next: () => Promise<T>) => Promise<T>;

export interface Hooks {
  submit?: Around<Submission>;
  run?: Around<Run>;
}

export function around<Subject, T>(
  hooks: readonly (Around<Subject> | undefined)[] | undefined,
  subject: Subject,
  action: () => Promise<T>,
): Promise<T> {
  if (!hooks) return action();
  const wrap = (next: () => Promise<T>, hook?: Around<Subject>) =>
    hook ? async () => hook(subject, next) : next;
  return hooks.reduceRight(wrap, action)();
}

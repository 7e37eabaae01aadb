// The interface that the HTTP backend and the fake both implement, and the values that cross it.
import type { SubmitError } from "./errors.js";
import type { AnyJob } from "./handler.js";
import type { BatchInfo, BatchResult, JobInfo, StepInfo } from "./info.js";
import type { CheckedOptions, SpoolMode } from "./options.js";

/** The operations on jobs, which either muster or the fake carries out. */
export interface Backend {
  submit(jobs: NewJobs): Promise<Outcome[]>;
  /** Gets a job. With `wait`, it waits for the job's end, but may return earlier. */
  get(id: string, wait?: Wait): Promise<JobInfo>;
  cancel(id: string): Promise<JobInfo>;
  batch(name: string): Promise<BatchInfo>;
  results(name: string, after: string | undefined): Promise<ResultPage>;
  replay(run: SteppingRun): Promise<StepRow[]>;
  /** Returns the row as it is stored. */
  writeStep(run: SteppingRun, change: StepChange): Promise<StepRow>;
  signal(id: string, name: string, signal: StepSignal): Promise<{ duplicate: boolean }>;
}

/** Only the fake has these. With muster, api.ts and schedules.ts call the routes themselves. */
export interface FakeBackend extends Backend {
  readonly schedules: ScheduleStore;
  list(filter: Filter): JobInfo[];
  queueRows(): { queue: string; paused: boolean }[];
}

export interface ScheduleStore {
  put(source: string, entries: Record<string, ScheduleEntry>): void;
  remove(source: string, name: string): boolean;
  sync(source: string, entries: Record<string, ScheduleEntry>, allowEmpty: boolean): Synced;
}

/** Jobs of one kind. `args` has the JSON of each. */
export interface NewJobs {
  definition: AnyJob;
  args: readonly string[];
  options: CheckedOptions;
  /** For each job, the options that come from its args, if there are any. */
  keys: readonly CheckedOptions[] | undefined;
  /** From `submitMany()`: each job's number is appended to the idempotency key. */
  many: boolean;
  spool?: SpoolMode | undefined;
  /** They get their IDs after all earlier jobs with this flag. In an outage they fail quickly, and
   * are never spooled. */
  inOrder?: boolean;
}

export interface Stored {
  id: string;
  watchToken: string;
  batchWatchToken: string | undefined;
  duplicate: boolean;
}

/** A job is stored, has failed, or is in the spool with this key. */
export type Outcome = Stored | SubmitError | { idempotencyKey: string };

export interface Wait {
  /** How long the server may hold the request while it waits for the job. */
  ms: number;
  /** The time limit for the whole call, if it is below the configured timeout. */
  limitMs: number;
  signal?: AbortSignal | undefined;
}

export type Filter = Record<string, string>;

export interface ResultPage {
  results: BatchResult[];
  /** The `after` for the next page, or null on the last page. */
  next: string | null;
}

/** A run that reads and writes its steps. */
export interface SteppingRun {
  readonly id: string;
  readonly token: string;
  readonly stopped: boolean;
}

/** What a run reads of a step, with the keys of the HTTP API. */
export interface StepRow extends Omit<StepInfo, "startedAt" | "endedAt" | "until"> {
  /** Identifies the step within its job, and is not reused even after a retry from the start. */
  origin: string;
  /** For an open sleep, wait or call: how long to snooze. */
  left_ms: number | null;
  /** Only for comparing steps that have ended: ISO times from muster, or numbers from the fake. */
  started_at: string | number;
  ended_at: string | number;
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
export interface StepChange extends StepOutcome, Pick<StepRow, "name" | "type" | "signals"> {
  state: "open" | "done" | "failed";
  timeout_ms?: number | undefined;
  took_ms?: number;
}

/** A schedule as it is stored: with its job's kind and options, and its args as after JSON. */
export type ScheduleEntry = Record<string, unknown>;

export interface Synced {
  /** The names of the schedules in the set, and of those that the sync has deleted. */
  schedules: string[];
  deleted: string[];
}

// The types of jobs, batches and queues as muster reports them. Times are text in RFC 3339, so that
// all of it can be sent on as JSON.

/** Whole numbers with the units d, h, m, s and ms, in this order: "90s", "1h30m". */
export type Duration = string;

export type JobState =
  "scheduled" | "ready" | "running" | "completed" | "cancelled" | "expired" | "parked";

export interface Progress {
  done: number | null;
  total: number | null;
  /** 0 to 100; null for a count without a total. */
  percent: number | null;
  text: string | null;
}

export interface Attempt {
  attempt: number;
  outcome: "completed" | "failed" | "lost" | "timeout" | "snoozed" | "released" | "cancelled";
  code: string | null;
  message: string | null;
  /** The end of the attempt's log. */
  log: string | null;
}

export interface StepInfo {
  name: string;
  type: "run" | "sleep" | "wait" | "call";
  /** Only an open step can change. */
  state: "open" | "done" | "failed" | "timeout";
  /** For a step of the type `run`: how often its work was tried. */
  tries: number;
  /** The step's result. It is also null if it is longer than 1 KiB, or no longer kept. */
  result: unknown;
  /** Why the step, or its last try, has failed. */
  error: { code: string; message: string | null } | null;
  startedAt: string;
  endedAt: string | null;
  /** The deadline of a sleep or wait. */
  until: string | null;
  /** The children of a call are the batch ID/ORIGIN. */
  origin?: string;
  /** The signals that a wait has named; once one has ended it, only that one. */
  signals?: readonly string[] | undefined;
}

export interface JobInfo<Result = unknown> {
  id: string;
  kind: string;
  queue: string;
  priority?: number;
  groupKey: string | null;
  ordered?: boolean;
  uniqueKey: string | null;
  batch: string | null;
  /** The batches that the job waits, or has waited for. */
  after: string[] | null;
  state: JobState;
  /**
   * The args. They are null once the job has ended, unless the broker keeps them (`retain-args`).
   */
  args: unknown;
  result: Result | null;
  error: { code: string; message: string | null } | null;
  progress: Progress | null;
  checkpoint: unknown;
  failures: number;
  attempts: Attempt[];
  /** The steps, oldest first. Missing if the job has none, or comes from a list. */
  steps?: StepInfo[];
  createdAt: string;
  startedAt: string | null;
  finishedAt: string | null;
  /** The option `retainFor`, if the job has it. */
  retainFor?: string | null;
}

/** A queue's jobs by state. Completed, cancelled and expired are totals since its creation. */
export interface QueueInfo extends Record<JobState, number> {
  queue: string;
  paused: boolean;
  /** Jobs that wait for their group or for batches; they are in no other count. */
  blocked: number;
  oldestWaitingS: number;
}

export interface BatchInfo {
  name: string;
  /** "open" until a job waits for the batch; "parked" while only parked members are left. */
  state: "open" | "running" | "parked" | "failed" | "completed";
  members: number;
  /** Members that wait or run. */
  pending: number;
  parked: number;
  completed: number;
  /** Members that were cancelled, expired or deleted. */
  lost: number;
}

export interface BatchResult<Result = unknown> {
  id: string;
  queue: string;
  result: Result;
}

export interface SpoolStatus {
  files: number;
  bytes: number;
  oldestAgeS: number;
  /** The number of files in refused/. */
  refused: number;
}

/** A parked job counts as ended: nothing happens to it until somebody retries it. */
export function hasEnded(state: JobState): boolean {
  return state !== "scheduled" && state !== "ready" && state !== "running";
}

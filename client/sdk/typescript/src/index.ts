// Defining and submitting jobs. It imports nothing of Node's, so it runs wherever fetch does.
export { api, type JobFilter, listJobs, listQueues } from "./api.js";
export {
  batchResults,
  cancel,
  getBatch,
  getJob,
  type Submitted,
  sendSignal,
  spoolStatus,
  type WaitOptions,
  waitFor,
} from "./client.js";
export {
  Discard,
  Hold,
  JobFailedError,
  MusterError,
  Park,
  Snooze,
  StepError,
  SubmitError,
  SubmitManyError,
} from "./errors.js";
export type {
  AnyJob,
  FailureHandler,
  Handler,
  JobFailure,
  ProgressReport,
  Run,
} from "./handler.js";
export type { Hooks, Submission } from "./hooks.js";
export type {
  Attempt,
  BatchInfo,
  BatchResult,
  Duration,
  JobInfo,
  JobState,
  Progress,
  QueueInfo,
  SpoolStatus,
  StepInfo,
} from "./info.js";
export { type Job, type JobSpec, job } from "./job.js";
export type { JobOptions, Key, SubmitOptions } from "./options.js";
export { type PageOptions, page } from "./page.js";
export { deleteSchedule, putSchedule, type Schedule, syncSchedules } from "./schedules.js";
export type { Schema } from "./schema.js";
export type { Sql, SubmittedInSql } from "./transport/sql.js";
export { type Config, configure } from "./state.js";
export type { StepValue, Unstored } from "./steps/values.js";
export type { CallOptions, Steps } from "./steps/api.js";

// What steps need from the run that they belong to. JobRun in worker/run.ts provides it.
import type { Run } from "../handler.js";

export interface StepHost extends Run {
  readonly stopped: boolean;
  readonly ended: boolean;
  /** Whether the process gets no more jobs, and ends after the last one. */
  readonly draining: boolean;
  /** Ends the run as if the handler had thrown this error. */
  readonly end: (error: unknown) => void;
  stop(code: string): Error;
  throwIfStopped(): void;
  throwIfStoppedAndSignalRead(): void;
  appendToLog(text: string): void;
}

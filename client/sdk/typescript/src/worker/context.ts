// Attributes console output and unhandled errors to the job that caused them.
import { AsyncLocalStorage } from "node:async_hooks";
import { Console } from "node:console";
import { Writable } from "node:stream";
import { format } from "node:util";
import { copyWithBareErrors, toBareError } from "../bare-error.js";
import type { Run } from "../handler.js";
import type { JobRun } from "./run.js";
import { formatSummary } from "./summary.js";

export const currentRun = new AsyncLocalStorage<JobRun>();

/** Returns the job whose code is running, unless it has ended: its timers may outlive it. */
export function runningJob(): JobRun | undefined {
  const run = currentRun.getStore();
  return run?.ended ? undefined : run;
}

/** Patches the console, so that what a job writes there also goes to its log. */
export function teeConsole(): void {
  const stdout = new Writable({
    decodeStrings: false,
    write(text: string, _encoding, done) {
      runningJob()?.appendToLog(text);
      done();
    },
  });
  type Methods = Record<string, (...values: unknown[]) => void>;
  const inJob = new Console({
    stdout,
    colorMode: false,
    ignoreErrors: false,
  }) as unknown as Methods;
  const patched = console as unknown as Methods;
  let depth = 0; // one method may call another, as table() calls log()
  for (const [name, toLog] of Object.entries(inJob)) {
    const previous = patched[name]; // Node's own, or an error tracker's wrapper
    if (typeof toLog !== "function" || !previous) continue;
    patched[name] = (...values) => {
      depth++;
      try {
        if (depth === 1 && runningJob()) toLog(...values.map((value) => copyWithBareErrors(value)));
        previous.apply(console, values);
      } finally {
        depth--;
      }
    };
  }
}

/** Prints a failed attempt with console.error, where error trackers and log shippers listen. */
export function printFailure({ id, kind, attempt }: Run, error: Error): void {
  console.error(`job ${id} (${kind}) failed on attempt ${attempt}:`, toBareError(error));
}

/** Makes an unhandled rejection fail only the job that caused it, and not the whole process. */
export function catchUnhandledRejections(): void {
  process.on("unhandledRejection", (error) => {
    const run = currentRun.getStore();
    if (run?.ended) {
      const job = `job ${run.id} (${run.kind})`;
      console.error(`unhandled rejection after ${job} had ended:`, toBareError(error));
    } else if (run) {
      run.log("unhandled rejection; is an await missing?");
      run.failOnUnhandledRejection(error);
    } else if (process.listenerCount("unhandledRejection") === 1) {
      throw error; // as Node does without a listener
    }
  });
}

/** After an uncaught exception nothing can be trusted, so the process still ends. */
export function logUncaughtExceptions(): void {
  process.on("uncaughtExceptionMonitor", (error) => {
    runningJob()?.log("%O\n%s", toBareError(error), formatSummary(error));
    if (process.listenerCount("uncaughtException") === 0)
      process.once("uncaughtException", exitOnUncaughtException);
  });
}

/** Prints the error and exits. Node.js itself would also print the error's attached properties. */
function exitOnUncaughtException(error: unknown): never {
  process.stderr.write(format("uncaught exception: %O\n", toBareError(error)));
  process.exit(1);
}

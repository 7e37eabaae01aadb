// Gives what happens in the process to the job that caused it: console output and stray errors.
import { AsyncLocalStorage } from "node:async_hooks";
import { Console } from "node:console";
import { Writable } from "node:stream";
import { inspect } from "node:util";
import type { JobRun } from "./run.js";

export const currentRun = new AsyncLocalStorage<JobRun>();

/** Timers and connections may outlive the job that made them. */
function runningJob(): JobRun | undefined {
  const run = currentRun.getStore();
  return run?.ended ? undefined : run;
}

let echoes = false;

/** For development: what jobs write to the console also goes to standard output. */
export function echoConsole(): void {
  echoes = true;
}

export function redirectConsole(): void {
  const stdout = new Writable({
    decodeStrings: false,
    write(text: string, _encoding, done) {
      runningJob()?.write(text);
      if (echoes) process.stdout.write(text);
      done();
    },
  });
  type Methods = Record<string, (...values: unknown[]) => void>;
  const inJob = new Console({
    stdout,
    colorMode: false,
    ignoreErrors: false,
  }) as unknown as Methods;
  const global = console as unknown as Methods;
  for (const [name, toLog] of Object.entries(inJob)) {
    const toTerminal = global[name];
    if (typeof toLog !== "function" || !toTerminal) continue;
    global[name] = (...values) => (runningJob() ? toLog : toTerminal).apply(console, values);
  }
}

/** A forgotten `await` costs its own job an attempt, and not the process with all its jobs. */
export function catchStrayErrors(): void {
  process.on("unhandledRejection", (error) => {
    const run = currentRun.getStore();
    if (run?.ended) {
      console.error(`unhandled rejection after job ${run.id} (${run.kind}) had ended:`, error);
    } else if (run) {
      run.log("unhandled rejection; is an await missing?");
      run.reject(error);
    } else if (process.listenerCount("unhandledRejection") === 1) {
      throw error; // as Node does without a listener
    }
  });
  // After an uncaught exception nothing can be trusted, so the process still ends.
  process.on("uncaughtExceptionMonitor", (error) => runningJob()?.write(`${inspect(error)}\n`));
}

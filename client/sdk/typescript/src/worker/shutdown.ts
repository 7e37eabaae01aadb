// The start and the end of a process of handlers. Heroku and systemd send SIGTERM to every process,
// and Docker only to the first. Either way, the application shuts down after its last job.
import { toBareError } from "../bare-error.js";
import type { Hooks } from "../hooks.js";
import { state } from "../state.js";

const SHUTDOWN_MS = Number(process.env.MUSTER_STOP_TIMEOUT_MS) || 5000;
let deferred: NodeJS.SignalsListener[] = [];

/** Until runStopHooksAndExit(), SIGTERM calls `drain` in place of the application's listeners. */
export function redirectSigtermToDrain(drain: () => void): void {
  process.on("SIGTERM", drain);
  // The application may add its listeners after work(), so they are collected later.
  setImmediate(() => {
    deferred = process.listeners("SIGTERM").filter((listener) => listener !== drain);
    for (const listener of deferred) process.off("SIGTERM", listener);
  });
}

/** Returns false if a hook has failed. Those before it have then been passed to `stop`. */
export async function runStartHooks(stop: typeof runStopHooks): Promise<boolean> {
  const started: Hooks[] = [];
  try {
    for (const hooks of state.config.hooks ?? []) {
      await hooks.start?.();
      started.push(hooks);
    }
    return true;
  } catch (error) {
    console.error("muster: a start hook failed:", toBareError(error));
    await stop(started);
    return false;
  }
}

export async function runStopHooks(all: readonly Hooks[] = []): Promise<void> {
  for (const hooks of all.toReversed()) {
    try {
      await hooks.stop?.();
    } catch (error) {
      console.error("muster: a stop hook failed:", toBareError(error));
    }
  }
}

/** Runs the stop hooks, and exits if they take too long. */
export async function runStopHooksInTime(all: readonly Hooks[] = []): Promise<void> {
  // The worker kills the process after this time, but it may be gone or on another host.
  const timer = setTimeout(() => {
    console.error(`muster: a stop hook did not finish within ${SHUTDOWN_MS / 1000} s`);
    process.exit(1);
  }, SHUTDOWN_MS + 250);
  await runStopHooks(all);
  clearTimeout(timer);
}

export async function runStopHooksAndExit(): Promise<void> {
  await runStopHooksInTime(state.config.hooks);
  if (deferred.length === 0) process.exit();
  setTimeout(() => process.exit(), SHUTDOWN_MS).unref();
  for (const listener of deferred) listener.call(process, "SIGTERM");
}

// Runs one of the C programs as if it were this process.
import { spawn } from "node:child_process";
import { constants } from "node:os";
import { findProgram } from "../worker/child/find-program.js";
import { fail } from "./fail.js";

const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT", "SIGUSR1", "SIGUSR2"] as const;
/**
 * A signal that repeats within this time is dropped. Under `npm run`, Ctrl-C arrives twice, and a
 * second signal would cut the running jobs short.
 */
const REPEAT_MS = 250;

function findOrFail(name: string): string {
  try {
    return findProgram(name);
  } catch (error) {
    return fail((error as Error).message);
  }
}

/** Starts a watchdog that kills `pid` if this process dies. Returns a function that cancels it. */
function startWatchdog(pid: number): () => void {
  // Heroku and systemd send SIGTERM to every process, and SIGKILL only later.
  const script = `trap '' TERM; read -r _ || kill -KILL ${pid}`;
  const { stdin } = spawn("/bin/sh", ["-c", script], {
    stdio: ["pipe", "ignore", "ignore"],
    detached: true,
  });
  stdin.on("error", () => {});
  return () => stdin.write("\n");
}

/** Passes signals on to the program, and ends as it does. */
export function runProgram(name: string, args: string[]): void {
  const path = findOrFail(name);
  const last = new Map<string, number>();
  for (const signal of SIGNALS) {
    process.on(signal, () => {
      if (performance.now() - (last.get(signal) ?? -REPEAT_MS) < REPEAT_MS) return;
      last.set(signal, performance.now());
      child.kill(signal);
    });
  }
  // The child is detached, so that the terminal's signals reach it only once, from here.
  const child = spawn(path, args, { stdio: "inherit", detached: true });
  child.on("error", (error: NodeJS.ErrnoException) => {
    const why =
      error.code === "ENOENT"
        ? "this build requires glibc; use the binaries built by `./run release`"
        : error.code;
    fail(`cannot start ${path}: ${why}`);
  });
  if (child.pid === undefined) return;
  const cancelWatchdog = startWatchdog(child.pid);
  process.on("SIGTSTP", () => {
    if (child.kill("SIGSTOP")) process.kill(process.pid, "SIGSTOP");
  });
  for (const signal of ["SIGCONT", "SIGWINCH"] as const) {
    process.on(signal, () => child.kill(signal));
  }
  child.on("exit", (status, signal) => {
    cancelWatchdog();
    if (!signal) process.exit(status ?? 1);
    process.removeAllListeners(signal);
    process.kill(process.pid, signal);
    process.exit(128 + constants.signals[signal]); // Node.js ignores SIGPIPE
  });
}

// Before it exits, a process waits for its spooled jobs, since its disk may not outlive it.
import { setTimeout as sleep } from "node:timers/promises";
import { timeoutMs } from "../../state.js";
import { type Folder, reserveTime, timeOf } from "./folder.js";
import { log } from "./log.js";

const POLL_MS = 20;
const SILENT_MS = 1000;
/** Long listings must not slow down the delivery. */
const PAUSE_PER_FILE_MS = 0.05;

export class ExitWait {
  /** The remaining jobs need an operator. */
  isFutile = false;
  /** Later files do not count, since a timer may never stop submitting. */
  readonly before = reserveTime(0);
  #progressAt = performance.now();

  constructor(private readonly folder: Folder) {}

  /** A job of this file has been stored. One file can take a thousand requests. */
  noteStored(name: string): void {
    if (timeOf(name) < this.before) this.#progressAt = performance.now();
  }

  /** Resolves when the jobs are delivered, or have made no progress for a whole timeout. */
  async wait(wake: () => void): Promise<void> {
    const warnAt = performance.now() + SILENT_MS;
    const limit = `will give up if there is no progress for ${timeoutMs() / 1000}s`;

    let files = await this.#countBacklog();
    while (files && !this.isFutile && !this.#hasTimedOut) {
      // The process may be killed before it can report what is left.
      if (performance.now() >= warnAt)
        log("warn", `waiting to deliver spooled jobs before exiting: ${limit}`, "exit");
      wake();
      await sleep(POLL_MS + files * PAUSE_PER_FILE_MS);

      const left = await this.#countBacklog();
      if (left < files) this.#progressAt = performance.now(); // another process may be delivering
      files = left;
    }
  }

  get #hasTimedOut(): boolean {
    return performance.now() - this.#progressAt >= timeoutMs();
  }

  /** Counts the files from before the exit, or returns 0 if this process wrote none. */
  async #countBacklog(): Promise<number> {
    let files = 0;
    let hasOwn = false;
    for await (const name of this.folder.namesBefore(this.before)) {
      files++;
      hasOwn ||= this.folder.hasWritten(name);
    }
    return hasOwn ? files : 0;
  }
}

export function reportJobsLeft(folder: Folder, hasCalledExit: boolean): void {
  const jobs = folder.countWrittenJobsSync();
  if (!jobs) return;
  const advice = hasCalledExit ? " (to wait for delivery, avoid calling process.exit())" : "";
  log(
    "error",
    `this process is exiting with ${jobs} of its jobs still in the spool at ${folder.path}; ` +
      `delivery will resume when another process uses that directory${advice}`,
  );
}

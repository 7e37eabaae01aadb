// Runs the jobs that muster-worker hands out. That program is this process's parent or its child,
// and takes care of leases, time limits and reconnects.
import { AsyncResource } from "node:async_hooks";
import { once } from "node:events";
import { setTimeout as pause } from "node:timers/promises";
import type { AnyJob } from "../handler.js";
import { state } from "../state.js";
import { collector } from "../steps/calls.js";
import type { RunningWorker } from "../worker.js";
import { type Channel, connectToWorker, type Message } from "./channel.js";
import { ChildWorker } from "./child/child-worker.js";
import {
  catchUnhandledRejections,
  currentRun,
  logUncaughtExceptions,
  printFailure,
  runningJob,
  teeConsole,
} from "./context.js";
import { type JobLine, JobRun } from "./run.js";
import {
  runStartHooks,
  runStopHooks,
  runStopHooksAndExit,
  runStopHooksInTime,
} from "./shutdown.js";

const START_RETRY_MS = 10_000;

/**
 * Runs `action` in the job's async context. The AsyncResource is needed, or a value of
 * `enterWith()` would stick to the channel's socket.
 */
function runInJobContext<T>(run: JobRun, action: () => T): T {
  return new AsyncResource("muster.job").runInAsyncScope(() => currentRun.run(run, action));
}

/** The jobs that run in this process. */
export class Runs {
  readonly #running = new Map<string, JobRun>();

  constructor(private readonly kinds: Map<string, AnyJob>) {}

  get count(): number {
    return this.#running.size;
  }

  /**
   * Node.js settles promises between immediates, so a job gets through its hooks and its schema to
   * its handler before the next one counts as started.
   */
  readonly onMessage = (message: Message, channel: Channel): void => {
    if (channel.usesMarks) setImmediate(this.#handle, message, channel);
    else this.#handle(message, channel);
  };

  readonly #handle = (message: Message, channel: Channel): void => {
    const { token, stop, interrupt, kind } = message;
    if (token === undefined) return;
    const run = stop ? this.#running.get(token) : undefined;
    if (stop && run)
      runInJobContext(run, () => (interrupt ? run.interrupt(stop, printFailure) : run.stop(stop)));
    else if (!stop && kind) this.#start(message as JobLine, channel);
  };

  #start(line: JobLine, channel: Channel): void {
    if (!channel.tryStart(line)) {
      channel.bufferAnswer(line.token, ["release", "true"]);
      return;
    }
    const run = new JobRun(line, channel);
    const job = run.kind === collector.kind ? collector : this.kinds.get(run.kind);
    this.#running.set(run.token, run);
    void runInJobContext(run, () => run.perform(job, printFailure)).then((answer) => {
      this.#running.delete(run.token);
      channel.bufferAnswer(run.token, answer);
    });
  }

  abandonAll(): void {
    for (const run of this.#running.values()) runInJobContext(run, () => run.stop("abandon"));
  }
}

let tracksJobs = false;

/** Lets logs, rejections and submits know which job they come from. */
function trackJobs(): void {
  if (tracksJobs) return;
  tracksJobs = true;
  teeConsole();
  catchUnhandledRejections();
  state.runningJob = runningJob;
}

/** Serves a worker that has started this process, or that listens for it. */
export function workUnderWorker(address: string, runs: Runs, hello: object): RunningWorker {
  let channel: Channel | undefined;
  let markClosed = (): void => {};
  const closed = new Promise<void>((resolve) => {
    markClosed = resolve;
  });

  function onClose(): void {
    // Jobs that have lost their channel run again elsewhere, so they must end at once.
    if (runs.count > 0) process.exit();
    markClosed();
    void runStopHooksAndExit();
  }

  function serve(): void {
    channel = connectToWorker(address, hello, runs.onMessage, onClose);
    trackJobs();
    logUncaughtExceptions();
    state.isWorkerProcess = true;
  }

  const hasStartHooks = state.config.hooks?.some(({ start }) => start);
  let started: Promise<void> | undefined;
  if (hasStartHooks) {
    started = runStartHooks(runStopHooksInTime).then((haveSucceeded) => {
      if (haveSucceeded) serve();
      else process.exit(1);
    });
  } else {
    serve();
  }

  return {
    async close() {
      await started;
      channel?.send({ draining: true });
      await closed;
    },
  };
}

/** Starts a worker as a child, and leaves signals and the exit to the application. */
export function workInsideApplication(runs: Runs, hello: object): RunningWorker {
  const child = new ChildWorker([], {
    onStart: (channel) => channel.send(channel.withStartMarks(hello)),
    onMessage: runs.onMessage,
    onExit(error) {
      if (error) console.error(`muster: ${error.message}`);
      runs.abandonAll();
    },
  });
  trackJobs();
  const flush = () => child.channel?.flush();
  process.on("exit", flush);
  const closing = new AbortController();

  /** Resolves with false if the worker was closed before all start hooks had succeeded. */
  async function start(): Promise<boolean> {
    while (!(await runStartHooks(runStopHooks)))
      if (!(await pause(START_RETRY_MS, true, closing).catch(() => false))) return false;
    child.start();
    return true;
  }

  async function close(): Promise<void> {
    const hasStarted = await started;
    await child.drain();
    process.off("exit", flush);
    if (hasStarted) await runStopHooks(state.config.hooks);
  }

  const started = start();
  const closed = once(closing.signal, "abort").then(close);
  return {
    close() {
      closing.abort();
      return closed;
    },
  };
}

// Runs jobs as a child of muster-worker, which takes care of leases, time limits and reconnects.
import { AsyncResource } from "node:async_hooks";
import { collector } from "./call.js";
import { Channel } from "./channel.js";
import {
  catchUnhandledErrors,
  currentRun,
  printFailure,
  runningJob,
  teeConsole,
} from "./context.js";
import { invalidError } from "./errors.js";
import { type AnyJob, isJob } from "./job.js";
import { isPlainObject } from "./json.js";
import { checkCount, checkName } from "./options.js";
import { indexByKind, type JobLine, JobRun } from "./run.js";
import { runStartHooks, runStopHooksAndExit } from "./shutdown.js";
import { state } from "./state.js";

export { isJob };

export interface WorkOptions {
  /** How many jobs this process runs at once. Default: 10. The worker's `--slots` wins. */
  slots?: number | undefined;
  /** Queues with slots of their own; the others share `slots`. `--queue-slots` wins. */
  queueSlots?: Readonly<Record<string, number>> | undefined;
  /** Default: the queues of the definitions. The worker's `--queue` wins. */
  queues?: readonly string[] | undefined;
}

type Message = Partial<JobLine> & { stop?: string; interrupt?: boolean };

function buildHello(
  kinds: Map<string, AnyJob>,
  { slots = 10, queueSlots, queues, ...rest }: WorkOptions,
): object {
  for (const key of Object.keys(rest))
    console.warn(`muster: ignoring the unknown option "${key}"; use slots, queueSlots or queues`);
  if (!kinds.size) throw invalidError("no job has a handler; give it `run`, or call its handle()");
  for (const { kind, failureJob } of kinds.values())
    if (failureJob && !kinds.has(failureJob.kind))
      throw invalidError(
        `${kind} has \`onFailure: true\`, but no handler; call its handleFailure()`,
      );
  checkCount(slots, "slots");
  if (queueSlots !== undefined && !isPlainObject(queueSlots))
    throw invalidError("queueSlots must be an object such as { video: 1 }");
  for (const [queue, own] of Object.entries(queueSlots ?? {})) {
    checkName(queue, "queueSlots: the queue");
    checkCount(own, `queueSlots.${queue}`);
  }
  queues ??= Array.from(kinds.values(), (job) => job.options.queue ?? "default");
  if (!Array.isArray(queues) || !queues.length)
    throw invalidError("queues must be an array of names");
  for (const queue of queues) checkName(queue, "the queue");
  queues = [...new Set(queues)];
  const names = [...kinds.keys(), collector.kind];
  return { hello: 1, slots, queue_slots: queueSlots, kinds: names, queues };
}

/**
 * Runs `action` in the job's async context. The AsyncResource is needed, or a value of
 * `enterWith()` would stick to the channel's socket.
 */
function runInJobContext<T>(run: JobRun, action: () => T): T {
  return new AsyncResource("muster.job").runInAsyncScope(() => currentRun.run(run, action));
}

function serveChannel(kinds: Map<string, AnyJob>, greeting: object): void {
  const running = new Map<string, JobRun>();

  function startRun(line: JobLine): void {
    const run = new JobRun(line, channel);
    const job = run.kind === collector.kind ? collector : kinds.get(run.kind);
    running.set(run.token, run);
    void runInJobContext(run, () => run.perform(job, printFailure)).then((answer) => {
      running.delete(run.token);
      channel.bufferAnswer(run.token, answer);
    });
  }

  function onMessage(message: Message): void {
    const { token, stop, interrupt, kind } = message;
    if (token === undefined) return;
    const run = stop ? running.get(token) : undefined;
    if (stop && run)
      runInJobContext(run, () => (interrupt ? run.interrupt(stop, printFailure) : run.stop(stop)));
    else if (!stop && kind) startRun(message as JobLine);
  }

  // Jobs that have lost their channel run again elsewhere, so they must end at once.
  const onClose = () => (running.size > 0 ? process.exit() : runStopHooksAndExit());
  const channel = new Channel(greeting, onMessage, onClose);
  teeConsole();
  catchUnhandledErrors();
  state.runningJob = runningJob;
}

/**
 * Runs those of the jobs that have a handler. Call it once. It returns at once, and the process
 * exits when the worker is done with it.
 */
export function work(jobs: readonly AnyJob[], options: WorkOptions = {}): void {
  if (!Array.isArray(jobs) || !jobs.every(isJob))
    throw invalidError("work() needs an array of jobs that were made by job()");
  const kinds = indexByKind(jobs);
  const greeting = buildHello(kinds, options);
  if (!state.config.hooks?.some(({ start }) => start)) serveChannel(kinds, greeting);
  else void runStartHooks().then(() => serveChannel(kinds, greeting));
}

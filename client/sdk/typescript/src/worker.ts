// The entry point muster-jobs/worker: checks the options of work(), and starts the worker.
import { invalidError } from "./errors.js";
import type { AnyJob } from "./handler.js";
import { isJob } from "./job.js";
import { isPlainObject } from "./json.js";
import { checkCount, checkName } from "./options.js";
import { state } from "./state.js";
import { collector } from "./steps/calls.js";
import { indexByKind } from "./worker/run.js";
import { Runs, workInsideApplication, workUnderWorker } from "./worker/worker.js";

export { isJob };

export interface RunningWorker {
  /** Takes no more jobs. Resolves when the results of the running ones are stored. */
  close(): Promise<void>;
}

export interface WorkOptions {
  /** How many jobs this process runs at once. Default: 10. The worker's `--slots` wins. */
  slots?: number | undefined;
  /** Queues with slots of their own; the others share `slots`. `--queue-slots` wins. */
  queueSlots?: Readonly<Record<string, number>> | undefined;
  /** Default: the queues of the definitions. The worker's `--queue` wins. */
  queues?: readonly string[] | undefined;
}

function buildHello(
  kinds: Map<string, AnyJob>,
  { slots = 10, queueSlots, queues, ...rest }: WorkOptions,
): object {
  for (const key of Object.keys(rest))
    console.warn(
      `muster: ignoring unknown option "${key}"; valid options are slots, queueSlots and queues`,
    );
  if (!kinds.size)
    throw invalidError(
      "none of the jobs has a handler; add `run` to a job's definition or call its handle() method",
    );
  for (const { kind, failureJob } of kinds.values())
    if (failureJob && !kinds.has(failureJob.kind))
      throw invalidError(
        `${kind} has \`onFailure: true\` but no failure handler; register one with handleFailure()`,
      );
  checkCount(slots, "slots");
  if (queueSlots !== undefined && !isPlainObject(queueSlots))
    throw invalidError("queueSlots must be an object such as { video: 1 }");
  for (const [queue, own] of Object.entries(queueSlots ?? {})) {
    checkName(queue, "each queue name in queueSlots");
    checkCount(own, `queueSlots.${queue}`);
  }
  queues ??= Array.from(kinds.values(), (job) => job.options.queue ?? "default");
  if (!Array.isArray(queues) || !queues.length)
    throw invalidError("the queues option must be an array of queue names");
  for (const queue of queues) checkName(queue, "the queue name");
  queues = [...new Set(queues)];
  const names = [...kinds.keys(), collector.kind];
  return { hello: 1, slots, queue_slots: queueSlots, kinds: names, queues };
}

/**
 * Runs those of the jobs that have a handler, and returns at once.
 *
 * In a process that a worker has started, call it once; the process exits when the worker is done
 * with it. In any other process, it starts `muster-worker` as a child, which connects to
 * MUSTER_BACKEND. Call `close()` before such a process exits.
 */
export function work(jobs: readonly AnyJob[], options: WorkOptions = {}): RunningWorker {
  if (!Array.isArray(jobs) || !jobs.every(isJob))
    throw invalidError("work() expects an array of jobs created with job()");
  const kinds = indexByKind(jobs);
  const runs = new Runs(kinds);
  const hello = buildHello(kinds, options);

  const address = process.env.MUSTER_CHANNEL;
  if (address) return workUnderWorker(address, runs, hello);
  if (state.isWorkerProcess)
    throw invalidError("work() was already called; pass all jobs in a single call");
  return workInsideApplication(runs, hello);
}

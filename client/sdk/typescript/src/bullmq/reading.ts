// Reads jobs, their counts and the queue's workers.
import type { IQueueBackend, JobType } from "bullmq";
import { errorIfResultNotStored } from "../result.js";
import { jobRead } from "./call-order.js";
import { countCompleted } from "./counting.js";
import { findHolder } from "./deduplication.js";
import { missingJob, refuse } from "./errors.js";
import {
  hasFailed,
  idOf,
  mayBeRunning,
  type Row,
  rowToJson,
  STACK_HEADING,
  stateOf,
} from "./format.js";
import { type RemoteQueue, readJob } from "./remote-queue.js";
import { read, shared } from "./requests.js";

/** These are lists in Redis, and BullMQ reverses them itself for an ascending range. */
const REVERSED_TYPES = ["wait", "waiting", "active"];

type WorkerRow = { name: string; host: string; queues: string[] };
const readWorkers = shared(() => read<WorkerRow[]>("workers"));

function logRowsOf({ attempts }: Row): string[] {
  const texts = attempts.map(({ log }) => log?.split(STACK_HEADING)[0] ?? "");
  return texts.join("").split("\n").slice(0, -1);
}

export function readingMethods(queue: RemoteQueue) {
  /** `getJobs()` asks for a range of IDs, and then for each job. The first answer has them all. */
  let listed = new Map<string, Row>();

  async function getState(id: string) {
    const row = await queue.find(id);
    return mayBeRunning(row) ? "active" : stateOf(row);
  }

  async function readRange(type: JobType, start: number, end: number, oldestFirst: boolean) {
    const list = (max: number, oldestFirst: boolean) =>
      queue.list(type, { max, oldestFirst, withData: true });
    const found =
      start < 0 && end < 0
        ? (await list(-start, !oldestFirst)).reverse()
        : await list(start < 0 || end < 0 ? Infinity : end + 1, oldestFirst);
    const rows = found.slice(start, end + 1 || undefined);
    return oldestFirst && REVERSED_TYPES.includes(type) ? rows.reverse() : rows;
  }

  return {
    async getJobData(id) {
      if (listed.has(id)) return rowToJson(listed.get(id) as Row);
      const row = await queue.find(id);
      const error = errorIfResultNotStored(id, row?.result);
      if (error) throw error;
      return row && rowToJson(row);
    },
    getState,
    isJobInState: async (state, id) => (await getState(id)) === state,

    /** The status is 1 for completed, 2 for failed, -1 for missing, and otherwise 0. */
    async isFinished(id, withValue) {
      const outcome = queue.call(jobRead(id), async () => outcomeOf(id, await queue.findAny(id)));
      // waitUntilFinished() would turn an error into an unhandled rejection.
      const [status, value] = await outcome.catch(({ message }) => [2, message] as const);
      return withValue ? [status, value] : status;
    },

    async getRanges(types, start = 0, end = 1, ascending = false) {
      const ranges = await Promise.all(types.map((type) => readRange(type, start, end, ascending)));
      listed = new Map(ranges.flat().map((row) => [idOf(row), row]));
      setImmediate(() => listed.clear());
      return ranges.map((rows) => rows.map(idOf) as [string]);
    },

    async getCounts(types, delayedBefore) {
      if (delayedBefore !== undefined) refuse("getDelayedCount(timestamp)", "use getDelayed()");
      const { ready = 0, blocked = 0, ...totals } = await queue.totals();
      const counts: Partial<Record<JobType, number | undefined>> = {
        wait: ready + blocked,
        waiting: ready + blocked,
        active: totals.running,
        delayed: totals.scheduled,
        failed: totals.parked,
        completed: types.includes("completed") ? await countCompleted(queue, totals.completed) : 0,
      };
      return types.map((type) => counts[type] ?? 0);
    },

    async getJobLogs(id, start, end, ascending) {
      const found = await queue.find(id);
      const row = found && (await readJob(found.id)); // a list has only the ends of logs
      const all = row ? logRowsOf(row).slice(-(rowToJson(row).opts.keepLogs ?? 0)) : [];
      const logs = (ascending ? all : all.reverse()).slice(start, end + 1 || undefined);
      return { logs, count: all.length };
    },

    async getDeduplicationJobId(key) {
      const holder = await findHolder(queue, key);
      return holder ? idOf(holder) : null;
    },

    /** Lists the workers as Redis's CLIENT LIST would, with the names that BullMQ looks for. */
    async getClientList() {
      const all = await readWorkers();
      const own = all.filter(({ queues }) => queues.includes(queue.name));
      const lines = own.map(({ name, host }) => `addr=${host} name=${queue.name}:w:${name}`);
      return [[...new Set(lines)].join("\n")];
    },

    // No job has children.
    getDependencies: async () => ({ processed: {}, unprocessed: [], failed: [], ignored: {} }),
    getDependencyCounts: async (_id, types) => types.map(() => 0),
    getProcessedChildrenValues: async () => ({}),
    getIgnoredChildrenFailures: async () => ({}),
  } satisfies Partial<IQueueBackend>;
}

/** Returns the status for `isFinished()`, and the return value or the reason of the failure. */
export function outcomeOf(id: string, row: Row | undefined): [number, string] {
  if (row?.state === "completed") {
    const error = errorIfResultNotStored(id, row.result);
    return error ? [2, error.message] : [1, rowToJson(row).returnvalue];
  }
  if (row && hasFailed(row)) return [2, rowToJson(row).failedReason];
  return stateOf(row) === "unknown" ? [-1, missingJob(id, "isFinished").message] : [0, ""];
}

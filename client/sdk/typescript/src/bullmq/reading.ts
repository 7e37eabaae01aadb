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
  SUMMARY_HEADING,
  sliceRange,
  stateOf,
  toKey,
} from "./format.js";
import { type RemoteQueue, readJob } from "./remote-queue.js";
import { read, shared } from "./requests.js";

/** What BullMQ expects from `isFinished()`. */
export const STATUS = { missing: -1, unfinished: 0, completed: 1, failed: 2 };

interface Outcome {
  status: number;
  /** The return value as JSON, or the reason for the failure. */
  value: string;
}

/** These are lists in Redis, and BullMQ reverses them itself for an ascending range. */
const REVERSED_TYPES = ["wait", "waiting", "active"];

type WorkerRow = { name: string; host: string; queues: string[] };
const readWorkers = shared(() => read<WorkerRow[]>("workers"));

function withoutFailure(log: string): string {
  const stackAt = log.indexOf(STACK_HEADING);
  if (stackAt >= 0) return log.slice(0, stackAt);

  const beginsInsideStack = log.includes(`${SUMMARY_HEADING}failed with `);
  return beginsInsideStack ? "" : log;
}

function logRowsOf(row: Row): string[] {
  const texts = row.attempts.map(({ log }) => withoutFailure(log ?? ""));
  const lines = texts.join("").split("\n").slice(0, -1);
  const { keepLogs } = rowToJson(row).opts;
  return keepLogs ? lines.slice(-keepLogs) : lines;
}

export function readingMethods(queue: RemoteQueue) {
  /** `getJobs()` asks for a range of IDs, and then for each job. The first answer has them all. */
  let listed = new Map<string, Row>();

  async function getState(id: string) {
    const row = await queue.find(id);
    return mayBeRunning(row) ? "active" : stateOf(row);
  }

  async function readRange(type: JobType, start: number, end: number, oldestFirst: boolean) {
    // A negative index counts from the end. If only one of the two does, all jobs must be read.
    const isFromEnd = start < 0 && end < 0;
    let max = end + 1;
    if (isFromEnd) max = -start;
    else if (start < 0 || end < 0) max = Infinity;

    const readsOldestFirst = isFromEnd ? !oldestFirst : oldestFirst;
    const found = await queue.list(type, { max, oldestFirst: readsOldestFirst, withData: true });
    if (isFromEnd) found.reverse();

    const rows = sliceRange(found, start, end);
    if (oldestFirst && REVERSED_TYPES.includes(type)) rows.reverse();
    return rows;
  }

  return {
    async getJobData(id) {
      const cached = listed.get(id);
      if (cached) return rowToJson(cached);

      const row = await queue.find(id);
      const error = errorIfResultNotStored(id, row?.result);
      if (error) throw error;
      return row && rowToJson(row);
    },

    getState,
    isJobInState: async (state, id) => (await getState(id)) === state,

    async isFinished(id, withValue) {
      const outcome = queue.call(jobRead(id), async () => {
        const row = await queue.findAny(id);
        return outcomeOf(id, row);
      });
      // waitUntilFinished() would turn an error into an unhandled rejection.
      const { status, value } = await outcome.catch(toFailedOutcome);
      return withValue ? [status, value] : status;
    },

    async getRanges(types, start = 0, end = 1, ascending = false) {
      const ranges = await Promise.all(types.map((type) => readRange(type, start, end, ascending)));
      listed = new Map(ranges.flat().map((row) => [idOf(row), row]));
      setImmediate(() => listed.clear());
      return ranges.map((rows) => rows.map(idOf) as [string]);
    },

    async getCounts(types, delayedBefore) {
      if (delayedBefore !== undefined)
        refuse("getDelayedCount(timestamp)", "use getDelayed() instead");

      const { ready = 0, blocked = 0, ...totals } = await queue.totals();
      const counts: Partial<Record<JobType, number | undefined>> = {
        wait: ready + blocked,
        waiting: ready + blocked,
        active: totals.running,
        delayed: totals.scheduled,
        failed: totals.parked,
      };
      if (types.includes("completed")) {
        counts.completed = await countCompleted(queue, totals.completed);
      }
      return types.map((type) => counts[type] ?? 0);
    },

    async getJobLogs(id, start, end, ascending) {
      const found = await queue.find(id);
      const row = found && (await readJob(found.id)); // a list has only the ends of logs
      if (!row) return { logs: [], count: 0 };

      const all = logRowsOf(row);
      if (!ascending) all.reverse();
      return { logs: sliceRange(all, start, end), count: all.length };
    },

    async getDeduplicationJobId(key) {
      const holder = await findHolder(queue, toKey(key));
      return holder ? idOf(holder) : null;
    },

    /** Lists the workers as Redis's CLIENT LIST would, with the names that BullMQ looks for. */
    async getClientList() {
      const all = await readWorkers();
      const own = all.filter(({ queues }) => queues.includes(queue.name));
      const lines = own.map(({ name, host }) => `addr=${host} name=${queue.name}:w:${name}`);
      const uniqueLines = [...new Set(lines)];
      return [uniqueLines.join("\n")];
    },

    // No job has children.
    getDependencies: async () => ({ processed: {}, unprocessed: [], failed: [], ignored: {} }),
    getDependencyCounts: async (_id, types) => types.map(() => 0),
    getProcessedChildrenValues: async () => ({}),
    getIgnoredChildrenFailures: async () => ({}),
  } satisfies Partial<IQueueBackend>;
}

function toFailedOutcome(error: Error): Outcome {
  return { status: STATUS.failed, value: error.message };
}

export function outcomeOf(id: string, row: Row | undefined): Outcome {
  if (row?.state === "completed") {
    const error = errorIfResultNotStored(id, row.result);
    if (error) return toFailedOutcome(error);
    return { status: STATUS.completed, value: rowToJson(row).returnvalue };
  }
  if (row && hasFailed(row)) {
    return { status: STATUS.failed, value: rowToJson(row).failedReason };
  }
  if (stateOf(row) === "unknown") {
    return { status: STATUS.missing, value: missingJob(id, "isFinished").message };
  }
  return { status: STATUS.unfinished, value: "" };
}

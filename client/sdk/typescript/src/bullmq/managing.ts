// Manages a queue and its jobs: pause, remove, retry, promote and clean.
import type { IQueueBackend } from "bullmq";
import { failureFromError } from "../transport/failure.js";
import { ignoring, missingJob, notInState, refuse } from "./errors.js";
import { idOf, mayBeRunning, type Row, rowToJson, stateOf, toMillis } from "./format.js";
import { resetLimit } from "./limits.js";
import { orderJob, type RemoteQueue } from "./remote-queue.js";
import { withQuery, write } from "./requests.js";
import { deleteVerb, type Trimmers } from "./retention.js";

/** How many of the oldest waiting jobs are checked before a drain. */
const CHECKED_JOBS = 100;

const musterIds = (rows: Row[]) => rows.map(({ id }) => id);
const dueAt = (row: Row) => toMillis(row.run_at) ?? 0;

function checkRetry(state: string, isReset: unknown = false): void {
  const advice = "add a new job with the same data instead";
  if (state !== "failed") refuse("retrying a completed job", advice);
  if (isReset) refuse("the resetAttemptsMade and resetAttemptsStarted options", advice);
}

export function managingMethods(
  queue: RemoteQueue,
  trimmers: Trimmers,
  removeSchedulers: () => Promise<void>,
) {
  const orderAll = (verb: string, query = {}) =>
    write("POST", withQuery(`jobs/${verb}`, { ...queue.filter, ...query }));

  async function orderOne(id: string, state: string, verb: string, command: string) {
    const row = await queue.find(id);
    if (!row) throw missingJob(id, command);
    if (stateOf(row) !== state) throw notInState(id, state, command);

    const reply = await write("POST", `jobs/${row.id}/${verb}`).catch(ignoring("wrong_state"));
    if (!reply) throw notInState(id, state, command);
  }

  async function pause(on: boolean): Promise<void> {
    if (on) await write("POST", `queues/${queue.name}/pause?create=true`);
    else await write("POST", `queues/${queue.name}/resume`).catch(ignoring("not_found"));
  }

  /** Returns the removed jobs. A job that has started in the meantime is skipped. */
  async function removeEach(rows: Row[]): Promise<Row[]> {
    const removed: Row[] = [];
    for (const row of rows) {
      const wasRemoved = await queue.remove(row);
      if (wasRemoved) removed.push(row);
    }
    return removed;
  }

  /** Returns 1 if the job is gone, and 0 if it cannot be removed. */
  async function remove(id: string): Promise<number> {
    // A second try covers a job that has just ended or been retried.
    for (let tries = 0; tries < 2; tries++) {
      const row = await queue.find(id);
      if (!row) return 1;

      const wasRemoved = await queue.remove(row);
      if (wasRemoved) return 1;
    }
    return 0;
  }

  /** After a broker restart, running jobs look ready. This makes a drain wait for their workers. */
  async function checkNoneMayBeRunning(): Promise<void> {
    const oldest = await queue.list("waiting", { max: CHECKED_JOBS, oldestFirst: true });
    const message = "the broker has restarted, and its workers have not reconnected yet";
    if (oldest.some(mayBeRunning)) throw failureFromError("no_broker", message).error;
  }

  async function removeBlocked(): Promise<void> {
    const { blocked } = await queue.totals();
    if (!blocked) return;

    const rows = await queue.list("waiting", { test: (row) => row.blocked });
    await removeEach(rows);
  }

  async function drain(withDelayed: boolean): Promise<void> {
    await checkNoneMayBeRunning();

    // Scheduled jobs come first, since they may become ready. Those with `deduplication` may
    // count as scheduled while they only wait.
    if (withDelayed) await orderAll("cancel", { state: "scheduled" });
    else await removeBlocked();
    await orderAll("cancel", { state: "ready" });
  }

  return {
    pause,
    remove,
    drain,
    promote: (id) => orderOne(id, "delayed", "run-now", "promote"),

    async promoteJobs() {
      const rows = await queue.list("delayed", { oldestFirst: true });
      rows.sort((a, b) => dueAt(a) - dueAt(b));
      for (const { id } of rows) {
        await orderJob(id, "run-now").catch(ignoring("wrong_state", "gone"));
      }
      return 0;
    },

    async retryFinishedJob({ id }, state, options) {
      checkRetry(state, options?.resetAttemptsMade || options?.resetAttemptsStarted);
      await orderOne(`${id}`, "failed", "retry", "reprocessJob");
    },

    async retryFinishedJobs(state = "failed", _count, until = Infinity) {
      checkRetry(state);
      const ids = await trimmers.parked.listKept(until);
      await queue.order("retry", ids);
      return 0;
    },

    async cleanJobsByState(state, before, limit) {
      const isWaiting = ["wait", "waiting", "prioritized"].includes(state);
      const isFinished = state === "completed" || state === "failed";
      const wantsPriority = state === "prioritized";

      function test(row: Row): boolean {
        const job = rowToJson(row);
        if (isWaiting && Boolean(job.priority) !== wantsPriority) return false;
        const changedAt = job.finishedOn ?? job.processedOn ?? job.timestamp;
        return changedAt <= before;
      }

      const type = isWaiting ? "waiting" : state;
      const rows = await queue.list(type, { test, max: limit || Infinity, oldestFirst: true });
      if (isFinished) {
        await queue.order(deleteVerb(state), musterIds(rows));
        return rows.map(idOf);
      }

      const removed = await removeEach(rows);
      return removed.map(idOf);
    },

    async obliterate({ force }) {
      if (!force) {
        const { running } = await queue.totals();
        if (running) throw new Error("Cannot obliterate queue with active jobs");
      }

      await removeSchedulers();
      await orderAll("cancel");
      await orderAll("delete");

      const completed: string[] = [];
      for await (const { id } of queue.scan("completed")) completed.push(id);
      await queue.order("delete-finished", completed);

      await resetLimit(queue);
      await pause(false);
      return 0;
    },

    // These tidy up what only Redis has.
    trimEvents: async () => 0,
    removeOrphanedJobs: async () => 0,
    removeDeprecatedPriorityKey: async () => 0,
  } satisfies Partial<IQueueBackend>;
}

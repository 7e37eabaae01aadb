// Orders about a queue and its jobs: pause, remove, retry, promote and clean.
import type { IQueueBackend } from "bullmq";
import { failureFromError } from "../failure.js";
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
  const advice = "add a new job with the same data";
  if (state !== "failed") refuse("retrying a completed job", advice);
  if (isReset) refuse("resetAttemptsMade and resetAttemptsStarted", advice);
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
    const order = () => write("POST", `jobs/${row.id}/${verb}`).catch(ignoring("wrong_state"));
    if (stateOf(row) !== state || !(await order())) throw notInState(id, state, command);
  }

  async function pause(on: boolean): Promise<void> {
    const order = write("POST", `queues/${queue.name}/${on ? "pause?create=true" : "resume"}`);
    await (on ? order : order.catch(ignoring("not_found")));
  }

  /** Returns the jobs that it has removed, which are not those that have started meanwhile. */
  async function removeEach(rows: Row[]): Promise<Row[]> {
    const removed: Row[] = [];
    for (const row of rows) if (await queue.remove(row)) removed.push(row);
    return removed;
  }

  async function remove(id: string): Promise<number> {
    const row = await queue.find(id);
    if (!row || (await queue.remove(row))) return 1;
    const now = await queue.find(id); // it may have ended, or been retried
    return Number(!now || (await queue.remove(now)));
  }

  /** After a broker restart, running jobs look ready. This makes a drain wait for their workers. */
  async function checkNoneMayBeRunning(): Promise<void> {
    const oldest = await queue.list("waiting", { max: CHECKED_JOBS, oldestFirst: true });
    const message = "the broker has restarted, and its workers have not reconnected yet";
    if (oldest.some(mayBeRunning)) throw failureFromError("no_broker", message).error;
  }

  async function drain(withDelayed: boolean): Promise<void> {
    await checkNoneMayBeRunning();
    // Scheduled jobs come first, since they may become ready. Those with `deduplication` may
    // count as scheduled while they only wait.
    if (withDelayed) await orderAll("cancel", { state: "scheduled" });
    else if ((await queue.totals()).blocked)
      await removeEach(await queue.list("waiting", { test: (row) => row.blocked }));
    await orderAll("cancel", { state: "ready" });
  }

  return {
    pause,
    remove,
    drain,
    promote: (id) => orderOne(id, "delayed", "run-now", "promote"),

    async promoteJobs() {
      const rows = await queue.list("delayed", { oldestFirst: true });
      for (const { id } of rows.sort((a, b) => dueAt(a) - dueAt(b)))
        await orderJob(id, "run-now").catch(ignoring("wrong_state", "gone"));
      return 0;
    },

    async retryFinishedJob({ id }, state, options) {
      checkRetry(state, options?.resetAttemptsMade || options?.resetAttemptsStarted);
      await orderOne(`${id}`, "failed", "retry", "reprocessJob");
    },

    async retryFinishedJobs(state = "failed", _count, until = Infinity) {
      checkRetry(state);
      await queue.order("retry", await trimmers.parked.listKept(until));
      return 0;
    },

    async cleanJobsByState(state, before, limit) {
      const isWaiting = ["wait", "waiting", "prioritized"].includes(state);
      function test(row: Row): boolean {
        const job = rowToJson(row);
        if (isWaiting && Boolean(job.priority) !== (state === "prioritized")) return false;
        return (job.finishedOn ?? job.processedOn ?? job.timestamp) <= before;
      }
      const type = isWaiting ? "waiting" : state;
      const rows = await queue.list(type, { test, max: limit || Infinity, oldestFirst: true });
      if (state !== "completed" && state !== "failed") return (await removeEach(rows)).map(idOf);
      await queue.order(deleteVerb(state), musterIds(rows));
      return rows.map(idOf);
    },

    async obliterate({ force }) {
      if (!force && (await queue.totals()).running)
        throw new Error("Cannot obliterate queue with active jobs");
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

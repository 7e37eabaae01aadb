// `getMetrics()`: the totals come from the broker, and the points from the history of muster web.
import type { IQueueBackend } from "bullmq";
import { ignoreUnsupported, type RemoteQueue } from "./remote-queue.js";
import { read, shared } from "./requests.js";

type Type = "completed" | "failed";

interface Totals {
  queue: string;
  completed: number;
  cancelled: number;
  /** Attempts, and not jobs. */
  failed: number;
  /** Older versions of muster web omit this. */
  parked_ever?: number;
}

interface History {
  begin: string;
  step_s: number;
  queues: Record<string, (number | null)[]>[];
}

const MINUTE_MS = 60_000;
/** Three days in steps of ten minutes, and the last hour by the minute. The later one wins. */
const SPANS: Record<string, string>[] = [{ span: "3d" }, { span: "1h", points: "60" }];

const readTotals = shared(async () => {
  const rows = await read<Totals[]>("queues", { metrics: "true" }).catch(ignoreUnsupported);
  return rows ?? read<Totals[]>("queues");
});

/** The broker counts a job that fails with `removeOnFail: true` as cancelled, like a removed one. */
function countFailed({ failed, cancelled, parked_ever: parked = failed }: Totals): number {
  const otherFailures = Math.max(0, failed - parked);
  return parked + Math.min(otherFailures, cancelled);
}

async function readTotal({ name }: RemoteQueue, type: Type): Promise<number> {
  const brokers = (await readTotals()).filter(({ queue }) => queue === name);
  const counts = brokers.map((row) => (type === "completed" ? row.completed : countFailed(row)));
  return counts.reduce((sum, count) => sum + count, 0);
}

/** Returns the number of jobs in each minute, oldest first. Minutes count from 1970. */
async function readMinutes(queue: RemoteQueue, type: Type): Promise<Map<number, number>> {
  const figure = `${type}_per_s`;
  const minutes = new Map<number, number>();
  for (const span of SPANS) {
    const history = await read<History>("history", { queue: queue.name, figure, ...span });
    const minutesPerStep = history.step_s / 60;
    let minute = Date.parse(history.begin) / MINUTE_MS;
    for (const rate of history.queues[0]?.[figure] ?? [])
      for (let i = 0; i < minutesPerStep; i++) minutes.set(minute++, 60 * (rate ?? 0));
  }
  return minutes;
}

/** Rounds the running sum instead of each value, so that rare jobs are not rounded away. */
function roundAll(values: number[]): number[] {
  let sum = 0;
  return values.map((value) => {
    const before = Math.round(sum);
    sum += value;
    return Math.round(sum) - before;
  });
}

export function metricsMethods(queue: RemoteQueue) {
  return {
    /** As on Redis, the points are whole minutes, the newest first, back to the first job. */
    async getMetrics(type, start = 0, end = -1) {
      const [total, minutes] = await Promise.all([
        readTotal(queue, type),
        readMinutes(queue, type),
      ]);
      const now = Math.floor(Date.now() / MINUTE_MS);
      const past = [...minutes].filter(([minute]) => minute < now);
      const points = roundAll(past.map(([, jobs]) => jobs)).reverse();
      while (points.at(-1) === 0) points.pop();
      const inThisMinute = Math.min(total, Math.round(minutes.get(now) ?? 0));
      const meta = [total, total && now * MINUTE_MS, points.length && total - inThisMinute];
      const range = points.slice(start, end + 1 || undefined);
      return [meta.map(String), range.map(String), points.length];
    },
  } satisfies Partial<IQueueBackend>;
}

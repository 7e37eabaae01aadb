// A Worker's `limiter`, and a Queue's global concurrency and rate, are the queue's limit in muster.
import type { IQueueBackend, RateLimiterOptions } from "bullmq";
import { parseDuration } from "../duration.js";
import { toDuration, toMillis } from "./format.js";
import { type RemoteQueue, read, shared, write } from "./remote-queue.js";

interface Limit {
  queue: string | null;
  group_key: string | null;
  each_group: boolean;
  concurrency: number | null;
  rate: string | null;
  burst: number | null;
  used: number;
  held_until: string | null;
}

const NO_RATE = { rate: null, burst: null };

const readLimits = shared(() => read<Limit[]>("limits"));

async function readLimit({ name }: RemoteQueue): Promise<Partial<Limit>> {
  const all = await readLimits();
  return all.find((one) => one.queue === name && !one.group_key && !one.each_group) ?? {};
}

async function changeLimit({ name }: RemoteQueue, change: object): Promise<number> {
  await write("PUT", "limits", JSON.stringify({ queue: name, ...change }));
  return 1;
}

const formatRate = (max: unknown, duration: unknown) => `${max}/${toDuration(Number(duration))}`;

/** "10/2s" → 10 and 2000 */
function parseRate(rate: string): RateLimiterOptions {
  const [max, per = ""] = rate.split("/");
  return { max: Number(max), duration: parseDuration(/^\d/.test(per) ? per : `1${per}`, "rate") };
}

/** A burst of 1 marks a Worker's limiter. Any other rate was set on purpose, and wins over it. */
const isFromLimiter = ({ burst }: Partial<Limit>) => burst === 1;

/** Sets the queue's rate to the Worker's `limiter`, or removes the one that older code has set. */
export async function applyLimiter(queue: RemoteQueue, limiter?: RateLimiterOptions) {
  const limit = await readLimit(queue);
  if (limit.rate && !isFromLimiter(limit)) return;
  const { max, duration } = limit.rate ? parseRate(limit.rate) : ({} as RateLimiterOptions);
  if (max === limiter?.max && duration === limiter?.duration) return;
  const rate = limiter && formatRate(limiter.max, limiter.duration);
  await changeLimit(queue, rate ? { rate, burst: 1 } : NO_RATE);
  if (!rate)
    console.warn(`muster: a Worker has removed the limiter ${limit.rate} of ${queue.name}`);
}

export function limitMethods(queue: RemoteQueue) {
  /** The fields that only describe the Queue object, such as its version. */
  const local: Record<string, string> = {};

  async function getQueueMeta(): Promise<Record<string, string>> {
    const [limit, { paused }] = await Promise.all([readLimit(queue), queue.totals()]);
    const rate = limit.rate && !isFromLimiter(limit) ? parseRate(limit.rate) : {};
    const fields = { ...local, ...rate, concurrency: limit.concurrency, paused: paused && 1 };
    const present = Object.entries(fields).filter(([, value]) => value);
    return Object.fromEntries(present.map(([name, value]) => [name, String(value)]));
  }

  return {
    getQueueMeta,
    getQueueMetaField: async (field) => local[field] ?? (await getQueueMeta())[field] ?? null,
    hasQueueMetaField: async (field) => field in (await getQueueMeta()),
    async getQueueMetaFields(fields) {
      const meta = await getQueueMeta();
      return fields.map((field) => meta[field] ?? null);
    },
    async setQueueMeta({ concurrency, max, duration, ...rest }) {
      Object.assign(local, rest);
      if (concurrency !== undefined) await changeLimit(queue, { concurrency });
      if (max !== undefined)
        await changeLimit(queue, { rate: formatRate(max, duration), burst: null });
      return 1;
    },
    async removeQueueMetaFields(fields) {
      if (fields.includes("concurrency")) return changeLimit(queue, { concurrency: null });
      return isFromLimiter(await readLimit(queue)) ? 0 : changeLimit(queue, NO_RATE);
    },
    async isMaxed() {
      const { used = 0, concurrency } = await readLimit(queue);
      return used >= (concurrency ?? Infinity);
    },
    async setRateLimit(ms) {
      await changeLimit(queue, { hold: toDuration(ms) });
    },
    removeRateLimitKey: () => changeLimit(queue, { hold: "0s" }),
    /** Without a hold, it returns -2, as Redis does for a key that is missing. */
    async getRateLimitTtl() {
      const leftMs = (toMillis((await readLimit(queue)).held_until) ?? 0) - Date.now();
      return leftMs > 0 ? leftMs : -2;
    },
  } satisfies Partial<IQueueBackend>;
}

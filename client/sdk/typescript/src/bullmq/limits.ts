// Stores a Worker's `limiter`, and a Queue's global concurrency and rate, as the queue's limit.
import type { IQueueBackend, RateLimiterOptions } from "bullmq";
import { queueChange } from "./call-order.js";
import { ignoring } from "./errors.js";
import { toDuration, toMillis } from "./format.js";
import { globalRateOf, isFromLimiter, isSameRate, type Rate, toRate } from "./rates.js";
import type { RemoteQueue } from "./remote-queue.js";
import { read, shared, write } from "./requests.js";

interface Limit extends Rate {
  queue: string | null;
  group_key: string | null;
  each_group: boolean;
  concurrency: number | null;
  used: number;
  held_until: string | null;
}

const DEPLOY_MAX_MS = 3_600_000;
const NO_RATE = { rate: null, burst: null };
/** The TTL that Redis reports for a key that does not exist. */
const NO_TTL = -2;

const readLimits = shared(() => read<Limit[]>("limits"));

async function readLimit({ name }: RemoteQueue): Promise<Partial<Limit>> {
  const limits = await readLimits();
  const ofWholeQueues = limits.filter((limit) => !limit.group_key && !limit.each_group);
  return ofWholeQueues.find((limit) => limit.queue === name) ?? {};
}

async function changeLimit({ name }: RemoteQueue, change: object): Promise<number> {
  await write("PUT", "limits", JSON.stringify({ queue: name, ...change }));
  return 1;
}

/** The limiters of the Workers that are open in this process. */
const openLimiters = new Set<Limiter>();

/** Keeps the queue's rate equal to a Worker's `limiter`, unless someone has set another rate. */
export class Limiter {
  readonly rate: Rate | undefined;
  #removedAt: number | undefined;

  constructor(
    readonly queue: RemoteQueue,
    options: RateLimiterOptions | undefined,
  ) {
    this.rate = options && toRate(options, "limiter");
  }

  /** Sets the limiter, or changes or removes the one that older code has set. */
  async apply(): Promise<void> {
    const limit = await readLimit(this.queue);
    const wanted = this.rate ?? NO_RATE;
    const hasGlobalRate = limit.rate && !isFromLimiter(limit);
    if (hasGlobalRate || isSameRate(limit, wanted)) return;

    await changeLimit(this.queue, wanted);

    const isFirstRemoval = !this.rate && !this.#removedAt;
    if (!isFirstRemoval) return;
    this.#removedAt = performance.now();
    console.warn(
      `muster: removed the rate limit (${limit.rate}) from queue ${this.queue.name} ` +
        "because this Worker has no limiter configured",
    );
  }

  /** Undoes the changes of Workers that have gone. Old Workers put their limiter back during a
   * deploy, so a new Worker that has removed it keeps doing so for a while. */
  async check(): Promise<void> {
    const isDeploying = this.#removedAt && performance.now() - this.#removedAt < DEPLOY_MAX_MS;
    if (this.rate || isDeploying) await this.apply();
  }

  open(): void {
    if (this.rate) openLimiters.add(this);
  }

  close(): void {
    openLimiters.delete(this);
  }
}

/** Returns the limiter of a Worker in this process. Other Workers restore theirs later. */
function localLimiterRate({ name }: RemoteQueue): Rate {
  const newest = [...openLimiters].findLast(({ queue }) => queue.name === name);
  return newest?.rate ?? NO_RATE;
}

/** Removes all of a queue's limit except a Worker's limiter. */
export async function resetLimit(queue: RemoteQueue): Promise<void> {
  const limit = await readLimit(queue);
  const { rate, burst } = isFromLimiter(limit) ? limit : localLimiterRate(queue);
  await write("DELETE", `limits?queue=${queue.name}`).catch(ignoring("not_found"));
  if (rate) await changeLimit(queue, { rate, burst });
}

export function limitMethods(queue: RemoteQueue) {
  /** The fields that only describe the Queue object, such as its version. */
  const local: Record<string, string> = {};

  async function getQueueMeta(): Promise<Record<string, string>> {
    const [limit, { paused }] = await Promise.all([readLimit(queue), queue.totals()]);
    const rate = globalRateOf(limit);
    const fields = { ...local, ...rate, concurrency: limit.concurrency, paused: paused ? 1 : 0 };

    const meta: Record<string, string> = {};
    for (const [name, value] of Object.entries(fields)) {
      if (value) meta[name] = String(value);
    }
    return meta;
  }

  return {
    getQueueMeta,

    async getQueueMetaField(field) {
      const localValue = local[field] ?? null;
      if (localValue !== null) return localValue;

      const meta = await getQueueMeta();
      return meta[field] ?? null;
    },

    async hasQueueMetaField(field) {
      const meta = await getQueueMeta();
      return field in meta;
    },

    async getQueueMetaFields(fields) {
      const meta = await getQueueMeta();
      return fields.map((field) => meta[field] ?? null);
    },

    async setQueueMeta({ concurrency, max, duration, ...rest }) {
      Object.assign(local, rest);
      if (concurrency === undefined && max === undefined) return 1;

      const quota = { max: Number(max), duration: Number(duration) };
      const rate = max === undefined ? {} : toRate(quota, "global");
      return queue.call(queueChange(), () => changeLimit(queue, { concurrency, ...rate }));
    },

    async removeQueueMetaFields(fields) {
      if (fields.includes("concurrency")) return changeLimit(queue, { concurrency: null });
      const limit = await readLimit(queue);
      if (isFromLimiter(limit)) return 0;
      return changeLimit(queue, localLimiterRate(queue));
    },

    async isMaxed() {
      const { used = 0, concurrency } = await readLimit(queue);
      return used >= (concurrency ?? Infinity);
    },

    async setRateLimit(ms) {
      await changeLimit(queue, { hold: toDuration(ms) });
    },

    removeRateLimitKey: () => changeLimit(queue, { hold: "0s" }),

    async getRateLimitTtl() {
      const limit = await readLimit(queue);
      const heldUntil = toMillis(limit.held_until) ?? 0;
      const leftMs = heldUntil - Date.now();
      return leftMs > 0 ? leftMs : NO_TTL;
    },
  } satisfies Partial<IQueueBackend>;
}

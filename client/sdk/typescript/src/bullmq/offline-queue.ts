// Holds calls while muster is down, and repeats them when it is back, as ioredis does.
import { setTimeout as pause } from "node:timers/promises";
import { MusterError } from "../errors.js";
import { isTemporaryRefusal } from "../transport/failure.js";
import { timeoutMs } from "../state.js";
import { offlineWaitMs, type RedisOptions } from "./connection.js";
import { isOutageError, isReady, shared } from "./requests.js";

const PROBE_PAUSE_MS = 250;
/** How long calls still wait after `close()`. It covers a quick restart of muster. */
const CLOSE_WAIT_MS = 2000;
const HELD_MAX_BYTES = 128 * 2 ** 20;
/** The memory that a call or a job takes, without its data. */
export const CALL_BYTES = 4096;

/** The memory that the open calls of the whole process take. */
let heldBytes = 0;

/** Pauses, and says whether muster is back. All waiting calls share one request. */
export const probe = shared(() => pause(PROBE_PAUSE_MS).then(isReady));

/** For `close()`, which may be waiting for the calls of an object that stays open. */
export async function waitUnlessDown(calls: Promise<unknown> | undefined): Promise<void> {
  if (!calls) return;

  const ended = calls.then(() => true);
  const cancel = new AbortController();
  const isDownSoon = async () => {
    await pause(CLOSE_WAIT_MS, undefined, { signal: cancel.signal });
    return !(await isReady());
  };

  let isOver = false;
  while (!isOver) isOver = await Promise.race([ended, isDownSoon()]);
  cancel.abort();
}

/** The calls of one Queue, Worker or QueueEvents. Times are those of `performance.now()`. */
export class OfflineQueue {
  /** After `close()`, the time at which all calls stop waiting. */
  closesAt = Infinity;
  /** The latest failure, until a call succeeds. */
  outage: { error: MusterError; at: number } | undefined;

  constructor(
    private readonly options: RedisOptions,
    private readonly onOutage: (error: Error) => void,
  ) {}

  /** Runs a call of the application, which counts towards the memory limit and can time out. */
  run<T>(body: (call: PendingCall) => Promise<T>, bytes = CALL_BYTES): Promise<T> {
    const hasRoom = heldBytes < HELD_MAX_BYTES;
    const call = new PendingCall(this, offlineWaitMs(this.options), hasRoom);
    const result = body(call).finally(() => {
      heldBytes -= bytes;
    });
    heldBytes += bytes;

    const { commandTimeout } = this.options;
    return commandTimeout ? call.withTimeout(result, commandTimeout) : result;
  }

  /** Repeats a request that the backend makes by itself. */
  retry<T>(attempt: () => Promise<T>, limitMs = Infinity): Promise<T> {
    const waitMs = Math.min(offlineWaitMs(this.options), limitMs);
    return new PendingCall(this, waitMs, true).retry(attempt);
  }

  recordFailure(error: MusterError): void {
    const isNew = !this.outage;
    this.outage = { error, at: performance.now() };
    const isOpen = this.closesAt === Infinity;
    if (isNew && isOpen) this.onOutage(error);
  }

  close(force: boolean): void {
    const graceMs = force ? 0 : CLOSE_WAIT_MS;
    this.closesAt = Math.min(this.closesAt, performance.now() + graceMs);
  }
}

export class PendingCall {
  readonly #began = performance.now();
  #timeout: MusterError | undefined;

  constructor(
    private readonly queue: OfflineQueue,
    private readonly waitMs: number,
    private readonly hasRoom: boolean,
  ) {}

  get ageMs(): number {
    return performance.now() - this.#began;
  }

  /** The error with which the call must give up. A failure of an earlier call counts too, or else
   * a long line of calls would have to fail one by one. */
  get finalError(): MusterError | undefined {
    if (this.#timeout) return this.#timeout;

    const { outage, closesAt } = this.queue;
    if (!outage || outage.at < this.#began) return undefined;
    if (!this.hasRoom) {
      const reason = "too many calls are waiting for muster (the 128 MiB buffer is full)";
      return new MusterError(outage.error.code, `${reason}: ${outage.error.message}`);
    }

    const limitMs = isTemporaryRefusal(outage.error) ? timeoutMs() : Infinity;
    const isOverdue = this.ageMs >= Math.min(this.waitMs, limitMs);
    const isClosed = performance.now() >= closesAt;
    return isOverdue || isClosed ? outage.error : undefined;
  }

  recordFailure(error: MusterError): void {
    this.queue.recordFailure(error);
  }

  recordAnswer(): void {
    this.queue.outage = undefined;
  }

  /** Repeats `attempt` until muster answers it, or the call must give up. */
  async retry<T>(attempt: () => Promise<T>): Promise<T> {
    // Without a broker, muster web would hold the request until it times out.
    const { outage } = this.queue;
    if (outage && !this.finalError) {
      const isBack = await probe();
      if (!isBack) await this.#waitOut(outage.error);
    }

    while (true) {
      if (this.finalError) throw this.finalError;
      try {
        const value = await attempt();
        this.recordAnswer();
        return value;
      } catch (error) {
        if (!isOutageError(error)) throw error;
        await this.#waitOut(error);
      }
    }
  }

  async #waitOut(error: MusterError): Promise<void> {
    let isBack = false;
    while (!isBack) {
      this.recordFailure(error);
      if (this.finalError) return;
      isBack = await probe();
    }
  }

  /** As with ioredis, a request that is under way at the timeout can still take effect. */
  withTimeout<T>(result: Promise<T>, ms: number): Promise<T> {
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => {
        this.#timeout = new MusterError("timeout", "Command timed out");
        reject(this.#timeout);
      }, ms);
      result.then(resolve, reject).finally(() => clearTimeout(timer));
    });
  }
}

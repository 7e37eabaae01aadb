// Failing fast: once muster has taken no jobs for a whole timeout, later submits do not wait.
import { invalidError, type MusterError } from "../errors.js";
import { readEnv, state, timeoutMs } from "../state.js";
import { Call } from "./http.js";

const QUIET_MS = 5 * 60_000;

function isFailFastOn(): boolean {
  const setting = String(state.config.failFast ?? readEnv("MUSTER_FAIL_FAST") ?? true);
  if (/^(true|1|yes|on)$/i.test(setting)) return true;
  if (/^(false|0|no|off)$/i.test(setting)) return false;
  throw invalidError(`MUSTER_FAIL_FAST must be true or false, got "${setting}"`);
}

/** What the process knows about one list of URLs. Times are those of `performance.now()`. */
export class Outage {
  #answeredAt = -Infinity;
  #failedAt = -Infinity;
  /** The timeout that has passed in vain, or 0. */
  #waitedMs = 0;
  #isAsking = false;

  get failsFast(): boolean {
    const isRecent = performance.now() - this.#failedAt < QUIET_MS;
    return isFailFastOn() && isRecent && timeoutMs() <= this.#waitedMs;
  }

  /** Begins the outage, unless a broker has answered another call meanwhile. */
  recordTimeout(timedOut: Call): void {
    if (this.#answeredAt > timedOut.began.steady) return;
    this.#waitedMs = timedOut.limitMs;
    this.#failedAt = performance.now();
  }

  /** muster may be back, but too slow for a short try, so it is asked with the whole timeout. */
  async recordFailedTry({ code }: MusterError): Promise<void> {
    this.#failedAt = performance.now();
    if (code !== "unreachable" || this.#isAsking) return;

    const call = new Call({ singleTry: true, background: true });
    this.#isAsking = true;
    do {
      const reply = await call.send("GET", "/readyz").catch(() => "");
      const isReady = typeof reply === "string" && reply.includes('"ready":true');
      if (isReady) this.recordAnswer();
    } while (this.#waitedMs && call.failOver());
    this.#isAsking = false;
  }

  recordAnswer(): void {
    this.#answeredAt = performance.now();
    this.#waitedMs = 0;
  }
}

export function outageOf({ urls }: Call): Outage {
  const key = urls.join();
  state.outages ??= {};
  state.outages[key] ??= new Outage();
  return state.outages[key];
}

// Failing fast: once a submit has reached no broker for a whole timeout, later ones do not wait.
import { invalidError } from "./errors.js";
import { type Call, type Failure, UNREACHED_CODES } from "./http.js";
import { readEnv, state, timeoutMs } from "./state.js";

const QUIET_MS = 5 * 60_000;
/** These errors do not show whether a broker is up: `muster web` or a proxy may give them alone. */
const UNCLEAR_CODES = ["invalid", "too_big", "denied", "busy", "shutting_down", "bad_answer"];

export function reachedNoBroker({ error, inDoubt }: Failure): boolean {
  return inDoubt || UNREACHED_CODES.includes(error.code);
}

export function isFromBroker(failure: Failure): boolean {
  return !reachedNoBroker(failure) && !UNCLEAR_CODES.includes(failure.error.code);
}

function isFailFastOn(): boolean {
  const setting = String(state.config.failFast ?? readEnv("MUSTER_FAIL_FAST") ?? true);
  if (setting === "true" || setting === "false") return setting === "true";
  throw invalidError(`MUSTER_FAIL_FAST is "${setting}"; use true or false`);
}

/** What the process knows about one list of URLs. Times are those of `performance.now()`. */
export class Outage {
  #answeredAt = -Infinity;
  #failedAt = -Infinity;
  /** The timeout that has passed in vain, or 0. */
  #waitedMs = 0;

  get failsFast(): boolean {
    const isRecent = performance.now() - this.#failedAt < QUIET_MS;
    return isFailFastOn() && isRecent && timeoutMs() <= this.#waitedMs;
  }

  /** Begins the outage, unless a broker has answered another call meanwhile. */
  begin(timedOut: Call): void {
    if (this.#answeredAt > timedOut.began.steady) return;
    this.#waitedMs = timedOut.limitMs;
    this.extend();
  }

  extend(): void {
    this.#failedAt = performance.now();
  }

  end(): void {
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

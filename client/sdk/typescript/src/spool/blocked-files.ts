// Remembers the files whose jobs a proxy refuses, since a firewall may ban a host that insists.
import type { Failure } from "../failure.js";

const REST_MIN_MS = 3000;
const REST_PER_JOB_MS = 1000;
const REST_MAX_MS = 300_000;

export class BlockedFiles {
  readonly #failures = new Map<string, Failure>();
  #jobs = 0;
  #retryAt = 0;

  add(name: string, failure: Failure): void {
    this.#failures.set(name, failure);
    this.#jobs++;
    const restMs = Math.min(REST_MIN_MS + this.#jobs * REST_PER_JOB_MS, REST_MAX_MS);
    this.#retryAt = performance.now() + restMs;
  }

  failureOf(name: string): Failure | undefined {
    return this.#failures.get(name);
  }

  forgetIfDue(): void {
    if (performance.now() < this.#retryAt) return;
    this.#failures.clear();
    this.#jobs = 0;
  }
}

// Remembers the lines that a proxy refuses, since a firewall may ban a host that keeps trying.
import type { Failure } from "../failure.js";

const REST_MIN_MS = 3000;
const REST_PER_JOB_MS = 1000;
const REST_MAX_MS = 300_000;
const LINES_MAX = 10_000;

// Loaded by the first pass, since node:crypto would slow down the import of the library.
let createHash: typeof import("node:crypto").createHash;

const hashOf = (raw: string) => createHash("sha256").update(raw).digest("base64");

export class BlockedLines {
  readonly #failures = new Map<string, Failure>();
  #retryAt = 0;

  add(raw: string, failure: Failure): void {
    if (this.#failures.size >= LINES_MAX) return;
    this.#failures.set(hashOf(raw), failure);
    const restMs = Math.min(REST_MIN_MS + this.#failures.size * REST_PER_JOB_MS, REST_MAX_MS);
    this.#retryAt = performance.now() + restMs;
  }

  failureOf(raw: string): Failure | undefined {
    return this.#failures.size ? this.#failures.get(hashOf(raw)) : undefined;
  }

  /** Must be called before each pass. Forgets the lines once they are due for another try. */
  async beginPass(): Promise<void> {
    createHash ??= (await import("node:crypto")).createHash;
    if (performance.now() >= this.#retryAt) this.#failures.clear();
  }
}

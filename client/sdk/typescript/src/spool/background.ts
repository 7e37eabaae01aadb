// When the spool delivers and syncs. Only the last delivery at exit keeps the process alive.
import { AsyncResource } from "node:async_hooks";
import { fetchMaxPayload } from "../payload.js";
import { Delivery } from "./delivery.js";
import type { Folder } from "./folder.js";
import { ifUnlocked } from "./lock.js";
import { log } from "./log.js";

const LOOK_MS = 1000;
const COLLECT_MS = 20;
const REST_MAX_MS = 10_000;
const REFRESH_MS = 10_000;
const SYNC_MS = 500;
const EXIT_MS = 1000;

// Bound here, so that delivery does not inherit the trace or the stores of a web request.
const later = AsyncResource.bind((action: () => unknown, ms: number) =>
  setTimeout(action, ms).unref(),
);

export class Background {
  maxPayload = Infinity;
  readonly #folder: Folder;
  readonly #delivery: Delivery;
  readonly #isActive: () => boolean;
  /** This process's newest file, and the newest that it wrote because of an outage. */
  #newest: string | undefined;
  #newestOfOutage: string | undefined;
  #isOutageLogged = false;
  #hasNewFiles = false;
  #restUntil = 0;
  #refreshAt = 0;
  /** Undefined during a look. */
  #lookTimer: NodeJS.Timeout | undefined;
  #syncTimer: NodeJS.Timeout | undefined;
  #exitTimer: NodeJS.Timeout | undefined;

  constructor(folder: Folder, isActive: () => boolean) {
    this.#folder = folder;
    this.#delivery = new Delivery(folder);
    this.#isActive = isActive;
    this.#scheduleLook();
    process.on("beforeExit", () => this.#deliverBeforeExit()).on("exit", () => folder.syncAtExit());
  }

  get isInOutage(): boolean {
    return this.#folder.has(this.#newestOfOutage);
  }

  get isSyncBehind(): boolean {
    const [writtenAt = Infinity] = this.#folder.unsynced.values();
    return performance.now() - writtenAt > 2 * SYNC_MS;
  }

  noteFile(name: string, isOfOutage: boolean): void {
    this.#newest = name;
    if (isOfOutage) this.#newestOfOutage = name;
    this.#syncTimer ??= later(() => this.#sync(), SYNC_MS);
    this.hurry();
  }

  noteFailure({ message }: Error): void {
    this.#delivery.failed = true;
    if (!this.#isOutageLogged) log("warn", `spooling jobs in ${this.#folder.path}: ${message}`);
    this.#isOutageLogged = true;
  }

  hurry(): void {
    if (this.#hasNewFiles) return;
    this.#hasNewFiles = true;
    if (this.#lookTimer && !this.#delivery.failed) this.#scheduleLook();
  }

  #scheduleLook(): void {
    const isUrgent = (this.#hasNewFiles || this.#exitTimer) && !this.#delivery.failed;
    const restMs = this.#exitTimer ? 0 : this.#restUntil - performance.now();
    clearTimeout(this.#lookTimer);
    this.#lookTimer = later(() => this.#look(), Math.max(isUrgent ? COLLECT_MS : LOOK_MS, restMs));
  }

  async #look(): Promise<void> {
    this.#lookTimer = undefined;
    this.#hasNewFiles = false;
    if (this.#isActive()) await this.#deliver().catch((error) => this.noteFailure(error));
    if (this.#exitTimer && !this.#hasDeliverableFiles) this.#allowExit();
    this.#scheduleLook();
  }

  async #deliver(): Promise<void> {
    const folder = this.#folder;
    const began = performance.now();
    // The pass stops at this newest file, since a listing may see a file but miss an earlier one.
    const { newest } = await folder.survey();
    const restMs = Math.min(10 * (performance.now() - began), REST_MAX_MS);
    const goal = this.#newestOfOutage ?? (newest || undefined);
    try {
      const pass = async () => this.#delivery.pass(await folder.sortedNames(newest));
      if (newest) await ifUnlocked(folder.path, pass);
    } finally {
      this.#restUntil = performance.now() + restMs;
    }
    // Files that were written during the pass do not count, or a busy process would never catch up.
    if (!folder.has(goal)) this.#endOutage();
    void this.#refreshMaxPayload();
  }

  async #refreshMaxPayload(): Promise<void> {
    if (performance.now() < this.#refreshAt) return;
    this.#refreshAt = performance.now() + REFRESH_MS;
    const limit = await fetchMaxPayload({ background: true });
    if (limit < Infinity) this.maxPayload = limit;
  }

  #endOutage(): void {
    if (this.#isOutageLogged) log("warn", `the spool in ${this.#folder.path} has caught up`);
    this.#isOutageLogged = this.#delivery.failed = false;
    this.#newestOfOutage = undefined;
  }

  async #sync(): Promise<void> {
    const { unsynced, path } = this.#folder;
    const report = (error: Error) => log("error", `cannot sync ${path}: ${error.message}`, "sync");
    await this.#folder.sync([...unsynced.keys()]).catch(report);
    this.#syncTimer = unsynced.size ? later(() => this.#sync(), SYNC_MS) : undefined;
  }

  get #hasDeliverableFiles(): boolean {
    return !this.#delivery.failed && this.#folder.has(this.#newest);
  }

  #allowExit(): void {
    clearTimeout(this.#exitTimer);
    this.#exitTimer = this.#newest = undefined;
  }

  #deliverBeforeExit(): void {
    if (this.#exitTimer || !this.#hasDeliverableFiles) return;
    this.#exitTimer = setTimeout(() => this.#allowExit(), EXIT_MS);
    if (this.#lookTimer) this.#scheduleLook();
  }
}

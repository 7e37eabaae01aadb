// When the spool delivers and syncs. Only the last delivery at exit keeps the process alive.
import { AsyncResource } from "node:async_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import { MusterError } from "../errors.js";
import { fetchMaxPayload } from "../payload.js";
import { Pass } from "./delivery.js";
import type { Folder } from "./folder.js";
import { ifUnlocked } from "./lock.js";
import { log } from "./log.js";

const LOOK_MS = 1000;
const COLLECT_MS = 20;
const PAUSE_MAX_MS = 10_000;
const REFRESH_MS = 10_000;
const SYNC_MS = 500;
const EXIT_MS = 1000;

const pause = (ms: number) => sleep(ms, undefined, { ref: false });

// Bound here, so that the loops do not inherit the trace or the stores of a web request.
const repeat = AsyncResource.bind(async (step: () => Promise<unknown>) => {
  while (true) await step();
});

/** Waits for a condition, and returns whether it came true in time. */
export async function poll(isMet: () => boolean | Promise<boolean>, end: number): Promise<boolean> {
  while (!(await isMet())) {
    if (performance.now() >= end) return false;
    await sleep(COLLECT_MS);
  }
  return true;
}

export class Background {
  maxPayload = Infinity;
  /** During an outage: the file whose delivery ends it. */
  outageFile: string | undefined;
  #newestOwn: string | undefined;
  #refreshAt = 0;
  #wake = () => {};
  #woken = this.#nextWake();

  constructor(
    private readonly folder: Folder,
    private readonly isActive: () => boolean,
  ) {
    void repeat(() => this.#waitAndLook());
    void repeat(() =>
      pause(SYNC_MS).then(() => folder.sync([...folder.unsynced]).catch(this.#report)),
    );
    process.on("beforeExit", () => this.#deliverBeforeExit()).on("exit", () => folder.syncAtExit());
  }

  noteFile(name: string): void {
    this.#newestOwn = name;
    this.#wake();
  }

  noteOutage(cause: Error | undefined): void {
    if (!this.outageFile) log("warn", `spooling jobs in ${this.folder.path}: ${cause?.message}`);
    this.outageFile = this.#newestOwn;
  }

  #nextWake(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
    });
  }

  async #waitAndLook(): Promise<void> {
    await Promise.race([this.#woken, pause(LOOK_MS)]);
    await pause(COLLECT_MS);
    this.#woken = this.#nextWake();
    if (!this.isActive()) return;
    const began = performance.now();
    const pass = new Pass(this.folder);
    const hasFailed = await this.#look(pass).catch(this.#report);
    const isStuck = hasFailed || pass.hasHeldLines;
    if (!isStuck && pass.networkMs) return;
    // Files that cannot be delivered, or that another process delivers, must not take much CPU.
    const busyMs = performance.now() - began - pass.networkMs;
    await pause(Math.min(Math.max(isStuck ? LOOK_MS : 0, 5 * busyMs), PAUSE_MAX_MS));
    if (isStuck || this.folder.has(this.#newestOwn)) this.#wake();
  }

  async #look(pass: Pass): Promise<void> {
    // Files that are written during the look do not count, or a busy process would never catch up.
    const goal = this.outageFile;
    // The pass stops at this newest file, since a listing may see a file but miss an earlier one.
    const { newest } = await this.folder.survey();
    if (newest) await ifUnlocked(this.folder.path, () => pass.run(newest));
    if (goal && !this.folder.has(goal)) {
      this.outageFile = undefined;
      log("warn", `the spool in ${this.folder.path} has caught up`);
    }
    if (performance.now() >= this.#refreshAt) void this.#refreshMaxPayload();
  }

  readonly #report = (error: Error): true => {
    if (error instanceof MusterError && this.folder.has(this.#newestOwn)) this.noteOutage(error);
    else
      log(
        "error",
        `jobs wait in ${this.folder.path}: ${error.message}`,
        Object(error).code ?? "other",
      );
    return true;
  };

  async #refreshMaxPayload(): Promise<void> {
    this.#refreshAt = performance.now() + REFRESH_MS;
    const limit = await fetchMaxPayload({ background: true });
    if (limit < Infinity) this.maxPayload = limit;
  }

  async #deliverBeforeExit(): Promise<void> {
    const isOver = () => Boolean(this.outageFile) || !this.folder.has(this.#newestOwn);
    await poll(isOver, performance.now() + EXIT_MS);
    this.#newestOwn = undefined; // the event comes again after this wait
  }
}

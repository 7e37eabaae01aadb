// When the spool delivers and syncs. Only the last delivery at exit keeps the process alive.
import { AsyncResource } from "node:async_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import { MusterError } from "../errors.js";
import { fetchMaxPayload } from "../payload.js";
import { Pass } from "./delivery.js";
import { type Folder, reserveTime } from "./folder.js";
import { ifUnlocked } from "./lock.js";
import { log } from "./log.js";

export const LOOK_MS = 1000;
const COLLECT_MS = 20;
const REST_FACTOR = 5;
const PAUSE_MAX_MS = 10_000;
const REFRESH_MS = 10_000;
const SYNC_MS = 500;
const EXIT_MS = 1000;

export const pause = (ms: number) => sleep(ms, undefined, { ref: false });

// Bound here, so that the loops do not inherit the trace or the stores of a web request.
const repeat = AsyncResource.bind(async (step: () => Promise<unknown>) => {
  while (true) await step();
});

export class Background {
  maxPayload = Infinity;
  /** During an outage: the file whose delivery ends it. */
  outageFile: string | undefined;
  #newestOwn: string | undefined;
  #hasSubmitted = false;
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

  noteSubmit(): void {
    if (!this.#hasSubmitted) this.#wake();
    this.#hasSubmitted = true;
  }

  noteFile(name: string): void {
    this.#newestOwn = name;
    this.#wake();
  }

  noteOutage(cause: Error | undefined): void {
    if (!this.outageFile) log("warn", `spooling jobs in ${this.folder.path}: ${cause?.message}`);
    this.outageFile = this.#newestOwn;
  }

  /** Returns whether the files from before `time` were delivered before `givesUp()`. */
  async awaitDelivery(time: number, givesUp: () => boolean): Promise<boolean> {
    while (await this.folder.hasFileBefore(time)) {
      if (givesUp()) return false;
      this.#wake();
      await sleep(COLLECT_MS);
    }
    return true;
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
    const hasFailed = await this.#tryPass(pass).catch(this.#report);
    const isStuck = hasFailed || pass.hasHeldLines;
    if (!isStuck && pass.networkMs) return;
    // Files that cannot be delivered, or that another process delivers, must not take much CPU.
    const busyMs = performance.now() - began - pass.networkMs;
    await pause(Math.min(Math.max(isStuck ? LOOK_MS : 0, REST_FACTOR * busyMs), PAUSE_MAX_MS));
    if (isStuck || this.folder.has(this.#newestOwn)) this.#wake();
  }

  async #tryPass(pass: Pass): Promise<void> {
    // Files that are written during the look do not count, or a busy process would never catch up.
    const goal = this.outageFile;
    // The pass stops at this newest file, since a listing may see a file but miss an earlier one.
    const { newest } = await this.folder.survey();
    // Files that cannot be deleted must not be sent, and a bad folder should show before an outage.
    if (newest || this.#hasSubmitted) this.folder.ensureWritable();
    if (newest) await ifUnlocked(this.folder.path, () => pass.run(newest));
    if (goal && (pass.hasHeldLines || !this.folder.has(goal))) {
      this.outageFile = undefined;
      const news = pass.hasHeldLines ? "holds jobs, though muster answers again" : "has caught up";
      log("warn", `the spool ${this.folder.path} ${news}`);
    }
    if (performance.now() >= this.#refreshAt) void this.#refreshMaxPayload();
  }

  readonly #report = (error: NodeJS.ErrnoException): true => {
    const { message, code = "other" } = error;
    if (error instanceof MusterError && this.folder.has(this.#newestOwn)) this.noteOutage(error);
    else log("error", `the spool ${this.folder.path} is stuck: ${message}`, code);
    return true;
  };

  async #refreshMaxPayload(): Promise<void> {
    this.#refreshAt = performance.now() + REFRESH_MS;
    const limit = await fetchMaxPayload({ background: true });
    if (limit < Infinity) this.maxPayload = limit;
  }

  async #deliverBeforeExit(): Promise<void> {
    if (!this.#hasSubmitted || !this.isActive()) return;
    this.#hasSubmitted = false; // the event comes again after this wait
    const end = performance.now() + EXIT_MS;
    const givesUp = () => Boolean(this.outageFile) || performance.now() >= end;
    await this.awaitDelivery(reserveTime(0), givesUp);
  }
}

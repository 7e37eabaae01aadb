// When the spool delivers and syncs. Only the last delivery at exit keeps the process alive.
import { AsyncResource } from "node:async_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import type { Failure } from "../failure.js";
import { fetchMaxPayload } from "../precheck.js";
import { BlockedLines } from "./blocked-lines.js";
import { Pass } from "./delivery.js";
import { ExitWait, reportJobsLeft } from "./exit-wait.js";
import { ageMsOf, type Folder } from "./folder.js";
import { ifUnlocked } from "./lock.js";
import { log } from "./log.js";

export const LOOK_MS = 1000;
const COLLECT_MS = 20;
const REST_FACTOR = 5;
const PAUSE_MAX_MS = 10_000;
const REFRESH_MS = 10_000;
const SYNC_MS = 500;
const REST_AT_EXIT_MS = 500;
/** How long the exit waits for the files of other processes. */
const EXIT_MS = 1000;
/** A hook for `beforeExit` may submit after the first wait, but a timer would never stop. */
const EXIT_WAITS_MAX = 2;
const OLD_AGE_MS = 300_000;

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
  readonly #blocked = new BlockedLines();
  #exit: ExitWait | undefined;
  #exitWaitsLeft = EXIT_WAITS_MAX;
  #hasSubmitted = false;
  #refreshAt = 0;
  #wake = () => {};
  #woken = this.#nextWake();

  constructor(
    private readonly folder: Folder,
    private readonly isActive: () => boolean,
  ) {
    void repeat(() => this.#waitAndLook());
    void repeat(() => this.#waitAndSync());
    process.on("beforeExit", () => this.#deliverBeforeExit());
    process.on("exit", (status) => this.#finish(status));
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

  async #waitAndSync(): Promise<void> {
    await pause(SYNC_MS);
    const names = [...this.folder.unsynced];
    await this.folder.sync(names).catch(this.#report);
  }

  async #waitAndLook(): Promise<void> {
    await Promise.race([this.#woken, pause(LOOK_MS)]);
    await pause(COLLECT_MS);
    this.#woken = this.#nextWake();
    if (!this.isActive()) return;

    const began = performance.now();
    const exit = this.#exit; // an earlier pass may miss the files that the exit waits for
    const onStored = (name: string) => this.#exit?.noteStored(name);
    const pass = new Pass(this.folder, this.#blocked, onStored);
    const error: Error | undefined = await this.#tryPass(pass).catch((thrown) => thrown);
    if (error) this.#report(error, pass.failure);
    this.#reportIfOld(error);

    const isStuck = Boolean(error) || pass.hasHeldLines;
    const isWorthRetrying = error ? pass.failure?.maySpool : pass.isWorthRetrying;
    if (exit) exit.isFutile = isStuck && !isWorthRetrying;
    if (!isStuck && pass.networkMs) return;

    // Files that cannot be delivered, or that another process delivers, must not take much CPU.
    const busyMs = performance.now() - began - pass.networkMs;
    const restMinMs = isStuck ? LOOK_MS : 0;
    const restMs = Math.max(restMinMs, REST_FACTOR * busyMs);
    await this.#rest(Math.min(restMs, PAUSE_MAX_MS));
    if (isStuck || this.folder.has(this.#newestOwn)) this.#wake();
  }

  async #rest(ms: number): Promise<void> {
    for (let leftMs = ms; leftMs > 0; leftMs -= REST_AT_EXIT_MS) {
      await pause(Math.min(leftMs, REST_AT_EXIT_MS));
      if (this.#exit) return;
    }
  }

  async #tryPass(pass: Pass): Promise<void> {
    // Files that are written during the look do not count, or a busy process would never catch up.
    const goal = this.outageFile;
    // The pass stops at this newest file, since a listing may see a file but miss an earlier one.
    const { newest } = await this.folder.survey();
    // Files that cannot be deleted must not be sent, and a bad folder should show before an outage.
    if (newest || this.#hasSubmitted) this.folder.ensureWritable();
    if (newest) await ifUnlocked(this.folder.path, () => pass.run(newest));

    const outageHasEnded = goal && (pass.hasHeldLines || !this.folder.has(goal));
    if (outageHasEnded) {
      this.outageFile = undefined;
      const news = pass.hasHeldLines
        ? "still has undelivered jobs, although muster is reachable again"
        : "has caught up on its backlog";
      log("warn", `the spool at ${this.folder.path} ${news}`);
    }

    if (performance.now() >= this.#refreshAt) void this.#refreshMaxPayload();
  }

  readonly #report = (error: NodeJS.ErrnoException, failure?: Failure): void => {
    const { message, code = "other" } = error;
    if (failure && this.folder.has(this.#newestOwn)) this.noteOutage(error);
    if (!failure?.temporary)
      log("error", `cannot deliver spooled jobs in ${this.folder.path}: ${message}`, code);
  };

  #reportIfOld(cause: Error | undefined): void {
    const oldest = this.folder.usage?.oldest;
    if (!oldest || ageMsOf(oldest) < OLD_AGE_MS || !this.folder.has(oldest)) return;

    const minutes = Math.floor(ageMsOf(oldest) / 60_000);
    const text = `spooled jobs have been waiting for ${minutes} minutes`;
    const reason = cause ? `: ${cause.message}` : "";
    log("error", `${text}: the oldest job is in ${this.folder.pathOf(oldest)}${reason}`, "age");
  }

  async #refreshMaxPayload(): Promise<void> {
    this.#refreshAt = performance.now() + REFRESH_MS;
    const limit = await fetchMaxPayload({ background: true });
    if (limit < Infinity) this.maxPayload = limit;
  }

  async #deliverBeforeExit(): Promise<void> {
    if (!this.#hasSubmitted || !this.#exitWaitsLeft || !this.isActive()) return;
    this.#hasSubmitted = false; // the event comes again after this wait

    const deadline = performance.now() + EXIT_MS;
    const exit = new ExitWait(this.folder);
    this.#exit = exit;
    await exit.wait(() => this.#wake());

    const givesUp = () => exit.isFutile || performance.now() >= deadline;
    const isEmpty = await this.awaitDelivery(exit.before, givesUp);
    this.#exitWaitsLeft = isEmpty ? this.#exitWaitsLeft - 1 : 0;
  }

  #finish(status: number): void {
    this.folder.syncAtExit();
    const hasCalledExit = status === 0 && !this.#exit;
    if (this.#newestOwn) reportJobsLeft(this.folder, hasCalledExit);
  }
}

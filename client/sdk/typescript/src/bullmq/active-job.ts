// A job that a Worker of this process is running: what it reports, and how it ends.
import type { JobJson, JobProgress } from "bullmq";
import { invalidError } from "../errors.js";
import { FOR_LINE } from "../json.js";
import { formatNotStoredNote } from "../result.js";
import { missingLock } from "./errors.js";
import { lineToJson, metaOf, packResult, packSaved, type Saved, savedOf } from "./format.js";
import {
  STACK_HEADING,
  STALLED,
  SUMMARY_HEADING,
  toDataPatch,
  toDuration,
  withoutFinalFailure,
} from "./format.js";
import type { OfflineQueue } from "./offline-queue.js";
import { readJob } from "./remote-queue.js";
import type { Delivery, Supply } from "./supply.js";

/** What BullMQ says about a failed attempt. `stacktrace` is a JSON array with one for each. */
export interface Failure {
  failedReason?: unknown;
  stacktrace?: string;
}

// A checkpoint has 64 KiB. The rest is for failures, at up to 4 bytes for each character.
const UPDATES_MAX_BYTES = 40 * 1024;
/** A preview of this size leaves out large args, but never a checkpoint. */
const CHECKPOINT_PREVIEW = { preview: String(64 * 1024) };
const REASON_MAX = 2000;
const TRACES_MAX = 4000;
const TRACES_COUNT_MAX = 20;
const LOG_ROW_MAX = 65_536;
const PROGRESS_TEXT_BYTES = 200;
const POLL_MIN_MS = 2;
const POLL_MAX_MS = 100;
const DROPPED =
  "BullMQ could not mark the job as completed or failed; check the Worker's error events";
const GIVEN_BACK = ["released", "snoozed"];

/** Also replaces NULs and lone surrogates, which the worker would not accept. */
function truncate(text: string, max: number): string {
  return text.slice(0, max).replace(/[\0\p{Cs}]/gu, "\ufffd");
}

function newestTraces(json = "[]"): string[] {
  const all: unknown[] = JSON.parse(json);
  const traces = all.map((trace) => truncate(`${trace}`, TRACES_MAX));
  const kept = traces.slice(-TRACES_COUNT_MAX);
  while (kept.join("").length > TRACES_MAX) kept.shift();
  return kept;
}

/** Returns the name with which a stack trace begins, such as "TypeError". */
function errorNameOf(stack = ""): string {
  const [firstLine = ""] = stack.split("\n");
  return /^\w{1,64}(?=:|$)/m.exec(firstLine)?.[0] ?? "Error";
}

/** Estimates the size of a value in msgpack, where a float as short as "0.5," takes 9 bytes. */
function estimateStoredBytes(json: string): number {
  const floats = json.match(/[:,[]-?\d+[.e]/g)?.length ?? 0;
  return Buffer.byteLength(json) + 5 * floats;
}

function fitsInCheckpoint({ data, dataPatch, progress }: Saved): boolean {
  return estimateStoredBytes(packSaved({ data, dataPatch, progress })) <= UPDATES_MAX_BYTES;
}

function toPercent(progress: JobProgress): number {
  if (typeof progress !== "number" || Number.isNaN(progress)) return 0;
  return Math.max(0, Math.min(progress, 100));
}

export class ActiveJob {
  readonly json: JobJson;
  /** A Worker's processor has the job, rather than code that has called `getNextJob()`. */
  isInProcessor = false;
  lockedUntil = 0;
  /** When the job is to run again. Until its processor has ended, it can still be updated. */
  postponedTo: number | "front" | undefined;
  /** The summary of the error that was passed to `moveToFailed()`. */
  summary = "";
  readonly #runsOnRedis: number;
  #saved: Saved;
  #logRows = 0;

  constructor(
    readonly supply: Supply,
    readonly delivery: Delivery,
    /** BullMQ's token for the job. */
    readonly lock: string,
  ) {
    const meta = metaOf(delivery.line);
    this.#runsOnRedis = meta.moved?.saved?.runs ?? 0;
    this.#saved = withoutFinalFailure(savedOf(delivery.line, meta));
    this.json = lineToJson(delivery.line, meta, this.#saved);
  }

  /** Whether so many runs have ended without an answer that `checkStalls()` must ask the broker. */
  mayHaveStalled(maxStalledCount: number): boolean {
    if (this.json.repeatJobKey && maxStalledCount > 0) return false; // BullMQ exempts these

    const runs = this.#runsOnRedis + Number(this.delivery.token.split(".")[1]);
    const unansweredRuns = runs - this.json.attemptsStarted;
    return unansweredRuns > maxStalledCount;
  }

  /**
   * Makes the job fail instead of running, if it was lost too often. Returns false if the job was
   * given back, because it must never run twice and the broker cannot be asked.
   */
  async checkStalls(maxStalledCount: number): Promise<boolean> {
    const row = await readJob(this.delivery.line.id).catch(() => undefined);
    if (!row) {
      if (maxStalledCount === 0) await this.supply.answer(this.delivery, '"snooze":"1s"');
      return maxStalledCount > 0;
    }

    const last = row.attempts.findLast(({ outcome }) => !GIVEN_BACK.includes(outcome));
    // With the code "lost", the broker has parked the job, and somebody has retried it.
    const hasStalled = last?.outcome === "lost" && last.code !== "lost";
    this.json.stalledCounter = Math.max(row.losses, Number(hasStalled));
    if (hasStalled && this.json.stalledCounter > maxStalledCount)
      this.json.deferredFailure = STALLED;
    return true;
  }

  /** Returns 1, or 0 if the job is lost. */
  extendLock(ms: number): number {
    this.lockedUntil = Date.now() + ms;
    return Number(!this.delivery.isLost);
  }

  /** Keeps the whole data if it fits, or else only the fields that differ from the args. */
  #update(change: Saved, call: string): void {
    const saved = { ...this.#saved, ...change };
    if (saved.data !== undefined && !fitsInCheckpoint(saved)) {
      saved.dataPatch = toDataPatch(this.delivery.line, saved.data);
      if (saved.dataPatch) delete saved.data;
    }
    if (!fitsInCheckpoint(saved))
      throw invalidError(
        `${call}() failed: the job's updated data and progress exceed the 40 KiB limit; ` +
          "put what changes in small top-level fields, or store large values elsewhere",
      );

    // The values are copied, since the processor may change them later.
    this.#saved = JSON.parse(JSON.stringify(saved));
  }

  #report(type: "checkpoint" | "progress" | "log", json: string): void {
    this.delivery.channel.report(this.delivery.token, [type, json]);
  }

  /** Resolves when the data is stored. The channel does not tell that, so the broker is asked. */
  async updateData(data: unknown, offline: OfflineQueue): Promise<void> {
    const updates = (this.#saved.updates ?? 0) + 1;
    const change = { data: data === undefined ? {} : data, dataPatch: undefined, updates };
    this.#update(change, "updateData");
    this.#report("checkpoint", `${packSaved(this.#saved)},"flush":true`);

    let pauseMs = POLL_MIN_MS;
    while (!this.delivery.onSettled) {
      await new Promise((resolve) => setTimeout(resolve, pauseMs));
      const row = await offline.retry(() => readJob(this.delivery.line.id, CHECKPOINT_PREVIEW));
      if (!row) throw missingLock(this.json.id, "updateData");

      const storedUpdates = savedOf(row).updates ?? 0;
      if (storedUpdates >= updates) return;

      const hasLostLock = this.delivery.isLost || row.state === "cancelled";
      if (hasLostLock) throw missingLock(this.json.id, "updateData");
      pauseMs = Math.min(2 * pauseMs, POLL_MAX_MS);
    }
  }

  updateProgress(progress: JobProgress): void {
    this.#update({ progress }, "updateProgress");
    this.#report("checkpoint", packSaved(this.#saved));

    const percent = toPercent(progress);
    const json = JSON.stringify(progress) ?? "0";
    const text = Buffer.byteLength(json) <= PROGRESS_TEXT_BYTES ? json : undefined;
    this.#report("progress", JSON.stringify({ percent, text }));
  }

  /** Returns the number of rows that this attempt has logged. */
  log(row: string): number {
    const text = truncate(`${row}`, LOG_ROW_MAX);
    this.#report("log", JSON.stringify(`${text}\n`));
    this.#logRows++;
    return this.#logRows;
  }

  complete(value: unknown, more: Saved): Promise<void> {
    const json = packResult(value, { ...more, ...this.#saved }); // the broker looks at the start
    const fits = Buffer.byteLength(json) <= (FOR_LINE.maxBytes as number);
    if (fits) return this.#answer(`"ok":${json}`);

    const note = formatNotStoredNote("it exceeds 15 MiB");
    return this.#answer(`"ok":"${note}"`);
  }

  /** For the type "error", `more.delay` is the time until the next attempt. */
  fail(type: "error" | "park" | "discard", failure: Failure, more: Saved): Promise<void> {
    const stacktrace = newestTraces(failure.stacktrace);
    const failedReason = truncate(`${failure.failedReason ?? ""}`, REASON_MAX);
    const stack = stacktrace.at(-1);
    if (stack || this.summary) this.log(STACK_HEADING + (stack ?? "(none)"));
    if (this.summary) this.log(SUMMARY_HEADING + this.summary);

    const error: Record<string, string> = { code: errorNameOf(stack), message: failedReason };
    if (type === "error") error.retry_after = toDuration(more.delay ?? 0);

    const failures = (this.#saved.failures ?? 0) + 1;
    const change: Saved = { failedReason, stacktrace, failures, ...more };
    if (type === "park") change.final = true;
    return this.#endRun(`"${type}":${JSON.stringify(error)}`, change);
  }

  /** After any delay, even of 0, the job goes to the back of the queue. */
  async postpone(delay: number | "front"): Promise<void> {
    this.postponedTo = delay === "front" ? delay : Date.now() + delay;
    if (!this.isInProcessor) await this.answerIfOpen();
  }

  /** Answers the job if that has not happened yet. */
  async answerIfOpen(): Promise<void> {
    if (this.delivery.onSettled || this.delivery.isLost) return;

    // BullMQ drops a job if, say, its backoff throws. On Redis it stalls, but here it would stay.
    if (this.postponedTo === undefined) return this.fail("park", { failedReason: DROPPED }, {});
    if (this.postponedTo === "front") return this.#endRun('"release":true', { delay: 0 });

    const delay = Math.max(1, this.postponedTo - Date.now());
    return this.#endRun(`"snooze":"${toDuration(delay)}"`, { delay });
  }

  #endRun(fields: string, change: Saved): Promise<void> {
    const saved = { ...this.#saved, ...change, runs: this.json.attemptsStarted };
    return this.#answer(`${fields},"checkpoint":${packSaved(saved)}`);
  }

  async #answer(fields: string): Promise<void> {
    const isStored = await this.supply.answer(this.delivery, fields);
    if (!isStored) throw missingLock(this.json.id, "moveToFinished");
  }
}

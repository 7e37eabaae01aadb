// The steps of one job in the fake. Sleeps end at once, and waits when the fake times them out.
import { isDeepStrictEqual } from "node:util";
import type { StepChange, StepOutcome, StepRow } from "../backend.js";
import { invalidError, MusterError } from "../errors.js";
import { hasEnded, type JobInfo, type StepInfo } from "../info.js";
import { decode, encode } from "../json.js";
import { nextTry } from "../steps/rows.js";

type Row = StepRow & StepInfo;

const hasOutcome = (state: Row["state"]) => state === "done" || state === "failed";
const isoTimeAfter = (ms: number) => new Date(Date.now() + ms).toISOString();

/** Copies a row, since a handler may change the value that it gets. */
const copyRow = (row: Row): Row => ({ ...row, result: decode(encode(row.result, "result")) });

export class FakeSteps {
  readonly #job: JobInfo;
  readonly #rows = new Map<string, Row>();
  /** The wait or call with which the last run has ended. */
  #awaited = "";
  #time = 0;

  constructor(job: JobInfo) {
    this.#job = job;
  }

  /** The step that keeps the job from running, if there is one. */
  get blockingStep(): Row | undefined {
    const row = this.#rows.get(this.#awaited);
    const { state, attempts } = this.#job;
    const isAsleep = state === "scheduled" && attempts.at(-1)?.outcome === "snoozed";
    return isAsleep && row?.state === "open" ? row : undefined;
  }

  replay(): Row[] {
    this.#awaited = "";
    return Array.from(this.#rows.values(), copyRow);
  }

  write({ name, type, state, timeout_ms, signals, took_ms, ...outcome }: StepChange): Row {
    let row = this.#rows.get(name) ?? this.#newRow(name, type, timeout_ms, took_ms);
    if (row.state !== "open") return copyRow(row);
    if (signals?.some((signal) => (this.#rows.get(signal)?.type ?? "wait") !== "wait"))
      throw invalidError("a signal name conflicts with a step name; rename one of them");
    if (signals?.every((signal) => this.#isTaken(signal)))
      throw invalidError("earlier wait steps have already consumed all of these signals");
    if (signals) row = { ...row, signals };
    if (type === "run") row = { ...row, tries: nextTry(row) };
    else this.#awaited = name;
    row = this.#takeSignal(this.#updateRow(row, type === "sleep" ? "done" : state, outcome));
    if (row.state !== "open") this.#job.failures = 0; // a closed step resets the count
    return copyRow(row);
  }

  signal(name: string, { result = "true", error }: StepOutcome): { duplicate: boolean } {
    let row = this.#rows.get(name) ?? this.#newRow(name, "wait");
    const refuse = (code: string, why: string) => new MusterError(code, `step ${name}: ${why}`);
    if (row.signals) throw refuse("key_conflict", "the step is waiting for different signals");
    if (row.state === "timeout" && this.blockingStep?.signals?.includes(name))
      row = { ...this.blockingStep, signals: [name] };
    const isSame = error
      ? isDeepStrictEqual(row.error, error)
      : row.state === "done" && isDeepStrictEqual(row.result, decode(result));
    if (isSame && row.type !== "run") return { duplicate: true };
    const { id, state } = this.#job;
    if (hasEnded(state) && state !== "parked") throw refuse("wrong_state", `job ${id} is ${state}`);
    if (row.state === "timeout" || row.type === "sleep")
      throw refuse("too_late", "the wait timed out before the signal arrived");
    if (row.type === "run") throw refuse("key_conflict", "a run step cannot receive signals");
    if (row.state !== "open")
      throw refuse("key_conflict", "the step has already completed with a different value");
    this.#updateRow(row, error ? "failed" : "done", error ? { error } : { result });
    for (const wait of this.#rows.values()) this.#takeSignal(wait);
    return { duplicate: false };
  }

  #isTaken(name: string): boolean {
    const rows = [...this.#rows.values()];
    return rows.some((row) => hasOutcome(row.state) && row.signals?.[0] === name);
  }

  /** Closes an open wait with the earliest of its signals, if one has come. */
  #takeSignal(wait: Row): Row {
    if (wait.state !== "open" || !wait.signals) return wait;
    for (const { name, state, result, error } of this.#rows.values()) {
      if (!hasOutcome(state) || !wait.signals.includes(name) || this.#isTaken(name)) continue;
      const outcome = { result: encode(result, "result"), error } as StepOutcome;
      return this.#updateRow({ ...wait, signals: [name] }, state, outcome);
    }
    return wait;
  }

  timeOutBlockingStep(): void {
    if (this.blockingStep) this.#updateRow(this.blockingStep, "timeout", {});
  }

  /** The clock that orders the steps. It advances even if a test has frozen the time. */
  #now(): number {
    this.#time = Math.max(performance.now(), this.#time + 0.001);
    return this.#time;
  }

  #newRow(name: string, type: Row["type"], timeoutMs?: number, tookMs = 0): Row {
    return {
      ...{ started_at: this.#now() - tookMs, ended_at: 0 },
      ...{ name, type, state: "open", tries: 0, result: null, error: null },
      ...{ origin: String(this.#rows.size + 1), left_ms: timeoutMs ?? 0 },
      ...{ startedAt: isoTimeAfter(0), endedAt: null },
      until: timeoutMs === undefined ? null : isoTimeAfter(timeoutMs),
    };
  }

  #updateRow(old: Row, state: Row["state"], { result = "null", error }: StepOutcome): Row {
    const endedAt = state === "open" ? null : isoTimeAfter(0);
    const row = { ...old, state, endedAt, result: decode(result), error: error ?? null };
    row.ended_at = this.#now();
    this.#rows.set(row.name, row);
    this.#job.steps = [...this.#rows.values()];
    return row;
  }
}

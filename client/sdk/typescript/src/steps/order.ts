// Makes `run` steps return in the same order in every run: by their stored end, then by number.
// Ruby's steps/order.rb and Python's _steps/order.py work alike. See docs/reference/steps.md.
import timers from "node:timers";
import type { StepRow } from "../backend.js";
import { state } from "../state.js";

/** A step that has ended, and has not yet returned in this run. */
interface Turn {
  row: StepRow;
  /** Whether it has ended in this run. */
  isNew?: boolean;
  /** Set once the handler has reached the step. It resolves when the step has returned. */
  returned?: Promise<void>;
}

/** The row that `muster retry --new-keys` leaves, with the number for the keys. */
export const KEYS_ROW = "muster.keys";
/** Long enough for the broker's clock to show another millisecond. */
const TICK_MS = 2;
/** How many ticks to wait for a stored step that the handler has not reached. */
const PATIENCE = 500;
const TOO_LATE =
  "this step was reached too late during replay, so steps may return in a different order than " +
  "in earlier runs; if this is not due to a code change, move slow work and locking inside steps";
// These are read before a test installs fake timers.
const { nextTick } = process;
const { setTimeout } = timers;

const tick = () => new Promise((resolve) => setTimeout(resolve, TICK_MS));
/** Resolves when every branch of the handler has got as far as it can without I/O. */
export const letBranchesRun = () => new Promise((resolve) => nextTick(resolve));

const takesTurn = (row: StepRow) =>
  row.type === "run" && row.state !== "open" && row.name !== KEYS_ROW;
const numberOf = (row: StepRow) => Number(row.origin.split(".").at(-1));
const overlaps = (row: StepRow, earlier?: StepRow) => earlier && row.started_at < earlier.ended_at;

function compare({ row: a }: Turn, { row: b }: Turn): number {
  if (a.ended_at === b.ended_at) return numberOf(a) - numberOf(b);
  return a.ended_at < b.ended_at ? -1 : 1;
}

export class StepOrder {
  readonly #isRunOver: () => boolean;
  readonly #log: (text: string) => void;
  readonly #turns = new Map<string, Turn>();
  readonly #writes = new Set<Promise<unknown>>();
  readonly #queue: Turn[] = [];
  /** Steps that the handler has not reached in time, perhaps because its code has changed. */
  readonly #skipped: Turn[] = [];
  #isOutOfOrder = false;
  #patience = PATIENCE;
  #lastReturned: StepRow | undefined;

  constructor(isRunOver: () => boolean, log: (text: string) => void) {
    this.#isRunOver = isRunOver;
    this.#log = log;
  }

  /** Whether the next step is about to return, or was running at this point of an earlier run. */
  get isBusy(): boolean {
    const [next] = this.#queue;
    return Boolean(next && (next.returned || overlaps(next.row, this.#lastReturned)));
  }

  load(rows: StepRow[]): void {
    this.#enqueue(rows.filter(takesTurn).map((row) => ({ row })));
  }

  /** Gives the step a turn if this write ends it. */
  async trackWrite(write: Promise<StepRow>): Promise<StepRow> {
    this.#writes.add(write);
    try {
      const row = await write;
      if (takesTurn(row) && !this.#turns.has(row.name)) this.#enqueue([{ row, isNew: true }]);
      return row;
    } finally {
      this.#writes.delete(write);
    }
  }

  /** Resolves when the step may return. */
  takeTurn(name: string, othersAreRunning: boolean): Promise<void> | undefined {
    const turn = this.#turns.get(name);
    if (!turn) return;
    if (this.#skipped.includes(turn)) {
      this.#enqueue(this.#skipped.splice(0)); // if one comes after all, so may the others
      if (!this.#isOutOfOrder) this.#log(`step ${name}: ${TOO_LATE}\n`);
      this.#isOutOfOrder = true;
    }
    turn.returned = this.#awaitTurn(turn, othersAreRunning);
    return turn.returned;
  }

  async awaitQuiet(): Promise<void> {
    while (this.isBusy) await (this.#queue[0]?.returned ?? this.#awaitNextOrSkip());
  }

  #enqueue(turns: Turn[]): void {
    for (const turn of turns) this.#turns.set(turn.row.name, turn);
    this.#queue.push(...turns);
    this.#queue.sort(compare);
  }

  async #awaitTurn(turn: Turn, othersAreRunning: boolean): Promise<void> {
    if (turn.isNew && othersAreRunning) {
      // Any write after this gets a later time. In a fake it always does, and timers may be frozen.
      if (!state.fake) await tick();
      await Promise.allSettled(this.#writes);
    }
    do {
      while (this.#queue[0] !== turn) await this.#awaitEarlierStep(turn);
      await letBranchesRun();
    } while (this.#queue[0] !== turn);
    this.#lastReturned = this.#queue.shift()?.row;
  }

  #awaitEarlierStep(turn: Turn): Promise<void> {
    const earlier = this.#queue.slice(0, this.#queue.indexOf(turn)).reverse();
    return earlier.find(({ returned }) => returned)?.returned ?? this.#awaitNextOrSkip();
  }

  /** Waits for the handler to reach the next step. Each wait in vain halves the following one. */
  async #awaitNextOrSkip(): Promise<void> {
    const [next] = this.#queue;
    for (let ticks = 0; ticks < this.#patience; ticks++) {
      await tick();
      if (this.#queue[0] !== next || next?.returned) return;
      if (this.#isRunOver()) break;
    }
    this.#patience = Math.ceil(this.#patience / 2);
    const reached = this.#queue.findIndex(({ returned }) => returned);
    this.#skipped.push(...this.#queue.splice(0, reached < 0 ? Infinity : reached));
  }
}

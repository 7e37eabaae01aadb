// When a job scheduler runs: from which time its interval counts, and whether it starts now.
import type { RepeatableOptions } from "bullmq";
import { refuse } from "./errors.js";
import { metaOf, toDuration, toMillis } from "./format.js";

export interface Schedule {
  name: string;
  state: "active" | "begins" | "paused" | "ended" | "error";
  error: string | null;
  /** The time up to which its runs are decided; at first, that of its creation. */
  through: string;
  next: { utc: string }[];
  last: { nominal_time: string } | null;
  entry: Phase & { kind: string; meta: string | null; args: unknown; ignore_started?: boolean };
}

/** The fields of a schedule that say from when its interval counts. */
export interface Phase {
  offset?: string | undefined;
  start?: string | null | undefined;
}

type Repeat = Omit<RepeatableOptions, "name">;
type Interval = Repeat & { every: number };

/** The requests for one version of a scheduler. */
interface Draft {
  read(): Promise<Schedule | undefined>;
  store(phase?: Phase): Promise<Schedule>;
}

/** Stores a draft, and says whether the scheduler needs a first job at once. */
export type Strategy = (draft: Draft) => Promise<{ schedule: Schedule; runsNow: boolean }>;

/** Rounds a time up to a whole second, and formats it for a schedule. */
function toSecond(ms: number | undefined): string | undefined {
  if (!ms) return undefined;
  const rounded = new Date(Math.ceil(ms / 1000) * 1000);
  return rounded.toISOString().replace(".000", "");
}

export function toTiming(repeat: Repeat): object {
  const { pattern, every, tz, limit, startDate, endDate } = repeat;
  if (pattern && every)
    refuse("combining the `pattern` and `every` options", "use only one of them");
  if (limit) refuse("the limit option for job schedulers", "use endDate instead");
  if (every && every % 1000)
    refuse(`a repeat interval of ${every} ms`, "set `every` to a multiple of 1000");

  const timezone = tz || Intl.DateTimeFormat().resolvedOptions().timeZone;
  const rule = every ? { every: toDuration(every) } : { cron: pattern, timezone };
  return { ...rule, start: toSecond(startDate), end: toSecond(endDate) };
}

/** Returns how far into its interval a time is, rounded down to a whole second. */
function toOffset(time: number, every: number): string {
  const rounded = time - (time % 1000);
  return toDuration(rounded % every);
}

/** Both fields are rounded up to the same second. */
function phaseStartingAt(time: number, every: number): Phase {
  return { offset: toOffset(time + 999, every), start: toSecond(time) };
}

/** Returns the phase that `startDate` or `offset` asks for. It has a start if the first run is yet
 * to come. */
function requestedPhase({ every, startDate, offset }: Interval, now: number): Phase | undefined {
  if (startDate && startDate > now) return phaseStartingAt(startDate, every);
  if (startDate) return { offset: toOffset(startDate, every), start: null };
  if (!offset || offset < 0) return undefined;

  const intervalStart = now - (now % every);
  const slot = intervalStart + offset;
  const nextSlot = slot > now ? slot : slot + every;
  return phaseStartingAt(nextSlot, every);
}

function hasInterval(schedule: Schedule, every: number): boolean {
  const { repeat } = Object(metaOf(schedule.entry).opts);
  return Number(repeat?.every) === every;
}

/** Whether the start had passed when the schedule was stored, so that muster will not run it. */
function hasMissedStart({ entry, through, last }: Schedule): boolean {
  const start = toMillis(entry.start) ?? 0;
  const hadPassed = start <= Date.parse(through);
  const hasRun = start === toMillis(last?.nominal_time);
  return hadPassed && !hasRun;
}

/** The strategy for `every`. As on Redis, a scheduler keeps its times until `every` changes. */
export async function storeInterval(draft: Draft, repeat: Interval): ReturnType<Strategy> {
  // This precedes the read, so that it is no later than a creation by another replica.
  const now = Date.now();
  const requested = requestedPhase(repeat, now);
  const old = await draft.read();

  if (old && hasInterval(old, repeat.every)) {
    // A scheduler that was stored by 0.3.0 has no phase yet.
    const { offset, start, ignore_started: hasPhase } = old.entry;
    const phase = hasPhase ? { offset, start } : requested;
    const schedule = await draft.store(phase);
    return { schedule, runsNow: false };
  }

  if (requested) {
    const schedule = await draft.store(requested);
    return { schedule, runsNow: !requested.start || hasMissedStart(schedule) };
  }

  const guess = toOffset(now, repeat.every);
  const schedule = await draft.store({ offset: guess });
  // The broker's clock decides. If ours were ahead, the second run would follow the first at once.
  const offset = toOffset(Date.parse(schedule.through), repeat.every);
  if (offset === guess) return { schedule, runsNow: true };

  const { next } = await draft.store({ offset });
  return { schedule: { ...schedule, next }, runsNow: true };
}

/** The strategy for a scheduler from Redis, whose next run there is at `next`. */
export async function storeMoved(draft: Draft, every: number | undefined, next: number) {
  const schedule = await draft.store(every ? phaseStartingAt(next, every) : undefined);
  return { schedule, runsNow: false };
}

/** Whether the schedule has yet to reach this time, or has run since then. */
export function coversRun({ through, last }: Schedule, time: number): boolean {
  const second = toMillis(toSecond(time)) ?? 0;
  return Date.parse(through) < second || (toMillis(last?.nominal_time) ?? 0) >= second;
}

/** The strategy for a pattern, and for the option `repeat`, whose intervals count from 1970. */
export async function storeFixed(draft: Draft, { every }: Repeat, startsNow: boolean) {
  let runsNow = startsNow;
  if (startsNow && every) {
    const old = await draft.read();
    const hasRun = old !== undefined && hasInterval(old, Number(every));
    runsNow = !hasRun;
  }

  const schedule = await draft.store();
  return { schedule, runsNow };
}

// When a job scheduler runs: from which time its interval counts, and whether it starts now.
import type { RepeatableOptions } from "bullmq";
import { refuse } from "./errors.js";
import { metaOf, toDuration, toMillis } from "./format.js";

export interface Schedule {
  name: string;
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

const toSecond = (ms: number | undefined) =>
  ms ? new Date(Math.ceil(ms / 1000) * 1000).toISOString().replace(".000", "") : undefined;

export function toTiming(repeat: Repeat): object {
  const { pattern, every, tz, limit, startDate, endDate } = repeat;
  if (pattern && every) refuse("a pattern together with every", "use one of them");
  if (limit) refuse("limit in a job scheduler", "use endDate");
  if (every && every % 1000) refuse(`every: ${every}`, "use whole seconds");
  const timezone = tz || Intl.DateTimeFormat().resolvedOptions().timeZone;
  const rule = every ? { every: toDuration(every) } : { cron: pattern, timezone };
  return { ...rule, start: toSecond(startDate), end: toSecond(endDate) };
}

const toOffset = (time: number, every: number) => toDuration((time - (time % 1000)) % every);

/** Returns the phase that `startDate` or `offset` asks for. It has a start if the first run is yet
 * to come. */
function requestedPhase({ every, startDate, offset }: Interval, now: number): Phase | undefined {
  const startingAt = (ms: number) => ({ offset: toOffset(ms + 999, every), start: toSecond(ms) });
  if (startDate && startDate > now) return startingAt(startDate);
  if (startDate) return { offset: toOffset(startDate, every), start: null };
  if (!offset || offset < 0) return undefined;
  const slot = now - (now % every) + offset;
  return startingAt(slot > now ? slot : slot + every);
}

function intervalOf(schedule: Schedule | undefined): number {
  return Number(schedule && Object(metaOf(schedule.entry).opts).repeat?.every);
}

/** Whether the start had passed when the schedule was stored, so that muster will not run it. */
function hasMissedStart({ entry, through, last }: Schedule): boolean {
  const start = toMillis(entry.start) ?? 0;
  return start <= Date.parse(through) && start !== toMillis(last?.nominal_time);
}

/** The strategy for `every`. As on Redis, a scheduler keeps its times until `every` changes. */
export async function storeInterval(draft: Draft, repeat: Interval): ReturnType<Strategy> {
  // This precedes the read, so that it is no later than a creation by another replica.
  const now = Date.now();
  const requested = requestedPhase(repeat, now);
  const old = await draft.read();
  if (old && intervalOf(old) === repeat.every) {
    // A scheduler that was stored by 0.3.0 has no phase yet.
    const { offset, start, ignore_started: hasPhase } = old.entry;
    const schedule = await draft.store(hasPhase ? { offset, start } : requested);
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
  const { next } = offset === guess ? schedule : await draft.store({ offset });
  return { schedule: { ...schedule, next }, runsNow: true };
}

/** The strategy for a pattern, and for the option `repeat`, whose intervals count from 1970. */
export async function storeFixed(draft: Draft, { every }: Repeat, startsNow: boolean) {
  const hasRun = startsNow && every && intervalOf(await draft.read()) === Number(every);
  return { schedule: await draft.store(), runsNow: startsNow && !hasRun };
}

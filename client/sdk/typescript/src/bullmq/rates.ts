// Converts between BullMQ's quotas and muster's rates, and tells who has set a stored rate.
//
// BullMQ allows `max` jobs in each window, whereas muster spaces jobs evenly after a burst.
import type { RateLimiterOptions as Quota } from "bullmq";
import { parseDuration } from "../duration.js";
import { toDuration } from "./format.js";

export interface Rate {
  rate: string | null;
  burst: number | null;
}

/** A rate has no field for its origin. So a limiter's even rate has a burst of 1, and the period of
 * a rate with a larger burst ends in a digit that no operator would choose, as in 900/1d1ms. */
const MARKS = {
  limiter: { evenBurst: 1, lastDigit: 1 },
  global: { evenBurst: null, lastDigit: 2 },
};
type Origin = keyof typeof MARKS;

const SPACING_MAX_MS = 1000;
/** The broker allows periods of up to a leap year, which leaves no room for a mark. */
const PERIOD_MAX_MS = 366 * 86_400_000;

const burstOf = (max: number) => Math.floor(max / 10);
const formatRate = (max: number, duration: number) => `${max}/${toDuration(duration)}`;

/** "10/2s" → 10 and 2000 */
function parseRate(rate: string): Quota {
  const [max, per = ""] = rate.split("/");
  const period = /^\d/.test(per) ? per : `1${per}`; // "10/s" means "10/1s"
  return { max: Number(max), duration: parseDuration(period, "rate") };
}

/** A slow quota gets a burst. Its rate is lowered by as much, so that no window exceeds `max`. */
export function toRate({ max, duration }: Quota, origin: Origin): Rate {
  const { evenBurst, lastDigit } = MARKS[origin];
  const burst = burstOf(max);
  const period = 10 * Math.ceil(duration / 10) + lastDigit;

  const isSlow = duration / max > SPACING_MAX_MS;
  const needsBurst = isSlow && burst > 1 && period <= PERIOD_MAX_MS;
  if (needsBurst) return { rate: formatRate(max - burst, period), burst };
  return { rate: formatRate(max, duration), burst: evenBurst };
}

/** Returns the quota from which `toRate()` has made a rate with a burst. */
function slowQuotaOf({ rate, burst }: Partial<Rate>, origin: Origin): Quota | undefined {
  if (!rate || !burst) return undefined;

  const stored = parseRate(rate);
  const max = stored.max + burst;
  const duration = stored.duration - MARKS[origin].lastDigit;
  const hasMark = duration % 10 === 0 && burstOf(max) === burst;
  return hasMark ? { max, duration } : undefined;
}

/** Any other rate was set on purpose, and wins over a Worker's limiter. */
export function isFromLimiter(limit: Partial<Rate>): boolean {
  return limit.burst === MARKS.limiter.evenBurst || slowQuotaOf(limit, "limiter") !== undefined;
}

export function globalRateOf(limit: Partial<Rate>): Quota | undefined {
  if (!limit.rate || isFromLimiter(limit)) return undefined;
  return slowQuotaOf(limit, "global") ?? parseRate(limit.rate);
}

export function isSameRate(stored: Partial<Rate>, { rate, burst }: Rate): boolean {
  if (!stored.rate) return !rate;
  const { max, duration } = parseRate(stored.rate);
  return formatRate(max, duration) === rate && stored.burst === burst;
}

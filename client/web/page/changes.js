// Finds the kinds that got slower or began to fail, by comparing their recent runs with earlier
// ones. It imports nothing, so that tests can run it without a browser.

const MINUTE = 60000;
const DAY = 24 * 60 * MINUTE;

export const RECENT_MS = 15 * MINUTE;
// The broker's percentiles cover up to 90 s. After a restart, they are mostly those of new runs
// after the first of these times, and entirely after the second.
const EARLIEST_MS = 35000;
const SETTLED_MS = 90000;
const DEPLOY_MS = 30 * MINUTE; // at most
const ENOUGH_RUNS = 30; // on both sides, or a kind is never flagged
const PLENTY_RUNS = 100;

const SLOWER_TIMES = 1.5;
const SLOWER_MS = 20;
const SLOWER_ERRORS = 4; // standard errors of the median
const ABOVE_USUAL = 1.2; // more than one bucket of the broker's histograms
// In a normal distribution: the 95th percentile, and the median's error compared with the mean's.
const P95_DEVIATIONS = 1.645;
const MEDIAN_ERROR = 1.25;

const FAILS_TIMES = 2;
const FAILS_SHARE = 0.01;
const FAILS_LEAST = 5;
// Values of the G-test. Chance exceeds the first about once in a million, the second once in 1,000.
const FAILS_MORE_G = 23;
const BEGAN_TO_FAIL_G = 10;

/** @typedef {{begin: number, end: number}} Period in Unix ms */
/** @typedef {Period & {runs: number, failed: number, p50: number | null, p95: number | null}} Step
 * of a kind's history */

/** Returns the periods in which workers were replaced: some left, and others joined within a
 * minute. A rolling deploy is one period.
 * @param {{topic: string, time: string}[]} events the oldest first */
export function findRestarts(events) {
  const timesOf = (/** @type {string} */ topic) =>
    events.filter((one) => one.topic === topic).map((one) => Date.parse(one.time));
  const left = timesOf("worker.left");
  /** @type {Period[]} */
  const restarts = [];
  for (const joined of timesOf("worker.joined")) {
    const near = left.filter((time) => Math.abs(time - joined) < MINUTE);
    if (!near.length) continue;
    const [begin, end] = [Math.min(joined, ...near), Math.max(joined, ...near)];
    const last = restarts.at(-1);
    if (last && begin < last.end + MINUTE) last.end = end;
    else restarts.push({ begin, end });
  }
  return restarts;
}

/** Returns the restart to compare with, if there was one in the last day. Workers that keep coming
 * and going for longer than a deploy takes are not one.
 * @param {Period[]} restarts @param {number} now */
export const lastRestart = (restarts, now) =>
  restarts.findLast((one) => one.begin > now - DAY && one.end - one.begin < DEPLOY_MS);

// ---- summaries ----

/** @param {Step[]} steps @param {"runs" | "failed"} key */
const total = (steps, key) => steps.reduce((sum, step) => sum + step[key], 0);

const lengthOf = (/** @type {Step} */ step) => step.end - step.begin;

/** @param {Step[]} steps */
const totalLength = (steps) => steps.reduce((sum, step) => sum + lengthOf(step), 0);

/** Returns the value that the steps do not exceed for this share of their time; 0 without steps.
 * @param {Step[]} steps @param {(step: Step) => number} measure @param {number} share */
function quantile(steps, measure, share) {
  let left = share * totalLength(steps);
  for (const step of steps.toSorted((a, b) => measure(a) - measure(b))) {
    left -= lengthOf(step);
    if (left <= 0) return measure(step);
  }
  return 0;
}

const p50Of = (/** @type {Step} */ step) => step.p50 ?? 0;
const p95Of = (/** @type {Step} */ step) => step.p95 ?? 0;

/** @param {Step[]} steps */
function summarize(steps) {
  const timed = steps.filter((step) => step.p50 && step.p95);
  const [runs, failed] = [total(steps, "runs"), total(steps, "failed")];
  const median = quantile(timed, p50Of, 0.5) || null;
  const timedRuns = total(timed, "runs");
  return { runs, failed, timed, timedRuns, median, failedShare: runs ? failed / runs : null };
}

/** @typedef {ReturnType<typeof summarize>} Summary */

/** Estimates the standard deviation of the logarithms of run times. Busy steps show it in their
 * 95th percentile, and steps with few runs in how much their medians differ.
 * @param {Step[]} steps @param {number} median */
function estimateSpread(steps, median) {
  const within = quantile(steps, (step) => Math.log(p95Of(step) / p50Of(step)), 0.5);
  const between = quantile(steps, (step) => Math.abs(Math.log(p50Of(step) / median)), 0.9);
  return Math.hypot(within, between) / P95_DEVIATIONS;
}

// ---- verdicts ----

/** If runs are either quick or slow, their median jumps between the two by chance. Until there is
 * enough history to tell, the 95th percentile has to rise as well. Short steps compare best,
 * since a long one has the highest percentile of its parts.
 * @param {Step[]} before @param {Step[]} recent */
function mayBeJump(before, recent) {
  if (totalLength(before) > DAY / 4 && totalLength(recent) > RECENT_MS / 2) return false;
  const short = before.filter((step) => lengthOf(step) <= MINUTE);
  const usual = quantile(short.length ? short : before, p95Of, 0.5);
  return quantile(recent, p95Of, 0.5) < SLOWER_TIMES * usual;
}

/** The median must rise by more than chance explains, and mostly lie above those that were usual.
 * @param {Summary} before @param {Summary} recent */
function isSlower(before, recent) {
  const [runsBefore, runsNow] = [before.timedRuns, recent.timedRuns];
  if (!before.median || !recent.median || Math.min(runsBefore, runsNow) < ENOUGH_RUNS) return false;
  const spread = estimateSpread(recent.timed, recent.median);
  const error = MEDIAN_ERROR * spread * Math.sqrt(1 / runsBefore + 1 / runsNow);
  return (
    recent.median > Math.max(before.median * SLOWER_TIMES, before.median + SLOWER_MS) &&
    Math.log(recent.median / before.median) > SLOWER_ERRORS * error &&
    quantile(recent.timed, p50Of, 0.25) > ABOVE_USUAL * quantile(before.timed, p50Of, 0.95) &&
    !mayBeJump(before.timed, recent.timed)
  );
}

/** @param {Summary} before @param {Summary} recent */
function failsMore(before, recent) {
  const share = recent.failedShare ?? 0;
  const expectedShare = (before.failed + recent.failed) / (before.runs + recent.runs);
  /** @param {Summary} side */
  const surprise = ({ failed, runs }) =>
    failed ? 2 * failed * Math.log(failed / (runs * expectedShare)) : 0;
  return (
    Math.min(before.runs, recent.runs) >= ENOUGH_RUNS &&
    recent.failed >= FAILS_LEAST &&
    (!before.failedShare || share >= Math.max(FAILS_SHARE, FAILS_TIMES * before.failedShare)) &&
    surprise(before) + surprise(recent) > (before.failed ? FAILS_MORE_G : BEGAN_TO_FAIL_G)
  );
}

/** Returns the last 15 minutes of the steps. For a kind that rarely runs, it goes further back.
 * @param {Step[]} steps @param {number} now */
function takeRecent(steps, now) {
  let from = steps.length;
  for (let runs = 0; from > 0; runs += steps[--from].runs)
    if (steps[from - 1].begin < now - RECENT_MS && runs >= PLENTY_RUNS) break;
  return steps.slice(from);
}

/** Compares a kind's recent runs with the day before the restart or, without one, with the day
 * before the last 15 minutes.
 * @param {Step[]} steps the oldest first @param {Period | undefined} restart @param {number} now */
export function compareRuns(steps, restart, now) {
  const { begin, end } = restart ?? { begin: now - RECENT_MS, end: now - RECENT_MS };
  const earlier = steps.filter((step) => step.end <= begin && step.end > begin - DAY);
  const newest = steps.at(-1)?.begin ?? 0;
  const isSettled = !restart || newest >= end + SETTLED_MS;
  const timedFrom = isSettled ? end + SETTLED_MS : Math.max(newest, end + EARLIEST_MS);
  const later = steps
    .filter((step) => step.end > begin)
    .map((step) => (restart && step.begin < timedFrom ? { ...step, p50: null } : step));
  const [before, recent] = [summarize(earlier), summarize(takeRecent(later, now))];
  return {
    since: begin,
    before,
    recent,
    hasEnoughRuns: Math.min(before.runs, recent.runs) >= ENOUGH_RUNS,
    hasEnoughTimes: isSettled && Math.min(before.timedRuns, recent.timedRuns) >= ENOUGH_RUNS,
    isSlower: isSlower(before, recent),
    failsMore: failsMore(before, recent),
  };
}

/** @typedef {ReturnType<typeof compareRuns>} Comparison */

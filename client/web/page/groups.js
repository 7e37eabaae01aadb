// Reads parked and failing jobs from /v1/errors, grouped by their error.

import { get } from "./api.js";
import { store } from "./store.js";

// How many of the newest failed jobs are grouped:
export const FIRST = 2000; // at first
export const LOOKED = 10000; // for a closer look
export const FURTHER = 100000; // on request

/** @typedef {{name: string, count: number}[]} Counted the largest first */

/**
 * @typedef {object} Group
 * @property {string} group its name for /v1
 * @property {string} code
 * @property {string} message of the newest
 * @property {number} count
 * @property {Counted} kinds
 * @property {Counted} queues
 * @property {Counted} workers on which they failed last
 * @property {Counted} variants of the message
 * @property {boolean} failing they will be tried again; otherwise they are parked
 * @property {string} key differs between parked and failing jobs with the same error
 * @property {number[]} times how many came in each `step`, starting at `from`
 * @property {number} from
 * @property {number} step in ms
 * @property {string[]} ids the newest
 * @property {number} first when the first of them failed last
 * @property {number} last
 * @property {string} kind most of them are of it
 */

/**
 * @typedef {object} Errors
 * @property {Group[]} groups the largest first
 * @property {number} others jobs of further groups
 * @property {number} looked at so many jobs
 * @property {string | null} looked_to
 * @property {string | null} next there are older ones
 */

/** @param {any} group @param {any} all the answer @param {boolean} failing @returns {Group} */
function toErrorGroup(group, all, failing) {
  for (const names of [group.kinds, group.queues, group.workers, group.variants])
    names.sort((/** @type {any} */ a, /** @type {any} */ b) => b.count - a.count);
  return {
    ...group,
    first: Date.parse(group.first_at),
    last: Date.parse(group.last_at),
    kind: group.kinds[0]?.name ?? "",
    failing,
    key: `${failing} ${group.group}`,
    from: Date.parse(all.times_from),
    step: all.times_step_s * 1000,
  };
}

/** Parked jobs come first. Failing ones are asked for only if a queue has some.
 * @param {Record<string, any>} filter @returns {Promise<Errors>} */
async function fetchErrors(filter) {
  const queues = /** @type {Queue[]} */ (await get("queues"));
  const requests = [get("errors", filter)];
  if (queues.some((one) => one.failing)) requests.push(get("errors", { ...filter, failing: true }));
  const answers = await Promise.all(requests);
  const [parked, failing] = answers;

  const groups = [];
  for (const group of parked.groups) groups.push(toErrorGroup(group, parked, false));
  for (const group of failing?.groups ?? []) groups.push(toErrorGroup(group, failing, true));
  const incomplete = answers.find((one) => one.next) ?? parked;
  const others = answers.reduce((sum, one) => sum + one.others, 0);
  const looked = Math.max(...answers.map((one) => one.looked));
  return { ...incomplete, groups, others, looked };
}

/** The last answer for each filter, with its counts and its expiry.
 * @type {Map<string, {figures: string, until: number, answer: Promise<Errors>}>} */
const cache = new Map();

/** Returns the error groups. They are read again only when the counts of failed jobs change, and
 * less often if that is slow. @param {Record<string, any>} [filter] as /v1/errors takes it */
export function getCachedErrors(filter = { look: FIRST }) {
  const key = JSON.stringify(filter);
  const old = cache.get(key);
  const begin = Date.now();
  const { stats } = store;
  const figures = stats ? `${stats.parked} ${stats.failing} ${stats.failed}` : "";
  const unchanged = figures !== "" && old?.figures === figures;
  if (old && (unchanged || begin < old.until)) return old.answer;
  const one = { figures, until: Infinity, answer: fetchErrors(filter) };
  cache.set(key, one);
  one.answer.then(
    () => {
      one.until = Date.now() + Math.min(50 * (Date.now() - begin), 30000);
    },
    () => cache.delete(key),
  );
  return one.answer;
}

/** Call this after an order. */
export const clearErrorCache = () => cache.clear();

// Caches what the page has read, and keeps it up to date.
//
// /v1/events brings the broker's figures each second: that is the pulse. What is on the page is
// read again when the pulse says that something has happened, and after a gap. Without events, the
// same figures are asked for. So the page's work does not grow with the number of jobs.

import { Problem, abortReads, get, hooks, listenToStream, restartStreams } from "./api.js";
import { brokerNow, describeVersion, syncToBrokerClock } from "./text.js";
import { useEffect, useState } from "./vendor/hooks.js";

const LATE_MS = 2000; // a pulse of the stream was left out
const SILENT_MS = 3000; // then the broker is asked whether it is there
const LOST_MS = 6000; // without an answer; muster web says after 5 s that the broker has none
const FADE_MS = 90000; // rates and latencies of the last minute change so long after the last job
const KEEP_MS = 60000; // how long data is kept after it was last shown
const EVENTS_MAX = 100;

/**
 * @typedef {object} Source
 * @property {() => Promise<any>} read
 * @property {number} every at most so often, in ms
 * @property {any} data
 * @property {Problem | null} error
 * @property {number} at when it was read last
 * @property {boolean} stale
 * @property {boolean} busy
 * @property {Set<() => void>} shown
 */

/** @type {Map<string, Source>} */
const sources = new Map();

export const store = {
  session: /** @type {Session | null} */ (null),
  locked: false, // it wants a token, or another user
  refusal: "", // why it wants another user
  stats: /** @type {Stats | null} */ (null),
  heard: 0, // when there was a pulse last
  away: 0, // since when there is none; 0: there is
  live: false, // the last pulse is recent
  missing: "", // shards that are away, as /v1 names them
  cut: false, // not even muster web answers
  fault: "", // why, if a proxy or muster web says so
  held: 0, // since when the reader holds the page still
  events: /** @type {FeedEvent[]} */ ([]), // of workers, since the page was opened
};

/** Why the broker cannot use its database, or "". @param {typeof store} from */
export const databaseOutageText = (from) =>
  from.stats?.health.reasons.find((one) => one.code === "database_away")?.text ?? "";

/** Kinds of jobs that the page has come across. @type {Set<string>} */
export const kinds = new Set();

/** @type {Set<() => void>} */
const watchers = new Set();

function notifyWatchers() {
  for (const callback of watchers) callback();
}

/** Returns a value from the store, and redraws the component when it changes.
 * @template T
 * @param {(from: typeof store) => T} pick */
export function useStore(pick) {
  const [value, set] = useState(() => pick(store));
  useEffect(() => {
    const callback = () => set(() => pick(store));
    watchers.add(callback);
    callback();
    return () => void watchers.delete(callback);
  }, []);
  return value;
}

// ---- sources ----

/** @param {Source} source */
async function refreshSource(source) {
  source.busy = true;
  source.stale = false;
  await sessionLoaded;
  if (store.locked) return; // each call would be refused, and logged; signing in reloads
  try {
    source.data = await source.read();
    source.error = null;
  } catch (error) {
    source.error = error instanceof Problem ? error : new Problem(1, "page", String(error));
    source.stale = source.error.isUnreachable;
    if (source.error.isGone) source.data = null;
    if (source.error.status === 401) requireSignIn();
  }
  source.busy = false;
  source.at = Date.now();
  for (const callback of source.shown) callback();
}

function refreshStale() {
  if (document.hidden || store.held) return;
  for (const [key, source] of sources) {
    const age = Date.now() - source.at;
    const isShown = source.shown.size > 0;
    const isDue = source.stale && !source.busy && age >= source.every;
    if (isShown && isDue) void refreshSource(source);
    else if (!isShown && age > KEEP_MS) sources.delete(key);
  }
}

/** Reads everything again, as after a gap or an action of the user. */
export function refreshAll() {
  for (const source of sources.values()) {
    source.stale = true;
    source.at = 0;
  }
  refreshStale();
}

/** Returns the result of `how`, kept up to date while it is shown.
 * @template T
 * @param {string} key the same for the same data
 * @param {() => Promise<T>} how
 * @param {number} every
 * @returns {{data: T | null, error: Problem | null}} */
export function useCachedRead(key, how, every = 2000) {
  const [, draw] = useState({});
  useEffect(() => {
    const callback = () => draw({});
    const source = sources.get(key) ?? {
      read: how,
      every,
      data: null,
      error: null,
      at: 0,
      stale: true,
      busy: false,
      shown: new Set(),
    };
    sources.set(key, source);
    source.every = every;
    source.shown.add(callback);
    if (!source.busy && Date.now() - source.at >= every) void refreshSource(source);
    draw({});
    return () => void source.shown.delete(callback);
  }, [key, every]);
  const { data = null, error = null } = sources.get(key) ?? {};
  return { data, error: data ? null : error };
}

/** A token for Celery's control queue can list workers, but without what the views need.
 * @param {string} where @param {Record<string, any>} params */
function getForView(where, params) {
  if (where === "workers" && store.session && !hasUnscopedToken())
    throw new Problem(403, "denied", "only a token for all queues can view the workers");
  return get(where, params);
}

/**
 * An answer of /v1, kept up to date while it is shown.
 * @param {string} where @param {Record<string, any>} [params] @param {number} [every]
 * @returns {{data: any, error: Problem | null}}
 */
export const useGet = (where, params = {}, every) =>
  useCachedRead(`${where}?${JSON.stringify(params)}`, () => getForView(where, params), every);

// ---- the pulse ----

let busyUntil = 0;
let lateTimer = 0;
let askedAt = 0; // since when pollStats() is waited for
let lostAfter = 4 * LOST_MS; // then the line may be lost; one that is new can only be slow
/** @type {ReturnType<typeof listenToStream> | null} */
let stream = null;

/** The latest figures of each broker, by shard. @type {Map<number, {stats: Stats, at: number}>} */
const brokers = new Map();

/** The different versions that the brokers run, as text. */
export const brokerVersions = () =>
  [...new Set([...brokers.values()].map((one) => describeVersion(one.stats)))].sort().join(", ");

/** The job counts that are added up over all brokers. */
const COUNTS = /** @type {const} */ ([
  "ready",
  "running",
  "scheduled",
  "failing",
  "parked",
  "failed",
]);

/** Adds up the latest statistics of all brokers. @param {Stats} newest */
function mergeShardStats(newest) {
  brokers.set(newest.shard, { stats: newest, at: Date.now() });
  for (const [shard, { at }] of brokers) {
    if (Date.now() - at > LATE_MS) busyUntil = Date.now() + FADE_MS; // it may be missing
    if (Date.now() - at > LOST_MS) brokers.delete(shard);
  }
  const all = [...brokers.values()].map((one) => one.stats);
  if (all.length === 1 && !store.missing) return newest;
  const findings = (/** @type {"reasons" | "warnings"} */ key) =>
    all.flatMap(({ shard, host, health }) =>
      (health[key] ?? []).map((one) => ({ ...one, host: `Shard ${shard} on ${host}` })),
    );
  const sum = {
    ...newest,
    workers: Math.max(...all.map((one) => one.workers)),
    health: {
      healthy: all.every((one) => one.health.healthy),
      reasons: findings("reasons"),
      warnings: findings("warnings"),
    },
  };
  for (const key of COUNTS) {
    const isUnknown = all.some((one) => one[key] === null);
    const total = all.reduce((count, one) => count + (one[key] ?? 0), 0);
    sum[key] = isUnknown ? /** @type {any} */ (null) : total;
  }
  return sum;
}

/** Marks the page as live until the next pulse is overdue. */
function recordPulse() {
  store.heard = brokerNow();
  store.live = true;
  clearTimeout(lateTimer);
  const timeout = stream?.open() ? LATE_MS : SILENT_MS;
  lateTimer = setTimeout(() => {
    store.live = false;
    notifyWatchers();
  }, timeout);
}

/** @param {Stats | null} stats of one broker; null: this token does not see them */
function onBrokerStats(stats) {
  const before = stats && brokers.get(stats.shard)?.stats;
  const isIdle = before && !stats.running && stats.commits === before.commits;
  const hasRestarted = before && before.epoch !== stats.epoch;
  if (stats) syncToBrokerClock(stats.time);
  if (!isIdle) busyUntil = Date.now() + FADE_MS;
  recordPulse();
  const all = stats && mergeShardStats(stats);
  if (!store.held) store.stats = all;

  const { cut, away } = store;
  store.cut = false;
  store.away = 0;
  // After a cut, other reads may still be waiting on lost connections.
  if (cut) abortAndRefresh();
  else if (away || hasRestarted) refreshAll();
  if (!store.session) void loadSession();
  if (Date.now() < busyUntil || store.missing)
    for (const source of sources.values()) source.stale ||= source.error?.status !== 403;
  refreshStale();
  notifyWatchers();
}

hooks.missing = (shards) => {
  if (shards === store.missing) return;
  store.missing = shards;
  refreshAll();
  notifyWatchers();
};

const areStatsOverdue = () => brokerNow() - store.heard > SILENT_MS;

/** Reads the statistics of all brokers. Returns null if the token may not see them; any other
 * answer then shows that the broker is reachable. @returns {Promise<Stats[] | null>} */
async function readStats() {
  const { session } = store;
  if (session && !hasUnscopedToken()) {
    await get(session.queues.length ? "queues" : "schedules");
    return null;
  }
  return get("stats", { all: true }).catch((error) => {
    if (error.status === 403) return null;
    throw error;
  });
}

/** @param {Problem | null} problem null: the error did not come from the API */
function onPollFailure(problem) {
  if (problem?.status === 401) return requireSignIn();
  // The user has signed out of the application around the page.
  if (problem?.status === 404 && store.session?.user) return location.reload();
  if (!areStatsOverdue()) return;
  store.fault = problem?.status === 502 && problem.code ? problem.message : "";
  // A proxy's error has no code of muster's.
  store.cut = problem?.code === "" || problem?.code === "no_server";
  store.away ||= store.heard || brokerNow();
  notifyWatchers();
}

/** Asks for the statistics, and notes if the broker does not answer. */
async function pollStats() {
  if (askedAt) return;
  askedAt = Date.now();
  try {
    const stats = await readStats();
    for (const one of stats ?? [null]) onBrokerStats(one);
    // A stream that is alive brings them each second.
    if (stats && stream && stream.silent() > 2 * lostAfter) restartStreams();
  } catch (error) {
    onPollFailure(error instanceof Problem ? error : null);
  }
  // The next one has twice the time that this one took, given up or not: the line may be slow.
  lostAfter = Math.max(2 * Math.min(Date.now() - askedAt, lostAfter), LOST_MS);
  askedAt = 0;
}

/** Asks for everything anew. */
export function abortAndRefresh() {
  abortReads();
  // Let the aborted reads finish first.
  setTimeout(() => {
    void pollStats();
    refreshAll();
  });
}

function requireSignIn() {
  store.locked = true;
  store.away = 0;
  store.cut = false;
  stream?.close();
  notifyWatchers();
}

/** @param {any} event */
function dispatchFeedEvent(event) {
  if (event.topic === "broker.stats") onBrokerStats(event);
  else if (event.topic.startsWith("worker."))
    store.events = [event, ...store.events].slice(0, EVENTS_MAX);
}

let ticksWithoutStream = 0;

/** Runs each second. Without a stream, it polls every other time. */
function pollStatsIfNeeded() {
  if (document.hidden || store.locked) return;
  if (askedAt && Date.now() - askedAt > lostAfter) {
    abortAndRefresh();
  } else if (areStatsOverdue()) {
    void pollStats();
  } else if (!stream?.open()) {
    ticksWithoutStream++;
    if (ticksWithoutStream % 2 === 1) void pollStats();
  }
}

/** The session's role determines which buttons there are. */
async function loadSession() {
  try {
    store.session = await get("session");
    notifyWatchers();
  } catch (error) {
    if (!(error instanceof Problem)) return;
    if (error.status === 403 && error.code === "denied") store.refusal = error.message;
    if (error.status === 401 || store.refusal) requireSignIn();
  }
}

export const sessionLoaded = loadSession();

export async function startStore() {
  await sessionLoaded;
  if (store.locked) return;
  if (!store.session || hasUnscopedToken())
    stream = listenToStream("events?topic=broker.stats&topic=worker", {
      message: dispatchFeedEvent,
      gap: refreshAll,
    });
  void pollStats();
  setInterval(pollStatsIfNeeded, 1000);
  document.addEventListener("visibilitychange", () => {
    if (document.hidden) return;
    refreshAll();
    void loadSession(); // the token may have got another role
  });
}

// ---- what the reader may do ----

/** Whether the token is for all queues and schedules. Others may not ask about brokers and
 * workers, and each refusal would be logged. */
export const hasUnscopedToken = () =>
  store.session !== null && !store.session.queues.length && !store.session.schedules.length;

export function toggleLiveUpdates() {
  store.held = store.held ? 0 : store.heard || brokerNow();
  notifyWatchers();
  if (!store.held) refreshAll();
}

/** @param {"submit" | "operate"} what */
export function hasRole(what) {
  const role = store.session?.role;
  return role === "operate" || (what === "submit" && role === "submit");
}

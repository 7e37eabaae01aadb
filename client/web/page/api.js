// Calls of /v1. openapi.json describes them all.

import { base } from "./router.js";
import { MERGES } from "./shards.js";

/** An error from the API. */
export class Problem extends Error {
  /** @param {number} status 0: nobody answered @param {string} code @param {string} detail */
  constructor(status, code, detail) {
    super(detail);
    this.status = status;
    this.code = code;
  }

  /** The broker or muster web is unreachable, so older data is still the best there is. */
  get isUnreachable() {
    return this.status === 0 || this.status >= 502;
  }

  /** The resource was deleted or is no longer kept, so older data is wrong. */
  get isGone() {
    return this.status === 404 || this.status === 410;
  }
}

/** Returns a JSON reviver that keeps the digits of the whole numbers that `keeps` selects.
 * @param {(value: number, source: string) => boolean} keeps
 * @returns {(key: string, value: any, context?: {source?: string}) => any} */
const keepDigits = (keeps) => (_, value, context) => {
  const source = Number.isInteger(value) && context?.source;
  return (source && keeps(value, source) && /** @type {any} */ (JSON).rawJSON?.(source)) || value;
};

const keepBigIntegers = keepDigits((value) => !Number.isSafeInteger(value));
/** 20.0 must also stay a float, since Ruby and Python calculate differently with 20. */
const keepAllNumbers = keepDigits(
  (value, source) => !Number.isSafeInteger(value) || /[.e]/i.test(source),
);

/** Parses JSON without rounding big integers. The args of a single job keep their floats too, since
 * they may be copied. A reviver is slow, and rarely needed. @param {string} text */
export function parseJson(text) {
  const mayRound = /(^|[:,[])\s*-?(\d{16}|[\d.]+e)/i.test(text);
  const value = JSON.parse(text, mayRound ? keepBigIntegers : undefined);
  if (value?.args !== undefined && /\d\.0\b/.test(text))
    value.args = JSON.parse(text, keepAllNumbers).args;
  return value;
}

/** Parses JSON that the user has typed.
 * @param {string} text @param {string} subject begins the error: "The value is" */
export function parseUserJson(text, subject) {
  try {
    return JSON.parse(text, keepAllNumbers);
  } catch (error) {
    throw new Error(`${subject} not valid JSON: ${error instanceof Error ? error.message : error}`);
  }
}

/** Builds an API path. A / in a name becomes ~, since some proxies decode %2F.
 * @param {...string} names */
export const apiPath = (...names) =>
  names.map((name) => encodeURIComponent(name).replaceAll("%2F", "~")).join("/");

/** An answer takes a minute at most, so after this time the connection is lost. */
const READ_MS = 65000;

/** The GET requests in progress. @type {Set<AbortController>} */
const reads = new Set();

/** The answers that get() is waiting for. @type {Map<string, Promise<any>>} */
const inFlight = new Map();

/** Called with Muster-Missing-Shards of each list of queues, which every view reads. */
export const hooks = { missing: (/** @type {string} */ _) => {} };

/** The restart function of each event stream. @type {Set<() => void>} */
const streams = new Set();

/** A stream whose connection was lost would stay silent. */
export function restartStreams() {
  for (const restart of streams) restart();
}

/** Aborts reads and restarts streams. Writes continue, or their outcome would be unknown. */
export function abortReads() {
  for (const read of reads) read.abort();
  restartStreams();
}

/** These return jobs. Large values are left out unless the caller sets `preview`. */
const JOB_CALLS = /^GET jobs$| jobs\/\w{13}(\/cancel|\/retry|\/run-now)?$/;

/** @param {string} where @param {Record<string, any>} params empty ones are left out */
function apiUrl(where, params) {
  const url = new URL(`v1/${where}`, base);
  for (const [name, value] of Object.entries(params))
    if (value !== undefined && value !== null && value !== "") url.searchParams.set(name, value);
  return url;
}

/** Returns null if the body is not JSON, such as a proxy's error page. @param {string} text */
function parseBody(text) {
  try {
    return parseJson(text);
  } catch {
    return null;
  }
}

/**
 * @param {string} method
 * @param {string} where the path after /v1/
 * @param {Record<string, any>} [params]
 * @param {unknown} [body]
 * @param {Record<string, string>} [headers]
 */
export async function callApi(method, where, params = {}, body, headers = {}) {
  const isRead = method === "GET";
  const url = apiUrl(where, params);
  if (JOB_CALLS.test(`${method} ${where}`) && !("preview" in params))
    url.searchParams.set("preview", "64");
  if (body !== undefined) headers = { ...headers, "Content-Type": "application/json" };
  const read = new AbortController();
  let timer = 0;
  if (isRead) {
    timer = setTimeout(() => read.abort(), READ_MS);
    reads.add(read);
  }

  let answer;
  let text;
  try {
    answer = await fetch(url, { method, headers, body: JSON.stringify(body), signal: read.signal });
    text = await answer.text();
  } catch {
    throw new Problem(0, "no_server", "muster web is not responding");
  } finally {
    clearTimeout(timer);
    reads.delete(read);
  }
  if (!isRead) inFlight.clear(); // an earlier read would not show the effect of this write

  const value = parseBody(text);
  if (!answer.ok || value === null) {
    const fallback = `${where}: ${answer.status} ${answer.statusText}`;
    throw new Problem(answer.status, value?.code ?? "", value?.detail || value?.title || fallback);
  }
  if (where === "queues") hooks.missing(answer.headers.get("Muster-Missing-Shards") ?? "");
  const merge = MERGES.get(where);
  return isRead && merge ? merge(value) : value;
}

/** Identical requests in progress share one answer.
 * @param {string} where @param {Record<string, any>} [params] @returns {Promise<any>} */
export function get(where, params = {}) {
  const key = `${where} ${JSON.stringify(params)}`;
  const answer =
    inFlight.get(key) ?? callApi("GET", where, params).finally(() => inFlight.delete(key));
  inFlight.set(key, answer);
  return answer;
}

/** @param {string} where @param {Record<string, any>} [params] @param {unknown} [body] */
export const post = (where, params, body) => callApi("POST", where, params, body);

// ---- events ----

/** A browser has six connections to a server for all its windows, and this many may be streams.
 * A window that gets none polls. */
const STREAMS = 4;
const AGAIN_MS = 5000;

/** Takes a lock that all windows share, unless another one holds it.
 * @param {string} name @returns {Promise<(() => void) | null>} releases the lock */
function tryLock(name) {
  return new Promise((resolve) => {
    void navigator.locks.request(name, { ifAvailable: true }, (lock) => {
      if (!lock) return resolve(null);
      // The browser holds the lock until this promise resolves.
      return new Promise((release) => resolve(() => release(null)));
    });
  });
}

/** @returns {Promise<(() => void) | null>} releases the slot */
async function acquireStreamSlot() {
  if (!navigator.locks) return () => {}; // plain HTTP from another machine
  for (let i = 0; i < STREAMS; i++) {
    const free = await tryLock(`muster-stream-${i}`);
    if (free) return free;
  }
  return null;
}

/**
 * Listens to a stream of /v1 while the page is visible. Reconnects whenever the stream ends, since
 * a browser stops trying after a single refusal.
 * @param {string} where
 * @param {Record<string, (data: any) => void>} on handlers by event name. "message" gets unnamed
 *     events. "open" is called for a new stream, but not when the browser resumes one.
 */
export function listenToStream(where, on) {
  const state = { wanted: true, trying: false, timer: 0, heard: 0, free: () => {} };
  /** @type {EventSource | null} */
  let source = null;
  const stop = () => {
    clearTimeout(state.timer);
    source?.close();
    source = null;
    state.free();
    state.free = () => {};
  };
  const retryLater = () => {
    state.timer = setTimeout(start, AGAIN_MS);
  };
  const connect = () => {
    const made = new EventSource(apiUrl(where, {}));
    source = made;
    state.heard = Date.now();
    for (const [name, callback] of Object.entries(on)) {
      const onEvent = (/** @type {MessageEvent} */ event) => {
        if (made !== source) return;
        state.heard = Date.now();
        callback(event.data ? JSON.parse(event.data) : null);
      };
      made.addEventListener(name, onEvent, { once: name === "open" });
    }
    made.onerror = () => {
      if (made !== source || made.readyState !== EventSource.CLOSED) return;
      stop();
      retryLater();
    };
  };
  const isNeeded = () => state.wanted && !document.hidden;
  const start = async () => {
    clearTimeout(state.timer);
    if (source || state.trying || !isNeeded()) return;
    state.trying = true;
    const free = await acquireStreamSlot();
    state.trying = false;
    if (!free) return retryLater();
    if (!isNeeded()) return free();
    state.free = free;
    connect();
  };
  const onVisibility = () => (document.hidden ? stop() : void start());
  const restart = () => {
    stop();
    void start();
  };
  streams.add(restart);
  document.addEventListener("visibilitychange", onVisibility);
  void start();
  return {
    open: () => source !== null,
    /** For how long, in ms. */
    silent: () => (source ? Date.now() - state.heard : 0),
    close: () => {
      state.wanted = false;
      streams.delete(restart);
      document.removeEventListener("visibilitychange", onVisibility);
      stop();
    },
  };
}

// Merges the rows that /v1 has for each broker's part of a queue, worker or limit.

/** Makes a function that merges the rows with the same key.
 * @template T @param {(row: T) => string} keyOf @param {(a: T, b: T) => T} merge */
export const makeRowMerger = (keyOf, merge) => (/** @type {T[]} */ rows) => {
  const all = /** @type {Map<string, T>} */ (new Map());
  for (const row of rows) {
    const first = all.get(keyOf(row));
    all.set(keyOf(row), first ? merge(first, row) : row);
  }
  return [...all.values()];
};

/** As in the history, the median is closer to that of the busier shard.
 * @param {Times | null} a @param {Times | null} b @param {number} share the weight of a, 0 to 1 */
function mergeTimes(a, b, share) {
  if (!a || !b) return a ?? b;
  return {
    p95: Math.max(a.p95, b.p95),
    p99: Math.max(a.p99, b.p99),
    p50: b.p50 + (a.p50 - b.p50) * share,
  };
}

/** Adds up the numbers of two rows. The caller replaces those that cannot be added.
 * @param {any} a @param {any} b */
export function addFigures(a, b) {
  const completed = a.completed_per_s + b.completed_per_s;
  const share = completed ? a.completed_per_s / completed : 0.5;
  const sum = { ...b };
  for (const [key, value] of Object.entries(a)) if (typeof value === "number") sum[key] += value;
  for (const key of ["wait_ms", "run_ms"]) sum[key] = mergeTimes(a[key], b[key], share);
  return sum;
}

/** @param {Queue} a @param {Queue} b @returns {Queue} */
function mergeQueues(a, b) {
  return {
    ...addFigures(a, b),
    paused: a.paused && b.paused,
    partly_paused: a.partly_paused || a.paused !== b.paused,
    oldest_ready_s: Math.max(a.oldest_ready_s, b.oldest_ready_s),
    oldest_waiting_s: Math.max(a.oldest_waiting_s, b.oldest_waiting_s),
  };
}

const firstOfEachKind = makeRowMerger(
  (/** @type {Failing} */ one) => one.kind,
  (first) => first,
);

/** Each broker is told all of a worker's slots. @param {Worker} a @param {Worker} b */
const mergeWorkers = (a, b) => ({
  ...a,
  state: a.state === "alive" ? b.state : a.state,
  drained: a.drained || b.drained,
  running: a.running + b.running,
  jobs: [...a.jobs, ...b.jobs],
  failing: firstOfEachKind([...a.failing, ...b.failing]),
});

/** Brokers whose settings differ keep their own rows. @param {Limit} one */
const limitMergeKey = (one) => JSON.stringify({ ...one, used: 0, held_until: 0, held_by: 0 });

/** @param {Limit} a @param {Limit} b */
const mergeLimits = (a, b) => ({
  ...(a.held_until ? a : b),
  shards: (a.shards ?? 1) + 1,
  used: a.used === null ? null : a.used + (b.used ?? 0),
});

/** By the path behind /v1/. @type {Map<string, (rows: any[]) => any[]>} */
export const MERGES = new Map(
  Object.entries({
    queues: makeRowMerger((one) => one.queue, mergeQueues),
    workers: makeRowMerger((one) => one.session, mergeWorkers),
    limits: makeRowMerger(limitMergeKey, mergeLimits),
  }),
);

/** Describes the missing shards. @param {string} header Muster-Missing-Shards */
export function describeMissingShards(header) {
  const all = header.split(", ").map((one) => one.split(";shard="));
  const names = all.map(([endpoint, shard]) => (shard ? `shard ${shard} (${endpoint})` : endpoint));
  const [, firstShard] = all[0];
  let subject = "A shard is";
  if (all.length > 1) subject = `${all.length} shards are`;
  else if (firstShard) subject = `Shard ${firstShard} is`;
  return {
    title: `${subject} not responding`,
    text: `The jobs of ${names.join(", ")} are missing from all lists and figures.`,
  };
}

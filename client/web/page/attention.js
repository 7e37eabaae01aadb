// Finds the problems that Home lists, each with its remedy. Severe ones come first.

import { apiPath, get } from "./api.js";
import { countQueued, drainForecast, growthPerSecond, isGrowing } from "./forecast.js";
import { LOOKED, getCachedErrors } from "./groups.js";
import { waitingKindsOf } from "./kinds.js";
import { viewUrl } from "./router.js";
import { describeMissingShards } from "./shards.js";
import { hasUnscopedToken, kinds, store, useCachedRead, useStore } from "./store.js";
import {
  DAY,
  HOUR,
  MINUTE,
  brokerNow,
  formatCount,
  formatDuration,
  formatRate,
  pluralize,
} from "./text.js";

const SLOW_S = 5; // after this wait, the page asks why
const WAITS_S = 300; // a longer wait is reported
const LOST_MS = 10 * MINUTE; // by then its jobs have run elsewhere, or show as waiting
const PATIENCE_MS = 1000; // while a shard is missing
const ASKED = 10; // the most queues that are examined one by one
const RUNNING = 200; // running jobs read to see what fills the slots
const GROUPS = 5;
const OWNERS = 20; // parked jobs of a queue that are checked for blocking their group
const FEW = 3; // more similar items are merged

/**
 * @typedef {object} Item
 * @property {string} key the same for the same thing, even when its figures change
 * @property {string} state
 * @property {string} title
 * @property {number | null} since
 * @property {string} text
 * @property {string} to where it is shown
 * @property {string} [see] the button that leads there
 * @property {import("./groups.js").Group} [group] to be retried
 * @property {object} [action] the properties of an ActionButton
 * @property {string} [resume] a queue that is paused
 * @property {string[]} [queues] whose wait this explains
 */

/** @typedef {Item & {name: string}} NamedItem about one worker or schedule */

const RED = ["lost", "no_worker", "parked", "missed"];
const TITLES = /** @type {Record<string, string>} */ ({
  dispatch_stalled: "The broker is not starting jobs",
  store_stalled: "The broker's disk is not responding",
  commit_slow: "The broker's disk is slow",
  disk_reserve: "The broker's disk is full",
  clock_jumped: "The broker's clock jumped",
  database_away: "The broker cannot use its database",
  sql_jobs_stopped: "Jobs from SQL are not being taken",
  sql_jobs_wait: "Jobs from SQL are waiting",
  sql_jobs_refused: "Jobs from SQL were refused",
  parked_full: "A queue is refusing new jobs",
  queue_full: "A queue is full",
  retention_cut_short: "The history is full",
  no_standby: "The standby is gone",
  standby_lags: "The standby is lagging behind",
  standby_disk_low: "The standby's disk is nearly full",
  standby_keys_differ: "The brokers have different keys",
  standby_misconfigured: "The standby is misconfigured",
  took_over: "A standby has taken over",
  worker_returns_jobs: "A worker keeps returning jobs",
  worker_reconnects: "A worker keeps reconnecting",
  worker_link_slow: "A worker's link is slow",
  app_unresponsive: "An app process is unresponsive",
});

/** "a, b and 7 more" @param {string[]} names */
function abbreviateNames(names) {
  if (names.length < 4) return names.join(", ");
  return `${names[0]}, ${names[1]} and ${formatCount(names.length - 2)} more`;
}

/** @param {NamedItem[]} items @param {string} what they do @returns {Item[]} */
function mergeIfMany(items, what) {
  if (items.length <= FEW) return items;
  const title = `${formatCount(items.length)} ${what}`;
  const text = `${abbreviateNames(items.map((one) => one.name))}.`;
  return [{ ...items[0], key: what, see: "View all", title, text }];
}

// ---- the broker ----

/** @param {string} state @param {Finding[]} [findings] @returns {Item[]} */
const findingsToItems = (state, findings = []) =>
  findings.map(({ code, text, host }) => ({
    key: `${code} ${host}`,
    state,
    title: TITLES[code] ?? code,
    since: null,
    text: host ? `${host}: ${text}.` : `${text}.`,
    to: viewUrl(""),
  }));

/** Workers that are set aside have their own items. */
const brokerHealthItems = () => [
  ...findingsToItems("lost", store.stats?.health.reasons),
  ...findingsToItems(
    "suspect",
    store.stats?.health.warnings?.filter(({ code }) => code !== "worker_fails_jobs"),
  ),
];

// ---- queues ----

/** @param {number} ready */
const formatWaitingCount = (ready) => pluralize(ready, "job is waiting", "jobs are waiting");

/** @param {Queue[]} queues */
const sumQueued = (queues) => queues.reduce((all, one) => all + countQueued(one), 0);

/** How long the oldest job has waited. @param {Queue} queue */
const ageSeconds = (queue) => (queue.paused ? queue.oldest_ready_s : queue.oldest_waiting_s);

/** @param {Queue} queue */
const waitingSince = (queue) => brokerNow() - ageSeconds(queue) * 1000;

/** @param {Queue} queue */
function describeBacklog(queue) {
  const oldest = formatDuration(ageSeconds(queue) * 1000);
  return `${formatWaitingCount(countQueued(queue))}, the oldest for ${oldest}.`;
}

/** @param {string} kind @param {Worker[]} workers */
function otherQueueWorkerHint(kind, workers) {
  const worker = workers.find((one) => one.kinds.includes(kind));
  if (!worker) return "";
  return ` Worker ${worker.name} handles ${kind}, but only in ${abbreviateNames(worker.queues)}.`;
}

/** @param {Queue} queue @param {ReturnType<typeof waitingKindsOf>} waiting
 * @param {Worker[]} workers @returns {Promise<Item>} */
async function missingWorkerItem(queue, waiting, workers) {
  const name = queue.queue;
  const stuck = waiting.filter((one) => one.lacksWorker);
  const { kind, seconds } = stuck[0];
  const names = [...new Set(stuck.map((one) => one.kind))].sort();
  const isOnlyCause = stuck.length === waiting.length;
  const text = isOnlyCause
    ? formatWaitingCount(countQueued(queue))
    : `The oldest job has waited for ${formatDuration(seconds * 1000)}`;
  const { jobs } = await get("jobs", { queue: name, kind, state: "ready", limit: 1 });
  const search = viewUrl("jobs", { q: `queue:${name} kind:${kind}` });
  return {
    key: `no worker ${name}`,
    state: "no_worker",
    title: `No worker for ${abbreviateNames(names)} in ${name}`,
    since: brokerNow() - seconds * 1000,
    text: `${text}.${otherQueueWorkerHint(kind, workers)}`,
    to: jobs.length ? viewUrl("job", { id: jobs[0].id }) : search,
    see: jobs.length ? "How to fix" : "View jobs",
    queues: isOnlyCause ? [name] : [],
  };
}

/** @param {Queue[]} queues @param {Worker[]} workers */
async function findMissingWorkers(queues, workers) {
  const all = queues.length ? await get("waiting") : [];
  const items = [];
  for (const queue of queues) {
    const slow = waitingKindsOf(queue.queue, all, workers).filter((one) => one.seconds >= SLOW_S);
    if (items.length < ASKED && slow.some((one) => one.lacksWorker))
      items.push(missingWorkerItem(queue, slow, workers));
  }
  return Promise.all(items);
}

/** @param {Queue} queue @returns {Item} */
function backedUpItem(queue) {
  const name = queue.queue;
  const growth = formatRate(growthPerSecond(queue));
  const trend = isGrowing(queue) ? `growing by ${growth} per second` : "backed up";
  const { ms } = drainForecast(queue, []);
  let text = describeBacklog(queue);
  if (ms) text += ` Empty in ${formatDuration(ms)} at this rate.`;
  return {
    key: `queue ${name}`,
    state: "grows",
    title: `Queue ${name} is ${trend}`,
    since: waitingSince(queue),
    text,
    to: viewUrl("queue", { name }),
    see: "See why",
    queues: [name],
  };
}

/** @param {Queue} queue @returns {Item} */
const pausedItem = (queue) => ({
  key: `queue ${queue.queue}`,
  state: "paused",
  title: `Queue ${queue.queue} is paused`,
  since: waitingSince(queue),
  text: describeBacklog(queue),
  to: viewUrl("queue", { name: queue.queue }),
  resume: queue.queue,
  queues: [queue.queue],
});

/** Merges the queues that no worker serves into one item.
 * @param {Queue[]} queues @returns {Item} */
function manyUnservedItem(queues) {
  const names = queues.map((one) => one.queue);
  return {
    key: "unserved",
    state: "no_worker",
    title: `${formatCount(names.length)} queues have no worker`,
    since: waitingSince(queues[0]),
    text: `${formatWaitingCount(sumQueued(queues))} in ${abbreviateNames(names)}.`,
    to: viewUrl("queue", { name: names[0] }),
    see: "See one",
    queues: names,
  };
}

/** Merges many backed-up queues into one item.
 * @param {Queue[]} queues
 * @returns {Item} */
function manyBackedUpItem(queues) {
  const oldest = Math.max(...queues.map((queue) => queue.oldest_waiting_s)) * 1000;
  const most = [...queues].sort((a, b) => countQueued(b) - countQueued(a)).map((one) => one.queue);
  return {
    key: "backed up",
    state: "grows",
    to: viewUrl(""),
    since: brokerNow() - oldest,
    title: `${formatCount(queues.length)} queues are backed up`,
    text: `${abbreviateNames(most)}. The oldest job has waited for ${formatDuration(oldest)}.`,
  };
}

/** "3 report jobs (2.1 min), 1 export job (40 s)": the most first, each with its longest run.
 * @param {Job[]} jobs */
function describeJobsByKind(jobs) {
  const byKind = [...new Set(jobs.map((job) => job.kind))]
    .map((kind) => jobs.filter((job) => job.kind === kind))
    .sort((a, b) => b.length - a.length);
  const texts = byKind.map((some) => {
    const count = pluralize(some.length, `${some[0].kind} job`);
    const longest = Math.max(...some.map(runningMs));
    return `${count} (${formatDuration(longest)})`;
  });
  return abbreviateNames(texts);
}

/** @param {Job} job */
const runningMs = (job) => brokerNow() - Date.parse(job.started_at ?? "");

/** Reports queues whose workers have no free slot, mostly because of long jobs.
 * @param {Queue[]} queues whose jobs wait for a worker @param {Worker[]} workers
 * @returns {Promise<Item | null>} */
async function findFullSlots(queues, workers) {
  const workersOf = (/** @type {Queue} */ { queue }) =>
    workers.filter((one) => one.state === "alive" && one.queues.includes(queue));
  const stuck = queues.filter((queue) => {
    const serving = workersOf(queue);
    return serving.length > 0 && serving.every((one) => one.running >= one.slots);
  });
  if (!stuck.length) return null;
  const busy = [...new Set(stuck.flatMap(workersOf))];
  const held = new Set(busy.flatMap((one) => one.jobs));
  const { jobs: running } = /** @type {Jobs} */ (
    await get("jobs", { state: "running", after: "0".repeat(13), limit: RUNNING })
  );
  const jobs = running.filter((job) => held.has(job.id));
  const long = jobs.filter((job) => runningMs(job) >= SLOW_S * 1000);
  // If the list is complete, those that it lacks have ended meanwhile, so they were short.
  const total = running.length < RUNNING ? held.size : jobs.length;
  if (long.length * 2 <= total) return null;
  const slots = busy.reduce((all, one) => all + one.slots, 0);
  const slotsAre = slots === 1 ? "The only slot is" : `All ${formatCount(slots)} slots are`;
  const waiting = formatWaitingCount(sumQueued(stuck));
  const names = stuck.map((one) => one.queue);
  return {
    key: "slots",
    state: "grows",
    title: `No free slot for ${abbreviateNames(names)}`,
    since: waitingSince(stuck[0]),
    text: `${waiting}. ${slotsAre} taken by ${describeJobsByKind(long)}.`,
    to: viewUrl("jobs", { q: "state:running" }),
    see: "View running",
    queues: names,
  };
}

/** @param {Queue[]} queues
 * @param {Worker[] | null} workers null: they may not be seen
 * @returns {Promise<Item[]>} */
async function findQueueProblems(queues, workers) {
  const slow = queues
    .filter((one) => countQueued(one) && ageSeconds(one) >= SLOW_S)
    .sort((a, b) => ageSeconds(b) - ageSeconds(a));
  /** @type {Item[]} */
  const items = [];
  let unexplained = slow.filter((one) => !one.paused);
  /** A queue that is explained is not examined further. @param {Item | null} item */
  const explain = (item) => {
    if (!item) return;
    items.push(item);
    unexplained = unexplained.filter((one) => !item.queues?.includes(one.queue));
  };

  const served = new Set(workers?.flatMap((one) => one.queues));
  const unserved = unexplained.filter((one) => !served.has(one.queue));
  if (workers && unserved.length > FEW) explain(manyUnservedItem(unserved));

  for (const item of await findMissingWorkers(unexplained, workers ?? [])) explain(item);
  explain(await findFullSlots(unexplained, workers ?? []));

  const backedUp = unexplained.filter((one) => ageSeconds(one) >= WAITS_S || isGrowing(one));
  if (backedUp.length > FEW) items.push(manyBackedUpItem(backedUp));
  else items.push(...backedUp.map(backedUpItem));

  const paused = slow.filter((one) => one.paused && ageSeconds(one) >= WAITS_S);
  return [...items, ...paused.slice(0, ASKED).map(pausedItem)];
}

/** Reports a parked job if its group waits behind it.
 * @param {string} queue @param {Job} job @returns {Promise<Item | null>} */
async function findBlockedGroup(queue, { id, group_key, finished_at }) {
  const { groups } = await get(apiPath("queues", queue, "groups"), { group_key });
  const [group] = groups;
  if (group?.owner !== id || !group.blocked) return null;
  const waiting = formatWaitingCount(group.blocked);
  return {
    key: `owner ${id}`,
    state: "parked",
    title: `A failed job is blocking its group in ${queue}`,
    since: Date.parse(finished_at ?? ""),
    text: `${waiting} in group ${group_key}. Retry or delete the failed job.`,
    to: viewUrl("job", { id }),
    see: "View job",
  };
}

/** Finds ordered groups that wait behind one of the queue's newest parked jobs.
 * @param {Queue} queue @returns {Promise<Item[]>} */
async function findGroupsBehindParkedJobs({ queue }) {
  const { jobs } = /** @type {Jobs} */ (
    await get("jobs", { queue, state: "parked", limit: OWNERS })
  );
  const owners = jobs.filter((job) => job.ordered && !job.skip_parked).slice(0, FEW);
  const items = await Promise.all(owners.map((job) => findBlockedGroup(queue, job)));
  return items.filter((item) => item !== null);
}

// ---- workers ----

/** Cached worker history; newer events are in the store.
 * @type {{until: number, events: Promise<FeedEvent[]>}} */
let kept = { until: 0, events: Promise.resolve([]) };

/** Returns the last hour's worker events, the oldest first. @returns {Promise<FeedEvent[]>} */
async function getRecentWorkerEvents() {
  if (Date.now() > kept.until) {
    const events = get("workers/history").then(
      (answer) => answer.events,
      () => {
        kept.until = 0;
        return [];
      },
    );
    kept = { until: Date.now() + 10 * MINUTE, events };
  }
  const all = [...(await kept.events), ...[...store.events].reverse()];
  const unique = new Map();
  for (const event of all) {
    const time = Date.parse(event.time);
    const key = `${time} ${event.worker} ${event.topic}`;
    if (time > brokerNow() - HOUR) unique.set(key, event);
  }
  return [...unique.values()];
}

/** @param {Worker[]} workers @param {FeedEvent[]} events @returns {NamedItem[]} */
function lostWorkerItems(workers, events) {
  const losses = events
    .filter((event) => event.topic === "worker.lost" && event.code !== "idle")
    .filter((event) => Date.parse(event.time) > brokerNow() - LOST_MS);
  const lostAt = new Map(losses.map((event) => [event.worker ?? "", event.time]));
  for (const connected of workers) lostAt.delete(connected.name);
  return [...lostAt].map(([name, time]) => ({
    key: `lost ${name}`,
    state: "lost",
    name,
    title: `${name} was lost`,
    since: Date.parse(time),
    text: "Its jobs were put back in their queues.",
    to: viewUrl("workers"),
    see: "Timeline",
  }));
}

/** @param {Worker} worker @returns {NamedItem} */
const suspectWorkerItem = ({ name, session, running }) => ({
  key: `suspect ${session}`,
  state: "suspect",
  name,
  title: `${name} is not responding`,
  since: null,
  text: `It was running ${pluralize(running, "job")}.`,
  to: viewUrl("workers"),
  see: "View",
});

/** @param {Worker} worker @returns {NamedItem[]} */
const failingItems = ({ name, session, failing }) =>
  failing
    .filter(({ status }) => status !== "on_trial")
    .map(({ kind, status, since, message, code }) => ({
      key: `${session} ${kind}`,
      state: "failed",
      name,
      title: `${name} ${status === "set_aside" ? "is set aside for" : "can't start"} ${kind}`,
      since: Date.parse(since),
      text: message ?? code,
      to: viewUrl("workers"),
      see: "View",
    }));

/** @param {Worker[]} workers @param {FeedEvent[]} events @returns {Item[]} */
function workerProblemItems(workers, events) {
  const suspects = workers.filter((one) => one.state === "suspect");
  return [
    ...mergeIfMany(lostWorkerItems(workers, events), "workers were lost"),
    ...mergeIfMany(suspects.map(suspectWorkerItem), "workers are not responding"),
    ...mergeIfMany(workers.flatMap(failingItems), "kinds of jobs fail on a worker"),
  ];
}

// ---- schedules ----

/** Whether a run is over a minute overdue; a busy scheduler may need a moment.
 * @param {Schedule} schedule */
export const isScheduleLate = ({ error, owed_since: owed }) =>
  !error && owed !== null && Date.parse(owed) < brokerNow() - MINUTE;

/** @param {string} name */
const aboutSchedule = (name) => ({ key: `schedule ${name}`, name, to: viewUrl("schedules") });

/** @param {Schedule[]} schedules @returns {Item[]} */
function scheduleProblemItems(schedules) {
  const broken = schedules
    .filter((one) => one.error)
    .map(({ name, error }) => ({
      ...aboutSchedule(name),
      state: "lost",
      title: `${name} can't run`,
      since: null,
      text: error ?? "",
    }));
  const late = schedules.filter(isScheduleLate).map(({ name, owed_since }) => ({
    ...aboutSchedule(name),
    state: "missed",
    title: `${name} is late`,
    since: Date.parse(owed_since ?? ""),
    text: "No scheduler has picked it up. Is muster scheduler running?",
    see: "View",
  }));
  return [
    ...mergeIfMany(broken, "schedules can't run"),
    ...mergeIfMany(late, "schedules are late"),
  ];
}

/** Whether a run was missed against the `catch_up` policy in the last day. @param {Schedule} $ */
export const hasRecentMiss = ({ error, owed_since: owed, missed }) =>
  !error && !owed && Date.parse(missed?.judged_at ?? "") > brokerNow() - DAY;

/** @param {Schedule[]} schedules @returns {Promise<Item[]>} */
async function findMissedRuns(schedules) {
  const items = schedules.filter(hasRecentMiss).map(async (one, _, all) => ({
    ...aboutSchedule(one.name),
    ...(await (await import("./missed.js")).describeMiss(one, all.length <= FEW)),
  }));
  return mergeIfMany(await Promise.all(items), "schedules missed runs");
}

// ---- failed jobs ----

/** A code with a capital is an error's class, without which a message such as 'FR' says nothing.
 * @param {import("./groups.js").Group} group */
function describeError({ code, message }) {
  if (!message) return code;
  return /[A-Z]/.test(code) && !message.includes(code) ? `${code}: ${message}` : message;
}

/** @param {import("./groups.js").Group} group @returns {Item} */
function errorGroupItem(group) {
  const { count, failing } = group;
  const job = group.kinds.length > 1 ? "job" : `${group.kind} job`;
  const item = {
    key: `group ${group.key}`,
    since: group.first,
    text: describeError(group),
    to: count === 1 ? viewUrl("job", { id: group.ids[0] }) : viewUrl("errors"),
    group,
  };
  if (!failing) return { ...item, state: "parked", title: `${pluralize(count, job)} failed` };
  const title = pluralize(count, `${job} is failing`, `${job}s are failing`);
  return { ...item, state: "failing", title };
}

/** Reads more jobs if the first sample was not all. */
async function getErrorGroups() {
  const few = await getCachedErrors();
  return few.next ? getCachedErrors({ look: LOOKED }) : few;
}

// ---- the whole list ----

/** Gives [] if the token may not see the list, or if it is slow while a shard is missing.
 * @param {Promise<any[]>} answer @returns {Promise<any[]>} */
const emptyIfDeniedOrSlow = (answer) =>
  new Promise((resolve, reject) => {
    answer.then(resolve, (error) => (error.status === 403 ? resolve([]) : reject(error)));
    setTimeout(() => {
      if (store.missing) resolve([]);
    }, PATIENCE_MS);
  });

async function findProblems() {
  const seesWorkers = hasUnscopedToken();
  const [queues, known, schedules, errors, events] = await Promise.all([
    get("queues"),
    seesWorkers ? get("workers") : null,
    emptyIfDeniedOrSlow(get("schedules")),
    getErrorGroups(),
    seesWorkers ? getRecentWorkerEvents() : [],
  ]);
  const { groups } = errors;
  const workers = /** @type {Worker[]} */ (known ?? []);
  for (const kind of workers.flatMap((one) => one.kinds)) kinds.add(kind);
  for (const { kind } of groups) kinds.add(kind);
  const recent = [
    ...groups.filter((group) => !group.failing && group.last > brokerNow() - DAY).slice(0, GROUPS),
    ...groups.filter((group) => group.failing).slice(0, FEW),
  ];
  const stopped = await Promise.all(
    /** @type {Queue[]} */ (queues)
      .filter((one) => one.blocked && one.parked)
      .slice(0, FEW)
      .map(findGroupsBehindParkedJobs)
      .map(emptyIfDeniedOrSlow),
  );
  const items = [
    ...brokerHealthItems(),
    ...(await findQueueProblems(queues, known)),
    ...stopped.flat(),
    ...recent.map(errorGroupItem),
    ...workerProblemItems(workers, events),
    ...scheduleProblemItems(schedules),
    ...(await findMissedRuns(schedules)),
  ];
  items.sort((a, b) => Number(RED.includes(b.state)) - Number(RED.includes(a.state)));
  const rest = groups.filter((group) => !recent.includes(group));
  return {
    items,
    workers: known && workers,
    events,
    reasons: rest.length,
    older: rest.reduce((sum, group) => sum + group.count, errors.others),
  };
}

/** Missing shards come first, without delay: the rest may be waiting for their answers. */
export function useAttention() {
  const { data, error } = useCachedRead("attention", findProblems, 5000);
  const missing = useStore((from) => from.missing);
  if (!data || !missing) return { data, error };
  /** @type {Item} */
  const first = {
    key: "shards",
    state: "lost",
    since: null,
    to: viewUrl(""),
    ...describeMissingShards(missing),
  };
  return { data: { ...data, items: [first, ...data.items] }, error };
}

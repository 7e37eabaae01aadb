// Finds the problems that Home lists, each with its remedy. Severe ones come first.

import { apiPath, get, getOldestReadyJobs } from "./api.js";
import { LOOKED, getCachedErrors } from "./groups.js";
import { viewUrl } from "./router.js";
import { describeMissingShards, oldestWaitSeconds } from "./shards.js";
import { hasUnscopedToken, kinds, store, useCachedRead, useStore } from "./store.js";
import { DAY, brokerNow, formatCount, formatDuration, formatRate, pluralize } from "./text.js";

const MINUTE = 60000;
const SLOW_S = 5; // after this wait, the page asks why
const WAITS_S = 300; // a longer wait is reported
const GROWS_READY = 100; // fewer ready jobs do not count as growth
const LOST_MS = 10 * MINUTE; // by then its jobs have run elsewhere, or show as waiting
const PATIENCE_MS = 1000; // while a shard is missing
const ASKED = 10; // queues at once
const RUNNING = 200; // running jobs read to see what fills the slots
const GROUPS = 5;
const OWNERS = 20; // parked jobs of a queue that are checked for blocking their group
const FEW = 3; // more similar items are merged

/**
 * @typedef {object} Item
 * @property {string} key the same for the same thing, also when its figures change
 * @property {string} state
 * @property {string} title
 * @property {number | null} since
 * @property {string} text
 * @property {string} to where it is shown
 * @property {string} [see] the button that leads there
 * @property {import("./groups.js").Group} [group] to be retried
 * @property {string} [trigger] a schedule to be run
 * @property {string} [resume] a queue that is paused
 * @property {string[]} [queues] that are concerned
 */

const RED = ["lost", "no_worker", "parked", "missed"];
const TITLES = /** @type {Record<string, string>} */ ({
  dispatch_stalled: "The broker is not starting jobs",
  store_stalled: "The broker's disk does not respond",
  commit_slow: "The broker's disk is slow",
  disk_reserve: "The broker's disk is full",
  clock_jumped: "The broker's clock jumped",
  database_away: "The broker cannot use its database",
  sql_jobs_stopped: "Jobs from SQL are not being taken",
  sql_jobs_wait: "Jobs from SQL are waiting",
  sql_jobs_refused: "Jobs from SQL were refused",
  parked_full: "A queue refuses new jobs",
  queue_full: "A queue is full",
  no_standby: "The standby is gone",
  standby_lags: "The standby lags behind",
  standby_disk_low: "The standby's disk is nearly full",
  took_over: "A standby has taken over",
});

/** @param {string} state @param {Finding[]} [findings] @returns {Item[]} */
const findingsToItems = (state, findings = []) =>
  findings.map(({ code, text, host }) => ({
    key: `${code} ${host}`,
    state,
    title: TITLES[code] ?? code,
    since: null,
    text: `${host ? `${host}: ` : ""}${text}.`,
    to: viewUrl(""),
  }));

const brokerHealthItems = () => [
  ...findingsToItems("lost", store.stats?.health.reasons),
  ...findingsToItems("suspect", store.stats?.health.warnings),
];

/** Counts the jobs that are due and have not started. @param {Queue} queue */
export const countQueued = (queue) => queue.ready + (queue.blocked ?? 0);

/** Whether jobs wait only because of limits or their order. @param {Queue} queue */
export const isHeldByLimits = (queue) =>
  !queue.paused &&
  oldestWaitSeconds(queue) < 1 &&
  (Boolean(queue.blocked) || queue.oldest_ready_s >= 1);

/** The oldest ready job tells why its queue waits. @param {Queue} queue */
const fetchOldestReadyJob = async (queue) => ({
  queue,
  job: (await getOldestReadyJobs(queue.queue, 1)).at(0),
});

/** How fast a queue grows, in jobs a second: the last minute's rate or the current one, whichever
 * is smaller, or the current one if their signs differ. @param {Queue} queue */
export function growthPerSecond(queue) {
  const present = queue.submitted_per_s - queue.completed_per_s;
  const minute =
    (queue.submitted_per_s_1m ?? queue.submitted_per_s) -
    (queue.completed_per_s_1m ?? queue.completed_per_s);
  return Math.sign(minute) === Math.sign(present) && Math.abs(minute) < Math.abs(present)
    ? minute
    : present;
}

/** @param {Queue} queue */
export const isGrowing = (queue) =>
  !queue.paused &&
  !isHeldByLimits(queue) &&
  growthPerSecond(queue) >= 1 &&
  countQueued(queue) >= GROWS_READY;

/** When the queue will be empty at this rate, or why it will not.
 * @param {Queue} queue @param {Item[]} items
 * @returns {{state?: string, text: string, dim?: boolean, ms?: number}} */
export function drainForecast(queue, items) {
  const shrinks = -growthPerSecond(queue);
  const stuck =
    !queue.completed_per_s &&
    items.some((item) => item.state === "no_worker" && item.queues?.includes(queue.queue));
  if (queue.paused) return { state: "paused", text: "paused" };
  if (queue.partly_paused) return { state: "paused", text: "partly paused" };
  if (stuck) return { state: "no_worker", text: "no worker" };
  if (!countQueued(queue) && queue.failing) return { state: "failing", text: "failing" };
  if (!countQueued(queue)) return { text: "empty", dim: true, ms: 0 };
  if (isGrowing(queue)) return { state: "grows", text: `growing ${formatRate(-shrinks)}/s` };
  const ms = (countQueued(queue) / shrinks) * 1000;
  return shrinks > 0.05
    ? { text: formatDuration(ms), ms }
    : { text: isHeldByLimits(queue) ? "held back" : "–", dim: true };
}

/** @param {number} ready */
const formatWaitingCount = (ready) => pluralize(ready, "job is waiting", "jobs are waiting");

/** @param {string} kind @param {Worker[]} workers */
function otherQueueWorkerHint(kind, workers) {
  const one = workers.find((worker) => worker.kinds.includes(kind));
  return one
    ? ` Worker ${one.name} handles ${kind}, but only in ${abbreviateNames(one.queues)}.`
    : "";
}

/** @param {{queue: Queue, job: Job | undefined}} $ @param {Worker[]} [workers]
 * @returns {Item[]} */
function queueProblemItems({ queue, job }, workers = []) {
  const name = queue.queue,
    to = viewUrl("queue", { name });
  const since = brokerNow() - oldestWaitSeconds(queue) * 1000,
    see = "See why",
    key = `queue ${name}`;
  const wait = formatWaitingCount(countQueued(queue));
  if (job?.waits?.reason === "no_worker")
    return [
      {
        key,
        state: "no_worker",
        title: `No worker for ${job.kind} in ${name}`,
        since,
        text: `${wait}.${otherQueueWorkerHint(job.kind, workers)}`,
        to: viewUrl("job", { id: job.id }),
        see: "How to fix",
        queues: [name],
      },
    ];
  const grows = isGrowing(queue);
  if (!grows && oldestWaitSeconds(queue) < WAITS_S) return [];
  const title = grows
    ? `Queue ${name} is growing by ${formatRate(growthPerSecond(queue))} a second`
    : `Queue ${name} is backed up`;
  const { ms } = drainForecast(queue, []);
  const text = `${wait}, the oldest for ${formatDuration(oldestWaitSeconds(queue) * 1000)}.${
    ms ? ` Empty in ${formatDuration(ms)} at this rate.` : ""
  }`;
  return [{ key, state: "grows", title, since, text, to, see, queues: [name] }];
}

/** @param {Queue} queue @returns {Item} */
const pausedItem = (queue) => ({
  key: `queue ${queue.queue}`,
  state: "paused",
  title: `Queue ${queue.queue} is paused`,
  since: brokerNow() - queue.oldest_ready_s * 1000,
  text: `${formatWaitingCount(countQueued(queue))}, the oldest for ${formatDuration(
    queue.oldest_ready_s * 1000,
  )}.`,
  to: viewUrl("queue", { name: queue.queue }),
  resume: queue.queue,
  queues: [queue.queue],
});

/** Merges the queues that no worker serves into one item.
 * @param {Queue[]} queues @returns {Item[]} */
function noWorkerItems(queues) {
  const names = queues.map((one) => one.queue);
  const ready = queues.reduce((all, one) => all + countQueued(one), 0);
  return names.length
    ? [
        {
          key: "unserved",
          state: "no_worker",
          title: `${formatCount(names.length)} queues have no worker`,
          since: brokerNow() - oldestWaitSeconds(queues[0]) * 1000,
          queues: names,
          see: "See one",
          text: `${formatWaitingCount(ready)} in ${abbreviateNames(names)}.`,
          to: viewUrl("queue", { name: names[0] }),
        },
      ]
    : [];
}

/** Merges many backed-up queues into one item.
 * @param {Queue[]} queues
 * @returns {Item} */
function manyBackedUpItem(queues) {
  const oldest = Math.max(...queues.map(oldestWaitSeconds)) * 1000;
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
  return abbreviateNames(
    byKind.map(
      (some) =>
        `${pluralize(some.length, `${some[0].kind} job`)} (${formatDuration(
          Math.max(...some.map(runningMs)),
        )})`,
    ),
  );
}

/** @param {Job} job */
const runningMs = (job) => brokerNow() - Date.parse(job.started_at ?? "");

/** Reports queues whose workers have no free slot, mostly because of long jobs.
 * @param {Queue[]} queues whose jobs wait for a worker @param {Worker[]} workers
 * @returns {Promise<Item[]>} */
async function findFullSlotProblems(queues, workers) {
  const of = (/** @type {Queue} */ { queue }) =>
    workers.filter((one) => one.state === "alive" && one.queues.includes(queue));
  const stuck = queues.filter(
    (queue) => of(queue).length && of(queue).every((one) => one.running >= one.slots),
  );
  if (!stuck.length) return [];
  const busy = [...new Set(stuck.flatMap(of))],
    held = new Set(busy.flatMap((one) => one.jobs));
  const { jobs: running } = /** @type {Jobs} */ (
    await get("jobs", { state: "running", after: "0".repeat(13), limit: RUNNING })
  );
  const jobs = running.filter((job) => held.has(job.id));
  const long = jobs.filter((job) => runningMs(job) >= SLOW_S * 1000);
  // If the list is complete, those that it lacks have ended meanwhile, so they were short.
  if (long.length * 2 <= (running.length < RUNNING ? held.size : jobs.length)) return [];
  const slots = busy.reduce((all, one) => all + one.slots, 0);
  const names = stuck.map((one) => one.queue);
  return [
    {
      key: "slots",
      state: "grows",
      since: brokerNow() - oldestWaitSeconds(stuck[0]) * 1000,
      queues: names,
      title: `No free slot for ${abbreviateNames(names)}`,
      text: `${formatWaitingCount(stuck.reduce((all, one) => all + countQueued(one), 0))}. ${
        slots === 1 ? "The only slot is" : `All ${formatCount(slots)} slots are`
      } taken by ${describeJobsByKind(long)}.`,
      to: viewUrl("jobs", { q: "state:running" }),
      see: "View running",
    },
  ];
}

/** Only the queues whose jobs wait longest are asked why, each by a call.
 * @param {Queue[]} queues
 * @param {Worker[] | null} workers null: they may not be seen
 * @returns {Promise<Item[]>} */
async function findQueueProblems(queues, workers) {
  const served = new Set(workers?.flatMap((one) => one.queues));
  const age = (/** @type {Queue} */ one) =>
    one.paused ? one.oldest_ready_s : oldestWaitSeconds(one);
  const slow = queues
    .filter((one) => countQueued(one) && age(one) >= SLOW_S)
    .sort((a, b) => age(b) - age(a));
  const lost = slow.filter((one) => !one.paused && workers && !served.has(one.queue));
  const alone = lost.length > FEW ? lost : [];
  const open = slow.filter((one) => !one.paused && !alone.includes(one));
  const late = (/** @type {Queue} */ one) => age(one) >= WAITS_S;
  const paused = slow.filter((one) => one.paused && late(one));
  const stuck = (await Promise.all(open.slice(0, ASKED).map(fetchOldestReadyJob)))
    .flatMap((asked) => queueProblemItems(asked, workers ?? []))
    .filter((item) => item.state === "no_worker");
  const untold = () =>
    open.filter((one) => !stuck.some((item) => item.queues?.includes(one.queue)));
  stuck.push(...(await findFullSlotProblems(untold(), workers ?? [])));
  const full = untold().filter((one) => late(one) || isGrowing(one));
  return [
    ...noWorkerItems(alone),
    ...stuck,
    ...(full.length > FEW
      ? [manyBackedUpItem(full)]
      : full.flatMap((queue) => queueProblemItems({ queue, job: undefined }))),
    ...paused.slice(0, ASKED).map(pausedItem),
  ];
}

/** "a, b and 7 more" @param {string[]} names */
const abbreviateNames = (names) =>
  names.length < 4
    ? names.join(", ")
    : `${names[0]}, ${names[1]} and ${formatCount(names.length - 2)} more`;

/** @param {(Item & {name: string})[]} items
 * @param {string} what they do @returns {Item[]} */
const mergeIfMany = (items, what) =>
  items.length <= FEW
    ? items
    : [
        {
          ...items[0],
          key: what,
          trigger: undefined,
          see: "View all",
          title: `${formatCount(items.length)} ${what}`,
          text: `${abbreviateNames(items.map((one) => one.name))}.`,
        },
      ];

/** Finds ordered groups that wait behind one of the queue's newest parked jobs.
 * @param {Queue} queue @returns {Promise<Item[]>} */
async function findGroupsBehindParkedJobs({ queue }) {
  const { jobs } = /** @type {Jobs} */ (
    await get("jobs", { queue, state: "parked", limit: OWNERS })
  );
  const owners = jobs.filter((job) => job.ordered && !job.skip_parked).slice(0, FEW);
  return (
    await Promise.all(
      owners.map(async ({ id, group_key, finished_at }) => {
        const {
          groups: [group],
        } = await get(apiPath("queues", queue, "groups"), { group_key });
        return group?.owner !== id || !group.blocked
          ? []
          : [
              {
                key: `owner ${id}`,
                state: "parked",
                title: `A failed job blocks its group in ${queue}`,
                since: Date.parse(finished_at ?? ""),
                to: viewUrl("job", { id }),
                see: "View job",
                text: `${formatWaitingCount(group.blocked)} in group ${
                  group_key
                }. Retry or delete the failed job.`,
              },
            ];
      }),
    )
  ).flat();
}

/** Cached worker history; newer events are in the store.
 * @type {{until: number, events: Promise<FeedEvent[]>}} */
let kept = { until: 0, events: Promise.resolve([]) };

/** Returns the last hour's worker events, the oldest first. @returns {Promise<FeedEvent[]>} */
async function getRecentWorkerEvents() {
  if (Date.now() > kept.until)
    kept = {
      until: Date.now() + 10 * MINUTE,
      events: get("workers/history").then(
        (answer) => answer.events,
        () => {
          kept.until = 0;
          return [];
        },
      ),
    };
  const all = [...(await kept.events), ...[...store.events].reverse()].filter(
    (event) => Date.parse(event.time) > brokerNow() - 60 * MINUTE,
  );
  return [
    ...new Map(
      all.map((event) => [`${Date.parse(event.time)} ${event.worker} ${event.topic}`, event]),
    ).values(),
  ];
}

/** @param {Worker[]} workers @param {FeedEvent[]} events @returns {Item[]} */
function workerProblemItems(workers, events) {
  const to = viewUrl("workers"),
    see = "View",
    there = new Set(workers.map((one) => one.name));
  const lost = new Map(
    events
      .filter(
        (event) =>
          event.topic === "worker.lost" &&
          event.code !== "idle" &&
          Date.parse(event.time) > brokerNow() - LOST_MS &&
          !there.has(event.worker ?? ""),
      )
      .map((event) => [event.worker ?? "", event.time]),
  );
  return [
    ...mergeIfMany(
      [...lost].map(([name, time]) => ({
        key: `lost ${name}`,
        state: "lost",
        name,
        to,
        see: "Timeline",
        title: `${name} was lost`,
        since: Date.parse(time),
        text: "Its jobs were put back in their queues.",
      })),
      "workers were lost",
    ),
    ...mergeIfMany(
      workers
        .filter((one) => one.state === "suspect")
        .map(({ name, session, running }) => ({
          key: `suspect ${session}`,
          state: "suspect",
          name,
          to,
          see,
          since: null,
          title: `${name} is not responding`,
          text: `It was running ${pluralize(running, "job")}.`,
        })),
      "workers are not responding",
    ),
    ...mergeIfMany(
      workers.flatMap(({ name, session, failing }) =>
        failing.map((fault) => ({
          key: `${session} ${fault.kind}`,
          state: "failed",
          name,
          to,
          see,
          title: `${name} can't start ${fault.kind}`,
          since: Date.parse(fault.since),
          text: fault.message ?? fault.code,
        })),
      ),
      "kinds of jobs can't start",
    ),
  ];
}

/** Whether a run is over a minute overdue; a busy scheduler may need a moment.
 * @param {Schedule} schedule */
export const isScheduleLate = ({ error, owed_since: owed }) =>
  !error && owed !== null && Date.parse(owed) < brokerNow() - MINUTE;

/** @param {Schedule[]} schedules @returns {Item[]} */
function scheduleProblemItems(schedules) {
  const to = viewUrl("schedules"),
    see = "View";
  const missed = (/** @type {Schedule} */ { owed_since: owed, last }) =>
    !owed && last && last.verdict === "missed" && Date.parse(last.nominal_time) > brokerNow() - DAY;
  const keyOf = (/** @type {string} */ name) => `schedule ${name}`;
  return [
    ...mergeIfMany(
      schedules
        .filter((one) => one.error)
        .map(({ name, error }) => ({
          key: keyOf(name),
          state: "lost",
          name,
          to,
          title: `${name} can't run`,
          since: null,
          text: error ?? "",
        })),
      "schedules can't run",
    ),
    ...mergeIfMany(
      schedules.filter(isScheduleLate).map((one) => ({
        key: keyOf(one.name),
        state: "missed",
        name: one.name,
        to,
        see,
        title: `${one.name} is late`,
        since: Date.parse(one.owed_since ?? ""),
        text: "No scheduler has picked it up. Is muster scheduler running?",
      })),
      "schedules are late",
    ),
    ...mergeIfMany(
      schedules
        .filter((one) => !one.error && missed(one))
        .map(({ name, last }) => ({
          key: keyOf(name),
          state: "missed",
          name,
          to,
          trigger: name,
          title: `${name} missed a run`,
          since: Date.parse(last?.nominal_time ?? ""),
          text: "No scheduler was running at that time.",
        })),
      "schedules missed a run",
    ),
  ];
}

/** @param {import("./groups.js").Group} group @returns {Item} */
const errorGroupItem = (group) => ({
  key: `group ${group.key}`,
  state: group.failing ? "failing" : "parked",
  since: group.first,
  group,
  to: group.count === 1 ? viewUrl("job", { id: group.ids[0] }) : viewUrl("errors"),
  title: `${pluralize(group.count, group.kinds.length > 1 ? "job" : `${group.kind} job`)} ${
    !group.failing ? "failed" : group.count === 1 ? "is failing" : "are failing"
  }`,
  text: group.message || group.code,
});

/** Gives [] if the token may not see the list, or if it is slow while a shard is missing.
 * @param {Promise<any[]>} answer @returns {Promise<any[]>} */
const emptyIfDeniedOrSlow = (answer) =>
  new Promise((resolve, reject) => {
    answer.then(resolve, (error) => (error.status === 403 ? resolve([]) : reject(error)));
    setTimeout(() => store.missing && resolve([]), PATIENCE_MS);
  });

/** Reads more jobs if the first sample was not all. */
async function getErrorGroups() {
  const few = await getCachedErrors();
  return few.next ? getCachedErrors({ look: LOOKED }) : few;
}

async function findProblems() {
  const all = hasUnscopedToken();
  const [queues, known, schedules, errors, events] = await Promise.all([
    get("queues"),
    all ? get("workers") : null,
    emptyIfDeniedOrSlow(get("schedules")),
    getErrorGroups(),
    all ? getRecentWorkerEvents() : [],
  ]);
  const groups = errors.jobs,
    workers = /** @type {Worker[]} */ (known ?? []);
  for (const worker of workers) worker.kinds.forEach((one) => kinds.add(one));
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

/** Missing shards come first, and at once: the rest may be waiting for their answers. */
export function useAttention() {
  const { data, error } = useCachedRead("attention", findProblems, 5000);
  const missing = useStore((from) => from.missing);
  /** @type {Item[]} */
  const first = missing
    ? [
        {
          key: "shards",
          state: "lost",
          since: null,
          to: viewUrl(""),
          ...describeMissingShards(missing),
        },
      ]
    : [];
  return { data: data && { ...data, items: [...first, ...data.items] }, error };
}

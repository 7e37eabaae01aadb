// Job schedulers are muster's schedules. They need no delayed job for the next run, so there is no
// chain of jobs that could break.
import { defaultRepeatStrategy } from "bullmq";
import type { IQueueBackend, JobJson, JobsOptions, RepeatableOptions } from "bullmq";
import { snakeCaseKeys } from "../options.js";
import { sharedOptions } from "./adding.js";
import { ignoring, refuse } from "./errors.js";
import { metaOf, pack, shortHash, toDuration, toMillis, toName, unpack } from "./format.js";
import type { RemoteQueue } from "./remote-queue.js";
import { read, shared, write } from "./requests.js";

interface Schedule {
  name: string;
  /** The time up to which its runs are decided; at first, that of its creation. */
  through: string;
  next: { utc: string }[];
  entry: { kind: string; meta: string | null; args: unknown };
}

/** The option `repeat` of BullMQ 3 to 5, which BullMQ 6 would ignore. */
type OldRepeat = RepeatableOptions & { key?: string; cron?: string; immediately?: boolean };

const toSecond = (ms: number | undefined) =>
  ms ? new Date(Math.ceil(ms / 1000) * 1000).toISOString().replace(".000", "") : undefined;

function toTiming(repeat: Omit<RepeatableOptions, "name">): object {
  const { pattern, every, tz, limit, offset, startDate, endDate } = repeat;
  if (pattern && every) refuse("a pattern together with every", "use one of them");
  if (limit) refuse("limit in a job scheduler", "use endDate");
  if (offset) refuse("offset in a job scheduler", "use a pattern");
  if (every && every % 1000) refuse(`every: ${every}`, "use whole seconds");
  const timezone = tz || Intl.DateTimeFormat().resolvedOptions().timeZone;
  const rule = every ? { every: toDuration(every) } : { cron: pattern, timezone };
  return { ...rule, start: toSecond(startDate), end: toSecond(endDate), overlap: "queue_one" };
}

/** Returns the scheduler as BullMQ reads it from a hash in Redis. */
function toHash({ entry, next }: Schedule): Record<string, string> {
  const { bullmq: name, scheduler: key, opts } = metaOf(entry);
  const { repeat, ...template } = Object(opts);
  const fields = { ...repeat, key, name, next: toMillis(next[0]?.utc) ?? 0 };
  const texts = Object.entries({ data: unpack(entry.args), opts: JSON.stringify(template) });
  return { ...fields, ...Object.fromEntries(texts.filter(([, json]) => json !== "{}")) };
}

const readSchedules = shared(() => read<Schedule[]>("schedules", { source: "app" }));

export function schedulerMethods(queue: RemoteQueue, hasOwnStrategy: boolean) {
  const pathOf = (key: string) => `schedules/${queue.name}~${toName(key)}`;

  async function find(key: string): Promise<Record<string, string> | undefined> {
    const schedule = await read<Schedule>(pathOf(key)).catch(ignoring("not_found"));
    return schedule && toHash(schedule);
  }

  async function list(): Promise<Record<string, string>[]> {
    const all = await readSchedules();
    const own = all.filter(({ name }) => name.startsWith(`${queue.name}/`));
    return own.map(toHash).filter(({ key }) => key);
  }

  /** Creates or replaces a scheduler, and returns the ID and the delay of its next job. */
  async function put(
    key: string,
    data: string,
    { jobId: _id, delay: _delay, deduplication: _key, ...template }: JobsOptions,
    { name, ...repeat }: RepeatableOptions,
    startsNow: boolean,
  ): Promise<[string, number]> {
    if (hasOwnStrategy) refuse("repeatStrategy", "use a pattern or every");
    const opts = { ...template, repeat: { ...repeat, offset: undefined } };
    const options = sharedOptions(queue.name, { bullmq: name, opts, scheduler: key });
    const job = `"kind":"${queue.name}","args":${pack(data)}`;
    const body = (more: object) =>
      `{${job},${JSON.stringify({ ...snakeCaseKeys(options), ...more }).slice(1)}`;
    const timing = toTiming(repeat);
    const old = startsNow && repeat.every ? await find(key) : undefined;
    const runsNow = startsNow && (!old || Number(old.every ?? 0) !== Number(repeat.every));
    const schedule = (await write("PUT", pathOf(key), body(timing))) as Schedule;
    // Replicas that start together get the same key, and so add only one first job.
    const occasion = `${key} ${repeat.every ?? Date.now()} ${schedule.through}`;
    const first = { idempotency_key: shortHash(occasion) };
    if (runsNow)
      await write("POST", "jobs?temporary_key=true", body(first)).catch(ignoring("key_conflict"));
    const { next } = toHash(schedule);
    return [`repeat:${key}:${next}`, runsNow ? 0 : Math.max(0, Number(next) - Date.now())];
  }

  async function addRepeatable({ name, data, opts }: JobJson): Promise<string> {
    const { repeat, ...template } = opts as JobsOptions & { repeat: OldRepeat };
    const { every, tz, limit, offset, pattern = repeat.cron } = repeat;
    const [startDate, endDate] = [repeat.startDate, repeat.endDate].map((date) =>
      date ? +new Date(date) : undefined,
    );
    if (pattern) defaultRepeatStrategy(Date.now(), { pattern, tz }); // throws if it is invalid
    const identity = JSON.stringify([opts.jobId, endDate, tz, pattern, every]);
    const timing = { name, pattern, every, tz, limit, offset, startDate, endDate };
    const key = repeat.key ?? `${name}.${shortHash(identity)}`;
    return (await put(key, data, template, timing, Boolean(repeat.immediately)))[0];
  }

  const methods = {
    addJobScheduler(key, nextMillis, data, template, repeat) {
      const hasBegun = (repeat.startDate ?? 0) <= Date.now();
      const startsNow = repeat.every ? hasBegun : nextMillis <= Date.now();
      return put(key, data, template, repeat, startsNow);
    },
    updateJobSchedulerNextMillis: async () => null,
    /** Returns 0 for success, as Redis's script does. */
    async removeJobScheduler(key) {
      const removal = write("DELETE", pathOf(key)).catch(ignoring("not_found"));
      return (await removal) ? 0 : 1;
    },
    async getJobScheduler(key) {
      const hash = await find(key);
      return [hash && Object.entries(hash).flat(), hash?.next ?? null];
    },
    getJobSchedulerData: async (key) => (await find(key)) ?? {},
    isJobScheduler: async () => true, // only a Worker asks, about the key of a scheduler's job
    getJobSchedulersCount: async () => (await list()).length,
    async getJobSchedulersRange(start, end, ascending) {
      const all = (await list()).sort((a, b) => Number(a.next) - Number(b.next));
      const range = (ascending ? all : all.reverse()).slice(start, end + 1 || undefined);
      return range.flatMap(({ key, next }) => [`${key}`, `${next}`]);
    },
  } satisfies Partial<IQueueBackend>;

  async function removeAll(): Promise<void> {
    for (const { key } of await list()) await methods.removeJobScheduler(`${key}`);
  }

  return { methods, addRepeatable, removeAll };
}

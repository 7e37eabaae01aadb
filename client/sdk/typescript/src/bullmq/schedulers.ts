// Job schedulers are muster's schedules. They need no delayed job for the next run, so there is no
// chain of jobs that could break.
import { defaultRepeatStrategy } from "bullmq";
import type { IQueueBackend, JobJson, JobsOptions, RepeatableOptions } from "bullmq";
import type { MusterError } from "../errors.js";
import { snakeCaseKeys } from "../options.js";
import { sharedOptions } from "./adding.js";
import { ignoring, refuse, warnOnce } from "./errors.js";
import { metaOf, pack, shortHash, toMillis, toName, unpack } from "./format.js";
import type { RemoteQueue } from "./remote-queue.js";
import { read, shared, write } from "./requests.js";
import type { Phase, Schedule, Strategy } from "./scheduler-times.js";
import { storeFixed, storeInterval, toTiming } from "./scheduler-times.js";

/** The option `repeat` of BullMQ 3 to 5, which BullMQ 6 would ignore. */
type OldRepeat = RepeatableOptions & { key?: string; cron?: string; immediately?: boolean };

/** Whether the broker or muster web is too old for `offset` and `ignore_started`. */
const isTooOld = ({ code, message }: MusterError) =>
  code === "unknown_type" || /unknown field "(offset|ignore_started)"/.test(message);

const UPGRADE_ADVICE =
  "upgrade the broker and muster web, and then upsert your job schedulers again; until " +
  "then, `every` counts from 1970, and a run that hangs or awaits a retry holds up later runs";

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

  const readSchedule = (key: string) => read<Schedule>(pathOf(key)).catch(ignoring("not_found"));

  /** Waits out an outage. An upsert that started over instead would skip its first job. */
  const persist: typeof write = (...request) => queue.offline.retry(() => write(...request));

  async function find(key: string): Promise<Record<string, string> | undefined> {
    const schedule = await readSchedule(key);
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
    strategy: Strategy,
  ): Promise<[string, number]> {
    if (hasOwnStrategy) refuse("repeatStrategy", "use a pattern or every");
    const opts = { ...template, repeat: { ...repeat, offset: repeat.offset || undefined } };
    const options = sharedOptions(queue.name, { bullmq: name, opts, scheduler: key });
    const job = `"kind":"${queue.name}","args":${pack(data)}`;
    const body = (more: object) =>
      `{${job},${JSON.stringify({ ...snakeCaseKeys(options), ...more }).slice(1)}`;
    const timing = toTiming(repeat);
    const putWith = (more: object) =>
      persist("PUT", pathOf(key), body({ ...timing, ...more })) as Promise<Schedule>;
    // On Redis, a job adds its successor when it starts, so only a waiting job holds up the next.
    const store = (phase?: Phase) =>
      putWith({ ...phase, ignore_started: true }).catch((error) => {
        if (!isTooOld(error)) throw error;
        if (repeat.offset) refuse("offset in this version", "upgrade the broker and muster web");
        warnOnce("scheduler version", UPGRADE_ADVICE);
        return putWith({ overlap: "queue_one" });
      });
    const { schedule, runsNow } = await strategy({ read: () => readSchedule(key), store });
    // Replicas that start together get the same key, and so add only one first job.
    const occasion = `${key} ${repeat.every ?? Date.now()} ${schedule.through}`;
    const first = { idempotency_key: shortHash(occasion) };
    if (runsNow)
      await persist("POST", "jobs?temporary_key=true", body(first)).catch(ignoring("key_conflict"));
    const { next } = toHash(schedule);
    return [`repeat:${key}:${next}`, runsNow ? 0 : Math.max(0, Number(next) - Date.now())];
  }

  async function addRepeatable({ name, data, opts }: JobJson): Promise<string> {
    const { repeat, ...template } = opts as JobsOptions & { repeat: OldRepeat };
    const { every, tz, limit, offset, pattern = repeat.cron } = repeat;
    const [startDate, endDate] = [repeat.startDate, repeat.endDate].map((date) =>
      date ? +new Date(date) : undefined,
    );
    if (offset) refuse("offset in the option repeat", "use upsertJobScheduler()");
    if (pattern) defaultRepeatStrategy(Date.now(), { pattern, tz }); // throws if it is invalid
    const identity = JSON.stringify([opts.jobId, endDate, tz, pattern, every]);
    const timing = { name, pattern, every, tz, limit, offset, startDate, endDate };
    const key = repeat.key ?? `${name}.${shortHash(identity)}`;
    const strategy: Strategy = (draft) => storeFixed(draft, timing, Boolean(repeat.immediately));
    return (await put(key, data, template, timing, strategy))[0];
  }

  const methods = {
    addJobScheduler(key, nextMillis, data, template, repeat) {
      const every = Number(repeat.every);
      const startsNow = nextMillis <= Date.now();
      const strategy: Strategy = (draft) =>
        every ? storeInterval(draft, { ...repeat, every }) : storeFixed(draft, repeat, startsNow);
      return put(key, data, template, repeat, strategy);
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

// Redis as one side of a move. BullMQ's API neither tells due times nor sets attempts, so this
// file also uses BullMQ's keys.
import { createRedisBackend, defaultRepeatStrategy, Queue } from "bullmq";
import type { IRedisClient, JobSchedulerJson } from "bullmq";
import { invalidError } from "../../errors.js";
import { warnOnce } from "../errors.js";
import type { MovingJob, MovingScheduler, Page, Side } from "./side.js";
import { isSameJob, PAGE_BYTES, PAGE_JOBS, templateDataOf } from "./side.js";

/** "paused" holds the jobs of a queue that BullMQ 5 has paused. */
const STATES = ["paused", "wait", "prioritized", "delayed"];
/** The score of a delayed job is its due time, followed by 12 bits that keep the order. */
const SCORES_PER_MS = 0x1000;
/** A longer number is a `jobId`. With such a counter, BullMQ's scripts would round new IDs. */
const COUNTED_ID = /^[1-9]\d{0,11}$/;
const COMMAND_TIMEOUT_MS = 30_000;
const EDITED =
  "its next job has been promoted or edited; let a Worker on Redis run that job, " +
  "or upsert the scheduler there again to discard the change";

/** The only key of each script is the prefix of the queue's keys. */
const SCRIPTS = {
  listPage: `
    local key, first = KEYS[1] .. ARGV[1], tonumber(ARGV[2])
    local isList = redis.call("TYPE", key).ok == "list"
    local ids, bytes = {}, 0
    for index = first, first + ${PAGE_JOBS} - 1 do
      local id
      if isList then id = redis.call("LINDEX", key, -1 - index)
      else id = redis.call("ZRANGE", key, index, index)[1] end
      if not id or bytes >= ${PAGE_BYTES} then break end
      table.insert(ids, id)
      bytes = bytes + redis.call("HSTRLEN", KEYS[1] .. id, "data")
    end
    return ids`,
  describeJob: `
    local job = KEYS[1] .. ARGV[1]
    local children = redis.call("EXISTS", job .. ":dependencies", job .. ":processed",
                                job .. ":failed", job .. ":unsuccessful")
    local follower = KEYS[1] .. "dn:" .. (redis.call("HGET", job, "deid") or "")
    local followers = redis.call("EXISTS", follower)
    return { children, followers, redis.call("ZSCORE", KEYS[1] .. "delayed", ARGV[1]) }`,
  // BullMQ's own script would search the whole list for each job, from the wrong end.
  removeIfUnchanged: `
    local key, id, job = KEYS[1] .. ARGV[1], ARGV[2], KEYS[1] .. ARGV[2]
    local timestamp = tonumber(redis.call("HGET", job, "timestamp"))
    if not timestamp or math.floor(timestamp) ~= tonumber(ARGV[3]) then return 0 end
    local isList = redis.call("TYPE", key).ok == "list"
    local removed = isList and redis.call("LREM", key, -1, id) or redis.call("ZREM", key, id)
    if removed == 0 then return 0 end
    local deduplication = KEYS[1] .. "de:" .. (redis.call("HGET", job, "deid") or "")
    if redis.call("GET", deduplication) == id then redis.call("DEL", deduplication) end
    return redis.call("DEL", job, job .. ":logs")`,
  raiseCounter: `
    local counter = tonumber(redis.call("GET", KEYS[1] .. "id")) or 0
    if counter < tonumber(ARGV[1]) then redis.call("SET", KEYS[1] .. "id", ARGV[1]) end`,
};

/** Returns the data as a Worker sees it, or undefined if it is not JSON. */
function normalize(json: string): string | undefined {
  try {
    return JSON.stringify(JSON.parse(json));
  } catch {
    return undefined;
  }
}

/** A pattern without `tz` follows the application's time zone, which may not be ours. */
function followsPattern({ pattern, tz, next = 0 }: JobSchedulerJson): boolean {
  if (!pattern || next <= Date.now()) return true; // `immediately` leaves any time in the past
  return defaultRepeatStrategy(next - 1, { pattern, tz }) === next;
}

/** muster adds a future run from the template at its regular time, and would undo such a change. */
function isEditedRun(job: MovingJob, scheduler: JobSchedulerJson): boolean {
  if (Number(scheduler.next) <= Date.now()) return false;
  return job.delay !== job.opts.delay || job.data !== templateDataOf(scheduler);
}

export class RedisSide implements Side {
  readonly name = "Redis";
  readonly urlVariable = "REDIS_URL";

  private constructor(
    readonly queue: Queue,
    private readonly client: IRedisClient,
  ) {
    for (const [name, lua] of Object.entries(SCRIPTS))
      client.defineCommand(name, { numberOfKeys: 1, lua });
  }

  static async open(name: string, prefix: string, url: string): Promise<RedisSide> {
    const connection = { url, retryStrategy: () => null, commandTimeout: COMMAND_TIMEOUT_MS };
    const options = { connection, prefix, skipMetasUpdate: true };
    const queue = new Queue(name, options, createRedisBackend).on("error", () => {});
    const client = await queue.getBackend().client.catch(({ message }) => {
      throw invalidError(`cannot connect to REDIS_URL: ${message}`);
    });
    return new RedisSide(queue, client);
  }

  #run<T>(script: keyof typeof SCRIPTS, ...args: (string | number)[]): Promise<T> {
    return this.client.runCommand(script, [this.queue.toKey(""), ...args]);
  }

  /** Redis lists the clients of all its databases, and some providers forbid the command. */
  async hasWorkers(): Promise<boolean> {
    const workers = await this.queue.getWorkers().catch((error) => {
      if (error.name !== "ReplyError") throw error;
    });
    if (workers?.every(({ rawname }) => rawname)) {
      const ownDb = String(this.client.options.db ?? 0);
      return workers.some(({ db = ownDb }) => db === ownDb);
    }
    warnOnce("client list", "Redis does not list its clients, so its Workers cannot be detected");
    return false;
  }

  async #readJob(id: string): Promise<MovingJob | undefined> {
    const [json, [children, followers, score]] = await Promise.all([
      this.queue.getBackend().getJobData(id),
      this.#run<[number, number, string | null]>("describeJob", id),
    ]);
    if (!json) return undefined;

    const data = normalize(json.data);
    const job: MovingJob = { ...json, id, data: data ?? json.data };
    if (score) job.dueAt = Math.floor(Number(score) / SCORES_PER_MS);
    // changePriority() does not update the options.
    if (job.priority || job.opts.priority) job.opts.priority = job.priority;

    if (!data) job.obstacle = "its data is not valid JSON";
    if (children || job.parentKey) job.obstacle = "it is part of a flow";
    if (followers) job.obstacle = "keepLastIfActive will add another job when it finishes";
    if (job.deferredFailure) job.obstacle = `it is about to fail: ${job.deferredFailure}`;
    return job;
  }

  /** A scheduler that stays in Redis needs its next job, which adds the one after that. */
  async #readListedJob(id: string): Promise<MovingJob | undefined> {
    const job = await this.#readJob(id);
    if (!job?.repeatJobKey) return job;

    const next = await this.client.zscore(this.queue.toKey("repeat"), job.repeatJobKey);
    return id.endsWith(`:${next}`) ? { ...job, obstacle: "its scheduler has not moved" } : job;
  }

  async #removeJobs(state: string, jobs: MovingJob[]): Promise<MovingJob[]> {
    const wasRemoved = await Promise.all(
      jobs.map(({ id, timestamp }) => this.#run("removeIfUnchanged", state, id, timestamp)),
    );
    return jobs.filter((_, index) => !wasRemoved[index]);
  }

  async *pages(): AsyncGenerator<Page> {
    for (const state of STATES) {
      let staying = 0;
      const remove = async (jobs: MovingJob[]) => {
        const changed = await this.#removeJobs(state, jobs);
        staying -= jobs.length - changed.length;
        return changed;
      };

      while (true) {
        const ids = await this.#run<string[]>("listPage", state, staying);
        if (!ids.length) break;

        staying += ids.length;
        const jobs = await Promise.all(ids.map((id) => this.#readListedJob(id)));
        yield { jobs: jobs.filter((job) => job !== undefined), remove };
      }
    }
  }

  async addJob(job: MovingJob): Promise<MovingJob | undefined> {
    const { id, timestamp, dueAt, attemptsMade, attemptsStarted } = job;
    // Jobs with other IDs make this round trip too, so that they do not overtake.
    await this.#run("raiseCounter", COUNTED_ID.test(id) ? id : 0);
    // A scheduler that was on both sides when a run became due has a job for it on each.
    const twin = job.nominalTime && `repeat:${job.repeatJobKey}:${job.nominalTime}`;
    if (twin && (await this.#readJob(twin))) return job;

    const opts = { ...job.opts, delay: dueAt && dueAt - timestamp };
    const json = { ...job, opts, deduplicationId: opts.deduplication?.id };
    const holder = await this.#readJob(await this.queue.getBackend().addJob(json, id));

    if (holder && isSameJob(job, holder) && holder.attemptsStarted < attemptsStarted)
      await this.client.hset(this.queue.toKey(id), { atm: attemptsMade, ats: attemptsStarted });
    return holder;
  }

  async readScheduler(key: string): Promise<MovingScheduler | undefined> {
    const [fields, next] = await this.queue.getBackend().getJobScheduler(key);
    const isLegacy = next && !fields?.includes("ic"); // a scheduler has an iteration count
    if (isLegacy) {
      const description = fields?.join(" ") || key;
      throw invalidError(
        `it is a legacy repeatable job (${description}); use upsertJobScheduler()`,
      );
    }

    const scheduler: MovingScheduler | undefined = await this.queue.getJobScheduler(key);
    if (!scheduler) return undefined;

    const { endDate = Infinity } = scheduler;
    scheduler.hasEnded = endDate < Math.max(Number(next), Date.now());
    if (!followsPattern(scheduler))
      scheduler.obstacle = "its next run does not match its pattern; set TZ as in your application";
    const job = await this.#readJob(`repeat:${key}:${next}`);
    if (job?.dueAt) scheduler.nextJob = job;
    if (job && isEditedRun(job, scheduler)) scheduler.obstacle = EDITED;
    return scheduler;
  }

  async addScheduler(scheduler: MovingScheduler): Promise<void> {
    const { key, name, pattern, every, tz, endDate, next, template } = scheduler;
    const startDate = every ? next : scheduler.startDate;
    const repeat = { pattern, every, tz, startDate, endDate };
    await this.queue.upsertJobScheduler(key, repeat, { name, ...template });
  }
}

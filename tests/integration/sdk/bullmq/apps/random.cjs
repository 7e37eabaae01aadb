// usage: node random.cjs FIRST_SEED COUNT
// Makes a random sequence of calls for each seed, and notes what each call returned, which jobs
// ran, and what could be read afterwards. A job is known by its data's number, since IDs differ.
const { DelayedError, Queue, UnrecoverableError, WaitingError, Worker } = require("bullmq");
const { aMinuteLater, connection, note, until } = require("./common.cjs");

const HOUR = 3_600_000;
const STEPS = 20;
const SEEDS_AT_ONCE = 6;
const JOB_IDS = ["a", "b", "c"];
const KEYS = ["k", "l"];
const KEEPS = [true, false, { age: 3600 }];
const COUNTS = [1, 2, { count: 1 }, { age: 3600, count: 2 }];
const OUTCOMES = ["return", "return", "return", "throw", "throw", "give up", "postpone", "wait"];
/** muster has no state "prioritized". */
const LISTS = [["waiting", "prioritized"], ["delayed"], ["completed"], ["failed"]];

class Chance {
  constructor(seed) {
    this.state = Math.imul(seed, 0x9e3779b1);
  }
  below(count) {
    this.state = (Math.imul(this.state, 1664525) + 1013904223) >>> 0;
    return Math.floor((this.state / 2 ** 32) * count);
  }
  pick(values) {
    return values[this.below(values.length)];
  }
  /** Returns an object that has each of the options one time in `rarity`. */
  options(rarity, choices) {
    const chosen = Object.entries(choices).filter(() => this.below(rarity) === 0);
    return Object.fromEntries(chosen.map(([name, values]) => [name, this.pick(values)]));
  }
}

/** Redis orders the jobs that end in one millisecond by their IDs. */
function nextMillisecond() {
  const now = Date.now();
  return until(() => Date.now() > now + 1);
}

/** Calls that reach Redis as one command, so that they keep their order if nobody awaits them. */
const SINGLE_CALLS = {
  add(run) {
    const { name, data, opts } = run.newJob();
    return run.queue.add(name, data, opts).then((job) => run.remember(job));
  },
  remove: (run) => run.queue.remove(run.pickId()),
  drain: (run) => run.queue.drain(run.pick([false, true])),
  pause: ({ queue }) => queue.pause(),
  resume: ({ queue }) => queue.resume(),
};

const CALLS = {
  ...SINGLE_CALLS,
  async addBulk(run) {
    const jobs = await run.queue.addBulk([run.newJob(), run.newJob(), run.newJob()]);
    return jobs.map((job) => run.remember(job));
  },
  together(run) {
    const names = [1, 2, 3].map(() => run.pick(["add", "add", ...Object.keys(SINGLE_CALLS)]));
    return Promise.all(names.map((name) => SINGLE_CALLS[name](run)));
  },
  retry: async (run) => (await run.queue.getJob(run.pickId()))?.retry(),
  promote: async (run) => (await run.queue.getJob(run.pickId()))?.promote(),
  retryJobs: ({ queue }) => queue.retryJobs(),
  promoteJobs: ({ queue }) => queue.promoteJobs(),
  async clean(run) {
    await nextMillisecond();
    const state = run.pick(["completed", "failed", "delayed", "wait", "prioritized"]);
    return (await run.queue.clean(0, 0, state)).map((id) => run.labelOf(id)).sort();
  },
  obliterate: (run) => run.queue.obliterate().then(() => run.labels.clear()),
  work: (run) => run.work(),
};
const COMMON_CALLS = ["add", "addBulk", "work", "work", "resume", "retryJobs"];
const CALL_NAMES = [...Object.keys(CALLS), ...COMMON_CALLS, ...COMMON_CALLS];
/** On Redis, these make a job lose its priority. */
const REQUEUES = ["retry", "retryJobs", "promoteJobs"];

class Run {
  trace = [];
  /** For each generated ID, the number of its job. */
  labels = new Map();
  jobCount = 0;

  constructor(seed) {
    this.chance = new Chance(seed);
    this.queue = new Queue(`seed${seed}`, { connection });
    this.priorities = this.chance.pick([[0], [0], [1, 2]]);
    this.counts = this.chance.pick([[], COUNTS]);
    this.keys = this.chance.pick([[undefined], KEYS.map((id) => ({ id }))]);
  }

  record(...values) {
    this.trace.push(JSON.stringify(values));
  }

  pick(values) {
    const value = this.chance.pick(values);
    this.record("with", value);
    return value;
  }

  pickId() {
    const id = this.chance.pick([...JOB_IDS, ...this.labels.keys()]);
    this.record("with", this.labelOf(id));
    return id;
  }

  labelOf(id) {
    return this.labels.get(id) ?? id;
  }

  remember({ id, data }) {
    if (!JOB_IDS.includes(id) && !this.labels.has(id)) this.labels.set(id, data.number);
    return this.labelOf(id);
  }

  newJob() {
    const number = ++this.jobCount;
    const delay = HOUR * (1 + ((number * 37) % 101)); // no two jobs are due together
    const opts = this.chance.options(3, {
      jobId: JOB_IDS,
      delay: [0, delay],
      attempts: [2, 3],
      backoff: [delay],
      priority: this.priorities,
      deduplication: this.keys,
      removeOnComplete: [...KEEPS, ...this.counts],
      removeOnFail: [...KEEPS, ...this.counts],
    });
    // On muster, a job that is retried reclaims its deduplication ID.
    if (opts.deduplication) opts.removeOnFail = true;
    this.record("with", number, opts);
    return { name: `job${number % 2}`, data: { number, delay }, opts };
  }

  async call(name) {
    if (this.priorities[0] && REQUEUES.includes(name)) return;
    this.record("call", name);
    const withoutId = ({ message }) => message.replace(/ \w*\d\w*/, " ID");
    this.record("returned", await CALLS[name](this).catch(withoutId));
  }

  async process(job, token, closeIfDone) {
    this.record("ran", job.name, job.data.number, job.attemptsMade, job.attemptsStarted);
    if (this.chance.below(4) === 0) await this.call(this.chance.pick(Object.keys(SINGLE_CALLS)));
    if (this.chance.below(4) === 0) await job.updateProgress(job.attemptsStarted);
    await nextMillisecond();
    const outcome = this.pick(OUTCOMES);
    // On muster, the next job takes the slot before one that returns to the front is stored.
    const mayReturnToFront = outcome === "wait" || (outcome === "throw" && this.priorities[0]);
    await closeIfDone(mayReturnToFront);
    if (outcome === "return") return job.data.number;
    if (outcome === "throw") throw new Error(`attempt ${job.attemptsMade}`);
    if (outcome === "give up") throw new UnrecoverableError("never");
    if (outcome === "wait") await job.moveToWait(token);
    else await job.moveToDelayed(Date.now() + job.data.delay, token);
    throw outcome === "wait" ? new WaitingError() : new DelayedError();
  }

  /** Runs a few jobs, one at a time. muster keeps the jobs beyond a count for a minute, so with
   * counts, each job gets a Worker of its own, which is closed a minute later. */
  async work() {
    const keeps = [{ count: 0 }, ...this.counts.slice(-2)];
    const options = this.chance.options(4, { removeOnComplete: keeps, removeOnFail: keeps });
    this.record("with", options);
    let left = 1 + this.chance.below(5);
    const goesOn = async () => left > 0 && (await this.hasWork());
    while (await goesOn())
      await new Promise((resolve) => {
        const closeIfDone = async (mustClose) => {
          left--;
          const isDone = mustClose || this.counts.length || !(await goesOn());
          if (isDone) resolve(aMinuteLater(() => worker.close()));
        };
        const processor = (job, token) => this.process(job, token, closeIfDone);
        const worker = new Worker(this.queue.name, processor, { connection, ...options });
        worker.on("error", (error) => this.record("error", error.message));
      });
  }

  async hasWork() {
    return !(await this.queue.isPaused()) && (await this.queue.getJobCountByTypes(...LISTS[0]));
  }

  describe(job, state) {
    const { name, data, attemptsMade, attemptsStarted, returnvalue, progress, delay } = job;
    const fields = { name, data, attemptsMade, attemptsStarted, returnvalue, progress };
    return {
      ...fields,
      id: this.labelOf(job.id),
      delayHours: state === "delayed" && Math.round(delay / HOUR), // see promoteJobs() in the guide
      failedReason: job.failedReason,
      traces: job.stacktrace?.length ?? 0,
      hasStarted: Boolean(job.processedOn),
      hasFinished: Boolean(job.finishedOn),
      deduplicationId: job.deduplicationId,
    };
  }

  async readAll() {
    const { queue } = this;
    for (const types of LISTS) {
      const jobs = (await queue.getJobs(types)).sort((a, b) => a.data.number - b.data.number);
      this.record("read", types[0], await queue.getJobCountByTypes(...types));
      for (const job of jobs) this.record("read", types[0], this.describe(job, types[0]));
    }
    for (const id of JOB_IDS)
      this.record("read", id, (await queue.getJobState(id)).replace("prioritized", "waiting"));
    for (const key of KEYS)
      this.record("read", key, this.labelOf(await queue.getDeduplicationJobId(key)));
    this.record("read", "paused", await queue.isPaused());
  }
}

async function runSeed(seed) {
  const run = new Run(seed);
  await run.queue.waitUntilReady();
  for (let step = 0; step < STEPS; step++) {
    await run.call(run.chance.pick(CALL_NAMES));
    await run.readAll();
  }
  await run.queue.close();
  note("trace", seed, run.trace);
}

const [first, count] = process.argv.slice(2).map(Number);
const seeds = Array.from({ length: count }, (_, i) => first + i);
for (let i = 0; i < SEEDS_AT_ONCE; i++)
  (async () => {
    while (seeds.length) await runSeed(seeds.shift());
  })();

// usage: node schedulers.cjs
// Notes what job schedulers do. Each script has its own queue, and all run at once.
const { setTimeout: pause } = require("node:timers/promises");
const { DelayedError, Queue, Worker } = require("bullmq");
const { connection, note, until } = require("./common.cjs");

const HOUR = 3_600_000;
const WEEK = 168 * HOUR;
const MONDAY = Date.parse("2140-01-04T09:00:00Z");
const NEXT_SECOND = 1100;

/** Returns a script that ends once four runs have started, although none of them finishes. */
function outlasts(repeat, processor) {
  return async ({ upsert, work }) => {
    const started = work(processor);
    await upsert(repeat, { opts: { attempts: 2, backoff: HOUR } });
    return until(() => started.length >= 4);
  };
}

async function postpone(job, token) {
  await job.moveToDelayed(Date.now() + HOUR, token);
  throw new DelayedError();
}

/** Whether an upsert runs a job at once, and the next one an interval later, to the second. */
async function countsFromNow({ upsert, next }, started, every) {
  const [before, count] = [Date.now(), started.length];
  await upsert({ every });
  const after = Date.now();
  await until(() => started.length > count);
  const origin = (await next()) - every;
  return before - 1000 < origin && origin <= after;
}

/** If a run comes due during the upsert, muster adds it as an ordinary job, which does not hold up
 * the next run. Draining removes that job, so that the counts do not depend on timing. */
async function tickEverySecond(queue, upsert) {
  await upsert({ pattern: "* * * * * *" });
  await queue.drain();
}

const scripts = {
  failing: outlasts({ pattern: "* * * * * *" }, () => Promise.reject(new Error("503"))),
  hanging: outlasts({ every: 1000 }, () => new Promise(() => {})),
  postponed: outlasts({ every: 1000 }, postpone),

  async "no Worker"({ queue, upsert }) {
    const count = () => queue.getJobCountByTypes("waiting", "delayed");
    await tickEverySecond(queue, upsert);
    await until(count);
    await pause(3 * NEXT_SECOND); // three more runs are due
    return count();
  },

  async "a busy Worker"({ queue, upsert, work }) {
    const count = () => queue.getJobCountByTypes("active", "waiting", "delayed");
    await tickEverySecond(queue, upsert);
    const started = work(() => new Promise(() => {}), 1);
    await until(async () => started.length && (await count()) > 1);
    await pause(3 * NEXT_SECOND); // three more runs are due
    return count();
  },

  async "creation and changes"(tools) {
    const { queue, upsert, next, work } = tools;
    const started = work();
    const seen = [await countsFromNow(tools, started, WEEK)];
    const first = await next();
    await pause(NEXT_SECOND); // a new phase would differ now
    for (const more of [{}, { endDate: MONDAY }, { startDate: MONDAY }, { offset: HOUR }]) {
      await upsert({ every: WEEK, ...more }, { data: more });
      seen.push((await next()) - first);
    }
    seen.push(await countsFromNow(tools, started, HOUR));
    await queue.removeJobScheduler("s");
    return [...seen, await countsFromNow(tools, started, HOUR), started.length];
  },

  async replicas({ queue, upsert }) {
    await pause(1995 - (Date.now() % 1000)); // their clocks show different seconds
    const replica = (_, index) => pause(index).then(() => upsert({ every: WEEK }));
    await Promise.all(Array.from({ length: 10 }, replica));
    await pause(NEXT_SECOND); // a second run would be due by now
    return queue.getWaitingCount();
  },

  async "a distant startDate"({ queue, upsert, next }) {
    await upsert({ every: WEEK, startDate: MONDAY });
    const first = await next();
    await upsert({ every: WEEK, startDate: MONDAY });
    return [first, await next(), await queue.getWaitingCount()];
  },

  async "a near startDate"({ upsert, next, work }) {
    const started = work();
    const startDate = Date.now() + 2000;
    await upsert({ every: WEEK, startDate });
    await until(() => started.length);
    const origin = (await next()) - WEEK;
    return [started[0] >= startDate, startDate <= origin && origin <= Date.now(), started.length];
  },

  async offset({ queue, upsert, next }) {
    const time = Math.round(Date.now() / 1000) * 1000 + HOUR;
    await upsert({ every: WEEK, offset: time % WEEK });
    const { offset } = await queue.getJobScheduler("s");
    return [(await next()) - time, offset === time % WEEK, await queue.getWaitingCount()];
  },
};

async function observe([name, script]) {
  const queue = new Queue(name, { connection });
  const upsert = (repeat, template) => queue.upsertJobScheduler("s", repeat, template);
  const next = async () => (await queue.getJobScheduler("s")).next;
  /** Starts a Worker, and returns the growing list of the times at which its jobs start. */
  function work(processor = () => {}, concurrency = 5) {
    const started = [];
    const run = async (job, token) => started.push(Date.now()) && processor(job, token);
    new Worker(name, run, { connection, concurrency });
    return started;
  }
  note("seen", name, await script({ queue, upsert, next, work }).catch((e) => `error: ${e}`));
}

Promise.all(Object.entries(scripts).map(observe)).then(() => process.exit()); // some jobs hang

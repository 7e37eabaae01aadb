// Plain BullMQ code, in the patterns of real applications. Each case has a queue of its own, and
// notes what it has observed. A case whose name is in the guide's "What differs" must differ.
const { once } = require("node:events");
const { DelayedError, Queue, QueueEvents, UnrecoverableError, Worker } = require("bullmq");
const { aMinuteLater, awaitFirstEvent, connection, note, until } = require("./common.cjs");

const HOUR = 3_600_000;
const range = (count) => [...Array(count).keys()];
const failure = (promise) =>
  promise.then(Boolean, ({ message }) => message.replace(/ \w*\d\w*/, " ID"));
// muster keeps 4,000 characters of stack traces, and the length of real ones depends on the paths.
const fail = (message) => () =>
  Promise.reject(Object.assign(new Error(message), { stack: `Error: ${message}\n    at fail` }));
const summary = (job) => job && [job.name, job.data, job.returnvalue, job.failedReason];
const ended = (job) => until(async () => /completed|failed|unknown/.test(await job.getState()));

function createTools(name, opened) {
  const keep = (object) => {
    opened.push(object);
    return object
      .setMaxListeners(0)
      .on("error", (error) => note("unexpected error", name, error.message));
  };
  const open = (queueName, options) => keep(new Queue(queueName, { connection, ...options }));
  return {
    open,
    queue: open(name),
    work: (processor, options) => keep(new Worker(name, processor, { connection, ...options })),
    async listen(...types) {
      const events = Object.assign(keep(new QueueEvents(name, { connection })), { seen: [] });
      for (const type of types)
        events.on(type, (fields) => fields.jobId === "probe" || events.seen.push([type, fields]));
      await awaitFirstEvent(open(name), events);
      return events;
    },
  };
}

/** Adds a job, and resolves when the Worker reports its end. */
async function run(queue, worker, options, event = "completed") {
  const done = once(worker, event);
  await queue.add("x", {}, options);
  await done;
}

const same = {
  async "a job from add() to its result"({ queue, work }) {
    const added = await queue.add("Send mail!", { to: "ada" }, { attempts: 2 });
    const before = [await added.getState(), await queue.getJobCounts()];
    let inside;
    const worker = work(async (job) => {
      inside = [job.id === added.id, job.timestamp === added.timestamp, job.opts, job.attemptsMade];
      inside.push(job.attemptsStarted, await job.getState(), await queue.getActiveCount());
      return { sent: job.data.to };
    });
    await once(worker, "completed");
    const job = await queue.getJob(added.id);
    const times = job.timestamp <= job.processedOn + 5 && job.processedOn <= job.finishedOn;
    return [before, inside, summary(job), job.attemptsMade, times, await queue.getJobCounts()];
  },

  async "values that JSON changes, or muster would refuse"({ queue, work, listen }) {
    work(async (job) => job.data);
    const deep = range(40).reduce((inner) => [inner], 1);
    const values = [
      ...[{ at: new Date(0), gone: undefined }, "😀".slice(0, 1), { "\0": "\0" }, deep, null, ""],
      ...[1e21, 2 ** 60, 0.1 + 0.2, { $json: "1" }, { $bullmq: {}, returnvalue: 1 }, undefined],
      { b: 1, a: "x".repeat(5000) },
    ];
    const events = await listen();
    const jobs = await queue.addBulk(values.map((data) => ({ name: "", data })));
    const results = await Promise.all(jobs.map((job) => job.waitUntilFinished(events)));
    return [results, (await Promise.all(jobs.map(({ id }) => queue.getJob(id)))).map(summary)];
  },

  async "the order of jobs with different names and options"({ queue, work }) {
    const toJob = (n) => ({ name: `n${n % 3}`, data: n, opts: n % 5 ? {} : { jobId: `j${n}` } });
    await queue.addBulk(range(60).map(toJob));
    await Promise.all(range(20).map((n) => queue.add(`m${n % 2}`, 60 + n)));
    for (const priority of [5, 1, 200, 10]) await queue.add("x", `p${priority}`, { priority });
    const seen = [];
    work(async (job) => seen.push(job.data));
    await until(() => seen.length === 84);
    return seen;
  },

  async "attempts, a backoff strategy and a retry by hand"({ queue, work }) {
    const seen = [];
    const settings = { backoffStrategy: (made) => made * 10 };
    const worker = work((job) => fail(`no ${job.attemptsMade}`)(), { settings });
    worker.on("failed", (job) => seen.push([job.attemptsMade, Boolean(job.finishedOn)]));
    const { id } = await queue.add("x", {}, { attempts: 3, backoff: { type: "own" } });
    await until(() => seen.length === 3);
    const job = await queue.getJob(id);
    const stored = [summary(job), job.stacktrace.length, job.attemptsMade, await job.isFailed()];
    await job.retry();
    await until(() => seen.length === 4);
    await queue.retryJobs();
    await until(() => seen.length === 5);
    return [seen, stored, await failure(job.promote())];
  },

  async "UnrecoverableError, and a success after a failure"({ queue, work }) {
    work(async ({ data, attemptsMade }) => {
      if (data) throw new UnrecoverableError("never");
      return attemptsMade || fail("once")();
    });
    const jobs = await queue.addBulk(
      [0, 1].map((data) => ({ name: "x", data, opts: { attempts: 5 } })),
    );
    await Promise.all(jobs.map(ended));
    const stored = await Promise.all(jobs.map(({ id }) => queue.getJob(id)));
    return stored.map((job) => [summary(job), job.attemptsMade, job.attemptsStarted]);
  },

  async "steps with updateData() and moveToDelayed()"({ queue, work }) {
    const seen = [];
    work(async (job, token) => {
      if (job.data.step === 2) return "done";
      const movesFirst = job.data.step === 1;
      if (movesFirst) await job.moveToDelayed(Date.now() + 300, token);
      await job.updateData({ step: job.data.step + 1 });
      seen.push((await queue.getJob(job.id)).data);
      await job.updateProgress({ step: job.data.step });
      await job.log(`step ${job.data.step}`);
      if (!movesFirst) await job.moveToDelayed(Date.now() + 20, token);
      throw new DelayedError();
    });
    const { id } = await queue.add("x", { step: 0 });
    const job = await until(async () => (await queue.getCompleted())[0]);
    return [seen, summary(job), job.progress, job.attemptsMade, await queue.getJobLogs(id)];
  },

  async "IDs around and above 256 bytes"({ queue, work, listen }) {
    const stem = "x".repeat(256);
    const ids = [stem, `${stem}a`, `${stem}b`, "é".repeat(129), "y".repeat(900)];
    const seen = [];
    for (const id of ids) {
      for (const name of ["removed", "ignored"]) await queue.add(name, {}, { jobId: id });
      seen.push((await queue.getJob(id)).name, await queue.remove(id), await queue.getJobState(id));
      const holder = await queue.add("holder", {}, { deduplication: { id } });
      const again = await queue.add("ignored", {}, { deduplication: { id } });
      seen.push(again.id === holder.id, (await queue.getDeduplicationJobId(id)) === holder.id);
    }
    const jobs = await queue.addBulk(ids.map((jobId) => ({ name: "x", opts: { jobId } })));
    seen.push(await queue.getWaitingCount());
    const events = await listen();
    work(async (job) => job.id);
    return [seen, await Promise.all(jobs.map((job) => job.waitUntilFinished(events)))];
  },

  async "small updates of a large job"({ queue, work }) {
    const html = "x".repeat(50_000);
    const rows = Object.fromEntries(range(6000).map((n) => [`row${n}`, n]));
    const updates = [
      { html, ...rows, step: 1, isMailed: true, old: 1 },
      { html, ...rows, step: null, old: undefined, odd: ["\0", new Date(0)] },
      { step: 3 },
      { html, ...rows, step: 0, old: 1 },
      { html, ...rows, constructor: 5 },
    ];
    const seen = [];
    const look = ({ data }) => {
      const small = Object.entries(data).filter(([name]) => !/^(html|row)/.test(name));
      seen.push([data.html?.length, data.row5999, Object.fromEntries(small)]);
    };
    const worker = work(async (job) => {
      look(job);
      if (job.attemptsMade === updates.length) return;
      await job.updateData(updates[job.attemptsMade]);
      await job.updateProgress(50);
      throw new Error("again");
    });
    const completed = once(worker, "completed");
    const { id } = await queue.add("x", updates[3], { attempts: 9 });
    await completed;
    look(await queue.getJob(id));
    return seen;
  },

  async "progress beside data that barely fits"({ queue, work }) {
    const worker = work(async (job) => {
      await job.updateData({ ...job.data, step: 1 });
      await job.updateProgress({ note: "y".repeat(2000) });
    });
    const ended = Promise.race([once(worker, "completed"), once(worker, "failed")]);
    const { id } = await queue.add("x", { html: "x".repeat(40_000) });
    await ended;
    const { data, progress, failedReason } = await queue.getJob(id);
    return [data.html.length, data.step, progress.note?.length, failedReason];
  },

  async "a jobId in each state, and after remove()"({ queue, work }) {
    const seen = [];
    const addAndLook = async (data, options) => {
      await queue.add("x", data, { jobId: "a", ...options });
      seen.push([(await queue.getJob("a")).data, await queue.getJobState("a")]);
    };
    await addAndLook(1, { delay: HOUR });
    await addAndLook(2);
    seen.push(await queue.remove("a"), await queue.getJob("a"), await queue.remove("a"));
    await addAndLook(3);
    const worker = work(async ({ data }) => {
      await addAndLook(-1);
      seen.push(await queue.remove("a"));
      if (data === 3) throw new Error("no");
    });
    await once(worker, "failed");
    await addAndLook(4);
    await queue.remove("a");
    await run(queue, worker, { jobId: "a" });
    await addAndLook(5);
    await worker.close();
    seen.push(await queue.clean(0, 0));
    await addAndLook(6);
    await queue.drain();
    await addAndLook(7);
    return seen;
  },

  async "a jobId again, from the events of a job that is removed"({ queue, work }) {
    let runs = 0;
    const add = () =>
      queue.add("x", {}, { jobId: "a", removeOnComplete: true, removeOnFail: true });
    const again = () => runs < 10 && add();
    work(async () => runs++ % 2 || fail("no")())
      .on("completed", again)
      .on("failed", again);
    await add();
    await until(async () => runs === 10 && !(await queue.getJob("a")));
    return [await queue.getJobCounts(), await queue.getJobs()];
  },

  async "a jobId again, after a count or the Worker has removed its job"({ queue, work }) {
    const worker = work(async () => {}, { removeOnComplete: { count: 0 } });
    for (const jobId of "aa") await run(queue, worker, { jobId });
    const removed = await queue.getJob("a");
    for (const jobId of "bcb") {
      await run(queue, worker, { jobId, removeOnComplete: 1 });
      const now = Date.now();
      await until(() => Date.now() > now + 1); // or two jobs could finish in one millisecond
    }
    await aMinuteLater(() => worker.close());
    return [removed, (await queue.getCompleted()).map(({ id }) => id)];
  },

  async "jobs that are removed as they end leave the others alone"({ queue, work }) {
    const worker = work(async () => {}, { removeOnComplete: { count: 0 } });
    await run(queue, worker, { jobId: "kept", removeOnComplete: false });
    await run(queue, worker, {});
    await aMinuteLater(() => worker.close());
    const counting = work(async () => {});
    for (const removeOnComplete of [true, true, 2])
      await run(queue, counting, { removeOnComplete });
    await aMinuteLater(() => counting.close());
    return [await queue.getJobState("kept"), await queue.getCompletedCount()];
  },

  async "failed jobs beyond a count"({ queue, work }) {
    const worker = work(fail("no"), { removeOnFail: { count: 2 } });
    for (const _ of range(4)) await run(queue, worker, {}, "failed");
    await aMinuteLater(() => worker.close());
    return queue.getFailedCount();
  },

  async "a count spares the jobs that finish later"({ queue, work }) {
    const worker = work(fail("no"));
    await run(queue, worker, { jobId: "0-old" }, "failed");
    for (const removeOnFail of [{ count: 1, age: null }, false, false, false])
      await run(queue, worker, { removeOnFail }, "failed");
    await aMinuteLater(() => worker.close());
    return queue.getFailedCount();
  },

  async "calls that nobody awaits"({ queue, open }) {
    const hasty = open(queue.name);
    await hasty.add("old", {}, { jobId: "a" });
    await Promise.all([hasty.drain(true), hasty.add("after drain", {}, { jobId: "a" })]);
    await hasty.add("old", {}, { jobId: "b" });
    await Promise.all([hasty.remove("b"), hasty.add("after remove", {}, { jobId: "b" })]);
    let isStored = false;
    hasty.add("before close", {}).then(() => (isStored = true));
    await hasty.close();
    await new Promise(setImmediate);
    return [isStored, (await queue.getWaiting()).map(({ name }) => name)];
  },

  async "a processor that pulls the next job by accident"({ queue, work }) {
    await queue.addBulk(range(4).map(() => ({ name: "x" })));
    const stalls = { lockDuration: 300, stalledInterval: 100, maxStalledCount: 99 };
    const worker = work((job, token) => job.moveToCompleted("done", token), stalls);
    worker.removeAllListeners("error").on("error", () => {}); // it completes each job again
    return until(async () => (await queue.getCompletedCount()) === 4);
  },

  async "a backoff without an end"({ queue, work }) {
    const worker = work(fail("no"), { settings: { backoffStrategy: () => Infinity } });
    await run(queue, worker, { attempts: 2, backoff: { type: "own" } }, "failed");
    return queue.getDelayedCount();
  },

  async deduplication({ queue, work }) {
    const add = (data) => queue.add("x", data, { deduplication: { id: "d" } });
    const [first, second] = [await add(1), await add(2)];
    const holder = await queue.getDeduplicationJobId("d");
    const before = [first.id === second.id, holder === first.id, await queue.getWaitingCount()];
    before.push((await queue.getWaiting()).map(summary));
    await once(
      work(async () => {}),
      "completed",
    );
    return [before, (await add(3)).id === first.id];
  },

  async keepLastIfActive({ queue, work }) {
    const deduplication = { id: "d", keepLastIfActive: true };
    const add = (n) => queue.add(`name${n}`, n, { deduplication, attempts: n, backoff: HOUR });
    const first = await add(2);
    const ids = [(await add(3)).id];
    const seen = [];
    const processor = async ({ name, data, opts }) => {
      if (seen.push([name, data, opts.attempts]) > 1) return;
      for (const { id } of [await add(4), ...(await Promise.all([add(5), add(6)]))]) ids.push(id);
      ids.push(await queue.getDeduplicationJobId("d"));
      throw new Error("once");
    };
    await once(work(processor, { concurrency: 3 }), "failed");
    await add(7);
    await first.promote();
    await until(async () => (await queue.getCompletedCount()) === 2);
    const stored = (await queue.getCompleted()).map(summary).sort();
    return [seen, ids.map((id) => id === first.id), stored, await queue.count()];
  },

  async "jobs that step aside with moveToDelayed(now)"({ queue, work }) {
    await queue.addBulk(["use", "use", "make"].map((name) => ({ name })));
    let isMade = false;
    work(async (job, token) => {
      isMade ||= job.name === "make";
      if (isMade) return;
      await job.moveToDelayed(Date.now(), token);
      throw new DelayedError();
    });
    return until(async () => (await queue.getCompletedCount()) === 3);
  },

  async "log() and updateProgress() in a listener"({ queue, work }) {
    await queue.add("x", {});
    const [job] = await once(work(fail("no")), "failed");
    return failure(Promise.all([job.log("late"), job.updateProgress(1)]));
  },

  async "retryJobs() leaves out the jobs beyond a count"({ queue, work }) {
    const worker = work(fail("no"));
    for (const jobId of "abc") await run(queue, worker, { jobId, removeOnFail: 1 }, "failed");
    await worker.close();
    await queue.retryJobs();
    return queue.getJobCounts();
  },

  async "a Worker's removeOnFail does not apply once a retry has completed"({ queue, work }) {
    const processor = async (job) => job.id === "a" || job.attemptsMade || fail("no")();
    const worker = work(processor, { removeOnFail: { count: 1 } });
    await run(queue, worker, { jobId: "a", removeOnComplete: 5 });
    await run(queue, worker, {}, "failed");
    await Promise.all([once(worker, "completed"), queue.retryJobs()]);
    await aMinuteLater(() => worker.close());
    return queue.getCompletedCount();
  },

  async "the totals of getMetrics()"({ queue, work }) {
    const totals = async () => (await queue.exportPrometheusMetrics()).match(/(?<=_total.*} )\d+/g);
    const empty = await queue.getMetrics("failed");
    const processor = async (job) => job.attemptsMade || fail("no")();
    const worker = work(processor, { metrics: { maxDataPoints: 60 } });
    for (const removeOnFail of [true, false]) await run(queue, worker, { removeOnFail }, "failed");
    await run(queue, worker, { attempts: 2, removeOnComplete: true });
    await queue.clean(0, 0, "failed");
    return [empty, await totals()];
  },

  async "a daily quota, also after obliterate()"({ queue, work }) {
    let runs = 0;
    const limiter = { max: 100, duration: 24 * HOUR };
    const worker = work(async () => runs++, { limiter, maximumRateLimitDelay: 20 });
    await run(queue, worker);
    await queue.setGlobalRateLimit(5000, 24 * HOUR);
    const global = await queue.getGlobalRateLimit();
    await queue.removeGlobalRateLimit();
    await queue.obliterate();
    await queue.addBulk(range(110).map(() => ({ name: "x" })));
    await until(async () => runs > 10 && !(await queue.getActiveCount()));
    return [global, runs <= 101, await queue.getGlobalRateLimit()];
  },

  async "waitUntilFinished() for jobs that are removed as they end"({ queue, work, listen }) {
    const events = await listen();
    const opts = { removeOnComplete: true, removeOnFail: true };
    const jobs = await queue.addBulk([1, 0].map((data) => ({ name: "x", data, opts })));
    const results = jobs.map((job) => job.waitUntilFinished(events).catch(String));
    await until(() => events.listenerCount(`failed:${jobs[1].id}`));
    await queue.getJobCounts();
    work(async ({ data }) => data || fail("no")());
    return Promise.all(results);
  },

  async "the events of a job"({ queue, work, listen }) {
    const types = ["added", "waiting", "active", "completed", "failed", "removed", "paused"];
    const events = await listen(...types, "retries-exhausted");
    const count = (n) => until(() => events.seen.length >= n);
    await queue.add("good", {}, { jobId: "a" });
    await count(2);
    const worker = work(async ({ name }) => (name === "good" ? { ok: 1 } : fail("no")()));
    await count(4);
    await queue.add("bad", {}, { jobId: "b" });
    await count(9);
    await worker.close();
    await queue.add("late", {}, { jobId: "c", delay: HOUR });
    await queue.remove("c");
    await count(11);
    await queue.pause();
    await count(12);
    return events.seen.map(([type, { prev: _, ...fields }]) => [
      type,
      Object.entries(fields).sort(),
    ]);
  },

  async "a sandboxed processor"({ queue, open, work, listen }) {
    const next = open("after the sandbox", { prefix: "bull" });
    work(`${__dirname}/sandboxed.cjs`);
    const job = await queue.add("x", { next: next.name }, { priority: 3 });
    const result = await job.waitUntilFinished(await listen());
    const { progress } = await queue.getJob(job.id);
    return [result, progress, await queue.getJobLogs(job.id), await next.getWaitingCount()];
  },

  async "getNextJob() by hand"({ queue, work }) {
    const worker = work(null);
    await queue.addBulk(range(4).map((data) => ({ name: "x", data })));
    const jobs = [];
    for (const _ of range(3)) jobs.push(await until(() => worker.getNextJob("t")));
    const errors = [await failure(jobs[0].moveToCompleted(1, "other", false))];
    for (const job of jobs) await job.moveToCompleted(await job.extendLock("t", 9000), "t", false);
    errors.push(await failure(jobs[0].moveToCompleted(1, "t", false)));
    return [jobs.map(({ data }) => data), errors, await queue.getJobCounts()];
  },

  async "a queue that is paused before its first job"({ queue, work }) {
    await queue.pause();
    const worker = work(async () => {});
    await queue.add("x", {});
    await until(() => queue.getWorkersCount());
    const paused = [await queue.isPaused(), await queue.getWaitingCount()];
    await Promise.all([once(worker, "completed"), queue.resume()]);
    return [paused, await queue.isPaused()];
  },

  async "a paused Worker leaves its jobs to another, and concurrency changes"({ queue, work }) {
    const first = work(fail("paused"), { concurrency: 50 });
    await until(() => queue.getWorkersCount());
    await first.pause();
    const releases = [];
    const second = work(() => new Promise((release) => releases.push(release)), { concurrency: 3 });
    await queue.addBulk(range(6).map(() => ({ name: "x" })));
    await until(() => releases.length === 3);
    second.concurrency = 1;
    for (const release of releases) release();
    await until(() => releases.length === 4);
    // A job that the broker sent before it knew of the change is active until it is given back.
    const settle = (active) => until(async () => (await queue.getActiveCount()) === active);
    await settle(1);
    const counts = await queue.getJobCounts("active", "waiting", "failed");
    const closed = second.close();
    releases[3]();
    await closed;
    await settle(0);
    return [releases.length, counts, await queue.getJobCounts()];
  },

  async "drained comes after the last job"({ queue, work }) {
    await queue.addBulk(range(20).map(() => ({ name: "x" })));
    let runs = 0;
    await once(
      work(async () => runs++),
      "drained",
    );
    return runs;
  },

  async "lists, promote(), clean() and obliterate()"({ queue, work }) {
    const names = async (...args) =>
      (await queue.getJobs(...args)).map(({ name }) => name).join("");
    for (const name of "abcd") await queue.add(name, {});
    for (const [i, name] of [..."xyz"].entries())
      await queue.add(name, {}, { delay: HOUR * (i + 1) });
    const seen = [await names("waiting", 1, 2, true), await names("wait"), await names("delayed")];
    seen.push(await names("delayed", -2, -2), await names("delayed", -1, -1, true));
    await (await queue.getDelayed(0, 0))[0].promote();
    seen.push(await queue.count(), (await queue.clean(0, 1, "delayed")).length);
    await queue.promoteJobs();
    const worker = work(async ({ name }) => name < "c" || fail("no")());
    await until(async () => (await queue.getJobCountByTypes("completed", "failed")) === 6);
    await worker.close();
    seen.push((await queue.clean(HOUR, 0)).length, (await queue.clean(0, 3, "failed")).length);
    seen.push(await queue.getJobCounts());
    await queue.add("x", {});
    await queue.obliterate();
    return [seen, await queue.getJobCounts(), await queue.isPaused()];
  },

  async "clean() tells prioritized jobs from waiting ones"({ queue }) {
    for (const priority of [0, 1]) await queue.add("x", {}, { priority, jobId: `p${priority}` });
    return [await queue.clean(0, 0, "wait"), await queue.clean(0, 0, "prioritized")];
  },

  async "job schedulers"({ queue, work }) {
    const template = { name: "tick", data: { a: 1 }, opts: { priority: 2 } };
    const upsert = () =>
      queue.upsertJobScheduler("each second: €", { pattern: "* * * * * *", tz: "UTC" }, template);
    await upsert();
    await upsert();
    await Promise.all(range(3).map(() => queue.upsertJobScheduler("daily", { every: 24 * HOUR })));
    const firstJobs = (await queue.getWaiting()).filter(({ name }) => name === "daily");
    const seen = new Set();
    work(async (job) => seen.add(JSON.stringify([job.name, job.data, job.repeatJobKey])));
    await until(() => seen.size === 2);
    const all = await queue.getJobSchedulers(0, -1, true);
    const shown = all.map(({ key, name, pattern, every, tz, template }) => [
      key,
      name,
      pattern,
      every,
      tz,
      template,
    ]);
    const removed = [await queue.removeJobScheduler("daily"), await queue.removeJobScheduler("no")];
    return [
      firstJobs.length,
      [...seen].sort(),
      shown.sort(),
      removed,
      await queue.getJobSchedulersCount(),
    ];
  },

  async "global limits, and a limiter that is removed from the code"({ queue, work }) {
    await queue.setGlobalConcurrency(2);
    await queue.setGlobalRateLimit(1000, 1500);
    const limits = [await queue.getGlobalConcurrency(), await queue.getGlobalRateLimit()];
    await queue.removeGlobalConcurrency();
    await queue.removeGlobalRateLimit();
    await queue.addBulk(range(3).map(() => ({ name: "x" })));
    const limited = work(async () => {}, {
      limiter: { max: 1, duration: HOUR },
      maximumRateLimitDelay: 20,
    });
    await once(limited, "completed");
    await limited.close();
    limits.push(await queue.getWaitingCount(), await queue.getGlobalRateLimit());
    work(async () => {});
    await until(async () => (await queue.getCompletedCount()) === 3);
    return limits;
  },

  async "rateLimit() and RateLimitError"({ queue, work }) {
    const starts = [];
    const processor = async (job) => {
      if (starts.push([Date.now(), job.attemptsMade]) > 1) return;
      await queue.rateLimit(300);
      throw Worker.RateLimitError();
    };
    await run(queue, work(processor, { limiter: { max: 1000, duration: 1000 } }));
    return [starts[1][0] - starts[0][0] >= 290, starts[1][1]];
  },

  async "queues with a prefix"({ queue, open }) {
    const others = ["{shop}", "other shop"].map((prefix) => open(queue.name, { prefix }));
    await others[0].add("x", {});
    return Promise.all([queue, ...others].map((one) => one.getWaitingCount()));
  },
};

const different = {
  "job.id": async ({ queue }) => /^\d+$/.test((await queue.add("x", {})).id),

  async priority({ queue, work }) {
    for (const priority of [50, 21]) await queue.add("x", priority, { priority });
    return (
      await once(
        work(async () => {}),
        "completed",
      )
    )[0].data;
  },

  prioritized: async ({ queue }) => (await queue.add("x", {}, { priority: 1 })).getState(),

  "job.data": ({ queue }) => failure(queue.add("x", "x".repeat(300_000))),

  "job.opts": ({ queue }) => failure(queue.add("x".repeat(1100), {})),

  async "job.returnvalue"({ queue, work, listen }) {
    const result = (await queue.add("x", {})).waitUntilFinished(await listen());
    work(async () => "x".repeat(300_000));
    return failure(result);
  },

  async "job.failedReason"({ queue, work }) {
    await run(queue, work(fail("x".repeat(5000))), {}, "failed");
    return (await queue.getFailed())[0].failedReason.length;
  },

  async "updateData()"({ queue, work }) {
    await run(
      queue,
      work((job) => failure(job.updateData("x".repeat(50_000)))),
    );
    return (await queue.getCompleted())[0].returnvalue;
  },

  async "getJobLogs()"({ queue, work }) {
    await run(
      queue,
      work(async (job) => (await job.log("a\nb")) && queue.getJobLogs(job.id)),
    );
    const [job] = await queue.getCompleted();
    return [job.returnvalue, await queue.getJobLogs(job.id)];
  },

  async "getJobs()"({ queue }) {
    for (const hours of [2, 1]) await queue.add("x", hours, { delay: hours * HOUR });
    return (await queue.getDelayed()).map(({ data }) => data);
  },

  async removeOnComplete({ queue, work }) {
    const worker = work(async () => {});
    await run(queue, worker, { jobId: "a", removeOnComplete: { age: 1 } });
    const end = Date.now() + 1100;
    await until(() => Date.now() > end);
    return queue.getJobState("a");
  },

  async limiter({ queue, work }) {
    await queue.addBulk(range(2).map(() => ({ name: "x" })));
    const starts = [];
    work(async () => starts.push(Date.now()), {
      concurrency: 2,
      limiter: { max: 2, duration: 4000 },
    });
    await until(() => starts.length === 2);
    return starts[1] - starts[0] > 1000;
  },

  async QueueEvents({ queue, listen }) {
    const events = await listen("duplicated", "paused");
    for (const _ of range(2)) await queue.add("x", {}, { jobId: "a" });
    await queue.pause();
    return until(() => events.seen.at(-1)?.[0] === "paused" && events.seen.length);
  },

  async "upsertJobScheduler()"({ queue }) {
    await queue.upsertJobScheduler("yearly", { pattern: "0 0 1 1 *" });
    return queue.getDelayedCount();
  },

  "log()": async ({ queue }) => (await queue.add("x", {})).log("queued"),

  async "getMetrics()"({ queue, work }) {
    await run(queue, work(fail("no")), {}, "failed");
    return (await queue.getMetrics("failed")).meta.count;
  },

  async repeat({ queue }) {
    for (const _ of range(2)) await queue.add("x", {}, { repeat: { pattern: "0 0 1 1 *" } });
    return [await queue.getJobSchedulersCount(), await queue.getWaitingCount()];
  },
};

async function observe(name, script) {
  const opened = [];
  const tools = createTools(`{${name.replaceAll(":", "")}}`, opened);
  note(name, await script(tools).catch((error) => note("unexpected error", name, error.stack)));
  for (const object of opened.reverse()) await object.close();
}

const chosen = Object.entries({ ...same, ...different }).filter(([name]) =>
  name.match(process.argv[2] ?? ""),
);
for (const _ of range(6))
  (async () => {
    while (chosen.length) await observe(...chosen.shift());
  })();

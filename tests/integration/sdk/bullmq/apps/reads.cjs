// usage: node reads.cjs
// Notes the answer to each read, and how many bytes it has downloaded.
const { fork } = require("node:child_process");
const { subscribe } = require("node:diagnostics_channel");
const { once } = require("node:events");
const { Queue, QueueEvents, Worker } = require("bullmq");
const { connection, note } = require("./common.cjs");

const LATER = { delay: 3_600_000 };
const DATA = { text: "x".repeat(5000), keep: { count: 0 } };
/** Workers run in a second process, so that what they read to trim jobs is not measured. */
const workers = process.send ? undefined : fork(__filename);
const sockets = [];
subscribe("net.client.socket", ({ socket }) => sockets.push(socket));
const bytesRead = () => sockets.reduce((sum, socket) => sum + socket.bytesRead, 0);

const openQueue = (name) => new Queue(name, { connection });
const add = (queue, count, opts) =>
  queue.addBulk(Array.from({ length: count }, () => ({ name: "job", data: DATA, opts })));

async function measure(name, read) {
  const before = bytesRead();
  const answer = await read();
  note("read", name, answer, bytesRead() - before);
}

/** Runs jobs, and closes the Worker before it can trim them. */
async function work({ name, count, options, result }) {
  const processor = async () => result ?? Promise.reject(new Error("no result"));
  const worker = new Worker(name, processor, { connection, concurrency: 20, ...options });
  let left = count;
  await new Promise((resolve) => {
    for (const event of ["completed", "failed"]) worker.on(event, () => --left || resolve());
  });
  await worker.close();
  process.send("done");
}

async function run({ name }, count, options = {}, result = 7) {
  workers.send({ name, count, options, result });
  await once(workers, "message");
}

async function finish(queue, count, opts, ...more) {
  await add(queue, count, opts);
  await run(queue, count, ...more);
}

async function counts(queue) {
  await add(queue, 2, { removeOnComplete: { age: 60 } });
  await add(queue, 50, { removeOnComplete: true });
  await add(queue, 100);
  await run(queue, 152, { removeOnComplete: { count: 500 } });
  await measure("count", () => queue.getCompletedCount());
  await finish(queue, 3, {}, { removeOnComplete: { count: 0 } }, DATA);
  await finish(queue, 1);
  await measure("count after a Worker's removal", () => queue.getCompletedCount());
  await add(queue, 100);
  await measure("counts during a Worker's removals", async () => {
    const seen = new Set();
    const ran = run(queue, 100, { removeOnComplete: { count: 0 }, concurrency: 1 });
    do seen.add(await queue.getCompletedCount());
    while (await queue.getWaitingCount());
    return ran.then(() => [...seen]);
  });
  await measure("clean with large results", async () => (await queue.clean(0, 0)).length);
  await measure("count after clean", () => queue.getCompletedCount());
}

async function lists(queue) {
  await add(queue, 1);
  await add(queue, 100, { removeOnComplete: true });
  await run(queue, 101);
  const sizes = (jobs) => jobs.map(({ data }) => data.text.length);
  await measure("list beside removed jobs", async () => sizes(await queue.getCompleted()));
  await add(queue, 20, LATER);
  await measure("clean", async () => (await queue.clean(0, 0, "delayed")).length);
}

async function duplicates(name, opts, ...more) {
  const queue = openQueue(name);
  const again = (jobId) => add(queue, 1, { jobId }).then(() => queue.getWaitingCount());
  await finish(queue, 1, { ...opts, jobId: "old" }, ...more);
  await finish(queue, 1, { ...opts, jobId: "new" }, ...more);
  await finish(queue, 99, opts, ...more);
  await measure(`duplicate within ${name}`, () => again("new"));
  await measure(`duplicate beyond ${name}`, () => again("old"));
  await queue.drain();
  await finish(queue, 1, { ...opts, jobId: "last" }, ...more);
  await finish(queue, 1, { removeOnComplete: 1, removeOnFail: 1 }, ...more);
  await measure(`duplicate beyond a count lower than ${name}`, () => again("last"));
}

async function waiters(queue) {
  const awaited = [
    ...(await add(queue, 1, LATER)),
    ...(await add(queue, 1, { ...LATER, jobId: "a" })),
  ];
  await add(queue, 100);
  const events = new QueueEvents(queue.name, { connection });
  await events.waitUntilReady();
  await measure("waiters", async () => {
    const results = Promise.all(awaited.map((job) => job.waitUntilFinished(events)));
    await awaited[0].waitUntilFinished(events, 1).catch(() => {});
    await run(queue, 100);
    await queue.promoteJobs();
    await run(queue, 2);
    return results;
  });
  await measure("listener for a jobId like muster's", async () => {
    const heard = once(events, "completed:6h09ty3a00000");
    await finish(queue, 1, { jobId: "6h09ty3a00000" });
    return (await heard)[0].returnvalue;
  });
  await events.close();
}

async function dashboard() {
  const queues = Array.from({ length: 30 }, (_, i) => openQueue(`board${i}`));
  await Promise.all(queues.map((queue) => queue.setGlobalConcurrency(3)));
  await Promise.all(queues.map((queue) => add(queue, 1)));
  const poll = (queue) => Promise.all([queue.getWaitingCount(), queue.getGlobalConcurrency()]);
  await measure("poll", async () => [...new Set((await Promise.all(queues.map(poll))).flat())]);
  await measure("own writes", async () => {
    const addAndCount = async (queue) => {
      for (let count = 2; count <= 4; count++) {
        await add(queue, 1);
        if ((await queue.getWaitingCount()) !== count) return false;
      }
      return true;
    };
    return (await Promise.all(queues.map(addAndCount))).every(Boolean);
  });
}

async function main() {
  await counts(openQueue("counts"));
  await lists(openQueue("lists"));
  await duplicates("its count", { removeOnComplete: { count: 100 } });
  await duplicates("the Worker's count", {}, { removeOnComplete: { count: 100 } });
  await duplicates("removeOnFail", { removeOnFail: 100 }, {}, null);
  await waiters(openQueue("waiters"));
  await dashboard();
}

if (workers) main().finally(() => workers.disconnect());
else process.on("message", work);

// What the test applications share. None of them knows of muster.
const { AsyncLocalStorage } = require("node:async_hooks");
const { appendFileSync } = require("node:fs");
const { setTimeout: pause } = require("node:timers/promises");

const { REDIS_PORT: port, REDIS_SOCKET: path } = process.env;
exports.connection = port ? { port } : { path };

/** Appends a line to the file `notes`, which the test reads. */
exports.note = (...values) => appendFileSync("notes", `${JSON.stringify(values)}\n`);

/** Resolves with the first true value of `check`. */
exports.until = async (check) => {
  for (const end = Date.now() + 60_000; Date.now() < end; await pause(15)) {
    const value = await check();
    if (value) return value;
  }
  throw new Error(`in vain: ${check}`);
};

const clockShift = new AsyncLocalStorage();
const realNow = Date.now;
Date.now = () => realNow() + (clockShift.getStore() ?? 0);

/** Runs `code` with a clock that is ahead. Closing a Worker this way deletes its surplus jobs. */
exports.aMinuteLater = (code) => clockShift.run(61_000, code);

/** On Redis, QueueEvents may be ready before it reads, and then misses events. */
exports.awaitFirstEvent = async (queue, events) => {
  await events.waitUntilReady();
  events.once("removed:probe", () => {
    events.hasRead = true;
  });
  await exports.until(async () => {
    await (await queue.add("probe", {}, { jobId: "probe", delay: 3_600_000 })).remove();
    return events.hasRead;
  });
};

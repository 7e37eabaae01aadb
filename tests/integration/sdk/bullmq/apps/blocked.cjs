// usage: node blocked.cjs bullmq|manual|work
// Runs jobs with ten slots. A job with `block` blocks the event loop until the file of that name
// exists. With STOP_AT, the process suspends itself at that point of its first job's start.
const fs = require("node:fs");
const { setTimeout: pause } = require("node:timers/promises");
const { connection, note, until } = require("./common.cjs");

async function run({ n, block, wait, crash }) {
  note("started", n, process.pid);
  while (block && !fs.existsSync(block))
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
  if (crash) process.kill(process.pid, "SIGKILL");
  while (wait && !fs.existsSync(wait)) await pause(20);
}

function reach(point) {
  if (process.env.STOP_AT !== point) return;
  delete process.env.STOP_AT;
  note("stopped", point);
  process.kill(process.pid, "SIGSTOP");
}

/** Watches the calls of a function whose last argument is this offset in the start marks. */
function intercept(name, offset, step) {
  const original = fs[name];
  fs[name] = (...args) => {
    if (args.at(-1) !== offset) return original(...args);
    reach(`before the ${step}`);
    const result = original(...args);
    reach(`after the ${step}`);
    return result;
  };
  require("node:module").syncBuiltinESMExports();
}

function startWorker(processor) {
  const { Worker } = require("bullmq");
  const worker = new Worker(process.env.QUEUE, processor, { connection, concurrency: 10 });
  return worker.on("error", (error) => note("error", error.message));
}

const modes = {
  bullmq: () => startWorker(({ data }) => run(data)),
  manual() {
    const worker = startWorker(async (job, token) => {
      await run(job.data);
      const next = await until(() => worker.getNextJob(token));
      await run(next.data);
      await next.moveToCompleted(null, token, false);
    });
    worker.concurrency = 1;
  },
  work() {
    const { configure, job } = require("muster-jobs");
    const { QUEUE } = process.env;
    const schema = { "~standard": { version: 1, validate: async (value) => ({ value }) } };
    configure({ hooks: [{ stop: () => note("stop hook") }] });
    require("muster-jobs/worker").work([job(QUEUE, { queue: QUEUE, args: schema, run })]);
  },
};

intercept("writeSync", 65, "mark");
intercept("readSync", 64, "check");
modes[process.argv[2]]();

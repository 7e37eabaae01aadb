// usage: node shop.cjs work [OPTIONS] | eval CODE
// A Worker whose jobs do as their names say, and a way to run code with its queue.
const { existsSync, statSync } = require("node:fs");
const bullmq = require("bullmq");
const { connection, note, until } = require("./common.cjs");

const jobs = {
  quick: () => "done",
  gated: ({ data }) => until(() => statSync("gate").size > data).then(() => data),
  async large(job) {
    await job.updateData({ ...job.data, returnvalue: "updated" });
    return "x".repeat(job.data.size);
  },
  fatal: () => process.kill(process.pid, "SIGKILL"),
  blocking() {
    while (!existsSync("gate")) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
  },
  async stoppable(_job, signal) {
    await until(() => signal.aborted);
    note("aborted", signal.reason);
    throw new Error("aborted");
  },
};

function work(options = "{}") {
  const processor = async (job, _token, signal) => {
    note("started", job.id, process.pid);
    return jobs[job.name](job, signal);
  };
  const worker = new bullmq.Worker("shop", processor, { connection, ...JSON.parse(options) });
  worker.on("completed", (job) => note("completed", job.id));
  worker.on("failed", (job, error) => note("failed", job.id, error.message));
  worker.on("error", (error) => note("error", error.message));
  process.on("SIGTERM", () => worker.close());
}

async function evaluate(code) {
  const names = {
    ...bullmq,
    connection,
    note,
    until,
    queue: new bullmq.Queue("shop", { connection }),
  };
  const run = new evaluate.constructor(...Object.keys(names), code);
  console.log(JSON.stringify((await run(...Object.values(names))) ?? null));
}

({ work, eval: evaluate })[process.argv[2]](process.argv[3]);

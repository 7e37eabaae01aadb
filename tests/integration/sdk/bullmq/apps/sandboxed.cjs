// A sandboxed processor, which adds a job to the queue `data.next`.
const { Queue } = require("bullmq");
const { connection } = require("./common.cjs");

module.exports = async (job) => {
  await job.updateProgress({ step: 1 });
  await job.log("in the sandbox");
  const queue = new Queue(job.data.next, { connection });
  await queue.add("from the sandbox", {});
  await queue.close();
  return [job.name, job.opts.priority];
};

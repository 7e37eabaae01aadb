"""Checks that jobs which BullMQ has removed do not free the jobId of one that it keeps."""
from lib.bullmq import BullmqCase
from lib.main import main

KEPT = 10
PAY = """
const events = new QueueEvents("shop", { connection });
await events.waitUntilReady();
for (let i = 0; i < %d; i++) {
  const job = await queue.add("quick", "x".repeat(90000), { jobId: `order-${i}` });
  await job.waitUntilFinished(events);
}
await events.close();""" % KEPT
# Each way of removing jobs exceeds the limits by itself. Returns how many payments outlast each.
REMOVE = """
const assert = await import("node:assert");
const data = "x".repeat(%d);
const [pages, idle] = ["pages", "idle"].map((name) => new Queue(name, { connection }));
const events = new QueueEvents("pages", { connection });
await events.waitUntilReady();
const worker = new Worker("pages", async (job) => {
  if (job.name === "bad") throw new Error("no such page");
  return job.data;
}, { connection, removeOnComplete: { count: 0 } });
const run = async (name, opts) => (await pages.add(name, data, opts)).waitUntilFinished(events);
const ways = {
  removeOnComplete: async () => assert.equal(await run("good", { removeOnComplete: true }), data),
  workersOption: async () => assert.equal(await run("good"), data),
  removeOnFail: () => assert.rejects(run("bad", { removeOnFail: true }), /no such page/),
  remove: () => idle.add("index", data).then((job) => job.remove()),
  drain: () => idle.add("index", data).then(() => idle.drain()),
  obliterate: () => idle.add("index", data).then(() => idle.obliterate()),
};
const payments = {};
for (const [way, remove] of Object.entries(ways)) {
  for (let i = 0; i < 12; i++) await remove();
  payments[way] = await queue.getCompletedCount();
}
await Promise.all([worker.close(), events.close()]);
return payments;"""


class History(BullmqCase):
    def check_payments_run_once(self, size: int, **limits: object) -> None:
        self.cluster.restart_broker(**limits)
        self.start_worker()
        self.evaluate(PAY)
        payments = self.evaluate(REMOVE % size)
        self.assertEqual(payments, dict.fromkeys(payments, KEPT))
        self.cluster.restart_broker(**limits)
        self.muster("submit", "--queue=unserved", "other")  # only a write applies the limits
        self.evaluate(PAY)
        self.assertEqual(len(self.notes("started")), KEPT)

        removed = [job["id"] for job in self.json("list", "--state=cancelled", "--queue=idle")]
        self.assertLessEqual(len(removed), KEPT)
        self.assertIn("x" * size, self.muster("show", "--json", max(removed)).out)

    def test_a_history_that_is_full_by_count(self) -> None:
        self.check_payments_run_once(10, retain_jobs=KEPT)

    def test_a_history_that_is_full_by_bytes(self) -> None:
        self.check_payments_run_once(200_000, retain_bytes="1MiB")


if __name__ == "__main__":
    main()

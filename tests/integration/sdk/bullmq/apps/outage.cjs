// usage: node outage.cjs
// Makes calls while the store is down, and notes what becomes of them. The test creates the file
// `down` when it has stopped the store, and starts it again after the note "early".
const { existsSync } = require("node:fs");
const { Queue, QueueEvents, Worker } = require("bullmq");
const { awaitFirstEvent, connection, note, until } = require("./common.cjs");

const outcome = (call) =>
  call.then(
    () => "returns",
    () => "throws",
  );
const isDown = () => until(() => existsSync("down"));
const quiet = (object) => object.on("error", () => {});
const open = (name, more) => quiet(new Queue(name, { connection: { ...connection, ...more } }));
const names = async (queue) => (await queue.getWaiting()).map(({ name }) => name);

function callWithoutAwaiting(queue) {
  return Promise.all([
    queue.pause(),
    queue.add("drained", {}),
    queue.drain(),
    queue.add("removed", {}, { jobId: "a" }),
    queue.remove("a"),
    queue.add("first", {}, { jobId: "a" }),
    queue.addBulk([{ name: "second" }, { name: "duplicate", opts: { jobId: "a" } }]),
    queue.resume(),
    queue.add("third", {}),
    queue.getWaitingCount(),
  ]);
}

async function main() {
  const queues = {
    orders: open("orders"),
    mail: open("mail"),
    ordered: open("ordered"),
    unqueued: open("mail", { enableOfflineQueue: false }),
    fewRetries: open("mail", { maxRetriesPerRequest: 1 }),
    timed: open("timed", { commandTimeout: 5000 }),
  };
  const { orders, mail, ordered, unqueued, fewRetries, timed } = queues;
  const events = quiet(new QueueEvents("orders", { connection }));
  await Promise.all(Object.values(queues).map((queue) => queue.waitUntilReady()));
  await awaitFirstEvent(orders, events);
  const ship = async (job) => {
    note("ready");
    await isDown();
    await Promise.all([job.updateData({ step: 2 }), mail.add("receipt", {})]);
    return "shipped";
  };
  const order = await orders.add("ship", {}, { jobId: "order" });
  quiet(new Worker("orders", ship, { connection, lockDuration: 300_000 }));

  await isDown();
  const calls = callWithoutAwaiting(ordered);
  const result = order.waitUntilFinished(events);
  const failing = [unqueued, fewRetries, timed].flatMap((one) => [one.add("no", {}), one.count()]);
  note("early", await Promise.all(failing.map(outcome)));

  note("ordered", (await calls).at(-1), await names(ordered), await ordered.isPaused());
  note("order", await result, (await orders.getJob("order")).data, await names(mail));
  process.exit();
}

main();

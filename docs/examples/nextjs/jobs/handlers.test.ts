// No broker runs here: the fake keeps the jobs in memory, and runs them when a test says so.
import assert from "node:assert/strict";
import { beforeEach, test } from "node:test";
import { sendSignal } from "muster-jobs";
import { fakeJobs } from "muster-jobs/testing";
import { dailyReport, fulfilOrder, sendMail, syncCustomers, updateTiers } from "@/jobs/handlers";
import { customerPages, db, latestReports, runForEachRow } from "@/lib/db";
import { parseCustomersCsv, submitImport } from "@/lib/upload";

process.env.DATABASE = ":memory:";
beforeEach(() => db().exec("DELETE FROM customers"));

const notify = "ada@example.org";
const ada = { id: 1, name: "Ada", spent: 700 };
const grace = { id: 2, name: "Grace", spent: 20 };
const insert = "INSERT INTO customers (id, name, spent) VALUES (:id, :name, :spent)";

test("a sync is retried, and sends its mail only when it has succeeded", async (t) => {
  using jobs = fakeJobs();
  const answers = [new Response(null, { status: 503 }), Response.json([ada, grace])];
  t.mock.method(globalThis, "fetch", async () => answers.shift());
  await syncCustomers.submit({ notify });

  await jobs.run();
  assert.deepEqual(jobs.of(sendMail), []);

  await jobs.run();
  assert.deepEqual(jobs.of(sendMail), [
    { to: notify, subject: "Sync finished", text: "2 customers are up to date." },
  ]);
});

test("a user's second sync waits for the first, and other users do not", async (t) => {
  using jobs = fakeJobs();
  t.mock.method(globalThis, "fetch", async () => new Response(null, { status: 429 }));
  await syncCustomers.submitMany([{ notify }, { notify }, { notify: "grace@example.org" }]);
  await jobs.run();
  const outcomes = jobs.all.map(({ attempts }) => attempts[0]?.outcome);
  assert.deepEqual(outcomes, ["snoozed", undefined, "snoozed"]);
});

test("a sync with wrong credentials is parked at once", async (t) => {
  using jobs = fakeJobs();
  t.mock.method(globalThis, "fetch", async () => new Response(null, { status: 401 }));
  await syncCustomers.submit({ notify });
  const [sync] = await jobs.run();
  assert.equal(sync.state, "parked");
});

test("a wrong address is refused at the submit", async () => {
  using jobs = fakeJobs();
  await assert.rejects(syncCustomers.submit({ notify: "ada" }), /notify/);
  assert.deepEqual(jobs.all, []);
});

test("customers get their tiers", async () => {
  using jobs = fakeJobs();
  runForEachRow(insert, [ada, grace]);
  await updateTiers.submit();
  await jobs.run();
  const tiers = [...customerPages()].flat().map(({ tier }) => tier);
  assert.deepEqual(tiers, ["gold", "basic"]);
});

test("the report has the day in Tokyo", async (t) => {
  using jobs = fakeJobs();
  t.mock.timers.enable({ apis: ["Date"], now: new Date("2030-01-01T20:00:00Z") });
  runForEachRow(insert, [ada, grace]);
  await dailyReport.submit();
  await jobs.run();
  assert.deepEqual(latestReports(), [{ day: "2030-01-02", customers: 2, spent: 720 }]);
});

test("an import skips duplicates, and is reported once however often it is uploaded", async () => {
  using jobs = fakeJobs();
  runForEachRow(insert, [ada]);
  const rows = parseCustomersCsv('id,name,spent\n1,Ada,0\n2,"Hopper, Grace",20\n2,Grace,20\n');
  await submitImport(rows, notify);
  await submitImport(rows, notify);
  await jobs.run();
  assert.deepEqual(jobs.of(sendMail), [
    { to: notify, subject: "Import finished", text: "Customers added: 1. Duplicates skipped: 2." },
  ]);
  assert.throws(() => parseCustomersCsv("id,name,spent\n1,Ada,0\n2,Grace,\n"), /line 3, spent/);
});

test("an order is shipped once it is approved, and otherwise refunded", async () => {
  using jobs = fakeJobs();
  const [approved, forgotten] = await fulfilOrder.submitMany([{ yen: 700 }, { yen: 20 }]);
  await jobs.run(); // both skip their sleep, and wait
  await sendSignal(approved.id, "approved", { by: "grace" });
  assert.equal(await approved.result(), "Shipped, as approved by grace");
  assert.equal(await forgotten.result(), "Refunded"); // nothing else can run, so its wait times out
});

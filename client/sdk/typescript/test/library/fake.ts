import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { test } from "node:test";
import * as api from "@opentelemetry/api";
import { z } from "zod";
import {
  batchResults,
  configure,
  Discard,
  Hold,
  type Hooks,
  job,
  MusterError,
  Park,
  Snooze,
} from "../../src/index.js";
import { openTelemetry } from "../../src/otel.js";
import { fakeJobs } from "../../src/testing.js";

test("each way to end a handler has its outcome", async () => {
  const fail = (error: unknown) => () => Promise.reject(error);
  const cases: [() => unknown, string, string?, RegExp?][] = [
    [() => {}, "completed"],
    [fail(new TypeError("no")), "scheduled", "TypeError", /^no$/],
    [fail(Object.assign(new Error("no"), { code: "ENOENT" })), "scheduled", "ENOENT"],
    [fail(new Error("a", { cause: new Error("b") })), "scheduled", "Error", /^a: b$/],
    [fail(new AggregateError([new Error("a")])), "scheduled", "AggregateError", /^a$/],
    [fail({ code: "c".repeat(999) }), "scheduled", "c".repeat(256)],
    [fail(undefined), "scheduled", "Error", /undefined/],
    [fail(new Park("no", { code: "no_user" })), "parked", "no_user"],
    [fail(new Snooze("1m")), "scheduled"],
    [fail(new Snooze("soon")), "scheduled", "invalid", /the delay of Snooze is "soon"/],
    [fail(new Hold("1m", { scope: "queue" })), "scheduled"],
    [fail(new Hold(30 as never)), "scheduled", "invalid", /the delay of Hold is 30; use/],
    [fail(new Hold("1m", { scope: "all" as never })), "scheduled", "invalid", /scope of Hold/],
    [fail(new Discard()), "cancelled"],
    [() => ({ at: new Date() }), "parked", "invalid_result", /^result\.at is an instance of Date/],
  ];
  for (const [run, state, code, message] of cases) {
    using jobs = fakeJobs();
    await job("a", { run }).submit();
    const [ran] = await jobs.run();
    assert.deepEqual([ran?.state, ran?.error?.code], [state, code]);
    if (message) assert.match(ran?.error?.message ?? "", message);
  }
});

test("the schema runs at the submit and before the run", async () => {
  const args = z.object({ day: z.coerce.date(), tags: z.array(z.string()).default([]) });
  const report = job("report", { args }).returns<number>();
  using jobs = fakeJobs([job("report", { args, run: ({ day, tags }) => +day + tags.length })]);
  await assert.rejects(report.submit({ day: 0, tags: [1 as never] }), /report: args\.tags\[0\]: /);
  assert.equal(await (await report.submit({ day: new Date(7) })).result(), 7);
  assert.deepEqual(jobs.of(report), [{ day: "1970-01-01T00:00:00.007Z" }]);
  const unchecked = await job<object>("report").submit({ day: "never" });
  await assert.rejects(unchecked.result(), /is parked: args\.day: /);
});

test("retries get the checkpoint, and jobs run the jobs that they submit", async () => {
  using jobs = fakeJobs();
  const mail = job("mail").handle((_, { log }) => log("sent %d", 1));
  const walk = job("walk", {
    maxAttempts: 2,
    async run(_, { checkpoint, saveCheckpoint, progress, id }) {
      await mail.submit(undefined, { idempotencyKey: id });
      const text = "x".repeat(1e5);
      for (const done of [1, 2, 3]) progress({ done, total: 4n as never, text });
      saveCheckpoint({ page: 2n ** 60n });
      assert.throws(() => saveCheckpoint([Number.NaN]), /checkpoint\[0\] is NaN/);
      throw new Error(`after ${Object(checkpoint).page}`);
    },
  });
  await walk.submit();
  const [walked, mailed] = await jobs.run();
  assert.deepEqual([walked?.progress?.percent, mailed?.attempts[0]?.log], [75, "sent 1\n"]);
  assert.equal(walked?.progress?.text?.length, 65_536);
  assert.deepEqual(await jobs.run(), [walked]);
  assert.deepEqual([walked?.state, walked?.error?.message], ["parked", `after ${2n ** 60n}`]);
  assert.equal(jobs.all.length, 2);
});

test("keys come from the args, and wrong ones are refused before anything is sent", async () => {
  using jobs = fakeJobs();
  const args = z.object({ user: z.int(), doc: z.string().optional() });
  const sync = job("sync", { args, groupKey: ({ user }) => user, run: (_, run) => run.groupKey });
  const plain = job("plain", { groupKey: (args) => args.id, run: (_: { id: string }) => {} });
  await sync.submitMany([{ user: 1 }, { user: 2 }], { uniqueKey: ({ user }) => `u${user}` });
  await sync.submit({ user: 3 }, { groupKey: "all" });
  await plain.submit({ id: "p" });
  const keys = (await jobs.run()).map((job) => `${job.groupKey} ${job.uniqueKey} ${job.result}`);
  assert.deepEqual(keys, ["1 u1 1", "2 u2 2", "all null all", "p null null"]);

  const two = [{ user: 1, doc: "a" }, { user: 2 }];
  // @ts-expect-error: it may be undefined
  const lacking = sync.submitMany(two, { uniqueKey: ({ doc }) => doc });
  await assert.rejects(lacking, /sync: the result of uniqueKey is undefined; use a string/);
  assert.equal(jobs.all.length, 4);
  assert.throws(() => job("a", { unique: true } as object), /did you mean "uniqueKey"/);
  assert.throws(() => job("a", { uniqueKey: true } as object), /uniqueKey is true; use a string/);
  assert.throws(() => job("a", { ordered: "yes" } as object), /ordered must be true or false/);
});

test("an ordered job waits while the one before it is retried or parked", async () => {
  using jobs = fakeJobs();
  const run = (name: string) => assert.notEqual(name, "bad");
  const step = job("step", { groupKey: "g", ordered: true, maxAttempts: 2, run });
  const [bad, next] = await step.submitMany(["bad", "next"]);
  await step.submit("other", { groupKey: "h" });
  const ran = async () => (await jobs.run()).map(({ args }) => args);
  assert.deepEqual([await ran(), await ran(), await ran()], [["bad", "other"], ["bad"], []]);
  await assert.rejects(async () => next?.result(), /waits behind job 0+1 of its group, which is/);
  await bad?.cancel();
  assert.deepEqual(await ran(), ["next"]);
});

test("a waiter runs after all members, also those that are added later", async () => {
  using jobs = fakeJobs();
  const part = job<number, number>("part").handle(async (n, { batch }) => {
    if (n === 1) await part.submit(3, { batch, keepResult: true });
    return n;
  });
  const sum = job("sum").handle(async (_, { after }) => {
    let total = 0;
    for (const name of after)
      for await (const { result } of batchResults<number>(name)) total += result;
    return total;
  });
  await part.submitMany([1, 2], { batch: "a", keepResult: true });
  await sum.submit(undefined, { after: "a", batch: "b" });
  await sum.submit(undefined, { after: ["b"] });
  assert.deepEqual(
    (await jobs.run()).map(({ result }) => result),
    [1, 2, 3, 6, 0],
  );
  await assert.rejects(
    sum.submit(undefined, { after: ["a,b"] }),
    /after "a,b" is not a valid name/,
  );
});

test("waiting for a job behind a parked member throws, and a lost one cancels the chain", async () => {
  using jobs = fakeJobs();
  const step = job("step", { maxAttempts: 1, run: () => assert.fail() });
  const first = await step.submit(undefined, { batch: "a" });
  await step.submit(undefined, { batch: "b", after: "a" });
  const last = await step.submit(undefined, { after: "b" });
  await assert.rejects(last.result(), /waits for b, which a parked job holds up/);
  await first.cancel();
  assert.deepEqual(
    jobs.all.slice(1).map(({ error }) => error?.code),
    ["batch_failed", "batch_failed"],
  );
});

test("hooks nest, and may change options", async (t) => {
  using jobs = fakeJobs();
  const seen: string[] = [];
  const hook = (name: string): Hooks => ({
    submit({ options }, next) {
      options.meta = `${options.meta ?? ""}${name}`;
      return next();
    },
    run: (run, next) => next().finally(() => seen.push(name + run.meta)),
  });
  configure({ hooks: [hook("a"), {}, hook("b")] });
  t.after(() => configure({ hooks: undefined }));
  const delayed = job("a", { delay: "1m", run: () => 5 });
  assert.equal(await (await delayed.submit(undefined, { at: new Date(0) })).result(), 5);
  assert.deepEqual(seen, ["bab", "aab"]);
  assert.deepEqual(jobs.all[0]?.options, { at: "1970-01-01T00:00:00.000Z", meta: "ab" });
});

test("OpenTelemetry joins the run to the submit", async (t) => {
  using jobs = fakeJobs();
  t.after(() => configure({ hooks: undefined }));
  const traced = job("a", { run: () => {} });
  configure({ hooks: [openTelemetry(api)] });
  await traced.submit();
  assert.deepEqual(jobs.all[0]?.options, {}); // no SDK, no trace

  const own = { traceId: "a".repeat(32), spanId: "b".repeat(16), traceFlags: 1 };
  const parents: unknown[] = [];
  const startSpan = (_name: string, _options: object, parent: api.Context) => {
    parents.push(api.trace.getSpanContext(parent));
    return api.trace.wrapSpanContext(own);
  };
  t.mock.method(api.trace, "getTracer", () => ({ startSpan }));
  configure({ hooks: [openTelemetry(api)] });
  await (await traced.submit()).result();
  assert.deepEqual(parents, [undefined, { ...own, isRemote: true }]);
});

test("a second copy of the package shares the fake and the error classes", async () => {
  const twin: typeof import("../../src/index.js") = createRequire(import.meta.url)(
    "../../src/index.ts",
  );
  assert.notEqual(twin.Park, Park);
  using jobs = fakeJobs();
  const sent = await twin.job("a", { run: () => Promise.reject(new twin.Park("no")) }).submit();
  assert.equal((await jobs.run())[0]?.state, "parked");
  await assert.rejects(sent.result(), MusterError);
  class Special extends Park {}
  assert.ok(new Special("") instanceof twin.Park && !(new Park("") instanceof Special));
});

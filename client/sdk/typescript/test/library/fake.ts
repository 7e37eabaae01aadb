import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import * as api from "@opentelemetry/api";
import { z } from "zod";
import {
  batchResults,
  cancel,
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
  const wrap = (cause: Error) => new Error("the transaction failed", { cause });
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
    [fail(new Snooze("soon")), "scheduled", "invalid", /the Snooze delay must be .*, got "soon"/],
    [fail(new Hold("1m", { scope: "queue" })), "scheduled"],
    [fail(new Hold(30 as never)), "scheduled", "invalid", /the Hold delay must be .*, got 30/],
    [fail(new Hold("1m", { scope: "all" as never })), "scheduled", "invalid", /Hold scope/],
    [fail(new Discard()), "cancelled"],
    [fail(wrap(wrap(new Discard()))), "cancelled"],
    [fail(wrap(new Snooze("1m"))), "scheduled"],
    [fail(wrap(new Hold("1m"))), "scheduled"],
    [fail(wrap(new Park("no", { code: "no_user" }))), "parked", "no_user", /^no$/],
    [fail(new Park("no", { cause: new Snooze() })), "parked", "parked"],
  ];
  for (const [run, state, code, message] of cases) {
    using jobs = fakeJobs();
    await job("a", { run }).submit();
    const [ran] = await jobs.run();
    assert.deepEqual([ran?.state, ran?.error?.code], [state, code]);
    if (message) assert.match(ran?.error?.message ?? "", message);
  }
});

test("a result that cannot be stored completes the job, and its readers get an error", async () => {
  const cycle: Record<string, unknown> = {};
  cycle.self = cycle;
  const doubled = Array.from({ length: 30 }).reduce((half) => [half, half], "x".repeat(1000));
  const throwing = (error: unknown) =>
    Object.defineProperty({}, "lazy", { enumerable: true, get: () => assert.fail(error as Error) });
  const cases: [unknown, RegExp][] = [
    [{ at: new Date() }, /result\.at is an instance of Date/],
    [cycle, /contains a circular reference/],
    [doubled, /result is too large/],
    ["é".repeat(8 << 20), /result is too large/],
    [throwing(new Error("the session is closed")), /the session is closed/],
    [throwing(new Snooze()), /run again/],
  ];
  for (const [value, message] of cases) {
    using jobs = fakeJobs();
    const sent = await job("a", { run: () => value }).submit(undefined, {
      batch: "b",
      keepResult: true,
    });
    await assert.rejects(sent.result(), { code: "invalid_result", message });
    await assert.rejects(batchResults("b").next(), { code: "invalid_result", message });
    assert.equal(jobs.all[0]?.state, "completed");
    assert.match(String((await sent.get()).result), /^\[not stored: /);
    assert.match(jobs.all[0]?.attempts[0]?.log ?? "", message);
  }
});

test("a log has an error's class, message, stack and causes, and nothing attached", async () => {
  class Refused extends Error {}
  const attach = <T extends object>(error: T) => Object.assign(error, { key: "secret" });
  const loop = attach(new Error("loop"));
  loop.cause = loop;
  const renamed = Object.assign(attach(new Error("before")), { message: "after" });
  const cases: [unknown, RegExp][] = [
    [attach(new Refused("no")), /^Refused: no\n +at .*fake\.ts/],
    [new Error("a", { cause: attach(new TypeError("b")) }), /\nCaused by TypeError: b\n +at /],
    [new Error("a", { cause: attach({}) }), /\nCaused by Error: an object with the keys \[key]/],
    [new AggregateError([loop, attach(new Error("b"))]), /\n {2}Error: loop\n.*\n {2}Error: b/s],
    [renamed, /^Error: after\n +at /],
    [attach(new Park("no")), /^Park: no\n/],
    [attach(new DOMException("late", "TimeoutError")), /^TimeoutError: late\n/],
    [attach(runInNewContext("new RangeError('far')")), /^RangeError: far\n/],
    [attach({ message: "no" }), /^Error: no\nfailed with Error: no\n$/],
    [attach(Object.create(null)), /the keys \[key]/],
    ["only text", /^Error: only text\nfailed with Error: only text\n$/],
  ];
  for (const [error, expected] of cases) {
    using jobs = fakeJobs();
    await job("thrown", { run: () => Promise.reject(error) }).submit();
    if (error instanceof Error)
      await job("logged", { run: (_, { log }) => log(error, { all: [error] }) }).submit();
    for (const ran of await jobs.run()) {
      assert.match(ran.attempts[0]?.log ?? "", expected);
      assert.doesNotMatch(JSON.stringify(ran), /secret/);
    }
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
  await jobs.run();
  const { state, error } = await unchecked.get();
  assert.deepEqual([state, error?.code], ["scheduled", "invalid_args"]);
  assert.match(error?.message ?? "", /^args\.day: /);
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
  await assert.rejects(
    lacking,
    /sync: the return value of the uniqueKey function must be a string .*, got undefined/,
  );
  assert.equal(jobs.all.length, 4);
  assert.throws(() => job("a", { unique: true } as object), /did you mean "uniqueKey"/);
  assert.throws(
    () => job("a", { uniqueKey: true } as object),
    /uniqueKey option must be a string .*, got true/,
  );
  assert.throws(
    () => job("a", { ordered: "yes" } as object),
    /ordered option must be true or false/,
  );
});

test("an ordered job waits while the one before it is retried or parked", async () => {
  using jobs = fakeJobs();
  const run = (name: string) => assert.notEqual(name, "bad");
  const step = job("step", { groupKey: "g", ordered: true, maxAttempts: 2, run });
  const [bad, next] = await step.submitMany(["bad", "next"]);
  await step.submit("other", { groupKey: "h" });
  const ran = async () => (await jobs.run()).map(({ args }) => args);
  assert.deepEqual([await ran(), await ran(), await ran()], [["bad", "other"], ["bad"], []]);
  await assert.rejects(async () => next?.result(), /blocked by parked job 0+1 in the same group/);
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
    /after option must be a string .*, got "a,b"/,
  );
});

test("waiting for a job behind a parked member throws, and a lost one cancels the chain", async () => {
  using jobs = fakeJobs();
  const step = job("step", { maxAttempts: 1, run: () => assert.fail() });
  const first = await step.submit(undefined, { batch: "a" });
  await step.submit(undefined, { batch: "b", after: "a" });
  const last = await step.submit(undefined, { after: "b" });
  await assert.rejects(last.result(), /batch b, which is blocked by a parked job/);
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

test("spans and the failure hook agree on what a failure is", async (t) => {
  t.after(() => configure({ hooks: undefined }));
  let attributes: Record<string, unknown> = {};
  const startSpan = (_name: string, options: api.SpanOptions) => {
    attributes = { ...options.attributes };
    const setAttribute = (name: string, value: string) =>
      Object.assign(attributes, { [name]: value });
    return Object.assign(api.trace.wrapSpanContext(api.INVALID_SPAN_CONTEXT), { setAttribute });
  };
  t.mock.method(api.trace, "getTracer", () => ({ startSpan }));
  const failure = t.mock.fn();
  configure({ hooks: [openTelemetry(api), { failure }] });
  class Refused extends TypeError {}
  const cases: [error: unknown, type?: string | undefined, cancelled?: boolean][] = [
    [new Refused(), "Refused"],
    [new Park("no"), "Park"],
    ["text", "_OTHER"],
    [new Snooze()],
    [new Hold("1s")],
    [new Error("wrapped", { cause: new Discard() })],
    [new Error("the request was aborted"), undefined, true],
  ];
  for (const [error, type, cancelled] of cases) {
    using jobs = fakeJobs();
    failure.mock.resetCalls();
    const failing = job("a").handle(async (_, { id }) => {
      if (cancelled) await cancel(id);
      throw error;
    });
    await failing.submit();
    assert.equal(attributes["messaging.operation.name"], "send");
    await jobs.run();
    assert.deepEqual(
      [attributes["messaging.operation.name"], attributes["error.type"], failure.mock.callCount()],
      ["process", type, type ? 1 : 0],
    );
  }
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

// What is particular to TypeScript. The conformance suite has the cases of all libraries.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { buildSync } from "esbuild";
import {
  configure,
  getJob,
  job,
  type Run,
  Snooze,
  StepError,
  sendSignal,
} from "../../src/index.js";
import { fakeJobs } from "../../src/testing.js";

const defineStepsJob = <Result>(run: (run: Run) => Promise<Result>) =>
  job<void, Result>("steps", { run: (_, context) => run(context) });

test("neither `finally` nor an error tracker sees a wait, and no hook sees a collector", async (t) => {
  using jobs = fakeJobs();
  const seen: unknown[] = [];
  t.after(() => configure({ hooks: undefined }));
  configure({
    hooks: [
      {
        submit: ({ kind }, next) => next().finally(() => seen.push(`submit ${kind}`)),
        run: ({ kind }, next) =>
          next().then(
            (result) => (seen.push(`${kind} returns`) && result) as typeof result,
            (error) => Promise.reject(seen.push(error instanceof Snooze && "snooze") && error),
          ),
        failure: (_, error) => seen.push(error),
      },
    ],
  });
  const child = job("child", { run: (n: number) => n + 1 });
  const caller = defineStepsJob(({ step }) =>
    step.call("add", child, 1).finally(() => seen.push("finally")),
  );
  assert.equal(await (await caller.submit()).result(), 2);
  assert.equal(seen.join(), "submit steps,submit child,snooze,child returns,finally,steps returns");
  assert.equal(jobs.all.length, 3);
});

test("hooks get the error of a step as it was thrown", async () => {
  using jobs = fakeJobs();
  jobs.inline = true;
  const error = new RangeError("declined");
  const failing = defineStepsJob(({ step }) => step.run("charge", () => Promise.reject(error)));
  await assert.rejects(failing.submit(), (thrown) => thrown === error);
  assert.match(jobs.all[0]?.attempts[0]?.log ?? "", /^step charge: failed on try 1\nRangeError/);
});

test("run() stops at a wait, and the next call lets the earliest deadline pass", async () => {
  using jobs = fakeJobs();
  const waiter = job("waiter", {
    async run(timeout: string, { step }) {
      const list = await step.run("list", () => [1]);
      list.push(2); // the next run must not see this
      await step.sleep("week", "7d");
      return [list, (await step.wait("go", { timeout })) ?? "timeout"];
    },
  });
  const [late, , signalled] = await waiter.submitMany(["2d", "1d", "1h"]);
  const results = async () => (await jobs.run()).map(({ result }) => result);
  assert.deepEqual(await results(), [null, null, null]);
  await sendSignal(signalled?.id ?? "", "go");
  assert.deepEqual(await results(), [[[1, 2], true]]);
  assert.deepEqual(await results(), [[[1, 2], "timeout"]]);
  const { state, attempts } = await getJob(late?.id ?? "");
  assert.equal(state, "scheduled");
  assert.equal(
    attempts[0]?.log,
    "step list: done\nstep week: done\nstep go: waiting for a signal\n",
  );
});

test("another job may send the signal before the wait times out", async () => {
  using _ = fakeJobs();
  const waiter = await defineStepsJob(({ step }) => step.wait("go", { timeout: "1s" })).submit();
  await job("poller", { run: () => Promise.reject(new Snooze("1s")) }).submit();
  await job("sender", { run: () => sendSignal(waiter.id, "go", 7) }).submit();
  assert.equal(await waiter.result(), 7);
});

test("steps that nobody awaits are finished, and those after the run are not begun", async (t) => {
  using jobs = fakeJobs();
  const warn = t.mock.method(console, "warn", () => {});
  await defineStepsJob(async ({ step }) => {
    void step.run("slow", () => setImmediate(1));
    void setImmediate().then(() => setImmediate().then(() => step.run("late", assert.fail)));
  }).submit();
  const [ran] = await jobs.run();
  while (!warn.mock.callCount()) await setImmediate();
  assert.deepEqual([ran?.state, ran?.steps?.map(({ result }) => result)], ["completed", [1]]);
  assert.match(
    warn.mock.calls[0]?.arguments[0],
    /step late of job \d+ was skipped because the run/,
  );
});

test("work that returns because its signal was aborted is not stored", async () => {
  using jobs = fakeJobs();
  const sent = await defineStepsJob(({ step, signal }) =>
    step.run("loop", async () => {
      await sent.cancel();
      while (!signal.aborted) await setImmediate();
    }),
  ).submit();
  const [ran] = await jobs.run();
  assert.deepEqual([ran?.state, ran?.steps], ["cancelled", undefined]);
});

test("only an ordered caller is kept from calling into its own group", async () => {
  using _ = fakeJobs();
  const child = job("child", { groupKey: (tenant: string) => tenant, ordered: true, run: () => 1 });
  const caller = defineStepsJob(({ step }) => step.call("sync", child, "acme"));
  assert.equal(await (await caller.submit(undefined, { groupKey: "acme" })).result(), 1);
  const unique = await caller.submit(undefined, { uniqueKey: "acme" });
  await assert.rejects(unique.result(), /step sync: the child job child would deadlock/);
});

test("a deadline that has passed ends a sleep or wait at once", async () => {
  using _ = fakeJobs();
  const late = defineStepsJob(async ({ step }) => {
    await step.sleep("sleep", "-5ms");
    return (await step.wait("wait", { timeout: "-1s" })) ?? "timeout";
  });
  assert.equal(await (await late.submit()).result(), "timeout");
});

const resultOf = async <Result>(run: (run: Run) => Promise<Result>) =>
  (await defineStepsJob(run).submit()).result();
const decline = () => Promise.reject(new Error("declined"));

test("a step converts times, instances and submits as JSON.stringify() does", async () => {
  using _ = fakeJobs();
  class Row {
    at = new Date(0);
  }
  class Model {
    toJSON = () => ({ rows: [new Row()] });
  }
  const values = [new Row(), new Model(), Buffer.from("a"), [undefined], await job("a").submit()];
  const stored = await resultOf(({ step }) => step.run("all", () => values));
  assert.deepEqual(stored, JSON.parse(JSON.stringify(values)));
});

test("a value that would lose its content is a placeholder, which only reading fails", async () => {
  using jobs = fakeJobs();
  const circle: unknown[] = [];
  circle.push(circle, circle);
  const broken = Object.defineProperty({}, "a", { enumerable: true, get: () => assert.fail() });
  const values = [new Set([1]), new Response(), new Error(), decline, NaN, 1n, circle, broken];
  await resultOf(async ({ step, log }) => {
    for (const [i, value] of values.entries()) {
      const got = Object(await step.run(`n${i}`, () => value));
      log("%s %o", got, got, { got }, got instanceof StepError);
      const reads = [() => got.id, () => `${got}`, () => [...got], () => ({ ...got })];
      for (const read of [...reads, () => "id" in got, () => JSON.stringify(got)])
        assert.throws(read, { name: "Park", message: new RegExp(`^step n${i}: `) });
      await step.run(`again${i}`, () => got);
    }
  });
  assert.equal(jobs.all[0]?.attempts.length, 1);
});

test("an error with a reserved code is an ordinary error", async () => {
  using _ = fakeJobs();
  for (const code of ["muster.unstored", "muster.trying", "muster.given_up"]) {
    const work = () => Promise.reject({ code });
    const caught = resultOf(({ step }) => step.run("a", work, { attempts: 2 }).catch(() => true));
    assert.equal(await caught, true);
  }
});

test("each run gets the same StepError, after the steps of other branches", async () => {
  using _ = fakeJobs();
  const seen: string[] = [];
  await resultOf(async ({ step }) => {
    await Promise.all([
      step.run("b", decline, { attempts: 1 }),
      step.run("a", () => setImmediate().then(decline), { attempts: 1 }),
      step.run("c", () => setImmediate()).then(() => step.run("d", () => seen.push("d"))),
    ]).catch((error) => seen.push(error.step));
    await step.wait("replay", { timeout: "1s" });
  });
  assert.deepEqual(seen, ["d", "a", "a"]);
});

test("the same step wins a race in each run, even with frozen clocks and timers", async (t) => {
  using _ = fakeJobs();
  t.mock.timers.enable({ apis: ["setTimeout", "Date"] });
  t.mock.method(performance, "now", () => 1000);
  const nested = async <T>(inner: Promise<T>) => (await Promise.all([inner]))[0];
  const winners: string[] = [];
  await resultOf(async ({ step }) => {
    const slow = step.run("slow", () => setImmediate("slow"), { attempts: 2 });
    const quick = step.run("quick", () => "quick", { attempts: 2 });
    winners.push(await Promise.race([slow, nested(nested(quick))]));
    if (winners.length === 1) await slow; // a stored loser does not overlap the wait
    await step.wait("replay", { timeout: "1s" });
  });
  assert.deepEqual(winners, ["quick", "quick"]);
});

test("concurrent steps return even if timers were frozen before the import", () => {
  const contents = `require("node:test").mock.timers.enable({ apis: ["setTimeout"] });
    const { job } = require("./src/index.ts");
    require("./src/testing.ts").fakeJobs();
    const run = (_, { step }) => Promise.all(["a", "b"].map((name) => step.run(name, () => name)));
    job("both", { run }).submit().then((sent) => sent.result()).then(String).then(console.log);`;
  const stdin = { contents, resolveDir: "." };
  const [bundle] = buildSync({ stdin, bundle: true, platform: "node", write: false }).outputFiles;
  const printed = execFileSync(process.execPath, ["--no-warnings"], { input: bundle?.text });
  assert.equal(String(printed), "a,b\n");
});

test("failed steps may be awaited in turn without an unhandled rejection", async () => {
  using _ = fakeJobs();
  await resultOf(async ({ step }) => {
    const started = ["b", "a"].map((name) => step.run(name, decline, { attempts: 1 }));
    for (const one of started) await assert.rejects(one, StepError);
  });
});

test("a child's own options win over those of callAll()", async () => {
  using _ = fakeJobs();
  const child = job("child", { run: (_: number, { meta }) => meta });
  const children = [[child, 1] as const, [child, 1, { meta: "own" }] as const];
  const results = await resultOf(({ step }) => step.callAll("all", children, { meta: "shared" }));
  assert.deepEqual(results, ["shared", "own"]);
});

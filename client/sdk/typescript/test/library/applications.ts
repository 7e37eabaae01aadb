// Failure handlers, schedules, lists and the page: what the conformance suite cannot ask for.
import assert from "node:assert/strict";
import { once } from "node:events";
import http from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { z } from "zod";
import {
  api,
  configure,
  job,
  listJobs,
  listQueues,
  page,
  putSchedule,
  type Run,
  syncSchedules,
  waitFor,
} from "../../src/index.js";
import { state } from "../../src/state.js";
import { fakeJobs } from "../../src/testing.js";
import { work } from "../../src/worker.js";

const ID = "6h09ty3a00000";
const fail = () => Promise.reject(new RangeError("no"));

/** Plays muster web: `reply` gets the number of the request, and returns the body. */
async function startFakeWeb(
  t: TestContext,
  reply: (n: number, out: http.ServerResponse) => unknown,
) {
  const requests: string[] = [];
  const server = http.createServer(async (request, response) => {
    requests.push(`${request.method} ${request.url} ${await text(request)}`.trim());
    const body = reply(requests.length, response);
    response.end(typeof body === "string" ? body : JSON.stringify(body));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  configure({ url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` });
  t.after(() => {
    server.close().closeAllConnections();
    configure({ url: undefined });
  });
  return requests;
}

test("a definition asks for the failure handler that the worker sets", async () => {
  using jobs = fakeJobs();
  const args = z.object({ at: z.coerce.date() });
  const late = job("late", { args, queue: "q", maxAttempts: 1, onFailure: true }).handle(fail);
  assert.throws(() => work([late]), /late has `onFailure: true` but no failure handler/);
  assert.throws(() => job("other").handleFailure(() => {}), /requires `onFailure: true`/);
  late.handleFailure(({ at }, { id, code }, { queue }) => [at.getTime(), id, code, queue]);
  const { id } = await late.submit({ at: new Date(5) });
  const [, handler] = await jobs.run();
  assert.deepEqual(handler?.result, [5, id, "RangeError", "q"]);
});

test("wrong slots are refused before the worker is asked", (t) => {
  const jobs = [job("a", { run() {} })];
  for (const queueSlots of [{ a: 0 }, { a: -1 }, { a: "1" }, { "a b": 1 }, new Map(), 3, null])
    assert.throws(() => work(jobs, { queueSlots: queueSlots as never }), /queueSlots/);
  const warn = t.mock.method(console, "warn", () => {});
  assert.throws(() => work(jobs, { queueSlot: {}, slots: 0 } as never), /slots/);
  assert.match(String(warn.mock.calls[0]?.arguments[0]), /unknown option "queueSlot"/);
});

test("an inline submit runs nested jobs and the failure handler, and throws", async () => {
  using jobs = fakeJobs();
  jobs.inline = true;
  const seen: string[] = [];
  const inner = job("inner", { maxAttempts: 1, run: fail, onFailure: () => seen.push("failed") });
  const outer = job("outer", { run: () => inner.submit() });
  await assert.rejects(outer.submit(), RangeError);
  assert.deepEqual(seen, ["failed"]);
  const again = job("again");
  await assert.rejects(again.handle(() => again.submit()).submit(), /possible infinite loop/);
});

test("a job's own error is not hidden by its failure handler or by discardFailed", async () => {
  using jobs = fakeJobs();
  const onFailure = () => Promise.reject(new TypeError("nor this"));
  const lost = job("lost", { maxAttempts: 1, discardFailed: true, run: fail, onFailure });
  await assert.rejects((await lost.submit()).result(), /is cancelled after failing: no$/);
  jobs.inline = true;
  await assert.rejects(lost.submit(), RangeError);
});

test("a failure handler runs only for a failure that asks for it", async () => {
  using jobs = fakeJobs();
  const broken = job("broken", { maxAttempts: 1, run: fail, onFailure() {} });
  await broken.submit(undefined, { onFailure: "none" });
  assert.equal((await jobs.run()).length, 1);
  for (const meta of [undefined, "text", "null", "{}"]) {
    const sent = await broken.failureJob?.submit(undefined, { meta });
    await assert.rejects(async () => sent?.result(), /parked: no failure details found/);
    assert.equal((await sent?.get())?.failures, 1);
  }
});

test("a schedule is sent with its definition's options, or not at all", async (t) => {
  const requests = await startFakeWeb(t, () => ({}));
  const args = z.object({ n: z.bigint() });
  const sync = job("sync", { args, groupKey: "g", ordered: true, priority: 1, onFailure() {} });
  const entry = { job: sync, every: "1h", groupKey: null, args: { n: 2n ** 60n } };
  const wrong: [object, RegExp][] = [
    [{ uniqueKey: "u" }, /schedule b cannot use the uniqueKey option; set `uniqueKey: null`/],
    [{ groupKey: "" }, /schedule b: the groupKey option must not be empty/],
    [{ args: {} }, /schedule b: args.n/],
    [{ job: "sync" }, /schedule b: the job property must be/],
    [{ every: undefined }, /schedule b must specify exactly one of 'cron' or 'every'/],
    [{ cron: "* * * * *" }, /schedule b must specify exactly one of 'cron' or 'every'/],
    [{ runTimeout: 5 }, /schedule b: the runTimeout option must be .*, got 5/],
    [{ end: new Date(Number.NaN) }, /schedule b.end is an instance of Date with an invalid/],
  ];
  for (const [change, message] of wrong)
    await assert.rejects(syncSchedules("s", { a: entry, b: { ...entry, ...change } }), message);
  for (const set of [undefined, [], new Map([["a", entry]]), Promise.resolve({ a: entry })])
    await assert.rejects(
      syncSchedules("s", set as never, { allowEmpty: true }),
      /expects an object/,
    );
  await putSchedule("a/b", { ...entry, catchUp: "all", start: new Date(1500) });
  assert.deepEqual(requests, [
    'PUT /v1/schedules/a%2Fb {"priority":1,"on_failure":"sync:failed","every":"1h","catch_up":"all",' +
      '"start":"1970-01-01T00:00:01Z","kind":"sync","args":{"n":1152921504606846976}}',
  ]);
});

test("a refused empty set names the library's option", async (t) => {
  await startFakeWeb(t, (_, response) => {
    response.statusCode = 400;
    return { code: "invalid", detail: "if this is intended, set allow_empty" };
  });
  await assert.rejects(syncSchedules("s", {}), { code: "invalid", message: /set allowEmpty$/ });
});

test("a queue's longest wait is that of all brokers", async (t) => {
  await startFakeWeb(t, () =>
    [7.5, null, 2].map((s) => ({ queue: "q", ready: 1, oldest_waiting_s: s })),
  );
  const [queue] = await listQueues();
  assert.deepEqual([queue?.ready, queue?.oldestWaitingS], [3, 7.5]);
});

test("a list goes on after an empty page, and a missing key selects nothing", async (t) => {
  const found = [{ id: ID, attempts: [] }];
  const requests = await startFakeWeb(t, (n) => ({ jobs: n === 2 ? [] : found, next: `n${n}` }));
  for (const filter of [{ uniqueKey: undefined }, { groupKey: "" }, { key: 1 }, { limit: 0 }])
    await assert.rejects(listJobs({ job: job("a"), ...filter } as never), { code: "invalid" });
  assert.equal((await listJobs({ groupKey: 7, limit: 2 })).length, 2);
  assert.deepEqual(requests, [
    "GET /v1/jobs?group_key=7&limit=2",
    "GET /v1/jobs?group_key=7&limit=1&before=n1",
    "GET /v1/jobs?group_key=7&limit=1&before=n2",
  ]);
});

test("api() repeats a PUT but no POST, and reads an export", async (t) => {
  const requests = await startFakeWeb(t, (n, response) => {
    if (n > 2) return n === 3 ? { set: true } : '{"kind":"a"}\n{"kind":"b"}\n';
    response.statusCode = 503;
    return { code: "busy", detail: "busy" };
  });
  for (const path of ["queues/../jobs/retry", "queues/%2E./x", "..?a=b"])
    await assert.rejects(api("POST", path), /the path must not contain '\.\.'/);
  await assert.rejects(api("POST", "jobs/retry?all=true"), { code: "busy" });
  assert.deepEqual(await api("PUT", "/v1/limits", { queue: "q" }), { set: true });
  assert.deepEqual(await api("POST", "jobs/export", {}), [{ kind: "a" }, { kind: "b" }]);
  assert.deepEqual(requests.slice(1, 3), Array(2).fill('PUT /v1/limits {"queue":"q"}'));
});

test("only a handler that waits for a job that stays ready warns, once", async (t) => {
  let [states, now] = [[] as string[], 0];
  t.mock.method(performance, "now", () => now);
  const warn = t.mock.method(console, "warn", () => {});
  await startFakeWeb(t, () => {
    now += 3000;
    return { id: ID, kind: "k", queue: "q", state: states.shift() ?? "completed", attempts: [] };
  });
  async function waitAndCountWarnings(...given: string[]): Promise<number> {
    states = given;
    await waitFor(ID);
    return warn.mock.callCount();
  }
  const ready = (count: number) => Array(count).fill("ready");
  assert.equal(await waitAndCountWarnings(...ready(9)), 0);
  state.runningJob = () => ({}) as Run;
  t.after(() => delete state.runningJob);
  assert.equal(await waitAndCountWarnings(...ready(3), "running", ...ready(3)), 0);
  assert.equal(await waitAndCountWarnings(...ready(9)), 1);
  assert.match(warn.mock.calls[0]?.arguments[0], /job 6h09ty3a00000 \(k\).* queue q .*queueSlots/);
});

test("the page stays below its base, and works behind a proxy", async (t) => {
  const requests = await startFakeWeb(t, (_, response) => {
    response.setHeader("cache-control", "public, max-age=31536000, immutable");
    return {};
  });
  assert.throws(() => page({ base: "/jobs" } as never), /page\(\) requires the base and user/);
  const { GET, POST } = page({ base: "/admin/jobs/", user: async () => "ada" });
  const get = (path: string) => GET(new Request(`http://localhost/admin/jobs${path}`));
  for (const path of ["/../x", "/%2e%2e/x", "x", "/v1/%252e%252e/x", "/v1/queues/..~x/groups"])
    assert.equal((await get(path)).status, 400, path);
  const location = (await get("?a=1")).headers.get("location") ?? "";
  for (const mount of ["http://localhost/admin/jobs", "http://localhost/base-path/admin/jobs"])
    assert.equal(new URL(location, mount).href, `${mount}/home?a=1`);
  assert.match((await get("/page/1/a.js")).headers.get("cache-control") ?? "", /^private, max/);
  const headers = { origin: "https://shop.example", "x-forwarded-host": "shop.example" };
  const url = "http://localhost/admin/jobs/v1/queues/a..b/pause";
  await POST(new Request(url, { method: "POST", headers }));
  await get(`/v1/jobs/${ID}/events?brief=false`);
  assert.deepEqual(requests, [
    "GET /page/1/a.js",
    "POST /v1/queues/a..b/pause",
    `GET /v1/jobs/${ID}/events?brief=true`,
  ]);
  const wrong = page({ base: "/jobs", user: () => true as never });
  await assert.rejects(wrong.GET(new Request("http://localhost/jobs/")), /must return a username/);
});

test("the page tries the next URL, unless the request may have arrived", async (t) => {
  const requests = await startFakeWeb(t, (n, response) => void (n === 2 && response.destroy()));
  const [up, down] = [String(state.config.url), http.createServer()];
  await once(down.listen(0, "127.0.0.1"), "listening");
  configure({ url: [`http://127.0.0.1:${(down.address() as AddressInfo).port}`, up, up] });
  down.close();
  state.failovers = 0;
  const { POST } = page({ base: "/jobs", user: () => "ada" });
  const init = { method: "POST", headers: { "sec-fetch-site": "same-origin" }, body: "{}" };
  const post = async () => (await POST(new Request("http://localhost/jobs/v1/jobs", init))).status;
  assert.deepEqual([await post(), await post()], [200, 502]);
  assert.deepEqual(requests, Array(2).fill("POST /v1/jobs {}"));
});

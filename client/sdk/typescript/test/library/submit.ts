// Bad luck that a real muster web cannot be asked for. The conformance suite uses the real one.
import assert from "node:assert/strict";
import { once } from "node:events";
import http from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { afterEach, describe, type TestContext, test } from "node:test";
import { api } from "../../src/api.js";
import { configure, getJob, job, SubmitError, SubmitManyError, waitFor } from "../../src/node.js";
import { state } from "../../src/state.js";

type Line = { args: unknown; idempotency_key?: string };
type Step = (response: http.ServerResponse, lines: Line[]) => unknown;

const ID = "6h09ty3a00000";
const echo = job<unknown>("echo");
const storedAnswer = (line: Line) => ({ id: String(line.args), duplicate: true, watch_token: "w" });
const refusedAnswer = (code: string) => ({ error: { code, message: code } });
const toNdjson = (answers: object[]) => answers.map((line) => `${JSON.stringify(line)}\n`).join("");
const accept: Step = (response, jobs) => response.end(toNdjson(jobs.map(storedAnswer)));
const hangUp: Step = (response) => response.destroy();
const problem =
  (status: number, code: string): Step =>
  (response) =>
    response.writeHead(status).end(JSON.stringify({ code, detail: code }));

/** A server that answers with one step after the other, and then repeats the last. */
async function startFakeWeb(t: TestContext, ...steps: Step[]) {
  const requests: { path: string | undefined; lines: Line[] }[] = [];
  const server = http.createServer(async (request, response) => {
    const body = await text(request);
    const lines = body ? body.split("\n").map((line) => JSON.parse(line)) : [];
    requests.push({ path: request.url, lines });
    steps[Math.min(requests.length, steps.length) - 1]?.(response, lines);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const close = () => server.close().closeAllConnections();
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  t.after(close);
  configure({ url });
  state.outages = {}; // an earlier server may have had this port
  return { url, requests, close, sizes: () => requests.map(({ lines }) => lines.length) };
}

function advanceClock(t: TestContext, ms: number): void {
  const later = Date.now() + ms;
  t.mock.restoreAll();
  t.mock.method(Date, "now", () => later);
}

/** Whether this call of setTimeout() is the time limit of a request. */
const isRequestTimer = (call: { arguments: unknown[] }) => Number(call.arguments[1]) > 1000;

const nodeTransport = state.transport;
for (const transport of [nodeTransport, undefined]) {
  describe(`with ${transport ? "node:http" : "fetch"}`, () => {
    afterEach(() => configure({ url: undefined, timeout: undefined }));
    const check = (name: string, body: (t: TestContext) => Promise<void>) =>
      test(name, (t) => {
        state.transport = transport;
        return body(t);
      });

    check("submits share a request, but not with those that have their own key", async (t) => {
      const { requests } = await startFakeWeb(t, accept);
      const [a, b, [c]] = await Promise.all([
        echo.submit("a", { maxAttempts: 3, priority: undefined }),
        echo.submit("b"),
        echo.submitMany(["c"], { idempotencyKey: "k" }),
      ]);
      assert.deepEqual([a.id, b.id, a.duplicate, c?.duplicate], ["a", "b", false, true]);
      requests.sort((x, y) => y.lines.length - x.lines.length);
      const paths = [
        "/v1/jobs/bulk?watch_tokens=true&temporary_key=true",
        "/v1/jobs?temporary_key=false",
      ];
      assert.deepEqual(
        requests.map(({ path }) => path),
        paths,
      );
      const keys = requests.flatMap(({ lines }) => lines.map((line) => line.idempotency_key));
      assert.deepEqual([new Set(keys).size, keys[2]], [3, "k/1"]);
      const first = { kind: "echo", max_attempts: 3, args: "a", idempotency_key: keys[0] };
      assert.deepEqual(requests[0]?.lines[0], first);
    });

    check("a retry sends the same lines, and only those without an outcome", async (t) => {
      const partly: Step = (response, [first]) =>
        response.end(
          toNdjson([
            storedAnswer(first as Line),
            refusedAnswer("too_big"),
            refusedAnswer("no_broker"),
          ]),
        );
      const { requests } = await startFakeWeb(t, hangUp, partly, accept);
      const error = await echo.submitMany(["a", "b", "c", "d"]).catch((error) => error);
      assert.ok(error instanceof SubmitManyError);
      const outcomes = error.results.map((result) => ("id" in result ? result.id : result.code));
      assert.deepEqual(outcomes, ["a", "too_big", "c", "d"]);
      assert.match(error.message, /index 1: .* args exceed/);
      assert.deepEqual(requests[1], requests[0]);
      const later = requests.slice(2).map(({ lines }) => lines); // the first asks for a broker
      assert.deepEqual(
        later,
        requests[0]?.lines.slice(2).map((line) => [line]),
      );
    });

    check("one job's error at the end of a cut answer does not hold for the rest", async (t) => {
      const cut: Step = (response) => response.end(toNdjson([refusedAnswer("invalid")]));
      await startFakeWeb(t, cut, accept);
      assert.equal((await echo.submitMany(["a", "b"]))[1]?.id, "b");
    });

    check("the error says whether the job may exist", async (t) => {
      const page =
        (status: number): Step =>
        (response) =>
          response.writeHead(status).end("<html>");
      const cases: [Step[], string, boolean][] = [
        [[], "unreachable", false],
        [[problem(503, "no_broker")], "no_broker", false],
        [[problem(403, "denied")], "denied", false],
        [[page(404)], "bad_answer", false],
        [[problem(504, "timeout"), problem(503, "busy")], "busy", true],
        [[hangUp], "unreachable", true],
        [[page(200)], "bad_answer", true],
        [[page(502)], "bad_answer", true],
      ];
      for (const [steps, code, mayExist] of cases) {
        const server = await startFakeWeb(t, ...steps);
        if (!steps.length) server.close();
        const submitted = echo.submit(1).catch((error) => error);
        do await new Promise(setImmediate);
        while (server.requests.length < steps.length);
        advanceClock(t, 10_000);
        const error = await submitted;
        assert.ok(error instanceof SubmitError);
        assert.deepEqual([error.code, error.mayExist], [code, mayExist], error.message);
        assert.match(error.message, mayExist ? /may have been stored/ : /was not stored/);
      }
    });

    check("after a whole timeout, submits probe once until a broker answers", async (t) => {
      const away = problem(503, "no_broker");
      const late: Step = (response, lines) => {
        advanceClock(t, 10_000);
        away(response, lines);
      };
      const server = await startFakeWeb(t, late, away, accept, away, accept);
      await assert.rejects(echo.submit(1), { code: "no_broker" });
      await assert.rejects(echo.submitMany([1, 2]), /2 of 2 .* was not stored/);
      await echo.submitMany([1, 2, 3]);
      assert.deepEqual(server.sizes(), [1, 1, 1, 2, 1, 1]);
    });

    check("a batch's refusal in a bulk answer is not retried", async (t) => {
      const ended: Step = (response, lines) =>
        response.end(toNdjson(lines.map(() => refusedAnswer("batch_ended"))));
      await startFakeWeb(t, ended, accept);
      await assert.rejects(echo.submitMany([1, 2]), { code: "batch_ended" });
    });

    check("a silent server is given up", async (t) => {
      await startFakeWeb(t, () => {
        const timer = timers.mock.calls.find(isRequestTimer);
        advanceClock(t, 10_000);
        timer?.arguments[0]();
      });
      // With mocked timers, fetch could not clear those of earlier connections, and would throw.
      const timers = t.mock.method(globalThis, "setTimeout");
      await assert.rejects(echo.submit(1), { mayExist: true, message: /request timed out/ });
    });

    check("connections that have silently died cost no submit", async (t) => {
      const known = new Set<unknown>();
      let dead = new Set<unknown>();
      await startFakeWeb(t, (response, lines) => {
        known.add(response.socket);
        if (!dead.has(response.socket)) return accept(response, lines);
        const [giveUp, ms] = timers.mock.calls.findLast(isRequestTimer)?.arguments ?? [];
        advanceClock(t, Number(ms));
        return giveUp?.();
      });
      await echo.submit(1);
      // fetch has a pool of its own, in which the library cannot close the other connections.
      if (transport) await Promise.all([echo.submit(1), echo.submit(1, { idempotencyKey: "k" })]);
      await new Promise(setImmediate);
      dead = new Set(known);
      const timers = t.mock.method(globalThis, "setTimeout");
      assert.equal((await echo.submit(2)).id, "2");
    });

    check("the token is the setting, MUSTER_API_TOKEN or MUSTER_TOKEN", async (t) => {
      const before = process.env;
      t.after(() => {
        process.env = before;
      });
      await startFakeWeb(t, (response) =>
        accept(response, [{ args: response.req.headers.authorization }]),
      );
      for (const [token, MUSTER_API_TOKEN, expected] of [
        ["set", "api", "set"],
        [undefined, "api", "api"],
        [undefined, "", "plain"],
      ]) {
        configure({ token });
        process.env = { MUSTER_API_TOKEN, MUSTER_TOKEN: "plain" };
        assert.equal((await echo.submit(1)).id, `Bearer ${expected}`);
      }
    });

    check("retries end before the key does, even if the machine was suspended", async (t) => {
      assert.throws(() => configure({ timeout: "6m" }), /between 1ms and 5m/);
      const { requests } = await startFakeWeb(t, (response) => {
        advanceClock(t, 11 * 60_000);
        response.destroy();
      });
      await assert.rejects(echo.submit(1), { mayExist: true });
      assert.equal(requests.length, 1);
    });

    check("the next URL takes over, and stays in use", async (t) => {
      const [bad, good] = [
        await startFakeWeb(t, problem(503, "no_broker")),
        await startFakeWeb(t, accept),
      ];
      state.failovers = 0;
      configure({ url: `${bad.url}, ${good.url}/` });
      await echo.submit(1);
      await echo.submit(2);
      assert.deepEqual([bad.sizes(), good.sizes()], [[1], [1, 1]]);
    });

    check("a request has at most 1,000 jobs", async (t) => {
      const server = await startFakeWeb(t, accept);
      await echo.submitMany(new Array(1001).fill(1));
      assert.deepEqual(await echo.submitMany([]), []);
      assert.deepEqual(server.sizes(), [1000, 1]);
    });

    check("requests after the first are filled up to 1 MiB of UTF-8", async (t) => {
      configure({ timeout: "5m" });
      for (const character of ["x", "é", "語", "😀"]) {
        const server = await startFakeWeb(t, accept);
        const text = character.repeat(99_996 / Buffer.byteLength(character));
        await echo.submitMany(new Array(24).fill(text));
        assert.deepEqual(server.sizes(), [3, 10, 10, 1], character);
      }
    });

    check("a request is only as large as the link carries in time", async (t) => {
      configure({ timeout: "5m" });
      const realNow = performance.now.bind(performance);
      let skippedMs = 0;
      t.mock.method(performance, "now", () => realNow() + skippedMs);
      const acceptSlowly: Step = (response, lines) => {
        skippedMs += 25_000 * lines.length;
        accept(response, lines);
      };
      const server = await startFakeWeb(t, acceptSlowly, accept, acceptSlowly);
      await echo.submitMany(new Array(20).fill("x".repeat(100_000)));
      assert.deepEqual(server.sizes(), [3, 3, 10, 3, 1]);
    });

    check("wrong input sends nothing", async (t) => {
      const { requests } = await startFakeWeb(t, accept);
      await assert.rejects(echo.submitMany([1, Number.NaN]), /echo: args\[1\] is NaN/);
      await assert.rejects(
        echo.submit(1, { idempotencyKey: "" }),
        /idempotencyKey option must not be empty/,
      );
      await assert.rejects(getJob("../queues"), /invalid job ID/);
      configure({ url: "localhost:7680" });
      await assert.rejects(echo.submit(1), /expected a URL such as http:/);
      assert.deepEqual(requests, []);
    });

    check("a wait that was interrupted asks for the state at once", async (t) => {
      const ended: Step = (response) => response.end('{"state":"completed","attempts":[]}');
      const { requests } = await startFakeWeb(t, hangUp, ended);
      assert.equal((await waitFor(ID)).state, "completed");
      assert.deepEqual(
        requests.map(({ path }) => path),
        [`/v1/jobs/${ID}?wait=30000ms`, `/v1/jobs/${ID}`],
      );
    });

    check("retries end with the timeout of a wait", async (t) => {
      const late: Step = (response) => {
        advanceClock(t, 2000);
        response.destroy();
      };
      const { requests } = await startFakeWeb(t, late, problem(404, "not_found"));
      await assert.rejects(waitFor(ID, { timeout: "1s" }), { code: "unreachable" });
      assert.equal(requests.length, 1);
    });

    check("a signal ends the wait", async (t) => {
      const controller = new AbortController();
      await startFakeWeb(t, () => controller.abort(new Error("enough")));
      await assert.rejects(waitFor(ID, { signal: controller.signal }), /enough/);
    });
  });
}

test("a connection that was idle for more than 2 s is not used again", async (t) => {
  state.transport = nodeTransport;
  await startFakeWeb(t, (response) => accept(response, [{ args: response.socket?.remotePort }]));
  const ports = [];
  for (const idleMs of [0, 1900, 2100]) {
    advanceClock(t, idleMs);
    ports.push((await echo.submit(1)).id);
  }
  assert.deepEqual([ports[1] === ports[0], ports[2] === ports[1]], [true, false]);
});

test("a closed connection is not used, even if the application has one in the pool", async (t) => {
  state.transport = nodeTransport;
  const answerLast: Step = async (response) => {
    const [own] = await once(http.get(`${url}/readyz`), "response");
    await text(own);
    response.end("{}");
  };
  const { url } = await startFakeWeb(t, answerLast, (response) => response.end("{}"));
  await api("GET", "queues");
  await new Promise(setImmediate);
  advanceClock(t, 2100);
  assert.deepEqual(await api("POST", `jobs/${ID}/retry`), {});
});

test("with sql, args that the broker would refuse throw before the statement", async (t) => {
  const sql = t.mock.fn(async () => [{ key: "k" }]);
  const limit: Step = (response) => response.end('{"max_payload":2000}');
  const { requests } = await startFakeWeb(t, limit, problem(404, "not_found"));
  await echo.submit("x".repeat(1000), { sql });
  assert.equal(requests.length, 0);
  await echo.submit("\n".repeat(1990), { sql }); // longer as JSON
  for (const args of ["é".repeat(1000), { ids: new Array(400).fill(1e6) }])
    await assert.rejects(echo.submitMany([1, args], { sql }), { code: "too_big" });
  assert.deepEqual([requests.map(({ path }) => path), sql.mock.callCount()], [["/v1/info"], 2]);
  advanceClock(t, 11_000);
  await echo.submit("x".repeat(1e6), { sql }); // the limit is unknown
});

test("submits wait for the request that is under way, and then share the next", async (t) => {
  state.transport = nodeTransport;
  const later: Promise<unknown>[] = [];
  const submitTwo: Step = async (response, lines) => {
    for (const args of [2, 3]) {
      later.push(echo.submit(args));
      await new Promise(setImmediate);
    }
    accept(response, lines);
  };
  const server = await startFakeWeb(t, submitTwo, accept);
  t.mock.timers.enable({ apis: ["setTimeout"] });
  await echo.submit(1);
  await Promise.all(later);
  assert.deepEqual(server.sizes(), [1, 2]);
});

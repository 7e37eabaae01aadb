// What is particular to the spool in Node. The conformance suite has all other cases.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { text } from "node:stream/consumers";
import { after, before, describe, type TestContext, test } from "node:test";
import { promisify } from "node:util";
import { buildSync } from "esbuild";

const PRELUDE = `const fs = require("node:fs");
const muster = require("../node.js");
const echo = muster.job("echo");
const always = { spool: "always" };
const print = (value) => fs.writeSync(1, JSON.stringify(value));
muster.configure({ timeout: "5m" });`;

describe("the spool", () => {
  let root: string;
  before(() => {
    root = fs.mkdtempSync(`${tmpdir()}/muster-spool-`);
    const entryPoints = {
      node: "src/node.ts",
      copy: "src/node.ts",
      lock: "src/transport/spool/lock.ts",
    };
    buildSync({ entryPoints, outdir: root, bundle: true, platform: "node" });
  });
  after(() => fs.rmSync(root, { recursive: true }));

  /** Runs a script to its end, beside a server that leaves its first submits unanswered. */
  async function run(t: TestContext, script: string, { unanswered = 0, env = {} } = {}) {
    const stored: unknown[] = [];
    const bodyLengths: number[] = [];
    const server = http.createServer(async (request, response) => {
      const body = await text(request);
      bodyLengths.push(body.length);
      if (!body || unanswered-- > 0) return;
      if (body.includes('"group_key":"away"'))
        return void response.end(
          body.replace(/.+/g, '{"error":{"code":"shard_away","message":""}}'),
        );
      if (body.includes('"queue":"full"'))
        return void response.end('{"error":{"code":"queue_full","message":"full"}}');
      for (const line of body.split("\n")) stored.push(JSON.parse(line).args);
      response.end(body.replace(/.+/g, '{"id":"1"}'));
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    t.after(() => server.close().closeAllConnections());
    const cwd = fs.mkdtempSync(`${root}/app-`);
    const MUSTER_SPOOL = `${cwd}/spool`;
    const MUSTER_URL = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    fs.mkdirSync(MUSTER_SPOOL);
    fs.writeFileSync(`${cwd}/app.js`, `${PRELUDE}\n(async () => { ${script} })();`);
    const options = { cwd, env: { MUSTER_SPOOL, MUSTER_URL, ...env }, timeout: 60_000 };
    const { stdout, stderr } = await promisify(execFile)(process.execPath, ["app.js"], options);
    const files = fs.readdirSync(MUSTER_SPOOL).filter((name) => name.endsWith(".jsonl"));
    return { printed: stdout && JSON.parse(stdout), stored, bodyLengths, files, stderr };
  }

  test("a script delivers its jobs before it ends", async (t) => {
    const { stored, files } = await run(t, "await echo.submit(1, always)");
    assert.deepEqual([stored, files], [[1], []]);
  });

  test("requests stay small, since each has only a second", async (t) => {
    for (const options of ["{}", "always"]) {
      const script = `await echo.submitMany(Array(40).fill("x".repeat(50_000)), ${options})`;
      const { stored, bodyLengths } = await run(t, script);
      assert.ok(stored.length >= 40 && Math.max(...bodyLengths) <= 2 ** 20 / 3, `${bodyLengths}`);
    }
  });

  test("a delivery that hangs keeps the process alive only until the timeout", async (t) => {
    const script = `await echo.submit(1, always);
      setTimeout(() => muster.configure({ timeout: "1ms" }), 200);`;
    const { files } = await run(t, script, { unanswered: Infinity });
    assert.equal(files.length, 1);
  });

  test("a timer that keeps submitting does not prolong the exit", async (t) => {
    const { stderr } = await run(
      t,
      `muster.configure({ timeout: "1s" });
      const submit = () => echo.submit(1, { groupKey: "away" });
      setInterval(submit, 500).unref();
      await submit();`,
    );
    assert.match(stderr, /exiting with \d+ of its jobs/);
  });

  test("nor does such a timer while muster is up", async (t) => {
    const { stored } = await run(
      t,
      `setInterval(() => echo.submit(2, always), 5).unref();
      await echo.submit(1, always);`,
    );
    assert.equal(stored[0], 1);
  });

  test("only process.exit() syncs and lists on the event loop", async (t) => {
    const { printed, files, stderr } = await run(
      t,
      `const calls = [];
      for (const name of ["fsyncSync", "fdatasyncSync", "readdirSync", "opendirSync"]) {
        const call = fs[name];
        fs[name] = (...args) => calls.push(name) && call(...args);
      }
      await echo.submit(1, { groupKey: "g", ordered: true });
      await muster.spoolStatus();
      await echo.submit(2, always);
      calls.push("exit");
      process.on("exit", () => print(calls)).exit();`,
      { unanswered: Infinity },
    );
    assert.deepEqual(printed, ["exit", "fsyncSync", "fsyncSync", "readdirSync"]);
    assert.equal(files.length, 2);
    assert.match(stderr, /exiting with 2 of its jobs.*avoid calling process\.exit/);
  });

  test("unawaited submits keep their order, also through two copies of the package", async (t) => {
    const { stored } = await run(
      t,
      `const copies = [echo, require("../copy.js").job("echo")];
      const { setTimeout: pause } = require("node:timers/promises");
      const all = [];
      for (let i = 0; i < 4; i++) {
        all.push(copies[i % 2].submit(i, { groupKey: "g", ordered: true }));
        await pause(30); // longer than submits are collected for one request
      }
      await Promise.all(all);
      while ((await muster.spoolStatus()).files) await pause(10);`,
      { unanswered: 1 },
    );
    assert.deepEqual(stored, [0, 1, 2, 3]);
  });

  test("unawaited submits keep their order, whatever their `spool` is", async (t) => {
    const { stored } = await run(
      t,
      `performance.now = () => 0;
      const modes = [false, false, false, true, "always", false, true];
      await Promise.all(modes.map((spool, i) => echo.submit(i, { groupKey: "g", ordered: true, spool })));`,
    );
    assert.deepEqual([...new Set(stored)], [0, 1, 2, 3, 4, 5, 6]);
  });

  test("a callback does not overtake unawaited members that cannot spool", async (t) => {
    const { stored } = await run(
      t,
      `performance.now = () => 0;
      echo.submitMany(Array(5000).fill("member"), { batch: "b", spool: false });
      await echo.submit("callback", { after: "b" });`,
    );
    assert.equal(stored.indexOf("callback"), 5000);
  });

  test("a hanging submit that cannot spool does not hold up those that can", async (t) => {
    const { files } = await run(
      t,
      `echo.submit(1, { groupKey: "a", spool: false });
      await echo.submit(2, { groupKey: "b" });
      process.exit();`,
      { unanswered: Infinity },
    );
    assert.equal(files.length, 1);
  });

  test("delivery starts without a submit if .env is loaded after the library", async (t) => {
    const { stored } = await run(
      t,
      `const file = "spool/1000000000000000-00000000-1.jsonl";
      fs.writeFileSync(file, '{"kind":"echo","idempotency_key":"k","args":1}');
      process.env.MUSTER_SPOOL = "spool";
      while (fs.existsSync(file)) await require("node:timers/promises").setTimeout(10);`,
      { env: { MUSTER_SPOOL: "" } },
    );
    assert.deepEqual(stored, [1]);
  });

  test("an outage ends when muster answers, even if a job is held", async (t) => {
    const { printed } = await run(
      t,
      // The outage may end before the submit returns, so the script listens first.
      `const news = new Promise((resolve) => {
        console.warn = (line) => line.includes("the spool at") && resolve(line);
      });
      await echo.submit(1, { queue: "full" });
      setInterval(() => {}, 1000);
      print(await news);
      process.exit();`,
      { unanswered: 1 },
    );
    assert.match(printed, /muster is reachable again/);
  });

  test("a file system that cannot sync a folder still spools", async (t) => {
    const { printed } = await run(
      t,
      `const handle = await fs.promises.open(".");
      Object.getPrototypeOf(handle).sync = () => Promise.reject({ code: "EINVAL" });
      print((await echo.submit(1)).spooled);`,
      { unanswered: 1 },
    );
    assert.equal(printed, true);
  });

  test("an empty spoolDir overrides the variable, and a flag can be Off", async (t) => {
    const { printed } = await run(
      t,
      `muster.configure({ spoolDir: "" });
      print((await echo.submit(1, always)).id);`,
      { env: { MUSTER_FAIL_FAST: "Off" } },
    );
    assert.equal(printed, "1");
  });

  test("one worker of a cluster has the lock, however long the path is", async (t) => {
    const { printed } = await run(
      t,
      `const cluster = require("node:cluster");
      const { once } = require("node:events");
      const dir = "long".repeat(50);
      if (cluster.isWorker) {
        await require("../lock.js").ifUnlocked(dir, () => new Promise(() => process.send(true)));
        return process.send(false);
      }
      fs.mkdirSync(dir);
      const first = cluster.fork();
      const got = [await once(first, "message"), await once(cluster.fork(), "message")];
      first.process.kill("SIGKILL");
      await once(first, "exit");
      got.push(await once(cluster.fork(), "message"));
      print(got.map(([hasLock]) => hasLock));
      process.exit();`,
    );
    assert.deepEqual(printed, [true, false, true]);
  });

  test("a handle can be printed and copied, but has no ID", async (t) => {
    const { printed } = await run(
      t,
      `const sent = await echo.submit(1, { ...always, idempotencyKey: "k" });
      console.error(sent, structuredClone(sent));
      const asks = [async () => sent.id, async () => sent.watchToken, () => sent.cancel()];
      print([{ ...sent }, ...(await Promise.all(asks.map((ask) => ask().catch((e) => e.code))))]);`,
    );
    const copy = { idempotencyKey: "k", duplicate: false, spooled: true };
    assert.deepEqual(printed, [copy, "spooled", "spooled", "spooled"]);
  });

  test("a file with too many lines is refused whole", async (t) => {
    const { printed } = await run(
      t,
      `const name = "1000000000000000-00000000-1.jsonl";
      fs.writeFileSync("spool/" + name, "x\\n".repeat(10_001));
      await echo.submit(1, always);
      while ((await muster.spoolStatus()).files);
      print(fs.readFileSync("spool/refused/" + name + ".txt", "utf8").slice(0, 100));`,
    );
    assert.match(printed, /10,000 lines/);
  });

  test("the entry point for edge runtimes imports nothing of Node's", () => {
    buildSync({ entryPoints: ["src/index.ts"], bundle: true, platform: "browser", write: false });
  });
});

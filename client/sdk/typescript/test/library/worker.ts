import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import type { Duplex, Readable } from "node:stream";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { decode } from "../../src/json.js";

test("a process keeps its jobs apart", { timeout: 60_000 }, async (t) => {
  const file = fileURLToPath(new URL("handlers.ts", import.meta.url));
  const child = spawn(process.execPath, ["--import", "tsx", file], {
    stdio: ["ignore", "ignore", "pipe", "pipe"],
    env: { ...process.env, MUSTER_CHANNEL: "3" },
  });
  t.after(() => child.kill("SIGKILL"));
  const channel = child.stdio[3] as Duplex;
  const lines = createInterface(channel)[Symbol.asyncIterator]();
  const read = async () => decode((await lines.next()).value) as Record<string, string>;
  const start = (token: string, kind: string, args = "{}") =>
    channel.write(`{"id":"1","token":"${token}","kind":"${kind}","args":${args}}\n`);
  const kinds = ["talk", "wait", "forget", "leave", "flood", "late", "muster.collect"];
  const { start_marks, ...hello } = await read();
  assert.deepEqual(Object.keys(start_marks ?? {}), ["fd", "key"]);
  assert.deepEqual(hello, { hello: 1, slots: 10, kinds, queues: ["q", "default"] });

  start("late", "late");
  assert.deepEqual(await read(), { token: "late", ok: null });
  const [complaint] = await once(child.stderr as Readable, "data");
  assert.match(String(complaint), /unhandled rejection after job 1 \(late\) had ended/);

  start("a", "talk", '"a"');
  start("b", "talk", "9007199254740993");
  for (const kind of ["forget", "leave", "flood"]) start(kind, kind);
  const drain = (token: string) => channel.write(`{"stop":"drain","token":"${token}"}\n`);
  drain("leave");
  for (const reason of ["drain", "timeout"]) start(reason, "wait");
  for (const token of ["drain", "timeout", "late"])
    channel.write(`{"stop":"${token}","token":"${token}"}\n`);
  const answers: Record<string, unknown> = {};
  const logs: Record<string, string> = {};
  while (Object.keys(answers).length < 7) {
    const { token = "", log, ...answer } = await read();
    if (log) logs[token] = (logs[token] ?? "") + log;
    else if (answer.checkpoint) drain(token);
    else answers[token] = answer;
  }
  assert.deepEqual(answers, {
    a: { ok: "a" },
    b: { ok: 9007199254740993n },
    forget: { error: { code: "Error", message: "forgotten" } },
    leave: { release: true },
    flood: { release: true },
    drain: { release: true },
    timeout: { error: { code: "timeout", message: "the job has reached its time limit" } },
  });
  assert.ok(logs.flood?.endsWith("x 5000\n"));
  assert.equal(logs.a, "a\na again\n");
  assert.match(logs.forget ?? "", /is an await missing\?\nError: forgotten\n.*handlers\.ts/);

  channel.end();
  assert.deepEqual(await once(child, "exit"), [0, null]);
});

// The application of test_typescript.py. SETUP names a file that it imports first.
import { AsyncLocalStorage } from "node:async_hooks";
import { fork } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { setTimeout as sleep } from "node:timers/promises";
import { Worker } from "node:worker_threads";
import { job } from "muster-jobs";
import { work } from "muster-jobs/worker";
import { z } from "zod";

const { setTag } = process.env.SETUP ? await import(process.env.SETUP) : {};
const twin = createRequire(import.meta.url)("muster-jobs");
const tenant = new AsyncLocalStorage();
const wrapped = [];

function wrapConsole(name) {
  const previous = console.warn;
  console.warn = (...values) => {
    wrapped.push(`${name}: ${values}`);
    previous(...values);
  };
}

function errorWithSecret(message) {
  const headers = { authorization: process.env.API_KEY };
  // Sentry drops an event that has the cause and the stack of the one before.
  const cause = Object.assign(new RangeError(`the cause of ${message}`), headers);
  return Object.assign(new TypeError(message, { cause }), headers);
}

const handlers = {
  async throw({ message, tag }) {
    await sleep(1);
    if (tag) setTag(tag, "set");
    throw errorWithSecret(message);
  },
  async rethrow({ message }) {
    const error = errorWithSecret(message);
    console.error(error);
    throw error;
  },
  async forget({ message }, { signal }) {
    void Promise.reject(errorWithSecret(message));
    await once(signal, "abort");
  },
  crash: ({ message }) =>
    new Promise(() =>
      setTimeout(() => {
        throw errorWithSecret(message);
      }),
    ),
  verdict({ name, text }, { checkpoint, saveCheckpoint }) {
    if (checkpoint) return;
    saveCheckpoint(true);
    throw new twin[name](text);
  },
  async hold({ file, result }, { progress, signal }) {
    progress({ percent: 50 });
    while (!existsSync(file)) await sleep(20, null, { signal });
    return { date: new Date(), large: "x".repeat(100_000), cut: "x".repeat(300_000) }[result] ?? 1;
  },
  async steps(args, { step }) {
    await step.sleep("nap", "100ms");
    await step.run("fail", () => handlers.throw(args));
  },
  resumable(args, run) {
    run.saveCheckpoint(true);
    return handlers.hold(args, run);
  },
  flaky(n, { attempt, signal }) {
    setTag("n", n);
    console.log(n, signal.aborted);
    if (n % 200 === 0 && attempt === 1) throw new Error(`job ${n}`);
  },
  heap() {
    globalThis.gc();
    return process.memoryUsage().heapUsed;
  },
  warn() {
    console.warn("a line");
    console.group("a group");
    console.groupEnd();
    return wrapped;
  },
  tenant({ name }, { signal, progress }) {
    if (!name) return tenant.getStore();
    tenant.enterWith(name);
    signal.addEventListener("abort", () => tenant.enterWith(name));
    progress({ percent: 0 });
    return once(signal, "abort");
  },
  async children() {
    const code = 'console.log("x".repeat(100_000))';
    await once(new Worker(code, { eval: true }), "exit");
    const child = fork("-e", [`${code}; process.send(0); setInterval(() => {}, 1000)`]);
    await once(child, "message");
    child.kill();
    return (await once(child, "exit"))[1];
  },
};
const language = z.enum(process.env.LANGUAGES?.split(",") ?? ["en"]);
const args = z.strictObject({ language, ...(process.env.LANGUAGES && { cc: z.any().optional() }) });

wrapConsole("before");
work([
  ...Object.entries(handlers).map(([kind, run]) => job(kind, { run })),
  job("mail", { args, run: () => {} }),
]);
wrapConsole("after");

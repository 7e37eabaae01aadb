// The program through which the conformance suite drives the TypeScript library: see ../README.md.
import { appendFileSync, existsSync, readFileSync, writeSync } from "node:fs";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import {
  api,
  batchResults,
  cancel,
  configure,
  Discard,
  deleteSchedule,
  getBatch,
  getJob,
  Hold,
  job,
  listJobs,
  listQueues,
  Park,
  page,
  putSchedule,
  Snooze,
  StepError,
  SubmitManyError,
  sendSignal,
  spoolStatus,
  syncSchedules,
  waitFor,
} from "muster-jobs";
import { fakeJobs } from "muster-jobs/testing";
import { work } from "muster-jobs/worker";

async function awaitFile(file, signal) {
  while (!existsSync(file)) await sleep(20, null, { signal });
}

const [role, value, settings = "{}"] = process.argv.slice(2);
const met = [];
const returnedByRun = new WeakMap();

function stepErrorAsJson(value) {
  if (!(value instanceof StepError)) return value;
  const { step, code, message, child } = value;
  return { step, code, message, child };
}

/** Performs an action of the kind `steps`. */
async function performAction(action, file, run) {
  const { step, id } = run;
  const { name, kind, args, options = {} } = action;
  const inner = (next) => performAction(next, file, run);
  const note = (line) => appendFileSync(file, `${line}\n`);
  const returned = () => returnedByRun.get(run) ?? [];
  const actions = {
    returned,
    async run() {
      const work = ({ key }) => note(`begin ${key}`) ?? inner(action.work);
      const value = await step.run(name, work, { attempts: action.attempts });
      returnedByRun.set(run, [...returned(), name]);
      note(`end ${id}/${name}`);
      return value;
    },
    sleep: () => step.sleep(name, "until_ms" in action ? new Date(action.until_ms) : action.time),
    wait: () => step.wait(name, { timeout: action.timeout, signal: action.signal }),
    wait_any: () => step.waitAny(name, action.signals, { timeout: action.timeout }),
    call: () => step.call(name, job(kind), args, camelCaseKeys(options)).then(stepErrorAsJson),
    call_many: async () =>
      (await step.callMany(name, job(kind), args, camelCaseKeys(options))).map(stepErrorAsJson),
    async call_all() {
      const children = action.jobs.map((child) => [job(child.kind), child.args]);
      return (await step.callAll(name, children, camelCaseKeys(options))).map(stepErrorAsJson);
    },
    all: () => handlers.steps({ script: action.actions, file }, run),
    together: () => Promise.all(action.actions.map(inner)),
    try: () =>
      inner(action.action).catch(async (error) => {
        note("caught");
        if (action.then) await inner(action.then);
        if (action.park) throw error.toPark();
        return error instanceof StepError ? stepErrorAsJson(error) : "other";
      }),
    async note() {
      const seen = await inner(action.action);
      note(`saw ${action.label} ${JSON.stringify(seen)}`);
      return seen;
    },
    first() {
      const own = action.label ? `first ${action.label}` : "first";
      note(own);
      const lines = readFileSync(file, "utf8").split("\n");
      const count = lines.filter((line) => line === own).length;
      return inner(count <= action.times ? action.then : action.else);
    },
    value: () => action.value,
    date: () => ({ at: new Date("2026-01-02T03:04:05Z") }),
    not_json: () => ({ at: new Map() }),
    read: async () => (await inner(action.action)).at,
    truthy: async () => Boolean(await inner(action.action)),
    pause: () => sleep(action.ms),
    throw: () => handlers.fail({ times: Infinity }, run),
    park: handlers.park,
    crash: handlers.crash,
    hold: () => handlers.hold(action, run),
  };
  return (await actions[action.do]()) ?? null;
}

const handlers = {
  echo: (args) => args,
  describe(_args, run) {
    const names = "id kind queue batch attempt meta traceparent schedule checkpoint".split(" ");
    const known = names.map((name) => [name, run[name] ?? null]);
    const after = run.after.length ? run.after : null;
    return { ...Object.fromEntries(known), after, group_key: run.groupKey ?? null };
  },
  log({ text }, { log }) {
    log(text);
    if (role === "work") writeSync(1, "noise\n");
  },
  fail({ times }, { attempt }) {
    if (attempt <= times) throw new Error("failed on purpose");
    return attempt;
  },
  fail_with_cause({ secret }) {
    const cause = Object.assign(new Error("the cause"), { secret });
    throw Object.assign(new Error("failed on purpose", { cause }), { secret });
  },
  async unstorable(args, run) {
    if (args.file) await handlers.hold(args, run);
    return { at: new Date() };
  },
  park() {
    throw new Park("parked on purpose");
  },
  discard() {
    throw new Discard();
  },
  snooze({ delay }, { checkpoint, saveCheckpoint }) {
    if (checkpoint) return "awake";
    saveCheckpoint(true);
    throw new Snooze(delay);
  },
  throttled({ delay, scope }, { checkpoint, saveCheckpoint }) {
    if (checkpoint) return "let through";
    saveCheckpoint(true);
    throw new Hold(delay, { scope });
  },
  sleep: (args, { signal }) => sleep(args.ms, args, { signal }),
  hold({ file }, { progress, signal }) {
    progress({ done: 0, total: 1 });
    return awaitFile(file, signal);
  },
  meet: ({ count }) =>
    new Promise((resolve) => {
      if (met.push(resolve) === count) for (const leave of met.splice(0)) leave();
    }),
  async checkpoint({ steps, file }, { checkpoint = 0, saveCheckpoint, progress, signal }) {
    for (let done = checkpoint + 1; done <= steps; done++) {
      saveCheckpoint(done);
      progress({ done, total: steps });
      if (file) await awaitFile(file, signal);
    }
    return checkpoint;
  },
  submit: async ({ kind, args }, { id }) =>
    (await job(kind).submit(args, { idempotencyKey: id })).id,
  block({ ms }) {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
  },
  ignore_stop: () => new Promise(() => {}),
  crash: () => process.kill(process.pid, "SIGPROF"),
  async steps({ script, file }, run) {
    const values = [];
    for (const action of script) values.push(await performAction(action, file, run));
    return values;
  },
};
const jobs = Object.entries(handlers).map(([kind, run]) => job(kind, { run }));
jobs.push(
  job("guarded", {
    run({ how }, run) {
      if (how !== "error") return handlers[how]({ ms: 60_000 }, run);
      throw new Error(`${run.lastAttempt ? "last " : ""}attempt ${run.attempt}`);
    },
    onFailure: (args, failure) => (args.handler === "park" ? handlers.park() : { args, failure }),
  }),
  job("report", { queue: "reports", priority: 2, maxAttempts: 3, run: handlers.echo }),
  job("remind", {
    queue: "reports",
    uniqueKey: ({ order }) => order,
    uniqueUntil: "ended",
    run() {},
  }),
  job("invoice", {
    queue: "reports",
    groupKey: ({ tenant }) => tenant,
    ordered: true,
    skipParked: true,
    run() {},
  }),
);
const fake = role === "fake" ? fakeJobs(jobs) : undefined;

function camelCaseKeys(options) {
  const rename = (key) => key.replace(/_(.)/g, (_, next) => next.toUpperCase());
  return Object.fromEntries(Object.entries(options).map(([key, value]) => [rename(key), value]));
}

function snakeCaseKeys(entry) {
  const rename = (key) => key.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
  return Object.fromEntries(Object.entries(entry).map(([key, value]) => [rename(key), value]));
}

function mapValues(object, change) {
  return Object.fromEntries(Object.entries(object).map(([key, value]) => [key, change(value)]));
}

/** Returns a schedule entry or a filter with the job's definition in place of its kind. */
const withJobDefinition = (options) => ({
  ...camelCaseKeys(options),
  job: jobs.find(({ kind }) => kind === options.job),
});

function makeScriptedHook(file, number, name, action) {
  return async () => {
    await sleep(1); // If the library does not await the hook, the line comes too late.
    appendFileSync(file, `${name} ${number}\n`);
    if (action === "throw") throw new Error("failed on purpose");
    if (action === "hang") await new Promise(() => {});
  };
}

function outcomeAsJson(outcome) {
  if (outcome.spooled) return { spooled: true, idempotency_key: outcome.idempotencyKey };
  const { id, duplicate, watchToken, code, message, mayExist } = outcome;
  if (outcome instanceof Error) return { thrown: { code, message, may_exist: mayExist } };
  return { id, duplicate, watch_token: watchToken };
}

const commands = {
  submit: ({ kind, args, options }) =>
    job(kind).submit(args, camelCaseKeys(options)).then(outcomeAsJson),
  async submit_many({ kind, args, options }) {
    try {
      return (await job(kind).submitMany(args, camelCaseKeys(options))).map(outcomeAsJson);
    } catch (error) {
      if (error instanceof SubmitManyError) return error.results.map(outcomeAsJson);
      throw error;
    }
  },
  submit_mixed: ({ kind, args }) =>
    Promise.all(
      args.map(([one, options]) =>
        job(kind).submit(one, camelCaseKeys(options)).then(outcomeAsJson, outcomeAsJson),
      ),
    ),
  async result({ kind, args, options }) {
    const sent = await job(kind).submit(args, camelCaseKeys(options));
    return { result: await sent.result() };
  },
  get: ({ id }) => getJob(id),
  wait: ({ id }) => waitFor(id),
  cancel: ({ id }) => cancel(id),
  signal: ({ id, name, value }) => sendSignal(id, name, value),
  async batch({ name }) {
    const results = [];
    for await (const { result } of batchResults(name)) results.push(result);
    return { ...(await getBatch(name)), results };
  },
  put_schedule: ({ name, entry }) => putSchedule(name, withJobDefinition(entry)).then(() => null),
  sync_schedules: ({ name, entries, options }) =>
    syncSchedules(name, mapValues(entries, withJobDefinition), camelCaseKeys(options)),
  delete_schedule: ({ name }) => deleteSchedule(name),
  list_jobs: ({ options }) => listJobs(withJobDefinition(options)),
  list_queues: () => listQueues(),
  api: ({ method, path, body, options }) => api(method, path, body, options),
  async page({ method, path, headers, body, user }) {
    const routes = page({ base: "/admin/jobs", user: () => user, token: "page-secret" });
    const url = `http://shop.example/admin/jobs${path}`;
    const reply = await routes[method](new Request(url, { method, headers, body }));
    const { status } = reply;
    return { status, headers: Object.fromEntries(reply.headers), body: await reply.text() };
  },
  configure: ({ options }) => configure(camelCaseKeys(options)) ?? null,
  spool_status: () => spoolStatus().then(snakeCaseKeys),
  skip_time({ seconds }) {
    const before = performance.now.bind(performance);
    performance.now = () => before() + seconds * 1000;
    return null;
  },
  schedules: () => mapValues(fake.schedules, snakeCaseKeys),
  inline: () => (fake.inline = true),
  clear: () => fake.clear() ?? null,
};

async function answerCommand(line) {
  const command = JSON.parse(line);
  let answer: unknown;
  try {
    answer = await commands[command.do](command);
  } catch (error) {
    answer = outcomeAsJson(error);
  }
  process.stdout.write(`${JSON.stringify({ n: command.n, answer })}\n`);
}

if (role === "work") {
  process.on("SIGTERM", () => process.exit());
  const { queue_slots: queueSlots, hooks = [], file, timeout } = JSON.parse(settings);
  configure({
    timeout,
    hooks: hooks.map(({ start, stop }, i) => ({
      start: makeScriptedHook(file, i + 1, "start", start),
      stop: makeScriptedHook(file, i + 1, "stop", stop),
    })),
  });
  work(jobs, { slots: Number(value), queueSlots });
} else {
  if (!fake) configure({ timeout: value });
  const input = createInterface({ input: process.stdin }).on("line", answerCommand);
  // process.exit() would leave the spool no time for its last delivery.
  if (!process.env.MUSTER_SPOOL) input.on("close", process.exit);
}

// Both sides of `./run bench --language node`, for muster's library and for BullMQ:
// node node_jobs.mjs submit|work|deliver SETTINGS, the JSON that on_library.py writes.
import { once } from "node:events";
import { readSync, writeFileSync } from "node:fs";
import { get } from "node:http";
import { createRequire } from "node:module";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

const role = process.argv[2];
const settings = JSON.parse(process.argv[3]);
const { jobs, warmUp, callers, batch, slots, sleepMs, groups, pauseMs, spool } = settings;
const data = settings.order ?? "x".repeat(settings.payload - '{"n":100000,"data":""}'.length);

async function makeMusterDriver() {
    const { configure, job } = await import(`${settings.library}/node.js`);
    const empty = job("empty", {
        ...(groups && { groupKey: ({ n }) => `tenant-${n % groups}` }),
        ...(spool && { spool: "always" }),
    });
    return {
        configure,
        submit: (args) => empty.submit(args),
        submitMany: (all) => empty.submitMany(all),
        async isDone(count) {
            const [response] = await once(get(`${process.env.MUSTER_URL}/v1/queues`), "response");
            return (await json(response)).some((queue) => queue.completed >= count);
        },
        async work(handler) {
            const { work } = await import(`${settings.library}/worker.js`);
            work([empty.handle(handler)], { slots });
        },
    };
}

// Unlike muster, it keeps nothing of finished jobs and nearly no events, which makes it faster.
async function makeBullmqDriver() {
    if (settings.system === "muster") await import(`${settings.library}/../cjs/bullmq/index.js`);
    const { Queue, Worker } = createRequire(`${settings.modules}/`)("bullmq");
    // Pipelining would only delay a caller that pauses.
    const connection = { host: "127.0.0.1", port: settings.redis, enableAutoPipelining: !pauseMs };
    const options = {
        defaultJobOptions: { removeOnComplete: true },
        streams: { events: { maxLen: 10 } },
    };
    const queue = role === "submit" && new Queue("default", { connection, ...options });
    return {
        submit: (args) => queue.add("empty", args),
        submitMany: (all) => queue.addBulk(all.map((data) => ({ name: "empty", data }))),
        isDone: async () => (await queue.getJobCountByTypes("waiting", "active")) === 0,
        async work(handler) {
            const run = (job) => handler(job.data);
            await new Worker("default", run, { connection, concurrency: slots }).waitUntilReady();
            process.on("SIGTERM", () => process.exit());
        },
    };
}

/** Submits the jobs `from` up to `to`, and returns when the server has stored all their ends. */
async function submitAndWait(system, from, to) {
    let next = from;
    const args = () => ({ n: next++, data });
    async function submitRemaining() {
        while (next < to) {
            if (batch === 1) await system.submit(args());
            else await system.submitMany(Array.from({ length: Math.min(batch, to - next) }, args));
        }
    }
    await Promise.all(Array.from({ length: callers }, submitRemaining));
    await waitUntilDone(system, to);
}

async function waitUntilDone(system, count) {
    while (!(await system.isDone(count))) await sleep(10);
}

/** Waits until on_library.py has read the processor times. */
function printAndAwaitReply(line) {
    console.log(line);
    readSync(0, Buffer.alloc(1));
}

async function timeJobsToCompletion(system) {
    const began = performance.now();
    await submitAndWait(system, warmUp, warmUp + jobs);
    return { jobs, seconds: (performance.now() - began) / 1000 };
}

async function timeSubmitsAfterPauses(system) {
    const blocked = [];
    for (let n = warmUp; n < warmUp + jobs; n++) {
        await sleep(-Math.log(1 - Math.random()) * pauseMs);
        const began = performance.now();
        await system.submit({ n, data });
        blocked.push(Math.round((performance.now() - began) * 1000));
    }
    return { blocked_us: blocked };
}

async function warmUpAndMeasure(system) {
    await submitAndWait(system, 0, warmUp);
    printAndAwaitReply("warm");
    const measure = pauseMs ? timeSubmitsAfterPauses : timeJobsToCompletion;
    printAndAwaitReply(JSON.stringify(await measure(system)));
    await waitUntilDone(system, warmUp + jobs);
    process.exit();
}

function deliverSpool(system) {
    system.configure({ spoolMaxFiles: jobs });
    setInterval(() => {}, 60_000); // the delivery alone keeps no process alive
}

async function workAndSaveTally(system) {
    const runs = new Uint8Array(warmUp + jobs);
    let running = 0;
    let atOnce = 0;
    process.on("exit", () => {
        const wrong = runs.filter((count) => count !== 1).length;
        writeFileSync("tally.json", JSON.stringify({ wrong, at_once: atOnce }));
    });
    await system.work(async ({ n }) => {
        runs[n]++;
        atOnce = Math.max(atOnce, ++running);
        if (sleepMs) await sleep(sleepMs);
        running--;
    });
    console.log("working");
}

const usesBullmq = settings.system === "bullmq" || settings.unchanged;
const makeDriver = usesBullmq ? makeBullmqDriver : makeMusterDriver;
const roles = { submit: warmUpAndMeasure, work: workAndSaveTally, deliver: deliverSpool };
await roles[role](await makeDriver());

// Queues in PostgreSQL from npm, with the batching that serves each best:
// node pg_queues.mjs NAME CONNECTION JOBS FOLDER_OF_NODE_MODULES
// Prints {"jobs": N, "seconds": S}: from the first submit to the last completion.
import { createRequire } from "node:module";

const [name, connectionString, count, modules] = process.argv.slice(2);
const load = createRequire(`${modules}/`);
const jobs = Number(count);
const BATCH = 1000;

/** @param {(done: () => void) => Promise<(first: number, last: number) => Promise<unknown>>} start */
async function timeJobsAndExit(start) {
    let left = jobs;
    let finish = () => {};
    const finished = new Promise((resolve) => { finish = () => resolve(undefined); });
    const submit = await start(() => { if (--left === 0) finish(); });
    const began = performance.now();
    for (let first = 0; first < jobs; first += BATCH) {
        await submit(first, Math.min(first + BATCH, jobs));
    }
    await finished;
    console.log(JSON.stringify({ jobs, seconds: (performance.now() - began) / 1000 }));
    process.exit(0);
}

/** @param {number} first @param {number} last */
const range = (first, last) => Array.from({ length: last - first }, (_, i) => first + i);
const text = "x".repeat(90);

/** @type {Record<string, () => Promise<void>>} */
const queues = {
    "graphile-worker": () => timeJobsAndExit(async (done) => {
        const { run, makeWorkerUtils } = load("graphile-worker");
        const utils = await makeWorkerUtils({ connectionString });
        await utils.migrate();
        await run({
            connectionString, concurrency: 24, noHandleSignals: true,
            preset: { worker: { localQueue: { size: 500 }, completeJobBatchDelay: 0, failJobBatchDelay: 0 } },
            taskList: { work: done },
        });
        return (first, last) => utils.addJobs(range(first, last).map((index) => (
            { identifier: "work", payload: { index, text } })));
    }),
    "pg-boss": () => timeJobsAndExit(async (done) => {
        const found = load("pg-boss");
        const PgBoss = found.PgBoss ?? found.default ?? found;
        const boss = new PgBoss({ connectionString });
        await boss.start();
        await boss.createQueue("work");
        /** @param {unknown[]} batch */
        const handle = async (batch) => { batch.forEach(done); };
        for (let i = 0; i < 4; i++) {
            await boss.work("work", { batchSize: BATCH, pollingIntervalSeconds: 0.5 }, handle);
        }
        const { version } = load("pg-boss/package.json");
        return (first, last) => {
            const batch = range(first, last).map((index) => (
                { name: "work", data: { index, text } }));
            return parseInt(version) < 11 ? boss.insert(batch) : boss.insert("work", batch);
        };
    }),
};
await queues[name]();

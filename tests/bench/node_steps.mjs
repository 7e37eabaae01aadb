// The worker of `./run bench --steps` in Node: node node_steps.mjs work SETTINGS. Its jobs time
// themselves, in seconds; see steps.py.
const { library } = JSON.parse(process.argv[3]);
const { job } = await import(`${library}/node.js`);
const { work } = await import(`${library}/worker.js`);

const now = () => (performance.timeOrigin + performance.now()) / 1000;
const idle = job("idle", { queue: "idle" });
let firstRun = null;

async function timeEach(count, action) {
    const times = [];
    for (let n = 0; n < count; n++) {
        const began = now();
        await action(n);
        times.push(now() - began);
    }
    return times;
}

const submits = job("submits", { run: ({ count }) => timeEach(count, (n) => idle.submit({ n })) });

const steps = job("steps", {
    async run({ count }, { step }) {
        const began = now();
        const times = await timeEach(count, (n) => step.run(`step-${n}`, () => ({ n })));
        firstRun ??= times;
        await step.wait("go");
        const result = { steps: firstRun, replay: now() - began, woke_at: now() };
        firstRun = null;
        return result;
    },
});

work([submits, steps]);
console.log("working");

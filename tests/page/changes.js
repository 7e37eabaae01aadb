// Tests which kinds the Kinds page flags, with simulated traffic: node changes.js [SEEDS]
import assert from "node:assert/strict";
import { compareRuns, findRestarts, lastRestart } from "../../client/web/page/changes.js";

const [SECOND, MINUTE, HOUR] = [1000, 60_000, 3_600_000];
const STEP = 10 * SECOND;
const SEEDS = Number(process.argv[2] ?? 1);

let state = 0;
function random() {
    state = state + 0x6d2b79f5 | 0;
    let bits = Math.imul(state ^ state >>> 15, state | 1);
    bits ^= bits + Math.imul(bits ^ bits >>> 7, bits | 61);
    return ((bits ^ bits >>> 14) >>> 0) / 2 ** 32 || 0.5;
}
const normal = () => Math.sqrt(-2 * Math.log(random())) * Math.cos(2 * Math.PI * random());

const RUN_TIMES = {
    even: () => 200 * Math.exp(0.2 * normal()),
    spread: () => 200 * Math.exp(normal()),
    "widely spread": () => 200 * Math.exp(2 * normal()),
    "heavy tail": () => 50 / random() ** 1.5,
    "cached or not": () => (random() < 0.5 ? 10 : 1000) * Math.exp(0.3 * normal()),
};

/** Returns a sample for each step, as the broker would report it. For a time, `perSecondAt` gives
 * the rate of runs, and `runAt` the outcome of one. */
function simulate(perSecondAt, length, runAt) {
    const samples = [];
    let runs = [];
    let next = 0;
    for (let begin = 0; begin < length; begin += STEP) {
        const sample = { runs: 0, failed: 0 };
        for (; next < begin; next -= Math.log(random()) * SECOND / perSecondAt(next)) {
            const { ms, fails } = runAt(next);
            runs.push({ time: next, ms });
            sample.runs++;
            sample.failed += Number(fails);
        }
        const from = (Math.floor(begin / (30 * SECOND)) - 2) * 30 * SECOND;
        runs = runs.filter(run => run.time >= from);
        const sorted = Float64Array.from(runs, run => run.ms).sort();
        const quantile = share => sorted[Math.ceil(sorted.length * share) - 1] ?? null;
        samples.push({ ...sample, begin, end: begin + STEP,
            p50: quantile(0.5), p95: quantile(0.95) });
    }
    return samples;
}

/** Merges steps as muster web's history does. */
function fold(steps, size) {
    return Array.from({ length: Math.ceil(steps.length / size) }, (_, i) => {
        const part = steps.slice(i * size, (i + 1) * size);
        const sum = key => part.reduce((all, step) => all + step[key], 0);
        const sorted = key =>
            part.map(step => step[key]).filter(ms => ms !== null).sort((a, b) => a - b);
        const medians = sorted("p50");
        return { begin: part[0].begin, end: part.at(-1).end, runs: sum("runs"),
            failed: sum("failed"), p50: medians[medians.length >> 1] ?? null,
            p95: sorted("p95").at(-1) ?? null };
    });
}

/** Returns a function that compares as the page would at a time. */
function judgeOf(samples) {
    const [fine, coarse] = [fold(samples, 3), fold(fold(samples, 60), 3)];
    return (now, restartAt) => {
        const hour = fine.filter(step => step.begin >= now - HOUR && step.end <= now);
        const older = coarse.filter(step => step.end <= hour[0].begin);
        const restart = restartAt ? { begin: restartAt, end: restartAt + SECOND } : undefined;
        return compareRuns([...older, ...hour], restart, now);
    };
}

function testSteadyTrafficFlagsNothing(seed) {
    const flagged = [];
    for (const [name, runTime] of Object.entries(RUN_TIMES))
        for (const [perSecond, failing] of [[0.01, 0], [0.05, 0.2], [0.2, 0.01], [1, 0.03]]) {
            const judge = judgeOf(simulate(() => perSecond, 25 * HOUR,
                () => ({ ms: runTime(), fails: random() < failing })));
            for (let now = 5 * MINUTE; now < 25 * HOUR; now += 5 * MINUTE) {
                const lastDeploy = now - now % (2 * HOUR) + 3 * MINUTE;
                for (const result of [judge(now), judge(now, lastDeploy)])
                    if (result.isSlower || result.failsMore)
                        flagged.push(`seed ${seed}: ${name}, ${perSecond}/s, at ${now / MINUTE} ` +
                            `minutes ${result.isSlower ? "slower" : "fails more"}`);
            }
        }
    assert.deepEqual(flagged, []);
}

/** Returns the verdict `after` a change at the time `at`. */
function judgeChange({ perSecond, runTime, at, after, restarts = true, times = 1, failing = 0 }) {
    const samples = simulate(() => perSecond, at + after, time =>
        ({ ms: runTime() * (time > at ? times : 1), fails: time > at && random() < failing }));
    return judgeOf(samples)(at + after, restarts ? at : undefined);
}

function testChangesAreFlagged() {
    const { even, spread } = RUN_TIMES;
    const slower = [
        { perSecond: 3, runTime: even, at: MINUTE, after: 80 * SECOND },
        { perSecond: 3, runTime: spread, at: HOUR, after: 2 * MINUTE },
        { perSecond: 0.5, runTime: spread, at: 24 * HOUR, after: 15 * MINUTE, restarts: false },
        { perSecond: 1, runTime: RUN_TIMES["widely spread"], at: 24 * HOUR, after: 20 * MINUTE },
        { perSecond: 0.01, runTime: even, at: 24 * HOUR, after: 2 * HOUR },
    ];
    for (const change of slower) {
        const result = judgeChange({ ...change, times: 3 });
        assert.ok(result.isSlower && !result.failsMore, JSON.stringify(change));
        assert.ok(Math.abs(result.recent.median / result.before.median - 3) < 1.3);
    }
    // With a backlog, slower runs are also fewer, so the earlier ones outweigh them for longer.
    const backlog = simulate(time => time > HOUR ? 1.5 : 6, HOUR + 2 * MINUTE,
        time => ({ ms: even() * (time > HOUR ? 4 : 1), fails: false }));
    assert.ok(judgeOf(backlog)(HOUR + 2 * MINUTE, HOUR).isSlower);
    const failing = [
        { perSecond: 3, runTime: even, at: 2 * MINUTE, after: MINUTE, failing: 0.1 },
        { perSecond: 1, runTime: spread, at: 24 * HOUR, after: 15 * MINUTE, failing: 0.03 },
    ];
    for (const change of failing) {
        const result = judgeChange(change);
        assert.ok(result.failsMore && !result.isSlower, JSON.stringify(change));
    }
}

function testFewRunsAreNeverFlagged() {
    const drastic = { perSecond: 0.05, runTime: RUN_TIMES.even, times: 100, failing: 1 };
    const sides = [{ at: 2 * MINUTE, after: 50 * MINUTE }, { at: 10 * HOUR, after: 3 * MINUTE }];
    for (const side of sides) {
        const { hasEnoughRuns, isSlower, failsMore } = judgeChange({ ...drastic, ...side });
        assert.ok(!hasEnoughRuns && !isSlower && !failsMore, JSON.stringify(side));
    }
}

function testRestarts() {
    const events = list => list.map(([seconds, what]) =>
        ({ topic: `worker.${what}`, time: new Date(seconds * SECOND).toISOString() }));
    assert.deepEqual(findRestarts(events([[0, "joined"], [100, "left"], [300, "joined"]])), []);
    const rolling = [[1000, "joined"], [1010, "left"], [1050, "joined"], [1060, "left"]];
    const restarts = findRestarts(events([[100, "left"], [102, "joined"], ...rolling]));
    assert.deepEqual(restarts,
        [{ begin: 100_000, end: 102_000 }, { begin: 1_000_000, end: 1_060_000 }]);
    assert.equal(lastRestart(restarts, HOUR), restarts[1]);
    assert.equal(lastRestart(restarts, 25 * HOUR), undefined);
    assert.equal(lastRestart([{ begin: 0, end: HOUR }], HOUR), undefined, "constant churn");
    const { hasEnoughRuns, hasEnoughTimes } =
        judgeChange({ perSecond: 5, runTime: RUN_TIMES.even, at: HOUR, after: 30 * SECOND });
    assert.ok(hasEnoughRuns && !hasEnoughTimes, "no all-clear before run times are compared");
}

testRestarts();
for (let seed = 1; seed <= SEEDS; seed++) {
    state = seed * 1_000_003;
    testSteadyTrafficFlagsNothing(seed);
    testChangesAreFlagged();
    testFewRunsAreNeverFlagged();
}

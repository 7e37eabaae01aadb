// Tests the forecast of when a queue will be empty: node forecast.js
import assert from "node:assert/strict";
import { drainForecast } from "../../client/web/page/forecast.js";

const queue = {
    queue: "q", ready: 1000, blocked: 0, submitted_per_s: 10, completed_per_s: 0, parked_per_s: 0,
    submitted_per_s_1m: 10, completed_per_s_1m: 0, parked_per_s_1m: 0,
};

assert.equal(drainForecast(queue, []).state, "grows");
// Jobs that are parked leave the queue too.
assert.equal(drainForecast({ ...queue, parked_per_s: 20, parked_per_s_1m: 20 }, []).ms, 100_000);

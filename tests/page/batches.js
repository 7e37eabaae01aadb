// Goes from the list of batches through the graph to the job that blocks one: node batches.js URL
import assert from "node:assert/strict";
import { findAxeViolations, runInBrowser } from "./browser.js";

await runInBrowser(`${process.argv[2]}/batches`, async page => {
    const heading = name => page.getByRole("heading", { level: 1, name }).waitFor();
    const follow = (name, within = page) => within.getByRole("link", { name }).first().click();
    const graph = page.getByRole("group", { name: "Stages" });

    await heading("1 batch has parked jobs");
    await page.getByRole("row", { name: /^order\/ship waiting/ }).waitFor();
    await follow("order/pay");
    await heading("order/pay completed");
    await follow(/^pack/, graph);
    await heading("order/pack is held up by 1 parked job");
    await graph.waitFor();
    assert.deepEqual(await graph.locator("foreignObject").evaluateAll(boxes => boxes
        .sort((a, b) => a.x.baseVal.value - b.x.baseVal.value)
        .map(box => box.querySelector("b").textContent)), ["pay", "pack", "ship"]);
    assert.equal(await graph.locator("path[d$='l-5 4']").count(), 3, "arrows");
    await graph.getByRole("link", { name: /^ship waiting/ }).waitFor();
    assert.deepEqual(await findAxeViolations(page), []);

    const retried = page.waitForResponse("**/v1/jobs/retry?*");
    await page.getByRole("button", { name: "Retry 1" }).click();
    assert.equal((await (await retried).json()).retried, 1);

    await follow("bad", page.getByRole("table", { name: "Remaining jobs" }));
    await heading("bad failed");
    await follow("order/pack");
    await follow(/^ship/, graph);
    await heading("order/ship is waiting");
    await follow("good");
    await page.getByRole("link", { name: "View order/pack" }).waitFor();
    await follow("order/ship");
    await page.getByRole("button", { name: "Cancel…" }).click();
    await page.getByText(/^This permanently cancels 1 unfinished job(?!.*too)/).waitFor();
    await page.getByRole("button", { name: "Cancel order/ship" }).click();
    await heading("order/ship was cancelled");
    await follow("1 job");
    await heading("1 job of batch order/ship");

    // Fake a batch with 1,000 of a million jobs left, of which ten end with each answer.
    let pending = 1000;
    await page.route("**/v1/batches/big", route => route.fulfill({ json: {
        name: "big", queue: "default", state: "running", members: 1e6, pending: pending -= 10,
        completed: 1e6 - pending, parked: 0, lost: 0, after: [], created_at: new Date() } }));
    await page.goto(`${process.argv[2]}/batch?name=big`);
    await heading(/^big is running, about [\d.]+ (s|min) left/);
});

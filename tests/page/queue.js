// Tests a queue's page: why its jobs wait, its charts, pause and resume: node queue.js URL
import assert from "node:assert/strict";
import { openPage, runInBrowser } from "./browser.js";

await runInBrowser(process.argv[2], async page => {
    const heading = text => page.getByRole("heading", { level: 1, name: text }).waitFor();
    const loaded = () => page.evaluate(() => performance.getEntriesByType("resource")
        .filter(one => one.name.includes("uplot")).length);

    await page.getByRole("link", { name: "default", exact: true }).waitFor();
    assert.equal(await loaded(), 0, "charts cost nothing until they are shown");
    // Fake so many older jobs in other queues that the first answer has none of this queue.
    await page.route("**/v1/jobs?*after=0000000000000*", route => route.fulfill({ json:
        { jobs: [], next: "0000000000001", looked_to: new Date() } }));
    await page.getByRole("link", { name: "default", exact: true }).click();
    await heading("default is waiting: no worker handles nobody");
    await page.getByRole("link", { name: "1 nobody job" }).waitFor();

    await page.locator(".chart canvas").nth(3).waitFor();
    const chart = page.getByRole("img",
        { name: /^Jobs since .*; ready 1, blocked 0, running 0$/ });
    await chart.hover();
    await page.getByRole("button", { name: "3 days" }).click();
    const box = await page.locator(".chart canvas").first().boundingBox();
    assert.ok(box.width > 300 && box.height > 100, JSON.stringify(box));

    await page.getByRole("button", { name: "Pause default" }).click();
    await heading("default is paused");
    await page.getByRole("button", { name: "Resume default" }).click();
    await heading("default is waiting: no worker handles nobody");

    const button = name => page.getByRole("button", { name });
    assert.equal(await button("Delete queue…").count(), 0, "it has a job");
    await openPage(page, new URL("queue?name=old/typo", process.argv[2]).href);
    await button("Pause old/typo").click();
    await heading("old/typo is paused");
    await button("Delete queue…").click();
    await button("Delete old/typo").click();
    await page.getByRole("alert").getByText("resume it first").waitFor();
    await button("Resume old/typo").click();
    await heading("old/typo is empty");
    await button("Delete old/typo").click();
    await page.getByRole("link", { name: "default", exact: true }).waitFor();
    await page.getByRole("link", { name: "old/typo" }).waitFor({ state: "detached" });

    await openPage(page, new URL("queue?name=nothing.here", process.argv[2]).href);
    await heading("There is no queue nothing.here");
}, { expected: /status of 409/ });

// Tests a running job's log: each run has its own, and nothing changes while the page is paused.
// usage: node log.js URL JOB
import assert from "node:assert/strict";
import { closeStdin, openPage, runInBrowser, runPythonStep } from "./browser.js";

const [, , address, job] = process.argv;

await runInBrowser(address, async page => {
    await openPage(page, new URL(`job?id=${job}`, address).href);
    const live = page.getByText("live from worker"), log = page.getByRole("log");
    await live.waitFor();
    await log.getByText("run 1 begins").waitFor();

    // The second run has logged nothing yet, and the first run's log is not shown as live.
    await runPythonStep("end the first run");
    await page.getByRole("cell", { name: "failed" }).waitFor();
    await page.getByRole("cell", { name: "running" }).waitFor();
    assert.equal(await live.count(), 0);

    await page.keyboard.press("l");
    await page.getByRole("button", { name: /^Paused/ }).waitFor();
    await runPythonStep("end the second run");
    assert.equal(await log.getByText("run 2 ends").count(), 0);
    await page.keyboard.press("l");
    await page.getByRole("heading", { level: 1, name: /^twice completed/ }).waitFor();
});
closeStdin();

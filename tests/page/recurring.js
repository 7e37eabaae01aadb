// Triggers a schedule, previews and runs a backfill, and drains a worker: node recurring.js URL
import assert from "node:assert/strict";
import { closeStdin, openPage, runInBrowser, runPythonStep } from "./browser.js";

const [, , address] = process.argv;

await runInBrowser(address, async (page, more) => {
    const button = name => page.getByRole("button", { name, exact: true });
    const go = name => page.getByRole("navigation", { name: "Pages" })
        .getByRole("link", { name }).click();

    await go("Schedules");
    await page.getByRole("heading", { level: 1, name: "1 schedule, no missed runs" }).waitFor();
    await button("Run now").first().click();
    await page.getByText("Started").first().waitFor();

    await button("nightly").click();
    await page.getByText("manual").waitFor();
    await button("Backfill…").click();
    await page.getByLabel("From").fill("2026-03-28T00:00");
    await page.getByLabel("until").fill("2026-03-30T12:00");
    await button("Preview").click();
    await page.getByText("3 runs to backfill").waitFor();
    assert.equal(await page.getByText("does not exist there").count(), 1);
    await button("Backfill 3 runs").click();
    await page.getByText("3 submitted").waitFor();
    await page.getByText("backfilled", { exact: true }).first().waitFor();

    // The last run that was due links to its job.
    const last = { nominal_time: new Date().toISOString(), verdict: "fired", reason: "due",
        job: "0000000000001", judged_at: null, first_time: null, count: null };
    await page.route("**/v1/schedules", async route => {
        const response = await route.fetch(), [one] = await response.json();
        await route.fulfill({ response, json: [{ ...one, last }] });
    });
    const row = page.getByRole("row", { name: /^nightly/ }).first();
    assert.match(await row.getByRole("link").getAttribute("href"), /^job\?id=0000000000001$/);
    await page.unrouteAll({ behavior: "wait" });

    // A schedule that Home calls late is shown as late here too.
    const owed = new Date(Date.now() - 120000).toISOString();
    await page.route("**/v1/schedules", async route => {
        const response = await route.fetch(), [one] = await response.json();
        await route.fulfill({ response, json: [{ ...one, owed_since: owed }] });
    });
    await page.getByRole("heading", { level: 1, name: "1 schedule is late" }).waitFor();
    await row.getByText(/^late since /).last().waitFor();
    await page.unrouteAll({ behavior: "wait" });
    await button("Pause").first().click();
    await button("Resume").first().waitFor();

    await go("Workers");
    await page.getByRole("heading", { level: 1, name: "1 worker connected" }).waitFor();
    const { version, commit } = await page.evaluate(async () => (await fetch("v1/stats")).json());
    await page.getByRole("cell", { name: `${version} (${commit})` }).waitFor();
    await page.locator("footer").getByText(`musterd ${version} (${commit})`).waitFor();
    await button("worker").click();
    await page.getByText("4 free slots").waitFor();
    await button("Drain").first().click();
    await button("Resume").first().click();
    await button("Drain").first().waitFor();
    await page.getByRole("link", { name: "Audit log" }).click();
    await page.getByRole("row", { name: /resumed/ }).getByRole("link").last().click();
    await page.getByRole("heading", { level: 1, name: "1 worker connected" }).waitFor();
    await button("worker").waitFor();

    // Deleting a schedule while the page loads its gaps does not break the whole view.
    const late = await more(), date = new Date().toISOString().slice(0, 10);
    await late.route("**/v1/calendar?*", async route => {
        const response = await route.fetch(), told = await response.json();
        told.schedules[0].days.push({ date, fired: 0, skipped: 0, missed: 1, waiting: 0 });
        await route.fulfill({ response, json: told });
    });
    await late.route("**/v1/schedules/nightly/runs?*", route =>
        route.fulfill({ status: 404, json: { code: "not_found", detail: "no such schedule" } }));
    await openPage(late, new URL("schedules", address).href);
    await late.getByRole("heading", { level: 1, name: "1 schedule missed runs today" }).waitFor();
    await late.close();

    // A run's mark shows the state of its job.
    await runPythonStep("trouble");
    await go("Schedules");
    const mark = (name, state) => page.getByRole("row", { name: new RegExp(`^${name}`) })
        .locator(`.day [data-state=${state}]`).waitFor();
    await page.getByRole("heading", { name: "2 schedules have runs failing or stuck" }).waitFor();
    await mark("sync", "failing");
    await mark("report", "paused");
    await button("sync").click();
    await page.locator("li [data-state=failing]").waitFor();
    await runPythonStep("resume");
    await mark("report", "completed");
}, { expected: /status of 404/ });
closeStdin();

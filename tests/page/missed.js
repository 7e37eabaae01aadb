// Missed and failing runs of schedules, seen from New York: node missed.js URL CASE
import assert from "node:assert/strict";
import { closeStdin, openPage, runInBrowser, runPythonStep } from "./browser.js";

const [, , address, name] = process.argv;

await runInBrowser(address, async page => {
    const open = path => openPage(page, new URL(path, address).href);
    const button = name => page.getByRole("button", { name, exact: true }).first();
    const heading = name => page.getByRole("heading", { level: 1, name }).waitFor();
    const row = name => page.getByRole("row", { name }).first();
    const text = words => page.getByText(words).first().waitFor();
    const cases = {
        async forgotten() {
            await open("schedules");
            await button("Pause").click();
            await button("Resume").waitFor();
            await button("Run now").click();
            await text("Started");
            await button("daily").click();
            await button("Backfill…").click();
            await button("Preview").click();
            await text(/Nothing to backfill.* 1 older run is no longer on record/);
            assert.equal(await page.getByRole("button", { name: /^Backfill \d/ }).count(), 0);
            await page.getByLabel("even if that repeats them").check();
            await button("Backfill 1 run").click();
            await text("1 submitted");
        },

        async home() {
            await row("once missed a run").getByRole("button", { name: "Run now" }).click();
            await row("once missed a run").waitFor({ state: "detached" });
            assert.equal(await row("often").count(), 0);
            await row("daily missed 2 runs").getByRole("button", { name: "Backfill 2 runs" })
                .click();
            await row("daily missed").waitFor({ state: "detached" });
        },

        async outages() {
            await open("schedules");
            await button("Backfill 24…").click();
            await text("24 runs to backfill");
            await button("Backfill 24 runs").click();
            await page.getByText("Missed and skipped runs").waitFor({ state: "detached" });
        },

        async tokyo() {
            await open("schedules");
            await row("tokyo").locator("[data-state=completed]").first().waitFor();
            const days = await page.locator("th.day").allTextContents();
            const marks = await row("tokyo").locator("td.day").evaluateAll(cells =>
                cells.map(cell => cell.title));
            assert.equal(marks[days.indexOf("Mon14")], "");
            assert.equal(marks[days.indexOf("Tue15")], "1 completed");
            await button("tokyo").click();
            await text("Tue 09:00 Tokyo completed");
            await text("Wed 09:00 Tokyo Tue 19:00 New York");
            await text("in queue default for group <acme>");
            await button("Backfill…").click();
            await text("Times are in Asia/Tokyo.");
            assert.equal(await page.getByLabel("From").inputValue(), "2030-01-14T00:00");
            await page.getByLabel("From").fill("2030-01-13T09:00");
            await page.getByLabel("Until").fill("2030-01-14T08:59");
            await button("Preview").click();
            await text("1 run to backfill");
            await text("Sun 09:00 Tokyo Sat 19:00 New York");
        },

        async parked() {
            for (const step of ["start another", "mend"]) {
                await open("schedules");
                await heading("The runs of sync are failing");
                await runPythonStep(step);
            }
            await open("schedules");
            await heading("1 schedule, no missed runs today");
        },
    };
    await cases[name]();
}, { timezoneId: "America/New_York" });
closeStdin();

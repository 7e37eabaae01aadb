// Uses all of docs/examples/nextjs: node nextjs.js SHOP_URL MUSTER_URL
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { closeStdin, openPage, runInBrowser, runPythonStep } from "./browser.js";

const [, , shop, muster] = process.argv;

await runInBrowser(shop, async (page, more) => {
    const section = name => page.locator("section", { has: page.getByRole("heading", { name }) });
    await page.waitForLoadState("networkidle");

    for (let i = 0; i < 2; i++) { // the form is reset after each submit
        await section("Sync").getByLabel("Mail to").fill("grace@example.org");
        await section("Sync").getByRole("button").click();
        await page.waitForFunction(() => document.querySelector("[name=notify]").value[0] === "a");
    }
    await page.getByRole("heading", { name: "Shop: 2000 customers" }).waitFor();

    await section("tiers").getByRole("button").click();
    await runPythonStep("kill the worker");
    await section("tiers").locator("progress:not([value='0']):not([value='100'])").waitFor();
    await section("tiers").getByText("2000 customers done").waitFor();

    // However busy the machine is, the page follows the export before it starts, and no value of
    // the bar goes unnoticed.
    await section("Export").evaluate(part => {
        window.values = new Set();
        new MutationObserver(() => window.values.add(part.querySelector("progress")?.value))
            .observe(part, { subtree: true, attributes: true });
    });
    await fetch(`${muster}/v1/queues/default/pause`, { method: "POST" });
    await Promise.all([page.waitForResponse(/events/),
        section("Export").getByRole("button").click()]);
    await fetch(`${muster}/v1/queues/default/resume`, { method: "POST" });
    const [download] = await Promise.all([page.waitForEvent("download"),
        page.getByRole("link", { name: "Download" }).click()]);
    assert.ok(await page.evaluate(() => [...window.values].some(now => now > 0 && now < 100)));
    const lines = readFileSync(await download.path(), "utf8").trimEnd().split("\n");
    assert.deepEqual([download.suggestedFilename(), lines.length, lines[0], lines[1], lines[1999]],
        ["customers.csv", 2001, "id,name,spent,tier", "1,Customer 1,37,basic",
            "1999,Customer 1999,963,gold"]);

    const schedules = await more();
    await openPage(schedules, `${muster}/schedules`);
    await schedules.getByRole("button", { name: "Run now" }).first().click();
    await runPythonStep("wait for the report");
    await page.reload();
    await section("reports").getByText("2000 customers have spent ¥999,000").waitFor();

    const upload = async rows => {
        await page.getByLabel("CSV file").setInputFiles({ name: "new.csv", mimeType: "text/csv",
            buffer: Buffer.from(["id,name,spent", ...rows].join("\r\n")) });
        await section("Import").getByRole("button", { name: "Import" }).click();
    };
    await page.waitForLoadState("networkidle");
    await upload(["1,Ada,much"]);
    await page.getByText("Not imported: line 2, spent: not a whole number").waitFor();
    await fetch(`${muster}/v1/queues/default/pause`, { method: "POST" });
    await upload(Array.from({ length: 600 }, (_, i) => `${1901 + i},New,1`));
    await section("Import").locator("progress[max='6'][value='0']").waitFor();
    await fetch(`${muster}/v1/queues/default/resume`, { method: "POST" });
    await page.getByText("6 of 6 slices done").waitFor();
    await page.getByRole("heading", { name: "Shop: 2500 customers" }).waitFor();

    await page.getByRole("button", { name: "Order" }).click();
    await page.getByRole("button", { name: "Approve" }).click();
    await page.getByText("Shipped, as approved by ada").waitFor();
});
closeStdin();

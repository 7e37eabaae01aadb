// Tests that a job of BullMQ is shown under its own name: node bullmq.js URL COMPLETED
import assert from "node:assert/strict";
import { openPage, runInBrowser } from "./browser.js";

const [, , address, completed] = process.argv;

await runInBrowser(new URL(`job?id=${completed}`, address).href, async page => {
    const region = name => page.getByRole("region", { name, includeHidden: true });
    await page.getByRole("heading", { name: "<b>welcome</b> completed" }).waitFor();
    assert.equal(await region("Result").textContent(), "sent");
    assert.equal(JSON.parse(await region("BullMQ").textContent()).attempts, 3);
    const facts = await page.locator("dl").innerText();
    assert.match(facts, /jobId\s+welcome-7\s+Kind\s+mail/);
    assert.doesNotMatch(facts, /Meta|Backoff|Timeout|1,000,000/);

    // A job without a name, or with a meta that only begins like BullMQ's, has its kind as title.
    await page.getByRole("link", { name: "mail", exact: true }).click();
    const titles = page.locator("tbody a[href*='job?id=']");
    await titles.nth(2).waitFor();
    assert.deepEqual(await titles.allTextContents(), ["mail", "mail", "<b>welcome</b>"]);

    await titles.last().click();
    await page.getByRole("button", { name: "Run again…" }).click();
    await page.getByRole("button", { name: "Run <b>welcome</b> again" }).click();
    await page.waitForURL(url => url.searchParams.get("id") !== completed);

    await openPage(page, new URL("errors", address).href);
    await page.getByRole("button", { name: "Retry…" }).click();
    await page.getByRole("cell", { name: "007, ann", exact: true }).waitFor();
});

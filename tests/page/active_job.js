// Tests that a Rails mail is shown without its envelope, and that its copy keeps floats:
// node active_job.js URL PARKED
import assert from "node:assert/strict";
import { openPage, runInBrowser } from "./browser.js";

const [, , address, parked] = process.argv;

await runInBrowser(new URL("jobs", address).href, async page => {
    const args = page.getByRole("region", { name: "Args" });
    const row = page.getByRole("row", { name: "OrderMailer#receipt" });
    assert.doesNotMatch(await row.innerText(), /_aj_|deliver_now|b4a5/);
    assert.match(await row.innerText(), /gid:\/\/shop\/Order\/17.*EURO/);

    await openPage(page, address);
    await page.getByText("KeyError: 'FR'").waitFor();

    await openPage(page, new URL(`job?id=${parked}`, address).href);
    await page.getByRole("heading", { level: 1, name: /^OrderMailer#receipt / }).waitFor();
    assert.doesNotMatch(await page.locator("main").innerText(), /job_id/);
    await page.getByText("Backoff").waitFor();
    await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
    await page.getByRole("button", { name: "Copy as command" }).click();
    const command = await page.evaluate(() => navigator.clipboard.readText());
    assert.match(command, /"amount":20\.0,"count":2,/);
    assert.doesNotMatch(command, /job_id/);

    await page.getByRole("button", { name: "Run again…" }).click();
    const field = page.getByRole("textbox", { name: "Args" });
    await field.fill((await field.inputValue()).replace("EURO", "EUR"));
    await page.getByRole("button", { name: "with these args" }).click();
    await args.filter({ hasText: '"EUR"' }).waitFor();
    assert.equal(JSON.parse(await args.textContent())[0], "OrderMailer");
});

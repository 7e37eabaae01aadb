// Tests that a Celery task is shown without its envelope: node celery.js URL PLAIN PICKLED
import assert from "node:assert/strict";
import { openPage, runInBrowser } from "./browser.js";

const [, , address, plain, pickled] = process.argv;

await runInBrowser(new URL(`job?id=${pickled}`, address).href, async page => {
    const args = page.getByRole("region", { name: "Args" });
    const alert = hasText => page.getByRole("alert").filter({ hasText }).waitFor();
    const runWith = async text => {
        await page.getByRole("textbox", { name: "Args" }).fill(text);
        await page.getByRole("button", { name: "with these args" }).click();
    };
    assert.deepEqual(JSON.parse(await args.textContent()), { args: "[hidden]" });
    await page.getByRole("button", { name: "Run again…" }).click();
    await runWith("{}");
    await alert("cannot be edited");

    await openPage(page, new URL(`job?id=${plain}`, address).href);
    assert.deepEqual(JSON.parse(await args.textContent()), { kwargs: { password: "[hidden]" } });
    assert.doesNotMatch(await page.locator("main").innerText(), /Backoff|1,000,000|If it fails/);
    await page.getByRole("button", { name: "Run again…" }).click();
    await runWith("[1]");
    await alert("must look like");
    await runWith('{"args": ["bob"]}');
    await args.filter({ hasText: "bob" }).waitFor();

    // This word is only in the error, so the page searches all fields of the envelope.
    await openPage(page, new URL("jobs?q=exit_65", address).href);
    await page.locator("mark").first().waitFor();
});

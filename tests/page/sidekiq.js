// Tests that a Sidekiq job is shown without its envelope: node sidekiq.js URL PARKED SECRET_FIELD
import assert from "node:assert/strict";
import { openPage, runInBrowser } from "./browser.js";

const [, , address, parked, secretField] = process.argv;

await runInBrowser(new URL("jobs", address).href, async page => {
    const region = name => page.getByRole("region", { name });
    const alert = hasText => page.getByRole("alert").filter({ hasText }).waitFor();
    const runWith = async text => {
        await page.getByRole("textbox", { name: "Args" }).fill(text);
        await page.getByRole("button", { name: "with these args" }).click();
    };
    await page.getByText("ann, [hidden]", { exact: true }).waitFor();

    // A hidden value outside of the arguments cannot be filled in, and must not be submitted.
    await openPage(page, new URL(`job?id=${secretField}`, address).href);
    await page.getByRole("button", { name: "Run again…" }).click();
    await runWith("[1]");
    await alert("Sidekiq fields have hidden values");

    await openPage(page, new URL(`job?id=${parked}`, address).href);
    const args = ["ann", { password: "[hidden]" }];
    assert.deepEqual(JSON.parse(await region("Args").textContent()), args);
    assert.doesNotMatch(await page.locator("main").innerText(), /Backoff|jid/);
    await page.getByText("Sidekiq", { exact: true }).click();
    assert.match(await region("Sidekiq").textContent(), /"jid": "b4a5"/);

    await page.getByRole("button", { name: "Run again…" }).click();
    assert.deepEqual(JSON.parse(await page.getByRole("textbox").inputValue()), args);
    await runWith("{}");
    await alert("must be an array");
    await runWith('["bob"]');
    await region("Args").filter({ hasText: "bob" }).waitFor();
});

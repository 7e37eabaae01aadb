// Tests running a job again with other args: node again.js URL PARKED LARGE DELAYED
import assert from "node:assert/strict";
import { findAxeViolations, openPage, runInBrowser } from "./browser.js";

const [, , address, parked, completed, delayed] = process.argv;

await runInBrowser(address, async page => {
    const heading = name => page.getByRole("heading", { level: 1, name }).waitFor();
    const shown = () => new URL(page.url()).searchParams.get("id");
    const field = page.getByRole("textbox", { name: "Args" });

    // The form has the job's args, including integers that JavaScript would round.
    await openPage(page, new URL(`job?id=${parked}`, address).href);
    await page.getByRole("button", { name: "Run again…" }).click();
    assert.match(await field.inputValue(), /"number": 1234567890123456789,/);
    await field.fill("{");
    await page.getByRole("button", { name: "Run echo with these args" }).click();
    await page.getByRole("alert").filter({ hasText: "These args are not valid JSON" }).waitFor();
    await field.fill('{"number": 1234567890123456789, "bad": false}');
    await page.getByRole("button", { name: "Run echo with these args" }).click();
    await heading(/^echo completed in /);
    assert.notEqual(shown(), parked);
    const result = page.getByRole("region", { name: "Result" });
    assert.match(await result.textContent(), /1234567890123456789/);

    // A finished job still has its args.
    await page.getByRole("button", { name: "Run again…" }).click();
    assert.match(await field.inputValue(), /"number": 1234567890123456789,/);

    // "Run now" lifts a job's delay, but the job still waits for everything else.
    await openPage(page, new URL(`job?id=${delayed}`, address).href);
    await page.getByRole("button", { name: "Run now" }).click();
    await heading("echo is waiting: queue reports is paused");
    await page.getByRole("row", { name: "An active queue reports is paused" }).waitFor();
    await page.getByRole("button", { name: "Resume reports" }).click();
    await heading("echo is waiting: no worker of queue reports handles it");
    await page.getByText("worker handles echo, but only in default.").waitFor();
    await openPage(page, address);
    await page.getByText("1 job is waiting. Worker worker handles echo, but only in default.")
        .waitFor();

    // This job's args were too large to be kept, and the page says so.
    await openPage(page, new URL(`job?id=${completed}`, address).href);
    await page.getByText("not kept after the job finished").waitFor();
    const again = page.getByRole("button", { name: "Run again with new args…" });
    // The field gets the focus before the next keystroke, however busy the browser is.
    assert.equal(await again.evaluate(async button => {
        button.click();
        await null;
        return document.activeElement.getAttribute("aria-label");
    }), "Args");
    await page.keyboard.press("Escape");
    await field.waitFor({ state: "detached" });
    await page.keyboard.press("Enter");  // The focus is back on the button that opened the form.
    await page.getByRole("button", { name: "Run echo with these args" }).click();
    await page.getByRole("alert").filter({ hasText: "Enter the args first" }).waitFor();
    await field.fill('"once more"');
    await page.getByRole("button", { name: "Run echo with these args" }).click();
    await page.getByText("once more").first().waitFor();
    assert.notEqual(shown(), completed);

    // A new job can also be created from scratch.
    await page.keyboard.press("j");
    await page.getByRole("button", { name: "New job…" }).click();
    assert.deepEqual(await findAxeViolations(page), []);
    await page.getByRole("textbox", { name: "Args" }).fill('"all new"');
    await page.getByRole("combobox", { name: "Kind" }).fill("echo");
    await page.keyboard.press("Enter");
    await heading(/^echo completed in /);
    await page.getByText("all new").first().waitFor();
});

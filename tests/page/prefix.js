// Tests the page behind a proxy, under a base path and with a token: node prefix.js URL TOKEN JOB
import assert from "node:assert/strict";
import { closeStdin, findAxeViolations, openPage, runInBrowser, runPythonStep } from "./browser.js";

const [, , address, token, job] = process.argv;

await runInBrowser(address, async page => {
    const heading = name => page.getByRole("heading", { level: 1, name }).waitFor();
    await heading("Sign in with a token");
    assert.deepEqual(await findAxeViolations(page), []);
    for (const view of [`job?id=${job}`, "workers", ""]) {
        await openPage(page, new URL(view, address).href);
        await heading("Sign in with a token");
    }
    await page.getByLabel("Token").fill("muster_wrong");
    await page.keyboard.press("Enter");
    await page.getByRole("alert").waitFor();
    await page.getByLabel("Token").fill(token);
    await page.keyboard.press("Enter");
    await heading("Nothing needs attention");

    // The keyboard alone reaches the list, its first row, and that job's actions.
    await page.keyboard.press("j");
    await heading("1 job");
    await page.keyboard.press("n");
    await page.keyboard.press("Enter");
    await heading(/^steps is running/);
    assert.equal(page.url(), new URL(`job?id=${job}`, address).href);

    // Events come through as they happen.
    await page.getByText("first step").waitFor();
    await runPythonStep("open the gate");
    await heading(/^steps completed in /);
    await page.keyboard.press("h");
    await heading("Nothing needs attention");
    assert.equal(page.url(), address);

    // A token that may only read is offered no buttons that it may not use.
    assert.equal(await page.getByRole("button", { name: "Pause" }).count(), 0);
    await openPage(page, new URL(`job?id=${job}`, address).href);
    assert.deepEqual(await page.locator("main .head").first().getByRole("button").allTextContents(),
        ["Copy as command"]);
    await page.getByRole("button", { name: "Sign out reader" }).click();
    await heading("Sign in with a token");
}, { expected: /status of 401/ });
closeStdin();

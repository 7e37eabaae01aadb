// Tests what a user who is not admitted sees: node refused.js URL USER
import assert from "node:assert/strict";
import { findAxeViolations, openPage, runInBrowser } from "./browser.js";

const [, , address, user] = process.argv;

await runInBrowser(address, async page => {
    for (const view of ["", "jobs", "workers"]) {
        await openPage(page, new URL(view, address).href);
        await page.getByRole("heading", { level: 1, name: "Access denied" }).waitFor();
    }
    await page.getByText(`refuses the user ${user}`).waitFor();
    await page.getByText("turn on tokens").waitFor();
    assert.match(await page.locator("main code").last().textContent(), /-aG muster \$USER$/);
    assert.deepEqual(await findAxeViolations(page), []);
}, { expected: /status of 403/ });

// Tests a job with 1,000 steps, also on a phone and in dark mode: node many_steps.js URL JOB TOKEN
import assert from "node:assert/strict";
import { closeStdin, findAxeViolations, runInBrowser, runPythonStep } from "./browser.js";

const [, , address, job, token] = process.argv;

await runInBrowser(`${address}/job?id=${job}`, async page => {
    const rows = page.locator(".steps tbody tr");

    // The page shows the last steps, and an older one that is still open.
    await page.getByText("21 of 1,000").waitFor();
    assert.match(await rows.first().textContent(), /^failingfirst.*still failing$/);

    await page.getByRole("button", { name: "page 999" }).click();
    await page.getByRole("button", { name: "Send signal…" }).click();
    for (const [width, colorScheme] of [[390, "dark"], [1024, "light"]]) {
        await page.setViewportSize({ width, height: 900 });
        await page.emulateMedia({ colorScheme });
        assert.equal(await page.evaluate("document.documentElement.scrollWidth"), width);
        assert.deepEqual(await findAxeViolations(page), []);
    }

    await runPythonStep("cancel");
    await rows.filter({ hasText: /^unfinishedwww/ }).waitFor();
    await page.getByRole("button", { name: "Send signal", exact: true }).click();
    await page.getByRole("alert").filter({ hasText: "the job has ended" }).waitFor();

    await page.getByRole("button", { name: "401–500" }).click();
    await page.getByText("100 of 1,000").waitFor();
    assert.deepEqual(await rows.locator("th").allTextContents(),
        Array.from({ length: 100 }, (_, i) => `page ${401 + i}`));
}, { extraHTTPHeaders: { Authorization: `Bearer ${token}` }, expected: /status of 409/ })
    .finally(closeStdin);

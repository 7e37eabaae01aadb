// Tests jobs that are deleted while the page shows them: node gone.js URL JOB
import assert from "node:assert/strict";
import { closeStdin, openPage, runInBrowser, runPythonStep } from "./browser.js";

const [, , address, job] = process.argv;

await runInBrowser(address, async page => {
    await openPage(page, new URL(`job?id=${job}`, address).href);
    const retry = page.getByRole("button", { name: "Retry", exact: true });
    await retry.waitFor();
    await runPythonStep("delete the job");
    await page.getByRole("heading", { level: 1, name: `Job ${job} was not found` }).waitFor();
    assert.equal(await retry.count(), 0);

    // Now delete a job that was retried as a trial for its group.
    await openPage(page, new URL("errors", address).href);
    await page.getByRole("button", { name: "Retry 2…" }).click();
    await page.getByRole("button", { name: "Retry one" }).click();
    await page.getByText("Retried one: it failed again").waitFor();
    await runPythonStep("delete the tried one");
    await page.getByText("Retried one: it finished and is no longer kept, or it was deleted")
        .waitFor();
}, { expected: /status of 4(04|10)/ });
closeStdin();

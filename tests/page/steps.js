// Follows a job through a sleep, three waits and a call. The last three arguments are tokens:
// node steps.js URL JOB READ SUBMIT OPERATE
import assert from "node:assert/strict";
import { closeStdin, findAxeViolations, openPage, runInBrowser, runPythonStep } from "./browser.js";

const [, , address, job, read, submit, operate] = process.argv;
const bearerHeader = token => ({ Authorization: `Bearer ${token}` });

await runInBrowser(`${address}/jobs`, async page => {
    const heading = name => page.getByRole("heading", { level: 1, name }).waitFor();
    const button = name => page.getByRole("button", { name, exact: true });
    const row = name => page.getByRole("table", { name: "Steps" }).getByRole("row", { name });
    const alert = text => page.getByRole("alert").filter({ hasText: text }).waitFor();
    const value = page.getByRole("textbox", { name: "Value" });
    const openAs = async token => {
        await page.setExtraHTTPHeaders(bearerHeader(token));
        await openPage(page, `${address}/job?id=${job}`, "h2:text-is('Steps')");
    };

    await page.getByRole("row", { name: /sleeping until \d+ \w+ [\d:]+ order/ }).waitFor();
    await openAs(read);
    await heading(/^order is sleeping until /);
    await row(/^done charge run .* 2 tries {"paid":"<b>12<\/b>"}$/).waitFor();
    await row(/^done invoice run .* Show 2,003 bytes$/).waitFor();
    assert.equal(await button("Skip sleep").count(), 0);

    // A bar for 20 ms is still visible beside one for a week, and is shorter.
    const bar = name => row(name).locator("rect").first().boundingBox();
    const short = await bar(/invoice/), long = await bar(/cool-off/);
    assert.ok(short.width > 8 && long.width > 2 * short.width && long.x > short.x,
        JSON.stringify([short, long]));

    // Of the job's attempts, only the failed one is listed at first.
    await page.getByRole("cell", { name: "failed" }).waitFor();
    assert.equal(await page.getByRole("cell", { name: "snoozed" }).count(), 0);
    await button("Show 1 snoozed").click();
    await page.getByRole("cell", { name: "snoozed" }).waitFor();

    await openAs(operate);
    await button("Skip sleep").waitFor();
    assert.equal(await button("Run now").count(), 0);
    await openAs(submit);
    await button("Skip sleep").click();
    await runPythonStep("wait for the approval");
    await heading(/^order is waiting for the signal “approved” until /);
    await row(/^skipped cool-off sleep/).waitFor();

    // A value that was typed for one wait is never sent to the next.
    await button("Send signal…").click();
    await value.fill("{");
    await button("Send signal").click();
    await alert("The value is not valid JSON");
    assert.deepEqual(await findAxeViolations(page), []);
    await value.fill('"second"');
    await runPythonStep("approve elsewhere");
    await heading(/^order is waiting for the signal “paid”$/);
    await button("Send signal").click();
    await alert(/approved.*a different value/);
    await value.press("Escape");

    // The keyboard reopens the form, because the focus is back on its button.
    await page.keyboard.press("Enter");
    await page.keyboard.type("1234567890123456789");
    await page.keyboard.press("Tab");
    await page.keyboard.press("Enter");
    await runPythonStep("wait for the address");
    await row(/^done paid wait .* 1234567890123456789$/).waitFor();
    await heading("“address”");
    await button("Send signal…").click();
    await button("Send signal").click();
    await runPythonStep("call");
    await row(/^done address wait .* true$/).waitFor();

    await heading(/^order is waiting for the jobs of “ship”$/);
    await page.getByRole("link", { name: "its batch" }).click();
    await heading(new RegExp(`^${job}/\\d+\\.\\d+ is open`));

    await runPythonStep("park");
    await openAs(operate);
    await button("mail").click();
    await page.getByRole("definition").filter({ hasText: "E: no such address" }).waitFor();
    await button("Retry from the start…").click();
    await page.getByText("This permanently drops the job's steps, signals and checkpoint")
        .waitFor();
    await button("Drop 8 steps and retry").click();
    await page.getByRole("heading", { name: "Steps" }).waitFor({ state: "detached" });
}, { extraHTTPHeaders: bearerHeader(read), expected: /status of 422/ }).finally(closeStdin);

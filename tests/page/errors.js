// Compares errors, tries one of a group, retries the rest, deletes another: node errors.js URL
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { closeStdin, findAxeViolations, runInBrowser, runPythonStep } from "./browser.js";

const [, , address] = process.argv;

await runInBrowser(`${address}/errors`, async page => {
    const heading = text => page.getByRole("heading", { level: 1, name: text }).waitFor();
    const button = name => page.getByRole("button", { name, exact: true });
    const row = text => page.getByRole("row").filter({ hasText: text }).first();

    // The page gives no total of errors while older ones have not been read.
    await page.route("**/v1/errors?*", async route => {
        const response = await route.fetch(), told = await response.json();
        await route.fulfill({ response, json: { ...told, next: "0000000000001" } });
    });
    await page.reload();
    await page.getByRole("heading", { level: 1, name: "5 failed jobs", exact: true }).waitFor();
    await page.unrouteAll({ behavior: "wait" });
    await page.reload();
    await heading("5 failed jobs, 2 different errors");
    await row("connection refused").getByText("only worker", { exact: true }).waitFor();
    await row("vips: not found").getByText("only worker-2").waitFor();

    // The operator retries one job before retrying all.
    const away = { status: 503, json: { code: "no_broker", detail: "the broker is away" } };
    await page.route("**/v1/errors?*group=*", route => route.fulfill(away), { times: 1 });
    await row("connection refused").getByText("exit_65").click();
    await page.getByText("connect 10.0.0.1:25").first().waitFor();
    assert.deepEqual(await findAxeViolations(page), []);
    await button("Retry one").click();
    await page.getByText("Retried one: it worked").waitFor();
    await button("Retry all 2").click();
    await page.getByText("2 retried").waitFor();
    await heading("2 failed jobs with the same error");
    await row("connection refused").getByText("none left").waitFor();
    await button("Close").click();

    // Deleting asks for confirmation, and the jobs can be saved to a file first.
    await button("Retry 2…").click();
    await button("Delete 2…").click();
    const [file] = await Promise.all([page.waitForEvent("download"), button("Export 2").click()]);
    await button("2 exported").waitFor();
    const lines = (await readFile(await file.path(), "utf8")).trim().split("\n").map(JSON.parse);
    assert.deepEqual(lines.map(({ kind, args }) => [kind, args]),
        [["image.resize", 2], ["image.resize", 1]]);
    await button("Delete 2").click();
    await page.getByText("2 deleted").waitFor();
    await heading("No failed jobs");

    // Jobs with attempts left are listed too. An HTTP status splits groups, and a user's number
    // does not.
    await runPythonStep("fail");
    await heading("6 failed jobs, 2 different errors");
    await row("CRM answered 401").getByText("will be tried again").waitFor();
    await row("CRM answered 503").getByText("2 variants").waitFor();
    await button("Close").click();
    await button("Retry 4 now…").click();
    const variants = page.getByRole("table", { name: "Variants" });
    await variants.getByRole("row", { name: "3 × CRM answered 503 for user 2" }).waitFor();
    await variants.getByRole("row", { name: "1 × CRM answered 503 for user 1" }).waitFor();
    await button("Retry 4 now").click();
    await page.getByText("4 retried").waitFor();

    const hour = page.waitForRequest(/errors\?.*since=.*failing=true/);
    await button("1 hour").click();
    const since = new URL((await hour).url()).searchParams.get("since");
    assert.ok(Math.abs(Date.now() - Date.parse(since) - 3600000) < 120000, since);
    await heading("6 failed jobs, 2 different errors, since");

    // Failing jobs show on Home and in their queue, and have a tab with the error and the next
    // attempt.
    await page.getByRole("navigation", { name: "Pages" }).getByRole("link", { name: "Home" })
        .click();
    await row("4 crm.sync jobs are failing").getByText("CRM answered 503").waitFor();
    await page.getByRole("link", { name: "import", exact: true }).click();
    await heading("6 jobs are failing in import");
    await page.getByRole("row", { name: /^failing .*answered 401 for user 2/ }).waitFor();
    await page.locator("dt:text-is('Failing') + dd a").click();
    await heading("6 failing jobs in import");
    await page.getByRole("navigation", { name: "States" }).getByText("6 failing").waitFor();
    await page.getByRole("row", { name: /retry .*\d\d:\d\d.*answered 401 for user 2.*1 of 25/ })
        .getByRole("link", { name: "crm.sync" }).click();
    await page.getByText("Last error: exit_1 CRM answered 401 for user 2").waitFor();
}, { expected: /status of 503/ });
closeStdin();

// Follows a saga through a wait for two signals, a parked child, and a retry with new keys:
// node saga.js URL JOB OPERATE
import assert from "node:assert/strict";
import { closeStdin, findAxeViolations, runInBrowser, runPythonStep } from "./browser.js";

const [, , address, job, operate] = process.argv;

await runInBrowser(`${address}/job?id=${job}`, async page => {
    const heading = name => page.getByRole("heading", { name }).waitFor();
    const button = name => page.getByRole("button", { name, exact: true });
    const row = name => page.getByRole("row", { name }).waitFor();

    await page.getByText("runs undo, as it does on expiry").waitFor();
    await row(/^running hotel run .* last try$/);
    await row(/^given up draft run .* TimeoutError: slow$/);
    await row(/^done label run .* value not stored: a socket$/);
    await button("label").click();
    assert.doesNotMatch(await page.getByRole("table", { name: "Steps" }).innerText(), /muster\./);
    await button("a&b +").click();
    await page.getByRole("definition").filter({ hasText: /\[hidden\].*x{2000}/s }).waitFor();

    await runPythonStep("wait");
    await heading(/^trip is waiting for the signal “approved” or “rejected”$/);
    await row(/^interrupted hotel run/);
    await button("Send signal…").click();
    await button("Send “rejected”").click();
    await row(/^done answer wait .* “rejected” true$/);

    // A signal that an earlier wait has taken is not offered again.
    await runPythonStep("wait again");
    await heading(/^trip is waiting for the signal “approved”$/);
    await button("Send signal…").click();
    await button("Send signal").click();

    await runPythonStep("call");
    await heading("waiting for the jobs of “ship”");
    await runPythonStep("park the child");
    await heading("“ship” has 1 parked job");
    await row(/^parked parcel no such street/);
    assert.deepEqual(await findAxeViolations(page), []);

    await runPythonStep("park");
    await button("Retry from the start…").click();
    await page.getByText("with the same keys").waitFor();
    await page.getByRole("checkbox", { name: "New keys" }).check();
    await button(/^Drop \d+ steps and retry$/).click();
    await row(new RegExp(`started over with the keys ${job}\\.\\d+/NAME$`));
}, { extraHTTPHeaders: { Authorization: `Bearer ${operate}` } }).finally(closeStdin);

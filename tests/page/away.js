// Tests the page while the broker goes down and comes back: node away.js URL JOB
import assert from "node:assert/strict";
import { closeStdin, openPage, runInBrowser, runPythonStep } from "./browser.js";

const [, , address, job] = process.argv;

await runInBrowser(address, async (page, more) => {
    await openPage(page, new URL(`job?id=${job}`, address).href);
    const heading = (on, name) => on.getByRole("heading", { level: 1, name }).waitFor();
    await heading(page, /^hold is running/);
    const head = name => page.getByRole("banner").getByRole("button", { name, disabled: false });
    await head(/^Live/).waitFor();
    await runPythonStep("kill the broker");

    // The header shows the data's age before the page gives the broker up and disables the button.
    await head(/^As of/).waitFor();

    // The last known data stays, with its age, and the buttons that would fail are disabled.
    const alert = page.getByRole("alert").filter({ hasText: "No answer since" });
    await alert.waitFor();
    await heading(page, /^hold is running/);
    assert.ok(await page.getByRole("button", { name: "Cancel" }).isDisabled());
    await page.waitForFunction(() => document.title === "No answer · muster");

    // A page that is opened now shows the same alert without a time, and recovers without a reload.
    const late = await more();
    await openPage(late, new URL("jobs", address).href);
    await late.getByRole("alert").getByText("No answer", { exact: true }).waitFor();

    await runPythonStep("start the broker");
    await alert.waitFor({ state: "detached" });
    await late.getByRole("alert").waitFor({ state: "detached" });
    await late.getByRole("link", { name: "hold" }).waitFor();
    await runPythonStep("open the gate");
    await heading(page, /^hold completed in /);
}, { expected: /status of 50[234]|ERR_INCOMPLETE_CHUNKED|ERR_CONNECTION/ });
closeStdin();

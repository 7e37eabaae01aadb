// The broker goes away and comes back: node away.js URL JOB
import assert from "node:assert/strict";
import { ask, browse, end, open } from "./browser.js";

const [, , address, job] = process.argv;

await browse(address, async (page, more) => {
    await open(page, new URL(`job?id=${job}`, address).href);
    const heading = (on, name) => on.getByRole("heading", { level: 1, name }).waitFor();
    await heading(page, /^hold is running/);
    const head = name => page.getByRole("banner").getByRole("button", { name, disabled: false });
    await head(/^Live/).waitFor();
    await ask("kill the broker");

    // The head does not wait until the broker is given up, which disables its button.
    await head(/^As of/).waitFor();

    // What was known stays, and says since when it is old; nothing can be pressed that would fail.
    const alert = page.getByRole("alert").filter({ hasText: "No answer since" });
    await alert.waitFor();
    await heading(page, /^hold is running/);
    assert.ok(await page.getByRole("button", { name: "Cancel" }).isDisabled());
    await page.waitForFunction(() => document.title === "No answer · muster");

    // Whoever opens the page now is told the same, without a time, and need not open it again.
    const late = await more();
    await open(late, new URL("jobs", address).href);
    await late.getByRole("alert").getByText("No answer", { exact: true }).waitFor();

    await ask("start the broker");
    await alert.waitFor({ state: "detached" });
    await late.getByRole("alert").waitFor({ state: "detached" });
    await late.getByRole("link", { name: "hold" }).waitFor();
    await ask("open the gate");
    await heading(page, /^hold completed in /);
}, { expected: /status of 50[234]|ERR_INCOMPLETE_CHUNKED|ERR_CONNECTION/ });
end();

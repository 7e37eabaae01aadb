// On a busy machine, effects run long after their render. A view that loads in between must still
// be shown, and the search field must be reset before a key can be pressed:
// node late_effects.js URL
import assert from "node:assert/strict";
import { closeStdin, openPage, runInBrowser } from "./browser.js";

const [, , address] = process.argv;

/** Holds Preact's effects back until release(). Normally they run at the next frame or timeout. */
function holdEffects() {
    const held = [], { requestAnimationFrame: frame, setTimeout: timeout } = globalThis;
    let holding = true;
    globalThis.requestAnimationFrame = run => holding ? 0 : frame(run);
    globalThis.setTimeout = (run, ms) =>
        holding && ms > 0 && ms <= 100 ? held.push(run) && 0 : timeout(run, ms);
    globalThis.release = hold => {
        holding = hold;
        for (const run of held.splice(0)) run();
    };
}

await runInBrowser(address, async (_, more) => {
    const page = await more();
    let send;
    const clicked = new Promise(resolve => void (send = resolve));
    await page.addInitScript(holdEffects);
    await page.route("**/schedules.js", route => clicked.then(() => route.continue()));
    const [first] = await Promise.all([page.waitForRequest("**/schedules.js"),
        openPage(page, address, "nav")]);  // The page loads all views after a second.
    await page.evaluate(() => globalThis.release(true));
    await page.getByText("Role: operate").waitFor();
    await page.getByRole("link", { name: "Schedules" }).first().dispatchEvent("click");
    send();
    await page.evaluate(url => import(url).then(() => {}), first.url());
    await page.evaluate(() => globalThis.release(false));
    await page.getByRole("heading", { name: "No schedules yet" }).waitFor();

    await page.getByRole("combobox").fill("old");
    const shown = await page.getByRole("link", { name: "Jobs" }).first().evaluate(async link => {
        globalThis.release(true);
        link.click();
        await Promise.resolve();  // Preact renders in a microtask.
        return link.ownerDocument.querySelector("[role=combobox]").value;
    });
    assert.equal(shown, "");
});
closeStdin();

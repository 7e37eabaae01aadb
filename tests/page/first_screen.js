// A failing job shows why and where without scrolling: node first_screen.js URL JOBS FRAME PICTURES
import assert from "node:assert/strict";
import { findAxeViolations, openPage, runInBrowser } from "./browser.js";

const [, , address, jobsJson, frame, pictures] = process.argv;
const jobs = JSON.parse(jobsJson);
const CAUSE = "caused by ConnectionRefusedError: the gateway is down";
const SCREENS = [{ width: 390, height: 844 }, { width: 1440, height: 900 }];

/** Fails if the window or a scrolling box hides any part of the text. */
async function assertOnScreen(page, text) {
    const share = await page.getByText(text).first().evaluate(element => new Promise(resolve => {
        new window.IntersectionObserver(([seen]) => resolve(seen.intersectionRatio))
            .observe(element);
    }));
    assert.ok(share > 0.99, `${text} is hidden at a width of ${page.viewportSize().width}`);
}

await runInBrowser(address, async page => {
    const open = view => openPage(page, new URL(view, address).href);
    const summary = async () => (await page.locator(".log li").allTextContents()).slice(-5);

    for (const screen of SCREENS) {
        await page.setViewportSize(screen);
        await open(`job?id=${jobs.crashed}`);
        await assertOnScreen(page, /check the worker's output.*may have run out of memory/);
        for (const id of [jobs.retrying, jobs.parked]) {
            await open(`job?id=${id}`);
            for (const text of ["failed with billing.PricingError", CAUSE, frame])
                await assertOnScreen(page, text);
        }
    }
    assert.deepEqual(await findAxeViolations(page), []);

    const onJobPage = await summary();
    await open("errors");
    await page.getByRole("button", { name: "Retry…" }).click();
    await assertOnScreen(page, CAUSE);
    assert.deepEqual(await summary(), onJobPage);

    await page.setViewportSize({ width: 1280, height: 640 });
    await open(`job?id=${jobs.pictured}`);
    await assertOnScreen(page, "Last error: PricingError cannot price the order");
    // The manual should not show the test's temporary folder.
    await page.locator(".log li", { hasText: "File" }).evaluateAll(lines => {
        for (const line of lines) line.textContent = line.textContent.replace(/".*\//, '"/app/');
    });
    await page.screenshot({ path: `${pictures}/failure.png`, scale: "css" });
});

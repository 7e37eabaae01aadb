// Finds the job that failed, sees why, and runs it again: node failed_job.js URL MESSAGE
import assert from "node:assert/strict";
import { runInBrowser } from "./browser.js";

const [, , address, message] = process.argv;

await runInBrowser(address, async page => {
    const heading = text => page.getByRole("heading", { level: 1, name: text }).waitFor();

    await heading("1 thing needs attention");
    await page.getByRole("link", { name: "1 mail.send job failed" }).waitFor();

    await page.keyboard.press("/");
    await page.keyboard.type("state:parked refused");
    await page.keyboard.press("Enter");
    await heading("1 parked job with refused");
    assert.equal(new URL(page.url()).searchParams.get("q"), "state:parked refused");
    await page.getByRole("link", { name: "mail.send" }).click();

    await heading(`mail.send failed: ${message}`);
    assert.match(await page.locator("pre").first().textContent(), /<script>hacked = 1<\/script>/);
    const markup = await page.locator("main :is(script, img, iframe)").count();
    assert.equal(markup, 0, "what users wrote stays text");
    assert.equal(await page.evaluate("typeof hacked"), "undefined");

    await page.getByRole("button", { name: "Retry" }).click();
    await heading(/^mail.send completed in /);
    await page.getByText("sent after all").first().waitFor();
});

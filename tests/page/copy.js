// Runs a job again without editing it: node copy.js URL JOB
import { openPage, runInBrowser } from "./browser.js";

const [, , address, job] = process.argv;

await runInBrowser(address, async page => {
    await openPage(page, new URL(`job?id=${job}`, address).href);
    await page.getByRole("button", { name: "Run again…" }).click();
    await page.getByRole("button", { name: "Run k again" }).click();
    await page.waitForURL(url => url.searchParams.get("id") !== job);
});

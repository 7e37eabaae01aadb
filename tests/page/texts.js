// Text from users is shown as text, whatever it contains: node texts.js URL JOB ARGS...
import assert from "node:assert/strict";
import { openPage, runInBrowser } from "./browser.js";

const [, , address, job, size] = process.argv;

await runInBrowser(address, async page => {
    await openPage(page, new URL(`job?id=${job}`, address).href);
    await page.getByRole("button", { name: "Show all" }).click();
    await page.getByRole("button", { name: "Show less" }).waitFor();
    const args = page.getByRole("region", { name: "Args" });
    const text = await args.textContent();
    assert.equal(await page.evaluate("typeof hacked"), "undefined");
    assert.equal(await page.locator("main :is(script, img, iframe, style, b i)").count(), 0);
    assert.match(text, /<img src=x onerror=hacked=1>/);
    assert.match(text, /שלום עולם/);
    // Control characters, such as a right-to-left override or a bell, are shown as escapes.
    assert.match(text, /abc\\u202egnp\.exe/);
    assert.match(text, /bell\\u0007, escape\\u001b\[31m, nothing\\u0000/);
    assert.doesNotMatch(text, /[\u0000-\u0009\u000b-\u001f\u007f-\u009f\u202a-\u202e]/);
    assert.ok(text.length > Number(size), `${text.length} characters`);

    const wide = "document.documentElement.scrollWidth - document.documentElement.clientWidth";
    assert.ok(await page.evaluate(wide) <= 0, "a long word makes the page no wider");
    const high = await args.evaluate(one => one.getBoundingClientRect().height);
    assert.ok(high < 900, `long args scroll in their place: ${high} pixels`);

    // The same holds in a list, and for a search term.
    await openPage(page, new URL("jobs?q=<img%20src=x%20onerror=hacked=1>", address).href);
    assert.equal(await page.locator("main img").count(), 0);
    assert.equal(await page.evaluate("typeof hacked"), "undefined");
});

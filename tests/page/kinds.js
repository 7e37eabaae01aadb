// Tests the Kinds page after a deploy that made one kind slower and another fail: node kinds.js URL
import assert from "node:assert/strict";
import { runInBrowser } from "./browser.js";

const VERDICT_MS = 180_000; // the broker's percentiles cover more than a minute

await runInBrowser(process.argv[2], async page => {
    const heading = name => page.getByRole("heading", { level: 1, name });
    await page.keyboard.press("i");
    await heading(/^2 kinds got worse since workers restarted at/).waitFor({ timeout: VERDICT_MS })
        .catch(async () => assert.fail(await page.locator("main").innerText()));
    const rows = await page.locator("tbody tr").evaluateAll(all =>
        all.map(row => [row.cells[0].innerText, row.cells[2].innerText.replace(/^[\d.]+/, "N")]));
    assert.deepEqual(Object.fromEntries(rows.slice(0, 2)),
        { sync: "N× slower", resize: "fails on host-3" });
    assert.deepEqual(Object.fromEntries(rows.slice(2)), { mail: "", backlog: "" });

    await page.keyboard.press("n");
    await page.keyboard.press("Enter");
    await heading(rows[0][0]).waitFor();
    await page.locator(".chart canvas").nth(2).waitFor();
    await page.getByText("workers restarted").waitFor();
    await page.getByRole("link", { name: "All jobs of this kind" }).click();
    await page.getByRole("row").getByRole("link", { name: rows[0][0] }).first().waitFor();
    assert.equal(new URL(page.url()).searchParams.get("q"), `queue:default kind:${rows[0][0]}`);
});

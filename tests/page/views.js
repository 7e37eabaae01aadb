// Checks each view, wide and narrow, light and dark, for accessibility faults and horizontal
// overflow: node views.js URL VIEW...
import assert from "node:assert/strict";
import { findAxeViolations, openPage, runInBrowser } from "./browser.js";

const [, , address, ...views] = process.argv;
const found = [];
// Dark mode differs only in its colors, so only the rules for color are repeated.
const RULES = { light: undefined, dark: ["color-contrast", "link-in-text-block"] };

await runInBrowser(address, async page => {
    for (const width of [1440, 390]) {
        await page.setViewportSize({ width, height: 900 });
        for (const view of views) {
            await openPage(page, new URL(view, address).href);
            if (view.startsWith("job?")) await page.keyboard.press("?");
            const out = await page.evaluate(
                "document.documentElement.scrollWidth - document.documentElement.clientWidth");
            if (out > 0) found.push(`${view} ${width}: ${out} pixels too wide`);
            for (const [colorScheme, rules] of Object.entries(RULES)) {
                await page.emulateMedia({ colorScheme });
                for (const fault of await findAxeViolations(page, rules))
                    found.push(`${view} ${width} ${colorScheme}: ${fault}`);
            }
        }
    }
}, { expected: /status of 4(04|10)/ });

assert.deepEqual(found, []);

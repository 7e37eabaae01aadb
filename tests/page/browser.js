// A browser that looks at muster web, for tests. Whatever the page complains about is a failure.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { createInterface } from "node:readline";
import { chromium } from "playwright-core";

// The first has no windows or toolbars, and needs about half the processor time.
const BROWSERS = ["/usr/bin/chromium-headless-shell", "/usr/bin/chromium",
    "/usr/bin/chromium-browser", "/usr/bin/google-chrome"];
const AXE = createRequire(import.meta.url).resolve("axe-core/axe.min.js");

// Other tests set up networks, and then Chromium drops what it was loading: but not if this one has
// a network of its own (tests/integration/lib/main.py).
const OTHERS = "net::ERR_NETWORK_CHANGED";

/** Loads the page, again if it was dropped. `shows`: what is there when all has come. */
export async function open(page, address, shows = "h1") {
    for (const begun = Date.now();;) {
        try {
            const answer = await page.goto(address);
            await page.locator(shows).filter({ hasText: /\S/ }).waitFor({ timeout: 20000 });
            return answer;
        } catch (error) {
            if (Date.now() - begun > 60000) throw error;
            // A navigation that is still ending would interrupt the next one, and so on.
            await page.waitForTimeout(200);
        }
    }
}

/**
 * Calls `test` with a page at the address, then ends the browser. `more` makes further pages of the
 * same browser, which are listened to as well; `expected`: what the page may complain about.
 */
export async function browse(address, test, { expected = /^$/, ...options } = {}) {
    const executablePath = BROWSERS.find(existsSync);
    // It must not load a dropped page itself while open() does.
    const args = ["--no-sandbox", "--disable-auto-reload"];
    const browser = await chromium.launch({ executablePath, args });
    const context = await browser.newContext({ viewport: { width: 1440, height: 900 },
        ...options });
    const complaints = [];
    const more = async () => {
        const page = await context.newPage();
        page.on("console", said => {
            if (said.type() === "error" && !said.text().includes(OTHERS) &&
                !expected.test(said.text()))
                complaints.push(said.text());
        });
        page.on("pageerror", error => complaints.push(error.stack));
        page.on("dialog", dialog => complaints.push(`a dialog: ${dialog.message()}`));
        page.setDefaultTimeout(60000);
        return page;
    };
    try {
        const page = await more();
        await open(page, address);
        await test(page, more);
        assert.deepEqual(complaints, []);
    } finally {
        // A route's handler may still be fetching.
        for (const page of context.pages()) await page.unrouteAll({ behavior: "ignoreErrors" });
        await browser.close();
    }
}

/** Has the test in Python do something (lib/page.py), and waits until it is done. */
export async function ask(step) {
    lines ??= createInterface({ input: process.stdin })[Symbol.asyncIterator]();
    console.log(`do ${step}`);
    await lines.next();
}
let lines = null;

/** Stops listening to the test: else this process would not end. */
export const end = () => process.stdin.destroy();

/** What axe finds that keeps somebody from using the page: by all its rules, or by these. */
export async function faults(page, rules) {
    if (!await page.evaluate("Boolean(window.axe)")) {
        const { readFileSync } = await import("node:fs");
        await page.evaluate(readFileSync(AXE, "utf8"));
    }
    // Describing all that passed, and sending it here, would take longer than the checks.
    const violations = await page.evaluate(async runOnly =>
        (await window.axe.run({ resultTypes: ["violations"], runOnly })).violations, rules);
    return violations.filter(({ impact }) => ["serious", "critical"].includes(impact))
        .map(({ id, help, nodes }) => `${id}: ${help}: ${nodes.slice(0, 3)
            .map(node => `${node.target} ${node.failureSummary}`).join("; ")}`);
}

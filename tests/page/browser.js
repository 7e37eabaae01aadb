// Helpers for tests that drive muster web in a browser. Any error that the page logs fails the
// test.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { createInterface } from "node:readline";
import { chromium } from "playwright-core";

// The headless shell comes first: it has no windows or toolbars, and needs half the processor time.
const BROWSERS = ["/usr/bin/chromium-headless-shell", "/usr/bin/chromium",
    "/usr/bin/chromium-browser", "/usr/bin/google-chrome"];
const AXE = createRequire(import.meta.url).resolve("axe-core/axe.min.js");

// Chromium drops its requests with this error when another test sets up a network. That does not
// happen if this test has a network of its own (tests/integration/lib/main.py).
const OTHERS = "net::ERR_NETWORK_CHANGED";

// A view's heading, but not that of the placeholder that waits for the first answer.
const LOADED = "h1:not([aria-busy=true] *)";

/** Loads the page until the selector `shows` appears, and retries if Chromium dropped the load. */
export async function openPage(page, address, shows = LOADED) {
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
 * Calls `test` with a page at the address, and then closes the browser. The test's second argument
 * opens more pages, whose errors count too. `expected` matches the errors that are allowed.
 */
export async function runInBrowser(address, test, { expected = /^$/, ...options } = {}) {
    const executablePath = BROWSERS.find(existsSync);
    // Chromium must not reload a dropped page by itself while openPage() does.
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
        await openPage(page, address);
        await test(page, more);
        assert.deepEqual(complaints, []);
    } finally {
        // A route's handler may still be fetching.
        for (const page of context.pages()) await page.unrouteAll({ behavior: "ignoreErrors" });
        await browser.close();
    }
}

/** Asks the Python test (lib/page.py) to do a step, and waits until it is done. */
export async function runPythonStep(step) {
    lines ??= createInterface({ input: process.stdin })[Symbol.asyncIterator]();
    console.log(`do ${step}`);
    await lines.next();
}
let lines = null;

/** Closes the input from the Python test, which would otherwise keep this process alive. */
export const closeStdin = () => process.stdin.destroy();

/** Returns the serious accessibility violations that axe finds, by all rules or by `rules`. */
export async function findAxeViolations(page, rules) {
    if (!await page.evaluate("Boolean(window.axe)")) {
        const { readFileSync } = await import("node:fs");
        await page.evaluate(readFileSync(AXE, "utf8"));
    }
    // Only violations are requested, because reporting the passed checks takes longer than they do.
    const violations = await page.evaluate(async runOnly =>
        (await window.axe.run({ resultTypes: ["violations"], runOnly })).violations, rules);
    return violations.filter(({ impact }) => ["serious", "critical"].includes(impact))
        .map(({ id, help, nodes }) => `${id}: ${help}: ${nodes.slice(0, 3)
            .map(node => `${node.target} ${node.failureSummary}`).join("; ")}`);
}

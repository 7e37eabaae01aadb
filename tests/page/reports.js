// Tests that the views report what is true in less common situations: node reports.js URL CASE ...
import assert from "node:assert/strict";
import { closeStdin, openPage, runInBrowser, runPythonStep } from "./browser.js";

const [, , address, name, ...words] = process.argv;

const heading = (page, name) => page.getByRole("heading", { level: 1, name });
const button = (page, name) => page.getByRole("button", { name });
const row = (page, name) => page.getByRole("row", { name });
const open = (page, view) => openPage(page, new URL(view, address).href);

const CASES = {
    async kindsWithoutWorker(page) {
        const missing = row(page, /^No worker for ocr, pdf in default/);
        await missing.waitFor();
        await row(page, /^No free slot for default/).waitFor();
        assert.equal(await row(page, /^No worker/).count(), 1, "a drained worker is not missing");
        await missing.getByRole("link", { name: "How to fix" }).click();
        await heading(page, "ocr is waiting: no worker of queue default handles it").waitFor();
        await open(page, "queue?name=default");
        await heading(page, "default is waiting: no worker handles ocr").waitFor();
    },

    async refusedRetry(page) {
        await open(page, "errors");
        await button(page, "Retry 3…").click();
        await button(page, "Retry one").waitFor();
        await runPythonStep("delete the newest");
        await button(page, "Retry one").click();
        await page.getByRole("alert").getByText(/^Not retried: \w/).waitFor();
        assert.equal(await page.getByText("Retried one").count(), 0);

        // The next press takes another job.
        await button(page, "Retry one").click();
        await page.getByText("Retrying one: waiting to start").waitFor();
        await runPythonStep("cancel");
        await page.getByText("Retried one: it was cancelled").waitFor();
    },

    async logBursts(page, job) {
        await open(page, `job?id=${job}`);
        const log = page.getByRole("log");
        const burst = async last => {
            await runPythonStep(last);
            await log.getByText(last, { exact: true }).waitFor();
        };
        await button(page, "All 100 lines").click();
        await burst("200");
        assert.equal(await log.evaluate(box => box.scrollTop), 0, "the reader is at the top");

        // The number of lines stops growing at 2,000.
        await log.evaluate(box => box.scrollTo(0, box.scrollHeight));
        for (const last of ["300", "2100", "2200"]) {
            await burst(last);
            await page.waitForFunction(
                box => box.scrollHeight - box.scrollTop - box.clientHeight < 2,
                await log.elementHandle());
        }
    },

    async workersWithOneName(page) {
        await open(page, "workers");
        const rows = row(page, /^app/);
        for (const text of ["first", "second", "all failing"]) {
            await rows.getByText(text).first().waitFor();
            assert.equal(await rows.getByText(text).count(), 1, text);
        }
        assert.equal(await row(page, /first.*second|second.*first/).count(), 0);
    },

    async weekdays(page, ...pairs) {
        await open(page, "schedules");
        for (const [days, text] of pairs.map(pair => pair.split("=")))
            await row(page, `days-${days}`).getByText(new RegExp(`^${text} 09:00 UTC`)).first()
                .waitFor();
    },

    async limitedWorkers(page, token) {
        await open(page, "workers");
        await page.getByLabel("Token").fill(token);
        await button(page, "Sign in").click();
        await heading(page, "Only a token for all queues can view the workers").waitFor();
    },

    async failedSignOut(page, token) {
        await page.getByLabel("Token").fill(token);
        await button(page, "Sign in").click();
        await button(page, "Sign out").waitFor();
        await page.route("**/v1/session", route => route.abort(), { times: 1 });
        await button(page, "Sign out").click();
        await page.getByRole("alert").getByText("Not signed out: muster web is not responding")
            .waitFor();
        await button(page, "Sign out").click();
        await heading(page, "Sign in with a token").waitFor();
    },
};

await runInBrowser(address, page => CASES[name](page, ...words),
    { expected: /status of 40[13]|ERR_FAILED/ });
closeStdin();

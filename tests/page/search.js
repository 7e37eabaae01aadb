// Tests what a search means, and which pages its list is made of: node search.js URL CASE [TIME]
import assert from "node:assert/strict";
import { closeStdin, runInBrowser, runPythonStep } from "./browser.js";

const [, , address, name, time] = process.argv;

const heading = (page, name) => page.getByRole("heading", { level: 1, name, exact: true });
const button = (page, name) => page.getByRole("button", { name });

async function search(page, text, title) {
    await page.getByRole("combobox").fill(text);
    await page.keyboard.press("Enter");
    await heading(page, title).waitFor();
}

/** Asks for older jobs, and lets them arrive only after `replaceList` has run. */
async function delayOlderPage(page, replaceList) {
    let hold;
    const held = new Promise(resolve => { hold = resolve; });
    await page.route("**/v1/jobs?*before=*",
        async route => hold({ route, response: await route.fetch() }), { times: 1 });
    await button(page, "Show older").click();
    const { route, response } = await held;
    await replaceList();
    await route.fulfill({ response });
    await (await route.request().response()).finished();
    await button(page, "Stop").waitFor({ state: "detached" });
}

const CASES = {
    async numbers(page) {
        await search(page, "471", "1 job with 471");
        await page.getByRole("link", { name: "Look inside longer words, too" }).click();
        await heading(page, "2 jobs with 471").waitFor();
        await search(page, "471 kind:none", "1 none job with 471");
        await search(page, "471 customer", "2 jobs with 471 and customer");
    },

    mail: page => search(page, "OrderMailer#receipt", "1 job with ordermailer and receipt"),

    async words(page) {
        for (const [text, title] of [
            ["token expired", "1 job with token and expired"],
            ["state:parked token expired", "1 parked job with token and expired"],
            ['"token expired"', "1 job with token and expired"],
            ["“expired token”", "1 job with expired and token"],
            ["failed to sync", "1 job with failed and to and sync"],
            ["expired state:parked", "1 parked job with expired"],
            ['"sync until:noon"', "1 job with sync and until:noon"],
            ['for "Ödön"', "1 job with for and Ödön"],
            ["expired", "No expired jobs"],
            ["parked kind:sync userId:17", "1 parked sync job with userid:17"],
            ['"expired" "until:noon"', "1 job with expired and until:noon"],
        ]) await search(page, text, title);

        // The links that the page builds keep these words as words.
        const states = page.getByRole("navigation", { name: "States" });
        await states.getByRole("link", { name: "parked" }).click();
        await heading(page, "1 parked job with expired and until:noon").waitFor();
        await states.getByRole("link", { name: "all" }).click();
        await heading(page, "1 job with expired and until:noon").waitFor();

        await search(page, "Ödön", "1 job with Ödön");
        assert.equal(await page.locator("mark").textContent(), "Ödön");

        await search(page, "parked token", "No jobs with parked and token");
        await page.getByRole("link", { name: "state:parked token" }).click();
        await heading(page, "1 parked job with token").waitFor();
    },

    async sinceWithEnded(page) {
        await search(page, "since:2099-01-01 ended:1h", /^No jobs since .* ended since [^,]*\d$/);
        await search(page, `since:${time} ended:1h`, /^1 job since /);
        await search(page, "since:1h ended:1h", /^The newest 100 jobs since /);
    },

    async distantTimes(page) {
        for (const past of ["999999999999d", "99999d", `${"9".repeat(400)}m`, "1900-01-01"]) {
            await search(page, `since:${past}`, /^1 job since /);
            await search(page, `until:${past}`, /^No jobs until /);
            await search(page, `ended:${past}`, /^1 job ended since /);
        }
        await search(page, "since:+275760-09-13", /^No jobs since /);
        await search(page, "until:+275760-09-13", /^1 job until /);
    },

    async restartAfterOrder(page) {
        await search(page, "state:scheduled", "The newest 100 of 150 scheduled jobs");
        await delayOlderPage(page, async () => {
            await page.getByRole("checkbox", { name: "Select all" }).check();
            for (const label of ["Select all that match", "Cancel all 150…", "Cancel 150"])
                await button(page, label).click();
            await heading(page, "No scheduled jobs").waitFor();
        });
        assert.equal(await page.locator("tbody [data-state=scheduled]").count(), 0);
    },

    async restartWithNewer(page) {
        await search(page, "state:scheduled", "The newest 100 of 150 scheduled jobs");
        await delayOlderPage(page, async () => {
            await runPythonStep("submit more");
            await button(page, "Show 100 newer").click();
        });
        assert.equal(await page.locator("tbody tr").count(), 100);
    },
};

await runInBrowser(address, CASES[name]);
closeStdin();

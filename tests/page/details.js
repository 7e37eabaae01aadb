// The second half of find.js: matches in fields, confirmations, and keeping the focus in place.
import assert from "node:assert/strict";
import { findAxeViolations, openPage } from "./browser.js";

const waitForHeading = (page, name) => page.getByRole("heading", { level: 1, name }).waitFor();
const findButton = (page, name) => page.getByRole("button", { name, exact: true });
const buttonPositions = buttons => buttons.evaluateAll(all =>
    all.map(one => ["x", "y", "width"].map(what => one.getBoundingClientRect()[what])));

async function searchAndWait(page, text, said) {
    await page.getByRole("combobox").fill(text);
    await page.keyboard.press("Enter");
    await waitForHeading(page, said);
}

export async function checkFieldMatches(page) {
    const details = () => page.locator("tbody .fill").allTextContents();
    const marks = () => page.locator("tbody mark").allTextContents();
    await searchAndWait(page, "mail.send 4711", "1 job with mail.send and 4711");
    assert.deepEqual(await marks(), ["mail.send", "4711"]);
    assert.deepEqual(await details(), ["order: 4711, to: Ada, result: 5"]);
    await searchAndWait(page, "mail.send", /jobs with mail.send$/);
    assert.ok((await details()).includes("Ada, order 4711: 5"));
    await searchAndWait(page, "needle", "1 job with needle");
    assert.match((await details())[0], /^note: …[hay ]{24}needle[hay ]{80}…, userId: 170, /);
    await searchAndWait(page, "userId:17", "1 job with userid:17");
    assert.deepEqual(await marks(), ["userId: 17"]);
    await searchAndWait(page, "userId:17*", "2 jobs with userid:17*");
    await searchAndWait(page, "schedule:daily", "1 job with schedule:daily");
    assert.deepEqual(await marks(), ["schedule: daily"]);
    await searchAndWait(page, "worker:worker userId:17", "1 job with worker:worker and userid:17");
    assert.deepEqual(await marks(), ["worker: worker", "userId: 17"]);
    await searchAndWait(page, "group:acme", "1 job of group acme");
    await page.getByRole("link", { name: "Look in args and errors, too" }).click();
    await waitForHeading(page, "2 jobs with group:acme");
    await searchAndWait(page, "batch:march", "1 job of batch march");
    await searchAndWait(page, "state:failed", "4 failed jobs");

    // A parked job shows its args beside its error.
    await searchAndWait(page, "state:parked userId:17", "1 parked job");
    assert.match((await details())[0], /refused.*userId: 17/);
    await searchAndWait(page, "state:parked kind:bad", "3 parked bad jobs");
    assert.match((await details())[0], /refused.*userId 17/);

    // The keys j and k move within the list.
    const address = page.url(), focused = () => page.evaluate(
        "document.activeElement.closest('tr')?.sectionRowIndex");
    for (const [key, row] of [["j", 0], ["j", 1], ["j", 2], ["k", 1]]) {
        await page.keyboard.press(key);
        assert.equal(await focused(), row);
    }
    assert.equal(page.url(), address);
}

export async function checkConfirmations(page) {
    const orders = [];
    page.on("request", one => one.method() === "POST" && orders.push(one.url()));
    const still = async (buttons, change) => {
        const before = await buttonPositions(buttons);
        await change();
        assert.deepEqual(await buttonPositions(buttons), before);
    };

    await page.getByRole("link", { name: "bad", exact: true }).first().click();
    await waitForHeading(page, /^bad failed/);
    assert.deepEqual(await page.locator("tbody tr:not(.more) td:first-child").allTextContents(),
        ["2", "1"], "attempts have numbers");
    await still(page.locator("main > .head button"), async () => {
        await findButton(page, "Delete…").click();
        await page.getByText("This permanently deletes 1 job").waitFor();
        await findButton(page, "Copy as command").click();
        await findButton(page, "Copied").waitFor();
    });
    await findButton(page, "Keep").click();
    await findButton(page, "Delete…").click();
    assert.deepEqual(orders, []);
    await findButton(page, "Delete 1 job").click();
    await waitForHeading(page, "2 parked jobs");

    await page.getByRole("checkbox", { name: "Select all" }).check();
    await still(page.locator(".bar > button"), async () => {
        await findButton(page, "Copy IDs").click();
        await findButton(page, "Copied").waitFor();
        await findButton(page, "Delete 2…").dblclick();
        await page.getByText("This permanently deletes 2 jobs").waitFor();
        assert.deepEqual(await findAxeViolations(page), []);
        assert.equal(orders.length, 1);
        await findButton(page, "Delete 2").click();
        await page.getByText("2 deleted").waitFor();
    });
}

/**
 * Fakes a history in which two slots ran long jobs for three minutes, and then one ran short jobs.
 */
export async function checkLongJobBars(page, address) {
    const steps = (first, then) => [...Array(18).fill(first), ...Array(6).fill(then)];
    const [worker] = await (await page.request.get(`${address}/v1/workers`)).json();
    await page.route("**/v1/workers/history", route => route.fulfill({ json: {
        from: new Date(Date.now() - 300000).toISOString(), step_s: 10, events: [],
        workers: [{ ...worker, running: steps(2, 1), long: steps(2, 0) }] } }));
    // On a busy machine, the job that really runs has become a long one by now.
    await page.route("**/v1/jobs?state=running*", route => route.fulfill({ json: { jobs: [] } }));
    await openPage(page, `${address}/workers`);
    await page.locator("tbody rect.busy").waitFor();
    assert.equal(await page.locator("tbody rect[data-state=running]:not(.busy)").count(), 2);
}

// Limits and groups, from Home to the job that blocks a group: node limits.js URL PARKED BEHIND
import assert from "node:assert/strict";
import { findAxeViolations, runInBrowser } from "./browser.js";

const [, , address, parked, behind] = process.argv;
const ODD = '<b>Müller & "Söhne"</b> \\u202e/?#%+';

await runInBrowser(address, async page => {
    const heading = name => page.getByRole("heading", { level: 1, name }).waitFor();
    const link = name => page.getByRole("link", { name, exact: true });
    const press = (name, within = page) => within.getByRole("button", { name }).click();
    const fill = (name, text) => page.getByRole("combobox", { name, exact: true }).fill(text);
    const row = text => page.getByRole("row").filter({ hasText: text });
    const shown = () => new URL(page.url()).searchParams.get("id");

    // The failed job and its group need attention. A limit does not, however long it has applied.
    await page.route("**/v1/queues", async route => {
        const response = await route.fetch(), queues = await response.json();
        await route.fulfill({ response, json: queues.map(one =>
            ({ ...one, ready: 500, oldest_ready_s: 600, submitted_per_s: 9 })) });
    });
    await page.reload();
    await row(`1 job is waiting in group ${ODD}.`).waitFor();
    await heading("2 things need attention");
    await row("held back").waitFor();
    await page.unrouteAll({ behavior: "wait" });

    await link("default").click();
    await heading("22 jobs are held back in default");
    await page.getByRole("img", { name: /^Jobs since .*blocked 22/ }).waitFor();
    await page.locator("dt", { hasText: "Workers" }).waitFor();
    await page.setViewportSize({ width: 1280, height: 900 });
    assert.equal(await page.locator(".facts dt").evaluateAll(all =>
        new Set(all.map(one => one.offsetTop)).size), 1, "lines of figures");
    await page.getByRole("row", { name: /^blocked .*good/ }).first().waitFor();
    await link("tenant-18").waitFor();
    await press("Next");
    await link("tenant-20").waitFor();
    await press("Previous");

    await press("New limit…");
    await fill("Concurrency", "3");
    await fill("Rate", "5");
    await press("Set limit");
    await page.getByRole("alert").filter({ hasText: "rate: " }).waitFor();
    await page.setViewportSize({ width: 390, height: 900 });
    assert.deepEqual(await findAxeViolations(page), []);
    assert.equal(await page.evaluate("document.documentElement.scrollWidth"), 390);
    await page.setViewportSize({ width: 1440, height: 900 });
    await fill("Rate", "600/1m");
    await press("Set limit");
    await press("Change…", row("3 at a time, 600/1m"));
    await fill("Concurrency", "");
    await press("Set limit");
    await row("3 at a time").waitFor({ state: "detached" });
    await press("Remove limit", row("600/1m"));
    await row("600/1m").waitFor({ state: "detached" });
    await press("New limit…");
    await fill("Max waiting", "20");
    await press("Set limit");
    await row("at most 20 waiting").waitFor();
    await page.goBack();
    await row("queue default is refusing new jobs").waitFor();
    await page.goForward();
    await press("Remove limit", row("at most 20 waiting"));
    await row("at most 20 waiting").waitFor({ state: "detached" });

    // A kind's limit is listed in a queue that has such jobs, or after it was set on this page.
    await row("kind good").waitFor();
    assert.equal(await row("kind none").count(), 0);
    await press("New limit…");
    await press("A kind");
    await fill("Kind", "later");
    await fill("Concurrency", "7");
    await press("Set limit");
    await row("kind later").waitFor();
    await press("Show 1 for other kinds");
    await press("Lift hold", row("kind none"));
    await row("kind none").waitFor({ state: "detached" });

    // A group links to its jobs. Blocked jobs are not shown as scheduled.
    await link(ODD).click();
    await heading(`2 jobs of group ${ODD} in default`);
    await page.getByRole("banner").getByRole("link", { name: "Jobs" }).click();
    await link("1 scheduled").click();
    await heading("1 scheduled job");
    await link("22 blocked").click();
    await heading("22 blocked jobs");
    await row(behind).getByRole("link", { name: "good" }).click();
    await heading("good is waiting: another job of its group goes first");
    await page.getByText(/is parked/).waitFor();
    await link("View the job ahead").click();
    await page.getByText("doc:42, until started").waitFor();
    assert.equal(shown(), parked);

    await press("Run again…");
    await press("Run bad again");
    await heading(/^bad is waiting/);
    await page.getByText(`${ODD}, in order`).waitFor();
    await page.getByText("doc:42, until started").waitFor();

    await link(ODD).click();
    await press("New job…");
    await fill("Kind", "good");
    await page.getByLabel("In order within its group").check();
    await press("Run good");
    await heading(/^good is waiting/);
    await page.getByText(`${ODD}, in order`).waitFor();

    // A finished job can be deleted on its page.
    await press("Cancel…");
    await press("Cancel 1 job");
    await heading("good was cancelled");
    await press("Delete…");
    await press("Delete 1 job");
    await heading(/^No cancelled jobs/);
}, { expected: /status of 4(00|10)/ });

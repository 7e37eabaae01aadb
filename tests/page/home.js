// Tests the problems that Home lists, and how each is resolved there: node home.js URL
import assert from "node:assert/strict";
import { closeStdin, openPage, runInBrowser, runPythonStep } from "./browser.js";

await runInBrowser(process.argv[2], async (page, more) => {
    const heading = text => page.getByRole("heading", { level: 1, name: text }).waitFor();
    const row = text => page.getByRole("row", { name: text });

    await row(/^No free slot for low .* 1 job is waiting\. The only slot is taken by 1 long job \(/)
        .waitFor();

    // Fake slots for short jobs that have ended since the worker listed them.
    await page.route("**/v1/workers", async route => {
        const workers = await (await route.fetch()).json();
        const small = workers.find(one => one.name === "small");
        Object.assign(small, { slots: 3, running: 3, jobs: [...small.jobs, "ended", "ended too"] });
        await route.fulfill({ json: workers });
    });
    await page.reload();
    await row("No worker for nobody").waitFor();
    assert.equal(await row(/^No free slot/).count(), 0);
    await page.unrouteAll({ behavior: "wait" });

    await runPythonStep("cancel");
    await heading("3 things need attention");
    await row("No worker for nobody").waitFor();
    const bad = row("1 bad job failed"), again = bad.getByRole("button", { name: "Retry" });
    // The job fails again at once, and the page would replace these words when it learns that.
    const retried = bad.getByText("1 retried").waitFor();
    await page.route(/\/v1\/errors/, route => retried.then(() => route.continue()));
    await again.click();
    await retried;
    await page.unrouteAll({ behavior: "wait" });
    await again.waitFor();  // The job has failed again.
    await row("3 worse jobs failed").getByRole("button", { name: "Retry 3…" }).click();

    // An open panel stays until it is closed, and says what was done.
    await page.getByRole("button", { name: "Retry all 3" }).click();
    await page.getByText("3 retried").waitFor();
    await heading("2 things need attention");
    await row("3 worse jobs failed").getByRole("button", { name: "Close" }).click();
    await row("3 worse jobs failed").waitFor({ state: "detached" });

    const queues = page.getByRole("table").last();
    assert.match(await queues.getByRole("row", { name: /^idle\b/ }).textContent(), /empty/);
    const columns = await queues.locator("thead tr > *").allTextContents();
    assert.equal(await queues.getByRole("row", { name: /^idle\b/ }).locator("> *")
        .nth(columns.indexOf("Scheduled")).textContent(), "1");
    await page.setViewportSize({ width: 1200, height: 900 });
    assert.equal(await page.evaluate("document.documentElement.scrollWidth"), 1200);
    await page.getByRole("button", { name: "3 days" }).click();
    await page.getByRole("button", { name: "Done" }).click();
    assert.equal(await queues.locator("tbody svg").count(), 4);

    // Many backed-up queues are reported as one problem.
    const names = [1, 2, 3, 4].map(number => `full-${number}`);
    const change = (what, turn) => page.route(`**/v1/${what}`, async route => {
        const response = await route.fetch();
        await route.fulfill({ response, json: turn(await response.json()) });
    });
    await change("workers", all => all.map(one => ({ ...one, queues: [...one.queues, ...names] })));
    await change("queues", all => [...all, ...names.map(name =>
        ({ ...all[0], queue: name, ready: 20, oldest_ready_s: 600, oldest_waiting_s: 600,
            parked: 0 }))]);
    await row(/^4 queues are backed up .* full-1, full-2 and 2 more/).waitFor();

    // Names that are numbers must not be merged into one entry.
    const time = new Date().toISOString();
    const missed = { nominal_time: time, verdict: "missed", reason: "window", job: null,
        judged_at: time, first_time: null, count: null };
    let schedules = ["1", "2"];
    await change("schedules", () => schedules.map(name => ({ name, missed, error: null,
        owed_since: null, next: [] })));
    await page.route("**/v1/schedules/*/runs?*", route =>
        route.fulfill({ json: { runs: [missed] } }));
    await page.route("**/v1/schedules/1/backfill?*", route =>
        route.fulfill({ json: { fired: 1, waiting: 0, next: null } }));
    await row("1 missed a run").getByRole("button", { name: "Run now" }).click();
    await row("1 missed a run").getByText("Started").waitFor();
    schedules = ["2"];
    await row("1 missed a run").waitFor({ state: "detached" });
    await row("2 missed a run").getByRole("button", { name: "Run now" }).waitFor();

    // With many schedules, Home reads the history of none.
    const histories = [];
    schedules = Array.from({ length: 2000 }, (_, at) => `many-${at}`);
    page.on("request", asked => asked.url().includes("/many-") && histories.push(asked.url()));
    await row("2,000 schedules missed runs").waitFor();
    assert.deepEqual(histories, []);

    // The page asks again for muster web's stored events if it got no answer.
    const late = await more(), event = { topic: "worker.lost", worker: "w-9", time: new Date() };
    let away = true;
    await late.route("**/v1/workers/history", route => away ? route.abort()
        : route.fulfill({ json: { workers: [], events: [event] } }));
    await openPage(late, process.argv[2]);
    await late.getByRole("heading", { level: 1, name: /need attention/ }).waitFor();
    away = false;
    await late.getByRole("row", { name: /^w-9 was lost/ }).waitFor();

    // A worker that is set aside needs attention, and one that is on trial does not yet.
    const failing = await more();
    const fault = { code: "exit_1", message: "<no folder>", since: new Date() };
    await failing.route("**/v1/workers", async route => {
        const [first, ...rest] = await (await route.fetch()).json();
        const kinds = [{ ...fault, kind: "scan", status: "set_aside" },
            { ...fault, kind: "print", status: "on_trial" }];
        await route.fulfill({ json: [{ ...first, name: "stray", failing: kinds }, ...rest] });
    });
    await openPage(failing, process.argv[2]);
    await failing.getByRole("row", { name: /^stray is set aside for scan .*<no folder>/ })
        .getByRole("link", { name: "View" }).click();
    await failing.getByText("on trial for print").first().waitFor();
    const resumed = failing.waitForRequest(/\/v1\/workers\/\w+\/resume/);
    await failing.getByRole("button", { name: "Resume" }).first().click();
    await resumed;
    await openPage(failing, process.argv[2]);
    await failing.getByRole("row", { name: /^stray is set aside/ }).waitFor();
    assert.equal(await failing.getByRole("row", { name: /^stray .*print/ }).count(), 0);
    await failing.unrouteAll({ behavior: "wait" });
    await failing.close();  // A browser has only six connections, and each page holds one.

    // Problems of workers appear only once the session is known, and then all at once.
    const slow = await more();
    const harmless = [{ ...event, worker: "w-idle", code: "idle" },
        { ...event, worker: "w-old", time: new Date(Date.now() - 20 * 60000) }];
    await slow.route("**/v1/workers/history", route =>
        route.fulfill({ json: { workers: [], events: [...harmless, event] } }));
    await slow.route("**/v1/session", async route => {
        await slow.waitForTimeout(1000);
        await route.continue();
    });
    await openPage(slow, process.argv[2]);
    await slow.getByRole("heading", { level: 1, name: /need attention/ }).waitFor();
    assert.equal(await slow.getByRole("row", { name: /^w-9 was lost/ }).count(), 1);
    assert.equal(await slow.getByRole("row", { name: /^w-(idle|old) was lost/ }).count(), 0);

    // With several brokers, the page reports each one's problems.
    const both = await more();
    const told = (shard, host, code) => `data: ${JSON.stringify({ topic: "broker.stats", shard,
        host, epoch: 1, time: new Date(), ready: 0, running: 0, scheduled: 0, parked: 0, workers: 1,
        health: { healthy: false, reasons: [{ code, text: "look at it" }],
            warnings: [{ code: "no_standby", text: "start one" }] } })}\n\n`;
    await both.route("**/v1/events?*", route => route.fulfill({ contentType: "text/event-stream",
        body: told(7, "host-a", "disk_reserve") + told(8, "host-b", "clock_jumped") }));
    await openPage(both, process.argv[2]);
    await both.getByRole("row", { name: /disk is full.*Shard 7 on host-a: look at it/ }).waitFor();
    await both.getByRole("row", { name: /clock jumped.*host-b: look at it/ }).waitFor();
    await both.getByRole("row", { name: /standby is gone.*host-b: start one/ }).waitFor();
}, { expected: /ERR_FAILED/ });
closeStdin();

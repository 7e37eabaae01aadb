// The page shows three shards as one system, and reports a missing one:
// node shards.js URL ENDPOINT...
import assert from "node:assert/strict";
import { closeStdin, findAxeViolations, openPage, runInBrowser, runPythonStep } from "./browser.js";

const [, , address, ...endpoints] = process.argv;

await runInBrowser(address, async (page, more) => {
    const heading = name => page.getByRole("heading", { level: 1, name }).waitFor();
    const visit = view => openPage(page, new URL(view, address).href);
    const row = name => page.getByRole("row", { name });
    const first = (text, on = page) => on.getByRole("row").first().filter({ hasText: text });

    await visit("workers");
    await heading("1 worker connected");
    await page.getByText("3 of 6 slots busy").waitFor();
    await row(/^worker .* 3 of 6 /).getByRole("button", { name: "worker" }).click();
    await page.getByText("3 free slots").waitFor();
    await visit("queue?name=default");
    await row(/^queue default 2 at a time ?, on each of 3 shards 3 running/).waitFor();
    await page.locator(".facts div", { hasText: /^Workers\s*1$/ }).waitFor();
    await visit("");
    await heading("Nothing needs attention");
    await page.getByText("1 worker, 3 jobs running, 3 free slots.").waitFor();

    await runPythonStep("pause at shard 1");
    await row(/^mail .*partly paused/).waitFor();
    await visit("queue?name=mail");
    await heading("mail is paused on some shards");
    await page.getByRole("button", { name: "Resume mail" }).click();
    await heading("6 jobs are scheduled in mail");
    await visit("");

    // An open page notices the missing shard, and every view reports it.
    await runPythonStep("kill 1");
    await heading("1 thing needs attention");
    await first(`Shard 1 is not respondingThe jobs of shard 1 (${endpoints[1]})`).waitFor();
    for (const view of ["jobs", "errors", "workers", "queue?name=mail"]) {
        await visit(view);
        await page.getByRole("alert").getByText("Shard 1 is not responding").waitFor();
    }
    assert.deepEqual(await findAxeViolations(page), []);
    await runPythonStep("start 1");
    await page.getByRole("alert").waitFor({ state: "detached" });

    // The page shows the worst broker's health, even in a window that gets no events.
    await runPythonStep("fill a queue of shard 2");
    const polling = await more();
    await polling.route("**/v1/events?*", route => route.abort());
    await openPage(polling, address);
    await first(/A queue is full.*Shard 2 on /, polling).waitFor();
    await polling.close();

    // Home does not wait for the schedules, which are stored in shard 0.
    await runPythonStep("kill 0");
    await visit("");
    await heading("2 things need attention");
    await first("Shard 0 is not responding").waitFor();
    await runPythonStep("kill 1");
    await first("2 shards are not responding").waitFor();
}, { expected: /status of 50[34]|ERR_FAILED/ });
closeStdin();

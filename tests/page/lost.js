// Tests connections that die silently, as when a router forgets them: node lost.js URL
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { closeStdin, openPage, runInBrowser, runPythonStep } from "./browser.js";

const [, , address] = process.argv;

/** A proxy between the browser and muster web, which discards the data of lost connections. */
const { hostname, port } = new URL(address), lines = new Set();
let away = false;
const router = createServer(near => {
    const far = connect(Number(port), hostname), line = [near, far];
    const drop = () => { line.forEach(end => end.destroy()); lines.delete(line); };
    for (const end of line) end.on("error", () => {}).on("close", drop);
    lines.add(line);
    near.on("data", text => { line.streams ||= text.includes("GET /v1/events?"); });
    near.pipe(far);
    far.pipe(near);
    if (away) silenceConnection(line);
});
const silenceConnection = ([near, far]) => {
    near.unpipe(far).resume();
    far.unpipe(near).resume();
};
const silenceAllConnections = () => { away = true; lines.forEach(silenceConnection); };
router.listen(0, "127.0.0.1");
await once(router, "listening");

await runInBrowser(`http://127.0.0.1:${router.address().port}/jobs`, async (page, more) => {
    const alert = page.getByRole("alert").filter({ hasText: "muster web is not responding" });
    const lives = async newer => {
        await runPythonStep("submit a job");
        await page.getByRole("button", { name: `Show ${newer} newer` }).waitFor();
    };
    await lives(1);

    // The button asks again at once. It is clicked during the outage, since it disappears as soon
    // as the page reconnects. A hidden page does not ask by itself, so only the button can.
    silenceAllConnections();
    await alert.waitFor();
    await page.evaluate(() =>
        Object.defineProperty(document, "hidden", { value: true, configurable: true }));
    await Promise.all([page.waitForRequest("**/v1/stats?*"),
        page.getByRole("button", { name: "Try again" }).click()]);
    await page.evaluate(() => delete document.hidden);

    // The page finds out by itself that new connections work.
    away = false;
    await alert.waitFor({ state: "detached" });
    await lives(2);

    // A slow connection is not given up again and again.
    const slow = await more(), failed = [];
    slow.on("requestfailed", one => one.url().includes("/v1/stats") && failed.push(one));
    await slow.route("**/v1/events?*", route => route.abort());
    await slow.route("**/v1/stats?*", async route => {
        await slow.waitForTimeout(7000);
        await route.continue();
    });
    const answer = () => slow.waitForResponse("**/v1/stats?*");
    await openPage(slow, new URL("jobs", address).href);
    const answers = answer().then(answer);

    // Only the event stream is lost, while nothing happens. It restarts without the user noticing.
    [...lines].filter(line => line.streams).forEach(silenceConnection);
    await page.waitForRequest("**/v1/events?*");
    assert.equal(await alert.count(), 0);
    await answers;
    assert.deepEqual(failed, []);
    await slow.unrouteAll({ behavior: "ignoreErrors" });
    await slow.close();

    // If one answer never comes while all others do, the page asks again after a while. It keeps
    // waiting for an order, though, because that may have been carried out.
    const late = await more(), held = [];
    await late.addInitScript(() => {
        const { setTimeout } = window;
        window.setTimeout = (run, ms, ...more) =>
            setTimeout(run, ms > 60000 ? ms / 10 : ms, ...more);
    });
    await openPage(late, new URL("queue?name=default", address).href);
    await late.route("**/pause", route => { held.push(route); });
    await late.getByRole("button", { name: "Pause default" }).click();
    await late.route("**/v1/jobs?*", route => { held.push(route); }, { times: 1 });
    await late.waitForEvent("requestfailed", one => one.url().includes("/v1/jobs?"));
    assert.equal(held.length, 2);
    await held[0].continue();
    await late.getByRole("heading", { level: 1, name: "default is paused" }).waitFor();
}, { expected: /ERR_CONNECTION|ERR_EMPTY|ERR_FAILED/ });
router.close();
closeStdin();

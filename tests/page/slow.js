// Tests the page on a slow connection, as in a train: node slow.js URL JOB
import assert from "node:assert/strict";
import { openPage, runInBrowser } from "./browser.js";

const [, , address, job] = process.argv;
const SLOW = { offline: false, latency: 300, downloadThroughput: 50000, uploadThroughput: 20000 };

await runInBrowser(address, async (_, more) => {
    const page = await more();
    const session = await page.context().newCDPSession(page);
    await session.send("Network.enable");
    await session.send("Network.emulateNetworkConditions", SLOW);
    let retries = 0;
    page.on("request", request => { retries += request.url().includes("/retry?"); });

    await openPage(page, address);
    await page.getByRole("heading", { level: 1, name: "1 thing needs attention" }).waitFor();
    // A view loads on the click. Until it arrives, it has a placeholder, and the address is right.
    await page.getByRole("link", { name: "Jobs", exact: true }).click();
    await page.getByRole("link", { name: "bad" }).click();
    await page.getByRole("heading", { level: 1, name: /^bad failed/ }).waitFor();
    assert.equal(new URL(page.url()).searchParams.get("id"), job);

    // Pressing a button twice sends only one request.
    const button = page.getByRole("button", { name: "Retry", exact: true });
    const answered = page.waitForResponse(answer => answer.url().includes("/retry?"));
    await button.dblclick();
    await answered;
    await page.getByRole("heading", { level: 1, name: /^bad failed/ }).waitFor();
    assert.equal(retries, 1);

    // The connection is down for longer than the page's first retries last.
    const cut = await more();
    await cut.route("**/workers.js", route => route.abort("connectionreset"));
    await openPage(cut, new URL("workers", address).href);
    await cut.getByRole("heading", { name: "This page could not be loaded" }).waitFor();
    await cut.unroute("**/workers.js");
    await cut.getByRole("heading", { level: 1, name: "1 worker" }).waitFor();
}, { expected: /ERR_CONNECTION_RESET/ });

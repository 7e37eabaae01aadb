// Tests the API calls that start with the document, before its scripts load: node first.js URL
import assert from "node:assert/strict";
import { openPage, runInBrowser } from "./browser.js";

const [, , address] = process.argv;
const LATER = ["v1/stats", "v1/events", "v1/history"];  // The first screen does not need these.
const ONCE = ["v1/session", "v1/workers/history"];

await runInBrowser(address, async (_, more) => {
    const page = await more(), asked = [];
    page.on("request", request => {
        if (request.isNavigationRequest()) asked.length = 0;
        const path = request.url().slice(new URL("/", address).href.length);
        if (path.startsWith("v1/")) asked.push(path);
    });
    const answer = await openPage(page, address);
    await page.getByRole("heading", { level: 1, name: "muster is ready for its first job" })
        .waitFor();
    const announced = (await answer.allHeaders()).link.match(/(?<=<).+?(?=>)/g);
    assert.deepEqual(asked.filter(path => !announced.includes(path) &&
        !LATER.includes(path.split("?")[0])), []);
    // The scripts do not repeat the calls that started with the document.
    assert.deepEqual(asked.filter(path => ONCE.includes(path)).sort(), ONCE);
});

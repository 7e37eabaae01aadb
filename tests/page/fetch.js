// Sends requests with fetch(), from muster web's page or from another site's: node fetch.js URL
// It reads one request per line, and prints one line for each answer. A request has "from" ("here"
// or "elsewhere"), "path", "options" for fetch(), and "begun" to read only the first bytes.
import { createServer } from "node:http";
import { createInterface } from "node:readline";
import { openPage, runInBrowser } from "./browser.js";

const [, , address] = process.argv;

/** Runs in the page: sends one request, and returns the answer. */
async function fetchInPage([url, options, begun]) {
    try {
        const answer = await fetch(url, options);
        const told = { status: answer.status, headers: [...answer.headers] };
        if (!begun) return { ...told, body: await answer.text() };
        const reader = answer.body.getReader(), first = await reader.read();
        await reader.cancel();
        return { ...told, body: new TextDecoder().decode(first.value) };
    } catch (error) {
        return { refused: String(error) };
    }
}

const other = createServer((_, answer) => {
    answer.setHeader("Content-Type", "text/html");
    answer.end("<h1>Another site</h1>");
});
await new Promise(ready => other.listen(0, "127.0.0.1", ready));
const site = `http://127.0.0.1:${other.address().port}/`;

await runInBrowser(site, async first => {
    // These pages are separate, because errors are expected here and the console logs each.
    const made = async url => {
        const page = await first.context().browser().newPage();
        await openPage(page, url, "body");
        return page;
    };
    const pages = { here: await made(`${address}/healthz`), elsewhere: await made(site) };
    console.log("ready");
    for await (const line of createInterface({ input: process.stdin })) {
        const { from, path, options, begun } = JSON.parse(line);
        const told = await pages[from].evaluate(fetchInPage, [address + path, options, begun]);
        console.log(JSON.stringify(told));
    }
});
other.close();

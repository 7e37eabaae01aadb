// Runs the manual's example for events on a page of the proxy's site, and uses a watch token on
// another site: node manual.js PROXY_SOCKET EXAMPLE TOKEN
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { runInBrowser } from "./browser.js";

const [, , socket, example, token] = process.argv;
const server = createServer(peer => {
    const proxy = connect(socket);
    for (const one of [peer, proxy]) one.on("error", () => {}).unref();
    peer.pipe(proxy).pipe(peer);
}).listen(0, "127.0.0.1").unref();
await once(server, "listening");
const site = `http://127.0.0.1:${server.address().port}`;

await runInBrowser(`${site}/muster/`, async page => {
    await page.getByLabel("Token").fill(token);
    await page.keyboard.press("Enter");
    await page.getByRole("button", { name: /^Sign out/ }).waitFor();
    const submit = async kind => (await fetch(`${site}/muster/v1/jobs`, { method: "POST",
        headers: { Authorization: `Bearer ${token}` }, body: JSON.stringify({ kind }) })).json();

    await page.goto(`${site}/elsewhere`);
    await page.evaluate(`${example}; new Promise(done => { events.onopen = () => done(); })`);
    const told = page.waitForEvent("console", said => said.text().startsWith("job.parked"));
    const job = await submit("bad");
    assert.equal((await told).text(), `job.parked.default ${job.id}`);

    await page.goto(`${site.replace("127.0.0.1", "localhost")}/elsewhere`);
    const events = await page.evaluate(async ([url, headers]) =>
        (await fetch(url, { headers })).text(), [`${site}/muster/v1/jobs/${job.id}/events`,
        { Authorization: `Bearer ${job.watch_token}`, "Last-Event-ID": "1-0" }]);
    assert.match(events, /^event: end$/m);
}, { expected: /status of 40[14]/ });

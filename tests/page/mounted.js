// Tests the page inside an application, behind a proxy that keeps no stream open:
// node mounted.js URL TOKEN JOB
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { closeStdin, findAxeViolations, openPage, runInBrowser, runPythonStep } from "./browser.js";

const [, , web, token, job] = process.argv;
const MOUNT = "/admin/jobs", USER = "Zoë <b>";
const application = { signedIn: true, fault: "" };
const outside = [];

// This proxy has the quirks of frameworks: WSGI decodes %2F, and Next.js drops a final slash.
async function proxyRequest(request) {
    const url = new URL(request.url.replaceAll("%2F", "/"), web);
    if (url.pathname.replace(/\/$/, "") === MOUNT)
        return [308, { location: `${MOUNT}/home${url.search}` }];
    if (!application.signedIn) return [404, { "content-type": "text/html" }, "<h1>Not here</h1>"];
    if (!url.pathname.startsWith(`${MOUNT}/`)) outside.push(request.url);
    url.pathname = url.pathname.slice(MOUNT.length);
    if (url.pathname === "/v1/events") return [204];
    if (application.fault)
        return [502, {}, JSON.stringify({ code: "denied", detail: application.fault })];
    if (url.pathname.endsWith("/events")) url.searchParams.set("brief", "true");
    const body = request.method === "GET" ? null : Buffer.concat(await request.toArray());
    const answer = await fetch(url, { method: request.method, body, headers: {
        authorization: `Bearer ${token}`, "muster-user": encodeURIComponent(USER),
        "last-event-id": request.headers["last-event-id"] ?? "" } });
    return [answer.status, { "content-type": answer.headers.get("content-type") ?? "" },
        await answer.text()];
}

const proxy = createServer(async (request, response) => {
    const [status, headers, body] = await proxyRequest(request);
    response.writeHead(status, headers).end(body);
}).listen(0, "127.0.0.1");
await once(proxy, "listening");
const address = `http://127.0.0.1:${proxy.address().port}${MOUNT}`;

await runInBrowser(address, async page => {
    const heading = name => page.getByRole("heading", { level: 1, name }).waitFor();
    await heading("Nothing needs attention");
    await page.locator("footer").getByText(USER).waitFor();
    assert.equal(await page.getByRole("button", { name: /Sign out/ }).count(), 0);
    assert.equal(await page.locator("nav [aria-current]").count(), 1);
    assert.deepEqual(await findAxeViolations(page), []);

    await page.getByRole("link", { name: "mail/eu" }).first().click();
    await page.getByRole("button", { name: "Pause mail/eu" }).click();
    await heading("mail/eu is paused");
    await page.getByRole("link", { name: "Audit log" }).click();
    await page.getByRole("row").filter({ hasText: `${USER} (operate)` })
        .filter({ hasText: "mail/eu" }).waitFor();

    await page.getByRole("link", { name: "Kinds", exact: true }).click();
    await page.getByRole("row").filter({ hasText: "mail/eu" }).getByRole("link").first().click();
    await page.locator(".chart canvas").nth(2).waitFor();

    // A view with a final slash is redirected to such an address.
    await openPage(page, `${address}/?view=queue&name=mail%2Feu`);
    await heading("mail/eu is paused");
    assert.equal(page.url(), `${address}/queue?name=mail%2Feu`);

    // The log goes on from one brief stream to the next.
    await openPage(page, `${address}/job?id=${job}`);
    await page.getByText("first step").waitFor();
    await runPythonStep("open the gate");
    await page.getByText("second step").waitFor();
    assert.equal((await page.locator("main").innerText()).split("first step").length, 2);
    assert.deepEqual(outside, []);

    application.fault = "muster web refuses the token";
    await page.getByRole("alert").getByText(application.fault).waitFor();
    application.signedIn = false;
    await heading("Not here");
}, { expected: /status of (404|502)/ });
proxy.closeAllConnections();
proxy.close();
closeStdin();

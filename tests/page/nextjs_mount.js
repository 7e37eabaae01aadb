// muster's page inside docs/examples/nextjs: node nextjs_mount.js LOGIN_URL MUSTER_URL PASSWORD
import assert from "node:assert/strict";
import { closeStdin, openPage, runInBrowser, runPythonStep } from "./browser.js";

const [, , login, muster, password] = process.argv;
const mount = `${login}/jobs`;

async function submitJob(job) {
    const answer = await fetch(`${muster}/v1/jobs`, { method: "POST", body: JSON.stringify(job) });
    return (await answer.json()).id;
}

await runInBrowser(login, async page => {
    const heading = name => page.getByRole("heading", { level: 1, name }).waitFor();
    await page.waitForLoadState("networkidle");
    await page.getByLabel("Name").fill("Zoë");
    await page.getByLabel("Password").fill(password);
    await page.getByRole("button", { name: "Sign in" }).click();
    await page.getByRole("link", { name: "Jobs" }).click();
    await heading(/attention/);
    assert.equal(page.url(), `${mount}/home`);
    assert.equal(await page.getByRole("button", { name: /Sign out/ }).count(), 0);
    const script = await page.locator("script[type=module]").evaluate(one => one.src);

    const args = { to: "ada@example.org", subject: "Invoice", text: "" };
    const failed = await submitJob({ kind: "mail.send", args, max_attempts: 1 });
    await fetch(`${muster}/v1/jobs/${failed}?wait=60s`);
    await page.keyboard.press("/");
    await page.keyboard.type("state:parked invoice");
    await page.keyboard.press("Enter");
    await heading("1 parked job with invoice");
    await page.getByRole("link", { name: "mail.send" }).click();
    await heading(/^mail.send failed: .*not today/);

    await runPythonStep("hold mails");
    await page.getByRole("button", { name: "Retry" }).click();
    await page.getByText(/^live from /).waitFor();
    assert.equal(await page.getByRole("log").innerText(), "sending to ada@example.org");
    await runPythonStep("accept mails");
    await heading(/^mail.send completed/);
    await page.getByText(/retried .* by Zoë/).waitFor();

    await submitJob({ kind: "mail.send", queue: "mail/eu" });
    await openPage(page, `${mount}/queue?name=mail%2Feu`);
    await page.getByRole("button", { name: "Pause mail/eu" }).click();
    await heading("mail/eu is paused");

    await page.goto("about:blank");
    await page.context().clearCookies();
    for (const url of [mount, `${mount}/home`, `${mount}/v1/jobs`, script])
        assert.equal((await page.request.get(url)).status(), 404, url);
    const resume = await page.request.post(`${mount}/v1/queues/mail~eu/resume`,
        { headers: { origin: new URL(login).origin } });
    assert.equal(resume.status(), 404);
});
closeStdin();

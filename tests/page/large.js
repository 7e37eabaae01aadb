// Tests jobs with large values: node large.js URL current|hidden IDS_BY_KIND
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { findAxeViolations, openPage, runInBrowser } from "./browser.js";

const [, , address, mode, idsAsJson] = process.argv;
const ids = JSON.parse(idsAsJson);

const readJob = async id => (await fetch(`${address}/v1/jobs/${id}`)).json();
const openJob = (page, kind) => openPage(page, `${address}/job?id=${ids[kind]}`);
const click = (within, name) => within.getByRole("button", { name }).click();
const group = (page, name) => page.getByRole("group", { name, exact: true });
const shows = (page, hasText) => page.locator("main").filter({ hasText }).waitFor();

/** Returns a list that collects the URL of each large answer of the API. */
function recordLargeAnswers(page) {
    const urls = [];
    page.on("response", answer => {
        if (answer.url().includes("/v1/") && answer.headers()["content-length"] > 100000)
            urls.push(answer.url());
    });
    return urls;
}

async function copy(page, within, name) {
    await page.evaluate("navigator.clipboard.writeText('')");
    await click(within, name);
    for (const deadline = Date.now() + 60000; Date.now() < deadline;) {
        const text = await page.evaluate("navigator.clipboard.readText().catch(() => '')");
        if (text) return text;
    }
    assert.fail(`"${name}" copied nothing`);
}

async function checkLists(page) {
    await openPage(page, `${address}/jobs`);
    for (const text of [/KiB\) ann, begin é😀/, /welcome.*KiB\) bob, begin/, /MailJob.*eve, begin/,
        /KiB\) \(\*\*\*\)/, /\(205 KiB\) begin/])
        await shows(page, text);
    assert.doesNotMatch(await page.content(), /s3cret/);
    for (const [view, text] of [["jobs?q=name:row*", "name: row 0"], ["batch?name=all", "it broke"],
        ["queue?name=default", "KiB) ann"], ["home", "it broke"], ["workers", "connected"]]) {
        await openPage(page, `${address}/${view}`);
        await shows(page, text);
    }
    await openPage(page, `${address}/errors`);
    await click(page, "Retry 2…");
    await shows(page, "KiB) hunter2");
}

/** Checks that a value is folded, and that each way to get it gives all of it. */
async function checkValue(page, label, value) {
    const block = group(page, label), json = JSON.stringify(value);
    assert.ok((await block.textContent()).length < 1000, `${label} is not folded`);
    assert.ok(await copy(page, block, "Copy") === json, `the copy of ${label} differs`);
    const [file] = await Promise.all([page.waitForEvent("download"), click(block, "Download")]);
    assert.ok(await readFile(await file.path(), "utf8") === json, `the file of ${label} differs`);
    await click(block, /^Show all \d+ KiB/);
    await block.getByText("Show less").waitFor();
    const text = typeof value === "string" ? value : JSON.stringify(value, null, 2);
    assert.ok(await block.getByRole("region").textContent() === text, `${label} differs`);
    await click(block, "Show less");
}

async function checkValues(page) {
    const { result } = await readJob(ids.report), { args, checkpoint } = await readJob(ids.rows);
    await openJob(page, "report");
    await checkValue(page, "Result", result);
    await openJob(page, "rows");
    await checkValue(page, "Args", args);
    await checkValue(page, "Checkpoint", checkpoint);
    await click(page, "Show 205 KiB");
    await checkValue(page, "Result of render", result);
    const command = await copy(page, page.locator(".head:has(h1)"), "Copy as command");
    assert.ok(command.includes(JSON.stringify(args)), "the command lacks the args");
}

/** Submits the form of "Run again", and returns the args of the new job. */
async function submitCopy(page, button) {
    const old = page.url();
    await click(page, button);
    await page.waitForURL(url => url.href !== old);
    return (await readJob(new URL(page.url()).searchParams.get("id"))).args;
}

async function checkRunAgain(page) {
    await click(page, "Run again…");
    assert.deepEqual(await submitCopy(page, "Run rows again"), (await readJob(ids.rows)).args);
}

async function checkEnvelopes(page, largeAnswers) {
    await openJob(page, "celery");
    assert.doesNotMatch(await page.content(), /s3cret|Backoff/);
    await click(page, "Show all");
    await shows(page, "argsrepr");
    assert.doesNotMatch(await page.content(), /s3cret/);
    await openJob(page, "sidekiq");
    assert.match(await group(page, "Args").textContent(), /Download\s*\[\s+"ann"/);
    await click(page, "Show all");
    await shows(page, "f00d");
    await page.waitForResponse(`**/v1/jobs/${ids.sidekiq}?*`);
    await click(page, "Cancel…");
    await click(page, "Cancel 1 job");
    await shows(page, "was cancelled");
    assert.equal(largeAnswers.length, 2, `only "Show all" fetches much: ${largeAnswers}`);
}

/** The test refuses all but single jobs, as muster web would if they were much larger. */
async function checkExport(page) {
    await page.route("**/v1/jobs/export", route => route.request().postDataJSON().ids.length > 1
        ? route.fulfill({ status: 413, json: {} }) : route.continue());
    await openPage(page, `${address}/errors`);
    await click(page, "Retry 2…");
    const [file] = await Promise.all([page.waitForEvent("download"), click(page, "Export")]);
    const lines = (await readFile(await file.path(), "utf8")).trim().split("\n");
    assert.deepEqual(lines.map(line => JSON.parse(line).args.rows?.length), [20000, undefined]);
}

async function current(page) {
    const largeAnswers = recordLargeAnswers(page);
    await checkLists(page);
    await checkEnvelopes(page, largeAnswers);
    await checkExport(page);
    await checkValues(page);
    await page.setViewportSize({ width: 390, height: 900 });
    assert.equal(await page.evaluate("document.documentElement.scrollWidth"), 390);
    assert.deepEqual(await findAxeViolations(page), []);
    await checkRunAgain(page);
}

async function hidden(page) {
    await shows(page, /it broke\(args of \d+ KiB\)/);
    await openPage(page, `${address}/jobs?q=begin`);
    await shows(page, "Args and results were skipped");
    await openJob(page, "rows");
    assert.doesNotMatch(await page.content(), /hunter2/);
    const command = await copy(page, page.locator(".head:has(h1)"), "Copy as command");
    assert.ok(command.includes('"password":[hidden]'), "the command would submit [hidden]");
    await click(group(page, "Args"), "Show all");
    await shows(page, '"password": "[hidden]"');
    await click(page, "Run again…");
    await click(page, "Run rows again");
    await shows(page, "Fill in the hidden values first");
    const choose = buffer => page.getByLabel("too large to edit")
        .setInputFiles({ name: "args.json", mimeType: "application/json", buffer });
    await choose(Buffer.from('["é"]', "latin1"));
    await shows(page, "Cannot read args.json as UTF-8");
    await choose(Buffer.from("\ufeff[1]\r\n"));
    await page.getByText("Cannot read").waitFor({ state: "detached" });
    assert.deepEqual(await submitCopy(page, "Run rows with these args"), [1]);
}

await runInBrowser(`${address}/jobs`, { current, hidden }[mode],
    { permissions: ["clipboard-read", "clipboard-write"], expected: /status of 413/ });

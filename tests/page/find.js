// Tests every way to find jobs with the search field: node find.js URL ID. ID is a job whose args
// contain ada and 4711.
import assert from "node:assert/strict";
import { closeStdin, runInBrowser, runPythonStep } from "./browser.js";
import { checkConfirmations, checkFieldMatches, checkLongJobBars } from "./details.js";

const [, , address, id] = process.argv;

await runInBrowser(address, async page => {
    const heading = text => page.getByRole("heading", { level: 1, name: text }).waitFor();
    const query = () => new URL(page.url()).searchParams.get("q");
    const find = async text => {
        await page.keyboard.press("/");
        await page.getByRole("combobox").fill(text);
        await page.keyboard.press("Enter");
    };
    await heading("1 thing needs attention");

    // The field suggests known values.
    await page.keyboard.press("/");
    await page.keyboard.type("kind:mail");
    await page.getByRole("option", { name: "kind:mail.send" }).waitFor();
    await page.keyboard.press("ArrowDown");
    await page.keyboard.press("Enter");
    await heading("2 mail.send jobs");
    assert.equal(query(), "kind:mail.send");

    await find("ADA 4711");
    await heading("1 job with ada and 4711");
    assert.equal(await page.locator("mark").first().textContent(), "Ada");
    await find("4711 since:yesterday");
    await heading("1 job with 4711 since yesterday");
    await find("4711 until:yesterday");
    await heading("No jobs with 4711 until yesterday");
    await find("since:25:99");
    await heading(/^"25:99" is not a time/);
    await find("ended:today");
    await heading("2 jobs ended since today");

    await find(id);
    await heading(/^mail.send/);
    assert.equal(new URL(page.url()).searchParams.get("id"), id);

    // The page reports an answer that times out, and asks again.
    await page.route("**/v1/jobs?*text=late*", route => route.fulfill({ status: 504, json: {} }));
    await find("late");
    await page.getByText("The broker is taking longer than usual").waitFor();
    await page.unroute("**/v1/jobs?*text=late*");
    await heading("No jobs with late");

    await find("failed");
    await heading("1 failed job");
    const steps = await page.evaluate("history.length");
    await find("failed");
    assert.equal(await page.evaluate("history.length"), steps, "Back leads to another page");
    await find("stat:parked refused");
    await page.getByRole("link", { name: "state:parked refused" }).click();
    await heading("1 parked job with refused");
    await page.getByRole("checkbox", { name: "Select all" }).check();
    await page.getByRole("button", { name: "Retry 1" }).click();
    await page.getByText("1 retried").waitFor();

    await find("state:scheduled none");
    await heading("The newest 100 scheduled jobs with none");

    // Going back from a job restores the list as it was.
    await find("state:scheduled");
    await page.getByRole("button", { name: "Show older" }).click();
    await heading("The newest 200 of 250 scheduled jobs");
    await page.getByRole("link", { name: "none", exact: true }).nth(150).click();
    await heading(/^none starts at /);
    await page.goBack();
    await heading("The newest 200 of 250 scheduled jobs");

    // An action that was done is not offered again.
    await find("state:scheduled kind:none");
    await heading("The newest 100 scheduled none jobs");
    await page.getByRole("checkbox", { name: "Select all" }).check();
    await page.getByRole("button", { name: "Cancel 100…" }).click();
    await page.getByRole("button", { name: "Cancel 100", exact: true }).click();
    await page.getByText("100 cancelled").first().waitFor();
    await page.getByRole("button", { name: "Cancel 0…", disabled: true }).waitFor();
    await page.getByRole("row", { name: /cancelled/ }).nth(99).waitFor();

    // The action also applies to the matching jobs that are not shown.
    await find("kind:none state:scheduled");
    await heading("The newest 100 scheduled none jobs");
    await page.getByRole("checkbox", { name: "Select all" }).check();
    await page.getByRole("button", { name: "Select all that match" }).click();
    await page.getByRole("button", { name: "Cancel all…" }).click();
    await page.getByText("This permanently cancels 149 scheduled none jobs").waitFor();
    await page.getByRole("button", { name: "Keep" }).click();
    await find("state:scheduled queue:default");
    await heading("The newest 100 of 150 scheduled jobs in default");
    await page.getByRole("checkbox", { name: "Select all" }).check();
    await page.getByText("100 selected").waitFor();
    await page.getByRole("button", { name: "Select all that match" }).click();
    await page.getByRole("button", { name: "Cancel all 150…" }).click();
    await page.getByRole("button", { name: "Cancel 150" }).click();
    await page.getByText("150 cancelled").waitFor();
    await heading("No scheduled jobs in default");

    // Each request scans only some jobs. The page continues by itself for a while, and then stops.
    const words = "**/v1/jobs?*text=nowhere*", late = [];
    let asked = 0;
    const answer = route => route.fulfill({ json: {
        jobs: [], next: String(9e12 - asked), looked_to: "2026-12-23T00:00:00.000Z" } });
    await page.route(words, route => ++asked < 2 ? answer(route) : late.push(route));
    await find("nowhere");
    await heading("No jobs with nowhere so far");
    await page.getByText("Looked back to").waitFor();
    await page.getByRole("button", { name: "Stop" }).click();
    await page.getByRole("button", { name: "Look further back" }).waitFor();
    await Promise.all(late.splice(0).map(answer));
    await page.unroute(words);

    // Once the user asks to search further back, the page does not ask again, however long it
    // takes.
    let left = 4;
    await page.route(words, async route => {
        if (!route.request().url().includes("before=")) return answer(route);
        await new Promise(later => setTimeout(later, 1100));
        return --left ? answer(route)
            : route.fulfill({ json: { jobs: [], next: null, looked_to: null } });
    });
    await page.getByRole("button", { name: "Look further back" }).click();
    await page.getByText("All jobs were searched").waitFor();

    await runPythonStep("submit more");
    await checkFieldMatches(page);
    await checkConfirmations(page);
    await checkLongJobBars(page, address);
}, { expected: /status of (504|404|410)/, permissions: ["clipboard-write"] });
closeStdin();

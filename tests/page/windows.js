// Tests several windows that share one browser's six connections: node windows.js URL JOB
import { closeStdin, openPage, runInBrowser, runPythonStep } from "./browser.js";

const [, , address, job] = process.argv;
const shown = new URL(`job?id=${job}`, address).href;
const WINDOWS = 4;  // Each window wants two lasting connections, and more for reads.

await runInBrowser(shown, async (first, more) => {
    const pages = [first];
    while (pages.length < WINDOWS) {
        const page = await more();
        await openPage(page, shown);
        pages.push(page);
    }
    for (const page of pages)
        await page.getByRole("heading", { level: 1, name: /^hold is running/ }).waitFor();
    // An action in one window shows in all of them.
    await first.getByRole("button", { name: "Cancel…" }).click();
    await first.getByRole("button", { name: "Cancel 1 job" }).click();
    for (const page of pages)
        await page.getByRole("heading", { level: 1, name: "hold was cancelled" }).waitFor();
    await runPythonStep("look at the job");
});
closeStdin();

// Tests a cancelled job that is slow to stop: node stopping.js URL JOB
import { closeStdin, openPage, runInBrowser, runPythonStep } from "./browser.js";

const [, , address, job] = process.argv;

await runInBrowser(address, async page => {
    await openPage(page, new URL(`job?id=${job}`, address).href);
    const heading = name => page.getByRole("heading", { level: 1, name });
    await page.getByRole("button", { name: "Cancel…" }).click();
    await page.getByRole("button", { name: "Cancel 1 job" }).click();
    await heading("stubborn is stopping").waitFor();
    await runPythonStep("open the gate");
    // The page polls every second here, and not every 30 s as for jobs that have ended.
    await heading("stubborn was cancelled").waitFor({ timeout: 15000 });
});
closeStdin();

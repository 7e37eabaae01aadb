// A job that takes its time to stop: node stopping.js URL JOB
import { ask, browse, end, open } from "./browser.js";

const [, , address, job] = process.argv;

await browse(address, async page => {
    await open(page, new URL(`job?id=${job}`, address).href);
    const heading = name => page.getByRole("heading", { level: 1, name });
    await page.getByRole("button", { name: "Cancel…" }).click();
    await page.getByRole("button", { name: "Cancel 1 job" }).click();
    await heading("stubborn is stopping").waitFor();
    await ask("open the gate");
    // It looks each second, and not each half a minute as with jobs that have ended.
    await heading("stubborn was cancelled").waitFor({ timeout: 15000 });
});
end();

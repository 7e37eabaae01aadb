// Tests the page while the broker's database goes down and comes back: node database.js URL
import { closeStdin, runInBrowser, runPythonStep } from "./browser.js";

await runInBrowser(process.argv[2], async page => {
    const alert = page.getByRole("alert").filter({ hasText: /its database.*PostgreSQL/s });
    await runPythonStep("stop the database");
    await alert.waitFor();
    await runPythonStep("start the database");
    await alert.waitFor({ state: "detached" });
}, { expected: /status of 50[34]/ });
closeStdin();

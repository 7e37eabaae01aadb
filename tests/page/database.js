// Tests the page while the broker's database goes down and comes back: node database.js URL
import { ask, browse, end } from "./browser.js";

await browse(process.argv[2], async page => {
    const alert = page.getByRole("alert").filter({ hasText: /its database.*PostgreSQL/s });
    await ask("stop the database");
    await alert.waitFor();
    await ask("start the database");
    await alert.waitFor({ state: "detached" });
}, { expected: /status of 50[34]/ });
end();

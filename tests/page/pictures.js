// Takes the screenshots for docs/web.md: node pictures.js URL FOLDER NAME=VIEW...
import { openPage, runInBrowser } from "./browser.js";

const [, , address, folder, ...views] = process.argv;

await runInBrowser(address, async page => {
    for (const one of views) {
        const [name, view] = one.split(/=(.*)/s);
        await openPage(page, new URL(view, address).href);
        await page.screenshot({ path: `${folder}/${name}.png`, scale: "css", fullPage: true });
    }
}, { viewport: { width: 1280, height: 360 } });

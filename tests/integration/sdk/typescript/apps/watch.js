// Tests many progress bars in many tabs: node watch.js FOLDER-OF-THE-MODULES JOBS-AS-JSON
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { closeStdin, openPage, runInBrowser, runPythonStep } from "../../../../page/browser.js";

const folder = process.argv[2];
const jobs = JSON.parse(process.argv[3]);
const PAGE = `<script type="module">
import { watchJob } from "/browser.js";
window.views = ${JSON.stringify(jobs)}.map((job, i) => {
  watchJob(job, (view) => (views[i] = view));
  return {};
});
document.body.innerHTML = "<h1>Exports</h1>";
</script>`;

const site = createServer(({ url }, response) => {
  const isModule = /^\/\w+\.js$/.test(url);
  response.writeHead(200, { "content-type": isModule ? "text/javascript" : "text/html" });
  response.end(isModule ? readFileSync(folder + url) : PAGE);
});
await once(site.listen(0, "127.0.0.1"), "listening");
const address = `http://127.0.0.1:${site.address().port}/`;

await runInBrowser(address, async (first, more) => {
  const tabs = [first, await more(), await more(), await more()];
  // This tab has no Web Locks, like a page that is served without HTTPS.
  await tabs[3].addInitScript("delete Navigator.prototype.locks");
  for (const tab of tabs.slice(1)) await openPage(tab, address);
  for (const tab of tabs)
    await tab.waitForFunction("views.every(({ progress }) => progress?.percent === 50)");
  await first.evaluate(`fetch("${jobs[0].url}/healthz", { mode: "no-cors" })`);

  // Another tab takes over the streams.
  const streams = tabs.slice(1, 3).map((tab) => tab.waitForRequest(/\/events\?/));
  await first.close();
  await Promise.any(streams);

  await runPythonStep("open the gate");
  for (const tab of tabs.slice(1)) {
    await tab.waitForFunction("views.every(({ state }) => state === 'completed')");
    assert.deepEqual(
      await tab.evaluate(
        "views.map(({ result, error }) => result?.length ?? result ?? error.code)",
      ),
      jobs.map(({ expected }) => expected),
    );
  }
});
site.close();
closeStdin();

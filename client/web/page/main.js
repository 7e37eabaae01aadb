// The entry point: shows the view that the URL names, inside the frame.

import { Frame } from "./frame.js";
import { HomePage } from "./home.js";
import { PageHeading, html } from "./parts.js";
import { currentRoute, onRouteChange, startRouter } from "./router.js";
import { sessionLoaded, startStore, useStore } from "./store.js";
import { useEffect, useState } from "./vendor/hooks.js";
import { render } from "./vendor/preact.js";

/** The views, loaded when somebody opens them. The server has the same list in files.def. */
const VIEWS = /** @type {Record<string, () => Promise<() => any>>} */ ({
  jobs: async () => (await import("./jobs.js")).JobsPage,
  job: async () => (await import("./job.js")).JobPage,
  batches: async () => (await import("./batches.js")).BatchesPage,
  batch: async () => (await import("./batch.js")).BatchPage,
  queue: async () => (await import("./queue.js")).QueuePage,
  kinds: async () => (await import("./trends.js")).KindsPage,
  kind: async () => (await import("./kind.js")).KindPage,
  errors: async () => (await import("./errors.js")).ErrorsPage,
  workers: async () => (await import("./workers.js")).WorkersPage,
  schedules: async () => (await import("./schedules.js")).SchedulesPage,
  orders: async () => (await import("./audit.js")).AuditLogPage,
  "sign in": async () => (await import("./signin.js")).SignIn,
});

/** Views that are loaded. */
const loaded = /** @type {Record<string, () => any>} */ ({ "": HomePage });

const NotFound = () => html`
  <${PageHeading} title="Page not found" />
  <p>Choose a page above.</p>`;

/** After an update of muster web, this page's files no longer exist, so it must be reloaded. */
const LoadFailed = () => html`
  <${PageHeading} title="This page could not be loaded" tab="muster">
    <button class="go" onClick=${() => location.reload()}>Reload</button>
  <//>
  <p>muster web did not respond, or it was updated.</p>`;

const TRIES = 4;

/** Retries after a second, since the network may be down for a moment. @param {string} name */
async function loadView(name, tries = TRIES) {
  try {
    const [view] = await Promise.all([VIEWS[name](), sessionLoaded]); // it may be locked
    loaded[name] ??= view;
  } catch {
    if (tries <= 1) return LoadFailed;
    await new Promise((later) => setTimeout(later, 1000));
    return loadView(name, tries - 1);
  }
  return loaded[name];
}

/** @param {{name: string}} $ */
function LazyView({ name }) {
  const [result, setResult] = useState({ name: "", view: /** @type {any} */ (null) });
  const known = loaded[name]; // now: it may be loaded by the time that the effect runs
  useEffect(() => {
    let shown = true;
    const tryLoad = async () => {
      const view = await loadView(name);
      if (!shown) return;
      setResult({ name, view });
      if (view === LoadFailed) void tryLoad(); // the connection may come back
    };
    if (!known) void tryLoad();
    return () => {
      shown = false;
    };
  }, [name]);
  if (known) return html`<${known} />`;
  if (result.name === name) return html`<${result.view} />`;
  return html`<div class="head" aria-busy="true"><h1> </h1></div>`;
}

function App() {
  const [, draw] = useState({});
  const locked = useStore((from) => from.locked);
  useStore((from) => from.session);
  useEffect(() => onRouteChange(() => draw({})), []);
  const { view } = currentRoute();
  const name = locked ? "sign in" : view;
  const Content = !name || VIEWS[name] ? LazyView : NotFound;
  return html`<${Frame} view=${view}><${Content} name=${name} /><//>`;
}

/** Loads the other views early, so that they still work after an update. */
function preloadViews() {
  for (const name of Object.keys(VIEWS)) void loadView(name);
}

startRouter();
render(html`<${App} />`, document.body);
void startStore();
addEventListener("load", () => setTimeout(preloadViews, 1000));

// The page begins here: the address names the view, and the frame stands around it.

import { Frame } from "./frame.js";
import { Home } from "./home.js";
import { Head, html } from "./parts.js";
import { onRoute, route, startRouter } from "./router.js";
import { met, startStore, useStore } from "./store.js";
import { useEffect, useState } from "./vendor/hooks.js";
import { render } from "./vendor/preact.js";

/** The views, loaded when somebody opens them. The server has the same list in files.def. */
const VIEWS = /** @type {Record<string, () => Promise<() => any>>} */ ({
    jobs: async () => (await import("./jobs.js")).Jobs,
    job: async () => (await import("./job.js")).JobPage,
    batches: async () => (await import("./batches.js")).Batches,
    batch: async () => (await import("./batch.js")).BatchPage,
    queue: async () => (await import("./queue.js")).QueuePage,
    errors: async () => (await import("./errors.js")).Errors,
    workers: async () => (await import("./workers.js")).Workers,
    schedules: async () => (await import("./schedules.js")).Schedules,
    orders: async () => (await import("./audit.js")).OrdersPage,
    "sign in": async () => (await import("./signin.js")).SignIn,
});

/** Views that are loaded. */
const loaded = /** @type {Record<string, () => any>} */ ({ "": Home });

const Nowhere = () => html`<${Head} title="Page not found" />
    <p>Choose a page above.</p>`;

/** After an update of muster web, this page's files no longer exist, so it must be reloaded. */
const Missing = () => html`<${Head} title="This page could not be loaded" tab="muster">
        <button class="go" onClick=${() => location.reload()}>Reload</button><//>
    <p>muster web did not answer, or it was updated.</p>`;

const TRIES = 4;

/** Again after a second: the line may have been down for a moment. @param {string} name */
async function load(name, tries = TRIES) {
    try {
        const [view] = await Promise.all([VIEWS[name](), met]);  // it may be locked
        loaded[name] ??= view;
    } catch {
        if (tries <= 1) return Missing;
        await new Promise(later => setTimeout(later, 1000));
        return load(name, tries - 1);
    }
    return loaded[name];
}

/** @param {{name: string}} $ */
function View({ name }) {
    const [come, setCome] = useState({ name: "", view: /** @type {any} */ (null) });
    const known = loaded[name];  // now: it may be loaded by the time that the effect runs
    useEffect(() => {
        let shown = true;
        const look = async () => {
            const view = await load(name);
            if (shown) setCome({ name, view });
            if (shown && view === Missing) void look(); // the line may come back
        };
        if (!known) void look();
        return () => void (shown = false);
    }, [name]);
    const view = known ?? (come.name === name ? come.view : null);
    return view ? html`<${view} />` : html`<div class="head" aria-busy="true"><h1> </h1></div>`;
}

function App() {
    const [, draw] = useState({});
    const locked = useStore(from => from.locked);
    useStore(from => from.session);
    const { view } = route(), name = locked ? "sign in" : view;
    useEffect(() => onRoute(() => draw({})), []);
    return html`<${Frame} view=${view}>
        <${!name || VIEWS[name] ? View : Nowhere} name=${name} /><//>`;
}

startRouter();
render(html`<${App} />`, document.body);
void startStore();
// The others come while nobody waits, so that a click finds them, also after an update.
const rest = () => Object.keys(VIEWS).forEach(name => load(name));
addEventListener("load", () => setTimeout(rest, 1000));

// The keyboard: everything has a place that Tab reaches; these letters are the short ways.

import { html } from "./parts.js";
import { go, pageOf, route } from "./router.js";
import { hold } from "./store.js";
import { useLayoutEffect, useState } from "./vendor/hooks.js";

export const VIEWS = [
    ["", "Home", "h"], ["jobs", "Jobs", "j"], ["batches", "Batches", "b"],
    ["errors", "Errors", "e"], ["workers", "Workers", "w"], ["schedules", "Schedules", "s"]];

const KEYS = [
    ["/", "find a job"], ["j n", "next row"], ["k p", "previous row"], ["Enter", "open it"],
    ["x", "select it"], ["a", "actions"], ["l", "pause or resume updates"],
    ...VIEWS.map(([, name, key]) => [key, key === "j" ? `${name}, outside a list` : name]),
    ["?", "this list"]];

/** Whoever speaks to a screen reader or to the machine may not want single letters to act. */
const OFF = "muster-keys-off";
const isOff = () => {
    try {
        return localStorage.getItem(OFF) === "1";
    } catch {
        return false;
    }
};

/** What can be seen. @param {string} selector */
const all = selector =>
    [.../** @type {NodeListOf<HTMLElement>} */ (document.querySelectorAll(selector))]
        .filter(one => one.offsetParent !== null);

/** To the first thing of a row that leads somewhere. @param {number} step */
function toRow(step) {
    const rows = all("main tbody tr").filter(row => row.querySelector("a, button"));
    const at = rows.findIndex(row => row.contains(document.activeElement));
    const row = rows[at < 0 ? (step > 0 ? 0 : rows.length - 1) : at + step];
    /** @type {HTMLElement | null | undefined} */ (row?.querySelector("a, button"))?.focus();
}

function select() {
    const row = document.activeElement?.closest("tr");
    /** @type {HTMLElement | null | undefined} */ (row?.querySelector("[type=checkbox]"))?.click();
}

/** @type {Record<string, () => void>} */
const ACTS = {
    "/": () => all(".find input")[0]?.focus(),
    n: () => toRow(1),
    p: () => toRow(-1),
    k: () => toRow(-1),
    x: select,
    a: () => (all("main .bar button:enabled")[0] ?? all("main .head button")[0])?.focus(),
    l: hold,
    ...Object.fromEntries(VIEWS.map(([view, , key]) => [key, () => go(pageOf(view))])),
    j: () => route().view === "jobs" || document.activeElement?.closest("main tbody") ? toRow(1)
        : go(pageOf("jobs")),
};

/** Whether the list of keys is shown, and what shows or hides it. */
export function useKeys() {
    const [shown, setShown] = useState(false);
    useLayoutEffect(() => {
        const press = (/** @type {KeyboardEvent} */ event) => {
            const typing = event.target instanceof Element &&
                event.target.closest("input:not([type=checkbox]), textarea, select");
            if (typing || event.ctrlKey || event.metaKey || event.altKey) return;
            if (event.key === "Escape") return setShown(false);
            if (isOff()) return;
            if (event.key === "?") setShown(old => !old);
            else if (Object.hasOwn(ACTS, event.key)) ACTS[event.key]();
            else return;
            event.preventDefault();
        };
        document.addEventListener("keydown", press);
        return () => document.removeEventListener("keydown", press);
    }, []);
    return /** @type {const} */ ([shown, () => setShown(!shown)]);
}

/** @param {{close: () => void}} $ */
export function Keys({ close }) {
    const [off, setOff] = useState(isOff);
    const change = () => {
        try {
            localStorage.setItem(OFF, off ? "0" : "1");
        } catch { /* storage is forbidden: the keys stay on */ }
        setOff(isOff);
    };
    return html`<div class="bar" role="region" aria-label="Shortcuts">
        ${off ? html`<span>Shortcuts are off. Tab and Enter still reach everything.</span>`
            : KEYS.map(([key, what]) =>
                html`<span><kbd>${key}</kbd> <small>${what}</small></span>`)}
        <button onClick=${change}>${off ? "Turn shortcuts on" : "Turn shortcuts off"}</button>
        <button class="quiet" onClick=${close}>Close</button></div>`;
}

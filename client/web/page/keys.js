// Keyboard shortcuts. Everything can also be reached with Tab.

import { html } from "./parts.js";
import { currentRoute, menuLinkUrl, navigate } from "./router.js";
import { toggleLiveUpdates } from "./store.js";
import { useLayoutEffect, useState } from "./vendor/hooks.js";

export const VIEWS = [
  ["", "Home", "h"],
  ["jobs", "Jobs", "j"],
  ["kinds", "Kinds", "i"],
  ["batches", "Batches", "b"],
  ["errors", "Errors", "e"],
  ["workers", "Workers", "w"],
  ["schedules", "Schedules", "s"],
];

const KEYS = [
  ["/", "find a job"],
  ["j n", "next row"],
  ["k p", "previous row"],
  ["Enter", "open it"],
  ["x", "select it"],
  ["a", "actions"],
  ["l", "pause or resume updates"],
  ...VIEWS.map(([, name, key]) => [key, key === "j" ? `${name}, outside a list` : name]),
  ["?", "this list"],
];

/** Users of screen readers or voice control can turn the shortcuts off. */
const OFF = "muster-keys-off";
const areShortcutsOff = () => {
  try {
    return localStorage.getItem(OFF) === "1";
  } catch {
    return false;
  }
};

/** @param {string} selector */
function visibleElements(selector) {
  const all = /** @type {NodeListOf<HTMLElement>} */ (document.querySelectorAll(selector));
  return [...all].filter((one) => one.offsetParent !== null);
}

/** Focuses the next (1) or previous (-1) row. @param {number} step */
function focusAdjacentRow(step) {
  const rows = visibleElements("main tbody tr").filter((row) => row.querySelector("a, button"));
  const at = rows.findIndex((row) => row.contains(document.activeElement));
  const start = step > 0 ? 0 : rows.length - 1;
  const row = rows[at < 0 ? start : at + step];
  /** @type {HTMLElement | null | undefined} */ (row?.querySelector("a, button"))?.focus();
}

function toggleRowCheckbox() {
  const row = document.activeElement?.closest("tr");
  /** @type {HTMLElement | null | undefined} */ (row?.querySelector("[type=checkbox]"))?.click();
}

function focusActions() {
  const button =
    visibleElements("main .bar button:enabled")[0] ?? visibleElements("main .head button")[0];
  button?.focus();
}

function focusNextRowOrOpenJobs() {
  const inList = currentRoute().view === "jobs" || document.activeElement?.closest("main tbody");
  if (inList) focusAdjacentRow(1);
  else navigate(menuLinkUrl("jobs"));
}

/** @type {Record<string, () => void>} */
const ACTS = {
  "/": () => visibleElements(".find input")[0]?.focus(),
  n: () => focusAdjacentRow(1),
  p: () => focusAdjacentRow(-1),
  k: () => focusAdjacentRow(-1),
  x: toggleRowCheckbox,
  a: focusActions,
  l: toggleLiveUpdates,
  ...Object.fromEntries(VIEWS.map(([view, , key]) => [key, () => navigate(menuLinkUrl(view))])),
  j: focusNextRowOrOpenJobs,
};

/** Returns whether the list of keys is shown, and a function that toggles it. */
export function useShortcuts() {
  const [shown, setShown] = useState(false);
  useLayoutEffect(() => {
    const press = (/** @type {KeyboardEvent} */ event) => {
      const typing =
        event.target instanceof Element &&
        event.target.closest("input:not([type=checkbox]), textarea, select");
      if (typing || event.ctrlKey || event.metaKey || event.altKey) return;
      if (event.key === "Escape") return setShown(false);
      if (areShortcutsOff()) return;
      if (event.key === "?") setShown((old) => !old);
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
export function ShortcutsHelp({ close }) {
  const [off, setOff] = useState(areShortcutsOff);
  const change = () => {
    try {
      localStorage.setItem(OFF, off ? "0" : "1");
    } catch {
      /* storage is forbidden: the keys stay on */
    }
    setOff(areShortcutsOff);
  };
  const keys = KEYS.map(
    ([key, what]) => html`<span><kbd>${key}</kbd> <small>${what}</small></span>`,
  );
  return html`
    <div class="bar" role="region" aria-label="Shortcuts">
      ${off ? html`<span>Shortcuts are off. Tab and Enter still reach everything.</span>` : keys}
      <button onClick=${change}>${off ? "Turn shortcuts on" : "Turn shortcuts off"}</button>
      <button class="quiet" onClick=${close}>Close</button>
    </div>`;
}

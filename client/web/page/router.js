// Maps URLs to views. All views are at one depth, so that the page works under any path:
// PREFIX/jobs?q=state:parked, PREFIX/job?id=6h8jeybb000r0.

/** Where the page is, with a slash at its end: this file is PREFIX/page/HASH/router.js. */
export const base = new URL("../../", import.meta.url);

/** Whether the reader came here by the browser's Back or Forward. */
export const came = { back: false };

/** @type {Set<() => void>} */
const watchers = new Set();

/** @param {() => void} callback called when the address has changed */
export function onRouteChange(callback) {
  watchers.add(callback);
  return () => watchers.delete(callback);
}

export function currentRoute() {
  const address = new URL(location.href),
    view = address.pathname.slice(base.pathname.length);
  // "home" is for applications that drop the slash at the end of PREFIX/.
  return { view: view === "home" ? "" : view, params: address.searchParams };
}

/** Builds the URL of a view, relative to any other.
 * @param {string} view
 * @param {Record<string, string | null | undefined>} [params] */
export function viewUrl(view, params = {}) {
  const given = Object.entries(params).filter(([, value]) => value);
  const query = new URLSearchParams(/** @type {[string, string][]} */ (given));
  return `${view || "./"}${given.length ? `?${query}` : ""}`;
}

/** The list of jobs with the filter that it had last. */
let jobs = "jobs";

/** The URL of a view in the navigation. From a job, Jobs leads back to its list.
 * @param {string} view */
export function menuLinkUrl(view) {
  const here = currentRoute();
  if (here.view === "jobs") jobs = viewUrl("jobs", Object.fromEntries(here.params));
  return view === "jobs" && here.view === "job" ? jobs : viewUrl(view);
}

/** @param {string} address @param {boolean} [replace] without a step to come back to */
export function navigate(address, replace = false) {
  const to = new URL(address, base),
    same = to.href === location.href;
  came.back = false;
  history[replace || same ? "replaceState" : "pushState"](null, "", to);
  if (!replace) scrollTo(0, 0);
  for (const callback of watchers) callback();
}

/** Follows links within the page without a reload. @param {MouseEvent} event */
function onLinkClick(event) {
  const at = event.target instanceof Element ? event.target.closest("a") : null;
  const plain = !event.button && !event.ctrlKey && !event.metaKey && !event.shiftKey;
  if (!at || !plain || at.target || at.hasAttribute("download") || event.defaultPrevented) return;
  const address = new URL(at.href);
  const view = address.pathname.slice(base.pathname.length);
  if (address.origin !== base.origin || !address.pathname.startsWith(base.pathname)) return;
  if (view.includes("/")) return;
  event.preventDefault();
  navigate(address.href);
}

export function startRouter() {
  // Applications that add a slash to PREFIX/VIEW redirect from there to PREFIX/?view=VIEW.
  const { view = "", ...params } = Object.fromEntries(currentRoute().params);
  if (/^[a-z]+$/.test(view)) navigate(viewUrl(view, params), true);
  document.addEventListener("click", onLinkClick);
  addEventListener("popstate", () => {
    came.back = true;
    watchers.forEach((callback) => callback());
  });
}

// Maps URLs to views. All views are at one depth, so that the page works under any path:
// PREFIX/jobs?q=state:parked, PREFIX/job?id=6h8jeybb000r0.

/** Where the page is, with a slash at its end: this file is PREFIX/page/HASH/router.js. */
export const base = new URL("../../", import.meta.url);

/** Whether the reader came here by the browser's Back or Forward. */
export const came = { back: false };

/** @type {Set<() => void>} */
const watchers = new Set();

function notifyWatchers() {
  for (const callback of watchers) callback();
}

/** @param {() => void} callback called when the address has changed */
export function onRouteChange(callback) {
  watchers.add(callback);
  return () => watchers.delete(callback);
}

export function currentRoute() {
  const address = new URL(location.href);
  const view = address.pathname.slice(base.pathname.length);
  // "home" is for applications that drop the slash at the end of PREFIX/.
  return { view: view === "home" ? "" : view, params: address.searchParams };
}

/** Builds the URL of a view, relative to any other.
 * @param {string} view
 * @param {Record<string, string | null | undefined>} [params] */
export function viewUrl(view, params = {}) {
  const given = Object.entries(params).filter(([, value]) => value);
  const query = new URLSearchParams(/** @type {[string, string][]} */ (given));
  const path = view || "./";
  return given.length ? `${path}?${query}` : path;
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
  const to = new URL(address, base);
  came.back = false;
  if (replace || to.href === location.href) history.replaceState(null, "", to);
  else history.pushState(null, "", to);
  if (!replace) scrollTo(0, 0);
  notifyWatchers();
}

/** @param {URL} address */
function isViewUrl({ origin, pathname }) {
  if (origin !== base.origin || !pathname.startsWith(base.pathname)) return false;
  return !pathname.slice(base.pathname.length).includes("/");
}

/** Follows links within the page without a reload. @param {MouseEvent} event */
function onLinkClick(event) {
  const plain = !event.button && !event.ctrlKey && !event.metaKey && !event.shiftKey;
  if (!plain || event.defaultPrevented || !(event.target instanceof Element)) return;
  const link = event.target.closest("a");
  if (!link || link.target || link.hasAttribute("download")) return;
  const address = new URL(link.href);
  if (!isViewUrl(address)) return;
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
    notifyWatchers();
  });
}

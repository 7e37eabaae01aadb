// The frame around every view: navigation, search field, connection status and settings.

import { callApi } from "./api.js";
import { useAttention } from "./attention.js";
import { SearchField } from "./find.js";
import { ShortcutsHelp, VIEWS, useShortcuts } from "./keys.js";
import { escapeControls, html } from "./parts.js";
import { currentRoute, menuLinkUrl, navigate, viewUrl } from "./router.js";
import { describeMissingShards } from "./shards.js";
import {
  abortAndRefresh,
  brokerVersions,
  databaseOutageText,
  store,
  toggleLiveUpdates,
  useStore,
} from "./store.js";
import { formatHhMmSs, setUtc, timeZoneLabel, usesUtc } from "./text.js";
import { isDark, toggleDarkMode } from "./theme.js";
import { useEffect, useRef, useState } from "./vendor/hooks.js";

const MARK = html`
  <svg viewBox="0 0 16 12" width="16" height="12" aria-hidden="true">
    <path fill="currentColor" d="M0 0h16v12h-4V3h-2v9H6V3H4v9H0z" />
  </svg>`;

function AttentionBadge() {
  const { data } = useAttention();
  const number = data?.items.length;
  if (!number) return null;
  return html`<b aria-label="${number} need attention">${number}</b>`;
}

/** @param {boolean} live @param {number} heard the time of the last pulse, or 0 */
function describeConnection(live, heard) {
  if (live) return { state: "live", label: "Live" };
  if (heard) return { state: "suspect", label: "As of" };
  return { state: "ready", label: "Connecting" };
}

function LiveStatus() {
  const away = useStore((from) => from.away);
  const held = useStore((from) => from.held);
  const heard = useStore((from) => Math.floor(from.heard / 1000) * 1000);
  const live = useStore((from) => from.live);
  const locked = useStore((from) => from.locked);
  if (locked) return null;
  if (away)
    return html`
      <button class="quiet" data-state="lost" disabled>
        As of <time>${formatHhMmSs(away)}</time>
      </button>`;
  if (held)
    return html`
      <button class="quiet" data-state="paused" onClick=${toggleLiveUpdates} title="Resume updates">
        Paused <time>${formatHhMmSs(held)}</time>
      </button>`;
  const { state, label } = describeConnection(live, heard);
  return html`
    <button class="quiet" data-state=${state} onClick=${toggleLiveUpdates} title="Pause updates">
      ${label} <time>${heard > 0 && formatHhMmSs(heard)}</time>
    </button>`;
}

/** @param {{view: string}} $ */
function Header({ view }) {
  const current = { job: "jobs", kind: "kinds", batch: "batches", queue: "" }[view] ?? view;
  const links = VIEWS.map(
    ([name, title]) => html`
      <a href=${menuLinkUrl(name)} aria-current=${name === current ? "page" : undefined}>
        ${title}${!name && html`<${AttentionBadge} />`}
      </a>`,
  );
  return html`
    <header>
      <a class="brand" href=${viewUrl("")}>${MARK}muster</a>
      <nav aria-label="Pages">${links}</nav>
      <${SearchField} />
      <${LiveStatus} />
    </header>`;
}

/** @param {boolean} cut whether muster web itself is unreachable */
function outageAdvice(cut) {
  if (cut)
    return html`
      muster web is not responding. Jobs keep running without it.${" "}
      Check your connection, then <code>journalctl -u muster-web</code> on its machine`;
  return html`
    Running jobs continue and submitted jobs are safe, but no new ones start.${" "}
    On the broker's machine, see <code>journalctl -u musterd</code>`;
}

function OfflineBar() {
  const away = useStore((from) => from.away);
  const cut = useStore((from) => from.cut);
  const database = useStore(databaseOutageText);
  const heard = useStore((from) => from.heard > 0);
  const fault = useStore((from) => from.fault);
  if (away)
    return html`
      <div class="bar" role="alert">
        <b data-state="lost">No answer${heard && ` since ${formatHhMmSs(away)}`}</b>
        <span>${fault || outageAdvice(cut)}</span>
        <button class="go" onClick=${abortAndRefresh}>Try again</button>
      </div>`;
  if (database)
    return html`
      <div class="bar" role="alert">
        <b data-state="lost">The broker cannot use its database</b>
        <span>Running jobs continue, but ${database}</span>
      </div>`;
  return null;
}

/** Home shows this warning as its first item instead. */
function MissingShardsAlert() {
  const missing = useStore((from) => (from.away ? "" : from.missing));
  if (!missing) return null;
  const { title, text } = describeMissingShards(missing);
  return html`<p class="partial" role="alert"><b data-state="lost">${title}.</b> ${text}</p>`;
}

/** @param {{name: string}} $ */
function SignOutButton({ name }) {
  const [failure, setFailure] = useState("");
  const signOut = () =>
    callApi("DELETE", "session").then(
      () => location.reload(),
      (error) => setFailure(error.message),
    );
  return html`
    <button class="quiet" onClick=${signOut}>Sign out ${name}</button>
    ${failure && html`<span role="alert">Not signed out: ${failure}</span>`}`;
}

/** A user of the application around the page signs out there. @param {{session: Session}} $ */
function Account({ session: { user, name } }) {
  if (user) return html`<span>${escapeControls(user)}</span>`;
  if (name) return html`<${SignOutButton} name=${name} />`;
  return null;
}

/** @param {{toggleHelp: () => void}} $ */
function Footer({ toggleHelp }) {
  const { session } = store;
  const versions = useStore(brokerVersions);
  const draw = () => navigate(location.href, true);
  const toggleUtc = () => {
    setUtc(!usesUtc());
    draw();
  };
  const toggleTheme = () => {
    toggleDarkMode();
    draw();
  };
  return html`
    <footer>
      <span>${timeZoneLabel()}</span>
      <button class="quiet" onClick=${toggleUtc}>Use ${usesUtc() ? "local time" : "UTC"}</button>
      <button class="quiet" onClick=${toggleTheme}>${isDark() ? "Light" : "Dark"} mode</button>
      <button class="quiet mid" onClick=${toggleHelp}>Shortcuts: ?</button>
      <a href=${viewUrl("orders")}>Audit log</a>
      ${versions && html`<span>musterd ${versions}</span>`}
      ${session && html`<span>Role: ${session.role}</span>`}
      ${session && html`<${Account} session=${session} />`}
    </footer>`;
}

/** Moves the focus to the content after a link was followed. */
function useFocusOnNavigation() {
  const main = useRef(/** @type {HTMLElement | null} */ (null));
  const first = useRef(true);
  const { view, params } = currentRoute();
  const place = `${view} ${params.get("id") ?? params.get("name")}`;
  useEffect(() => {
    const isSearching = document.activeElement?.closest(".find");
    if (!first.current && !isSearching) main.current?.focus({ preventScroll: true });
    first.current = false;
  }, [place]);
  return main;
}

/** @param {{view: string, children: any}} $ */
export function Frame({ view, children }) {
  const away = useStore((from) => from.away);
  const [showsHelp, toggleHelp] = useShortcuts();
  const main = useFocusOnNavigation();
  const skip = (/** @type {Event} */ event) => {
    event.preventDefault();
    main.current?.focus();
  };
  return html`
    <a class="skip" href="#main" onClick=${skip}>Skip to content</a>
    <${Header} view=${view} />
    <main id="main" tabindex="-1" ref=${main}>
      ${view && html`<${MissingShardsAlert} />`}
      <fieldset class=${away ? "stale" : ""} disabled=${away > 0}>${children}</fieldset>
      <${OfflineBar} />
      ${showsHelp && html`<${ShortcutsHelp} close=${toggleHelp} />`}
    </main>
    <${Footer} toggleHelp=${toggleHelp} />`;
}

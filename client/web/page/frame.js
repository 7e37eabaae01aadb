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
import { useEffect, useRef } from "./vendor/hooks.js";

const MARK = html`<svg viewBox="0 0 16 12" width="16" height="12" aria-hidden="true">
    <path fill="currentColor" d="M0 0h16v12h-4V3h-2v9H6V3H4v9H0z" /></svg>`;

function AttentionBadge() {
  const { data } = useAttention();
  const number = data?.items.length;
  return number ? html`<b aria-label="${number} need attention">${number}</b>` : null;
}

function LiveStatus() {
  const away = useStore((from) => from.away),
    held = useStore((from) => from.held);
  const heard = useStore((from) => Math.floor(from.heard / 1000) * 1000);
  const live = useStore((from) => from.live),
    locked = useStore((from) => from.locked);
  if (locked) return null;
  if (away)
    return html`<button class="quiet" data-state="lost" disabled>As of${" "}
            <time>${formatHhMmSs(away)}</time></button>`;
  return held
    ? html`<button class="quiet" data-state="paused" onClick=${toggleLiveUpdates}
            title="Resume updates">Paused <time>${formatHhMmSs(held)}</time></button>`
    : html`<button class="quiet" data-state=${live ? "live" : heard ? "suspect" : "ready"}
            onClick=${toggleLiveUpdates} title="Pause updates">${
              live ? "Live" : heard ? "As of" : "Connecting"
            }
            ${" "}<time>${heard ? formatHhMmSs(heard) : ""}</time></button>`;
}

/** @param {{view: string}} $ */
function Header({ view }) {
  const current = { job: "jobs", batch: "batches", queue: "" }[view] ?? view;
  return html`<header>
        <a class="brand" href=${viewUrl("")}>${MARK}muster</a>
        <nav aria-label="Pages">${VIEWS.map(
          ([name, title]) => html`
            <a href=${menuLinkUrl(name)} aria-current=${name === current ? "page" : undefined}>${
              title
            }${!name && html`<${AttentionBadge} />`}</a>`,
        )}</nav>
        <${SearchField} /><${LiveStatus} />
    </header>`;
}

function OfflineBar() {
  const away = useStore((from) => from.away),
    cut = useStore((from) => from.cut);
  const database = useStore(databaseOutageText),
    heard = useStore((from) => from.heard > 0);
  const fault = useStore((from) => from.fault);
  if (database && !away)
    return html`<div class="bar" role="alert">
            <b data-state="lost">The broker cannot use its database</b>
            <span>Running jobs continue, but ${database}</span></div>`;
  return (
    away > 0 &&
    html`<div class="bar" role="alert">
        <b data-state="lost">No answer${heard && ` since ${formatHhMmSs(away)}`}</b>
        ${
          fault
            ? html`<span>${fault}</span>`
            : cut
              ? html`<span>muster web does not answer. Jobs keep running without it. Check your
                connection, then <code>journalctl -u muster-web</code> on its machine</span>`
              : html`<span>Running jobs continue and submitted jobs are safe, but no new ones start.
                On the broker's machine, see <code>journalctl -u musterd</code></span>`
        }
        <button class="go" onClick=${abortAndRefresh}>Try again</button></div>`
  );
}

/** Home shows this warning as its first item instead. */
function MissingShardsAlert() {
  const missing = useStore((from) => (from.away ? "" : from.missing));
  const { title, text } = describeMissingShards(missing);
  return (
    missing &&
    html`<p class="partial" role="alert"><b data-state="lost">${title}.</b>${" "}
        ${text}</p>`
  );
}

/** @param {{keys: () => void}} $ */
function Footer({ keys }) {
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
  const signOut = async () => {
    await callApi("DELETE", "session");
    location.reload();
  };
  return html`<footer>
        <span>${timeZoneLabel()}</span>
        <button class="quiet" onClick=${toggleUtc}>${
          usesUtc() ? "Use local time" : "Use UTC"
        }</button>
        <button class="quiet" onClick=${toggleTheme}>${isDark() ? "Light" : "Dark"} mode</button>
        <button class="quiet mid" onClick=${keys}>Shortcuts: ?</button>
        <a href=${viewUrl("orders")}>Audit log</a>
        ${versions && html`<span>musterd ${versions}</span>`}
        ${session && html`<span>Role: ${session.role}</span>`}
        ${
          session?.user
            ? html`<span>${escapeControls(session.user)}</span>`
            : session?.name &&
              html`<button class="quiet" onClick=${signOut}>Sign out ${session.name}</button>`
        }
    </footer>`;
}

/** Moves the focus to the content after a link was followed. */
function useFocusOnNavigation() {
  const main = useRef(/** @type {HTMLElement | null} */ (null));
  const first = useRef(true);
  const { view, params } = currentRoute(),
    place = `${view} ${params.get("id") ?? params.get("name")}`;
  useEffect(() => {
    const { activeElement: at } = document;
    if (!first.current && !at?.closest(".find")) main.current?.focus({ preventScroll: true });
    first.current = false;
  }, [place]);
  return main;
}

/** @param {{view: string, children: any}} $ */
export function Frame({ view, children }) {
  const away = useStore((from) => from.away);
  const [keys, turnKeys] = useShortcuts();
  const main = useFocusOnNavigation();
  const skip = (/** @type {Event} */ event) => {
    event.preventDefault();
    main.current?.focus();
  };
  return html`<a class="skip" href="#main" onClick=${skip}>Skip to content</a>
        <${Header} view=${view} />
        <main id="main" tabindex="-1" ref=${main}>${view && html`<${MissingShardsAlert} />`}
            <fieldset class=${away ? "stale" : ""} disabled=${away > 0}>${children}</fieldset>
            <${OfflineBar} />${keys && html`<${ShortcutsHelp} close=${turnKeys} />`}</main>
        <${Footer} keys=${turnKeys} />`;
}

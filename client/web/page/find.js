// The search field and its suggestions. filter.js reads the syntax.

import { currentRoute, navigate, viewUrl } from "./router.js";
import { html } from "./parts.js";
import { kinds, store, useGet } from "./store.js";
import { HOUR, brokerNow, formatHhMm } from "./text.js";
import { useEffect, useLayoutEffect, useRef, useState } from "./vendor/hooks.js";

export const STATES = [
  "parked",
  "failing",
  "running",
  "ready",
  "blocked",
  "scheduled",
  "completed",
  "cancelled",
  "expired",
];
const HINTS = 8;
const ID = /^[0-9a-hjkmnp-tv-z]{13}$/i;

const WHAT = {
  state: "state",
  kind: "kind",
  queue: "queue",
  since: "submitted since",
  ended: "ended since",
  worker: "worker",
};

/** Returns completions of the last word; without one, a few of each sort.
 * @param {string} text @param {Queue[]} queues @param {Worker[]} workers */
function suggestCompletions(text, queues, workers) {
  const last = /\S*$/.exec(text)?.[0] ?? "";
  const lower = last.toLowerCase();
  const before = text.slice(0, text.length - last.length);
  const given = before.split(/\s+/);
  const known = new Set([...kinds, ...workers.flatMap((one) => one.kinds)]);
  known.delete("*");
  const hour = `${formatHhMm(brokerNow() - HOUR).slice(0, 2)}:00`;
  const times = [hour, "today", "yesterday"];
  /** @type {[keyof WHAT, string[]][]} */
  const all = [
    ["state", [...STATES, "failed"]],
    ["kind", [...known].sort()],
    ["queue", queues.map((one) => one.queue)],
    ["since", times],
  ];
  if (last) all.push(["ended", times], ["worker", [...new Set(workers.map((one) => one.name))]]);
  return all
    .filter(([key]) => !given.some((term) => term.startsWith(`${key}:`)))
    .flatMap(([key, values]) =>
      values
        .map((value) => `${key}:${value}`)
        .filter((word) => word !== last && word.toLowerCase().includes(lower))
        .slice(0, last ? HINTS : 2)
        .map((word) => ({ text: before + word, word, what: WHAT[key] })),
    )
    .slice(0, HINTS);
}

/** Lists completions, and puts them into `offered` for the field's key handlers.
 * @param {{text: string, at: number, take: (text: string) => void,
 *          offered: {current: {text: string}[]}}} $ */
function Suggestions({ text, at, take, offered }) {
  const { data: queues } = useGet("queues", {}, 10000);
  const { data: workers } = useGet("workers", {}, 10000);
  const hints = suggestCompletions(text, queues ?? [], workers ?? []);
  const press = (/** @type {string} */ word) => (/** @type {Event} */ event) => {
    event.preventDefault(); // the field keeps the focus
    take(word);
  };
  useEffect(() => {
    offered.current = hints;
  });
  if (!hints.length) return null;
  const options = hints.map(
    (hint, i) => html`
      <li role="option" id="hint-${i}" aria-selected=${i === at} onMouseDown=${press(hint.text)}>
        <code>${hint.word}</code>
        <small>${hint.what}</small>
      </li>`,
  );
  return html`<ul role="listbox" id="hints" aria-label="Suggestions">${options}</ul>`;
}

/** Opens the job for an ID, and the list for any other text. @param {string} text */
function openJobOrSearch(text) {
  const q = text.trim();
  navigate(ID.test(q) ? viewUrl("job", { id: q.toLowerCase() }) : viewUrl("jobs", { q }));
}

/** Holds the field's text, which follows the query in the URL. */
function useSearchText() {
  const { view, params } = currentRoute();
  const given = view === "jobs" ? (params.get("q") ?? "") : "";
  const [text, setText] = useState(given);
  // A layout effect runs before the next key is pressed, so it cannot replace what is typed.
  useLayoutEffect(() => setText(given), [given, view]);
  return /** @type {const} */ ([text, setText]);
}

export function SearchField() {
  const [text, setText] = useSearchText();
  const [active, setActive] = useState(false);
  const [at, setAt] = useState(-1);
  const offered = useRef(/** @type {{text: string}[]} */ ([]));
  const take = (/** @type {string} */ word) => {
    setText(`${word} `);
    setAt(-1);
    openJobOrSearch(word);
  };
  const onInput = (/** @type {any} */ event) => {
    setText(event.target.value);
    setAt(-1);
  };
  const leave = () => {
    setActive(false);
    setAt(-1);
  };
  const press = (/** @type {KeyboardEvent} */ event) => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (step) {
      event.preventDefault();
      setAt(Math.min(Math.max(at + step, -1), offered.current.length - 1));
    } else if (event.key === "Escape") {
      /** @type {HTMLElement} */ (event.target).blur();
    }
  };
  const submit = (/** @type {Event} */ event) => {
    event.preventDefault();
    const hint = offered.current[at];
    if (active && hint) return take(hint.text);
    openJobOrSearch(text);
    /** @type {HTMLElement | null} */ (document.activeElement)?.blur();
  };
  const suggests = active && !store.locked;
  return html`
    <form class="find" role="search" onSubmit=${submit}>
      <input type="search" name="q" value=${text} aria-label="Find jobs" autocomplete="off"
        placeholder="/  Find a job: ID, kind, queue, state, words, userId:17"
        role="combobox" aria-controls="hints" aria-expanded=${active}
        aria-activedescendant=${at >= 0 ? `hint-${at}` : undefined} spellcheck="false"
        onInput=${onInput} onKeyDown=${press} onFocus=${() => setActive(true)} onBlur=${leave} />
      ${suggests && html`<${Suggestions} text=${text} at=${at} take=${take} offered=${offered} />`}
    </form>`;
}

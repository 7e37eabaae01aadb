// Text fields for forms and filters. Home has none, so they are not part of the first load.

import { html } from "./parts.js";
import { navigate, viewUrl } from "./router.js";

/** @param {{name: string, label: string, value: string, set: (value: string) => void,
 *          words?: string[], hint?: string, at?: any}} $ */
export const TextField = ({ name, label, value, set, words = [], hint, at }) => html`
  <label>
    <small>${label}</small>
    <input name=${name} list="known-${name}" value=${value} placeholder=${hint} ref=${at}
      autocomplete="off" spellcheck="false"
      onInput=${(/** @type {any} */ event) => set(event.target.value)} />
    <datalist id="known-${name}">${words.map((word) => html`<option value=${word} />`)}</datalist>
  </label>`;

/** A filter field whose text goes into the URL, along with the parameters in `keep`.
 * @param {{view: string, value: string, by: string, keep?: Record<string, string>}} $ */
export function FilterField({ view, value, by, keep }) {
  const onSubmit = (/** @type {Event} */ event) => event.preventDefault();
  const onInput = (/** @type {any} */ event) =>
    navigate(viewUrl(view, { q: event.target.value, ...keep }), true);
  return html`
    <form class="ask" role="search" onSubmit=${onSubmit}>
      <input type="search" value=${value} aria-label="Filter" placeholder="Filter by ${by}"
        onInput=${onInput} />
    </form>`;
}

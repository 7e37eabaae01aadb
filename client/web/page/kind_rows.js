// Reads the figures of kinds, added up across brokers.

import { get } from "./api.js";
import { html } from "./parts.js";
import { addFigures, makeRowMerger } from "./shards.js";
import { useCachedRead } from "./store.js";

export const keyOf = (/** @type {{queue: string, kind: string}} */ one) =>
  `${one.queue} ${one.kind}`;

/** @param {Kind} a @param {Kind} b @returns {Kind} */
const mergeKinds = (a, b) => ({
  ...addFigures(a, b),
  counting: a.counting || b.counting,
  omitted: Math.max(a.omitted, b.omitted),
});

/** @param {Record<string, any>} params of /v1/kinds @returns {Promise<Kind[]>} */
export const getKinds = async (params) =>
  makeRowMerger(keyOf, mergeKinds)(await get("kinds", params));

/** @param {Record<string, any>} params */
export const useKinds = (params) =>
  useCachedRead(`kinds ${JSON.stringify(params)}`, () => getKinds(params), 3000);

/** @param {{kinds: Kind[]}} $ */
export function CountingNote({ kinds }) {
  if (!kinds.some((one) => one.counting)) return null;
  return html`
    <p role="status" data-state="scheduled">
      The broker is still counting after its start, so the kinds' job counts are too low.
    </p>`;
}

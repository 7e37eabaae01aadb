// Draws batches that wait for each other as a graph from left to right.

import { apiPath, get } from "./api.js";
import { BatchProgressBar, batchDisplayState, mayAwaitOtherBatches } from "./batches.js";
import { html } from "./parts.js";
import { viewUrl } from "./router.js";
import { useCachedRead } from "./store.js";
import { formatCount } from "./text.js";

const MOST = 40; // batches

// The sizes of a batch's box and of the grid, in px.
const WIDTH = 176;
const HEIGHT = 60;
const COLUMN = 224;
const ROW = 76;

/** @typedef {{x: number, y: number, from: Place[]}} Place */

/** Returns a batch's name up to its last slash: "order-17/" for "order-17/pay".
 * @param {string} name */
const batchNamePrefix = (name) => name.slice(0, name.lastIndexOf("/") + 1);

/** Returns null if the broker refuses, as it does for a batch that is gone.
 * @param {string} name @returns {Promise<Batch | null>} */
const readBatch = (name) =>
  get(apiPath("batches", name)).catch((error) => {
    if (error.isUnreachable) throw error;
    return null;
  });

/** Reads a batch and all that are connected to it. A batch lists only those that it waits for, so
 * later ones are searched among the names with the same prefix. @param {string} name */
async function readConnectedBatches(name) {
  const prefix = batchNamePrefix(name);
  const page = prefix ? await get("batches", { name: `${prefix}*` }) : null;
  const near = /** @type {Batch[]} */ (page?.batches ?? []);
  const batches = /** @type {Batch[]} */ ([]);
  const names = new Set([name]); // grows during the loop
  for (const one of names) {
    if (batches.length === MOST) return { batches, all: false };
    const listed = near.find((other) => other.name === one && !mayAwaitOtherBatches(other));
    const batch = listed ?? (await readBatch(one));
    if (!batch) continue;
    batches.push(batch);
    for (const other of batch.after) names.add(other);
    for (const other of near) if (other.after.includes(one)) names.add(other.name);
  }
  return { batches, all: !page?.next };
}

/** Sets the `y` of each place. Few lines cross if each is about as high as those that lead to it.
 * @param {Place[]} places */
function assignRows(places) {
  /** @param {Place} place */
  const level = ({ from }) => from.reduce((sum, one) => sum + one.y / from.length, 0);
  const last = Math.max(...places.map((place) => place.x));
  for (let x = 0; x <= last; x += COLUMN) {
    const column = places.filter((place) => place.x === x).sort((a, b) => level(a) - level(b));
    for (const [row, place] of column.entries()) place.y = row * ROW;
  }
}

/** Places each batch one column after the last that it waits for. An edge that skips a column gets
 * a place of its own there, so that it never runs behind a batch. @param {Batch[]} batches */
function layOutGraph(batches) {
  const after = new Map(batches.map((batch) => [batch.name, batch.after]));
  const columns = /** @type {Map<string, number>} */ (new Map());
  const places = /** @type {Map<string, Place>} */ (new Map());

  /** Returns the batches in the graph that this one waits for. @param {string} name */
  const awaitedBy = (name) => (after.get(name) ?? []).filter((one) => after.has(one));

  /** @param {string} name @returns {number} */
  const columnOf = (name) => {
    if (!columns.has(name)) {
      columns.set(name, 0); // a name that was used again can close a cycle
      columns.set(name, Math.max(-1, ...awaitedBy(name).map(columnOf)) + 1);
    }
    return columns.get(name) ?? 0;
  };

  /** @param {string} name @param {number} column @returns {Place} */
  const placeOf = (name, column) => {
    const key = `${name} ${column}`;
    const known = places.get(key);
    if (known) return known;
    const isOnEdge = column > columnOf(name);
    const sources = isOnEdge ? [name] : awaitedBy(name).filter((one) => columnOf(one) < column);
    const from = sources.map((one) => placeOf(one, column - 1));
    const place = { x: column * COLUMN, y: 0, from };
    places.set(key, place);
    return place;
  };

  const boxes = [...batches]
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .map((batch) => ({ batch, at: placeOf(batch.name, columnOf(batch.name)) }));
  const all = [...places.values()];
  assignRows(all);
  const width = Math.max(...all.map((place) => place.x)) + WIDTH;
  const height = Math.max(...all.map((place) => place.y)) + HEIGHT;
  return { boxes, places: all, width, height };
}

/** Draws an edge between two places. It ends in an arrow at a batch, and runs on through a place
 * without one. @param {Place} from @param {Place} to @param {boolean} arrow */
function drawEdge(from, to, arrow) {
  const begin = from.y + HEIGHT / 2;
  const end = to.y + HEIGHT / 2;
  const bend = to.x - (COLUMN - WIDTH) / 2;
  const curve = `C${bend} ${begin} ${bend - 6} ${end} ${to.x - 6} ${end}`;
  const tip = arrow ? "h5m-5 -4l5 4l-5 4" : `H${to.x + WIDTH}`;
  return html`<path d="M${from.x + WIDTH} ${begin}${curve}${tip}" />`;
}

/** Drops a name's prefix if the current batch has the same one.
 * @param {string} name @param {string} current */
function shortName(name, current) {
  const prefix = batchNamePrefix(name);
  if (prefix !== batchNamePrefix(current)) return name;
  return name.slice(prefix.length) || name;
}

/** @param {Batch} batch @param {Place} at @param {string} current the batch of this page */
function drawBox(batch, at, current) {
  const { name, after, completed, members } = batch;
  const state = batchDisplayState(batch);
  const title = after.length ? `${name}, after ${after.join(", ")}` : name;
  return html`
    <foreignObject key=${name} x=${at.x} y=${at.y} width=${WIDTH} height=${HEIGHT}>
      <a href=${viewUrl("batch", { name })} aria-current=${name === current} title=${title}>
        <b data-state=${state}>${shortName(name, current)}</b>
        <small>${state}, ${formatCount(completed)} of ${formatCount(members)}</small>
        <${BatchProgressBar} batch=${batch} />
      </a>
    </foreignObject>`;
}

/** @param {{name: string}} $ */
export function BatchGraph({ name }) {
  const { data } = useCachedRead(`graph ${name}`, () => readConnectedBatches(name));
  if (!data || data.batches.length < 2) return null;
  const { boxes, places, width, height } = layOutGraph(data.batches);
  const edges = places.flatMap((to) => {
    const hasBox = boxes.some((box) => box.at === to);
    return to.from.map((from) => drawEdge(from, to, hasBox));
  });
  return html`
    <div class="head">
      <h2>Stages</h2>
      ${!data.all && html`<small>some may be missing</small>`}
    </div>
    <div class="scroll">
      <svg class="graph" role="group" aria-label="Stages" width=${width} height=${height}>
        ${edges}
        ${boxes.map(({ batch, at }) => drawBox(batch, at, name))}
      </svg>
    </div>`;
}

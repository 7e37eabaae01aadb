// Draws batches that wait for each other as a graph from left to right.

import { apiPath, get } from "./api.js";
import { BatchProgressBar, batchDisplayState, mayAwaitOtherBatches } from "./batches.js";
import { html } from "./parts.js";
import { viewUrl } from "./router.js";
import { useCachedRead } from "./store.js";
import { formatCount } from "./text.js";

const MOST = 40; // batches
const WIDTH = 176,
  HEIGHT = 60,
  COLUMN = 224,
  ROW = 76; // px

/** @typedef {{x: number, y: number, from: Place[]}} Place */

/** Returns a batch's name up to its last slash: "order-17/" for "order-17/pay".
 * @param {string} name */
const batchNamePrefix = (name) => name.slice(0, name.lastIndexOf("/") + 1);

/** Reads a batch and all that are connected to it. A batch lists only those that it waits for, so
 * later ones are searched among the names with the same prefix. @param {string} name */
async function readConnectedBatches(name) {
  const page = batchNamePrefix(name)
    ? await get("batches", { name: `${batchNamePrefix(name)}*` })
    : null;
  const near = /** @type {Batch[]} */ (page?.batches ?? []);
  const batches = /** @type {Batch[]} */ ([]),
    names = new Set([name]);
  for (const one of names) {
    if (batches.length === MOST) return { batches, all: false };
    const batch =
      near.find((other) => other.name === one && !mayAwaitOtherBatches(other)) ??
      (await get(apiPath("batches", one)).catch((error) =>
        error.isUnreachable ? Promise.reject(error) : null,
      ));
    if (!batch) continue;
    batches.push(batch);
    for (const other of batch.after) names.add(other);
    for (const other of near) if (other.after.includes(one)) names.add(other.name);
  }
  return { batches, all: !page?.next };
}

/** Places each batch one column after the last that it waits for. An edge that skips a column gets
 * a place of its own there, so that it never runs behind a batch. @param {Batch[]} batches */
function layOutGraph(batches) {
  const after = new Map(batches.map((batch) => [batch.name, batch.after]));
  const columns = /** @type {Map<string, number>} */ (new Map());
  /** @param {string} name @returns {number} */
  const columnOf = (name) => {
    if (!after.has(name)) return -1;
    if (!columns.has(name)) {
      columns.set(name, 0); // a name that was used again can close a circle
      columns.set(name, Math.max(-1, ...(after.get(name) ?? []).map(columnOf)) + 1);
    }
    return columns.get(name) ?? 0;
  };
  const places = /** @type {Map<string, Place>} */ (new Map());
  /** @param {string} name @returns {Place} */
  const place = (name, column = columnOf(name)) => {
    const key = `${name} ${column}`,
      from =
        column > columnOf(name)
          ? [name]
          : (after.get(name) ?? []).filter((one) => after.has(one) && columnOf(one) < column);
    const found = places.get(key) ?? {
      x: column * COLUMN,
      y: 0,
      from: from.map((one) => place(one, column - 1)),
    };
    places.set(key, found);
    return found;
  };
  const boxes = [...batches]
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .map((batch) => ({ batch, at: place(batch.name) }));
  // Few lines cross if each place is about as high as those that lead to it.
  const level = (/** @type {Place} */ { from }) =>
    from.reduce((sum, one) => sum + one.y / from.length, 0);
  const all = [...places.values()],
    last = Math.max(...all.map((one) => one.x));
  for (let x = 0; x <= last; x += COLUMN)
    all
      .filter((one) => one.x === x)
      .sort((a, b) => level(a) - level(b))
      .forEach((one, row) => (one.y = row * ROW));
  return { boxes, all, width: last + WIDTH, height: Math.max(...all.map((one) => one.y)) + HEIGHT };
}

/** Draws an edge between two places. It ends in an arrow at a batch, and runs on through a place
 * without one. @param {Place} from @param {Place} to @param {boolean} arrow */
function drawEdge(from, to, arrow) {
  const begin = from.y + HEIGHT / 2,
    end = to.y + HEIGHT / 2,
    bend = to.x - (COLUMN - WIDTH) / 2;
  return html`<path d="M${from.x + WIDTH} ${begin}C${bend} ${begin} ${bend - 6} ${end} ${
    to.x - 6
  } ${end}${arrow ? "h5m-5 -4l5 4l-5 4" : `H${to.x + WIDTH}`}" />`;
}

/** @param {{name: string}} $ */
export function BatchGraph({ name }) {
  const { data } = useCachedRead(`graph ${name}`, () => readConnectedBatches(name));
  if (!data || data.batches.length < 2) return null;
  const { boxes, all, width, height } = layOutGraph(data.batches);
  const short = (/** @type {string} */ one) =>
    (batchNamePrefix(one) === batchNamePrefix(name) && one.slice(batchNamePrefix(name).length)) ||
    one;
  return html`<div class="head"><h2>Stages</h2>${!data.all && html`<small>not all</small>`}</div>
        <div class="scroll"><svg class="graph" role="group" aria-label="Stages" width=${width}
            height=${height}>${all.map((to) =>
              to.from.map((from) =>
                drawEdge(
                  from,
                  to,
                  boxes.some((box) => box.at === to),
                ),
              ),
            )}
        ${boxes.map(
          ({ batch, at }) => html`<foreignObject key=${batch.name} x=${at.x} y=${at.y}
                width=${WIDTH} height=${HEIGHT}>
            <a href=${viewUrl("batch", { name: batch.name })} aria-current=${batch.name === name}
                title=${
                  batch.name + (batch.after.length ? `, after ${batch.after.join(", ")}` : "")
                }>
                <b data-state=${batchDisplayState(batch)}>${short(batch.name)}</b>
                <small>${batchDisplayState(batch)}, ${formatCount(batch.completed)} of ${formatCount(
                  batch.members,
                )}</small>
                <${BatchProgressBar} batch=${batch} /></a></foreignObject>`,
        )}</svg></div>`;
}

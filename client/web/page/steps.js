// Batches that wait for each other, as a graph from left to right.

import { get, path } from "./api.js";
import { Bar, stateOf } from "./batches.js";
import { html } from "./parts.js";
import { link } from "./router.js";
import { useRead } from "./store.js";
import { count } from "./text.js";

const MOST = 40;  // steps
const WIDTH = 176, HEIGHT = 60, COLUMN = 224, ROW = 76;  // px

/** "order-17/" of "order-17/pay" @param {string} name */
const folder = name => name.slice(0, name.lastIndexOf("/") + 1);

/** The batch and all that is connected to it. A batch knows only those that it waits for, so later
 * steps are looked for among the names with the same beginning. @param {string} name */
async function read(name) {
    const page = folder(name) ? await get("batches", { name: `${folder(name)}*` }) : null;
    const near = /** @type {Batch[]} */ (page?.batches ?? []);
    const steps = /** @type {Batch[]} */ ([]), names = new Set([name]);
    for (const one of names) {
        if (steps.length === MOST) return { steps, all: false };
        const step = near.find(other => other.name === one) ?? await get(path("batches", one))
            .catch(error => error.away ? Promise.reject(error) : null);
        if (!step) continue;
        steps.push(step);
        for (const other of step.after) names.add(other);
        for (const other of near) if (other.after.includes(one)) names.add(other.name);
    }
    return { steps, all: !page?.next };
}

/** Each step stands one column after the last that it waits for. A line that skips a column has a
 * place of its own there, so that it never runs behind a step. @param {Batch[]} steps */
function arrange(steps) {
    const after = new Map(steps.map(step => [step.name, step.after]));
    const columns = /** @type {Map<string, number>} */ (new Map());
    /** @param {string} name @returns {number} */
    const columnOf = name => {
        if (!after.has(name)) return -1;
        if (!columns.has(name)) {
            columns.set(name, 0);  // a name that was used again can close a circle
            columns.set(name, Math.max(-1, ...(after.get(name) ?? []).map(columnOf)) + 1);
        }
        return columns.get(name) ?? 0;
    };
    const rows = /** @type {string[][]} */ ([]);
    const place = (/** @type {string} */ name, column = columnOf(name)) => {
        const names = rows[column] ??= [];
        if (!names.includes(name)) names.push(name);
        return { x: column * COLUMN, y: names.indexOf(name) * ROW };
    };
    const boxes = [...steps]
        .sort((a, b) => columnOf(a.name) - columnOf(b.name) || (a.name < b.name ? -1 : 1))
        .map(step => ({ step, ...place(step.name) }));
    const lines = steps.flatMap(({ name, after }) => after
        .filter(from => columnOf(from) >= 0 && columnOf(from) < columnOf(name))
        .map(from => [...Array.from({ length: columnOf(name) - columnOf(from) },
            (_, i) => place(from, columnOf(from) + i)), place(name)]));
    return { boxes, lines, width: (rows.length - 1) * COLUMN + WIDTH,
        height: (Math.max(...rows.flatMap(names => names.length)) - 1) * ROW + HEIGHT };
}

/** Through these places, with an arrow at the last. @param {{x: number, y: number}[]} places */
const curve = places => `${places.map(({ x, y }, i) => {
    const bend = x - (COLUMN - WIDTH) / 2, to = y + HEIGHT / 2;
    return i ? `H${x - COLUMN + WIDTH}C${bend} ${places[i - 1].y + HEIGHT / 2} ${bend - 6} ${to} ${
        x - 6} ${to}h5` : `M${x + WIDTH} ${to}`;
}).join("")}m-5 -4l5 4l-5 4`;

/** @param {{name: string}} $ */
export function Steps({ name }) {
    const { data } = useRead(`steps ${name}`, () => read(name));
    if (!data || data.steps.length < 2) return null;
    const { boxes, lines, width, height } = arrange(data.steps);
    const short = (/** @type {string} */ one) =>
        folder(one) === folder(name) && one.slice(folder(name).length) || one;
    return html`<div class="head"><h2>Steps</h2>${!data.all && html`<small>not all</small>`}</div>
        <div class="scroll"><svg class="graph" role="group" aria-label="Steps" width=${width}
            height=${height}>${lines.map(places => html`<path d=${curve(places)} />`)}
        ${boxes.map(({ step, x, y }) => html`<foreignObject key=${step.name} x=${x} y=${y}
                width=${WIDTH} height=${HEIGHT}>
            <a href=${link("batch", { name: step.name })} aria-current=${step.name === name}
                title=${step.name + (step.after.length ? `, after ${step.after.join(", ")}` : "")}>
                <b data-state=${stateOf(step)}>${short(step.name)}</b>
                <small>${stateOf(step)}, ${count(step.completed)} of ${count(step.members)}</small>
                <${Bar} batch=${step} /></a></foreignObject>`)}</svg></div>`;
}

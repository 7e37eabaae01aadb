// Saves values and exported jobs as files.

import { Problem } from "./api.js";
import { countHiddenValues } from "./hidden.js";
import { chunkIds } from "./orders.js";
import { base } from "./router.js";
import { formatCount, pluralize } from "./text.js";

/** @param {Blob} content @param {string} fileName */
export function download(content, fileName) {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(content);
  link.download = fileName;
  link.click();
  setTimeout(URL.revokeObjectURL, 60000, link.href);
}

/** Returns the jobs' lines, in several parts if they do not fit into one answer.
 * @param {string[]} ids @returns {Promise<string[]>} */
async function readExport(ids) {
  const answer = await fetch(new URL("v1/jobs/export", base), {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify({ ids }),
  });
  if (answer.ok) return [await answer.text()];
  const half = Math.floor(ids.length / 2);
  if (answer.status !== 413 || !half)
    throw new Problem(answer.status, "", (await answer.json()).detail);
  return [...(await readExport(ids.slice(0, half))), ...(await readExport(ids.slice(half)))];
}

/** Downloads the jobs as a file for `muster submit --file`, and returns a summary.
 * @param {string[]} ids @param {string} name */
export async function exportJobs(ids, name) {
  const parts = /** @type {string[]} */ ([]);
  for (const some of chunkIds(ids)) parts.push(...(await readExport(some)));
  const fileName = `${name.replace(/[^\w.-]+/g, "-")}.ndjson`;
  download(new Blob(parts, { type: "application/x-ndjson" }), fileName);
  const lines = parts.reduce((all, text) => all + text.split("\n").length - 1, 0);
  const hidden = parts.reduce((all, text) => all + countHiddenValues(text), 0);
  const summary = `${formatCount(lines)} exported`;
  if (!hidden) return summary;
  return `${summary}: fill in ${pluralize(hidden, "hidden value")}`;
}

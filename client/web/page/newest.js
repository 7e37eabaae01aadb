// The table of the newest jobs of a queue or kind.

import { shownName } from "./envelope.js";
import { searchFor } from "./history.js";
import { DurationCell, html, toOneLine } from "./parts.js";
import { TABLE_PREVIEW, summarizeValue } from "./preview.js";
import { viewUrl } from "./router.js";
import { useGet } from "./store.js";
import { formatTime } from "./text.js";
import { displayState, stepWaitState } from "./waits.js";

/** @typedef {import("./history.js").Subject} Subject */

const NEWEST = 20;

/** @param {Job} job */
function rowState(job) {
  if (job.failures > 0 && displayState(job) === "retry") return "failing";
  if (job.blocked) return "blocked";
  return stepWaitState(job) ?? job.state;
}

/** @param {Job} job */
function runTimeMs({ started_at, finished_at }) {
  if (!started_at || !finished_at) return null;
  return Date.parse(finished_at) - Date.parse(started_at);
}

/** @param {Job} job */
function errorOrArgs(job) {
  if (job.error && job.state !== "completed") return toOneLine(job.error.message || job.error.code);
  return summarizeValue(job, "args");
}

/** @param {{job: Job}} $ */
function JobRow({ job }) {
  const state = rowState(job);
  return html`
    <tr>
      <td data-state=${state}>${state.replace("_", " ")}</td>
      <${DurationCell} class="mid" ms=${runTimeMs(job)} />
      <td class="long"><a href=${viewUrl("job", { id: job.id })}>${shownName(job)}</a></td>
      <td class="cut fill"><small>${errorOrArgs(job)}</small></td>
      <td class="n">${formatTime(job.created_at)}</td>
    </tr>`;
}

/** @param {Subject} subject @returns {Job[]} */
export const useNewestJobs = (subject) =>
  useGet("jobs", { ...subject, limit: NEWEST, preview: TABLE_PREVIEW }).data?.jobs ?? [];

/** @param {{subject: Subject, jobs: Job[]}} $ */
export function NewestJobs({ subject, jobs }) {
  if (!jobs.length) return null;
  return html`
    <div class="head">
      <h2>Newest jobs</h2>
      <a href=${viewUrl("jobs", { q: searchFor(subject) })}>
        All jobs ${subject.kind ? "of this kind" : `in ${subject.queue}`}
      </a>
    </div>
    <table class="stack">
      <thead>
        <tr>
          <th>State</th>
          <th class="n mid">Took <small></small></th>
          <th>Kind</th>
          <th>Details</th>
          <th class="n">Submitted</th>
        </tr>
      </thead>
      <tbody>${jobs.map((job) => html`<${JobRow} key=${job.id} job=${job} />`)}</tbody>
    </table>`;
}

// Shows a job's attempts with their outcomes, and its log.

import { ChoiceButtons, DurationCell, escapeControls, html } from "./parts.js";
import { viewUrl } from "./router.js";
import { brokerNow, formatCount, makeTimeAxis } from "./text.js";
import { useEffect, useRef, useState } from "./vendor/hooks.js";

const LAST = 12; // log lines shown until the user asks for all
const SHOWN = 25; // attempts

/** Removes the escape codes for terminal colours from a line of the log. @param {string} line */
const cleanLogLine = (line) => escapeControls(line.replace(/\u001b\[[\d;]*[A-Za-z]/g, ""));

/** Returns the job's attempts, newest first, including the one that is running.
 * @param {Job} job @returns {Attempt[]} */
const allAttempts = (job) =>
  [
    ...job.attempts,
    ...(job.state !== "running"
      ? []
      : [
          {
            attempt: (job.attempts.at(-1)?.attempt ?? 0) + 1,
            worker: job.worker,
            outcome: "running",
            started_at: job.started_at,
            ended_at: null,
            code: null,
            message: null,
            log: null,
          },
        ]),
  ].reverse();

/** Explains an attempt's error code where its message does not; otherwise returns "".
 * @param {Job} job @param {Attempt} run */
function explainError(job, { code, outcome }) {
  const texts = /** @type {Record<string, string>} */ ({
    exit_65: "Exit status 65 tells muster not to retry.",
    exit_78: "Exit status 78 means that the command is not configured correctly.",
    signal_SIGKILL: "It was killed, possibly because the machine ran out of memory.",
    timeout: `It ran longer than its timeout, ${job.run_timeout}.`,
    stalled: `It gave no sign of life for ${job.stall}.`,
    total_timeout: `All attempts together took longer than ${job.total_timeout}.`,
  });
  return (
    texts[code ?? ""] ??
    (outcome === "lost"
      ? "Its worker was lost. This does not count as a failure; another worker runs it."
      : "")
  );
}

/** Counts consecutive attempts with the same error, so that it is shown once. Returns their number
 * for the newest of them, and 0 for the others. @param {Attempt[]} all @param {number} at */
function countRepeatedErrors(all, at) {
  const text = (/** @type {Attempt | undefined} */ run) => run && `${run.code} ${run.message}`;
  if (!all[at].code || text(all[at - 1]) === text(all[at])) return 0;
  let number = 1;
  while (text(all[at + number]) === text(all[at])) number++;
  return number;
}

/** @param {{job: Job, run: Attempt, times: number, time: ReturnType<typeof makeTimeAxis>}} $ */
function AttemptRow({ job, run, times, time }) {
  const begin = Date.parse(run.started_at ?? run.ended_at ?? "") || brokerNow();
  const end = run.ended_at ? Date.parse(run.ended_at) : brokerNow();
  const why = explainError(job, run);
  const x = time.x(begin),
    width = Math.max(time.x(end) - x, 0.6);
  return html`<tr>
        <td class="no">${run.attempt}</td>
        <td data-state=${run.outcome}>${run.outcome}</td>
        <td>${
          run.worker &&
          html`<a
            href=${viewUrl("workers", { q: run.worker })}>${run.worker}</a>`
        }</td>
        <td class="time"><svg height="28" aria-hidden="true"><rect data-state=${run.outcome}
            class=${run.outcome === "completed" ? "busy" : ""} x="${x}%" y="9" width="${width}%"
                height="10" /></svg></td>
        <${DurationCell} ms=${run.started_at ? end - begin : null} /></tr>
        ${
          (times > 0 || (why && !run.code)) &&
          html`<tr class="more"><td colspan="2"></td>
            <td class="fill" colspan="3" dir="auto"><small>${run.code}</small>${" "}
                ${escapeControls(run.message ?? "")} <small>${why}${
                  times > 1 ? ` (${formatCount(times)} times)` : ""
                }</small></td></tr>`
        }`;
}

/** @param {{job: Job, all: Attempt[]}} $ */
function AttemptsTable({ job, all }) {
  const first = Date.parse(all.at(-1)?.started_at ?? "") || brokerNow();
  const last = all[0].ended_at ? Date.parse(all[0].ended_at) : brokerNow();
  const time = makeTimeAxis(last - first, last, job.state === "running" ? 10000 : 1000);
  return html`<table><thead><tr><th aria-label="Attempt">#</th><th>Outcome</th><th>Worker</th>
            <th class="time"><ol>${time.labels.map((label) => html`<li>${label}</li>`)}</ol></th>
            <th class="n">Took</th></tr></thead>
        <tbody>${all.slice(0, SHOWN).map(
          (run, i) => html`<${AttemptRow} key=${run.attempt}
            job=${job} run=${run} times=${countRepeatedErrors(all, i)}
            time=${time} />`,
        )}</tbody></table>`;
}

/** The list of a job's attempts. A job with steps snoozes at each sleep and wait. Its steps already
 * show that, so those attempts are hidden until the user asks for them. @param {{job: Job}} $ */
export function Attempts({ job }) {
  const [unfolded, setUnfolded] = useState(false);
  const foldable = (/** @type {Attempt} */ run) => job.steps && run.outcome === "snoozed";
  const snoozes = job.attempts.filter(foldable).length;
  const all = allAttempts(job).filter((run) => unfolded || !foldable(run));
  if (!all.length && !snoozes) return null;
  return html`<div class="head"><h2>Attempts</h2>${
    all.length > SHOWN && html`<small>the last ${SHOWN} of ${formatCount(all.length)}</small>`
  }${
    snoozes > 0 &&
    html`<button class="quiet" onClick=${() => setUnfolded(!unfolded)}>${
      unfolded ? "Hide" : "Show"
    } ${formatCount(snoozes)} that ended to wait</button>`
  }</div>
        ${
          all.length
            ? html`<${AttemptsTable} job=${job} all=${all} />`
            : html`<p><small>None has failed.</small></p>`
        }`;
}

/** Shows the last lines of an attempt's log. It scrolls with new lines as long as the reader is at
 * the end. @param {{job: Job, lines: import("./follow.js").Line[]}} $ */
export function AttemptLog({ job, lines: told }) {
  const ended = job.attempts.at(-1)?.attempt ?? 0;
  const lines = told.filter((line) => line.attempt > ended);
  const logged = job.attempts.filter((run) => run.log).map((run) => String(run.attempt));
  const live = lines.length > 0 && job.state === "running";
  const [chosen, setChosen] = useState("");
  const [all, setAll] = useState(false);
  const end = useRef(/** @type {HTMLElement | null} */ (null));
  const names = live ? [...logged, "now"] : logged;
  const which = names.includes(chosen) ? chosen : (names.at(-1) ?? "");
  const kept = job.attempts.find((run) => String(run.attempt) === which)?.log ?? "";
  const text = which === "now" ? lines.map((line) => line.text) : kept.split("\n");
  if (text.at(-1) === "") text.pop();
  useEffect(() => {
    const box = end.current;
    if (box && all && box.scrollHeight - box.scrollTop - box.clientHeight < 80)
      box.scrollTop = box.scrollHeight;
  }, [text.length, all]);
  if (!names.length) return null;
  return html`<div class="head"><h2>Log</h2>
            ${which === "now" && html`<small data-state="live">live from ${job.worker}</small>`}
            ${
              names.length > 1 &&
              html`<${ChoiceButtons} label="Attempt" words=${names.slice(-8)}
                value=${which}
                set=${setChosen} />`
            }
            ${
              text.length > LAST &&
              html`<button class="quiet" onClick=${() => setAll(!all)}>${
                all ? `Last ${LAST} lines` : `All ${formatCount(text.length)} lines`
              }</button>`
            }</div>
        <div role="log" aria-live="off" tabindex="0" class=${all ? "scroll" : ""} ref=${end}>
        <ol class="log" dir="auto">${(all ? text : text.slice(-LAST)).map(
          (line) => html`<li>${cleanLogLine(line) || " "}</li>`,
        )}</ol></div>`;
}

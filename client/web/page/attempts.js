// Shows a job's attempts with their outcomes, and its log.

import { LAST_LINES, LogLines, splitLog } from "./log.js";
import { ChoiceButtons, DurationCell, escapeControls, html } from "./parts.js";
import { viewUrl } from "./router.js";
import { brokerNow, formatCount, makeTimeAxis } from "./text.js";
import { useLayoutEffect, useRef, useState } from "./vendor/hooks.js";

const SHOWN = 25; // attempts

const CRASH_CODES = ["process_died", "WorkerLostError"]; // the second is Celery's
// The kernel kills a process that uses too much memory, and a runtime aborts when it gets no more.
// A shell reports these two signals as exit statuses.
const MEMORY_SIGNALS = /SIGKILL|SIGABRT|exit status 13[47]/;

/** @typedef {import("./follow.js").Line} Line */

/** @param {Job} job */
const lastEndedAttempt = (job) => job.attempts.at(-1)?.attempt ?? 0;

/** @param {Attempt} run */
const endTime = (run) => (run.ended_at ? Date.parse(run.ended_at) : brokerNow());

/** Returns the job's attempts, newest first, including the one that is running.
 * @param {Job} job @returns {Attempt[]} */
function allAttempts(job) {
  const ended = [...job.attempts].reverse();
  if (job.state !== "running") return ended;
  const running = {
    attempt: lastEndedAttempt(job) + 1,
    worker: job.worker,
    outcome: "running",
    started_at: job.started_at,
    ended_at: null,
    code: null,
    message: null,
    log: null,
  };
  return [running, ...ended];
}

/** Explains an attempt's error code where its message does not; otherwise returns "".
 * @param {Job} job @param {Attempt} run */
export function explainError(job, { code, message, outcome }) {
  const texts = /** @type {Record<string, string>} */ ({
    exit_65: "Exit status 65 tells muster not to retry.",
    exit_78: "Exit status 78 means that the command is not configured correctly.",
    signal_SIGKILL: "It was killed, possibly because the machine ran out of memory.",
    WorkerLostError: "Its process crashed. Check the worker's output for the cause.",
    timeout: `It ran longer than its timeout, ${job.run_timeout}.`,
    stalled: `It reported no progress or output for ${job.stall}.`,
    total_timeout: `All attempts together took longer than ${job.total_timeout}.`,
  });
  if (code && CRASH_CODES.includes(code) && MEMORY_SIGNALS.test(message ?? ""))
    return `${texts[code] ?? ""} The process may have run out of memory.`;
  if (code && code in texts) return texts[code];
  if (outcome !== "lost") return "";
  return "Its worker was lost. This does not count as a failure; another worker runs it.";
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

/** @param {{job: Job, run: Attempt, times: number}} $ */
function ErrorRow({ job, run, times }) {
  const lostWithoutCode = run.outcome === "lost" && !run.code;
  if (times === 0 && !lostWithoutCode) return null;
  return html`
    <tr class="more">
      <td colspan="2"></td>
      <td class="fill" colspan="3" dir="auto">
        <small>${run.code}</small> ${escapeControls(run.message ?? "")}${" "}
        <small>${explainError(job, run)}${times > 1 && ` (${formatCount(times)} times)`}</small>
      </td>
    </tr>`;
}

/** @param {{job: Job, run: Attempt, times: number, axis: ReturnType<typeof makeTimeAxis>}} $ */
function AttemptRow({ job, run, times, axis }) {
  const { worker, outcome } = run;
  const begin = Date.parse(run.started_at ?? run.ended_at ?? "") || brokerNow();
  const end = endTime(run);
  const x = axis.x(begin);
  const width = Math.max(axis.x(end) - x, 0.6);
  return html`
    <tr>
      <td class="no">${run.attempt}</td>
      <td data-state=${outcome}>${outcome}</td>
      <td>${worker && html`<a href=${viewUrl("workers", { q: worker })}>${worker}</a>`}</td>
      <td class="time">
        <svg height="28" aria-hidden="true">
          <rect data-state=${outcome} class=${outcome === "completed" ? "busy" : ""}
            x="${x}%" y="9" width="${width}%" height="10" />
        </svg>
      </td>
      <${DurationCell} ms=${run.started_at ? end - begin : null} />
    </tr>
    <${ErrorRow} job=${job} run=${run} times=${times} />`;
}

/** @param {{job: Job, all: Attempt[]}} $ */
function AttemptsTable({ job, all }) {
  if (!all.length) return html`<p><small>No attempts have failed.</small></p>`;
  const first = Date.parse(all.at(-1)?.started_at ?? "") || brokerNow();
  const last = endTime(all[0]);
  const axis = makeTimeAxis(last - first, last, job.state === "running" ? 10000 : 1000);
  const rows = all.slice(0, SHOWN).map(
    (run, i) => html`
      <${AttemptRow} key=${run.attempt} job=${job} run=${run} axis=${axis}
        times=${countRepeatedErrors(all, i)} />`,
  );
  return html`
    <table>
      <thead>
        <tr>
          <th aria-label="Attempt">#</th>
          <th>Outcome</th>
          <th>Worker</th>
          <th class="time"><ol>${axis.labels.map((label) => html`<li>${label}</li>`)}</ol></th>
          <th class="n">Took</th>
        </tr>
      </thead>
      <tbody>${rows}</tbody>
    </table>`;
}

/** The list of a job's attempts. A job with steps snoozes at each sleep and wait. Its steps already
 * show that, so those attempts are hidden until the user asks for them. @param {{job: Job}} $ */
export function Attempts({ job }) {
  const [unfolded, setUnfolded] = useState(false);
  const foldable = (/** @type {Attempt} */ run) => job.steps && run.outcome === "snoozed";
  const snoozes = job.attempts.filter(foldable).length;
  const all = allAttempts(job).filter((run) => unfolded || !foldable(run));
  if (!all.length && !snoozes) return null;
  const foldButton = html`
    <button class="quiet" onClick=${() => setUnfolded(!unfolded)}>
      ${unfolded ? "Hide" : "Show"} ${formatCount(snoozes)} snoozed
    </button>`;
  return html`
    <div class="head">
      <h2>Attempts</h2>
      ${all.length > SHOWN && html`<small>the last ${SHOWN} of ${formatCount(all.length)}</small>`}
      ${snoozes > 0 && foldButton}
    </div>
    <${AttemptsTable} job=${job} all=${all} />`;
}

/** Returns the log of an attempt, which is named by its number or, if it is running, by "now".
 * @param {Job} job @param {Line[]} live @param {string} name */
function logLines(job, live, name) {
  if (name === "now") return splitLog(live.map((line) => line.text).join("\n"));
  return splitLog(job.attempts.find((run) => String(run.attempt) === name)?.log ?? "");
}

/** @param {HTMLElement} box */
const isAtEnd = (box) => box.scrollHeight - box.scrollTop - box.clientHeight < 80;

/** Returns the ref for a box that scrolls along with new lines, unless the reader has scrolled up.
 * @param {Line[]} lines */
function useFollowEnd(lines) {
  const box = useRef(/** @type {HTMLElement | null} */ (null));
  // Measured before the new lines are drawn, since they move the end out of sight.
  const follows = !box.current || isAtEnd(box.current);
  useLayoutEffect(() => {
    if (follows) box.current?.scrollTo(0, box.current.scrollHeight);
  }, [lines]);
  return box;
}

/** Shows the last lines of an attempt's log, or all of them.
 * @param {{job: Job, lines: Line[]}} $ */
export function AttemptLog({ job, lines: streamed }) {
  const [chosen, setChosen] = useState("");
  const [all, setAll] = useState(false);
  const box = useFollowEnd(streamed);

  const live = streamed.filter((line) => line.attempt > lastEndedAttempt(job));
  const names = job.attempts.filter((run) => run.log).map((run) => String(run.attempt));
  if (live.length > 0 && job.state === "running") names.push("now");
  const name = names.includes(chosen) ? chosen : (names.at(-1) ?? "");
  const lines = logLines(job, live, name);
  if (!names.length) return null;

  const hasOnlyEarlierLog = names.length === 1 && Number(name) < lastEndedAttempt(job);
  const attemptButtons = html`
    <${ChoiceButtons} label="Attempt" words=${names.slice(-8)} value=${name} set=${setChosen} />`;
  const lengthButton = html`
    <button class="quiet" onClick=${() => setAll(!all)}>
      ${all ? `Last ${LAST_LINES} lines` : `All ${formatCount(lines.length)} lines`}
    </button>`;
  return html`
    <div class="head">
      <h2>Log</h2>
      ${name === "now" && html`<small data-state="live">live from ${job.worker}</small>`}
      ${hasOnlyEarlierLog && html`<small>from attempt ${name}</small>`}
      ${names.length > 1 && attemptButtons}
      ${lines.length > LAST_LINES && lengthButton}
    </div>
    <${LogLines} lines=${lines} all=${all} boxRef=${box} />`;
}

// Shows the lines of a log, for a job's page and for a group of errors.

import { escapeControls, html } from "./parts.js";

export const LAST_LINES = 12;

// biome-ignore lint/suspicious/noControlCharactersInRegex: terminal codes begin with ESC
const TERMINAL_CODES = /\u001b\[[\d;]*[A-Za-z]/g;
// The libraries end a failed attempt's log with a summary, whose errors should stand out.
const SUMMARY_HEADLINE = /^(failed with|caused by) /;

/** @param {string} line */
function renderLine(line) {
  const text = escapeControls(line.replace(TERMINAL_CODES, "")) || " ";
  return html`<li>${SUMMARY_HEADLINE.test(line) ? html`<b>${text}</b>` : text}</li>`;
}

/** @param {string} log */
export const splitLog = (log) => log.trimEnd().split("\n");

/** Shows the last lines, or `all` of them.
 * @param {{lines: string[], all?: boolean, boxRef?: {current: HTMLElement | null}}} $ */
export function LogLines({ lines, all, boxRef }) {
  const shown = all ? lines : lines.slice(-LAST_LINES);
  return html`
    <div role="log" aria-live="off" tabindex="0" class=${all ? "scroll" : "tail"} ref=${boxRef}>
      <ol class="log" dir="auto">${shown.map(renderLine)}</ol>
    </div>`;
}

/** @param {Job} job */
export function renderLastLog(job) {
  const log = job.attempts.at(-1)?.log;
  return log && html`<${LogLines} lines=${splitLog(log)} />`;
}

// Sends signals to a job: a value for its open wait, or a signal that skips its sleep.

import { apiPath, parseUserJson, post } from "./api.js";
import { ActionButton, closeOnEscape, escapeControls, html } from "./parts.js";
import { awaitedSignals, quoteNames } from "./waits.js";
import { useLayoutEffect, useRef, useState } from "./vendor/hooks.js";

/** @param {Job} job @param {string} name @param {unknown} [value] */
export const sendSignal = (job, name, value) =>
  post(apiPath("jobs", job.id, "signals"), {}, { name, value });

/** The form stays with the signals that it was opened for. If the job moves on in the meantime, the
 * value never goes to a wait for another signal.
 * @param {{job: Job, step: Step, close: () => void}} $ */
export function SignalForm({ job, step, close }) {
  const [name] = useState(() => step.name);
  const [signals] = useState(() => awaitedSignals(job, step));
  const [text, setText] = useState("");
  const field = useRef(/** @type {HTMLTextAreaElement | null} */ (null));
  useLayoutEffect(() => field.current?.focus(), []);
  const send = async (/** @type {string} */ signal) => {
    const value = text.trim() ? parseUserJson(text, "The value is") : undefined;
    await sendSignal(job, signal, value);
    close();
  };
  const sendButtons = signals.map(
    (signal) => html`
      <${ActionButton} class="go" need="submit" run=${() => send(signal)}
        label="Send ${signals.length > 1 ? quoteNames([signal]) : "signal"}" /> `,
  );
  return html`
    <div class="ask" role="group" aria-label="Signal" onKeyDown=${closeOnEscape(close)}>
      <textarea aria-label="Value" rows="3" spellcheck="false" dir="auto" ref=${field}
        value=${text} placeholder="A JSON value. Leave empty to send true."
        onInput=${(/** @type {any} */ event) => setText(event.target.value)}></textarea>
      <div class="head under">
        <div>
          ${sendButtons}
          <button class="quiet" onClick=${close}>Close</button>
        </div>
        <p>
          <small>
            The step “${escapeControls(name)}” returns this value. It cannot be changed afterwards.
          </small>
        </p>
      </div>
    </div>`;
}

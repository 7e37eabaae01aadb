// The form that submits a new job, like `muster submit`.

import { parseArgs } from "./again.js";
import { post } from "./api.js";
import { TextField } from "./fields.js";
import { ActionButton, closeOnEscape, html } from "./parts.js";
import { navigate, viewUrl } from "./router.js";
import { kinds, useGet } from "./store.js";
import { useLayoutEffect, useRef, useState } from "./vendor/hooks.js";

/** Returns the kinds and queues that the form suggests. */
function useSuggestions() {
  const workers = /** @type {Worker[]} */ (useGet("workers", {}, 10000).data ?? []);
  const queues = /** @type {Queue[]} */ (useGet("queues", {}, 10000).data ?? []);
  const known = new Set([...kinds, ...workers.flatMap((one) => one.kinds)]);
  known.delete("*");
  return { kinds: [...known].sort(), queues: queues.map((one) => one.queue) };
}

/** @param {{queue?: string, group?: string, close: () => void}} $ */
export function NewJobForm({ queue: initialQueue = "default", group: initialGroup = "", close }) {
  const suggested = useSuggestions();
  const [kind, setKind] = useState("");
  const [queue, setQueue] = useState(initialQueue);
  const [delay, setDelay] = useState("");
  const [group, setGroup] = useState(initialGroup);
  const [ordered, setOrdered] = useState(false);
  const [unique, setUnique] = useState("");
  const [args, setArgs] = useState("{}");
  const field = useRef(/** @type {HTMLElement | null} */ (null));
  useLayoutEffect(() => field.current?.focus(), []); // before the next key is pressed
  const run = async () => {
    const job = {
      kind: kind.trim(),
      queue: queue.trim() || null,
      delay: delay.trim() || null,
      group_key: group || null,
      ordered: ordered || null,
      unique_key: unique || null,
      args: parseArgs(args),
    };
    const { id } = await post("jobs", {}, job);
    navigate(viewUrl("job", { id }));
  };
  const rows = Math.min(args.split("\n").length + 2, 16);
  const runLabel = kind.trim() ? `Run ${kind.trim()}` : "Run";
  // Enter in a field presses the first button.
  return html`
    <section class="ask" aria-label="New job" onKeyDown=${closeOnEscape(close)}>
      <form class="fields" onSubmit=${(/** @type {Event} */ event) => event.preventDefault()}>
        <${TextField} name="kind" label="Kind" value=${kind} set=${setKind} at=${field}
          words=${suggested.kinds} hint="email.send" />
        <${TextField} name="queue" label="Queue" value=${queue} set=${setQueue}
          words=${suggested.queues} />
        <${TextField} name="delay" label="Delay" value=${delay} set=${setDelay}
          hint="none, or 90m" />
        <${TextField} name="group" label="Group" value=${group} set=${setGroup} hint="none" />
        <${TextField} name="unique" label="Unique key" value=${unique} set=${setUnique}
          hint="none" />
        <label class="tick">
          <input type="checkbox" checked=${ordered} onChange=${() => setOrdered(!ordered)} />${" "}
          In order within its group
        </label>
        <label>
          <small>Args (JSON)</small>
          <textarea rows=${rows} spellcheck="false" dir="auto" value=${args}
            onInput=${(/** @type {any} */ event) => setArgs(event.target.value)}></textarea>
        </label>
        <div>
          <${ActionButton} class="go" need="submit" label=${runLabel} run=${run} />${" "}
          <button class="quiet" onClick=${close}>Close</button>
        </div>
      </form>
    </section>`;
}

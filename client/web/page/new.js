// The form that submits a new job, like `muster submit`.

import { parseArgs } from "./again.js";
import { post } from "./api.js";
import { ActionButton, TextField, closeOnEscape, html } from "./parts.js";
import { navigate, viewUrl } from "./router.js";
import { kinds, useGet } from "./store.js";
import { useLayoutEffect, useRef, useState } from "./vendor/hooks.js";

/** @param {{queue?: string, group?: string, close: () => void}} $ */
export function NewJobForm({ queue: given = "default", group: shown = "", close }) {
  const { data: workers } = useGet("workers", {}, 10000);
  const { data: queues } = useGet("queues", {}, 10000);
  const [kind, setKind] = useState("");
  const [queue, setQueue] = useState(given);
  const [delay, setDelay] = useState("");
  const [group, setGroup] = useState(shown);
  const [ordered, setOrdered] = useState(false);
  const [unique, setUnique] = useState("");
  const [args, setArgs] = useState("{}");
  const field = useRef(/** @type {HTMLElement | null} */ (null));
  useLayoutEffect(() => field.current?.focus(), []); // before the next key is pressed
  const known = new Set([
    ...kinds,
    .../** @type {Worker[]} */ (workers ?? []).flatMap((one) => one.kinds),
  ]);
  known.delete("*");
  const run = async () => {
    const { id } = await post(
      "jobs",
      {},
      {
        kind: kind.trim(),
        queue: queue.trim() || null,
        delay: delay.trim() || null,
        group_key: group || null,
        ordered: ordered || null,
        unique_key: unique || null,
        args: parseArgs(args),
      },
    );
    navigate(viewUrl("job", { id }));
  };
  // Enter in a field presses the first button.
  return html`<section class="ask" aria-label="New job" onKeyDown=${closeOnEscape(close)}>
        <form class="fields" onSubmit=${(/** @type {Event} */ event) => event.preventDefault()}>
        <${TextField} name="kind" label="Kind" value=${kind} set=${setKind} at=${field}
            words=${[...known].sort()} hint="email.send" />
        <${TextField} name="queue" label="Queue" value=${queue} set=${setQueue}
            words=${(queues ?? []).map((/** @type {Queue} */ one) => one.queue)} />
        <${TextField} name="delay" label="Delay" value=${delay} set=${setDelay}
            hint="none, or 90m" />
        <${TextField} name="group" label="Group" value=${group} set=${setGroup} hint="none" />
        <${TextField} name="unique" label="Unique key" value=${unique} set=${setUnique}
            hint="none" />
        <label class="tick"><input type="checkbox" checked=${ordered}
            onChange=${() => setOrdered(!ordered)} /> In order within its group</label>
        <label><small>Args (JSON)</small>
            <textarea rows=${Math.min(args.split("\n").length + 2, 16)} spellcheck="false"
                dir="auto" value=${args}
                onInput=${(/** @type {any} */ event) => setArgs(event.target.value)}></textarea>
        </label>
        <div><${ActionButton} class="go" need="submit" run=${run}
                label=${kind.trim() ? `Run ${kind.trim()}` : "Run"} />${" "}
            <button class="quiet" onClick=${close}>Close</button></div></form></section>`;
}

// The opened row of a group of failed jobs: its newest jobs and its actions. The buttons affect
// only the jobs that were in the group when it was opened.

import { get } from "./api.js";
import { FIRST } from "./groups.js";
import { applyJobAction, exportJobs } from "./orders.js";
import {
  ActionButton,
  ConfirmPrompt,
  CopyButton,
  escapeControls,
  html,
  orderWarningText,
  toOneLine,
} from "./parts.js";
import { viewUrl } from "./router.js";
import { hasRole, useGet } from "./store.js";
import { formatCount, formatTime, ofMaxAttempts, pluralize } from "./text.js";
import { useEffect, useState } from "./vendor/hooks.js";

const SHOWN = 5; // jobs

/** @typedef {import("./groups.js").Group} Group */
/** @typedef {{ids: string[], jobs: Job[], queues: {name: string}[], kinds: {name: string}[],
 *     variants: Group["variants"]}} Opened */

/** Shows what became of the one job that was retried as a test. @param {{id: string}} $ */
function RetriedJobStatus({ id }) {
  const { data: job, error } = useGet(`jobs/${id}`, {}, 1000);
  if (error?.isGone)
    return html`<span role="status">Retried one: it finished and is no longer kept,
        or it was deleted</span>`;
  const state = job?.state ?? "ready";
  const failed = state === "parked" || (job?.failures && state !== "running");
  const text =
    state === "completed"
      ? "Retried one: it worked"
      : failed
        ? `Retried one: it failed again: ${toOneLine(job.error?.message || job.error?.code)}`
        : state === "running"
          ? "Retrying one: running"
          : "Retrying one: waiting to start";
  return html`<a href=${viewUrl("job", { id })} data-state=${state} role="status">${text}</a>`;
}

/** Builds a search for a group's jobs, from the words of the message that they share.
 * @param {Group} group */
const groupSearchQuery = ({ kinds, message, failing }) =>
  [
    ...message
      .split(/[\s.,:;]+/)
      .filter((word) => /^[a-z]{3,}$/i.test(word))
      .slice(0, 4),
    kinds.length === 1 && `kind:${kinds[0].name}`,
    failing ? "state:failing" : "state:parked",
  ]
    .filter(Boolean)
    .join(" ");

/** @param {{jobs: Job[], more: number, group: Group}} $ */
const NewestJobs = ({ jobs, more, group }) => html`
    <div class="under"><table><tbody>${jobs.map(
      (job) => html`<tr>
        <td><a href=${viewUrl("job", { id: job.id })}>${formatTime(
          job.finished_at ?? job.attempts.at(-1)?.ended_at ?? job.created_at,
        )}</a></td>
        <td class="mid">${job.worker ?? job.attempts.at(-1)?.worker}</td>
        ${
          group.failing &&
          html`<td>${job.failures}${ofMaxAttempts(job)} attempts failed${
            job.state === "scheduled" && job.run_at && `, next ${formatTime(job.run_at, true)}`
          }</td>`
        }
        <td class="cut fill">${toOneLine(job.args)}</td></tr>`,
    )}</tbody></table></div>
    ${
      more > 0 &&
      html`<p><a href=${viewUrl("jobs", { q: groupSearchQuery(group) })}>
        ${formatCount(more)} more</a></p>`
    }`;

/** @param {{ids: string[], name: string}} $ */
function ExportButton({ ids, name }) {
  const [result, setResult] = useState("");
  const press = () => {
    setResult("…");
    exportJobs(ids, name).then(setResult, (error) => setResult(error.message));
  };
  return html`<button onClick=${press} disabled=${result === "…"}
        data-room="${formatCount(ids.length)} exported">${
          result || `Export ${formatCount(ids.length)}`
        }</button>`;
}

/** Says to which queue retried jobs go, and how many jobs are ahead of them.
 * @param {Opened} opened @param {Queue[] | null} queues */
function describeRetryDestination({ queues: [queue, other], ids }, queues) {
  const one = ids.length === 1,
    they = one ? "It goes" : "They go";
  const reset = `and ${one ? "its" : "their"} attempts start over`;
  if (other) return `${they} back to their queues, ${reset}.`;
  const ready = queues?.find((one) => one.queue === queue?.name)?.ready;
  return `${they} to queue ${queue?.name}${
    ready ? `, behind ${pluralize(ready, "other job")}` : ""
  }, ${reset}.`;
}

/** @param {{opened: Opened, group: Group, over: () => void, children?: any}} $ */
function ParkedGroupActions({ opened, group, over, children }) {
  const [tried, setTried] = useState("");
  const [asks, setAsks] = useState(false);
  const [sent, setSent] = useState(0);
  const [result, setResult] = useState("");
  const { data: queues } = useGet("queues");
  const ids = opened.ids.filter((id) => id !== tried),
    number = formatCount(ids.length);
  const all = (/** @type {"retry" | "delete"} */ what) => async () => {
    try {
      setResult(await applyJobAction(what, ids, ids.length > 1000 ? setSent : undefined));
      over();
    } finally {
      setSent(0);
    }
  };
  if (result)
    return html`<div class="head under"><b role="status">${result}</b>
        ${group.kind && html`<a href=${viewUrl("jobs", { q: `kind:${group.kind}` })}>View them</a>`}
        </div>`;
  const one = async () => {
    await applyJobAction("retry", [opened.ids[0]]);
    setTried(opened.ids[0]);
  };
  return html`<div class="head under">
        <${ActionButton} class="go" run=${one} off=${tried !== ""}
            label=${opened.ids.length > 1 ? "Retry one" : "Retry"} />
        ${
          opened.ids.length > 1 &&
          html`<${ActionButton} run=${all("retry")}
            label="Retry all ${number}" />`
        }
        ${
          ids.length > 0 &&
          hasRole("operate") &&
          html`<button aria-expanded=${asks}
            onClick=${() => setAsks(!asks)}>Delete ${number}…</button>`
        }
        ${
          ids.length > 0 &&
          html`<${ExportButton} ids=${ids} name="${group.kind} ${group.code}" />
            <${CopyButton} class="mid" label="Copy IDs" text=${ids.join("\n")} />`
        }${children}
        ${
          hasRole("operate") && html`<small>${describeRetryDestination(opened, queues)}</small>`
        }</div>
        ${
          asks &&
          html`<${ConfirmPrompt} label="Delete ${number}" run=${all("delete")}
            close=${() => setAsks(false)}>${orderWarningText(
              "delete",
              pluralize(ids.length, "job"),
            )}<//>`
        }
        ${tried && html`<p class="ask"><${RetriedJobStatus} id=${tried} /></p>`}
        ${sent > 0 && html`<p class="ask"><small>${formatCount(sent)} of ${number}</small></p>`}`;
}

/** The action for failing jobs. They are retried anyway, but need not wait once the cause is
 * mended. @param {{opened: Opened, group: Group}} $ */
const RetryFailingJobs = ({ opened: { ids }, group }) => html`<div class="head under">
    <${ActionButton} class="go" label="Retry ${formatCount(ids.length)} now"
        run=${() => applyJobAction("retry", ids)}
        done=${(/** @type {string} */ result) => result} />
    <a href=${viewUrl("jobs", { q: groupSearchQuery(group) })}>View them</a>
    <small>Each is tried again by itself until its attempts are used up.</small></div>`;

/** @param {{opened: Opened}} $ */
function MessageVariants({ opened: { variants, ids } }) {
  const others = variants.reduce((left, one) => left - one.count, ids.length);
  return (
    variants.length > 1 &&
    html`<div class="under"><table aria-label="Variants"><tbody>
        ${[...variants]
          .sort((a, b) => b.count - a.count)
          .map(
            (one) => html`<tr>
            <td class="n">${formatCount(one.count)} ×</td>
            <td class="cut fill">${toOneLine(one.name)}</td></tr>`,
          )}
        ${
          others > 0 &&
          html`<tr><td class="n">${formatCount(others)} ×</td>
            <td><small>other variants</small></td></tr>`
        }</tbody></table></div>`
  );
}

/** Returns the label of the button that opens a group. @param {Group} group */
export const retryLabel = (group) =>
  `Retry${group.count > 1 ? ` ${formatCount(group.count)}` : ""}${group.failing ? " now" : ""}…`;

/** envelope.js is loaded only now, to keep the home page small.
 * @param {Record<string, any>} asked */
async function readGroup(asked) {
  const [{ groups }, { shownArgs, shownName }] = await Promise.all([
    get("errors", asked),
    import("./envelope.js"),
  ]);
  for (const job of groups[0]?.jobs ?? [])
    job.args = [shownName(job) === job.kind ? null : shownName(job), shownArgs(job)];
  return groups[0];
}

/** @param {{group: Group, filter?: Record<string, any>, children?: any}} $ */
export function ErrorGroupPanel({ group, filter = { look: FIRST }, children }) {
  const [opened, setOpened] = useState(/** @type {Opened | null} */ (null));
  const [failure, setFailure] = useState("");
  const [over, setOver] = useState(false);
  const [tries, setTries] = useState(1);
  useEffect(() => {
    const asked = { ...filter, group: group.group, failing: group.failing || null };
    readGroup(asked).then(
      (found) =>
        found
          ? setOpened(found)
          : setFailure(
              group.failing
                ? "These jobs are no longer failing."
                : "These jobs have been retried or deleted.",
            ),
      (error) =>
        error.isUnreachable ? setTimeout(setTries, 1000, tries + 1) : setFailure(error.message),
    );
  }, [group.group, tries]);
  if (!opened) return html`<p role="status">${failure || "…"}</p>`;
  const { jobs, ids } = opened,
    long = group.message.length > 200 && group.message;
  const output = jobs[0]?.attempts.at(-1)?.log?.trimEnd() || long;
  return html`${output && html`<pre tabindex="0">${escapeControls(output)}</pre>`}
        <${MessageVariants} opened=${opened} />
        ${
          group.failing
            ? html`<${RetryFailingJobs} opened=${opened} group=${group} />`
            : html`<${ParkedGroupActions} opened=${opened} group=${group}
                over=${() => setOver(true)}>${children}<//>`
        }
        ${
          !over &&
          html`<${NewestJobs} jobs=${jobs.slice(0, SHOWN)} more=${ids.length - SHOWN}
            group=${group} />`
        }`;
}

// The opened row of a group of failed jobs: its newest jobs and its actions. The buttons affect
// only the jobs that were in the group when it was opened.

import { get, post } from "./api.js";
import { clearErrorCache } from "./groups.js";
import { applyJobAction } from "./orders.js";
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
 *     variants: Group["variants"], log: unknown}} Opened */

/** @param {Job | null} job */
function describeRetriedJob(job) {
  if (job?.state === "completed") return "Retried one: it worked";
  if (job?.state === "cancelled") return "Retried one: it was cancelled";
  if (job?.state === "expired") return "Retried one: it expired";
  if (job?.state === "running") return "Retrying one: running";
  if (job?.state === "parked" || job?.failures)
    return `Retried one: it failed again: ${toOneLine(job.error?.message || job.error?.code)}`;
  return "Retrying one: waiting to start";
}

/** Shows what became of the one job that was retried as a test. @param {{id: string}} $ */
function RetriedJobStatus({ id }) {
  const { data: job, error } = useGet(`jobs/${id}`, {}, 1000);
  if (error?.isGone)
    return html`
      <span role="status">Retried one: it finished and is no longer kept, or it was deleted</span>`;
  return html`
    <a href=${viewUrl("job", { id })} data-state=${job?.state ?? "ready"} role="status">
      ${describeRetriedJob(job)}
    </a>`;
}

/** Builds a search for a group's jobs, from the words of the message that they share.
 * @param {Group} group */
function groupSearchUrl({ kinds, message, variants, failing }) {
  const withoutAddresses = message.split(/\s+/).filter((word) => !/[/@]/.test(word));
  const terms = withoutAddresses
    .flatMap((word) => word.split(/[.,:;]/))
    .filter((word) => /^[a-z]{3,}$/i.test(word))
    .filter((word) => variants.every(({ name }) => name.includes(word)))
    .slice(0, 4);
  if (kinds.length === 1) terms.push(`kind:${kinds[0].name}`);
  terms.push(failing ? "state:failing" : "state:parked");
  return viewUrl("jobs", { q: terms.join(" ") });
}

/** @param {{job: Job}} $ */
function AttemptsCell({ job }) {
  const nextAt = job.state === "scheduled" && job.run_at;
  const next = nextAt && `, next ${formatTime(nextAt, true)}`;
  return html`<td>${job.failures}${ofMaxAttempts(job)} attempts failed${next}</td>`;
}

/** @param {{jobs: Job[], more: number, group: Group}} $ */
function NewestJobs({ jobs, more, group }) {
  const rows = jobs.map((job) => {
    const attempt = job.attempts.at(-1);
    const time = job.finished_at ?? attempt?.ended_at ?? job.created_at;
    return html`
      <tr>
        <td><a href=${viewUrl("job", { id: job.id })}>${formatTime(time)}</a></td>
        <td class="mid">${job.worker ?? attempt?.worker}</td>
        ${group.failing && html`<${AttemptsCell} job=${job} />`}
        <td class="cut fill">${job.args}</td>
      </tr>`;
  });
  return html`
    <div class="under"><table><tbody>${rows}</tbody></table></div>
    ${more > 0 && html`<p><a href=${groupSearchUrl(group)}>${formatCount(more)} more</a></p>`}`;
}

/** @param {{ids: string[], name: string}} $ */
function ExportButton({ ids, name }) {
  const [result, setResult] = useState("");
  const press = () => {
    setResult("…");
    import("./download.js")
      .then(({ exportJobs }) => exportJobs(ids, name))
      .then(setResult, (error) => setResult(error.message));
  };
  const count = formatCount(ids.length);
  return html`
    <button onClick=${press} disabled=${result === "…"} data-room="${count} exported">
      ${result || `Export ${count}`}
    </button>`;
}

/** Says to which queue retried jobs go, and how many jobs are ahead of them.
 * @param {Opened} opened @param {Queue[] | null} queues */
function describeRetryDestination({ queues: [queue, other], ids }, queues) {
  const [theyGo, their] = ids.length === 1 ? ["It goes", "its"] : ["They go", "their"];
  const reset = `and ${their} attempts start over`;
  if (other) return `${theyGo} back to their queues, ${reset}.`;
  const ready = queues?.find((one) => one.queue === queue?.name)?.ready;
  if (!ready) return `${theyGo} to queue ${queue?.name}, ${reset}.`;
  return `${theyGo} to queue ${queue?.name}, behind ${pluralize(ready, "other job")}, ${reset}.`;
}

/** @param {{opened: Opened, group: Group, over: () => void}} $ */
function ParkedGroupActions({ opened, group, over }) {
  const [tried, setTried] = useState("");
  const [refusals, setRefusals] = useState(/** @type {string[]} */ ([]));
  const [asks, setAsks] = useState(false);
  const [sent, setSent] = useState(0);
  const [result, setResult] = useState("");
  const { data: queues } = useGet("queues");
  const ids = opened.ids.filter((id) => id !== tried);
  const number = formatCount(ids.length);
  const retryOne = async () => {
    const id = ids[refusals.length % ids.length]; // after a refusal, the next job
    const { refused } = await post("jobs/retry", {}, { ids: [id] }).finally(clearErrorCache);
    if (refused.length) setRefusals([...refusals, refused[0].error.message]);
    else setTried(id);
  };
  const applyToAll = (/** @type {"retry" | "delete"} */ what) => async () => {
    try {
      setResult(await applyJobAction(what, ids, ids.length > 1000 ? setSent : undefined));
      over();
    } finally {
      setSent(0);
    }
  };
  if (result)
    return html`
      <div class="head under">
        <b role="status">${result}</b>
        ${group.kind && html`<a href=${viewUrl("jobs", { q: `kind:${group.kind}` })}>View them</a>`}
      </div>`;

  const refusal = !tried && refusals.at(-1);
  const several = opened.ids.length > 1;
  const canOperate = hasRole("operate");
  const deleteButton = html`
    <button aria-expanded=${asks} onClick=${() => setAsks(!asks)}>Delete ${number}…</button>`;
  const exportButtons = html`
    <${ExportButton} ids=${ids} name="${group.kind} ${group.code}" />
    <${CopyButton} class="mid" label="Copy IDs" text=${ids.join("\n")} />`;
  const deletePrompt = html`
    <${ConfirmPrompt} label="Delete ${number}" run=${applyToAll("delete")}
      close=${() => setAsks(false)}>
      ${orderWarningText("delete", pluralize(ids.length, "job"))}
    <//>`;
  return html`
    <div class="head under">
      <${ActionButton} class="go" label=${several ? "Retry one" : "Retry"} run=${retryOne}
        off=${tried !== ""} />
      ${several && html`<${ActionButton} label="Retry all ${number}" run=${applyToAll("retry")} />`}
      ${ids.length > 0 && canOperate && deleteButton}
      ${ids.length > 0 && exportButtons}
      ${canOperate && html`<small>${describeRetryDestination(opened, queues)}</small>`}
    </div>
    ${asks && deletePrompt}
    ${refusal && html`<p class="ask" role="alert">Not retried: ${refusal}</p>`}
    ${tried && html`<p class="ask"><${RetriedJobStatus} id=${tried} /></p>`}
    ${sent > 0 && html`<p class="ask"><small>${formatCount(sent)} of ${number}</small></p>`}`;
}

/** The action for failing jobs. They are retried anyway, but need not wait once the cause is
 * mended. @param {{opened: Opened, group: Group}} $ */
const RetryFailingJobs = ({ opened: { ids }, group }) => html`
  <div class="head under">
    <${ActionButton} class="go" label="Retry ${formatCount(ids.length)} now"
      run=${() => applyJobAction("retry", ids)}
      done=${(/** @type {string} */ result) => result} />
    <a href=${groupSearchUrl(group)}>View them</a>
    <small>Each job is retried automatically until it runs out of attempts.</small>
  </div>`;

/** @param {{opened: Opened}} $ */
function MessageVariants({ opened: { variants, ids } }) {
  if (variants.length <= 1) return null;
  const largestFirst = [...variants].sort((a, b) => b.count - a.count);
  const rows = largestFirst.map(
    (one) => html`
      <tr>
        <td class="n">${formatCount(one.count)} ×</td>
        <td class="cut fill">${toOneLine(one.name)}</td>
      </tr>`,
  );
  const others = variants.reduce((left, one) => left - one.count, ids.length);
  const othersRow = html`
    <tr>
      <td class="n">${formatCount(others)} ×</td>
      <td><small>other variants</small></td>
    </tr>`;
  return html`
    <div class="under">
      <table aria-label="Variants"><tbody>${rows}${others > 0 && othersRow}</tbody></table>
    </div>`;
}

/** Returns the label of the button that opens a group. @param {Group} group */
export function retryLabel(group) {
  let label = "Retry";
  if (group.count > 1) label += ` ${formatCount(group.count)}`;
  if (group.failing) label += " now";
  return `${label}…`;
}

/** These modules are loaded only now, to keep the home page small.
 * @param {Record<string, any>} asked */
async function readGroup(asked) {
  const { TABLE_PREVIEW, summarizeJob } = await import("./preview.js");
  const { renderLastLog } = await import("./log.js");
  const { groups } = await get("errors", { ...asked, preview: TABLE_PREVIEW });
  for (const job of groups[0]?.jobs ?? []) job.args = summarizeJob(job);
  return groups[0] && { ...groups[0], log: renderLastLog(groups[0].jobs[0]) };
}

/** @param {{group: Group, filter: Record<string, any>}} $ */
export function ErrorGroupPanel({ group, filter }) {
  const [opened, setOpened] = useState(/** @type {Opened | null} */ (null));
  const [failure, setFailure] = useState("");
  const [over, setOver] = useState(false);
  const [tries, setTries] = useState(1);
  useEffect(() => {
    const asked = { ...filter, group: group.group, failing: group.failing || null };
    readGroup(asked).then(
      (found) => {
        if (found) setOpened(found);
        else if (group.failing) setFailure("These jobs are no longer failing.");
        else setFailure("These jobs have been retried or deleted.");
      },
      (error) => {
        if (error.isUnreachable) setTimeout(setTries, 1000, tries + 1);
        else setFailure(error.message);
      },
    );
  }, [group.group, tries]);
  if (!opened) return html`<p role="status">${failure || "…"}</p>`;
  const { jobs, ids, log } = opened;
  const longMessage = !log && group.message.length > 200 && group.message;
  const Actions = group.failing ? RetryFailingJobs : ParkedGroupActions;
  const newest = html`
    <${NewestJobs} jobs=${jobs.slice(0, SHOWN)} more=${ids.length - SHOWN} group=${group} />`;
  return html`
    ${log}
    ${longMessage && html`<pre tabindex="0">${escapeControls(longMessage)}</pre>`}
    <${MessageVariants} opened=${opened} />
    <${Actions} opened=${opened} group=${group} over=${() => setOver(true)} />
    ${!over && newest}`;
}

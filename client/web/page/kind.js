// The page of one kind in one queue: its jobs, and its history.

import { Fact, HistoryCharts, RateFacts, StateFact, renderDuration } from "./history.js";
import { CountingNote, useKinds } from "./kind_rows.js";
import { NewestJobs, useNewestJobs } from "./newest.js";
import { LoadingOrError, PageHeading, html } from "./parts.js";
import { currentRoute, viewUrl } from "./router.js";

const STATES = /** @type {const} */ ([
  "ready",
  "running",
  "blocked",
  "scheduled",
  "failing",
  "parked",
]);

/** @param {{kind: Kind}} $ */
const KindFacts = ({ kind }) => html`
  <dl class="facts">
    ${STATES.map((state) => html`<${StateFact} of=${kind} state=${state} />`)}
    <${RateFacts} of=${kind} />
    <${Fact} name="Run time">${renderDuration(kind.run_ms?.p50)}<//>
    <${Fact} name="Busy slots">${kind.busy_slots_1m.toFixed(1)}<//>
  </dl>`;

export function KindPage() {
  const { params } = currentRoute();
  const subject = { queue: params.get("queue") || "default", kind: params.get("name") ?? "" };
  const { data: kinds, error } = useKinds(subject);
  const jobs = useNewestJobs(subject);
  if (!kinds) return html`<${LoadingOrError} title=${subject.kind} error=${error} />`;
  const kind = kinds.find((one) => one.kind === subject.kind);
  return html`
    <${PageHeading} title=${subject.kind || "No kind was given"}>
      <a href=${viewUrl("queue", { name: subject.queue })}>Queue ${subject.queue}</a>
    <//>
    <${CountingNote} kinds=${kinds} />
    ${kind && html`<${KindFacts} kind=${kind} />`}
    ${!kind && html`<p>This kind has had no jobs in this queue lately.</p>`}
    <${HistoryCharts} key=${subject.kind} subject=${subject} present=${kind} />
    <${NewestJobs} subject=${subject} jobs=${jobs} />`;
}

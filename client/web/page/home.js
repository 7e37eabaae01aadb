// Home: what needs attention first, then the queues.

import { apiPath, post } from "./api.js";
import { useAttention } from "./attention.js";
import { countQueued, drainForecast } from "./forecast.js";
import { LOOKED } from "./groups.js";
import { ErrorGroupPanel, retryLabel } from "./retry.js";
import {
  ActionButton,
  ChoiceButtons,
  CopyableCommand,
  DurationCell,
  LoadingOrError,
  NumberCell,
  PageHeading,
  escapeControls,
  html,
} from "./parts.js";
import { FIGURES, SPANS, Sparkline, useQueueHistory } from "./past.js";
import { viewUrl } from "./router.js";
import { hasRole, useGet, useStore } from "./store.js";
import { formatCount, formatRate, formatTime, pluralize } from "./text.js";
import { useRef, useState } from "./vendor/hooks.js";

const MANY = 40; // queues, of which only the busy ones are shown at first
const LABEL_ROOM = 35; // the width that a label needs, in percent of the time axis

/** @typedef {import("./past.js").Axis} Axis */

// ---- what needs attention ----

/** @typedef {import("./attention.js").Item} Item */
/** @typedef {import("./groups.js").Group} Group */
/** @typedef {NonNullable<ReturnType<typeof useAttention>["data"]>} Found */

/** @param {{item: Item, open: boolean, setOpen: (open: boolean) => void}} $ */
function ProblemActions({ item, open, setOpen }) {
  const { action, group, resume } = item;
  const canRetryOne = group && !group.failing && !open;
  const hasPanel = group && (group.count > 1 || group.failing);
  /** @param {Group} failed */
  const retryButton = ({ last, count, ids }) => html`
    <${ActionButton} key=${last} label=${count > 1 ? "Retry one" : "Retry"} done="1 retried"
      run=${() => post(apiPath("jobs", ids[0], "retry"))} />`;
  /** @param {Group} failed */
  const panelButton = (failed) => html`
    <button aria-expanded=${open} onClick=${() => setOpen(!open)}>
      ${open ? "Close" : retryLabel(failed)}
    </button>`;
  /** @param {string} queue */
  const resumeButton = (queue) => html`
    <${ActionButton} label="Resume ${queue}" done="Resumed"
      run=${() => post(apiPath("queues", queue, "resume"))} />`;
  return html`
    <td class="acts">
      ${canRetryOne && retryButton(group)}${" "}
      ${hasPanel && hasRole("operate") && panelButton(group)}
      ${action && html`<${ActionButton} ...${action} />`}
      ${resume && resumeButton(resume)}
      ${item.see && html`<a class="button" href=${item.to}>${item.see}</a>`}
    </td>`;
}

/** @param {{item: Item, open: boolean, setOpen: (open: boolean) => void}} $ */
function ProblemRow({ item, open, setOpen }) {
  const panel = html`
    <tr class="more">
      <td></td>
      <td></td>
      <td class="fill" colspan="2">
        <${ErrorGroupPanel} group=${item.group} filter=${{ look: LOOKED }} />
      </td>
    </tr>`;
  return html`
    <tr>
      <th scope="row" data-state=${item.state}><a href=${item.to}><b>${item.title}</b></a></th>
      <td><small>${item.since && formatTime(item.since, true)}</small></td>
      <td class="fill">${escapeControls(item.text)}</td>
      <${ProblemActions} item=${item} open=${open} setOpen=${setOpen} />
    </tr>
    ${open && item.group && panel}`;
}

/** Shown when nothing needs attention. @param {Worker[]} workers */
function summarizeWorkers(workers) {
  if (!workers.length) return "No workers are connected. New jobs will wait for one.";
  const slots = workers.reduce((all, one) => all + one.slots, 0);
  const running = workers.reduce((all, one) => all + one.running, 0);
  const free = pluralize(Math.max(slots - running, 0), "free slot");
  return `${pluralize(workers.length, "worker")}, ${pluralize(running, "job")} running, ${free}.`;
}

/** @param {number} count of the problems */
function attentionTitles(count) {
  if (count === 0) return { title: "Nothing needs attention", tab: "All good" };
  if (count === 1) return { title: "1 thing needs attention", tab: "1 needs attention" };
  return { title: `${formatCount(count)} things need attention`, tab: `${count} need attention` };
}

/** @param {{jobs: number, errors: number}} $ */
const OtherErrorsNote = ({ jobs, errors }) => html`
  <p>
    <small>
      ${pluralize(jobs, "more failed job")}, with ${pluralize(errors, "other error")}.
    </small>${" "}
    <a href=${viewUrl("errors")}>All errors</a>
  </p>`;

/** @param {{found: Found}} $ */
function AttentionList({ found: { items, older, reasons, workers } }) {
  const away = useStore((from) => from.away > 0);
  const cut = useStore((from) => from.cut);
  const [open, setOpen] = useState(/** @type {Item[]} */ ([]));
  // An open item stays until it is closed, to show what was done.
  const known = new Set(items.map((item) => item.key));
  const gone = open.filter((item) => !known.has(item.key));
  const rows = [...items, ...gone].map((item) => {
    const isOpen = open.some((one) => one.key === item.key);
    const others = open.filter((one) => one.key !== item.key);
    const toggle = (/** @type {boolean} */ wanted) => setOpen(wanted ? [...others, item] : others);
    return html`<${ProblemRow} key=${item.key} item=${item} open=${isOpen} setOpen=${toggle} />`;
  });
  const { title, tab } = attentionTitles(items.length);
  const unreachable = cut ? "muster web" : "The broker";
  const allGood = !items.length && !away;
  return html`
    <${PageHeading} title=${away ? `${unreachable} is not responding` : title} tab=${tab} />
    ${rows.length > 0 && html`<table class="stack"><tbody>${rows}</tbody></table>`}
    ${allGood && workers && html`<p><small>${summarizeWorkers(workers)}</small></p>`}
    ${older > 0 && html`<${OtherErrorsNote} jobs=${older} errors=${reasons} />`}`;
}

// ---- queues ----

/** @param {{of: number}} $ */
const RateCell = ({ of }) => html`<${NumberCell} class="wide" of=${of} text=${formatRate(of)} />`;

/** @param {{time: Axis, blocked: boolean}} $ */
const HeadingsRow = ({ time, blocked }) => html`
  <tr>
    <th>Queue</th>
    <th class="n">Ready</th>
    ${blocked && html`<th class="n mid">Blocked</th>`}
    <th class="time"><ol>${time.labels.map((label) => html`<li>${label}</li>`)}</ol></th>
    <th>Empty in</th>
    <th class="n mid">Oldest</th>
    <th class="n mid">Running</th>
    <th class="n wide">In /s</th>
    <th class="n wide">Done /s</th>
    <th class="n wide">Failed /s</th>
    <th class="n wide">Wait</th>
    <th class="n wide">Run</th>
    <th class="n mid">Scheduled</th>
    <th class="n mid">Failing</th>
    <th class="n mid">Parked</th>
    <td class="mid"></td>
  </tr>`;

/** @param {{queue: Queue, line: import("./past.js").Line, time: Axis,
 *          items: Item[], blocked: boolean}} $ */
function QueueRow({ queue, line, time, items, blocked }) {
  const { state, text, dim } = drainForecast(queue, items);
  const [action, label] = queue.paused ? ["resume", "Resume"] : ["pause", "Pause"];
  return html`
    <tr>
      <th scope="row"><a href=${viewUrl("queue", { name: queue.queue })}>${queue.queue}</a></th>
      <${NumberCell} of=${queue.ready} />
      ${blocked && html`<${NumberCell} class="mid" of=${queue.blocked} />`}
      <td class="time"><${Sparkline} line=${line} time=${time} state=${state} /></td>
      <td data-state=${state}>${dim ? html`<small>${text}</small>` : text}</td>
      <${DurationCell} class="mid" ms=${queue.ready ? queue.oldest_ready_s * 1000 : null} />
      <${NumberCell} class="mid" of=${queue.running} />
      <${RateCell} of=${queue.submitted_per_s} />
      <${RateCell} of=${queue.completed_per_s} />
      <${RateCell} of=${queue.failed_per_s} />
      <${DurationCell} class="wide" ms=${queue.wait_ms?.p50} />
      <${DurationCell} class="wide" ms=${queue.run_ms?.p50} />
      <${NumberCell} class="mid" of=${queue.scheduled} />
      <${NumberCell} class="mid" of=${queue.failing} />
      <${NumberCell} class="mid" of=${queue.parked} />
      <td class="acts mid">
        <${ActionButton} class="quiet" key=${action} label=${label}
          run=${() => post(apiPath("queues", queue.queue, action))} />
      </td>
    </tr>`;
}

const MARKS = /** @type {Record<string, [string, string]>} */ ({
  "worker.joined": ["alive", "joined"],
  "worker.lost": ["lost", "was lost"],
});

/** Puts a label to the right of its mark if there is room. The last one may go to the left.
 * @param {{at: number, text: string}[]} marks @param {number} i */
function renderMarkLabel(marks, i) {
  const { at, text } = marks[i];
  const roomRight = (marks[i + 1]?.at ?? 100) - at;
  const roomLeft = at - (marks[i - 1]?.at ?? 0);
  if (roomRight > LABEL_ROOM)
    return html`<text x="${at}%" dx="18" y="17" text-anchor="start">${text}</text>`;
  if (roomLeft > LABEL_ROOM && i === marks.length - 1)
    return html`<text x="${at}%" dx="-6" y="17" text-anchor="end">${text}</text>`;
  return null;
}

/** Marks when workers joined or were lost.
 * @param {{events: FeedEvent[], time: Axis, blocked: boolean}} $ */
function WorkerEventsRow({ events, time, blocked }) {
  const marks = events
    .filter((event) => event.topic in MARKS && Date.parse(event.time) >= time.begin)
    .map((event) => {
      const [state, what] = MARKS[event.topic];
      const at = time.x(Date.parse(event.time));
      return { state, at, text: `${event.worker} ${what}` };
    });
  if (!marks.length) return null;
  const latest = marks.slice(-5).map((mark) => mark.text);
  const shapes = marks.map(
    (mark, i) => html`
      <rect class="mark" data-state=${mark.state} x="${mark.at}%" y="6" width="12" height="12">
        <title>${mark.text}</title>
      </rect>
      ${renderMarkLabel(marks, i)}`,
  );
  return html`
    <tr class="mid">
      <th scope="row">workers</th>
      <td colspan=${blocked ? 2 : 1}></td>
      <td class="time">
        <svg height="24" role="img" aria-label=${latest.join(", ")}>${shapes}</svg>
      </td>
    </tr>`;
}

/** @param {{queues: Queue[], line: import("./past.js").Line | null, time: Axis,
 *          events: FeedEvent[], blocked: boolean}} $ */
function QueuesFooter({ queues, line, time, events, blocked }) {
  const sum = (/** @type {(queue: Queue) => number} */ of) =>
    queues.reduce((all, one) => all + of(one), 0);
  return html`
    <tfoot>
      <tr>
        <th scope="row">all ${formatCount(queues.length)}</th>
        <${NumberCell} of=${sum((one) => one.ready)} />
        ${blocked && html`<${NumberCell} class="mid" of=${sum((one) => one.blocked)} />`}
        <td class="time">${line && html`<${Sparkline} line=${line} time=${time} />`}</td>
        <td></td>
        <td class="mid"></td>
        <${NumberCell} class="mid" of=${sum((one) => one.running)} />
        <${RateCell} of=${sum((one) => one.submitted_per_s)} />
        <${RateCell} of=${sum((one) => one.completed_per_s)} />
        <${RateCell} of=${sum((one) => one.failed_per_s)} />
        <td class="wide"></td>
        <td class="wide"></td>
        <${NumberCell} class="mid" of=${sum((one) => one.scheduled)} />
        <${NumberCell} class="mid" of=${sum((one) => one.failing)} />
        <${NumberCell} class="mid" of=${sum((one) => one.parked)} />
        <td class="mid"></td>
      </tr>
      <${WorkerEventsRow} events=${events} time=${time} blocked=${blocked} />
    </tfoot>`;
}

/** Of many queues, picks the busiest. A row that was shown stays.
 * @param {Queue[]} queues @param {Item[]} items @param {boolean} all */
function useBusiestQueues(queues, items, all) {
  const { current: shown } = useRef(/** @type {Set<string>} */ (new Set()));
  if (all || queues.length <= MANY) return queues;
  const wanted = new Set(items.flatMap((item) => item.queues ?? []));
  /** @param {Queue} one */
  const weight = (one) => {
    const urgency = (wanted.has(one.queue) ? 1e12 : 0) + countQueued(one) * 1000;
    return urgency + one.running + one.submitted_per_s + one.completed_per_s;
  };
  const busy = queues.filter((one) => weight(one) > 0).sort((a, b) => weight(b) - weight(a));
  for (const one of busy) if (shown.size < MANY) shown.add(one.queue);
  return queues.filter((one) => shown.has(one.queue));
}

/** @param {{queues: Queue[], found: Found}} $ */
function QueuesTable({ queues, found: { items, events } }) {
  const [figure, setFigure] = useState("Ready");
  const [length, setLength] = useState("1 hour");
  const [all, setAll] = useState(false);
  const shown = useBusiestQueues(queues, items, all);
  const time = SPANS[length].axis();
  const { of, sum } = useQueueHistory(figure, length);
  const summed = figure !== "Wait" && figure !== "Run";
  const hadBlocked = useRef(false); // once shown, the column stays
  hadBlocked.current ||= queues.some((one) => one.blocked);
  const blocked = hadBlocked.current;
  const figures = Object.keys(FIGURES).filter((word) => blocked || word !== "Blocked");
  const rows = shown.map(
    (queue) => html`
      <${QueueRow} key=${queue.queue} queue=${queue} line=${of(queue)} time=${time}
        items=${items} blocked=${blocked} />`,
  );
  const footer =
    queues.length > 1 &&
    html`
      <${QueuesFooter} queues=${queues} line=${summed ? sum(queues) : null} time=${time}
        events=${events} blocked=${blocked} />`;
  const showAll = html`
    <p>
      <button onClick=${() => setAll(true)}>
        Show all ${formatCount(queues.length)} queues
      </button>${" "}
      <small>These are the ${formatCount(shown.length)} busiest.</small>
    </p>`;
  return html`
    <div class="head">
      <h2>Queues</h2>
      <${ChoiceButtons} label="Chart metric" words=${figures} value=${figure} set=${setFigure} />
      <${ChoiceButtons} label="Time" words=${Object.keys(SPANS)} value=${length} set=${setLength} />
    </div>
    <table class="queues">
      <thead><${HeadingsRow} time=${time} blocked=${blocked} /></thead>
      <tbody>${rows}</tbody>
      ${footer}
    </table>
    ${shown.length < queues.length && showAll}`;
}

// ---- nothing yet ----

/** @param {{workers: number}} $ */
const GetStarted = ({ workers }) => html`
  <${PageHeading} title="muster is ready for its first job" tab="ready" />
  <div class="two">
    <section>
      <div class="head"><h2>Get started</h2></div>
      <ol class="checklist">
        <li data-state="completed"><b>The broker is running</b></li>
        <li data-state=${workers ? "completed" : "ready"}>
          <b>Start a worker</b>
          <p>Tell it which kind of job to run, and the command for it.</p>
          <${CopyableCommand} text="muster-worker --exec 'word.count=wc -w'" />
        </li>
        <li data-state="ready">
          <b>Submit a job</b>
          <p>The command reads the job's args from standard input. The job shows up here.</p>
          <${CopyableCommand} text=${`muster submit word.count '"to be or not to be"'`} />
        </li>
      </ol>
    </section>
  </div>`;

export function HomePage() {
  const { data: queues, error } = useGet("queues");
  const { data: found, error: wrong } = useAttention();
  const workers = useStore((from) => from.stats?.workers ?? 0);
  if (!queues || !found) return html`<${LoadingOrError} title="Home" error=${error ?? wrong} />`;
  if (!queues.length && !found.items.length) return html`<${GetStarted} workers=${workers} />`;
  const byName = [...queues].sort((a, b) => (a.queue < b.queue ? -1 : 1));
  return html`
    <${AttentionList} found=${found} />
    <${QueuesTable} queues=${byName} found=${found} />`;
}

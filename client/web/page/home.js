// Home: what needs attention first, then the queues.

import { apiPath, post } from "./api.js";
import { countQueued, drainForecast, useAttention } from "./attention.js";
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

/** @typedef {import("./past.js").Axis} Axis */

// ---- what needs attention ----

/** @typedef {import("./attention.js").Item} Thing */
/** @typedef {NonNullable<ReturnType<typeof useAttention>["data"]>} Found */

/** @param {{item: Thing, open: boolean, setOpen: (open: boolean) => void}} $ */
function ProblemRow({ item, open, setOpen }) {
  const { group, resume, trigger } = item;
  return html`<tr>
        <th scope="row" data-state=${item.state}><a href=${item.to}><b>${item.title}</b></a></th>
        <td><small>${item.since && formatTime(item.since, true)}</small></td>
        <td class="fill">${escapeControls(item.text)}</td>
        <td class="acts">
            ${
              group &&
              !group.failing &&
              !open &&
              html`<${ActionButton} key=${group.last}
                done="1 retried" label=${group.count > 1 ? "Retry one" : "Retry"}
                run=${() => post(apiPath("jobs", group.ids[0], "retry"))} />`
            }${" "}
            ${
              group &&
              (group.count > 1 || group.failing) &&
              hasRole("operate") &&
              html`<button
                aria-expanded=${open} onClick=${() => setOpen(!open)}>
                ${open ? "Close" : retryLabel(group)}</button>`
            }
            ${
              trigger &&
              html`<${ActionButton} need="submit" label="Run now" done="Started"
                run=${() => post(apiPath("schedules", trigger, "trigger"))} />`
            }
            ${
              resume &&
              html`<${ActionButton} label=${`Resume ${resume}`} done="Resumed"
                run=${() => post(apiPath("queues", resume, "resume"))} />`
            }
            ${item.see && html`<a class="button" href=${item.to}>${item.see}</a>`}</td></tr>
        ${
          open &&
          group &&
          html`<tr class="more"><td></td><td></td>
            <td class="fill" colspan="2"><${ErrorGroupPanel} group=${group}
                filter=${{ look: LOOKED }} /></td></tr>`
        }`;
}

/** Shown when nothing needs attention. @param {{workers: Worker[]}} $ */
function WorkerSummary({ workers }) {
  const sum = (/** @type {"slots" | "running"} */ of) =>
    workers.reduce((all, one) => all + one[of], 0);
  const free = Math.max(sum("slots") - sum("running"), 0);
  return html`<p><small>${
    workers.length
      ? `${pluralize(workers.length, "worker")}, ${pluralize(
          sum("running"),
          "job",
        )} running, ${pluralize(free, "free slot")}.`
      : "No workers are connected. New jobs will wait for one."
  }</small></p>`;
}

/** @param {{found: Found}} $ */
function AttentionList({ found: { items, older, reasons, workers } }) {
  const number = items.length,
    need = number === 1 ? "needs" : "need";
  const away = useStore((from) => from.away > 0),
    cut = useStore((from) => from.cut);
  const [open, setOpen] = useState(/** @type {Thing[]} */ ([]));
  // An open item stays until it is closed, to show what was done.
  const known = new Set(items.map((item) => item.key));
  const gone = open.filter((item) => !known.has(item.key));
  const shown = [...items, ...gone];
  const toggle = (/** @type {Thing} */ item) => (/** @type {boolean} */ wanted) =>
    setOpen([...open.filter((one) => one.key !== item.key), ...(wanted ? [item] : [])]);
  const title = number
    ? `${pluralize(number, "thing")} ${need} attention`
    : "Nothing needs attention";
  const absent = `${cut ? "muster web" : "The broker"} is not responding`;
  return html`<${PageHeading} title=${away ? absent : title}
        tab=${number ? `${number} ${need} attention` : "All good"} />
    ${
      shown.length > 0 &&
      html`<table class="stack"><tbody>${shown.map(
        (item) =>
          html`<${ProblemRow} key=${item.key} item=${item} setOpen=${toggle(item)}
            open=${open.some((one) => one.key === item.key)} />`,
      )}</tbody></table>`
    }
    ${!items.length && !away && workers && html`<${WorkerSummary} workers=${workers} />`}
    ${
      older > 0 &&
      html`<p>
        <small>${pluralize(older, "more failed job")}, with ${pluralize(
          reasons,
          "other error",
        )}.</small>${" "}
        <a href=${viewUrl("errors")}>All errors</a></p>`
    }`;
}

// ---- queues ----

/** @param {{queue: Queue, line: import("./past.js").Line, time: Axis,
 *          items: Thing[], blocked: boolean}} $ */
function QueueRow({ queue, line, time, items, blocked }) {
  const next = drainForecast(queue, items),
    act = queue.paused ? "resume" : "pause";
  return html`<tr>
        <th scope="row"><a href=${viewUrl("queue", { name: queue.queue })}>${queue.queue}</a></th>
        <${NumberCell} of=${queue.ready} />
        ${blocked && html`<${NumberCell} class="mid" of=${queue.blocked ?? 0} />`}
        <td class="time"><${Sparkline} line=${line} time=${time} state=${next.state} /></td>
        <td data-state=${next.state}>${
          next.dim ? html`<small>${next.text}</small>` : next.text
        }</td>
        <${DurationCell} class="mid" ms=${queue.ready ? queue.oldest_ready_s * 1000 : null} />
        <${NumberCell} class="mid" of=${queue.running} />
        <${NumberCell} class="wide" of=${queue.submitted_per_s}
            text=${formatRate(queue.submitted_per_s)} />
        <${NumberCell} class="wide" of=${queue.completed_per_s}
            text=${formatRate(queue.completed_per_s)} />
        <${NumberCell} class="wide" of=${queue.failed_per_s}
            text=${formatRate(queue.failed_per_s)} />
        <${DurationCell} class="wide" ms=${queue.wait_ms?.p50} />
        <${DurationCell} class="wide" ms=${queue.run_ms?.p50} />
        <${NumberCell} class="mid" of=${queue.scheduled} />
        <${NumberCell} class="mid" of=${queue.failing ?? 0} />
        <${NumberCell} class="mid" of=${queue.parked} />
        <td class="acts mid"><${ActionButton} class="quiet" key=${act}
            label=${queue.paused ? "Resume" : "Pause"}
            run=${() => post(apiPath("queues", queue.queue, act))} /></td></tr>`;
}

const MARKS = /** @type {Record<string, [string, string]>} */ ({
  "worker.joined": ["alive", "joined"],
  "worker.lost": ["lost", "was lost"],
});

/** Marks when workers joined or were lost, with labels where there is room.
 * @param {{events: FeedEvent[], time: Axis, blocked: boolean}} $ */
function WorkerEventsRow({ events, time, blocked }) {
  const marks = events
    .filter((event) => event.topic in MARKS && Date.parse(event.time) >= time.begin)
    .map((event) => {
      const [state, what] = MARKS[event.topic],
        at = time.x(Date.parse(event.time));
      return { state, at, text: `${event.worker} ${what}` };
    });
  const said = marks
    .slice(-5)
    .map((mark) => mark.text)
    .join(", ");
  return (
    marks.length > 0 &&
    html`<tr class="mid"><th scope="row">workers</th>
        <td colspan=${blocked ? 2 : 1}></td>
        <td class="time"><svg height="24" role="img" aria-label=${said}>${marks.map((mark, i) => {
          const right = (marks[i + 1]?.at ?? 100) - mark.at,
            left = mark.at - (marks[i - 1]?.at ?? 0);
          const after = right > 35,
            before = !after && left > 35 && i === marks.length - 1;
          return html`<rect class="mark" data-state=${mark.state} x="${mark.at}%" y="6" width="12"
                    height="12"><title>${mark.text}</title></rect>
                ${
                  (after || before) &&
                  html`<text x="${mark.at}%" dx=${after ? 18 : -6} y="17"
                    text-anchor=${after ? "start" : "end"}>${mark.text}</text>`
                }`;
        })}</svg></td></tr>`
  );
}

/** @param {{queues: Queue[], line: import("./past.js").Line | null, time: Axis,
 *          events: FeedEvent[], blocked: boolean}} $ */
function TotalsRow({ queues, line, time, events, blocked }) {
  const sum = (/** @type {(queue: Queue) => number} */ of) =>
    queues.reduce((all, one) => all + of(one), 0);
  const rates = [
    sum((one) => one.submitted_per_s),
    sum((one) => one.completed_per_s),
    sum((one) => one.failed_per_s),
  ];
  return html`<tfoot><tr><th scope="row">all ${formatCount(queues.length)}</th>
        <${NumberCell} of=${sum((one) => one.ready)} />
        ${blocked && html`<${NumberCell} class="mid" of=${sum((one) => one.blocked ?? 0)} />`}
        <td class="time">${line && html`<${Sparkline} line=${line} time=${time} />`}</td>
        <td></td><td class="mid"></td><${NumberCell} class="mid" of=${sum((one) => one.running)} />
        ${rates.map((one) => html`<${NumberCell} class="wide" of=${one} text=${formatRate(one)} />`)}
        <td class="wide"></td><td class="wide"></td>
        <${NumberCell} class="mid" of=${sum((one) => one.scheduled)} />
        <${NumberCell} class="mid" of=${sum((one) => one.failing ?? 0)} />
        <${NumberCell} class="mid" of=${sum((one) => one.parked)} />
        <td class="mid"></td></tr>
        <${WorkerEventsRow} events=${events} time=${time} blocked=${blocked} /></tfoot>`;
}

/** Of many queues, picks the busiest. A row that was shown stays.
 * @param {Queue[]} queues @param {Thing[]} items @param {boolean} all */
function useBusiestQueues(queues, items, all) {
  const { current: shown } = useRef(/** @type {Set<string>} */ (new Set()));
  if (all || queues.length <= MANY) return queues;
  const wanted = new Set(items.flatMap((item) => item.queues ?? []));
  const weight = (/** @type {Queue} */ one) =>
    (wanted.has(one.queue) ? 1e12 : 0) +
    countQueued(one) * 1000 +
    one.running +
    one.submitted_per_s +
    one.completed_per_s;
  const busy = queues.filter((one) => weight(one) > 0).sort((a, b) => weight(b) - weight(a));
  for (const one of busy) if (shown.size < MANY) shown.add(one.queue);
  return queues.filter((one) => shown.has(one.queue));
}

/** @param {{queues: Queue[], found: Found}} $ */
function QueuesTable({ queues, found: { items, events } }) {
  const [figure, setFigure] = useState("Ready");
  const [length, setLength] = useState("1 hour");
  const [all, setAll] = useState(false);
  const shown = useBusiestQueues(queues, items, all),
    time = SPANS[length].axis();
  const { of, sum } = useQueueHistory(figure, length);
  const summed = figure !== "Wait" && figure !== "Run";
  const seen = useRef(false); // a column that has come stays
  const blocked = (seen.current ||= queues.some((one) => one.blocked));
  return html`<div class="head"><h2>Queues</h2>
            <${ChoiceButtons} label="The picture shows" value=${figure} set=${setFigure}
                words=${Object.keys(FIGURES).filter((word) => blocked || word !== "Blocked")} />
            <${ChoiceButtons} label="Time" words=${Object.keys(SPANS)} value=${length}
                set=${setLength} /></div>
        <table class="queues"><thead><tr><th>Queue</th><th class="n">Ready</th>
            ${blocked && html`<th class="n mid">Blocked</th>`}
            <th class="time"><ol>${time.labels.map((label) => html`<li>${label}</li>`)}</ol></th>
            <th>Empty in</th><th class="n mid">Oldest</th><th class="n mid">Running</th>
            <th class="n wide">In /s</th><th class="n wide">Done /s</th>
            <th class="n wide">Failed /s</th>
            <th class="n wide">Wait</th><th class="n wide">Run</th>
            <th class="n mid">Scheduled</th><th class="n mid">Failing</th>
            <th class="n mid">Parked</th>
            <td class="mid"></td></tr></thead>
        <tbody>${shown.map(
          (queue) => html`<${QueueRow} key=${queue.queue} queue=${queue}
            line=${of(queue)} time=${time} items=${items} blocked=${blocked} />`,
        )}</tbody>
        ${
          queues.length > 1 &&
          html`<${TotalsRow} queues=${queues}
            line=${summed ? sum(queues) : null} time=${time} events=${events}
            blocked=${blocked} />`
        }</table>
        ${
          shown.length < queues.length &&
          html`<p>
            <button onClick=${() => setAll(true)}>Show all ${formatCount(
              queues.length,
            )} queues</button>${" "}<small>These are the ${formatCount(shown.length)} busiest.</small></p>`
        }`;
}

// ---- nothing yet ----

/** @param {{workers: number}} $ */
const GetStarted = ({ workers }) => html`
    <${PageHeading} title="muster is ready for its first job" tab="ready" />
    <div class="two"><section>
        <div class="head"><h2>Get started</h2></div>
        <ol class="checklist">
            <li data-state="completed"><b>The broker is running</b></li>
            <li data-state=${workers ? "completed" : "ready"}><b>Start a worker</b>
                <p>Tell it which kind of job to run, and the command for it.</p>
                <${CopyableCommand} text="muster-worker --exec 'word.count=wc -w'" /></li>
            <li data-state="ready"><b>Submit a job</b>
                <p>The command reads the job's args from standard input. The job shows up here.</p>
                <${CopyableCommand}
                    text=${`muster submit word.count '"to be or not to be"'`} /></li>
        </ol></section></div>`;

export function HomePage() {
  const { data: queues, error } = useGet("queues");
  const { data: found, error: wrong } = useAttention();
  const workers = useStore((from) => from.stats?.workers ?? 0);
  if (!queues || !found) return html`<${LoadingOrError} title="Home" error=${error ?? wrong} />`;
  if (!queues.length && !found.items.length) return html`<${GetStarted} workers=${workers} />`;
  const byName = [...queues].sort((a, b) => (a.queue < b.queue ? -1 : 1));
  return html`<${AttentionList} found=${found} /><${QueuesTable} queues=${byName}
        found=${found} />`;
}

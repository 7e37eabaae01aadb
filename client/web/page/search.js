// Reads the list of jobs, newest first. Each request examines a bounded number of jobs, so a search
// makes several: for a few seconds at first or, if the user asks to look further back, until there
// are enough jobs or no more, or the user stops it.

import { Problem, get } from "./api.js";
import { parseFilter } from "./find.js";
import { came } from "./router.js";
import { kinds, useCachedRead } from "./store.js";
import { DAY, brokerNow, formatDate, usesUtc } from "./text.js";
import { useEffect, useRef, useState } from "./vendor/hooks.js";

const PAGE = 100;
const PATIENCE = 3000; // ms of searching before the user must ask for more
const AT_ONCE = 10; // jobs that are read one by one
const ENDED = ["completed", "cancelled", "expired", "gone"];
const UNITS = /** @type {Record<string, number>} */ ({ m: DAY / 1440, h: DAY / 24, d: DAY });

/** Converts "13:00", "yesterday", "2026-12-22" or "90m" to an ISO time, or throws a Problem.
 * @param {string | undefined} text */
export function parseTime(text) {
  if (!text) return undefined;
  const [, ago, unit] = /^(\d+)([mhd])$/.exec(text) ?? [];
  if (unit) return new Date(brokerNow() - Number(ago) * UNITS[unit]).toISOString();
  const today = formatDate(brokerNow()),
    zone = usesUtc() ? "Z" : "";
  const clock = /^\d\d?:\d\d(:\d\d)?$/.test(text) && text.replace(/^\d:/, "0$&");
  const date =
    text === "today" ? today : text === "yesterday" ? formatDate(brokerNow() - DAY) : text;
  const at = Date.parse(
    clock
      ? `${today}T${clock}${zone}`
      : /^\d{4}-\d\d-\d\d$/.test(date)
        ? `${date}T00:00${zone}`
        : /\dT[\d:.]+$/.test(date)
          ? date + zone
          : date,
  );
  if (Number.isNaN(at))
    throw new Problem(
      400,
      "invalid",
      `"${text}" is not a time: write 13:00, yesterday, ${today} or 90m`,
    );
  return new Date(clock && at > brokerNow() ? at - DAY : at).toISOString();
}

/** Reads one page of jobs. The broker counts blocked jobs as scheduled, so these two states are
 * told apart here. @param {import("./find.js").Filter} filter @param {string | null} [before] */
async function readJobsPage({ words, since, until, ended, group, state, ...filter }, before) {
  const blocked = state === "blocked",
    failing = state === "failing" || null;
  /** @type {Jobs} */
  const page = await get("jobs", {
    ...filter,
    text: words.join(" "),
    ended: ended && "true",
    state: blocked ? "scheduled" : failing ? null : state,
    failing,
    group_key: group,
    since: parseTime(ended ?? since),
    until: parseTime(until),
    before,
    limit: PAGE,
  });
  for (const { kind } of page.jobs) kinds.add(kind);
  return !blocked && state !== "scheduled"
    ? page
    : { ...page, jobs: page.jobs.filter((job) => Boolean(job.blocked) === blocked) };
}

/** Reads the current state of jobs that are no longer on the first page. @param {Job[]} jobs */
const refetchJobs = (jobs) =>
  Promise.all(
    jobs.map((job) =>
      get(`jobs/${job.id}`).catch((error) => (error.isGone ? { ...job, state: "gone" } : job)),
    ),
  );

/** Returns the same rows, each replaced with its newer version in `jobs` if there is one.
 * @param {Jobs} old @param {Job[]} jobs */
function replaceUpdatedJobs(old, jobs) {
  const fresh = new Map(jobs.map((job) => [job.id, job]));
  return { ...old, jobs: old.jobs.map((job) => fresh.get(job.id) ?? job) };
}

const KEEP_MS = 60000;

/** The list that was shown last, to restore it when the user comes back from a job. */
let kept = { q: "", until: 0, shown: /** @type {Jobs | null} */ (null) };

/** Returns the jobs shown for a search, and newer ones that are not shown yet. A shown job is
 * updated in place, even if it no longer matches. @param {string} q */
export function useSearch(q) {
  const filter = parseFilter(q);
  const { data, error } = useCachedRead(
    `list ${q}`,
    () => readJobsPage(filter),
    filter.words.length ? 5000 : 2000,
  );
  const [shown, setShown] = useState(() =>
    came.back && kept.q === q && Date.now() < kept.until ? kept.shown : null,
  );
  const [looking, setLooking] = useState(false);
  const run = useRef({}); // identifies the current search; an older one stops
  const begun = useRef(shown ? "yes" : "");
  const turn = useRef(0); // position of the next older rows to refresh

  const stop = () => {
    run.current = {};
    setLooking(false);
  };

  /** Searches for up to `most` older jobs. @param {Jobs} from @param {number} most
   * @param {number} [patience] */
  const look = async (from, most, patience = Infinity) => {
    const mine = (run.current = {}),
      end = Date.now() + patience;
    setLooking(true);
    try {
      for (let at = from, found = 0; at.next && found < most && Date.now() < end; ) {
        at = await readJobsPage(filter, at.next);
        if (run.current !== mine) return;
        found += at.jobs.length;
        const more = at;
        setShown((old) => old && { ...more, jobs: [...old.jobs, ...more.jobs] });
      }
    } catch {
      /* the button is still there */
    }
    if (run.current === mine) setLooking(false);
  };

  /** Reads these jobs again, and updates their rows together. @param {Job[]} jobs */
  const renew = async (jobs) => {
    const now = /** @type {Job[]} */ ([]);
    for (let at = 0; at < jobs.length; at += AT_ONCE)
      now.push(...(await refetchJobs(jobs.slice(at, at + AT_ONCE))));
    setShown((old) => old && replaceUpdatedJobs(old, now));
  };

  useEffect(() => stop, []);
  useEffect(
    () => () => {
      kept = { q, until: Date.now() + KEEP_MS, shown };
    },
    [shown],
  );
  useEffect(() => {
    if (!data) return;
    // An empty list stays as it is while there is nothing new: it knows how far was looked.
    setShown((old) =>
      old && (old.jobs.length || !data.jobs.length) ? replaceUpdatedJobs(old, data.jobs) : data,
    );
    const fresh = new Set(data.jobs.map((job) => job.id));
    const others =
      shown?.jobs.filter((job) => !fresh.has(job.id) && !ENDED.includes(job.state)) ?? [];
    turn.current = turn.current < others.length ? turn.current : 0;
    const some = others.slice(turn.current, (turn.current += AT_ONCE));
    if (some.length)
      void refetchJobs(some).then((jobs) =>
        setShown((old) => old && replaceUpdatedJobs(old, jobs)),
      );
    if (begun.current) return;
    begun.current = "yes";
    const missing = PAGE - data.jobs.length;
    if (missing > 0 && data.next) void look(data, missing, PATIENCE);
  }, [data]);

  const top = shown?.jobs[0]?.id ?? "";
  const known = new Set(shown?.jobs.map((job) => job.id));
  const newer =
    shown && data
      ? data.jobs.filter((job) => !known.has(job.id) && (!shown.next || job.id > shown.next))
      : [];
  const gap = data?.next && data.next > top; // not all that are newer were read
  return {
    filter,
    error,
    shown: shown ?? data,
    newer,
    looking,
    stop,
    renew,
    restart: () => {
      begun.current = "";
      setShown(null);
    },
    look: () => shown && look(shown, PAGE),
    showNewer: () =>
      setShown((old) =>
        !old || gap
          ? data
          : { ...old, jobs: [...newer, ...old.jobs].sort((a, b) => (a.id < b.id ? 1 : -1)) },
      ),
  };
}

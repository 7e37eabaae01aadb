// Follows the event stream of a job that has not ended: its state, its progress and its log.

import { apiPath, listenToStream } from "./api.js";
import { refreshAll, useStore } from "./store.js";
import { useEffect, useState } from "./vendor/hooks.js";

const LINES_MAX = 2000;

/** @typedef {{attempt: number, text: string}} Line */

/** Returns the lines with a piece of the log added. Its first line may continue the last one.
 * @param {Line[]} lines @param {{attempt: number, missed: number, text: string}} piece */
function appendLog(lines, { attempt, missed, text }) {
  const all = [...lines];
  const last = all.at(-1);
  const pieces = text.split("\n");
  if (missed) {
    all.push({ attempt, text: `… ${missed} bytes were missed` });
  } else if (last && last.attempt === attempt) {
    all[all.length - 1] = { attempt, text: last.text + pieces.shift() };
  }
  return [...all, ...pieces.map((one) => ({ attempt, text: one }))].slice(-LINES_MAX);
}

/** Returns the job with its latest progress, and its live log. `read` is the job as it was last
 * fetched. @param {Job | null} read */
export function useLiveJob(read) {
  const [progress, setProgress] = useState(/** @type {Progress | null} */ (null));
  const [lines, setLines] = useState(/** @type {Line[]} */ ([]));
  const active = read !== null && ["scheduled", "ready", "running"].includes(read.state);
  const held = useStore((from) => from.held > 0);
  useEffect(() => {
    if (!read || !active || held) return undefined;
    setLines([]);
    const events = listenToStream(`${apiPath("jobs", read.id, "events")}?log=1`, {
      open: () => setLines([]),
      state: (job) => {
        setProgress(job.progress);
        refreshAll();
      },
      progress: setProgress,
      log: (piece) => setLines((old) => appendLog(old, piece)),
      end: () => {
        events.close();
        refreshAll();
      },
    });
    return () => {
      events.close();
      setProgress(null);
    };
  }, [read?.id, active, held]);
  const job = active && progress ? { ...read, progress } : read;
  return { job, lines };
}

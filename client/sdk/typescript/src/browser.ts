// Follows one job or batch from a web page, by its watch token.
import { type BatchInfo, hasEnded, type JobState, type Progress } from "./info.js";
import { decode } from "./json.js";

export interface JobRef {
  /** Where the browser reaches `muster web`: "https://jobs.example.org", or a path: "/muster". */
  url: string;
  id: string;
  watchToken: string;
}

export interface JobView<Result = unknown> {
  /** Undefined until the first answer. */
  state?: JobState | undefined;
  progress?: Progress | undefined;
  /** Set when the job is completed. */
  result?: Result | undefined;
  /** Set when no result will come. A watch token does not reveal the handler's own message. */
  error?: Error | undefined;
}

interface Watched<Result> {
  state: JobState | null;
  progress?: Progress | null;
  result?: Result;
}

const RETRY_MS = 3000;

/** Calls `onChange` until the job has ended, and reconnects by itself. Returns a function to stop. */
export function watchJob<Result = unknown>(
  { url, id, watchToken }: JobRef,
  onChange: (view: JobView<Result>) => void,
): () => void {
  const address = `${url.replace(/\/+$/, "")}/v1/jobs/${encodeURIComponent(id)}`;
  const query = `?token=${encodeURIComponent(watchToken)}`;
  let view: JobView<Result> = {};
  let events: EventSource;
  let timer: ReturnType<typeof setTimeout> | undefined;
  let stopped = false;

  function update(change: JobView<Result>): void {
    view = { ...view, ...change };
    if (!stopped) onChange(view);
  }

  function show({ state, progress, result }: Watched<Result>): void {
    const change = { state: state ?? view.state, progress: progress ?? view.progress };
    if (state === "completed") update({ ...change, result });
    else if (state && !hasEnded(state)) update(change);
    else update({ ...change, error: new Error(`the job is ${state ?? "no longer available"}`) });
  }

  /** For what the stream does not tell: a large result, or why it was refused. */
  async function ask(): Promise<void> {
    try {
      const response = await fetch(address + query);
      if (response.ok) {
        const job = decode(await response.text()) as Watched<Result>;
        show(job);
        if (!job.state || hasEnded(job.state)) return;
      } else if (response.status < 500 && response.status !== 429) {
        return show({ state: null });
      }
    } catch {} // no connection
    if (!stopped) timer = setTimeout(listen, RETRY_MS);
  }

  function listen(): void {
    events = new EventSource(`${address}/events${query}`);
    const onJob = ({ data }: MessageEvent<string>) => {
      const job = decode(data) as Watched<Result>;
      if (!job.state || hasEnded(job.state)) events.close();
      if (job.state === "completed" && !("result" in job)) void ask();
      else show(job);
    };
    events.addEventListener("state", onJob);
    events.addEventListener("end", onJob);
    events.addEventListener("progress", ({ data }) => update({ progress: JSON.parse(data) }));
    // EventSource reconnects after a lost connection, but not after an error status such as 502.
    events.onerror = () => events.readyState === EventSource.CLOSED && void ask();
  }

  listen();
  return () => {
    stopped = true;
    clearTimeout(timer);
    events.close();
  };
}

export interface BatchRef {
  /** As for a job. */
  url: string;
  name: string;
  /** The `batchWatchToken` of any of its members. */
  watchToken: string;
}

/** All fields are undefined until the first answer. */
export interface BatchView extends Partial<BatchInfo> {
  /** Set when the batch has failed or is no longer available. */
  error?: Error | undefined;
}

const POLL_MS = 1000;

/** Calls `onChange` until the batch has completed or failed. Returns a function to stop. */
export function watchBatch(
  { url, name, watchToken }: BatchRef,
  onChange: (view: BatchView) => void,
): () => void {
  const address = `${url.replace(/\/+$/, "")}/v1/batches/${encodeURIComponent(name)}`;
  const query = `?token=${encodeURIComponent(watchToken)}`;
  let view: BatchView = {};
  let timer: ReturnType<typeof setTimeout> | undefined;
  let stopped = false;

  /** Undefined: no answer for now. */
  async function read(): Promise<BatchView | undefined> {
    const response = await fetch(address + query);
    if (response.status >= 500 || response.status === 429) return undefined;
    if (!response.ok) return { ...view, error: new Error("the batch is no longer available") };
    const batch = (await response.json()) as BatchView;
    if (batch.state === "failed") batch.error = new Error("the batch has failed");
    return batch;
  }

  async function poll(): Promise<void> {
    const now = await read().catch(() => undefined);
    if (stopped) return;
    if (!now?.error && now?.state !== "completed")
      timer = setTimeout(poll, now ? POLL_MS : RETRY_MS);
    if (!now || JSON.stringify(now) === JSON.stringify(view)) return;
    view = now;
    onChange(view);
  }

  void poll();
  return () => {
    stopped = true;
    clearTimeout(timer);
  };
}

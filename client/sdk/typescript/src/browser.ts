// Follows one job or batch from a web page, by its watch token.
import { type BatchInfo, hasEnded, type JobState, type Progress } from "./info.js";
import { decode } from "./json.js";
import { errorIfResultNotStored } from "./result.js";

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
  /** Set when the job is completed, unless its result could not be stored. */
  result?: Result | undefined;
  /** Set when no result will come. A watch token does not reveal the handler's own message. */
  error?: Error | undefined;
}

interface Watched<Result> {
  state: JobState | null;
  progress?: Progress | null;
  result?: Result;
}

const POLL_MS = 1000;
const RETRY_MS = 3000;
const ANSWER_TIMEOUT_MS = 30_000;
// Over HTTP/1.1, all tabs together have six connections to a host, and a stream keeps one.
const STREAM_LOCKS = ["muster.stream.1", "muster.stream.2"];

/**
 * Calls `stream` if one of the locks is free. Browsers offer locks only with HTTPS, or on
 * localhost.
 */
async function streamIfLockFree(stream: () => Promise<void>): Promise<void> {
  for (const name of STREAM_LOCKS) {
    const streamed = await globalThis.navigator?.locks
      ?.request(name, { ifAvailable: true }, (lock) => lock && stream().then(() => true))
      .catch(() => false); // a sandboxed frame is denied locks
    if (streamed) return;
  }
}

let lastRequest: Promise<unknown> = Promise.resolve();

/**
 * Fetches JSON. Returns null if the request is refused, and undefined if it should be retried. A
 * page's requests run one at a time, so that they need only one connection.
 */
function fetchJson<Value>(url: string): Promise<Value | null | undefined> {
  async function fetchOnce(): Promise<Value | null | undefined> {
    const response = await fetch(url, { signal: AbortSignal.timeout?.(ANSWER_TIMEOUT_MS) });
    if (response.status >= 500 || response.status === 429) return undefined;
    return response.ok ? (decode(await response.text()) as Value) : null;
  }
  const answer = lastRequest.then(fetchOnce).catch(() => undefined);
  lastRequest = answer;
  return answer;
}

/** Calls `onChange` until the job has ended, and reconnects by itself. Returns a stop function. */
export function watchJob<Result = unknown>(
  { url, id, watchToken }: JobRef,
  onChange: (view: JobView<Result>) => void,
): () => void {
  const address = `${url.replace(/\/+$/, "")}/v1/jobs/${encodeURIComponent(id)}`;
  const query = `?token=${encodeURIComponent(watchToken)}`;
  let view: JobView<Result> = {};
  let closeStream: (() => void) | undefined;
  let timer: ReturnType<typeof setTimeout> | undefined;
  let stopped = false;

  function stop(): void {
    stopped = true;
    clearTimeout(timer);
    closeStream?.();
  }

  function updateView({ state, progress, result }: Watched<Result>): void {
    if (stopped) return;
    const now = { state: state ?? view.state, progress: progress ?? view.progress };
    if (state && !hasEnded(state)) {
      if (JSON.stringify(now) === JSON.stringify(view)) return;
      view = now;
    } else {
      stop();
      const error =
        state === "completed"
          ? errorIfResultNotStored(id, result)
          : new Error(`the job is ${state ?? "no longer available"}`);
      view = error ? { ...now, error } : { ...now, result };
    }
    onChange(view);
  }

  /**
   * Follows the job's events until the stream closes. A stream has neither a large result nor the
   * reason for a refusal, so the caller then polls.
   */
  function followEventStream(): Promise<void> {
    return new Promise((resolve) => {
      if (stopped) return resolve();
      const events = new EventSource(`${address}/events${query}`);
      const close = () => resolve(events.close());
      const onJob = ({ data }: MessageEvent<string>) => {
        const job = decode(data) as Watched<Result>;
        if (job.state === "completed" && !("result" in job)) close();
        else updateView(job);
      };
      events.addEventListener("state", onJob);
      events.addEventListener("end", onJob);
      events.addEventListener("progress", ({ data }) =>
        updateView({ state: view.state ?? "running", progress: JSON.parse(data) }),
      );
      // EventSource reconnects after a lost connection, but not after an error status such as 502.
      events.onerror = () => events.readyState === EventSource.CLOSED && close();
      closeStream = close;
    });
  }

  async function streamThenPoll(): Promise<void> {
    await streamIfLockFree(followEventStream);
    if (stopped) return;
    const job = await fetchJson<Watched<Result>>(address + query);
    if (stopped) return;
    timer = setTimeout(streamThenPoll, job ? POLL_MS : RETRY_MS);
    if (job !== undefined) updateView(job ?? { state: null });
  }

  void streamThenPoll();
  return stop;
}

export interface BatchRef {
  /** Where the browser reaches `muster web`, as in JobRef. */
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

  async function poll(): Promise<void> {
    let now = await fetchJson<BatchView>(address + query);
    if (stopped) return;
    if (now === null) now = { ...view, error: new Error("the batch is no longer available") };
    else if (now?.state === "failed") now.error = new Error("the batch has failed");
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

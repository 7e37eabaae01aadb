// Reads /v1/events, and reconnects where it left off.
import { setTimeout as pause } from "node:timers/promises";
import { MusterError } from "../errors.js";
import { baseUrls, buildHeaders } from "../transport/http.js";

export interface FeedEvent {
  /** "gap" says that events may be missing. */
  topic: string;
  /** The job's ID. It is missing if muster has sent only a count of events. */
  id?: string;
  attempt?: number;
  progress?: { text: string | null };
}

const RECONNECT_MS = 500;
const ERROR_TEXT_MAX = 300;

export class EventStream {
  readonly #abort = new AbortController();
  readonly #batches: AsyncGenerator<FeedEvent[]>;
  /** The first batch, which is empty, and says that the subscription is in place. */
  readonly opened: Promise<unknown>;
  #lastId: string | undefined;

  constructor(
    private readonly topics: readonly string[],
    private readonly onError: (error: Error) => void,
  ) {
    this.#batches = this.#readForever();
    this.opened = this.#batches.next();
  }

  /** Waits for the next events. Nothing is read ahead, so a slow reader gets a gap. */
  async next(): Promise<FeedEvent[]> {
    const batch = await this.#batches.next();
    return batch.value ?? [];
  }

  close(): void {
    this.#abort.abort();
  }

  async *#readForever(): AsyncGenerator<FeedEvent[]> {
    const { signal } = this.#abort;
    let wasReported = false;
    for (let tries = 0; !signal.aborted; tries++) {
      try {
        const urls = baseUrls();
        const url = `${urls[tries % urls.length]}`;
        for await (const events of this.#readOnce(url)) {
          wasReported = false;
          yield events;
        }
      } catch (error) {
        const message = `cannot read events from muster web: ${(error as Error).message}`;
        if (!wasReported && !signal.aborted) this.onError(new MusterError("unreachable", message));
        wasReported = true;
      }
      await pause(RECONNECT_MS, undefined, { signal }).catch(() => {});
    }
  }

  async *#readOnce(base: string): AsyncGenerator<FeedEvent[]> {
    const query = new URLSearchParams(this.topics.map((topic) => ["topic", topic]));
    const headers = buildHeaders(undefined);
    if (this.#lastId) headers["last-event-id"] = this.#lastId;

    const { signal } = this.#abort;
    const response = await fetch(`${base}/v1/events?${query}`, { headers, signal });
    if (!response.ok || !response.body) {
      const text = await response.text();
      throw new Error(text.slice(0, ERROR_TEXT_MAX));
    }

    const parts = response.body.pipeThrough(new TextDecoderStream());
    let rest = "";
    for await (const part of parts as unknown as AsyncIterable<string>) {
      const blocks = (rest + part).split("\n\n");
      rest = blocks.pop() as string;

      const isFirst = !this.#lastId;
      const events = blocks.flatMap((block) => this.#parse(block));
      if (!this.#lastId) continue;

      if (isFirst) yield [];
      yield events;
    }
  }

  #parse(block: string): FeedEvent[] {
    const id = /^id: (.+)$/m.exec(block)?.[1];
    if (id) this.#lastId = id;
    if (/^event: gap$/m.test(block)) return [{ topic: "gap" }];

    const data = /^data: ([^\n]+)/m.exec(block)?.[1];
    return data ? [JSON.parse(data)] : [];
  }
}

// Requests to `muster web`: its addresses, its errors, and retries.
import type { Wait } from "../backend.js";
import { invalidError, MusterError } from "../errors.js";
import { readEnv, state, timeoutMs } from "../state.js";
import { badAnswerFailure, type Failure, failureFromError } from "./failure.js";

export interface Request {
  method: "GET" | "POST" | "PUT" | "DELETE";
  url: string;
  headers: Record<string, string>;
  body?: string | undefined;
  timeoutMs: number;
  /** The shorter timeout for a reused connection, which may have died unnoticed. */
  keptTimeoutMs: number;
  /** The request does not keep the process alive. */
  background?: boolean | undefined;
  signal?: AbortSignal | undefined;
}

/** The outcome of a request. After an error, `sent` says whether the request may have arrived. */
export type Response = { status: number; text: string } | { error: unknown; sent: boolean };

/** Makes one HTTP request. It reports errors in the Response, and never rejects. */
export type Transport = (request: Request) => Promise<Response>;

interface CallOptions extends Partial<Wait> {
  /** Each URL gets at most one request, so no time is kept back for a retry. */
  singleTry?: boolean;
  /** Each URL gets at most two requests, because the caller itself waits out an outage. */
  brief?: boolean | undefined;
  background?: boolean;
  /** The jobs of a bulk submit are stored in their order. */
  inOrder?: boolean | undefined;
}

const DEFAULT_URL = "http://127.0.0.1:7680";
const BASE_URL = /^https?:\/\/[^\s/?#@]+(\/[^\s?#]*)?$/;
const VISIBLE_ASCII = /^[!-~]+$/;
const BACKOFF_BASE_MS = 25;
const BACKOFF_MAX_MS = 1000;
const ANSWER_MIN_MS = 250;
/** `..` as a part of a path, in any spelling. */
export const DOT_DOT = /(^|[/\\~]|%2f|%5c)(\.|%2e){2}($|[/\\~;]|%2f|%5c)/i;
// How Node, Bun and Deno report a failed connect. Any other error counts as "may have been sent".
const NOT_CONNECTED = /ECONNREFUSED|ENOTFOUND|EAI_AGAIN|ConnectionRefused|error \(Connect\)/;

export function classifyFetchError(thrown: unknown): { error: unknown; sent: boolean } {
  const error = Object(thrown).cause ?? thrown;
  const description = `${Object(error).code} ${error}`;
  return { error, sent: !NOT_CONNECTED.test(description) };
}

// fetch hides whether it reuses a connection, so assume that it does after an answer.
let fetchWasAnswered = false;

const fetchTransport: Transport = async ({ url, timeoutMs, keptTimeoutMs, signal, ...init }) => {
  const controller = new AbortController();
  const abort = () => controller.abort(new Error("request timed out"));
  const limitMs = fetchWasAnswered ? keptTimeoutMs : timeoutMs;
  const timer = setTimeout(abort, limitMs);
  signal?.addEventListener("abort", abort);

  try {
    const options = { ...init, signal: controller.signal, cache: "no-store", redirect: "manual" };
    const response = await fetch(url, options as RequestInit);
    fetchWasAnswered = true;
    return { status: response.status, text: await response.text() };
  } catch (thrown) {
    fetchWasAnswered = false;
    return classifyFetchError(thrown);
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener("abort", abort);
  }
};

function normalizeUrl(text: string): string {
  const url = text.trim().replace(/\/+$/, "");
  const isValid = BASE_URL.test(url) && URL.canParse?.(url) !== false;
  if (isValid) return url;

  const shown = url.replace(/\/\/.*@/, "//...@");
  throw invalidError(
    `invalid URL "${shown}" in MUSTER_URL or the url setting; ` +
      `expected a URL such as ${DEFAULT_URL}`,
  );
}

let checked: { setting: string; urls: readonly string[] } | undefined;

export function baseUrls(): readonly string[] {
  const setting = String(state.config.url ?? readEnv("MUSTER_URL") ?? DEFAULT_URL);
  if (checked?.setting !== setting)
    checked = { setting, urls: setting.split(",").map(normalizeUrl) };
  return checked.urls;
}

export function buildHeaders(body: string | undefined, token?: string): Record<string, string> {
  token ??= state.config.token ?? readEnv("MUSTER_API_TOKEN") ?? readEnv("MUSTER_TOKEN");
  if (token && !VISIBLE_ASCII.test(token))
    throw invalidError(
      "the API token contains whitespace or an invalid character; " +
        "check MUSTER_API_TOKEN, MUSTER_TOKEN or the token setting",
    );

  const headers: Record<string, string> = {};
  if (token) headers.authorization = `Bearer ${token}`;
  if (body) headers["content-type"] = "application/json";
  return headers;
}

/** Throws if the URL or the token cannot be right. */
export function checkSettings(): void {
  baseUrls();
  buildHeaders(undefined);
}

function failureFromResponse(url: string, response: Response): Failure {
  if ("error" in response) {
    const { message, code } = Object(response.error);
    const hint = url === DEFAULT_URL ? "; start `muster dev`, or set MUSTER_URL" : "";
    const text = `no response from ${url} (${message || code})${hint}`;
    const error = new MusterError("unreachable", text, { cause: response.error });
    return { error, temporary: true, inDoubt: response.sent, maySpool: true, isHeld: false };
  }

  const { status, text } = response;
  try {
    const { code, detail } = JSON.parse(text);
    if (typeof code === "string" && typeof detail === "string")
      return failureFromError(code, detail, status);
  } catch {} // not JSON
  return badAnswerFailure(url, status);
}

/** The requests of one call, which are repeated until the configured timeout. */
export class Call {
  readonly urls = baseUrls();
  readonly limitMs: number;
  readonly began = { wall: Date.now(), steady: performance.now() };
  readonly #waitMs: number;
  #failovers = state.failovers;
  #failures = 0;

  constructor(readonly options: CallOptions = {}) {
    this.#waitMs = options.ms ?? 0;
    this.limitMs = Math.min(timeoutMs() + this.#waitMs, options.limitMs ?? Infinity);
  }

  get url(): string {
    return this.urls[this.#failovers % this.urls.length] as string;
  }

  /**
   * The time left. It reads both clocks, because the wall clock may be set back, and the monotonic
   * one stops while the machine is suspended.
   */
  get #leftMs(): number {
    const { wall, steady } = this.began;
    const elapsedMs = Math.max(Date.now() - wall, performance.now() - steady);
    return this.limitMs - elapsedMs;
  }

  /** Makes one request, and returns the text of a successful answer, or the Failure. */
  async send(
    method: Request["method"],
    path: string,
    body?: string,
    token?: string,
  ): Promise<string | Failure> {
    // One request gets only its share of the time, so a silent server leaves some for the others.
    const shareMs = this.#waitMs + (this.limitMs - this.#waitMs) / this.urls.length;
    const leftMs = this.#leftMs;
    const timeoutMs = Math.max(1, Math.min(shareMs, leftMs));
    const halfMs = this.#waitMs + (leftMs - this.#waitMs) / 2;
    const keptTimeoutMs = this.options.singleTry ? timeoutMs : Math.min(timeoutMs, halfMs);

    const transport = state.transport ?? fetchTransport;
    const response = await transport({
      method,
      url: this.url + path,
      headers: buildHeaders(body, token),
      body,
      timeoutMs,
      keptTimeoutMs,
      signal: this.options.signal,
      background: this.options.background,
    });
    this.options.signal?.throwIfAborted();

    const isSuccess = "status" in response && response.status >= 200 && response.status < 300;
    if (isSuccess) return response.text;
    return failureFromResponse(this.url, response);
  }

  /** Goes on to the next URL. Returns false if each has had its turn. */
  failOver(): boolean {
    this.#failovers++;
    this.#failures++;
    state.failovers = this.#failovers;
    return this.#failures % this.urls.length !== 0;
  }

  /** Goes on to the next URL, and pauses when all have failed. Returns false if the time is up. */
  async failOverAndPause(): Promise<boolean> {
    const hasUntriedUrl = this.failOver();
    if (!hasUntriedUrl && this.#leftMs > 0) {
      const rounds = this.#failures / this.urls.length;
      if (this.options.brief && rounds > 1) return false;

      const backoffMs = Math.min(BACKOFF_BASE_MS * 2 ** rounds, BACKOFF_MAX_MS);
      const jitter = 0.5 + Math.random() / 2;
      const pauseMs = Math.min(backoffMs * jitter, this.#leftMs);
      await new Promise((resolve) => setTimeout(resolve, pauseMs));
    }

    this.options.signal?.throwIfAborted();
    return this.hasTime;
  }

  /** Whether another request fits. One without time for its answer would end in doubt. */
  get hasTime(): boolean {
    return this.#leftMs > Math.min(ANSWER_MIN_MS, this.limitMs / 4);
  }
}

// Requests to `muster web`: its addresses, its errors, and retries.
import { invalid, MusterError } from "./errors.js";
import { environment, state, timeoutMs } from "./state.js";

export interface Request {
  method: "GET" | "POST" | "PUT" | "DELETE";
  url: string;
  headers: Record<string, string>;
  body?: string | undefined;
  timeoutMs: number;
  /** The shorter time for a connection that was kept, which may have died without a word. */
  keptTimeoutMs: number;
  signal?: AbortSignal | undefined;
}

/** What came back. Without a complete answer, `sent` says whether the request may have arrived. */
export type Response = { status: number; text: string } | { error: unknown; sent: boolean };

/** Never rejects. */
export type Transport = (request: Request) => Promise<Response>;

export interface Wait {
  /** How long the server may take on purpose. */
  ms: number;
  /** Retries end then, even if the configured timeout is longer. */
  limitMs: number;
  signal?: AbortSignal | undefined;
}

export interface Failure {
  error: MusterError;
  /** Trying again may help. */
  temporary: boolean;
  /** The request may have had its effect. */
  unsure: boolean;
}

const DEFAULT_URL = "http://127.0.0.1:7680";
const PERMANENT_CODES = [
  "invalid",
  "too_big",
  "denied",
  "key_conflict",
  "too_many_lanes",
  "queue_full",
];
/** The broker does not know what `muster web` has asked of it. */
export const TOO_OLD_CODES = ["unknown_type", "unknown_field", "version", "malformed"];
/** `..` as a part of a path, in any spelling. */
export const DOTS = /(^|[/\\~]|%2f|%5c)(\.|%2e){2}($|[/\\~;]|%2f|%5c)/i;
// As Node, Bun and Deno say it. Other runtimes leave the doubt.
const NOT_CONNECTED = /ECONNREFUSED|ENOTFOUND|EAI_AGAIN|ConnectionRefused|error \(Connect\)/;
// muster says this about one request; a SubmitError says it about all tries together.
const FATE = /^the job was not stored: |; the job (was not|may have been) stored.*/;

export function fetchFailure(thrown: unknown): { error: unknown; sent: boolean } {
  const error = Object(thrown).cause ?? thrown;
  return { error, sent: !NOT_CONNECTED.test(`${Object(error).code} ${error}`) };
}

// fetch does not tell whether it reuses a connection, but it keeps one after an answer.
let fetchWasAnswered = false;

const fetchTransport: Transport = async ({ url, timeoutMs, keptTimeoutMs, signal, ...init }) => {
  const controller = new AbortController();
  const abort = () => controller.abort(new Error("no answer in time"));
  const timer = setTimeout(abort, fetchWasAnswered ? keptTimeoutMs : timeoutMs);
  signal?.addEventListener("abort", abort);
  try {
    const options = { ...init, signal: controller.signal, cache: "no-store", redirect: "manual" };
    const response = await fetch(url, options as RequestInit);
    fetchWasAnswered = true;
    return { status: response.status, text: await response.text() };
  } catch (thrown) {
    fetchWasAnswered = false;
    return fetchFailure(thrown);
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener("abort", abort);
  }
};

function checkUrl(text: string): string {
  const url = text.trim().replace(/\/+$/, "");
  if (/^https?:\/\/[^\s/?#@]+(\/[^\s?#]*)?$/.test(url) && URL.canParse?.(url) !== false) return url;
  const shown = url.replace(/\/\/.*@/, "//...@");
  throw invalid(`MUSTER_URL or url is "${shown}"; use an address such as ${DEFAULT_URL}`);
}

let checked: { setting: string; urls: readonly string[] } | undefined;

export function baseUrls(): readonly string[] {
  const setting = String(state.config.url ?? environment("MUSTER_URL") ?? DEFAULT_URL);
  if (checked?.setting !== setting) checked = { setting, urls: setting.split(",").map(checkUrl) };
  return checked.urls;
}

export function headers(body: string | undefined, token?: string): Record<string, string> {
  token ??= state.config.token ?? environment("MUSTER_API_TOKEN") ?? environment("MUSTER_TOKEN");
  if (token && !/^[!-~]+$/.test(token))
    throw invalid(
      "MUSTER_API_TOKEN, MUSTER_TOKEN or token has a space or a character that no token has",
    );
  return {
    ...(token && { authorization: `Bearer ${token}` }),
    ...(body && { "content-type": "application/json" }),
  };
}

/** For an error that muster has reported. */
export function failureOf(code: string, message: string): Failure {
  const vague = code === "too_big" && !message.includes("max-") && !message.startsWith("step ");
  const text = vague ? "its args exceed the broker's max-payload" : message.replace(FATE, "");
  const error = new MusterError(code, text.replace(/set allow_empty$/, "set allowEmpty"));
  return { error, temporary: !PERMANENT_CODES.includes(code), unsure: code === "timeout" };
}

/** For an answer that muster would not give: from a proxy, or from another program. */
export function foreignFailure(url: string, status: number): Failure {
  const message = `${url} answered with status ${status}, but not as muster web does`;
  const unsure = status < 300 || status >= 500;
  const temporary = unsure || status === 408 || status === 429;
  return { error: new MusterError("bad_answer", message), temporary, unsure };
}

function failureOfResponse(url: string, response: Response): Failure {
  if ("error" in response) {
    const { message, code } = Object(response.error);
    const hint = url === DEFAULT_URL ? "; start `muster dev`, or set MUSTER_URL" : "";
    const text = `no answer from ${url} (${message || code})${hint}`;
    const error = new MusterError("unreachable", text, { cause: response.error });
    return { error, temporary: true, unsure: response.sent };
  }
  try {
    const { code, detail } = JSON.parse(response.text);
    if (typeof code === "string" && typeof detail === "string")
      return { ...failureOf(code, detail), temporary: response.status >= 500 };
  } catch {} // not JSON
  return foreignFailure(url, response.status);
}

/** The requests of one call, which are repeated until the configured timeout. */
export class Call {
  readonly #urls = baseUrls();
  readonly #limitMs: number;
  readonly #waitMs: number;
  readonly #signal: AbortSignal | undefined;
  readonly #began = { wall: Date.now(), steady: performance.now() };
  #failovers = state.failovers;
  #failures = 0;

  constructor({ ms, limitMs, signal }: Wait = { ms: 0, limitMs: Infinity }) {
    this.#limitMs = Math.min(timeoutMs() + ms, limitMs);
    this.#waitMs = ms;
    this.#signal = signal;
  }

  get url(): string {
    return this.#urls[this.#failovers % this.#urls.length] as string;
  }

  /** The wall clock may be set back, and the steady one stops while the machine is suspended. */
  get #leftMs(): number {
    const { wall, steady } = this.#began;
    return this.#limitMs - Math.max(Date.now() - wall, performance.now() - steady);
  }

  /** Returns the text of a successful answer. */
  async send(
    method: Request["method"],
    path: string,
    body?: string,
    token?: string,
  ): Promise<string | Failure> {
    // A silent server must leave time for the others.
    const shareMs = this.#waitMs + (this.#limitMs - this.#waitMs) / this.#urls.length;
    const leftMs = this.#leftMs;
    const timeoutMs = Math.max(1, Math.min(shareMs, leftMs));
    const response = await (state.transport ?? fetchTransport)({
      method,
      url: this.url + path,
      headers: headers(body, token),
      body,
      timeoutMs,
      keptTimeoutMs: Math.min(timeoutMs, this.#waitMs + (leftMs - this.#waitMs) / 2),
      signal: this.#signal,
    });
    this.#signal?.throwIfAborted();
    if ("status" in response && response.status >= 200 && response.status < 300)
      return response.text;
    return failureOfResponse(this.url, response);
  }

  /** Goes on to the next URL, and pauses when all have failed. Returns false if the time is up. */
  async retry(): Promise<boolean> {
    state.failovers = ++this.#failovers;
    const rounds = ++this.#failures / this.#urls.length;
    if (Number.isInteger(rounds) && this.#leftMs > 0) {
      const pauseMs = Math.min(25 * 2 ** rounds, 1000) * (0.5 + Math.random() / 2);
      await new Promise((resolve) => setTimeout(resolve, Math.min(pauseMs, this.#leftMs)));
    }
    this.#signal?.throwIfAborted();
    return this.hasTime;
  }

  /** A request without time for its answer would only leave its outcome in doubt. */
  get hasTime(): boolean {
    return this.#leftMs > Math.min(250, this.#limitMs / 4);
  }
}

// An entry is one job on its way to muster. Entries are posted as lines of JSON, many per request.
import type { Outcome, Stored } from "../backend.js";
import { type MusterError, SubmitError } from "../errors.js";
import {
  badAnswerFailure,
  endsOutage,
  type Failure,
  failureFromError,
  isShardAway,
} from "./failure.js";
import type { Call } from "./http.js";
import { outageOf } from "./outage.js";

export interface Entry {
  key: string;
  hasOwnKey: boolean;
  line: string;
  /** The size of the line in UTF-8. */
  bytes: number;
  mayExist: boolean;
  unique: boolean;
  /** A grouped job always goes to the lowest shard, whatever its key is. */
  grouped: boolean;
  settled: false | "stored" | "failed";
  /** Why its last try has failed. */
  error?: MusterError;
  settle(outcome: Outcome): void;
}

export type Answer = Stored | Failure;

/** muster's answer for one job. It has either `id` and the tokens, or `error`. */
interface AnswerLine {
  id?: string;
  watch_token: string;
  batch_watch_token?: string;
  duplicate: boolean;
  error: { code: string; message: string };
}

export const LINES_MAX = 1000;
/** Small for muster web, and for nginx's default. */
export const FULL_REQUEST_BYTES = 2 ** 20;
/** For a link that may be slow, and for the spool, which gives a request only a second. */
export const SMALL_REQUEST_BYTES = FULL_REQUEST_BYTES / 3;

let keys: { pid: number | undefined; prefix: string; count: number } | undefined;

/** Generates an idempotency key. Sequential keys are cheaper for the broker than random ones. */
export function generateKey(): string {
  const pid = globalThis.process?.pid; // a copy of this process needs a prefix of its own
  if (!keys || keys.pid !== pid) {
    const randomBytes = crypto.getRandomValues(new Uint8Array(16));
    const base64 = btoa(String.fromCharCode(...randomBytes));
    keys = { pid, prefix: base64.slice(0, 22), count: 0 };
  }

  const serial = keys.count.toString(36).padStart(7, "0");
  keys.count++;
  return keys.prefix + serial;
}

export const unsettled = (entries: readonly Entry[]) => entries.filter(({ settled }) => !settled);

export function failUnsettled(entries: readonly Entry[], error: MusterError): void {
  for (const entry of unsettled(entries))
    entry.settle(new SubmitError(error, entry.mayExist, entry.key));
}

/** Returns the entries from `begin` on that fit into one request. */
export function nextRequest(entries: readonly Entry[], begin: number, bytesMax: number): Entry[] {
  const endMax = Math.min(entries.length, begin + LINES_MAX);
  let end = begin;
  let bytes = 0;
  while (end < endMax) {
    const entry = entries[end] as Entry;
    bytes += entry.bytes + 1;
    if (bytes > bytesMax && end > begin) break;
    end++;
  }
  return entries.slice(begin, end);
}

export function splitIntoSmallRequests(entries: readonly Entry[]): Entry[][] {
  const parts: Entry[][] = [];
  let begin = 0;
  while (begin < entries.length) {
    const part = nextRequest(entries, begin, SMALL_REQUEST_BYTES);
    parts.push(part);
    begin += part.length;
  }
  return parts;
}

function parseAnswer(line: AnswerLine): Answer {
  if (typeof line.id !== "string") return failureFromError(line.error.code, line.error.message);
  return {
    id: line.id,
    watchToken: line.watch_token,
    batchWatchToken: line.batch_watch_token,
    duplicate: line.duplicate,
  };
}

/** muster ends its answer early only with an error that also holds for the remaining lines. */
function coversAllLines(answers: readonly Answer[], count: number): boolean {
  if (answers.length >= count) return answers.length === count;

  const last = answers.at(-1);
  if (!last || "id" in last || isShardAway(last)) return false;
  return last.maySpool || last.error.code === "denied";
}

function parseAnswers(text: string, count: number, url: string): Answer[] {
  try {
    const elements = text.trimEnd().replaceAll("\n", ",");
    const lines: AnswerLine[] = JSON.parse(`[${elements}]`);
    const answers = lines.map(parseAnswer);
    if (coversAllLines(answers, count)) return answers;
  } catch {} // not muster's JSON
  return [badAnswerFailure(url, 200)];
}

/** Makes one request, and returns an answer for each line. */
export async function postLines(
  call: Call,
  lines: readonly string[],
  temporary: boolean,
): Promise<Answer[]> {
  const body = lines.join("\n");
  // Only the bulk route reads a line that is too long to its end, so that its refusal arrives.
  const mayBeTooLong = call.options.background && 3 * body.length > FULL_REQUEST_BYTES;
  let route = "/v1/jobs?";
  if (lines.length > 1 || mayBeTooLong) {
    route = "/v1/jobs/bulk?watch_tokens=true&";
    if (call.options.inOrder) route += "in_order=true&";
  }

  const reply = await call.send("POST", `${route}temporary_key=${temporary}`, body);
  const answers = typeof reply === "string" ? parseAnswers(reply, lines.length, call.url) : [reply];

  const brokerHasAnswered = answers.some((answer) => "id" in answer || endsOutage(answer));
  if (brokerHasAnswered) outageOf(call).recordAnswer();

  const lastAnswer = answers.at(-1) as Answer;
  return lines.map((_, i) => answers[i] ?? lastAnswer);
}

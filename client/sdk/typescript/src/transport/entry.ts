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
  mayExist: boolean;
  unique: boolean;
  /** A grouped job always goes to the lowest shard, whatever its key is. */
  grouped: boolean;
  settled: false | "stored" | "failed";
  /** Why its last try has failed. */
  error?: MusterError;
  settle(outcome: Outcome): void;
}

/** muster's answer for one job. It has either `id` and the tokens, or `error`. */
interface AnswerLine {
  id?: string;
  watch_token: string;
  batch_watch_token?: string;
  duplicate: boolean;
  error: { code: string; message: string };
}

export const LINES_MAX = 1000;
/** At most 1 MiB: small for muster web, and for nginx's default. */
export const CHARACTERS_MAX = 2 ** 20 / 3;

let keys: { pid: number | undefined; prefix: string; count: number } | undefined;

/** Generates an idempotency key. Sequential keys are cheaper for the broker than random ones. */
export function generateKey(): string {
  const pid = globalThis.process?.pid; // a copy of this process needs a prefix of its own
  if (!keys || keys.pid !== pid) {
    const prefix = btoa(String.fromCharCode(...crypto.getRandomValues(new Uint8Array(16))));
    keys = { pid, prefix: prefix.slice(0, 22), count: 0 };
  }
  return keys.prefix + (keys.count++).toString(36).padStart(7, "0");
}

export const unsettled = (entries: readonly Entry[]) => entries.filter(({ settled }) => !settled);

export function failUnsettled(entries: readonly Entry[], error: MusterError): void {
  for (const entry of unsettled(entries))
    entry.settle(new SubmitError(error, entry.mayExist, entry.key));
}

/** Returns the entries from `begin` on that fit into one request. */
export function nextRequest(entries: readonly Entry[], begin: number): Entry[] {
  let end = begin;
  for (let size = 0; end < entries.length && end - begin < LINES_MAX; end++) {
    size += (entries[end] as Entry).line.length + 1;
    if (size > CHARACTERS_MAX && end > begin) break;
  }
  return entries.slice(begin, end);
}

export function splitIntoRequests(entries: readonly Entry[]): Entry[][] {
  const parts: Entry[][] = [];
  for (let begin = 0; begin < entries.length; begin += (parts.at(-1) as Entry[]).length)
    parts.push(nextRequest(entries, begin));
  return parts;
}

function parseAnswers(text: string, count: number, url: string): (Stored | Failure)[] {
  try {
    const lines: AnswerLine[] = JSON.parse(`[${text.trimEnd().replaceAll("\n", ",")}]`);
    const answers = lines.map((line): Stored | Failure => {
      const { id, watch_token, batch_watch_token, duplicate, error } = line;
      if (typeof id === "string")
        return { id, watchToken: watch_token, batchWatchToken: batch_watch_token, duplicate };
      return failureFromError(error.code, error.message);
    });
    // muster ends its answer early only with an error that holds for the rest.
    const last = answers.at(-1) as Stored | Failure;
    const complete =
      lines.length === count ||
      ("error" in last && !isShardAway(last) && (last.maySpool || last.error.code === "denied"));
    if (complete && lines.length <= count) return answers;
  } catch {} // not muster's JSON
  return [badAnswerFailure(url, 200)];
}

/** Makes one request, and returns an answer for each line. */
export async function postLines(
  call: Call,
  lines: readonly string[],
  temporary: boolean,
): Promise<(Stored | Failure)[]> {
  const body = lines.join("\n");
  // Only the bulk route reads a line that is too long to its end, so that its refusal arrives.
  const isBulk = lines.length > 1 || (call.options.background && body.length > CHARACTERS_MAX);
  const order = call.options.inOrder ? "in_order=true&" : "";
  const route = isBulk ? `/v1/jobs/bulk?watch_tokens=true&${order}` : "/v1/jobs?";
  const reply = await call.send("POST", `${route}temporary_key=${temporary}`, body);
  const answers = typeof reply === "string" ? parseAnswers(reply, lines.length, call.url) : [reply];
  if (answers.some((answer) => "id" in answer || endsOutage(answer))) outageOf(call).recordAnswer();
  return lines.map((_, i) => (answers[i] ?? answers.at(-1)) as Stored | Failure);
}

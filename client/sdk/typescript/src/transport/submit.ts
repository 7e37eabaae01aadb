// Sends submits: many in one request, and again with the same keys until they are confirmed.
import { MusterError, SubmitError } from "../errors.js";
import type { AnyJob } from "../job.js";
import { encode } from "../json.js";
import { type CheckedOptions, OPTIONS, type SpoolMode } from "../options.js";
import { state } from "../state.js";
import {
  badAnswerFailure,
  endsOutage,
  type Failure,
  failureFromError,
  isOutage,
  isShardAway,
} from "./failure.js";
import { Call } from "./http.js";
import { outageOf } from "./outage.js";

/** Jobs of one kind. `args` has the JSON of each. */
export interface NewJobs {
  definition: AnyJob;
  args: readonly string[];
  options: CheckedOptions;
  /** For each job, the options that come from its args, if there are any. */
  keys: readonly CheckedOptions[] | undefined;
  /** From `submitMany()`: each job's number is appended to the idempotency key. */
  many: boolean;
  spool?: SpoolMode | undefined;
  /** They get their IDs after all earlier jobs with this flag. In an outage they fail quickly, and
   * are never spooled. */
  inOrder?: boolean;
}

export interface Stored {
  id: string;
  watchToken: string;
  batchWatchToken: string | undefined;
  duplicate: boolean;
}

/** muster's answer for one job. It has either `id` and the tokens, or `error`. */
interface AnswerLine {
  id?: string;
  watch_token: string;
  batch_watch_token?: string;
  duplicate: boolean;
  error: { code: string; message: string };
}

/** A job is stored, has failed, or is in the spool with this key. */
export type Outcome = Stored | SubmitError | { idempotencyKey: string };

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

/** An entry to try again, and why its last try has failed. */
type Retry = [Entry, Failure];

/** What the entries that share a request have in common. */
interface Mode {
  /** Their keys are temporary. */
  temporary: boolean;
  /** They come from handlers, which hold up no web request, and so never fail fast. */
  patient: boolean;
  /** They are stored in their order, even if their options differ. */
  inOrder?: boolean;
}

const FAIL_FAST_MS = 500;
export const LINES_MAX = 1000;
/** At most 1 MiB: small for muster web, and for nginx's default. */
export const CHARACTERS_MAX = 2 ** 20 / 3;
const COLLECT_MAX_MS = 20;
const GROUPING = ["groupKey", "uniqueKey", "batch", "after"] as const;

let keys: { pid: number | undefined; prefix: string; count: number } | undefined;

/** Generates an idempotency key. Sequential keys are cheaper for the broker than random ones. */
function generateKey(): string {
  const pid = globalThis.process?.pid; // a copy of this process needs a prefix of its own
  if (!keys || keys.pid !== pid) {
    const prefix = btoa(String.fromCharCode(...crypto.getRandomValues(new Uint8Array(16))));
    keys = { pid, prefix: prefix.slice(0, 22), count: 0 };
  }
  return keys.prefix + (keys.count++).toString(36).padStart(7, "0");
}

/** Whether the job's broker is unreachable, and has certainly not received the job. */
const waitsForShard = ([entry, failure]: Retry) => isShardAway(failure) && !entry.mayExist;

/** Gives plain jobs new keys, which may lead to a broker that is up. Returns whether any got one. */
function renewKeys(retries: readonly Retry[]): boolean {
  const away = retries.filter(waitsForShard).map(([entry]) => entry);
  const movable = away.filter(({ hasOwnKey, grouped }) => !hasOwnKey && !grouped);
  for (const entry of movable) {
    const key = generateKey();
    entry.line = entry.line.replace(entry.key, key);
    entry.key = key;
  }
  return movable.length > 0;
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

/** Sends the entries once. Returns those to try again, each with its failure. */
async function sendOnce(call: Call, entries: Entry[], temporary: boolean): Promise<Retry[]> {
  const lines = entries.map(({ line }) => line);
  const answers = await postLines(call, lines, temporary);
  const again: Retry[] = [];
  for (const [i, entry] of entries.entries()) {
    const answer = answers[i] as Stored | Failure;
    if ("id" in answer) {
      // The original can only be our own earlier try.
      if (!entry.hasOwnKey && !entry.unique) answer.duplicate = false;
      entry.settle(answer);
      continue;
    }
    entry.mayExist ||= answer.inDoubt;
    entry.error = answer.error;
    if (answer.temporary || (call.options.singleTry && answer.maySpool))
      again.push([entry, answer]);
    else failUnsettled([entry], answer.error);
  }
  return again;
}

export const unsettled = (entries: readonly Entry[]) => entries.filter(({ settled }) => !settled);

/** Gives each URL one turn, without pauses. Returns a failure if entries remain unsettled. */
export async function tryEachUrl(
  entries: Entry[],
  temporary: boolean,
  limitMs: number,
): Promise<Failure | undefined> {
  const call = new Call({ limitMs, singleTry: true });
  while (true) {
    const again = await sendOnce(call, unsettled(entries), temporary);
    if (!again[0]) return undefined;
    const mayRetry = renewKeys(again) ? call.hasTime : call.failOver();
    if (!mayRetry) return again[0][1];
  }
}

/**
 * Sends the entries until they are settled. Without `waitForShards`, it returns when all that
 * remain wait for a shard. Returns the last error if the time ran out.
 */
async function sendUntilSettled(
  entries: Entry[],
  { temporary, patient, inOrder }: Mode,
  waitForShards: boolean,
): Promise<MusterError | undefined> {
  const call = new Call({ inOrder, brief: inOrder });
  const outage = outageOf(call);
  const failsFast = () => !patient && outage.failsFast;
  // During an outage, one job at a time probes whether a broker answers.
  for (const entry of entries) {
    if (!failsFast()) break;
    if (entry.settled) continue;
    const failure = await tryEachUrl([entry], temporary, FAIL_FAST_MS);
    if (!failure || !failsFast()) continue;
    outage.recordFailedTry(failure.error).catch(() => {}); // the next submit reports a wrong setting
    return failure.error;
  }
  let last: Failure | undefined;
  for (let open = unsettled(entries); open.length; ) {
    // Without a broker, probe with one job: it is refused at once, while a bulk request would wait
    // and end in doubt.
    const count = last?.error.code === "no_broker" ? 1 : open.length;
    const again = await sendOnce(call, open.slice(0, count), temporary);
    open = [...again.map(([entry]) => entry), ...open.slice(count)];
    const hasNewKeys = renewKeys(again);
    const allWaitForShards = !hasNewKeys && again.filter(waitsForShard).length === open.length;
    if (allWaitForShards && !waitForShards) return undefined;
    last = again[0]?.[1];
    if (!last) continue;
    const mayRetry = hasNewKeys ? call.hasTime : await call.failOverAndPause(); // new keys need no pause
    if (!mayRetry && !inOrder && isOutage(last)) outage.recordTimeout(call);
    if (!mayRetry || failsFast()) break;
  }
  return last?.error;
}

export function failUnsettled(entries: readonly Entry[], error: MusterError): void {
  for (const entry of unsettled(entries))
    entry.settle(new SubmitError(error, entry.mayExist, entry.key));
}

/** Returns the entries from `begin` on that fit into one request. */
function nextRequest(entries: readonly Entry[], begin: number): Entry[] {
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

/** Whether a request ran out of time because of one broker, while others accept jobs. */
function isSingleBrokerFailure(part: readonly Entry[], { code }: MusterError): boolean {
  const someStored = part.some(({ settled }) => settled === "stored");
  return code === "shard_away" || (code !== "no_broker" && someStored);
}

/** Jobs of groups and batches must not overtake one that its caller may submit again. */
function refuseGroupsBehind(part: readonly Entry[], entries: Entry[], { inOrder }: Mode): void {
  const keepsOrder = ({ grouped }: Entry) => grouped || inOrder;
  const failed = part.filter((entry) => entry.settled === "failed" && keepsOrder(entry));
  const error = failed.find((entry) => entry.error?.code === "parked_full")?.error;
  if (error) failUnsettled(entries.filter(keepsOrder), error);
}

/**
 * Sends one request after the other, which keeps the jobs in order. Those of a shard that is away
 * get a second pass, so that they hold up no others.
 */
export async function sendAllInOrder(
  entries: Entry[],
  mode: Mode,
  waitForShards = false,
): Promise<void> {
  for (let open = entries, begin = 0, end = 0; begin < open.length; begin = end) {
    const part = nextRequest(open, begin);
    end += part.length;
    const lastError = await sendUntilSettled(part, mode, waitForShards).catch((error) =>
      error instanceof MusterError ? error : new MusterError("io", String(error)),
    );
    if (lastError && (waitForShards || mode.inOrder || !isSingleBrokerFailure(part, lastError)))
      return failUnsettled(entries, lastError);
    if (end < open.length) refuseGroupsBehind(part, entries, mode);
    const held = part.some(({ grouped, settled }) => grouped && !settled);
    // Later jobs of groups must not overtake one that waits or is in doubt.
    if (held) open = open.filter(({ grouped }, i) => i < end || !grouped);
    if (lastError)
      failUnsettled(
        held ? [...part, ...entries.filter(({ grouped }) => grouped)] : part,
        lastError,
      );
  }
  const waiting = unsettled(entries);
  if (waiting.length) await sendAllInOrder(waiting, mode, true);
}

/** Collects the submits that are made together, or while a request is under way. */
export class Outbox<Item> {
  #waiting: Item[] = [];
  #inFlight = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(
    private readonly send: (items: Item[]) => Promise<void>,
    /** With `overlap`, a slow request holds up the next only briefly. */
    private readonly options = { overlap: true },
  ) {}

  add(item: Item): void {
    this.#waiting.push(item);
    if (this.#waiting.length > 1) return; // a flush is already scheduled
    if (this.#inFlight && !this.options.overlap) return;
    // Edge runtimes stop a request's work with its response, so there a submit never waits for
    // another's.
    if (this.#inFlight && state.transport) this.#timer = setTimeout(this.#flush, COLLECT_MAX_MS);
    else void Promise.resolve().then(this.#flush);
  }

  readonly #flush = async (): Promise<void> => {
    clearTimeout(this.#timer);
    const items = this.#waiting;
    if (!items.length) return;
    this.#waiting = [];
    this.#inFlight++;
    await this.send(items);
    this.#inFlight--;
    if (state.transport || !this.options.overlap) void this.#flush();
  };
}

const outboxes: Record<string, Outbox<Entry>> = {};

/** Sends the entries of one submit without the spool. */
export function sendDirectly(entries: readonly Entry[], mode: Mode): void {
  const key = `${mode.temporary} ${mode.patient} ${mode.inOrder}`;
  outboxes[key] ??= new Outbox((all) => sendAllInOrder(all, mode), { overlap: !mode.inOrder });
  for (const entry of entries) outboxes[key].add(entry);
}

export function idempotencyKeyOf({ options, many }: NewJobs, index: number): string | undefined {
  if (options.idempotencyKey === undefined) return undefined;
  return `${options.idempotencyKey}${many ? `/${index + 1}` : ""}`;
}

function encodeOptions(options: CheckedOptions): string {
  let json = "";
  for (const [name, value] of Object.entries(options))
    if (name !== "idempotencyKey")
      json += `,"${OPTIONS[name as keyof CheckedOptions][0]}":${encode(value, name)}`;
  return json;
}

/** Resolves when each job has its outcome. */
export function submitOverHttp(jobs: NewJobs): Promise<Outcome[]> {
  const head = `{"kind":"${jobs.definition.kind}"${encodeOptions(jobs.options)}`;
  const tails = jobs.keys?.map(encodeOptions); // if one is refused, no job is sent
  const options = { ...jobs.options, ...jobs.keys?.[0] };
  const grouped = GROUPING.some((name) => String(options[name] ?? ""));
  const isInHandler = Boolean(state.runningJob?.());
  // No submit of a worker spools, since a callback of a handler can lose its context.
  const spool = !state.isWorkerProcess && !isInHandler && state.spool?.();
  return new Promise((resolve) => {
    const outcomes = new Array<Outcome>(jobs.args.length);
    let open = outcomes.length;
    if (!open) resolve(outcomes);
    const entries = jobs.args.map((args, i): Entry => {
      const own = idempotencyKeyOf(jobs, i);
      const key = own ?? generateKey();
      const quoted = own === undefined ? `"${key}"` : encode(own, "idempotencyKey");
      return {
        key,
        hasOwnKey: own !== undefined,
        line: `${head}${tails?.[i] ?? ""},"idempotency_key":${quoted},"args":${args}}`,
        mayExist: false,
        unique: "uniqueKey" in options,
        grouped,
        settled: false,
        settle(outcome) {
          this.settled = outcome instanceof SubmitError ? "failed" : "stored";
          outcomes[i] = outcome;
          if (--open === 0) resolve(outcomes);
        },
      };
    });
    // Their own keys last as long as their jobs, so they can share a request with temporary ones.
    if (jobs.inOrder) sendDirectly(entries, { temporary: true, patient: true, inOrder: true });
    else if (spool) spool.submit(jobs, entries);
    else sendDirectly(entries, { temporary: !options.idempotencyKey, patient: isInHandler });
  });
}

// Sends submits: many in one request, and again with the same keys until they are confirmed.
import { MusterError, SubmitError } from "./errors.js";
import { Call, type Failure, failureOf, foreignFailure } from "./http.js";
import type { AnyJob } from "./job.js";
import { encode } from "./json.js";
import { type CheckedOptions, OPTIONS } from "./options.js";
import { state } from "./state.js";

/** Jobs of one kind. `args` has the JSON of each. */
export interface NewJobs {
  definition: AnyJob;
  args: readonly string[];
  options: CheckedOptions;
  /** For each job, the options that come from its args, if there are any. */
  keys: readonly CheckedOptions[] | undefined;
  /** From `submitMany()`: each job's number is appended to the idempotency key. */
  many: boolean;
}

export interface Stored {
  id: string;
  watchToken: string;
  batchWatchToken: string | undefined;
  duplicate: boolean;
}

/** It has either `id` and the tokens, or `error`. */
interface AnswerLine {
  id?: string;
  watch_token: string;
  batch_watch_token?: string;
  duplicate: boolean;
  error: { code: string; message: string };
}

interface Entry {
  key: string;
  line: string;
  mayExist: boolean;
  unique: boolean;
  /** With several brokers, it belongs to the lowest shard, whatever its key. */
  grouped: boolean;
  settled: false | "stored" | "failed";
  settle(outcome: Stored | SubmitError): void;
}

const LINES_MAX = 1000;
const CHARACTERS_MAX = 2 ** 20 / 3; // at most 1 MiB: small for muster web, and for nginx's default
const COLLECT_MAX_MS = 20;
const GROUPING = ["groupKey", "uniqueKey", "batch", "after"] as const;

let keys: { pid: number | undefined; prefix: string; count: number } | undefined;

/** Keys that follow each other are cheaper for the broker than random ones. */
function generateKey(): string {
  const pid = globalThis.process?.pid; // a copy of this process needs a prefix of its own
  if (!keys || keys.pid !== pid) {
    const prefix = btoa(String.fromCharCode(...crypto.getRandomValues(new Uint8Array(16))));
    keys = { pid, prefix: prefix.slice(0, 22), count: 0 };
  }
  return keys.prefix + (keys.count++).toString(36).padStart(7, "0");
}

const isAway = ({ error }: Failure) => error.code === "shard_away";

/** A job that no broker can have may take another generated key, which may lead to another one. */
function renewKey(entry: Entry): void {
  const key = generateKey();
  entry.line = entry.line.replace(entry.key, key);
  entry.key = key;
}

function readAnswers(text: string, count: number, url: string): (Stored | Failure)[] {
  try {
    const lines: AnswerLine[] = JSON.parse(`[${text.trimEnd().replaceAll("\n", ",")}]`);
    const answers = lines.map((line): Stored | Failure => {
      const { id, watch_token, batch_watch_token, duplicate, error } = line;
      if (typeof id === "string")
        return { id, watchToken: watch_token, batchWatchToken: batch_watch_token, duplicate };
      return failureOf(error.code, error.message);
    });
    // muster ends its answer early only with an error that holds for the rest.
    const last = answers.at(-1) as Stored | Failure;
    const complete =
      lines.length === count ||
      ("error" in last && !isAway(last) && (last.temporary || last.error.code === "denied"));
    if (complete && lines.length <= count) return answers;
  } catch {} // not muster's JSON
  return [foreignFailure(url, 200)];
}

/** Sends the entries once. Returns those to try again, each with its failure. */
async function send(call: Call, entries: Entry[], temporary: boolean): Promise<[Entry, Failure][]> {
  const path = `/v1/jobs${entries.length > 1 ? "/bulk?watch_tokens=true&" : "?"}temporary_key=${temporary}`;
  const reply = await call.send("POST", path, entries.map(({ line }) => line).join("\n"));
  const answers =
    typeof reply === "string" ? readAnswers(reply, entries.length, call.url) : [reply];
  const again: [Entry, Failure][] = [];
  for (const [i, entry] of entries.entries()) {
    const answer = answers[Math.min(i, answers.length - 1)] as Stored | Failure;
    if ("id" in answer) {
      if (temporary && !entry.unique) answer.duplicate = false; // it repeats our own earlier try
      entry.settle(answer);
      continue;
    }
    entry.mayExist ||= answer.unsure;
    if (answer.temporary) again.push([entry, answer]);
    else fail([entry], answer.error);
  }
  return again;
}

/**
 * Settles the entries; unless `patient`, not those that only wait for a shard. Returns the last
 * error if the time ran out.
 */
async function deliver(
  entries: Entry[],
  temporary: boolean,
  patient: boolean,
): Promise<MusterError | undefined> {
  const call = new Call();
  let trouble: MusterError | undefined;
  for (let open = entries; open.length; ) {
    // Without a broker, one job is refused at once. Many wait, and end in doubt at our timeout.
    const count = trouble?.code === "no_broker" ? 1 : open.length;
    const again = await send(call, open.slice(0, count), temporary);
    open = [...again.map(([entry]) => entry), ...open.slice(count)];
    const away = again.filter(([entry, failure]) => isAway(failure) && !entry.mayExist);
    const movable = away.filter(([entry]) => temporary && !entry.grouped);
    for (const [entry] of movable) renewKey(entry);
    if (!patient && !movable.length && away.length === open.length) return undefined;
    trouble = again[0]?.[1].error;
    if (trouble && !(movable.length ? call.hasTime : await call.retry())) break;
  }
  return trouble;
}

function fail(entries: readonly Entry[], error: MusterError): void {
  for (const entry of entries)
    if (!entry.settled) entry.settle(new SubmitError(error, entry.mayExist, entry.key));
}

/** Whether a request has run out of time although other brokers take jobs. */
function othersAreUp(part: readonly Entry[], { code }: MusterError): boolean {
  const someStored = part.some(({ settled }) => settled === "stored");
  return code === "shard_away" || (code !== "no_broker" && someStored);
}

/**
 * Sends one request after the other, which keeps the jobs in order. Those of a shard that is away
 * get a second pass, so that they hold up no others.
 */
async function deliverAll(entries: Entry[], temporary: boolean, patient = false): Promise<void> {
  for (let open = entries, begin = 0, end = 0; begin < open.length; begin = end) {
    for (let size = 0; end < open.length && end - begin < LINES_MAX; end++) {
      size += (open[end] as Entry).line.length + 1;
      if (size > CHARACTERS_MAX && end > begin) break;
    }
    const part = open.slice(begin, end);
    const trouble = await deliver(part, temporary, patient).catch((error) =>
      error instanceof MusterError ? error : new MusterError("io", String(error)),
    );
    if (trouble && (patient || !othersAreUp(part, trouble))) return fail(entries, trouble);
    const held = part.some(({ grouped, settled }) => grouped && !settled);
    // Later jobs of groups must not overtake one that waits or is in doubt.
    if (held) open = open.filter(({ grouped }, i) => i < end || !grouped);
    if (trouble)
      fail(held ? [...part, ...entries.filter(({ grouped }) => grouped)] : part, trouble);
  }
  const waiting = entries.filter(({ settled }) => !settled);
  if (waiting.length) await deliverAll(waiting, temporary, true);
}

/** Collects the submits that are made together, or while a request is under way. */
class Outbox {
  readonly #temporary: boolean;
  #waiting: Entry[] = [];
  #underWay = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(temporary: boolean) {
    this.#temporary = temporary;
  }

  add(entry: Entry): void {
    if (this.#waiting.push(entry) > 1) return;
    // Edge runtimes end a request's work with its response, so there nobody waits for another.
    if (this.#underWay && state.transport) this.#timer = setTimeout(this.#flush, COLLECT_MAX_MS);
    else void Promise.resolve().then(this.#flush);
  }

  readonly #flush = async (): Promise<void> => {
    clearTimeout(this.#timer);
    const entries = this.#waiting;
    if (!entries.length) return;
    this.#waiting = [];
    this.#underWay++;
    await deliverAll(entries, this.#temporary);
    this.#underWay--;
    if (state.transport) void this.#flush();
  };
}

// A request's keys are all temporary, or none is.
const withGeneratedKeys = new Outbox(true);
const withOwnKeys = new Outbox(false);

export function keyOf({ options, many }: NewJobs, index: number): string | undefined {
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

/** Resolves when each job is stored or has failed. */
export function submitOverHttp(jobs: NewJobs): Promise<(Stored | SubmitError)[]> {
  const head = `{"kind":"${jobs.definition.kind}"${encodeOptions(jobs.options)}`;
  const tails = jobs.keys?.map(encodeOptions); // if one is refused, no job is sent
  const options = { ...jobs.options, ...jobs.keys?.[0] };
  const grouped = GROUPING.some((name) => String(options[name] ?? ""));
  return new Promise((resolve) => {
    const outcomes = new Array<Stored | SubmitError>(jobs.args.length);
    let open = outcomes.length;
    if (!open) resolve(outcomes);
    jobs.args.forEach((args, i) => {
      const own = keyOf(jobs, i);
      const key = own ?? generateKey();
      const quoted = own === undefined ? `"${key}"` : encode(own, "idempotencyKey");
      (own === undefined ? withGeneratedKeys : withOwnKeys).add({
        key,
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
      });
    });
  });
}

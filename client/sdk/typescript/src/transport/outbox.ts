// Sends submits: many in one request, and again with the same keys until they are confirmed.
import type { Stored } from "../backend.js";
import { MusterError } from "../errors.js";
import { state } from "../state.js";
import {
  type Entry,
  failUnsettled,
  generateKey,
  nextRequest,
  postLines,
  unsettled,
} from "./entry.js";
import { type Failure, isOutage, isShardAway } from "./failure.js";
import { Call } from "./http.js";
import { outageOf } from "./outage.js";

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
const COLLECT_MAX_MS = 20;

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

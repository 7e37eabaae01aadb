// Sends submits: many in one request, and again with the same keys until they are confirmed.
import { MusterError } from "../errors.js";
import { state, timeoutMs } from "../state.js";
import {
  type Answer,
  type Entry,
  FULL_REQUEST_BYTES,
  failUnsettled,
  generateKey,
  nextRequest,
  postLines,
  SMALL_REQUEST_BYTES,
  unsettled,
} from "./entry.js";
import { type Failure, isOutage, isShardAway } from "./failure.js";
import { Call } from "./http.js";
import { outageOf } from "./outage.js";

/** An entry to try again, and why its last try has failed. */
interface Retry {
  entry: Entry;
  failure: Failure;
}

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
function waitsForShard({ entry, failure }: Retry): boolean {
  return isShardAway(failure) && !entry.mayExist;
}

/** Gives plain jobs new keys, which may lead to a broker that is up. Returns true if it did. */
function renewKeys(retries: readonly Retry[]): boolean {
  const away = retries.filter(waitsForShard).map(({ entry }) => entry);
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

  const retries: Retry[] = [];
  for (const [i, entry] of entries.entries()) {
    const answer = answers[i] as Answer;
    if ("id" in answer) {
      // The original can only be our own earlier try.
      if (!entry.hasOwnKey && !entry.unique) answer.duplicate = false;
      entry.settle(answer);
      continue;
    }

    entry.mayExist ||= answer.inDoubt;
    entry.error = answer.error;
    const staysOpen = answer.temporary || (call.options.singleTry && answer.maySpool);
    if (staysOpen) retries.push({ entry, failure: answer });
    else failUnsettled([entry], answer.error);
  }
  return retries;
}

/** Gives each URL one turn, without pauses. Returns a failure if entries remain unsettled. */
export async function tryEachUrl(
  entries: Entry[],
  temporary: boolean,
  limitMs: number,
): Promise<Failure | undefined> {
  const call = new Call({ limitMs, singleTry: true });
  while (true) {
    const retries = await sendOnce(call, unsettled(entries), temporary);
    const [first] = retries;
    if (!first) return undefined;

    const hasNewKeys = renewKeys(retries);
    const mayRetry = hasNewKeys ? call.hasTime : call.failOver();
    if (!mayRetry) return first.failure;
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
    if (failure && failsFast()) {
      // This rejects only for an invalid setting, which the next submit reports.
      outage.recordFailedTry(failure.error).catch(() => {});
      return failure.error;
    }
  }

  let lastFailure: Failure | undefined;
  let open = unsettled(entries);
  while (open.length) {
    // Without a broker, probe with one job: it is refused at once, while a bulk request would wait
    // and end in doubt.
    const count = lastFailure?.error.code === "no_broker" ? 1 : open.length;
    const retries = await sendOnce(call, open.slice(0, count), temporary);
    const unsent = open.slice(count);
    open = retries.map(({ entry }) => entry).concat(unsent);

    const hasNewKeys = renewKeys(retries);
    const allWaitForShards = !hasNewKeys && !unsent.length && retries.every(waitsForShard);
    if (allWaitForShards && !waitForShards) return undefined;

    lastFailure = retries[0]?.failure;
    if (!lastFailure) continue;

    // New keys may lead to another broker, so they need no pause.
    const hasTime = hasNewKeys ? call.hasTime : await call.failOverAndPause();
    if (!hasTime) {
      if (!inOrder && isOutage(lastFailure)) outage.recordTimeout(call);
      break;
    }
    if (failsFast()) break;
  }
  return lastFailure?.error;
}

function toMusterError(error: unknown): MusterError {
  return error instanceof MusterError ? error : new MusterError("io", String(error));
}

/** Whether a request ran out of time because of one broker, while others accept jobs. */
function isSingleBrokerFailure(part: readonly Entry[], { code }: MusterError): boolean {
  if (code === "shard_away") return true;
  if (code === "no_broker") return false;
  return part.some(({ settled }) => settled === "stored");
}

/** Jobs of groups and batches must not overtake one that its caller may submit again. */
function refuseGroupsBehind(part: readonly Entry[], entries: Entry[], { inOrder }: Mode): void {
  const keepsOrder = ({ grouped }: Entry) => grouped || inOrder;
  const failed = part.filter((entry) => entry.settled === "failed" && keepsOrder(entry));
  const error = failed.find((entry) => entry.error?.code === "parked_full")?.error;
  if (error) failUnsettled(entries.filter(keepsOrder), error);
}

/** Sizes the next request to take a quarter of the timeout, at the speed of the last one. */
function nextBytesMax(sent: readonly Entry[], tookMs: number): number {
  const sentBytes = sent.reduce((sum, { bytes }) => sum + bytes, 0);
  const inTime = (sentBytes / tookMs) * (timeoutMs() / 4);
  return Math.max(SMALL_REQUEST_BYTES, Math.min(inTime, FULL_REQUEST_BYTES));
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
  let open = entries;
  let sentCount = 0;
  let bytesMax = SMALL_REQUEST_BYTES;
  while (sentCount < open.length) {
    const part = nextRequest(open, sentCount, bytesMax);
    sentCount += part.length;

    const began = performance.now();
    const error = await sendUntilSettled(part, mode, waitForShards).catch(toMusterError);
    if (error) {
      const othersMayGoOn = !waitForShards && !mode.inOrder && isSingleBrokerFailure(part, error);
      if (!othersMayGoOn) return failUnsettled(entries, error);
    }
    if (sentCount < open.length) {
      refuseGroupsBehind(part, entries, mode);
      bytesMax = nextBytesMax(part, performance.now() - began);
    }

    // Later jobs of groups must not overtake one that waits or is in doubt.
    const holdsUpGroups = part.some(({ grouped, settled }) => grouped && !settled);
    if (holdsUpGroups) open = open.filter(({ grouped }, i) => i < sentCount || !grouped);

    if (error) {
      const heldUp = holdsUpGroups ? entries.filter(({ grouped }) => grouped) : [];
      failUnsettled([...part, ...heldUp], error);
    }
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
    // another's. Only Node sets `state.transport`.
    if (this.#inFlight && state.transport) {
      this.#timer = setTimeout(this.#flush, COLLECT_MAX_MS);
    } else {
      void Promise.resolve().then(this.#flush);
    }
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

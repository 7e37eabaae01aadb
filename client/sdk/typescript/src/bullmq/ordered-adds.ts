// Sends the jobs of all queues in the order in which they were added, even across an outage.
import type { Submitted } from "../client.js";
import { type MusterError, SubmitError } from "../errors.js";
import { storeJobs } from "../job.js";
import { type CheckedOptions, isExpiryRefusal } from "../options.js";
import { toDuration } from "./format.js";
import { type PendingCall, probe } from "./offline-queue.js";
import { isOutageError } from "./requests.js";

export interface NewJob {
  kind: string;
  /** As JSON. */
  args: string;
  options: CheckedOptions;
  /** The delay counts from the call, and not from the time at which the job is stored. */
  delayMs: number;
}

interface Entry {
  job: NewJob;
  call: PendingCall;
  resolve(stored: Submitted): void;
  reject(error: unknown): void;
  /** The key of a try that may have stored the job. Later tries repeat it. */
  keyInDoubt?: string;
}

let waiting: Entry[] = [];
let isSending = false;

export function send(job: NewJob, call: PendingCall): Promise<Submitted> {
  if (!isSending) void Promise.resolve().then(sendWaiting);
  isSending = true;
  return new Promise((resolve, reject) => waiting.push({ job, call, resolve, reject }));
}

async function sendWaiting(): Promise<void> {
  while (waiting.length) {
    const batch = rejectOverdue(waiting);
    waiting = [];
    const errors = await Promise.all(batch.map(sendOnce));

    const unsent = batch.filter((_, index) => errors[index]);
    waiting = unsent.concat(waiting);

    const outage = errors.find(Boolean);
    if (outage) await waitForMuster(outage);
  }
  isSending = false;
}

function optionsOf({ job, call, keyInDoubt }: Entry): CheckedOptions {
  const options = { ...job.options };
  if (job.delayMs) {
    // Only whole seconds are subtracted, since jobs with equal options are stored faster.
    const elapsedMs = 1000 * Math.floor(call.ageMs / 1000);
    const leftMs = job.delayMs - elapsedMs;
    if (leftMs > 0) options.delay = toDuration(leftMs);
  }
  if (keyInDoubt) options.idempotencyKey = keyInDoubt;
  return options;
}

/** Settles the entry, or returns the error of an outage. Concurrent submits share a request. */
async function sendOnce(entry: Entry): Promise<MusterError | undefined> {
  const { kind, args } = entry.job;
  const definition = { kind, options: {}, schema: undefined, handler: undefined };
  const options = optionsOf(entry);
  const jobs = { definition, args: [args], options, keys: undefined, many: false, inOrder: true };

  try {
    const [stored] = await storeJobs(jobs);
    entry.call.recordAnswer();
    entry.resolve(stored as Submitted);
    return undefined;
  } catch (error) {
    if (error instanceof SubmitError && isExpiryRefusal(error) && !options.expiresIn) {
      entry.job.options.expiresIn = "none"; // the job runs when it is due, as on Redis
      return sendOnce(entry);
    }
    return handleFailure(entry, error);
  }
}

/** Rejects the entry, or returns the error of an outage, after which it can be sent again. */
function handleFailure(entry: Entry, error: unknown): MusterError | undefined {
  if (!(error instanceof SubmitError)) {
    entry.reject(error);
    return undefined;
  }

  if (error.mayExist) entry.keyInDoubt = error.idempotencyKey;
  if (!isOutageError(error.reason)) {
    reject(entry, error.reason);
    return undefined;
  }

  entry.call.recordFailure(error.reason);
  return error.reason;
}

async function waitForMuster(error: MusterError): Promise<void> {
  waiting = rejectOverdue(waiting);
  // Jobs that have not been sent yet fail only if muster as a whole is down.
  while (waiting.length) {
    const isBack = await probe();
    if (isBack) return;

    for (const { call } of waiting) call.recordFailure(error);
    waiting = rejectOverdue(waiting);
  }
}

/** Returns the entries that may still be sent. */
function rejectOverdue(entries: Entry[]): Entry[] {
  const remaining: Entry[] = [];
  for (const entry of entries) {
    const error = entry.call.finalError;
    if (error) reject(entry, error);
    else remaining.push(entry);
  }
  return remaining;
}

function reject(entry: Entry, reason: MusterError): void {
  const key = entry.keyInDoubt ?? entry.job.options.idempotencyKey ?? "";
  const mayExist = Boolean(entry.keyInDoubt);
  entry.reject(new SubmitError(reason, mayExist, `${key}`));
}

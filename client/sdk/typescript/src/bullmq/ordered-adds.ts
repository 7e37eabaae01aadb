// Sends the jobs of all queues in the order in which they were added, even across an outage.
import type { Submitted } from "../client.js";
import { type MusterError, SubmitError } from "../errors.js";
import { storeJobs } from "../job.js";
import type { CheckedOptions } from "../options.js";
import { toDuration } from "./format.js";
import { type PendingCall, probe } from "./offline-queue.js";
import { isOutageError } from "./requests.js";

export interface NewJob {
  kind: string;
  /** As JSON. */
  args: string;
  options: CheckedOptions;
  /** It counts from the call, and not from the time at which the job is stored. */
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
    waiting = batch.filter((_, i) => errors[i]).concat(waiting);
    const outage = errors.find(Boolean);
    if (outage) await waitForMuster(outage);
  }
  isSending = false;
}

function optionsOf({ job, call, keyInDoubt }: Entry): CheckedOptions {
  const options = { ...job.options };
  // Only whole seconds are subtracted, since jobs with equal options are stored faster.
  const delayMs = job.delayMs && job.delayMs - 1000 * Math.floor(call.ageMs / 1000);
  if (delayMs > 0) options.delay = toDuration(delayMs);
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
  } catch (error) {
    if (!(error instanceof SubmitError)) return void entry.reject(error);
    if (error.mayExist) entry.keyInDoubt = error.idempotencyKey;
    if (!isOutageError(error.reason)) return void reject(entry, error.reason);
    entry.call.recordFailure(error.reason);
    return error.reason;
  }
  return undefined;
}

async function waitForMuster(error: MusterError): Promise<void> {
  waiting = rejectOverdue(waiting);
  // Jobs that have not been sent yet fail only if muster as a whole is down.
  while (waiting.length && !(await probe())) {
    for (const { call } of waiting) call.recordFailure(error);
    waiting = rejectOverdue(waiting);
  }
}

/** Returns the entries that may still be sent. */
function rejectOverdue(entries: Entry[]): Entry[] {
  return entries.filter((entry) => {
    const error = entry.call.finalError;
    if (error) reject(entry, error);
    return !error;
  });
}

function reject(entry: Entry, reason: MusterError): void {
  const key = entry.keyInDoubt ?? entry.job.options.idempotencyKey ?? "";
  entry.reject(new SubmitError(reason, Boolean(entry.keyInDoubt), `${key}`));
}

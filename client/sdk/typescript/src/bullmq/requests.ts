// Requests to muster web. They fail quickly in an outage, and offline-queue.ts does the waiting.
import { request } from "../transport/backend.js";
import { MusterError } from "../errors.js";
import { isWorthWaiting } from "../transport/failure.js";
import type { Request } from "../transport/http.js";

export type Query = Record<string, string>;

const READS_MAX = 16;

let reads = 0;
const waitingReads: { resolve(): void; reject(error: Error): void }[] = [];

export function isOutageError(error: unknown): error is MusterError {
  return error instanceof MusterError && isWorthWaiting(error);
}

export function withQuery(path: string, query: Query): string {
  const search = new URLSearchParams(query).toString();
  return search ? `${path}?${search}` : path;
}

function ask<Reply>(method: Request["method"], path: string, body?: string): Promise<Reply> {
  return request((reply: Reply) => reply, method, path, { body, brief: true });
}

function waitForReadSlot(): Promise<void> {
  return new Promise((resolve, reject) => waitingReads.push({ resolve, reject }));
}

function releaseReadSlot(): void {
  const next = waitingReads.shift();
  if (next) next.resolve();
  else reads--;
}

function rejectWaitingReads(error: Error): void {
  for (const { reject } of waitingReads.splice(0)) reject(error);
}

/** Makes a GET request. Only a few run at once, since BullMQ may ask for thousands of jobs. */
export async function read<Reply>(path: string, query: Query = {}): Promise<Reply> {
  if (reads < READS_MAX) reads++;
  else await waitForReadSlot();

  try {
    return await ask<Reply>("GET", `/v1/${withQuery(path, query)}`);
  } catch (error) {
    if (isOutageError(error)) rejectWaitingReads(error);
    throw error;
  } finally {
    releaseReadSlot();
  }
}

/** Makes a request that changes something. The body is JSON. */
export function write(method: Request["method"], path: string, body?: string): Promise<object> {
  return ask(method, `/v1/${path}`, body);
}

/** Any answer but an outage counts, since a proxy may not forward this route. */
export function isReady(): Promise<boolean> {
  return ask("GET", "/readyz").then(Boolean, (error) => !isOutageError(error));
}

/** Lets concurrent calls share a read. They share the next one, and never one that is under way,
 * so that a caller sees its own writes. */
export function shared<T>(load: () => Promise<T>): () => Promise<T> {
  let previous: Promise<unknown> = Promise.resolve();
  let next: Promise<T> | undefined;
  return () => {
    if (next) return next;

    next = previous.then(() => {
      next = undefined;
      return load();
    });
    previous = Promise.allSettled([next]).then(() => {});
    return next;
  };
}

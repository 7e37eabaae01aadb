// Checks the size of args for submits with `sql` and into the spool, which the broker sees later.
import type { NewJobs } from "../backend.js";
import { MusterError } from "../errors.js";
import { decode } from "../json.js";
import { Call } from "./http.js";
import { utf8Length } from "../utf8.js";

const LIMIT_MIN_BYTES = 1024;
const ANSWER_MS = 1000;
const CACHE_MS = 10_000;

let cached: { limit: Promise<number>; at: number } | undefined;

/** Returns the broker's max-payload, or Infinity if no muster web answers: SQL needs none. */
export async function fetchMaxPayload({ background = false } = {}): Promise<number> {
  try {
    const call = new Call({ limitMs: ANSWER_MS, background });
    const reply = await call.send("GET", "/v1/info");
    if (typeof reply !== "string") return Infinity;
    return JSON.parse(reply).max_payload || Infinity;
  } catch {
    return Infinity;
  }
}

/** The bytes of a msgpack header with this number. It fits the first byte if below `fixed`. */
function headerSize(number: number, fixed: number, widths = [1, 2, 4]): number {
  if (number < fixed) return 1;
  const width = widths.find((bytes) => number < 256 ** bytes) ?? 8;
  return 1 + width;
}

function numberSize(value: number): number {
  if (!Number.isInteger(value)) return 9;
  // A sign takes one bit, so -128 needs as many bytes as 255.
  if (value < 0) return headerSize(-2 * value - 1, 64);
  return headerSize(value, 128);
}

/** The bytes of parsed JSON as msgpack, which is what max-payload counts. */
function packedSize(value: unknown): number {
  if (typeof value === "string") {
    const bytes = utf8Length(value);
    return headerSize(bytes, 32) + bytes;
  }
  if (typeof value === "number" || typeof value === "bigint") return numberSize(Number(value));
  if (typeof value !== "object" || !value) return 1;

  const isArray = Array.isArray(value);
  const parts: unknown[] = isArray ? value : Object.entries(value).flat();
  const count = isArray ? parts.length : parts.length / 2;
  let size = headerSize(count, 16, [2, 4]);
  for (const part of parts) size += packedSize(part);
  return size;
}

function exceeds(json: string, limit: number): boolean {
  // A character of JSON takes at most three bytes, so most args need not be decoded.
  const mayExceed = 3 * json.length > limit;
  return mayExceed && packedSize(decode(json)) > limit;
}

export function checkPayloadSize(kind: string, json: string, limit: number): void {
  if (!exceeds(json, limit)) return;
  const problem = `${kind}: args exceed the broker's max-payload limit of ${limit} bytes`;
  throw new MusterError(
    "too_big",
    `${problem}; store the data elsewhere and pass a reference to it`,
  );
}

function cachedMaxPayload(): Promise<number> {
  if (!cached || Date.now() - cached.at > CACHE_MS) {
    cached = { limit: fetchMaxPayload(), at: Date.now() };
  }
  return cached.limit;
}

export async function checkPayloadSizes({ definition, args }: NewJobs): Promise<void> {
  for (const json of args) {
    if (!exceeds(json, LIMIT_MIN_BYTES)) continue;
    const limit = await cachedMaxPayload();
    checkPayloadSize(definition.kind, json, limit);
  }
}

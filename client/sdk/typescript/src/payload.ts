// Checks the size of args for submits with `sql` and into the spool, which the broker sees later.
import { MusterError } from "./errors.js";
import { Call } from "./http.js";
import { decode } from "./json.js";
import type { NewJobs } from "./submit.js";

const LIMIT_MIN_BYTES = 1024;
const ANSWER_MS = 1000;
const CACHE_MS = 10_000;

let cached: { limit: Promise<number>; at: number } | undefined;

/** Returns the broker's max-payload, or Infinity if no muster web answers: SQL needs none. */
export async function fetchMaxPayload({ background = false } = {}): Promise<number> {
  try {
    const reply = await new Call({ limitMs: ANSWER_MS, background }).send("GET", "/v1/info");
    return (typeof reply === "string" && JSON.parse(reply).max_payload) || Infinity;
  } catch {
    return Infinity;
  }
}

/** A lower bound for the value's size in msgpack, so that no job that fits is refused. */
function minPackedSize(value: unknown): number {
  if (typeof value === "string") return 1 + new TextEncoder().encode(value).length;
  if (typeof value === "number") return Number.isInteger(value) && Math.abs(value) < 65_536 ? 1 : 5;
  if (typeof value !== "object" || !value) return 1;
  const parts: unknown[] = Array.isArray(value) ? value : Object.entries(value).flat();
  return parts.reduce<number>((sum, part) => sum + minPackedSize(part), 1);
}

function exceeds(json: string, limit: number): boolean {
  return 3 * json.length > limit && minPackedSize(decode(json)) > limit;
}

export function checkPayloadSize(kind: string, json: string, limit: number): void {
  if (!exceeds(json, limit)) return;
  const problem = `${kind}: args exceed the broker's max-payload of ${limit} bytes`;
  throw new MusterError("too_big", `${problem}; store the data elsewhere, and pass on its name`);
}

export async function checkPayloadSizes({ definition, args }: NewJobs): Promise<void> {
  for (const json of args) {
    if (!exceeds(json, LIMIT_MIN_BYTES)) continue;
    if (!cached || Date.now() - cached.at > CACHE_MS)
      cached = { limit: fetchMaxPayload(), at: Date.now() };
    checkPayloadSize(definition.kind, json, await cached.limit);
  }
}

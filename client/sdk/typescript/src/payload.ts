// The broker's limit for args, for submits with `sql`: the broker sees them only after the commit.
import { MusterError } from "./errors.js";
import { Call } from "./http.js";
import { decode } from "./json.js";
import type { NewJobs } from "./submit.js";

const LIMIT_MIN_BYTES = 1024;
const ANSWER_MS = 1000;
const REMEMBER_MS = 10_000;

let known: { limit: Promise<number>; at: number } | undefined;

/** Infinity if muster web does not tell it: the application may not even have one. */
async function fetchLimit(): Promise<number> {
  try {
    const reply = await new Call({ ms: 0, limitMs: ANSWER_MS }).send("GET", "/v1/info");
    return (typeof reply === "string" && JSON.parse(reply).max_payload) || Infinity;
  } catch {
    return Infinity;
  }
}

/** The broker counts bytes of msgpack. This is a lower bound, so no job that fits is refused. */
function minBytes(value: unknown): number {
  if (typeof value === "string") return 1 + new TextEncoder().encode(value).length;
  if (typeof value === "number") return Number.isInteger(value) && Math.abs(value) < 65_536 ? 1 : 5;
  if (typeof value !== "object" || !value) return 1;
  const parts: unknown[] = Array.isArray(value) ? value : Object.entries(value).flat();
  return parts.reduce<number>((sum, part) => sum + minBytes(part), 1);
}

export async function checkPayloads({ definition, args }: NewJobs): Promise<void> {
  for (const json of args) {
    const bytes = 3 * json.length > LIMIT_MIN_BYTES ? minBytes(decode(json)) : 0;
    if (bytes <= LIMIT_MIN_BYTES) continue;
    if (!known || Date.now() - known.at > REMEMBER_MS)
      known = { limit: fetchLimit(), at: Date.now() };
    const limit = await known.limit;
    if (bytes <= limit) continue;
    const problem = `${definition.kind}: args exceed the broker's max-payload of ${limit} bytes`;
    throw new MusterError("too_big", `${problem}; store the data elsewhere, and pass on its name`);
  }
}

// A line of a spool file, as it is delivered.
import { isUtf8 } from "node:buffer";
import { parseDuration } from "../duration.js";
import { decodeWithReaderOrFalse } from "../json.js";

export interface Line {
  /** The bytes in the file, as Latin-1, so that even damaged ones stay as they are. */
  raw: string;
  /** The JSON to send. */
  json: string;
  /** A line is sent only after the earlier ones that provide a tag that it needs. */
  provides: string[];
  needs: string[];
  stored?: boolean;
  refusal?: string;
}

type Fields = Record<string, unknown>;

const FILE_MAX_LINES = 100_000;
const BLANK = /^(\xef\xbb\xbf)?\s*$/;
const TOKEN = /"(delay|expires_in)"\s*:\s*"(\w+)"|"[^"\\]*(?:\\.[^"\\]*)*"|[{}]/g;

/** Edits the text, because parsing and encoding would change numbers and the order of keys. */
function shortenDurations(json: string, ageMs: number): string {
  let depth = 0;
  return json.replace(TOKEN, (token, name?: string, duration?: string) => {
    if (token === "{") depth++;
    if (token === "}") depth--;
    const ms = name && depth === 1 && duration !== "none" && parseDuration(duration, name);
    if (!ms) return token;
    if (name === "expires_in" && ms <= ageMs) throw new Error("the job has expired in the spool");
    return `"${name}":"${Math.max(1, ms - ageMs)}ms"`; // 0 would bring back the default delay
  });
}

function tagsOf(job: Fields): Pick<Line, "provides" | "needs"> {
  const tags = (type: string, keys: unknown) => [keys ?? []].flat().map((key) => `${type}:${key}`);
  const group = job.ordered ? tags("group", job.group_key ?? job.unique_key) : [];
  const unique = tags("unique", job.unique_key);
  return {
    provides: [...group, ...unique, ...tags("batch", job.batch)],
    needs: [...group, ...(job.debounce ? unique : []), ...tags("batch", job.after)],
  };
}

export function parseLine(raw: string, ageMs: number): Line {
  const bytes = Buffer.from(raw, "latin1");
  const text = bytes.toString().trim(); // also of a BOM
  const job = decodeWithReaderOrFalse<Fields>((fields) => fields, text) || {};
  try {
    if (!isUtf8(bytes) || !job.kind || !job.idempotency_key)
      throw new Error("the line is not a JSON object with kind and idempotency_key");
    const json = job.delay || job.expires_in ? shortenDurations(text, ageMs) : text;
    return { raw, json, ...tagsOf(job) };
  } catch (error) {
    return { raw, json: "", provides: [], needs: [], refusal: (error as Error).message };
  }
}

/** Returns the lines that are not blank, or undefined if there are too many. */
export function splitLines(data: Buffer): string[] | undefined {
  const lines = data.toString("latin1").split("\n", FILE_MAX_LINES + 1);
  return lines.length > FILE_MAX_LINES ? undefined : lines.filter((raw) => !BLANK.test(raw));
}

export function joinLines(lines: readonly Line[]): Buffer {
  return Buffer.from(lines.map(({ raw }) => `${raw}\n`).join(""), "latin1");
}

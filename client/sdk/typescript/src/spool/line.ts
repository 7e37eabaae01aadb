// A line of a spool file, as it is delivered.
import { isUtf8 } from "node:buffer";
import { parseDuration } from "../duration.js";
import { decodeWithReaderOrFalse } from "../json.js";

export interface Line {
  /** The bytes in the file, as Latin-1, so that even damaged ones stay as they are. */
  raw: string;
  /** The JSON to send. */
  json: string;
  /** A line that follows others is sent only after the earlier ones that share a tag. */
  follows: boolean;
  tags: string[];
  stored?: boolean;
  refusal?: string;
}

type Fields = Record<string, unknown>;

const DURATION = /"(delay|expires_in)"\s*:\s*"(\d\w*)"/g;

/** Edits the text, because parsing and encoding would change numbers and the order of keys. */
function shortenDurations(json: string, ageMs: number): string {
  const [options = ""] = json.split('"args":', 1);
  const shortened = options.replace(DURATION, (token, name: string, duration: string) => {
    const ms = parseDuration(duration, name);
    if (!ms) return token;
    if (name === "expires_in" && ms <= ageMs) throw new Error("expired: it waited too long");
    return `"${name}":"${Math.max(1, ms - ageMs)}ms"`; // 0 would bring back the default delay
  });
  return shortened + json.slice(options.length);
}

function tagsOf({ group_key, unique_key, batch, after }: Fields): string[] {
  const tags = (type: string, ...names: unknown[]) =>
    names.flatMap((name) => name ?? []).map((name) => `${type}:${name}`);
  return [...tags("key", group_key, unique_key), ...tags("batch", batch, after)];
}

export function followsOthers({ ordered, debounce, after }: Fields): boolean {
  return Boolean(ordered || debounce || String(after ?? ""));
}

export function parseLine(raw: string, ageMs: number): Line {
  const bytes = Buffer.from(raw, "latin1");
  const text = bytes.toString().trim(); // trim() also removes a BOM
  const job = decodeWithReaderOrFalse<Fields>((fields) => fields, text) || {};
  try {
    if (!isUtf8(bytes) || !job.kind || !job.idempotency_key)
      throw new Error("invalid: the line is not a JSON object with kind and idempotency_key");
    const json = shortenDurations(text, ageMs);
    return { raw, json, follows: followsOthers(job), tags: tagsOf(job) };
  } catch (error) {
    return { raw, json: "", follows: false, tags: [], refusal: (error as Error).message };
  }
}

export function joinLines(lines: readonly Line[]): Buffer {
  return Buffer.from(lines.map(({ raw }) => `${raw}\n`).join(""), "latin1");
}

// A line of a spool file, as it is delivered.
import { isUtf8 } from "node:buffer";
import { parseDuration } from "../../duration.js";
import { decodeWithReaderOrFalse } from "../../json.js";
import { ageMsOf } from "./folder.js";

export interface Line {
  /** The bytes in the file, as Latin-1, so that even damaged ones stay as they are. */
  raw: string;
  /** The JSON to send now. */
  readonly json: string;
  /** The line is sent only after the earlier ones that have one of these tags. */
  awaitedTags: string[];
  tags: string[];
  stored?: boolean;
  refusal?: string;
}

type Fields = Record<string, unknown>;

const END_OF_OPTIONS = /(?:,\s*)?"args":|}$/;
const DROPPED_ON_EXPIRY = [
  "at",
  "ordered",
  "skip_parked",
  "unique_key",
  "unique_until",
  "debounce",
  "debounce_max",
];

/**
 * Makes a job expire before it is due, and keeps it from merging with a live one. Its group still
 * routes it to the broker that knows its idempotency key.
 */
function asExpired(options: Fields): Fields {
  const kept = Object.entries(options).filter(([name]) => !DROPPED_ON_EXPIRY.includes(name));
  const group_key = options.group_key ?? options.unique_key;
  return { ...Object.fromEntries(kept), group_key, expires_in: "1ms", delay: "1m" };
}

/** The durations that count from the submit. */
function durationsMs(options: Fields): { name: string; ms: number }[] {
  const durations = [];
  for (const name of ["delay", "expires_in"]) {
    const text = options[name];
    if (typeof text !== "string" || !/^\d/.test(text)) continue;
    const ms = parseDuration(text, name);
    if (ms) durations.push({ name, ms });
  }
  return durations;
}

function aged(options: Fields, ageMs: number): Fields {
  const result = { ...options };
  for (const { name, ms } of durationsMs(options)) {
    if (name === "expires_in" && ms <= ageMs) return asExpired(options);
    result[name] = `${Math.max(1, ms - ageMs)}ms`; // 0 would bring back the default delay
  }
  return result;
}

/** Returns the options before the args, and a function that makes the line with other options. */
function splitAtArgs(text: string): [Fields, (options: Fields) => string] {
  const end = text.search(END_OF_OPTIONS);
  const join = (options: Fields) => JSON.stringify(options).slice(0, -1) + text.slice(end);
  return [JSON.parse(`${text.slice(0, end)}}`) as Fields, join];
}

export function expiredJson(json: string): string {
  try {
    const [options, join] = splitAtArgs(json);
    return join(asExpired(options));
  } catch {
    return json; // an edited line whose options cannot be found
  }
}

/**
 * Returns a function that encodes the line for its current age, if the options before the args age.
 * The args keep their text, because encoding them would change numbers and the order of keys.
 */
function agingEncoder(text: string, job: Fields, fileName: string): (() => string) | undefined {
  const [options, join] = splitAtArgs(text);

  const expires = durationsMs(job).some(({ name }) => name === "expires_in");
  if (expires && !options.expires_in)
    throw new Error("invalid: expires_in must come before args; make args the last key");
  if (!durationsMs(options).length) return undefined;

  return () => join(aged(options, ageMsOf(fileName)));
}

function tagsOf(prefix: string, ...names: unknown[]): string[] {
  return names.flatMap((name) => name ?? []).map((name) => `${prefix} ${name}`);
}

export function followsOthers({ ordered, debounce, after }: Fields): boolean {
  if (ordered || debounce) return true;
  return String(after ?? "") !== "";
}

export function parseLine(raw: string, fileName: string): Line {
  const bytes = Buffer.from(raw, "latin1");
  const text = bytes.toString().trim(); // trim() also removes a BOM
  const job = decodeWithReaderOrFalse<Fields>((fields) => fields, text) || {};
  try {
    if (!isUtf8(bytes) || !job.kind || !job.idempotency_key)
      throw new Error(
        "invalid: the line is not a JSON object with 'kind' and 'idempotency_key' fields",
      );

    const hasDurations = durationsMs(job).length > 0;
    const encode = hasDurations ? agingEncoder(text, job, fileName) : undefined;
    encode?.(); // fails here, for this line alone, if `json` would

    const queue = job.queue ?? "default";
    const keyTags = tagsOf(`key ${queue}`, job.group_key, job.unique_key);
    const awaited = [...keyTags, ...tagsOf("batch", job.after)];
    const currentOptions = encode ? aged(job, ageMsOf(fileName)) : job;
    const follows = followsOthers(currentOptions);
    return {
      raw,
      get json() {
        return encode?.() ?? text;
      },
      awaitedTags: follows ? awaited : [],
      tags: [...awaited, ...tagsOf("batch", job.batch)],
    };
  } catch (error) {
    return { raw, json: "", awaitedTags: [], tags: [], refusal: (error as Error).message };
  }
}

export function joinLines(lines: readonly Line[]): Buffer {
  const text = lines.map(({ raw }) => `${raw}\n`).join("");
  return Buffer.from(text, "latin1");
}

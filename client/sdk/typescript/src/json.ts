// JSON that changes no value: what it cannot carry is refused, and big integers keep their digits.
import { invalidError } from "./errors.js";
import { utf8Length } from "./utf8.js";

export type Path = readonly PropertyKey[];

/** A value that arrives as something else, such as a Date as a string. A schema can restore it. */
export interface Converted {
  path: Path;
  complaint: string;
  arrivesAs: string | number;
}

export interface EncodeOptions {
  /** Collects the values that JSON converts. Without this array, they are refused. */
  converted?: Converted[] | undefined;
  /** For steps: instances, and undefined in arrays, are converted as by JSON.stringify(). */
  lenient?: boolean;
  /** For PostgreSQL, which turns whole floats into integers and has no NUL. */
  jsonb?: boolean;
  /** Longer JSON is refused, before it can fill the memory. */
  maxBytes?: number;
}

/**
 * The options for what a job sends to the worker, which would end the process for a much longer
 * line.
 */
export const FOR_LINE: EncodeOptions = { maxBytes: 15 << 20 };

const DEPTH_MAX = 31; // muster allows 32, and the line around the value is one of them
const INTEGER_MIN = -(2n ** 63n);
const INTEGER_MAX = 2n ** 64n - 1n;
const QUICK_MAX = 1 << 20; // values and characters
const HALF_SURROGATE = /\p{Surrogate}/u;

/** "args", ["users", 0, "first name"] → args.users[0]["first name"] */
export function formatValuePath(root: string, path: Path): string {
  return path.reduce<string>((text, key) => {
    if (typeof key !== "string") return `${text}[${String(key)}]`;
    return /^[A-Za-z_$][\w$]*$/.test(key) ? `${text}.${key}` : `${text}[${JSON.stringify(key)}]`;
  }, root);
}

export function isPlainObject(value: unknown): boolean {
  if (typeof value !== "object" || !value) return false;
  // There is no comparison with Object.prototype, since test runners and edge runtimes have
  // several.
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

/**
 * Subtracts the rough size of the value from `room`. The result is negative if the value does not
 * fit, or if JSON.stringify() might write it differently from the Encoder.
 */
function roomLeftIfPlain(value: unknown, room: number, depth: number): number {
  if (typeof value === "string") return room - 1 - value.length;
  if (typeof value === "number")
    return Math.abs(value) <= Number.MAX_SAFE_INTEGER && !Object.is(value, -0) ? room - 1 : -1;
  if (typeof value === "boolean" || value === null) return room - 1;
  if (typeof value !== "object" || depth === DEPTH_MAX || "toJSON" in value) return -1;
  let left = room - 1;
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length && left >= 0; i++)
      left = roomLeftIfPlain(value[i], left, depth + 1);
    return left;
  }
  if (Object.getPrototypeOf(value) !== Object.prototype) return -1;
  for (const key in value) {
    const inner = (value as Record<string, unknown>)[key];
    if (inner !== undefined) left = roomLeftIfPlain(inner, left - key.length, depth + 1);
    if (left < 0) break;
  }
  return left;
}

/**
 * Encodes a plain value quickly, with JSON.stringify(). Returns undefined if the value needs the
 * Encoder.
 */
export function encodeIfPlain(value: unknown, maxBytes = Infinity): string | undefined {
  if (roomLeftIfPlain(value, QUICK_MAX, 0) < 0) return undefined;
  const text = JSON.stringify(value);
  // A \u escape may be a NUL or half of a surrogate pair, which the Encoder must check.
  return 3 * text.length > maxBytes || text.includes("\\u") ? undefined : text;
}

/** The slow encoder, which checks each value and knows its path for the error message. */
export class Encoder {
  readonly #path: PropertyKey[] = [];
  readonly #root: string;
  readonly #options: EncodeOptions;
  readonly #maxBytes: number;

  constructor(root: string, options: EncodeOptions) {
    this.#root = root;
    this.#options = options;
    this.#maxBytes = options.maxBytes ?? Infinity;
  }

  encodeDocument(value: unknown): string {
    const text = this.encodeValue(value);
    if (3 * text.length > this.#maxBytes) this.#checkSize(utf8Length(text));
    return text;
  }

  #checkSize(bytes: number): void {
    if (bytes <= this.#maxBytes) return;
    const advice = "store the data elsewhere and pass a reference to it";
    throw invalidError(`${this.#root} is too large; ${advice}`);
  }

  encodeValue(value: unknown): string {
    if (typeof value === "string") return this.#encodeString(value);
    if (typeof value === "number") return this.#encodeNumber(value);
    if (typeof value === "bigint") return this.#encodeBigint(value);
    if (typeof value === "boolean" || value === null) return String(value);
    if (value === undefined && this.#options.lenient) return "null";
    if (value === undefined) return this.#throwInvalid("is undefined; use null instead");
    if (typeof value !== "object")
      return this.#throwInvalid(`is a ${typeof value}, which is not JSON serializable`);
    if (this.#path.length === DEPTH_MAX)
      return this.#throwInvalid(
        `contains a circular reference or is nested more than ${DEPTH_MAX} levels deep`,
      );
    if (Array.isArray(value)) return this.#encodeArray(value);
    return isPlainObject(value) ? this.#encodeObject(value) : this.#encodeInstance(value);
  }

  #encodeString(text: string): string {
    if (HALF_SURROGATE.test(text))
      this.#throwInvalid(
        "contains a lone surrogate, which cannot be encoded as UTF-8; was the string truncated?",
      );
    if (this.#options.jsonb && text.includes("\0"))
      this.#throwInvalid("contains a NUL character, which PostgreSQL cannot store in jsonb");
    return JSON.stringify(text);
  }

  #encodeNumber(value: number): string {
    if (!Number.isFinite(value)) this.#throwInvalid(`is ${value}, which is not JSON serializable`);
    if (Object.is(value, -0)) return "-0.0";
    if (Math.abs(value) <= Number.MAX_SAFE_INTEGER) return String(value);
    if (this.#options.jsonb && Math.abs(value) <= INTEGER_MAX)
      this.#throwInvalid(
        "exceeds 2^53 in magnitude and would be converted to an integer by jsonb; use a BigInt",
      );
    return value.toExponential(); // its plain digits would be read as an exact integer
  }

  #encodeBigint(value: bigint): string {
    if (value < INTEGER_MIN || value > INTEGER_MAX)
      this.#throwInvalid("does not fit in 64 bits; use a string");
    if (Number.isSafeInteger(Number(value)))
      this.#recordOrRefuseConversion("a BigInt below 2^53", Number(value));
    return String(value);
  }

  #encodeArray(items: readonly unknown[]): string {
    let text = "";
    for (let i = 0; i < items.length; i++) {
      this.#path.push(i);
      text += `${i ? "," : ""}${this.encodeValue(items[i])}`;
      this.#checkSize(text.length);
      this.#path.pop();
    }
    return `[${text}]`;
  }

  #encodeObject(object: object): string {
    let text = "";
    for (const key of Object.keys(object)) {
      const value = (object as Record<string, unknown>)[key];
      if (value === undefined) continue; // reading the missing property gives undefined again
      this.#path.push(key);
      if (key.includes("\0")) this.#throwInvalid("has a NUL character in its key");
      text += `${text ? "," : ""}${this.#encodeString(key)}:${this.encodeValue(value)}`;
      this.#checkSize(text.length);
      this.#path.pop();
    }
    return `{${text}}`;
  }

  #encodeInstance(value: { toJSON?: unknown; constructor?: { name: string } }): string {
    const what = `an instance of ${value.constructor?.name || "a class"}`;
    const text: unknown = typeof value.toJSON === "function" ? value.toJSON() : undefined;
    if (text === null) return this.#throwInvalid(`is ${what} with an invalid value`);
    if (this.#options.lenient) {
      if (text !== undefined && text !== value) return this.encodeValue(text);
      // A Map or a Response has its content elsewhere than in fields, and would lose it.
      const isOrdinary = Object.prototype.toString.call(value) === "[object Object]";
      if (isOrdinary && Object.keys(value).length) return this.#encodeObject(value);
    }
    if (typeof text !== "string")
      return this.#throwInvalid(
        `is ${what}, which is not JSON serializable; use plain objects and arrays`,
      );
    this.#recordOrRefuseConversion(what, text);
    return this.#encodeString(text);
  }

  #recordOrRefuseConversion(what: string, arrivesAs: string | number): void {
    const { converted } = this.#options;
    const complaint = `is ${what} but would be deserialized as a ${typeof arrivesAs}; convert it`;
    if (!converted) this.#throwInvalid(complaint);
    converted.push({ path: [...this.#path], complaint, arrivesAs });
  }

  #throwInvalid(why: string): never {
    throw invalidError(`${formatValuePath(this.#root, this.#path)} ${why}`);
  }
}

/** Returns JSON on one line, or throws an error that names the bad value, starting at `root`. */
export function encode(value: unknown, root: string, options: EncodeOptions = {}): string {
  return encodeIfPlain(value, options.maxBytes) ?? new Encoder(root, options).encodeDocument(value);
}

const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;
/** V8 skips ahead in its search for this form, but tries every position for \d{16}. */
const SIXTEEN_DIGITS = new RegExp("\\d".repeat(16));
/** 2^53 has 16 digits, and the first is a 9. */
const MAYBE_UNSAFE_INTEGER = /(?:^|[\s:,[-])(?:9\d{15}|\d{17})/;

export const hasSixteenDigits = (text: string): boolean => SIXTEEN_DIGITS.test(text);

/** As JSON.parse, but integers beyond 2^53 become BigInts instead of being rounded. */
export function decode(text: string): unknown {
  if (!hasSixteenDigits(text) || !MAYBE_UNSAFE_INTEGER.test(text)) return JSON.parse(text);
  // Node 20 does not show a reviver the source text, so the digits pass as marked strings.
  const mark = `${Math.random()}n`;
  const marked = text.replace(STRING_OR_NUMBER, (token) =>
    /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token)) ? `"${mark}${token}"` : token,
  );
  return JSON.parse(marked, (_key, value: unknown) =>
    typeof value === "string" && value.startsWith(mark) ? BigInt(value.slice(mark.length)) : value,
  );
}

/** Converts a decoded answer. It throws or returns false if the answer has the wrong shape. */
export type Reader<Value> = (json: Value) => Value | false;

export function decodeWithReaderOrFalse<Value>(
  read: Reader<Value>,
  text: string,
  decodeText = decode,
): Value | false {
  try {
    return read(decodeText(text) as Value);
  } catch {
    return false;
  }
}

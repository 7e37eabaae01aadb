// Reads JSON as text. BullMQ writes and parses a job's data itself, and doing either once more
// would take a large part of a short job's time.
import { decode } from "../json.js";

/** The extent of an array or object in a text. */
interface Extent {
  /** The index after its closing bracket. */
  end: number;
  /** How many levels it has, including its own. */
  depth: number;
}

// Comparing codes is faster than comparing characters.
const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const OPEN_BRACKET = 0x5b;
const CLOSE_BRACKET = 0x5d;
const OPEN_BRACE = 0x7b;
const CLOSE_BRACE = 0x7d;

const ARGS_KEY = ',"args":';

const isOpening = (code: number) => code === OPEN_BRACKET || code === OPEN_BRACE;
const isClosing = (code: number) => code === CLOSE_BRACKET || code === CLOSE_BRACE;

function isEscaped(json: string, index: number): boolean {
  let backslashes = 0;
  while (json.charCodeAt(index - backslashes - 1) === BACKSLASH) backslashes++;
  return backslashes % 2 === 1;
}

function findClosingQuote(json: string, opening: number): number {
  let index = json.indexOf('"', opening + 1);
  while (isEscaped(json, index)) index = json.indexOf('"', index + 1);
  return index < 0 ? json.length : index;
}

/** Measures the array or object that starts at `begin`. A text without one has a depth of 0. */
export function measure(json: string, begin = 0): Extent {
  let level = 0;
  let depth = 0;
  for (let i = begin; i < json.length; i++) {
    const code = json.charCodeAt(i);
    if (code === QUOTE) {
      i = findClosingQuote(json, i);
    } else if (isOpening(code)) {
      level++;
      depth = Math.max(depth, level);
    } else if (isClosing(code)) {
      level--;
      if (level === 0) return { end: i + 1, depth };
    }
  }
  return { end: json.length, depth };
}

/**
 * Decodes a line of the channel. If its `args` are an array or object, they stay text, in
 * `argsJson`. A key with no nested object before it must be at the top level, and muster-worker
 * writes `args` in such a place. A line in any other order is decoded whole.
 */
export function decodeExceptArgs(line: string): unknown {
  const key = line.indexOf(ARGS_KEY);
  const begin = key + ARGS_KEY.length;
  const isTopLevel = key > 0 && line.lastIndexOf("{", key) === 0;
  if (!isTopLevel || !isOpening(line.charCodeAt(begin))) return decode(line);

  const { end } = measure(line, begin);
  const fields = Object(decode(line.slice(0, key) + line.slice(end)));
  fields.argsJson = line.slice(begin, end);
  return fields;
}

// The last lines of a failed attempt's log: the error, its deepest cause, and where each was
// thrown. The rules are the same in every language; see client/sdk/README.md.
import { fileURLToPath } from "node:url";
import { isError, messageOf, stackFramesOf, TEXT_MAX } from "../bare-error.js";
import { classNameOf } from "../errors.js";

const CHAIN_MAX = 100;
const FRAMES_MAX = 2;
const HEADLINE_BYTES = 220;
const FRAME_BYTES = 110;
const LOCATION_BYTES = 80;
const ELLIPSIS = "...";

/** Matches "at NAME (FILE:LINE:COLUMN)" and "at FILE:LINE:COLUMN". */
const STACK_LINE = /^ +at (?:async )?(?:(.{1,300}?) \((?=.*\)$))?(.+):(\d+):\d+\)?$/gm;
const RUNTIME_FILE = /^node:|<anonymous>$/;

interface Frame {
  file: string;
  line: string;
  name: string | undefined;
}

/** Any property of a thrown value may be a getter that throws. */
function readOr<T>(fallback: T, read: () => T): T {
  try {
    return read();
  } catch {
    return fallback;
  }
}

/** Follows only errors. Other values in `errors` and `cause` are data, which may be secret. */
function causeOf(thrown: unknown): Error | undefined {
  const { errors, cause } = Object(thrown);
  return [errors?.[0], cause].find(isError);
}

function withCauses(thrown: unknown): unknown[] {
  const chain = [thrown];
  while (chain.length < CHAIN_MAX) {
    const cause = readOr(undefined, () => causeOf(chain.at(-1)));
    if (!cause || chain.includes(cause)) break;
    chain.push(cause);
  }
  return chain;
}

function framesOf(thrown: unknown): Frame[] {
  const message = readOr("", () => messageOf(thrown));
  const stack = readOr("", () => stackFramesOf(Object(thrown).stack, message));
  return [...stack.matchAll(STACK_LINE)]
    .map(([, name, file = "", line = ""]) => ({ file, line, name }))
    .filter(({ file }) => !RUNTIME_FILE.test(file));
}

/** Returns the application's frames from the deepest error that has any, innermost first. */
function chooseFrames(chain: unknown[]): Frame[] {
  for (const thrown of [...chain].reverse()) {
    const frames = framesOf(thrown).filter(({ file }) => !file.includes("/node_modules/"));
    if (frames.length > 0) return frames;
  }
  return framesOf(chain.at(-1));
}

/** Drops what is left of a character that was cut in two. */
function decodePart(bytes: Buffer): string {
  return bytes.toString().replace(/^\ufffd+|\ufffd$/g, "");
}

function toOneLine(text: string, maxBytes: number): string {
  const line = text.slice(0, TEXT_MAX).replace(/[\s\0]+/g, " ");
  const bytes = Buffer.from(line.trim());
  if (bytes.length <= maxBytes) return bytes.toString();
  return decodePart(bytes.subarray(0, maxBytes - ELLIPSIS.length)) + ELLIPSIS;
}

function relativePath(file: string): string {
  const path = file.startsWith("file:") ? fileURLToPath(file) : file;
  const folder = `${process.cwd()}/`;
  return path.startsWith(folder) ? path.slice(folder.length) : path;
}

function formatFrame({ file, line, name }: Frame): string {
  let location = `${readOr(file, () => relativePath(file))}:${line}`;
  const bytes = Buffer.from(location);
  if (bytes.length > LOCATION_BYTES)
    location = ELLIPSIS + decodePart(bytes.subarray(-LOCATION_BYTES));

  const text = name ? `at ${location} in ${name}` : `at ${location}`;
  return `  ${toOneLine(text, FRAME_BYTES)}`;
}

function describeDeepest(prefix: string, chain: unknown[]): string[] {
  const thrown = chain.at(-1);
  const name = readOr(undefined, () => classNameOf(thrown)) ?? "Error";
  const message = readOr("", () => messageOf(thrown));
  const headline = message ? `${prefix} ${name}: ${message}` : `${prefix} ${name}`;
  const frames = chooseFrames(chain).slice(0, FRAMES_MAX);
  return [toOneLine(headline, HEADLINE_BYTES), ...frames.map(formatFrame)];
}

/** Accepts any thrown value, and never throws. */
export function formatSummary(thrown: unknown): string {
  const chain = withCauses(thrown);
  const lines = describeDeepest("failed with", [thrown]);
  if (chain.length > 1) lines.push(...describeDeepest("caused by", chain));
  return lines.join("\n");
}

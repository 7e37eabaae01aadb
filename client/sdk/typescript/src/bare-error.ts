// Copies errors for logs, without the properties attached to them. Those may hold secrets: the
// error of a failed request has its headers.
import { inspect, types } from "node:util";
import { CAUSES_MAX, classNameOf } from "./errors.js";
import { utf8Length } from "./utf8.js";

export const TEXT_MAX = 65_536; // muster keeps no more of a log
const CODE_MAX = 256;
const MESSAGE_BYTES = 1024; // muster keeps no more of an error's message
const BEFORE_CAUSE_MAX = 150; // characters that remain of a message that would push out its cause
const INSPECT_LEVELS = 3;
const INSPECT_ITEMS = 100;
const OWN_FRAMES = /\n +at .*(\/muster-jobs\/dist\/|node:async_hooks).*[)\d]$/gm;

/**
 * Both tests are needed: `instanceof` misses errors of other realms, and isNativeError() a
 * DOMException.
 */
export function isError(value: unknown): value is Error {
  return value instanceof Error || types.isNativeError(value);
}

/** Returns a message for any thrown value. An object without its own text shows only its keys. */
export function messageOf(thrown: unknown): string {
  const object = Object(thrown);
  if (typeof object.message === "string") return object.message;
  const text = object === thrown && !object.toString ? "[object" : String(thrown);
  return text.startsWith("[object") ? `an object with the keys [${Object.keys(object)}]` : text;
}

/** Returns the lines of a stack that follow the message, without muster's own frames. */
export function stackFramesOf(stack: unknown, message: string): string {
  const text = typeof stack === "string" ? stack.replace(message, "") : "";
  return /\n +at .*/s.exec(text)?.[0].replace(OWN_FRAMES, "") ?? "";
}

/** A copy of an error with only its class's name, message, stack and causes. */
class BareError extends Error {
  declare errors?: BareError[];

  constructor(thrown: unknown, seen = new Set<unknown>()) {
    super(messageOf(thrown));
    const { stack, cause, errors } = Object(thrown);
    const isNew = (inner: unknown) => inner != null && !seen.has(inner) && seen.size <= CAUSES_MAX;
    const copy = (inner: unknown) => (isNew(inner) ? [new BareError(inner, seen)] : []);
    seen.add(thrown);
    this.name = classNameOf(thrown) ?? "Error";
    this.stack = `${this}${stackFramesOf(stack, this.message)}`;
    [this.cause] = copy(cause);
    if (Array.isArray(errors)) this.errors = errors.flatMap(copy);
    // The copy keeps the hidden flags by which error trackers avoid sending an error twice.
    for (const [key, mark] of Object.entries(Object.getOwnPropertyDescriptors(Object(thrown))))
      if (mark.value === true && !mark.enumerable) Object.defineProperty(this, key, mark);
  }

  [inspect.custom](): string {
    const members = this.errors?.map((error) => inspect(error).replace(/^/gm, "  ")) ?? [];
    const cause = this.cause ? [`Caused by ${inspect(this.cause)}`] : [];
    return [this.stack, ...members, ...cause].join("\n");
  }
}

/** Copies any thrown value to a BareError. It never throws, whatever the value's getters do. */
export function toBareError(thrown: unknown): BareError {
  try {
    return new BareError(thrown);
  } catch {
    return new BareError("the thrown value cannot be read");
  }
}

/** An ORM's message may hold a whole statement, while only its cause says what went wrong. */
function appendCause(message: string, cause: string): string {
  const join = (start: string) => (start.includes(cause) ? start : `${start}: ${cause}`);
  const fits = utf8Length(join(message)) <= MESSAGE_BYTES;
  const start = message.slice(0, BEFORE_CAUSE_MAX).replace(/\p{Surrogate}$/u, "");
  return join(fits || start === message || start.includes(cause) ? message : `${start}…`);
}

/** Returns the code and the message that muster stores for an error. */
export function errorCodeAndMessage(error: unknown): { code: string; message: string } {
  const { code, name } = Object(error);
  const { message, cause, errors } = toBareError(error);
  const isText = (value: unknown) => typeof value === "string" && value.trim();
  // A refused connection to "localhost" is an AggregateError without a message.
  let text: string = [message, errors?.[0]?.message].find(isText) ?? String(name ?? message);
  if (isError(cause)) text = appendCause(text, cause.message);
  const word: string = [code, name].find(isText) ?? "Error";
  return { code: word.slice(0, CODE_MAX), message: text.slice(0, TEXT_MAX) };
}

/**
 * Returns the value for logging, with each error replaced by a BareError, also inside arrays and
 * plain objects.
 */
export function copyWithBareErrors(value: unknown, levels = INSPECT_LEVELS): unknown {
  if (typeof value !== "object" || !value) return value;
  if (isError(value)) return toBareError(value);
  const isArray = Array.isArray(value);
  if (!levels || !(isArray || Object.getPrototypeOf(value) === Object.prototype)) return value;
  let copy: object | undefined;
  for (const key of Object.keys(isArray ? value.slice(0, INSPECT_ITEMS) : value)) {
    const inner: unknown = Object.getOwnPropertyDescriptor(value, key)?.value; // calls no getter
    const shown = copyWithBareErrors(inner, levels - 1);
    if (Object.is(shown, inner)) continue;
    copy ??= isArray ? [...value] : { ...value };
    Reflect.set(copy, key, shown);
  }
  return copy ?? value;
}

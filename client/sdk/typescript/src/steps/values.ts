// What a handler gets for the value that a step's work has returned.
import { Park } from "../errors.js";
import type { StoredResult } from "../handler.js";

/** Stands in for a value that could not be stored. Reading it parks the job. */
export class Unstored {
  constructor(protected readonly reason: string) {}
}

type Scalar = string | number | bigint | boolean | null | undefined;
type Json = Scalar | readonly Json[] | { [key: string]: Json };
type Method = (...args: never[]) => unknown;
type Opaque = Method | symbol | RegExp | { readonly [Symbol.toStringTag]: string };

type AfterJson<Value> = Value extends Json
  ? Value
  : Value extends { toJSON(): infer Converted }
    ? AfterJson<Converted>
    : Value extends Opaque
      ? Unstored
      : Value extends readonly (infer Item)[]
        ? Item[] extends Value
          ? AfterJson<Item>[] // unlike a mapped type, this may be recursive
          : { [Index in keyof Value]: AfterJson<Value[Index]> }
        : Value extends object
          ? { [Key in keyof Value as DataKey<Key, Value[Key]>]: AfterJson<Value[Key]> }
          : Value;

type DataKey<Key, Field> = [Field] extends [never] ? Key : Field extends Method ? never : Key;

/** A step's value after JSON: a Date is a string, and an instance has only its fields. */
export type StepValue<Value> = AfterJson<StoredResult<Value>>;

/** A string, unless `Value` depends on a type parameter: then the compiler accepts nothing. */
export type NameIfKnown<Value> = [[Value] extends [AfterJson<Value>] ? 1 : 0] extends [infer _]
  ? string
  : never;

const READING_SYMBOLS: symbol[] = [Symbol.iterator, Symbol.asyncIterator, Symbol.toPrimitive];

export function unstoredValue(name: string, why: string | null): Unstored {
  const reason = `step ${name}: the return value was not stored: ${why}`;
  const refuse = (): never => {
    throw new Park(reason, { code: "invalid_step" });
  };
  // `await`, `instanceof` and the console look for these keys in any value.
  const isProbe = (key: string | symbol) =>
    typeof key === "symbol" ? !READING_SYMBOLS.includes(key) : /^(then|constructor)$/.test(key);
  return new Proxy(new Unstored(reason), {
    get: (target, key) => (isProbe(key) ? Reflect.get(target, key) : refuse()),
    has: (target, key) => (isProbe(key) ? key in target : refuse()),
    getOwnPropertyDescriptor: refuse,
  });
}

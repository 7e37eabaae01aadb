import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import { z } from "zod";
import { job } from "../../src/index.js";
import { decode, Encoder, encode, encodeIfPlain } from "../../src/json.js";
import { OPTIONS } from "../../src/options.js";
import { encodeWithSchema } from "../../src/schema.js";
import { seededPicker } from "./seeded.js";

const nestInArrays = (depth: number): unknown => (depth ? [nestInArrays(depth - 1)] : 1);

test("values arrive exactly", () => {
  const values = [
    [0, -0, 0.1, 1e-7, 2 ** 53 - 1, 2 ** 53, -1e18, 1e20, 1e300, 0.12345678901234566],
    [2n ** 53n, 2n ** 53n + 1n, 2n ** 64n - 1n, -(2n ** 63n)],
    ["", "\0\n\u2028😀", 'a":12345678901234567890', "\\", " 12345678901234567890"],
    [JSON.parse('{"__proto__":{"a":1}}'), { toJSON: 1 }, nestInArrays(29), null, true],
  ];
  for (const value of [values, ...values.flat()])
    assert.deepEqual(decode(encode(value, "args")), value);
  assert.equal(encode({ a: undefined, b: runInNewContext("({ c: [] })") }, ""), '{"b":{"c":[]}}');
});

test("an integer becomes a BigInt exactly if it is unsafe, wherever it stands", () => {
  const edges = [10n ** 15n, 9n * 10n ** 15n, 2n ** 53n, 10n ** 16n, 10n ** 19n];
  const integers = edges.flatMap((edge) => [edge - 1n, edge, edge + 1n, 1n - edge, -edge]);
  for (const integer of integers) {
    const value = Number.isSafeInteger(Number(integer)) ? Number(integer) : integer;
    for (const form of ["#", "[#]", "[0,#]", "[\n#]", '{"a":#}', '{"a": #}']) {
      const text = form.replace("#", `${integer}`);
      const expected = JSON.parse(form.replace("#", "1"), (_, one) => (one === 1 ? value : one));
      assert.deepEqual(decode(text), expected, text);
    }
  }
});

test("long numbers that need no BigInt are parsed without a reviver, which is slow", (t) => {
  const parse = t.mock.method(JSON, "parse");
  const text = '{"at":1700000000123456,"id":"12345678901234567890","sum":0.30000000000000004}';
  decode(text);
  assert.deepEqual(parse.mock.calls[0]?.arguments, [text]);
});

test("other values are refused by name", () => {
  const circle: unknown[] = [];
  circle.push(circle);
  const cases: [unknown, RegExp][] = [
    [[1, undefined], /args\.a\[1\] is undefined/],
    [new Array(1), /args\.a\[0\] is undefined/],
    [{ "b c": Number.NaN }, /args\.a\["b c"\] is NaN/],
    [-Infinity, /args\.a is -Infinity/],
    [5n, /args\.a is a BigInt below 2\^53 but would be deserialized as a number/],
    [2n ** 64n, /args\.a does not fit in 64 bits/],
    [new Date(0), /args\.a is an instance of Date but would be deserialized as a string/],
    [new Date(Number.NaN), /args\.a is an instance of Date with an invalid value/],
    [new Map(), /args\.a is an instance of Map/],
    [Buffer.from("a"), /args\.a is an instance of Buffer/],
    [() => 1, /args\.a is a function/],
    ["😀".slice(1), /args\.a contains a lone surrogate/],
    [{ "\0": 1 }, /has a NUL character in its key/],
    [nestInArrays(31), /nested more than 31 levels deep/],
    [circle, /contains a circular reference/],
  ];
  for (const [a, message] of cases) assert.throws(() => encode({ a }, "args"), message);
  for (const a of ["\0", 1e18])
    assert.throws(() => encode({ a }, "args", { jsonb: true }), /args\.a .*jsonb/);
});

/** The same values in each run: mostly ordinary ones, with odd ones anywhere within. */
function* randomValues(count: number): Generator<unknown> {
  const pick = seededPicker();
  const texts = ["", "a", "7", "é😀", '"\n\u2028', "__proto__"];
  const oddTexts = ["\0", "\u0001", "\ud83d", "\\u", "toJSON"];
  const ordinary = [...texts, 0, -7, 0.1, 1e-7, 2 ** 53 - 1, true, null];
  const odd = [
    ...oddTexts,
    ...[-0, 2 ** 53, -1e18, 1e21, Number.NaN, Infinity, 5n, 2n ** 60n, undefined, Symbol()],
    ...[() => 1, new Date(0), new Map(), Object(1), new Array(1), Object.create(null)],
    ...[
      Object.create({ a: 1 }),
      Object.assign([1], { toJSON: () => 2 }),
      nestInArrays(30),
      nestInArrays(31),
    ],
  ];
  const rarely = <T>(seldom: T[], usual: T[]) => pick(pick([seldom, usual, usual, usual]));
  function makeValue(depth: number): unknown {
    const shape = depth < 3 ? pick(["leaf", "array", "object"]) : "leaf";
    if (shape === "leaf") return rarely<unknown>(odd, ordinary);
    const items = Array.from({ length: pick([0, 1, 2, 3]) }, () => makeValue(depth + 1));
    if (shape === "array") return items;
    return Object.fromEntries(items.map((item) => [rarely(oddTexts, texts), item]));
  }
  for (let i = 0; i < count; i++) yield makeValue(0);
}

test("the quick way writes what the careful way writes, and nothing that it refuses", () => {
  let quick = 0;
  for (const value of randomValues(20_000))
    for (const options of [{}, { jsonb: true }, { maxBytes: 12 }]) {
      const text = encodeIfPlain(value, options.maxBytes);
      if (text === undefined) continue;
      assert.equal(text, new Encoder("args", options).encodeDocument(value));
      quick++;
    }
  assert.ok(quick > 20_000, `only ${quick} values were ordinary`);
});

test("a value that would fill the memory is refused", () => {
  let huge: unknown = "x".repeat(100);
  for (let i = 0; i < 30; i++) huge = [huge, huge, huge];
  assert.throws(() => encode(huge, "result", { maxBytes: 1000 }), /result is too large/);
});

test("a Date or a small BigInt needs a schema that restores it", async () => {
  const check = (type: z.ZodType, a: unknown) =>
    encodeWithSchema(z.object({ a: type }), { a }, "args", false);
  assert.equal(await check(z.coerce.date(), new Date(0)), '{"a":"1970-01-01T00:00:00.000Z"}');
  assert.equal(await check(z.coerce.bigint(), 5n), '{"a":5}');
  for (const type of [z.date(), z.any()])
    await assert.rejects(check(type, new Date(0)), /args\.a is an instance of Date.*coerce/);
  await assert.rejects(check(z.bigint(), 5n), /args\.a is a BigInt.*coerce/);
});

test("the options are those of job_options.def", () => {
  const table = new URL("../../../../../proto/model/job_options.def", import.meta.url);
  const rows = readFileSync(table, "utf8").matchAll(/^JOB_OPTION\((\w+), "[\w-]+", (\w+)/gm);
  const types: Record<string, string> = {
    NUMBER: "int4",
    BATCHES: "text[]",
    DURATION: "interval",
    FLAG: "boolean",
    TIME: "timestamptz",
  };
  const expected = Array.from(rows, ([, key, kind]) => [
    key,
    key === "expect" ? "int8" : (types[kind as string] ?? "text"),
  ]);
  assert.deepEqual(Object.values(OPTIONS), expected);
});

test("wrong definitions are refused", () => {
  const cases: [string, object, RegExp][] = [
    ["a b", {}, /the job kind must be a string .*, got "a b"/],
    ["a", { queue: "_q" }, /a: the queue option must be a string .*, got "_q"/],
    [
      "a",
      { runTimeout: "1.5s" },
      /a: the runTimeout option must be a duration string .*, got "1.5s"/,
    ],
    ["a", { delay: 5000 }, /a: the delay option must be .*, got 5000/],
    ["a", { idempotencyKey: "k" }, /a: the idempotencyKey option cannot be set in job\(\)/],
    ["a", { batch: "b" }, /a: the batch option cannot be set in job\(\)/],
    ["a", { delay: "" }, /a: the delay option must be .*, got ""/],
    ["a", { maxAttempts: "3" }, /a: the maxAttempts option must be an integer/],
    ["a", { attempts: 3 }, /unknown option "attempts"; valid options are .*maxAttempts/],
    ["a", { args: { id: z.number() } }, /args option must be a Standard Schema/],
    ["a", async () => {}, /job\("a", \{ run/],
  ];
  for (const [kind, spec, message] of cases) assert.throws(() => job(kind, spec), message);
});

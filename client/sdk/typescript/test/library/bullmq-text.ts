// BullMQ's data passes through the library as text.
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Line, lineToJson, pack } from "../../src/bullmq/format.js";
import { decodeExceptArgs, measure } from "../../src/bullmq/json-text.js";
import { decode } from "../../src/json.js";
import { seededPicker } from "./seeded.js";

const TEXTS = ["", "é😀", "args", "$json", "\\", '"', '\\"', "]}", "[{", ',"args":{', '\\\\"}'];
// After it has seen a key with a backslash, JSON.parse() of Node.js 24.16 misreads other keys.
const KEYS = TEXTS.filter((text) => !text.includes("\\"));

/** The same values in each run. Their strings and keys look like parts of a line. */
function* randomValues(count: number): Generator<unknown> {
  const pick = seededPicker();
  function makeValue(depth: number): unknown {
    const shape = depth < 4 ? pick(["leaf", "array", "object"]) : "leaf";
    if (shape === "leaf") return pick([...TEXTS, 7, -0.5, null]);
    const items = Array.from({ length: pick([0, 1, 2, 3]) }, () => makeValue(depth + 1));
    return shape === "array" ? items : Object.fromEntries(items.map((item) => [pick(KEYS), item]));
  }
  for (let i = 0; i < count; i++) yield makeValue(0);
}

const depthOf = (value: unknown): number =>
  value instanceof Object ? 1 + Math.max(0, ...Object.values(value).map(depthOf)) : 0;

function permutations<T>(items: T[]): T[][] {
  if (!items.length) return [[]];
  return items.flatMap((item, i) =>
    permutations(items.toSpliced(i, 1)).map((rest) => [item, ...rest]),
  );
}

const dataOf = (line: unknown) => lineToJson(line as Line, { bullmq: "x", opts: {} }, {}).data;

test("the depth and the end of a value are found in its text", () => {
  for (const value of randomValues(2000)) {
    const json = JSON.stringify(value);
    assert.deepEqual(measure(json), { end: json.length, depth: depthOf(value) }, json);
  }
});

test("a line means the same in each order of its keys", () => {
  for (const value of randomValues(200)) {
    const fields = { id: "1", args: value, meta: JSON.stringify(value), checkpoint: { value } };
    for (const order of permutations(Object.entries(fields))) {
      const text = JSON.stringify(Object.fromEntries(order));
      const { argsJson, ...line } = Object(decodeExceptArgs(text));
      assert.deepEqual(argsJson ? { ...line, args: JSON.parse(argsJson) } : line, fields, text);
      assert.equal(dataOf({ ...line, argsJson }), dataOf(decode(text)), text);
    }
  }
});

test("a line that is cut off is refused", () => {
  const line = JSON.stringify({ id: "1", args: { a: ['\\"]}', {}] }, reports: 1 });
  for (let end = 0; end < line.length; end++)
    assert.throws(() => decodeExceptArgs(line.slice(0, end)), SyntaxError);
});

test("data is wrapped exactly if muster would refuse or misread it", () => {
  const nest = (depth: number) => `${"[".repeat(depth)}${"]".repeat(depth)}`;
  const unfit = [
    ...['"\\u0000"', '"\\ud83d"', "1".repeat(19), `{"a":-${"1".repeat(19)}}`, nest(28)],
    ...['{"$json":1}', '[{"$bullmq":1}]', '{"returnvalue":1}'],
  ];
  const fit = [
    '"\\u0001"',
    `[${"1".repeat(18)}]`,
    `"${"1".repeat(19)}"`,
    nest(27),
    `"${nest(28)}"`,
  ];
  for (const json of unfit) assert.equal(pack(json), JSON.stringify({ $json: json }));
  for (const json of [...fit, '["$json","returnvalue"]']) assert.equal(pack(json), json);
  for (const json of [...unfit, ...fit])
    assert.equal(dataOf(decodeExceptArgs(`{"id":"1","args":${pack(json)}}`)), json);
});

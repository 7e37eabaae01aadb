import assert from "node:assert/strict";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { errorCodeAndMessage } from "../../src/bare-error.js";
import { formatSummary } from "../../src/worker/summary.js";

function errorAt(frames: string[], message = "no", cause?: unknown): Error {
  const stack = [`Error: ${message}`, ...frames].join("\n    at ");
  return Object.assign(new Error(message, { cause }), { stack });
}

test("a summary has frames of libraries only if there are no others", () => {
  const libraries = ["node:net:1:1", "Array.map (<anonymous>)", "query (/node_modules/pg.js:2:1)"];
  const own = [`async price (${pathToFileURL("(shop)/a b.ts")}:3:1)`, "/copy (2)/c.js:4:1"];
  assert.equal(
    formatSummary(errorAt([...libraries, ...own])),
    "failed with Error: no\n  at (shop)/a b.ts:3 in price\n  at /copy (2)/c.js:4",
  );
  assert.equal(
    formatSummary(errorAt(libraries)),
    "failed with Error: no\n  at /node_modules/pg.js:2 in query",
  );
});

test("a summary cuts long names without losing the line", () => {
  const frames = [1, 2, 3].map((line) => `${"é".repeat(200)} (/${"€".repeat(70)}/a.js:${line}:1)`);
  const summary = formatSummary(errorAt(frames, "😀".repeat(500), errorAt([], "€".repeat(500))));
  assert.ok(Buffer.byteLength(summary) < 900);
  assert.equal(summary.split("\n").length, 6);
  assert.equal(summary.match(/€\/a.js:1 in é/g)?.length, 2);
  assert.doesNotMatch(summary, /\ufffd/);
});

test("a summary accepts any thrown value, and shows none of its data", () => {
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  const withData = Object.assign(errorAt([], "no", "sesame"), { errors: [{ message: "sesame" }] });
  for (const thrown of [null, Symbol("a"), proxy, { token: "sesame" }, withData]) {
    assert.match(formatSummary(thrown), /^failed with Error.*$/);
    assert.doesNotMatch(formatSummary(thrown), /sesame/);
  }
});

test("a long message does not push out its cause", () => {
  const messageOf = (text: string) =>
    errorCodeAndMessage(errorAt([], text, new Error("gone"))).message;
  assert.equal(messageOf("x".repeat(1000)), `${"x".repeat(1000)}: gone`);
  for (const long of ["x".repeat(2000), `x${"😀".repeat(300)}`, `${"x".repeat(2000)} gone`]) {
    assert.match(messageOf(long), /^x\P{Surrogate}+…: gone$/u);
    assert.ok(Buffer.byteLength(messageOf(long)) <= 1024);
  }
});

// The ways in which a job fails. A comment with @ marks a line that the summary must name.
import gateway from "gateway";

class PricingError extends Error {
  token = "sesame";
}

class OddError extends Error {
  cause = this;
  get errors() {
    throw new Error("no members");
  }
}

function rates() {
  try {
    gateway.connect();
  } catch (error) {
    throw new AggregateError([error, new Error("another member")], "no rates"); // @cause
  }
}

function wrapped(log) {
  for (let row = 0; row < 100; row++) log("row ".repeat(250));
  try {
    rates();
  } catch (cause) {
    throw new PricingError(`cannot price the order:\n${"é€ ".repeat(850)}`, { cause }); // @wrapped
  }
}

function plain(log) {
  log("charging order 7");
  throw new TypeError("no customer"); // @plain
}

function odd() {
  throw new OddError(); // @odd
}

function uncaught(log) {
  return new Promise(() => setImmediate(plain, log));
}

export default { wrapped, plain, odd, uncaught };

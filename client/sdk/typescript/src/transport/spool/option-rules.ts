// Finds options that the broker would refuse, which a submit must learn before it spools.
// proto/vectors/job_options.txt keeps these rules the same as the broker's.
import { parseDuration } from "../../duration.js";
import { invalidError } from "../../errors.js";
import { type CheckedOptions, findExpiryRefusal } from "../../options.js";

type Name = keyof CheckedOptions;
type ByOption<Value> = { [name in Name]?: Value };

interface Rule {
  isValid(text: string): boolean;
  expected: string;
}

const BATCHES_MAX = 32;
const JOB_ID = /^[6-9][0-9a-hjkmnp-tv-z]{12}$/;
const TIME =
  /^(\d{4}-\d\d-\d\d)[T ]((?!24)\d\d:\d\d)(?::(?:[0-5]\d|60)(?:\.\d+)?)?(Z|[+-]\d\d:?\d\d)$/;
const BACKOFF = /^(?:fixed|linear|exponential):([^:]+)(?::([^:]+))?$/;
const TRACEPARENT = /^(?!ff)[\da-f]{2}-(?!0{32})[\da-f]{32}-(?!0{16})[\da-f]{16}-[\da-f]{2}$/;

const toMs = (text: unknown) => parseDuration(text, "the backoff delay");

function range(min: string, max: string, parse: (text: string) => number = toMs): Rule {
  const isValid = (text: string) => {
    const value = parse(text);
    return parse(min) <= value && value <= parse(max);
  };
  return { isValid, expected: `between ${min} and ${max}` };
}

function bytes(max: number): Rule {
  const isValid = (text: string) => Buffer.byteLength(text) <= max && !text.includes("\0");
  return { isValid, expected: `at most ${max} bytes long and must not contain NUL characters` };
}

function matching(pattern: RegExp, expected: string): Rule {
  return { isValid: (text) => pattern.test(text), expected };
}

function isTime(text: string): boolean {
  const [, day = "", minute, zone] = TIME.exec(text.toUpperCase()) ?? [];
  const isFrom1970 = Date.parse(`${day}T${minute}${zone}`) >= 0;
  if (!isFrom1970) return false;
  // Date turns a day that does not exist, such as February 30, into one of the next month.
  return new Date(day).toJSON().startsWith(day);
}

function isBackoff(text: string): boolean {
  const [, base, cap = base] = BACKOFF.exec(text) ?? [];
  if (base === undefined) return false;
  return toMs(base) <= toMs(cap) && toMs(cap) <= toMs("3650d");
}

function areBatches(text: string): boolean {
  const names = text.split(",");
  const hasDuplicates = new Set(names).size < names.length;
  const hasJobId = names.some((name) => JOB_ID.test(name));
  return names.length <= BATCHES_MAX && !hasDuplicates && !hasJobId;
}

const RULES: ByOption<Rule> = {
  priority: range("0", "9", Number),
  maxAttempts: range("1", "1000000", Number),
  expect: range("0", "1000000000000", Number),
  delay: range("0s", "3650d"),
  runTimeout: range("1ms", "4294967294ms"),
  stall: range("1ms", "4294967294ms"),
  expiresIn: range("1ms", "3650d"),
  totalTimeout: range("1ms", "3650d"),
  debounce: range("1ms", "3650d"),
  debounceMax: range("1ms", "3650d"),
  retainFor: range("0s", "3650d"),
  idempotencyKey: bytes(256),
  groupKey: bytes(256),
  uniqueKey: bytes(256),
  meta: bytes(1024),
  at: {
    isValid: isTime,
    expected: "a Date (1970 or later) or a string such as 2030-01-31T09:00:00Z",
  },
  backoff: {
    isValid: isBackoff,
    expected: "a policy such as fixed:30s or linear:5s:10m (shorter delay first)",
  },
  traceparent: matching(TRACEPARENT, "00-TRACEID-PARENTID-FLAGS"),
  uniqueUntil: matching(/^ended$/, "'started' or 'ended'"),
  idempotencyUntil: matching(/^(ended|deleted)$/, "'ended' or 'deleted'"),
  runIf: matching(/^(completed|ended|failed)$/, "'completed', 'ended' or 'failed'"),
  batch: { isValid: areBatches, expected: "a batch name such as order-17/pay, not a job ID" },
  after: { isValid: areBatches, expected: "a list of at most 32 batch names, with no duplicates" },
};
const NEEDS: ByOption<Name> = {
  ordered: "groupKey",
  skipParked: "ordered",
  uniqueUntil: "uniqueKey",
  debounce: "uniqueKey",
  debounceMax: "debounce",
  runIf: "after",
  expect: "after",
  keepResult: "batch",
  idempotencyUntil: "idempotencyKey",
};
const EXCLUDES: ByOption<Name[]> = {
  delay: ["at"],
  debounce: ["uniqueUntil", "delay", "at"],
  uniqueKey: ["batch", "after"],
};
/** These values say the same as leaving the option out. */
const UNSET = /^((at|backoff|traceparent|\w+Until)=none|uniqueUntil=started|delay=[0a-z]+|after=)$/;

function checkOption(kind: string, name: Name, given: CheckedOptions): void {
  const rule = RULES[name];
  if (rule && !rule.isValid(String(given[name])))
    throw invalidError(`${kind}: the ${name} option must be ${rule.expected}`);

  const needed = NEEDS[name];
  if (needed && !given[needed])
    throw invalidError(`${kind}: the ${name} option requires the ${needed} option`);

  const excluded = EXCLUDES[name]?.find((other) => given[other]);
  if (excluded)
    throw invalidError(`${kind}: the ${name} and ${excluded} options cannot be combined`);
}

function withoutUnset(options: CheckedOptions): CheckedOptions {
  const isSet = ([name, value]: [string, unknown]) =>
    value !== false && !UNSET.test(`${name}=${value}`);
  return Object.fromEntries(Object.entries(options).filter(isSet));
}

export function checkOptionRules(kind: string, options: CheckedOptions): void {
  const given = withoutUnset(options);
  if (given.uniqueKey && !given.groupKey) {
    if (options.ordered === false)
      throw invalidError(
        `${kind}: the uniqueKey option requires groupKey unless the job is ordered`,
      );
    // A unique key without a group is an ordered group of its own.
    given.groupKey = given.uniqueKey;
    given.ordered = true;
  }

  for (const name of Object.keys(given) as Name[]) checkOption(kind, name, given);

  if (given.after?.some((name) => name === given.batch))
    throw invalidError(
      `${kind}: the after option cannot include the job's own batch, ` +
        "because the job would wait for itself",
    );
  if (given.debounceMax && toMs(given.debounceMax) < toMs(given.debounce))
    throw invalidError(`${kind}: debounceMax must be at least as long as debounce`);

  const refusal = findExpiryRefusal(given);
  if (refusal) throw refusal;
}

// What a failed request means for its jobs. proto/vectors/submit_answers.txt has the rules.
import { MusterError } from "../errors.js";

export interface Failure {
  error: MusterError;
  /** The request is retried. */
  temporary: boolean;
  /** The request may have had its effect. */
  inDoubt: boolean;
  maySpool: boolean;
  /** A spooled job waits while others pass it. */
  isHeld: boolean;
  /** The HTTP status, if `muster web` itself has answered. */
  status?: number;
}

/** muster will never take the job. */
const REFUSED_CODES = [
  "invalid",
  "too_big",
  "key_conflict",
  "batch_ended",
  "batch_cycle",
  "batch_conflict",
  "too_few_members",
];
/** A limit or the token forbids the job, and the application should learn that at once. */
const FORBIDDEN_CODES = ["denied", "too_many_lanes", "queue_full"];
const PERMANENT_CODES = [...REFUSED_CODES, ...FORBIDDEN_CODES];
/** muster may take this job later, and others now. */
const HELD_CODES = [
  ...FORBIDDEN_CODES,
  "parked_full",
  "shard_away",
  "unknown_field",
  "unknown_type",
];
const OUTAGE_CODES = ["unreachable", "no_broker", "handshake", "disk_reserve", "disk_full"];
/** `muster web` gives these without asking a broker. */
const WEB_CODES = ["invalid", "too_big", "denied"];
/** The codes of a broker that does not understand what `muster web` has asked of it. */
export const PROTOCOL_CODES = ["unknown_type", "unknown_field", "version", "malformed"];
const WRONG_TOKEN_OR_HOST = [401, 421];
const TRY_LATER = [408, 429];
/** Some firewalls refuse a body with 500 or 501. */
const BAD_GATEWAY = 502;
// The part of muster's message that says whether one request stored the job. It is removed, because
// a SubmitError says that about all tries together.
const STORED_CLAUSE = /^the job was not stored: |; the job (was not|may have been) stored.*/;

export const isRefused = ({ error }: Failure) => REFUSED_CODES.includes(error.code);
export const concernsAllJobs = (failure: Failure) => !failure.isHeld && !isRefused(failure);
export const isFromProxy = ({ error }: Failure) => error.code === "bad_answer";
export const isShardAway = ({ error }: Failure) => error.code === "shard_away";

export function isOutage({ error, inDoubt }: Failure): boolean {
  return inDoubt || OUTAGE_CODES.includes(error.code);
}

export function endsOutage({ error: { code } }: Failure): boolean {
  if (WEB_CODES.includes(code)) return false;
  return REFUSED_CODES.includes(code) || HELD_CODES.includes(code);
}

/** A step's call retries without a time limit, so it must not wait out a protocol error. */
export function isWorthWaiting(error: MusterError): boolean {
  const { code, temporary } = error;
  if (temporary) return !PROTOCOL_CODES.includes(code);
  return code === "unreachable";
}

/** Whether muster is up, and waiting long would only hold up other calls, such as those that could
 * free its disk. */
export function isTemporaryRefusal(error: MusterError): boolean {
  const { code, proxyStatus = BAD_GATEWAY } = error;
  return code === "disk_reserve" || code === "disk_full" || isProxyRefusal(proxyStatus);
}

const isProxyRefusal = (status: number) => status < BAD_GATEWAY && !TRY_LATER.includes(status);

function markIfTemporary(failure: Failure): Failure {
  if (failure.temporary) failure.error.temporary = true;
  return failure;
}

/** Adapts muster's message to the library's users, and names the limit where muster does not. */
function adaptServerErrorMessage(code: string, message: string): string {
  const namesCause = message.includes("max-") || message.startsWith("step ");
  if (code === "too_big" && !namesCause)
    return "the job's args exceed the broker's max-payload limit";
  return message.replace(STORED_CLAUSE, "").replace(/set allow_empty$/, "set allowEmpty");
}

/** Builds the Failure for an error that muster has reported. */
export function failureFromError(code: string, message: string, status = 500): Failure {
  const maySpool = status >= 500 && !PERMANENT_CODES.includes(code);
  return markIfTemporary({
    error: new MusterError(code, adaptServerErrorMessage(code, message)),
    temporary: maySpool && code !== "parked_full", // that needs an operator
    inDoubt: code === "timeout",
    maySpool,
    isHeld: HELD_CODES.includes(code) && !WRONG_TOKEN_OR_HOST.includes(status),
    status,
  });
}

/** Builds the Failure for an answer that is not muster's, such as a proxy's error page. */
export function badAnswerFailure(url: string, status: number): Failure {
  const message =
    `unexpected response from ${url} (status ${status}); ` +
    "check that the URL points to muster web";
  const error = new MusterError("bad_answer", message);
  Object.defineProperty(error, "proxyStatus", { value: status }); // not enumerable

  const inDoubt = status < 300 || status >= 500;
  return markIfTemporary({
    error,
    temporary: inDoubt || TRY_LATER.includes(status),
    inDoubt,
    maySpool: true,
    isHeld: isProxyRefusal(status),
  });
}

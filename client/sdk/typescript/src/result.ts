// The texts that stand in for a result that could not be stored.
import { MusterError } from "./errors.js";

const CUT = /\[cut: the \w+ had \d+ bytes\]$/;
const NOT_STORED = /^\[not stored: (.*)\]$/s;
const REASON_MAX = 300; // fits the smallest max-payload, or the worker would cut it

export function formatNotStoredNote(reason: string): string {
  return `[not stored: ${reason.slice(0, REASON_MAX)}]`;
}

/** Returns the error for a result that is one of these texts, and otherwise undefined. */
export function errorIfResultNotStored(id: string, result: unknown): MusterError | undefined {
  if (typeof result !== "string") return undefined;
  const subject = `the result of job ${id}`;
  if (CUT.test(result))
    return new MusterError(
      "too_big",
      `${subject} was truncated because it exceeds the broker's max-payload limit`,
    );
  const reason = NOT_STORED.exec(result)?.[1];
  if (reason === undefined) return undefined;
  return new MusterError("invalid_result", `${subject} was not stored: ${reason}`);
}

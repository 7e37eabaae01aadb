// Durations as muster writes them.
import { invalidError } from "./errors.js";

const DURATION = /^(?=\d)(?:(\d+)d)?(?:(\d+)h)?(?:(\d+)m)?(?:(\d+)s)?(?:(\d+)ms)?$/;
const UNITS_MS = [86_400_000, 3_600_000, 60_000, 1000, 1];

/** Returns milliseconds. `what` names the value in the error. */
export function parseDuration(text: unknown, what: string): number {
  const parts = typeof text === "string" && text.length < 24 ? DURATION.exec(text) : null;
  const ms = parts && UNITS_MS.reduce((sum, unit, i) => sum + unit * Number(parts[i + 1] ?? 0), 0);
  if (ms !== null && Number.isSafeInteger(ms)) return ms;
  const shown = typeof text === "string" ? `"${text}"` : String(text);
  throw invalidError(
    `${what} must be a duration string such as "1500ms" or "1h30m" ` +
      `(whole numbers only), got ${shown}`,
  );
}

// The spool's lines in the application's log.
const REPEAT_MS = 60_000;
const loggedAt = new Map<string, number>();

/** A lasting `condition` is logged at most once a minute. */
export function log(level: "warn" | "error", text: string, condition?: string): void {
  if (condition) {
    const lastLoggedAt = loggedAt.get(condition) ?? -Infinity;
    if (performance.now() - lastLoggedAt < REPEAT_MS) return;
    loggedAt.set(condition, performance.now());
  }
  try {
    console[level](`muster: ${text}`);
  } catch {} // an application's broken logger must not end the delivery
}

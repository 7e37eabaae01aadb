export function warn(message: string): void {
  console.error(`muster: ${message}`);
}

/** Ends the command over a mistake that its user can correct. 2 is muster's status for these. */
export function fail(message: string): never {
  warn(message);
  process.exit(2);
}

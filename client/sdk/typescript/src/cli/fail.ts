/** Ends the command over a mistake that its user can correct. 2 is muster's status for these. */
export function fail(message: string): never {
  console.error(`muster: ${message}`);
  process.exit(2);
}

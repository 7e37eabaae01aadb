// Warnings and fatal errors of the `muster` command.
export function warn(message: string): void {
  console.error(`muster: ${message}`);
}

/** Prints a mistake that the user can correct, and exits with muster's status for these, 2. */
export function fail(message: string): never {
  warn(message);
  process.exit(2);
}

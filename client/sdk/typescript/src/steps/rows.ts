// Rules for the rows in which muster stores steps. The runner and the fake share them.
import type { StepRow } from "../backend.js";
import { invalidError } from "../errors.js";
import { checkStepName } from "../options.js";

/** Error codes by which a row of the type `run` tells later runs what has happened. */
export const MARKS = {
  trying: "muster.trying",
  lastTry: "muster.last_try",
  unstored: "muster.unstored",
  givenUp: "muster.given_up",
};

/** Returns the number of the step's next try. An interrupted try is repeated at no cost. */
export function nextTry(row: StepRow | undefined): number {
  const wasInterrupted = [MARKS.trying, MARKS.lastTry].includes(row?.error?.code ?? "");
  return (row?.tries ?? 0) + (wasInterrupted ? 0 : 1);
}

const SIGNALS_MAX = 16;

export function checkSignals(names: readonly string[]): void {
  if (!Array.isArray(names) || !names.length || names.length > SIGNALS_MAX)
    throw invalidError(`the signals option must be a list of 1 to ${SIGNALS_MAX} names`);
  for (const name of names) checkStepName(name, "signal");
}

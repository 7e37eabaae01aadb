/** Returns a function that picks among choices, in the same way in each run. */
export function seededPicker() {
  let seed = 1;
  return <T>(choices: readonly T[]): T => {
    seed = (seed * 48_271) % (2 ** 31 - 1);
    return choices[seed % choices.length] as T;
  };
}

// Finds the values that muster web has hidden in the JSON of a job.

/** muster web puts this in place of a secret (see its setting hide). */
const HIDDEN = '"[hidden]"';

/** The same within BullMQ data that is stored as JSON text. */
const ESCAPED_HIDDEN = '\\"[hidden]\\"';

/** @param {string} text JSON */
export const countHiddenValues = (text) =>
  text.replaceAll(`":${ESCAPED_HIDDEN}`, HIDDEN).split(HIDDEN).length - 1;

/** Makes JSON invalid until its hidden values have been filled in. @param {string} text */
export const unquoteHiddenValues = (text) =>
  text
    .replaceAll(`":${HIDDEN}`, `":${JSON.parse(HIDDEN)}`)
    .replaceAll(`":${ESCAPED_HIDDEN}`, `":${HIDDEN}`);

// Sends spooled lines. If a request is refused as a whole, it finds the lines that are to blame.
import { isExpiryRefusal } from "../../options.js";
import { type Answer, postLines } from "../entry.js";
import { concernsAllJobs, type Failure, isFromProxy, isRefused } from "../failure.js";
import { Call } from "../http.js";
import { expiredJson } from "./line.js";

/** No firewall objects to this line, and `muster web` refuses it without asking a broker. */
const HARMLESS_LINE = '{"kind":"","idempotency_key":"probe","args":null}';

const failuresOf = (answers: Answer[]) => answers.filter((answer) => "error" in answer);
const newCall = () => new Call({ singleTry: true, background: true });
const post = (call: Call, lines: readonly string[]) => postLines(call, lines, false);

/** Returns the first failure that any other job would get too. */
export function findGeneralFailure(answers: Answer[]): Failure | undefined {
  return failuresOf(answers).find(concernsAllJobs);
}

/** Returns an answer for each line. A job that cannot start in time is stored as expired. */
export async function sendSpooled(lines: readonly string[]): Promise<Answer[]> {
  const answers = await sendToAnyUrl(lines);
  const isLate = answers.map((answer) => "error" in answer && isExpiryRefusal(answer.error));
  const expired = lines.filter((_, index) => isLate[index]).map(expiredJson);
  if (!expired.length) return answers;

  const secondAnswers = await sendToAnyUrl(expired);
  return answers.map((answer, index) => (isLate[index] && secondAnswers.shift()) || answer);
}

async function sendToAnyUrl(lines: readonly string[]): Promise<Answer[]> {
  const call = newCall();
  while (true) {
    const answers = await sendToOneUrl(call, lines);
    if (!findGeneralFailure(answers)) return answers;

    const hasUntriedUrl = call.failOver();
    if (!hasUntriedUrl) return answers;
  }
}

async function sendToOneUrl(call: Call, lines: readonly string[]): Promise<Answer[]> {
  const answers = await post(call, lines);
  const [failure] = failuresOf(answers);
  if (!failure) return answers;

  if (isFromProxy(failure) && failure.isHeld) {
    // A single line is sent again too, since the proxy may just have recovered.
    if (await letsOtherJobsThrough(call)) return sendHalves(lines);
    failure.isHeld = false;
    return answers;
  }

  const isRefusedAsWhole = failure.status === 400 || failure.status === 413;
  if (isRefusedAsWhole && lines.length > 1) return sendHalves(lines);
  return answers;
}

async function letsOtherJobsThrough(call: Call): Promise<boolean> {
  const answers = await post(call, [HARMLESS_LINE]);
  return failuresOf(answers).some(isRefused);
}

async function sendHalves(lines: readonly string[]): Promise<Answer[]> {
  const middle = Math.floor(lines.length / 2);
  const answers: Answer[] = [];
  for (const half of [lines.slice(0, middle), lines.slice(middle)]) {
    const failure = findGeneralFailure(answers);
    if (failure) {
      answers.push(...half.map(() => failure));
    } else if (half.length) {
      const send = half.length === 1 ? post : sendToOneUrl;
      const halfAnswers = await send(newCall(), half);
      answers.push(...halfAnswers);
    }
  }
  return answers;
}

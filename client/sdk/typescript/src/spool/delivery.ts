// One pass over the spool's files, in bulk and in order. Each line is stored, refused or held.
import { setImmediate } from "node:timers/promises";
import { Call, type Failure, HELD_CODES, REFUSED_CODES } from "../http.js";
import { reachedNoBroker } from "../outage.js";
import { CHARACTERS_MAX, LINES_MAX, postLines, type Stored } from "../submit.js";
import { ageMsOf, type Folder, ignoreMissing, inGroups, UNFIT } from "./folder.js";
import { joinLines, type Line, parseLine } from "./line.js";
import { log } from "./log.js";

type Answer = Stored | Failure;

const LINES_PER_TURN = 100;

/** Whether the answer is an error that other jobs would get too. */
function endsPass(answer: Answer): answer is Failure {
  if ("id" in answer || answer.status === 413) return false;
  return answer.status === 401 || ![...REFUSED_CODES, ...HELD_CODES].includes(answer.error.code);
}

async function post(lines: readonly string[]): Promise<Answer[]> {
  const call = new Call({ singleTry: true, background: true });
  let answers: Answer[];
  do answers = await postLines(call, lines, false);
  while (answers.some(endsPass) && call.failOver());
  const { status } = answers[0] as Partial<Failure>;
  // One line may be the reason why the whole request was refused.
  if (lines.length > 1 && (status === 400 || status === 413))
    for (const [i, line] of lines.entries()) answers.splice(i, 1, ...(await post([line])));
  return answers;
}

const waitsFor = (line: Line, tags: Set<string>) =>
  line.follows && line.tags.some((tag) => tags.has(tag));

export class Pass {
  networkMs = 0;
  hasHeldLines = false;
  readonly #heldTags = new Set<string>();
  /** The request that is being filled, and the files that wait for its answer. */
  readonly #lines: Line[] = [];
  readonly #tags = new Set<string>();
  readonly #files: [string, Line[]][] = [];
  /** What has been read since the last request, including lines that are not sent. */
  #read = { lines: 0, characters: 0 };

  constructor(private readonly folder: Folder) {}

  /** Delivers the files up to `newest`. Throws if muster takes no jobs, or if a read fails. */
  async run(newest: string): Promise<void> {
    for (const name of await this.folder.sortedNames(newest)) {
      const rawLines = await this.folder.read(name).catch(ignoreMissing);
      if (!rawLines) continue;
      const lines: Line[] = [];
      for (const raw of rawLines) lines.push(await this.#add(parseLine(raw, ageMsOf(name))));
      this.#files.push([name, lines]);
    }
    await this.#flush();
  }

  async #add(line: Line): Promise<Line> {
    const { lines, characters } = this.#read;
    const isFull = lines === LINES_MAX || characters + line.raw.length > CHARACTERS_MAX;
    if (isFull || waitsFor(line, this.#tags)) await this.#flush();
    this.#read.characters += line.raw.length;
    if (++this.#read.lines % LINES_PER_TURN === 0) await setImmediate();
    const isHeld = waitsFor(line, this.#heldTags);
    for (const tag of line.tags) (isHeld ? this.#heldTags : this.#tags).add(tag);
    if (!isHeld && !line.refusal) this.#lines.push(line);
    return line;
  }

  async #flush(): Promise<void> {
    const lines = this.#lines.splice(0);
    this.#tags.clear();
    this.#read = { lines: 0, characters: 0 };
    const began = performance.now();
    const answers = lines.length ? await post(lines.map(({ json }) => json)) : [];
    this.networkMs += performance.now() - began;
    for (const [i, answer] of answers.entries()) this.#record(lines[i] as Line, answer);
    await inGroups(this.#files.splice(0), (file) => this.#finish(...file).catch(this.#holdFile));
    const failure = answers.find(endsPass);
    if (failure) throw failure.error;
  }

  #record(line: Line, answer: Answer): void {
    line.stored = "id" in answer;
    if ("id" in answer) return;
    const { code, message } = answer.error;
    if (REFUSED_CODES.includes(code)) line.refusal = `${code}: ${message}`;
    if (line.refusal) return;
    this.hasHeldLines = true;
    for (const tag of line.tags) this.#heldTags.add(tag);
    if (code === "bad_answer" || !reachedNoBroker(answer))
      log("error", `jobs wait in ${this.folder.path}: ${code}: ${message}`, code);
  }

  /** On a full disk, delivering the later files is what makes room. */
  readonly #holdFile = ({ code, message }: NodeJS.ErrnoException): void => {
    if (code === "ENOENT") return; // another process has delivered it
    this.hasHeldLines = true;
    log("error", `jobs wait in ${this.folder.path}: ${message}`, "file");
  };

  async #finish(name: string, lines: Line[]): Promise<void> {
    if (!lines.length) return this.folder.refuse(name, [UNFIT]);
    const refused = lines.filter(({ refusal }) => refusal);
    const reasons = refused.map(({ refusal }) => String(refusal));
    let left = lines.filter(({ stored }) => !stored);
    try {
      if (refused.length) await this.folder.refuse(name, reasons, joinLines(refused));
      left = left.filter(({ refusal }) => !refusal);
    } finally {
      if (!left.length) await this.folder.remove(name);
      else if (left.length < lines.length) await this.folder.replace(name, joinLines(left));
    }
  }
}

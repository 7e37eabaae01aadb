// Delivers the spool's files, in bulk and in order. Each line is stored, refused or held.
import fs from "node:fs";
import { setImmediate } from "node:timers/promises";
import { Call, type Failure, REFUSAL_CODES, TOO_OLD_CODES } from "../http.js";
import { reachedNoBroker } from "../outage.js";
import { CHARACTERS_MAX, LINES_MAX, postLines, type Stored } from "../submit.js";
import { ageMsOf, FILE_MAX_BYTES, type Folder, inGroups } from "./folder.js";
import { joinLines, type Line, parseLine, splitLines } from "./line.js";
import { log } from "./log.js";

const HELD_CODES = ["queue_full", "parked_full", "too_many_lanes", "shard_away", "denied"];
const TIME_SLICE_MS = 4;

/** Whether the answer is an error that other jobs would get too. */
function endsPass(answer: Stored | Failure): answer is Failure {
  if ("id" in answer || answer.status === 403 || answer.status === 413) return false;
  const codesOfOneLine = [...REFUSAL_CODES, ...HELD_CODES, ...TOO_OLD_CODES];
  return answer.status === 401 || !codesOfOneLine.includes(answer.error.code);
}

/** Whether the request was refused as a whole, perhaps because of one line. */
function isBadRequest(answer: Stored | Failure): boolean {
  if ("id" in answer) return false;
  const isForeign = answer.error.code === "bad_answer"; // such as a firewall's 403
  return answer.status === 413 || answer.status === (isForeign ? 403 : 400);
}

async function post(lines: readonly string[]): Promise<(Stored | Failure)[]> {
  const call = new Call({ singleTry: true, background: true });
  let answers: (Stored | Failure)[];
  do answers = await postLines(call, lines, false);
  while (answers.some(endsPass) && call.failOver());
  if (lines.length === 1 || !answers.every(isBadRequest)) return answers;
  const half = lines.length >> 1;
  return [...(await post(lines.slice(0, half))), ...(await post(lines.slice(half)))];
}

/** A request that is being filled, and the files that wait for its answer. */
class Bulk {
  readonly lines: Line[] = [];
  readonly tags = new Set<string>();
  readonly files = new Map<string, Line[]>();
  linesInFiles = 0;
  #size = 0;

  accepts({ json, needs }: Line): boolean {
    const fits = this.lines.length < LINES_MAX && this.#size + json.length < CHARACTERS_MAX;
    return fits && !needs.some((tag) => this.tags.has(tag));
  }

  add(line: Line): void {
    this.lines.push(line);
    this.#size += line.json.length + 1;
    for (const tag of line.provides) this.tags.add(tag);
  }
}

export class Delivery {
  /** The last request has failed, so the next is a probe with one line. */
  failed = false;
  readonly #folder: Folder;
  #bulk = new Bulk();
  /** Held files are skipped until `#retryAt`, and so is whatever needs their tags. */
  readonly #heldFiles = new Set<string>();
  readonly #heldTags = new Set<string>();
  #retryAt = 0;
  /** The lines that are left of files that could not be deleted or replaced. */
  readonly #remains = new Map<string, Buffer>();
  #yieldAt = 0;

  constructor(folder: Folder) {
    this.#folder = folder;
  }

  /** Delivers these files. Throws if muster takes no jobs at all. */
  async pass(names: Iterable<string>): Promise<void> {
    const began = performance.now();
    const isRetry = began >= this.#retryAt || !this.#heldFiles.size || this.failed;
    if (isRetry) for (const held of [this.#heldFiles, this.#heldTags]) held.clear();
    for (const name of names) {
      if (!this.#heldFiles.has(name)) await this.#addFile(name);
      await this.#shareEventLoop();
    }
    await this.#flush();
    const now = performance.now();
    if (isRetry) this.#retryAt = now + Math.min(Math.max(1000, 10 * (now - began)), 30_000);
  }

  async #shareEventLoop(): Promise<void> {
    if (performance.now() < this.#yieldAt) return;
    await setImmediate();
    this.#yieldAt = performance.now() + TIME_SLICE_MS;
  }

  async #read(name: string): Promise<string[] | undefined> {
    const size = this.#folder.sizeIfOwn(name);
    if (size === undefined) return undefined;
    if (size > 0 && size <= FILE_MAX_BYTES) {
      const lines = splitLines(
        this.#remains.get(name) ?? fs.readFileSync(this.#folder.pathOf(name)),
      );
      if (lines) return lines;
    }
    const problem = size ? "exceeds 64 MiB or 100,000 lines; split it" : "is empty";
    await this.#folder.refuse(name, [`the file ${problem}`]);
    return undefined;
  }

  async #addFile(name: string): Promise<void> {
    const rawLines = await this.#read(name).catch((error) => this.#holdFile(name, error));
    if (!rawLines) return;
    const lines: Line[] = [];
    for (const raw of rawLines) {
      const line = parseLine(raw, ageMsOf(name));
      lines.push(line);
      if (!line.refusal) await this.#addLine(line);
      await this.#shareEventLoop();
    }
    this.#bulk.files.set(name, lines);
    this.#bulk.linesInFiles += lines.length;
    if (this.#bulk.linesInFiles >= LINES_MAX) await this.#flush();
  }

  async #addLine(line: Line): Promise<void> {
    if (this.failed || !this.#bulk.accepts(line)) await this.#flush();
    if (line.needs.some((tag) => this.#heldTags.has(tag))) this.#holdLine(line);
    else this.#bulk.add(line);
  }

  #holdLine({ provides }: Line): void {
    for (const tag of provides) this.#heldTags.add(tag);
  }

  #holdFile(name: string, error: NodeJS.ErrnoException): undefined {
    if (error.code === "EMFILE") throw error; // it will pass, and later files must not overtake
    if (!this.#folder.has(name)) return; // another process has delivered it
    this.#heldFiles.add(name);
    log("error", `${this.#folder.pathOf(name)} stays in the spool: ${error}`, "file");
  }

  async #flush(): Promise<void> {
    const { lines, files } = this.#bulk;
    this.#bulk = new Bulk();
    const answers = lines.length ? await post(lines.map(({ json }) => json)) : [];
    for (const [i, answer] of answers.entries()) this.#record(lines[i] as Line, answer);
    await inGroups([...files], ([name, all]) =>
      this.#finishFile(name, all).catch((error) => this.#holdFile(name, error)),
    );
    const failure = answers.find(endsPass);
    if (failure) throw failure.error;
    if (lines.length) this.failed = false;
  }

  #record(line: Line, answer: Stored | Failure): void {
    if ("id" in answer) {
      line.stored = true;
      return;
    }
    const { code, message } = answer.error;
    if (REFUSAL_CODES.includes(code)) line.refusal = `${code}: ${message}`;
    else this.#holdLine(line);
    if (!line.refusal && (code === "bad_answer" || !reachedNoBroker(answer)))
      log("error", `jobs wait in ${this.#folder.path}: ${code}: ${message}`, code);
  }

  async #finishFile(name: string, lines: Line[]): Promise<void> {
    const refused = lines.filter(({ refusal }) => refusal);
    const held = lines.filter(({ stored, refusal }) => !stored && !refusal);
    if (held.length) this.#heldFiles.add(name);
    if (held.length && held.length === lines.length) return;
    if (refused.length) {
      this.#remains.set(name, joinLines(lines.filter(({ stored }) => !stored)));
      const reasons = refused.map(({ refusal }) => String(refusal));
      await this.#folder.refuse(name, reasons, joinLines(refused));
    }
    const rest = joinLines(held);
    this.#remains.set(name, rest);
    if (held.length) await this.#folder.replace(name, rest);
    else await this.#folder.remove(name);
    this.#remains.delete(name);
  }
}

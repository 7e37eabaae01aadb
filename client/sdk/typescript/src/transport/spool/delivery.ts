// One pass over the spool's files, in bulk and in order. Each line is stored, refused or held.
import { setImmediate } from "node:timers/promises";
import { type Answer, LINES_MAX, SMALL_REQUEST_BYTES } from "../entry.js";
import { type Failure, isFromProxy, isRefused } from "../failure.js";
import type { BlockedLines } from "./blocked-lines.js";
import { type Folder, ignoreMissing, inGroups, UNFIT } from "./folder.js";
import { joinLines, type Line, parseLine } from "./line.js";
import { log } from "./log.js";
import { findGeneralFailure, sendSpooled } from "./sender.js";

interface ReadFile {
  name: string;
  lines: Line[];
  heldBy?: Failure;
}

const LINES_PER_TURN = 100;
/** How many held files the log names for each error code. */
const NAMED_FILES_MAX = 3;
/** Requests start small and double in size, so that a pass makes progress on a slow link. */
const FIRST_REQUEST_BYTES = 64 << 10;

const waitsFor = (line: Line, tags: Set<string>) => line.awaitedTags.some((tag) => tags.has(tag));

export class Pass {
  networkMs = 0;
  hasHeldLines = false;
  /** A line is held for a reason that may clear up on its own. */
  isWorthRetrying = false;
  /** The failure that has ended the pass, since it concerns all lines. */
  failure: Failure | undefined;
  readonly #heldFilesByCode = new Map<string, number>();
  readonly #heldTags = new Set<string>();
  #bytesMax = FIRST_REQUEST_BYTES;
  /** The request that is being filled, and the files that wait for its answer. */
  readonly #lines: { file: ReadFile; line: Line }[] = [];
  readonly #tags = new Set<string>();
  readonly #files: ReadFile[] = [];
  /** What has been read since the last request, including lines that are not sent. */
  #read = { lines: 0, bytes: 0 };

  constructor(
    private readonly folder: Folder,
    private readonly blocked: BlockedLines,
    /** Gets the name of the file for each job that muster did not have yet. */
    private readonly onStored: (name: string) => void,
  ) {}

  /** Delivers the files up to `newest`. Throws if muster takes no jobs, or if a read fails. */
  async run(newest: string): Promise<void> {
    await this.blocked.beginPass();
    for (const name of await this.folder.sortedNames(newest)) {
      if (this.failure) break;
      await this.#addFile(name);
    }
    await this.#flush();
    if (this.failure) throw this.failure.error;
  }

  async #addFile(name: string): Promise<void> {
    const rawLines = await this.folder.read(name).catch(ignoreMissing);
    if (!rawLines) return;
    const file: ReadFile = { name, lines: [] };
    for (const raw of rawLines) await this.#addLine(file, parseLine(raw, name));
    this.#files.push(file);
  }

  async #addLine(file: ReadFile, line: Line): Promise<void> {
    const { lines, bytes } = this.#read;
    const isFull = lines === LINES_MAX || bytes + line.raw.length > this.#bytesMax;
    if (isFull || waitsFor(line, this.#tags)) await this.#flush();

    this.#read.bytes += line.raw.length;
    this.#read.lines++;
    if (this.#read.lines % LINES_PER_TURN === 0) await setImmediate();

    file.lines.push(line);
    if (line.refusal) return;

    const blockedBy = this.blocked.failureOf(line.raw);
    if (blockedBy) file.heldBy = blockedBy;
    const mustWait = blockedBy || this.failure || waitsFor(line, this.#heldTags);
    if (mustWait) return this.#hold(line);

    for (const tag of line.tags) this.#tags.add(tag);
    this.#lines.push({ file, line });
  }

  #hold(line: Line): void {
    this.hasHeldLines = true;
    for (const tag of line.tags) this.#heldTags.add(tag);
  }

  async #flush(): Promise<void> {
    const lines = this.#lines.splice(0);
    this.#tags.clear();
    this.#read = { lines: 0, bytes: 0 };

    const began = performance.now();
    let answers: Answer[] = [];
    if (lines.length) {
      answers = await sendSpooled(lines.map(({ line }) => line.json));
      this.#bytesMax = Math.min(2 * this.#bytesMax, SMALL_REQUEST_BYTES);
    }
    this.networkMs += performance.now() - began;

    this.failure ??= findGeneralFailure(answers);
    for (const [i, { file, line }] of lines.entries()) {
      this.#record(file, line, answers[i] as Answer);
    }

    const files = this.#files.splice(0);
    await inGroups(files, (file) => this.#finish(file).catch(this.#holdFile));
  }

  #record(file: ReadFile, line: Line, answer: Answer): void {
    if ("id" in answer) {
      line.stored = true;
      if (!answer.duplicate) this.onStored(file.name);
    } else if (isRefused(answer)) {
      line.refusal = `${answer.error.code}: ${answer.error.message}`;
    } else {
      this.#hold(line);
      if (answer.isHeld) this.#noteCause(file, line, answer);
    }
  }

  #noteCause(file: ReadFile, line: Line, failure: Failure): void {
    file.heldBy = failure;
    if (isFromProxy(failure)) this.blocked.add(line.raw, failure);
    else if (failure.temporary) this.isWorthRetrying = true;
  }

  #reportHeld(name: string, { error: { code, message } }: Failure): void {
    const count = (this.#heldFilesByCode.get(code) ?? 0) + 1;
    this.#heldFilesByCode.set(code, count);
    const text = `cannot deliver spooled jobs in ${this.folder.pathOf(name)}: ${code}: ${message}`;
    if (count <= NAMED_FILES_MAX) log("error", text, `${code} ${count}`);
  }

  /** On a full disk, delivering the later files is what makes room. */
  readonly #holdFile = ({ code, message }: NodeJS.ErrnoException): void => {
    if (code === "ENOENT") return; // another process has delivered it
    this.hasHeldLines = true;
    log("error", `cannot deliver spooled jobs in ${this.folder.path}: ${message}`, "file");
  };

  async #finish({ name, lines, heldBy }: ReadFile): Promise<void> {
    if (heldBy) this.#reportHeld(name, heldBy);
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

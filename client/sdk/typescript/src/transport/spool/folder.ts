// The spool's folder, with files named TIME-WRITER-BYTES.jsonl. Reads and writes are synchronous,
// which is cheaper than the thread pool. Listings, syncs and deletions can be slow, so they use it.
import fs from "node:fs";
import { state } from "../../state.js";
import { log } from "./log.js";

const DEFAULT_MAX_FILES = 100_000;
const DEFAULT_MAX_BYTES = 2 ** 30;
const FILE_MAX_BYTES = 64 << 20;
const FILE_MAX_LINES = 10_000;
export const UNFIT = "the file is empty, unreadable or too large (limits: 64 MiB, 10,000 lines)";
const BLANK = /^(\xef\xbb\xbf)?\s*$/;
const NAME = /^\d{16}-[0-9a-f]{8}-\d+\.jsonl$/;
const ABANDONED_MS = 3_600_000;
const RUN_LENGTH = 20_000;
const GROUP_SIZE = 16;

export const timeOf = (name: string) => Number(name.slice(0, 16));
const randomWriter = () => crypto.randomUUID().slice(0, 8);

export function ageMsOf(name: string): number {
  const submittedAtMs = Math.floor(timeOf(name) / 1000);
  return Math.max(0, Date.now() - submittedAtMs);
}

function bytesOf(name: string): number {
  const lastField = name.slice(name.lastIndexOf("-") + 1);
  return Number.parseInt(lastField, 10);
}

/** Whether this is a temporary file whose writer died before it could rename it. */
function isAbandoned(name: string): boolean {
  if (!name.startsWith(".")) return false;
  const finalName = name.slice(1);
  return NAME.test(finalName) && ageMsOf(finalName) > ABANDONED_MS;
}

let nextTime = 0;

/** Reserves `count` microseconds from now on. Date.now() alone would not order two processes. */
export function reserveTime(count: number): number {
  const wallMs = Date.now();
  const preciseMs = performance.timeOrigin + performance.now();
  const fraction = Math.min(Math.max(preciseMs - wallMs, 0), 1);
  const now = Math.floor((wallMs + fraction) * 1000);

  const time = Math.max(now, nextTime);
  nextTime = time + count;
  return time;
}

/** Another process may deliver a file at any time. */
export function ignoreMissing(error: unknown): undefined {
  if (!["ENOENT", "ENOTDIR"].includes(Object(error).code)) throw error;
}

function orElse<Value>(read: () => Value, fallback: Value): Value {
  try {
    return read();
  } catch {
    return fallback;
  }
}

async function* namesIn(path: string): AsyncGenerator<string> {
  const entries = await fs.promises.opendir(path, { bufferSize: 256 }).catch(ignoreMissing);
  for await (const { name } of entries ?? []) yield name;
}

function openForSync(path: string): Promise<fs.promises.FileHandle | undefined> {
  // Windows syncs only what is open for writing, and no folders.
  if (process.platform === "win32") return fs.promises.open(path, "r+").catch(() => undefined);
  return fs.promises.open(path).catch(ignoreMissing);
}

async function syncPath(path: string): Promise<void> {
  const handle = await openForSync(path);
  const error = await handle?.sync().catch((error) => error);
  await handle?.close();
  if (error && error.code !== "EINVAL") throw error; // some file systems cannot sync a folder
}

/** Gives the thread pool a few items at a time, so that the application's calls get their turn. */
export async function inGroups<Item>(
  items: readonly Item[],
  action: (item: Item) => Promise<unknown>,
): Promise<void> {
  for (let begin = 0; begin < items.length; begin += GROUP_SIZE) {
    const group = items.slice(begin, begin + GROUP_SIZE);
    await Promise.all(group.map(action));
  }
}

const packRun = (names: string[]) => Buffer.from(`${names.sort().join("\n")}\n`);

/** Merges sorted runs, each with a name on each line. Runs compare as their first names do. */
function* merge(runs: Buffer[]): Generator<string> {
  while (runs.length) {
    runs.sort(Buffer.compare);
    const run = runs.shift() as Buffer;
    const end = run.indexOf("\n");
    if (end <= 0) continue;
    runs.push(run.subarray(end + 1));
    yield run.toString("latin1", 0, end);
  }
}

class Usage {
  files = 0;
  bytes = 0;
  oldest = "";
  newest = "";

  add(name: string): void {
    this.files++;
    this.bytes += bytesOf(name);
    if (!this.oldest || name < this.oldest) this.oldest = name;
    if (name > this.newest) this.newest = name;
  }
}

export class Folder {
  /** This process's files that are not synced yet. */
  readonly unsynced = new Set<string>();
  /** The last survey, with this process's writes and deletions since. */
  usage: Usage | undefined;
  readonly #writer = randomWriter();
  #survey: Promise<Usage> | undefined;
  readonly #writtenInSurvey = new Set<string>();

  constructor(readonly path: string) {}

  pathOf(name: string): string {
    return `${this.path}/${name}`;
  }

  has(name: string | undefined): boolean {
    return name !== undefined && fs.existsSync(this.pathOf(name));
  }

  /** Whether the file is from this process. */
  hasWritten(name: string): boolean {
    return NAME.test(name) && name.split("-")[1] === this.#writer;
  }

  #statIfOwn(name: string): fs.Stats | undefined {
    const stats = fs.lstatSync(this.pathOf(name), { throwIfNoEntry: false });
    if (!stats) return undefined;

    const ownUid = process.geteuid?.() ?? 0;
    if (stats.isFile() && stats.uid === ownUid) return stats;

    const problem = "it belongs to another user or is not a regular file";
    log("warn", `${this.pathOf(name)} was skipped: ${problem}`, "foreign");
    return undefined;
  }

  ensureWritable(): void {
    fs.mkdirSync(this.path, { recursive: true, mode: 0o700 });
    fs.accessSync(this.path, fs.constants.W_OK);
  }

  /** Returns the lines of a file of this user, as Latin-1. An unfit one has no lines. */
  async read(name: string): Promise<string[] | undefined> {
    const stats = this.#statIfOwn(name);
    if (!stats) return undefined;

    const isReadable = (stats.mode & 0o400) !== 0;
    if (!isReadable || stats.size > FILE_MAX_BYTES) return [];

    const text = fs.readFileSync(this.pathOf(name), "latin1");
    const lines = text.replace(/\n$/, "").split("\n", FILE_MAX_LINES + 1);
    if (lines.length > FILE_MAX_LINES) return [];
    return lines.filter((raw) => !BLANK.test(raw));
  }

  /** Yields the names in no order. */
  async *namesBefore(time: number): AsyncGenerator<string> {
    try {
      for await (const name of namesIn(this.path))
        if (NAME.test(name) && timeOf(name) < time) yield name;
    } catch {} // the next survey logs the error
  }

  async hasFileBefore(time: number): Promise<boolean> {
    for await (const name of this.namesBefore(time)) {
      const stats = orElse(() => this.#statIfOwn(name), undefined);
      if (stats) return true;
    }
    return false;
  }

  survey(): Promise<Usage> {
    this.#survey ??= this.#count().finally(() => {
      this.#survey = undefined;
      this.#writtenInSurvey.clear();
    });
    return this.#survey;
  }

  async #count(): Promise<Usage> {
    const usage = new Usage();
    for await (const name of namesIn(this.path)) {
      if (NAME.test(name) && !this.#writtenInSurvey.has(name)) usage.add(name);
      if (isAbandoned(name)) await fs.promises.unlink(this.pathOf(name)).catch(() => {});
    }
    for (const name of this.#writtenInSurvey) usage.add(name);
    this.usage = usage;
    return usage;
  }

  async countRefused(): Promise<number> {
    let count = 0;
    for await (const name of namesIn(this.pathOf("refused"))) {
      if (name.endsWith(".jsonl")) count++;
    }
    return count;
  }

  /** Sorts in runs, which neither block the event loop nor need an object for each name. */
  async sortedNames(newest: string): Promise<Iterable<string>> {
    const runs: Buffer[] = [];
    const run: string[] = [];
    for await (const name of namesIn(this.path)) {
      if (NAME.test(name) && name <= newest) run.push(name);
      if (run.length === RUN_LENGTH) runs.push(packRun(run.splice(0)));
    }
    return merge([...runs, packRun(run)]);
  }

  #checkRoom(size: number): void {
    const maxFiles = state.config.spoolMaxFiles ?? DEFAULT_MAX_FILES;
    const maxBytes = state.config.spoolMaxBytes ?? DEFAULT_MAX_BYTES;
    const { files, bytes } = this.usage ?? new Usage();

    if (size > FILE_MAX_BYTES) throw new Error("the job is larger than 64 MiB");
    if (files >= maxFiles) throw new Error("the spool is full; increase spoolMaxFiles");
    if (bytes + size > maxBytes) throw new Error("the spool is full; increase spoolMaxBytes");
  }

  /** Writes a file without a sync, and returns its name. */
  write(time: number, text: string): string {
    const size = Buffer.byteLength(text);
    this.#checkRoom(size);

    const paddedTime = String(time).padStart(16, "0");
    const name = `${paddedTime}-${this.#writer}-${size}.jsonl`;
    const hidden = this.pathOf(`.${name}`);
    try {
      this.#create(hidden, text);
      fs.renameSync(hidden, this.pathOf(name));
    } catch (error) {
      fs.rmSync(hidden, { force: true });
      throw error;
    }

    this.usage?.add(name);
    if (this.#survey) this.#writtenInSurvey.add(name);
    this.unsynced.add(name);
    return name;
  }

  #create(path: string, data: string | Buffer): void {
    const write = () => fs.writeFileSync(path, data, { flag: "wx", mode: 0o600 });
    try {
      write();
    } catch (error) {
      ignoreMissing(error);
      this.ensureWritable();
      write();
    }
  }

  async sync(names: readonly string[]): Promise<void> {
    await inGroups(names, (name) => syncPath(this.pathOf(name)));
    if (names.length) await syncPath(this.path);
    for (const name of names) this.unsynced.delete(name);
  }

  syncAtExit(): void {
    if (!this.unsynced.size) return;
    for (const name of [...this.unsynced, "."]) {
      try {
        const fd = fs.openSync(this.pathOf(name), "r");
        fs.fsyncSync(fd);
        fs.closeSync(fd);
      } catch {} // another process has delivered it
    }
  }

  countWrittenJobsSync(): number {
    const names = orElse(() => fs.readdirSync(this.path), []);
    let jobs = 0;
    for (const name of names.filter((one) => this.hasWritten(one))) {
      const text = orElse(() => fs.readFileSync(this.pathOf(name), "latin1"), "");
      jobs += text.split("\n").length - 1;
    }
    return jobs;
  }

  async remove(name: string): Promise<void> {
    await fs.promises.unlink(this.pathOf(name));
    this.unsynced.delete(name);
    if (!this.usage) return;
    this.usage.files--;
    this.usage.bytes -= bytesOf(name);
  }

  async replace(name: string, data: Buffer): Promise<void> {
    const hidden = this.pathOf(`.${Date.now() * 1000}-${randomWriter()}-${data.length}.jsonl`);
    try {
      this.#create(hidden, data);
      await syncPath(hidden);
      fs.renameSync(hidden, this.pathOf(name));
    } finally {
      fs.rmSync(hidden, { force: true });
    }
  }

  /** A refusal that has failed halfway is repeated, and must leave no fragment or second copy. */
  async #appendOnce(name: string, data: Buffer): Promise<void> {
    const old = this.has(name) ? fs.readFileSync(this.pathOf(name)) : Buffer.alloc(0);
    const isAppended = data.equals(old.subarray(-data.length));
    if (!isAppended) await this.replace(name, Buffer.concat([old, data]));
  }

  /** Puts these lines into refused/, or else the whole file. */
  async refuse(name: string, reasons: string[], lines?: Buffer): Promise<void> {
    const target = this.pathOf(`refused/${name}`);
    fs.mkdirSync(this.pathOf("refused"), { recursive: true, mode: 0o700 });

    const explanation = Buffer.from(`${reasons.join("\n")}\n`);
    await this.#appendOnce(`refused/${name}.txt`, explanation);
    if (lines) await this.#appendOnce(`refused/${name}`, lines);
    else fs.renameSync(this.pathOf(name), target);

    await this.sync(["refused"]);
    log("error", `undeliverable spooled jobs were moved to ${target}: ${reasons[0]}`);
  }
}

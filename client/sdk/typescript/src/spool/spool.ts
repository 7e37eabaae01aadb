// The spool: a submit that muster cannot take becomes a file, which is delivered later.
import { resolve } from "node:path";
import { MusterError } from "../errors.js";
import { checkSettings } from "../http.js";
import { snakeCaseKeys } from "../options.js";
import { checkPayloadSize } from "../payload.js";
import type { SpoolBackend, SpoolStatus } from "../spooled.js";
import { readEnv, state } from "../state.js";
import {
  type Entry,
  failUnsettled,
  type NewJobs,
  Outbox,
  sendDirectly,
  splitIntoRequests,
  tryEachUrl,
  unsettled,
} from "../submit.js";
import { Background, poll } from "./background.js";
import { ageMsOf, Folder } from "./folder.js";
import { followsOthers } from "./line.js";
import { log } from "./log.js";
import { checkOptionRules } from "./option-rules.js";

interface Submit {
  jobs: NewJobs;
  entries: Entry[];
  /** Its start in Unix microseconds, which names its files. */
  time: number;
  /** Its start by `performance.now()`. */
  began: number;
}

type Reason = { always?: boolean; cause?: Error | undefined };

const TRY_MS = 1000;
const UNSYNCED_MAX = 1000;

let nextTime = 0;

/** Reserves `count` microseconds from now on. Date.now() alone would not order two processes. */
function reserveTime(count: number): number {
  const wall = Date.now();
  const fraction = Math.min(Math.max(performance.timeOrigin + performance.now() - wall, 0), 1);
  const time = Math.max(Math.floor((wall + fraction) * 1000), nextTime);
  nextTime = time + count;
  return time;
}

const follows = ({ jobs }: Submit) =>
  followsOthers(snakeCaseKeys({ ...jobs.options, ...jobs.keys?.[0] }));

class Spool implements SpoolBackend {
  readonly #folder: Folder;
  readonly #background: Background;
  readonly #plain = new Outbox<Submit>((all) => this.#tryOrSpool(all));
  // One try at a time, so that no job of a group overtakes an earlier one that ends in the spool.
  readonly #grouped = new Outbox<Submit>((all) => this.#tryOrSpool(all), { overlap: false });
  #lastWait = Promise.resolve(true);

  constructor(dir: string) {
    this.#folder = new Folder(resolve(/* turbopackIgnore: true */ dir));
    this.#background = new Background(this.#folder, () => !state.fake && currentSpool() === this);
  }

  submit(jobs: NewJobs, entries: Entry[]): void {
    const submit = { jobs, entries, time: reserveTime(entries.length), began: performance.now() };
    const mode = jobs.spool ?? state.config.spool;
    if (mode === false) void this.#bypass(submit, entries, !entries[0]?.hasOwnKey);
    else if (mode === "always") void this.#spool([submit], { always: true });
    else (entries[0]?.grouped ? this.#grouped : this.#plain).add(submit);
  }

  async status(): Promise<SpoolStatus> {
    const { files, bytes, oldest } = await this.#folder.survey();
    const oldestAgeS = oldest ? ageMsOf(oldest) / 1000 : 0;
    return { files, bytes, oldestAgeS, refused: await this.#folder.countRefused() };
  }

  #hasFileBefore(time: number): Promise<boolean> {
    return this.#folder.hasFileBefore(time).catch(() => false); // the next survey logs the error
  }

  async #tryOrSpool(submits: Submit[]): Promise<void> {
    if (this.#folder.has(this.#background.outageFile)) return this.#spool(submits, {});
    const isBehind = submits.some(follows) && (await this.#hasFileBefore(Infinity));
    const free = submits.filter((submit) => !(isBehind && follows(submit)));
    const cause = await this.#try(free).catch((error: Error) => error);
    const left = submits.filter(({ entries }) => unsettled(entries).length);
    if (left.length) await this.#spool(left, { cause });
  }

  async #try(submits: Submit[]): Promise<Error | undefined> {
    let waitedMs = performance.now() - (submits[0]?.began ?? 0);
    for (const part of splitIntoRequests(submits.flatMap(({ entries }) => entries))) {
      const error = await tryEachUrl(part, false, Math.max(TRY_MS - waitedMs, TRY_MS / 4));
      if (error) return error;
      waitedMs = 0;
    }
    return undefined;
  }

  async #spool(submits: Submit[], { always, cause }: Reason): Promise<void> {
    if (!this.#folder.usage) await this.#folder.survey().catch(() => {}); // the write will say why
    const files = submits.flatMap((submit) => this.#write(submit));
    for (const { name } of files) this.#background.noteFile(name);
    if (files.length && (cause || this.#background.outageFile)) this.#background.noteOutage(cause);
    try {
      if (!always || this.#folder.unsynced.size > UNSYNCED_MAX)
        await this.#folder.sync(files.map(({ name }) => name));
      for (const { part } of files)
        for (const entry of part) entry.settle({ idempotencyKey: entry.key });
    } catch (error) {
      for (const { submit, part } of files) this.#fallBack(submit, part, error as Error);
    }
  }

  /** Fails the jobs that muster would certainly refuse. */
  #check({ jobs: { definition, options, keys, args }, entries }: Submit): void {
    for (const [i, entry] of entries.entries()) {
      try {
        checkSettings();
        const ownKey = entry.hasOwnKey && { idempotencyKey: entry.key };
        checkOptionRules(definition.kind, { ...options, ...keys?.[i], ...ownKey });
        checkPayloadSize(definition.kind, args[i] as string, this.#background.maxPayload);
      } catch (error) {
        failUnsettled([entry], error as MusterError);
      }
    }
  }

  #write(submit: Submit): { submit: Submit; part: Entry[]; name: string }[] {
    this.#check(submit);
    const parts = splitIntoRequests(unsettled(submit.entries));
    const files = [];
    try {
      for (const part of parts) {
        const name = this.#folder.write(
          submit.time++,
          part.map(({ line }) => `${line}\n`).join(""),
        );
        for (const entry of part) entry.mayExist = true;
        files.push({ submit, part, name });
      }
    } catch (error) {
      this.#fallBack(submit, parts.slice(files.length).flat(), error as Error);
    }
    return files;
  }

  #fallBack(submit: Submit, entries: Entry[], { message }: Error): void {
    log("error", `the spool in ${this.#folder.path} cannot take a job: ${message}`, "write");
    void this.#bypass(submit, entries, false);
  }

  /** Sends jobs as without a spool, unless they would overtake spooled ones. */
  async #bypass(submit: Submit, entries: Entry[], temporary: boolean): Promise<void> {
    const send = () => sendDirectly(entries, { temporary, patient: false });
    if (!follows(submit)) return send();
    const isNext = async () => !(await this.#hasFileBefore(submit.time));
    const end = performance.now() + TRY_MS;
    // Listings end in any order, so each waits for the one before.
    this.#lastWait = this.#lastWait.then(() => poll(isNext, end));
    if (await this.#lastWait) return send();
    const message = `it must follow jobs that still wait in the spool in ${this.#folder.path}`;
    failUnsettled(entries, new MusterError("spool_behind", message));
  }
}

const spools = new Map<string, Spool>();

/** Returns the spool of the configured folder, if there is one, and starts its delivery. */
export function currentSpool(): SpoolBackend | undefined {
  const dir = state.config.spoolDir ?? readEnv("MUSTER_SPOOL");
  if (dir && !spools.has(dir)) spools.set(dir, new Spool(dir));
  return dir ? spools.get(dir) : undefined;
}

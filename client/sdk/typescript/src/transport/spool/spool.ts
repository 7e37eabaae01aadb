// The spool: a submit that muster cannot take becomes a file, which is delivered later.
import { resolve } from "node:path";
import type { NewJobs } from "../../backend.js";
import { MusterError } from "../../errors.js";
import type { SpoolStatus } from "../../info.js";
import type { SpoolMode } from "../../options.js";
import { readEnv, state } from "../../state.js";
import { type Entry, failUnsettled, splitIntoRequests, unsettled } from "../entry.js";
import { concernsAllJobs } from "../failure.js";
import { checkSettings } from "../http.js";
import { Outbox, sendAllInOrder, sendDirectly, tryEachUrl } from "../outbox.js";
import { checkPayloadSize } from "../precheck.js";
import { Background, pause } from "./background.js";
import { ageMsOf, Folder, reserveTime } from "./folder.js";
import { followsOthers } from "./line.js";
import { log } from "./log.js";
import { checkOptionRules } from "./option-rules.js";

interface Submit {
  jobs: NewJobs;
  entries: Entry[];
  mode: SpoolMode;
  /** Its start in Unix microseconds, which names its files. */
  time: number;
  /** Its start by `performance.now()`. */
  began: number;
}

const TRY_MS = 1000;
const UNSYNCED_MAX = 1000;

const follows = ({ jobs }: Submit) => followsOthers(jobs.options);
const openEntries = (submits: Submit[]) => submits.flatMap(({ entries }) => unsettled(entries));

export class Spool {
  readonly #folder: Folder;
  readonly #background: Background;
  readonly #plain = new Outbox<Submit>((all) => this.#tryOrSpool(all));
  readonly #always = new Outbox<Submit>((all) => this.#spool(all));
  // Jobs of groups and batches take turns, so that none overtakes one that goes another way.
  readonly #grouped = new Outbox<Submit>((all) => this.#handleInOrder(all), { overlap: false });

  constructor(dir: string) {
    this.#folder = new Folder(resolve(/* turbopackIgnore: true */ dir));
    this.#background = new Background(this.#folder, () => !state.fake && currentSpool() === this);
  }

  submit(jobs: NewJobs, entries: Entry[]): void {
    const mode = jobs.spool ?? state.config.spool ?? true;
    if (mode !== true) this.#background.noteSubmit();
    const time = reserveTime(entries.length);
    const submit = { jobs, entries, mode, time, began: performance.now() };
    if (entries[0]?.grouped) this.#grouped.add(submit);
    else if (mode) (mode === "always" ? this.#always : this.#plain).add(submit);
    else sendDirectly(entries, { temporary: !jobs.options.idempotencyKey, patient: false });
  }

  async status(): Promise<SpoolStatus> {
    const { files, bytes, oldest } = await this.#folder.survey();
    const oldestAgeS = oldest ? ageMsOf(oldest) / 1000 : 0;
    return { files, bytes, oldestAgeS, refused: await this.#folder.countRefused() };
  }

  async #handleInOrder(submits: Submit[]): Promise<void> {
    while (submits[0]) {
      const { mode } = submits[0];
      const end = submits.findIndex((submit) => submit.mode !== mode);
      const run = submits.splice(0, end < 0 ? submits.length : end);
      if (mode === "always") await this.#spool(run);
      else await (mode ? this.#tryOrSpool(run) : this.#bypass(run));
    }
  }

  async #tryOrSpool(submits: Submit[]): Promise<void> {
    if (this.#folder.has(this.#background.outageFile)) return this.#spool(submits);
    const isBehind = submits.some(follows) && (await this.#folder.hasFileBefore(Infinity));
    const free = submits.filter((submit) => !(isBehind && follows(submit)));
    const cause = await this.#trySending(free).catch((error: Error) => error);
    this.#background.noteSubmit(); // only now, so that delivery starts at a URL that answers
    if (openEntries(submits).length) await this.#spool(submits, cause);
  }

  /** Gives each request a single try. Stops at an error that concerns all jobs, and returns it. */
  async #trySending(submits: Submit[]): Promise<Error | undefined> {
    let waitedMs = performance.now() - (submits[0]?.began ?? 0);
    for (const part of splitIntoRequests(openEntries(submits))) {
      const failure = await tryEachUrl(part, false, Math.max(TRY_MS - waitedMs, TRY_MS / 4));
      if (failure && concernsAllJobs(failure)) return failure.error;
      if (failure && part[0]?.grouped) break; // later jobs must not overtake these
      waitedMs = 0;
    }
    return undefined;
  }

  /** Writes the open jobs to files. From the first that cannot be written, they bypass the spool. */
  async #spool(submits: Submit[], cause?: Error): Promise<void> {
    const files = new Map<string, Entry[]>();
    const report = ({ message }: Error) =>
      log("error", `the spool ${this.#folder.path} cannot take jobs: ${message}`, "write");
    await this.#write(submits, files).catch(report);
    if (files.size && (cause || this.#background.outageFile)) this.#background.noteOutage(cause);
    const mustSync = submits[0]?.mode !== "always" || this.#folder.unsynced.size > UNSYNCED_MAX;
    await this.#folder.sync(mustSync ? [...files.keys()] : []).then(() => {
      for (const entry of [...files.values()].flat()) entry.settle({ idempotencyKey: entry.key });
    }, report);
    if (openEntries(submits).length) await this.#bypass(submits);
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

  async #write(submits: Submit[], files: Map<string, Entry[]>): Promise<void> {
    if (!this.#folder.usage) await this.#folder.survey();
    for (const submit of submits) {
      this.#check(submit);
      for (const part of splitIntoRequests(unsettled(submit.entries))) {
        const text = part.map(({ line }) => `${line}\n`).join("");
        const name = this.#folder.write(submit.time++, text);
        this.#background.noteFile(name);
        for (const entry of part) entry.mayExist = true;
        files.set(name, part);
      }
    }
  }

  /** Sends the open jobs as without a spool, except those that could overtake spooled ones. */
  async #bypass(submits: Submit[]): Promise<void> {
    const { time, began } = submits.at(-1) as Submit;
    const waitedMs = () => performance.now() - began;
    const followers = openEntries(submits.filter(follows));
    const givesUp = () => waitedMs() >= TRY_MS;
    if (followers.length && !(await this.#background.awaitDelivery(time, givesUp))) {
      const message = `it could overtake jobs in the spool ${this.#folder.path}; submit it later`;
      failUnsettled(followers, new MusterError("spool_behind", message));
    }
    const entries = openEntries(submits);
    const sending = sendAllInOrder(entries, { temporary: false, patient: false });
    // Later submits wait as long as one try may take, but not for the retries of an outage.
    const turnMs = TRY_MS * splitIntoRequests(entries).length - waitedMs();
    await Promise.race([sending, pause(Math.max(turnMs, 0))]);
  }
}

const spools = new Map<string, Spool>();

/** Returns the spool of the configured folder, if there is one, and starts its delivery. */
export function currentSpool(): Spool | undefined {
  const dir = state.config.spoolDir ?? readEnv("MUSTER_SPOOL");
  if (dir && !spools.has(dir)) spools.set(dir, new Spool(dir));
  return dir ? spools.get(dir) : undefined;
}

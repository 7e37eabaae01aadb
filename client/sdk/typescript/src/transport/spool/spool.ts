// The spool: a submit that muster cannot take becomes a file, which is delivered later.
import { resolve } from "node:path";
import type { NewJobs } from "../../backend.js";
import { MusterError } from "../../errors.js";
import type { SpoolStatus } from "../../info.js";
import type { SpoolMode } from "../../options.js";
import { readEnv, state } from "../../state.js";
import { type Entry, failUnsettled, splitIntoSmallRequests, unsettled } from "../entry.js";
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
    const isActive = () => !state.fake && currentSpool() === this;
    this.#background = new Background(this.#folder, isActive);
  }

  submit(jobs: NewJobs, entries: Entry[]): void {
    const mode = jobs.spool ?? state.config.spool ?? true;
    if (mode !== true) this.#background.noteSubmit();
    const time = reserveTime(entries.length);
    const submit = { jobs, entries, mode, time, began: performance.now() };

    if (entries[0]?.grouped) this.#grouped.add(submit);
    else if (mode === "always") this.#always.add(submit);
    else if (mode) this.#plain.add(submit);
    else sendDirectly(entries, { temporary: !jobs.options.idempotencyKey, patient: false });
  }

  async status(): Promise<SpoolStatus> {
    const { files, bytes, oldest } = await this.#folder.survey();
    const oldestAgeS = oldest ? ageMsOf(oldest) / 1000 : 0;
    const refused = await this.#folder.countRefused();
    return { files, bytes, oldestAgeS, refused };
  }

  async #handleInOrder(submits: Submit[]): Promise<void> {
    while (submits[0]) {
      const { mode } = submits[0];
      const firstOther = submits.findIndex((submit) => submit.mode !== mode);
      const count = firstOther < 0 ? submits.length : firstOther;
      const sameMode = submits.splice(0, count);

      if (mode === "always") await this.#spool(sameMode);
      else if (mode) await this.#tryOrSpool(sameMode);
      else await this.#bypass(sameMode);
    }
  }

  async #tryOrSpool(submits: Submit[]): Promise<void> {
    const isBehindOutage = this.#folder.has(this.#background.outageFile);
    if (isBehindOutage) return this.#spool(submits);

    const couldOvertake = submits.some(follows) && (await this.#folder.hasFileBefore(Infinity));
    const sendable = couldOvertake ? submits.filter((submit) => !follows(submit)) : submits;
    const cause = await this.#trySending(sendable).catch((error: Error) => error);
    this.#background.noteSubmit(); // only now, so that delivery starts at a URL that answers

    if (openEntries(submits).length) await this.#spool(submits, cause);
  }

  /** Gives each request a single try. Stops at an error that concerns all jobs, and returns it. */
  async #trySending(submits: Submit[]): Promise<Error | undefined> {
    let waitedMs = performance.now() - (submits[0]?.began ?? 0);
    for (const part of splitIntoSmallRequests(openEntries(submits))) {
      const limitMs = Math.max(TRY_MS - waitedMs, TRY_MS / 4);
      const failure = await tryEachUrl(part, false, limitMs);
      if (failure && concernsAllJobs(failure)) return failure.error;
      if (failure && part[0]?.grouped) break; // later jobs must not overtake these
      waitedMs = 0;
    }
    return undefined;
  }

  /** Writes the open jobs to files. If a write fails, the remaining jobs bypass the spool. */
  async #spool(submits: Submit[], cause?: Error): Promise<void> {
    const files = new Map<string, Entry[]>();
    const report = ({ message }: Error) =>
      log("error", `cannot write jobs to the spool at ${this.#folder.path}: ${message}`, "write");
    const settleAsSpooled = () => {
      const written = [...files.values()].flat();
      for (const entry of written) entry.settle({ idempotencyKey: entry.key });
    };

    await this.#write(submits, files).catch(report);
    const isInOutage = Boolean(cause || this.#background.outageFile);
    if (files.size && isInOutage) this.#background.noteOutage(cause);

    const mustSync = submits[0]?.mode !== "always" || this.#folder.unsynced.size > UNSYNCED_MAX;
    const namesToSync = mustSync ? [...files.keys()] : [];
    await this.#folder.sync(namesToSync).then(settleAsSpooled, report);

    if (openEntries(submits).length) await this.#bypass(submits);
  }

  /** Fails the jobs that muster would certainly refuse. */
  #check({ jobs, entries }: Submit): void {
    const { definition, options, keys, args } = jobs;
    for (const [i, entry] of entries.entries()) {
      try {
        checkSettings();
        const jobOptions = { ...options, ...keys?.[i] };
        if (entry.hasOwnKey) jobOptions.idempotencyKey = entry.key;
        checkOptionRules(definition.kind, jobOptions);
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
      for (const part of splitIntoSmallRequests(unsettled(submit.entries))) {
        const text = part.map(({ line }) => `${line}\n`).join("");
        const time = submit.time;
        submit.time++;
        const name = this.#folder.write(time, text);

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
    if (followers.length) {
      const givesUp = () => waitedMs() >= TRY_MS;
      const hasCaughtUp = await this.#background.awaitDelivery(time, givesUp);
      if (!hasCaughtUp) {
        const message =
          `if sent now, this job could overtake jobs still in the spool at ${this.#folder.path}; ` +
          "retry after they have been delivered";
        failUnsettled(followers, new MusterError("spool_behind", message));
      }
    }

    const entries = openEntries(submits);
    const sending = sendAllInOrder(entries, { temporary: false, patient: false });
    // Later submits wait as long as one try may take, but not for the retries of an outage.
    const turnMs = TRY_MS * splitIntoSmallRequests(entries).length - waitedMs();
    await Promise.race([sending, pause(Math.max(turnMs, 0))]);
  }
}

const spools = new Map<string, Spool>();

/** Returns the spool of the configured folder, if there is one, and starts its delivery. */
export function currentSpool(): Spool | undefined {
  const dir = state.config.spoolDir ?? readEnv("MUSTER_SPOOL");
  if (!dir) return undefined;

  if (!spools.has(dir)) spools.set(dir, new Spool(dir));
  return spools.get(dir);
}

// Converts between BullMQ's jobs and the form in which muster stores them.
//
// A job's data is the args, its name and options are the meta, and what changes while it runs is
// the checkpoint.
import { createHash } from "node:crypto";
import type { JobJson, JobProgress, JobState, JobsOptions } from "bullmq";
import type { Attempt, JobState as MusterState } from "../info.js";
import { decode, hasSixteenDigits } from "../json.js";
import { errorIfResultNotStored } from "../result.js";
import { measure } from "./json-text.js";

/** Which finished jobs stay: the newest `count`, for `age` seconds. */
export interface Keep {
  count?: number | undefined;
  age?: number | undefined;
}

export interface Meta {
  /** The job's name. The page knows BullMQ's jobs by this first key. */
  bullmq: string;
  opts: JobsOptions;
  at?: number;
  scheduler?: string | undefined;
  /** What the job has brought along from Redis: an ID that is not its `jobId`, and its runs. */
  moved?: { id?: string; saved?: Saved } | undefined;
}

/** Marks the options of a moved job. Its ID is not muster's, even if it has no `jobId`. */
export const IS_MOVED = Symbol("moved from Redis");

/** How long a job lingers after its own `removeOnComplete: true`. The broker can leave out the jobs
 * that have exactly this `retainFor`, so it must differ from every `age` in whole seconds. */
export const LINGER_MS = 60_001;
/** A word that the broker's search finds only in jobs that linger after their Worker's option. */
export const REMOVED_MARK = "$removedByWorker";

/** How a job's data differs from its args, by top-level fields. */
interface DataPatch {
  set: Record<string, unknown>;
  unset: string[];
}

/** What has changed since the job was added. A completed job has it in its result. */
export interface Saved {
  data?: unknown;
  /** Stands in for `data` that is too large. If a stored job has both, `data` wins. */
  dataPatch?: DataPatch | undefined;
  progress?: JobProgress;
  /** How many runs have failed, and how many have ended in any way. */
  failures?: number;
  runs?: number;
  failedReason?: string | undefined;
  stacktrace?: string[];
  /** The last run has failed for good. If the job is no longer failed, it has been retried. */
  final?: true;
  delay?: number;
  /** The Worker's `removeOnComplete` or `removeOnFail`, if the job has none. */
  keep?: Keep;
  [REMOVED_MARK]?: true;
  /** Counts the calls of `updateData()`, to tell when one is stored. */
  updates?: number;
}

/** A job on the channel. */
export interface Line {
  id: string;
  kind: string;
  args: unknown;
  /** Stands in for `args` that have not been parsed. */
  argsJson?: string;
  meta?: string | null | undefined;
  checkpoint?: unknown;
  nominal_time?: string | null;
}

/** A job of the HTTP API. */
export interface Row extends Line {
  queue: string;
  state: MusterState;
  blocked: boolean;
  waits?: { reason: string } | null;
  result: unknown;
  error: { code: string; message: string | null } | null;
  failures: number;
  losses: number;
  created_at: string;
  run_at: string | null;
  started_at: string | null;
  finished_at: string | null;
  attempts: (Attempt & { started_at: string | null; ended_at: string | null })[];
  /** The values that a preview has left out. */
  cut?: Partial<Record<"args" | "result" | "checkpoint", { bytes: number }>>;
}

/** In an attempt's log, this separates the rows of `job.log()` from the error. */
export const STACK_HEADING = "--- stack trace ---\n";
/** This starts the summary. It survives when truncation removes STACK_HEADING. */
export const SUMMARY_HEADING = "--- summary ---\n";

/** Applications compare `failedReason` with this text of BullMQ. */
export const STALLED = "job stalled more than allowable limit";

const KEY_MAX_BYTES = 256;
const DURATION_MAX_MS = 3650 * 86_400_000;

export function toDuration(ms: number): string {
  const rounded = Math.round(ms) || 0;
  const clamped = Math.max(0, Math.min(rounded, DURATION_MAX_MS));
  return `${clamped}ms`;
}

export function toMillis(time: string | null | undefined): number | undefined {
  return time ? Date.parse(time) : undefined;
}

const sha256 = (text: string): string => createHash("sha256").update(text).digest("hex");

export const shortHash = (text: string): string => sha256(text).slice(0, 12);

/** Returns muster's key for a `jobId` or a deduplication ID, which the meta holds in full. */
export function toKey(id: string | number): string {
  const text = String(id);
  return Buffer.byteLength(text) > KEY_MAX_BYTES ? `sha256:${sha256(text)}` : text;
}

/** Takes a range as Redis does: `end` is inclusive, and -1 is the last item. */
export function sliceRange<T>(items: T[], start: number, end: number): T[] {
  const exclusiveEnd = end + 1 || undefined;
  return items.slice(start, exclusiveEnd);
}

/** Turns any text into a name for muster. Two of them fit into the name of a schedule. */
export function toName(text: string): string {
  if (/^[a-z0-9][\w.:-]{0,62}$/i.test(text)) return text;

  const readable = text.replace(/[^a-z0-9]+/gi, "-").replace(/^-|-$/g, "");
  const stem = readable.slice(0, 48) || "x";
  return `${stem}.${shortHash(text)}`;
}

/** Removes the braces of a Redis Cluster hash tag, as in "{mail}". */
function stripHashTag(text: string): string {
  return text.replace(/^\{(.+)\}$/, "$1");
}

export function toQueueName(prefix: string, name: string): string {
  const barePrefix = stripHashTag(prefix);
  const bareName = stripHashTag(name);
  if (barePrefix === "bull") return toName(bareName);
  return toName(`${barePrefix}:${bareName}`);
}

/** Half of an emoji, a NUL, an integer beyond 64 bits, or the key of a wrapper. */
const UNFIT = /\\u(0000|d)|(^|[:,[])-?\d{19}|"(\$json|\$bullmq|returnvalue)\\?":/;
/** muster allows 32 levels, of which a line, a result and its wrapper take some. */
const DEPTH_MAX = 27;

const mayHaveWrapper = (json: string) => json.includes("$json") || json.includes("$bullmq");

function isUnfit(json: string): boolean {
  // Most data has none of these, and looking for them takes under half the time of `UNFIT`.
  const isSuspect =
    json.includes("\\u") ||
    mayHaveWrapper(json) ||
    json.includes("returnvalue") ||
    hasSixteenDigits(json);
  return isSuspect && UNFIT.test(json);
}

/** What is left of wrapped data under `--hide`. It is wrapped again, so that muster refuses it. */
const HIDDEN_JSON = '"[hidden]"';

/** Returns BullMQ's JSON as muster accepts it: as it is, or else wrapped as text. */
export function pack(json: string): string {
  if (json === HIDDEN_JSON) return `{"$json":${json}}`;
  if (isUnfit(json) || measure(json).depth > DEPTH_MAX) return JSON.stringify({ $json: json });
  return json;
}

function bigIntToNumber(_key: string, value: unknown): unknown {
  return typeof value === "bigint" ? Number(value) : value;
}

/** The reverse of `pack()`, for a value that has been parsed. */
export function unpack(value: unknown): string {
  const text: unknown = Object(value).$json;
  if (text === "[hidden]") return HIDDEN_JSON;
  if (typeof text === "string") return text;

  try {
    return JSON.stringify(value);
  } catch {
    // An integer beyond 2^53 has become a BigInt.
    return JSON.stringify(value, bigIntToNumber);
  }
}

/** A debounced submit replaces only a job's args, so these carry the new name and options too. */
export function packReplacement({ name, opts, data = "{}" }: JobJson): string {
  const nameAndOptions = pack(JSON.stringify({ name, opts }));
  return `{"$bullmq":${nameAndOptions},"data":${pack(data)}}`;
}

function unpackArgs({ args, argsJson }: Line): Partial<JobJson> {
  if (argsJson && !mayHaveWrapper(argsJson)) return { data: argsJson };

  const value = argsJson ? decode(argsJson) : args;
  const { $bullmq: replaced, data } = Object(value);
  if (!replaced) return { data: unpack(value) };
  return { ...JSON.parse(unpack(replaced)), data: unpack(data) };
}

export function isFromBullMq({ meta }: Pick<Line, "meta">): boolean {
  return Boolean(meta?.startsWith('{"bullmq":'));
}

/** A job that another library has submitted to the queue is named after its kind. */
export function metaOf({ meta, kind }: Pick<Line, "meta" | "kind">): Meta {
  try {
    if (isFromBullMq({ meta })) {
      const parsed = JSON.parse(`${meta}`);
      if (parsed.opts) return parsed;
    }
  } catch {} // not JSON
  return { bullmq: kind, opts: {} };
}

export const ownIdOf = ({ moved, opts }: Meta): string | undefined => moved?.id ?? opts.jobId;

export const idOf = (job: Line): string => ownIdOf(metaOf(job)) || job.id;

/** A result that was cut at `max-payload` is text, which still begins with the saved state. */
function savedInResult({ id, result }: Row): unknown {
  if (!errorIfResultNotStored(id, result)) return Object(result).$bullmq;

  const savedJson = /^\{"\$bullmq":(.*?),"returnvalue":/s.exec(`${result}`)?.[1];
  return JSON.parse(savedJson ?? "null");
}

export function savedOf(job: Line | Row, meta = metaOf(job)): Saved {
  const packed = job.checkpoint ?? savedInResult(job as Row) ?? meta.moved?.saved ?? {};
  const fields = Object.entries(packed).map(([name, value]) => [name, JSON.parse(unpack(value))]);
  return Object.fromEntries(fields);
}

/** After `retry()`, the checkpoint still has the failure's reason and the Worker's `Keep`. */
export function withoutFinalFailure({ final, keep: _, ...saved }: Saved): Saved {
  return final ? { ...saved, failedReason: undefined } : saved;
}

/** Each field is packed on its own, so that `--hide` leaves the counters readable. */
export function packSaved(saved: Saved): string {
  const fields: string[] = [];
  for (const [name, value] of Object.entries(saved)) {
    if (value === undefined) continue;
    const json = pack(JSON.stringify(value));
    fields.push(`"${name}":${json}`);
  }
  return `{${fields.join(",")}}`;
}

export function packResult(value: unknown, saved: Saved): string {
  const json = pack(JSON.stringify(value) ?? "null");
  if (!Object.keys(saved).length) return json;
  return `{"$bullmq":${packSaved(saved)},"returnvalue":${json}}`;
}

export function returnValueOf({ result }: Row): string {
  const { $bullmq: saved, returnvalue } = Object(result);
  return saved ? unpack(returnvalue) : unpack(result);
}

/** Normalizes `removeOnComplete` or `removeOnFail`. A count of 0 removes the job as it ends. */
export function toKeep(option: JobsOptions["removeOnFail"]): Keep {
  if (!option && option !== 0) return {};
  if (option === true) return { count: 0 };

  const { count, age }: Keep = typeof option === "object" ? option : { count: +option };
  if (age === 0) return { count: 0 };

  const hasCount = (count ?? -1) >= 0;
  return { count: hasCount ? Number(count) : undefined, age: age || undefined };
}

export type KeepOption = "removeOnComplete" | "removeOnFail";

export function keepOptionOf({ state }: Row): KeepOption {
  return state === "completed" ? "removeOnComplete" : "removeOnFail";
}

/** Returns the option with which a finished job was added. */
export function ownKeepOf(row: Row): JobsOptions[KeepOption] {
  const { opts } = metaOf(row);
  return opts[keepOptionOf(row)];
}

/** Returns the `Keep` that applies to a finished job, which may be that of its Worker. */
export function keepOf(row: Row): Keep {
  return savedOf(row).keep ?? toKeep(ownKeepOf(row));
}

const STATES: Record<string, JobState> = { ready: "waiting", running: "active", parked: "failed" };

/** After a restart, the broker shows a running job as ready until its worker has reconnected. */
export function mayBeRunning(row: Row | undefined): boolean {
  return row?.state === "running" || row?.waits?.reason === "restart";
}

export function stateOf(row: Row | undefined): JobState | "unknown" {
  if (!row) return "unknown";
  if (row.state === "scheduled") return row.blocked ? "waiting" : "delayed";
  if (row.state === "completed") {
    // A removed job lingers, so that QueueEvents can read its result.
    const isRemoved = keepOf(row).count === 0;
    return isRemoved ? "unknown" : "completed";
  }
  return STATES[row.state] ?? "unknown";
}

/** A job that fails with `removeOnFail: true` ends as cancelled, with the error of its attempt. */
export function hasFailed({ state, error }: Row): boolean {
  if (state === "parked") return true;
  return state === "cancelled" && error !== null && error.code !== "cancelled";
}

export function finishedOn(row: Row): number | undefined {
  if (row.finished_at) return toMillis(row.finished_at);
  if (row.state === "parked") return toMillis(row.attempts.at(-1)?.ended_at);
  return undefined;
}

/** Returns undefined unless the JSON is an object. */
function parseFields(json = "{}"): Record<string, unknown> | undefined {
  return json.startsWith("{") ? JSON.parse(json) : undefined;
}

/** Returns undefined unless both the job's args and its new data are objects. */
export function toDataPatch(line: Line, data: unknown): DataPatch | undefined {
  const before = parseFields(unpackArgs(line).data);
  const after = parseFields(JSON.stringify(data));
  if (!before || !after) return undefined;

  const changed = Object.entries(after).filter(
    ([name, value]) => JSON.stringify(value) !== JSON.stringify(before[name]),
  );
  const unset = Object.keys(before).filter((name) => !Object.hasOwn(after, name));
  return { set: Object.fromEntries(changed), unset };
}

/** Takes and returns JSON. A finished job may have lost the args to which its patch applies. */
function updatedData(added: string | undefined, { data, dataPatch }: Saved): string | undefined {
  if (data !== undefined) return JSON.stringify(data);

  const fields = dataPatch && parseFields(added);
  if (!fields) return added;
  for (const name of dataPatch.unset) delete fields[name];
  return JSON.stringify({ ...fields, ...dataPatch.set });
}

/** The job as it starts. */
export function lineToJson(line: Line, meta: Meta, saved: Saved): JobJson {
  const { bullmq: name, opts, at, scheduler } = meta;
  const now = Date.now();
  const added = unpackArgs(line);

  return {
    id: ownIdOf(meta) || line.id,
    name,
    opts: meta.moved ? { ...opts, [IS_MOVED]: true } : opts,
    ...added,
    data: updatedData(added.data, saved),
    timestamp: at ?? toMillis(line.nominal_time) ?? now,
    priority: opts.priority ?? 0,
    delay: 0,
    progress: saved.progress ?? 0,
    attemptsMade: saved.failures ?? 0,
    attemptsStarted: (saved.runs ?? 0) + 1,
    failedReason: saved.failedReason,
    stacktrace: saved.stacktrace && JSON.stringify(saved.stacktrace),
    processedOn: now,
    repeatJobKey: scheduler,
  } as JobJson;
}

export function rowToJson(row: Row): JobJson {
  const meta = metaOf(row);
  const saved = savedOf(row, meta);
  const json = lineToJson(row, meta, saved);

  const state = stateOf(row);
  const isCompleted = row.state === "completed";
  const isRetried = saved.final && state === "waiting";
  const hasUncountedRun = isCompleted || row.state === "running";
  const startedAt = row.started_at ?? row.attempts.at(-1)?.started_at;
  const delay = saved.delay ?? meta.opts.delay ?? 0;

  return {
    ...json,
    timestamp: meta.at ?? toMillis(row.nominal_time ?? row.created_at),
    delay: state === "delayed" ? delay : 0,
    attemptsMade: json.attemptsMade + Number(isCompleted),
    attemptsStarted: (saved.runs ?? 0) + Number(hasUncountedRun),
    stalledCounter: row.losses,
    failedReason: failedReasonOf(row, saved),
    returnvalue: isCompleted ? returnValueOf(row) : undefined,
    processedOn: isRetried ? undefined : toMillis(startedAt),
    finishedOn: finishedOn(row),
  } as JobJson;
}

/** The checkpoint keeps more of a message, but only the job's error shows a lost worker. */
function failedReasonOf(row: Row, saved: Saved): string | undefined {
  if (!hasFailed(row)) return withoutFinalFailure(saved).failedReason;
  if (row.error?.code === "lost") return STALLED;
  return saved.failedReason ?? row.error?.message ?? row.error?.code;
}

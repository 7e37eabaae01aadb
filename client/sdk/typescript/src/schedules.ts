// Schedules from code. Each is stored with its job's options, so the scheduler needs no definition.
import type { ScheduleEntry, Synced } from "./backend.js";
import { invalidError, type MusterError } from "./errors.js";
import type { AnyJob } from "./handler.js";
import type { Duration } from "./info.js";
import { isJob, type Job } from "./job.js";
import { decode, encode, isPlainObject } from "./json.js";
import {
  checkName,
  checkOptions,
  computeKeyOptions,
  type JobOptions,
  type KEYS,
  OPTIONS,
  snakeCaseKeys,
} from "./options.js";
import { encodeWithSchema } from "./schema.js";
import { state } from "./state.js";
import { request } from "./transport/backend.js";

/** A schedule ignores these options, since its runs are neither ordered nor merged. */
const DEPENDENT_OPTIONS = [
  "ordered",
  "skipParked",
  "uniqueUntil",
  "debounce",
  "debounceMax",
] as const;

interface Fields extends Omit<JobOptions, (typeof KEYS | typeof DEPENDENT_OPTIONS)[number]> {
  /** IANA time zone of `cron`. It has no effect on `every`. Default: "UTC". */
  timezone?: string | undefined;
  /** What happens if an earlier run has not ended. Default: "skip". */
  overlap?: "skip" | "queue_one" | "allow" | "cancel_old" | undefined;
  /** With "skip", an earlier run counts only until it starts. */
  ignoreStarted?: boolean | undefined;
  /** Shifts the times of `every`. */
  offset?: Duration | undefined;
  /** Which runs are made up for after an outage. Default: "latest", within "1h". */
  catchUp?: "latest" | "none" | "all" | undefined;
  catchUpWindow?: Duration | undefined;
  jitter?: Duration | undefined;
  start?: Date | string | undefined;
  end?: Date | string | undefined;
  paused?: boolean | undefined;
  description?: string | undefined;
  /** The group of each run. Default: the definition's, for these args. `null` leaves it out. */
  groupKey?: string | number | null | undefined;
  /** `null` leaves out the key of the definition. */
  uniqueKey?: null;
}

type InputOf<J> = J extends Job<infer _Args, infer _Result, infer Input> ? Input : unknown;
type ArgsField<Input> = undefined extends Input ? { args?: Input } : { args: Input };

export type Schedule<J = AnyJob> = { job: J & AnyJob } & ArgsField<InputOf<J>> &
  ({ cron: string; every?: undefined } | { every: Duration; cron?: undefined }) &
  Fields;

/** Builds the schedule as it is stored. muster checks the fields that are not job options. */
async function buildEntry(name: string, schedule: Schedule): Promise<ScheduleEntry> {
  checkName(name, "the schedule name");
  const what = `schedule ${name}`;
  if (!isJob(schedule?.job))
    throw invalidError(`${what}: the job property must be a job definition created with job()`);
  const { job, args = {}, ...own } = schedule;
  const entry: ScheduleEntry = { ...job.options };
  for (const option of DEPENDENT_OPTIONS) delete entry[option];
  for (const [key, value] of Object.entries(own) as [string, unknown][]) {
    const time = value instanceof Date && value.toJSON()?.replace(/\.\d+/, ""); // whole seconds
    if (value !== undefined) entry[key] = time || (value ?? undefined);
  }
  if (entry.uniqueKey != null)
    throw invalidError(
      `${what} cannot use the uniqueKey option; set \`uniqueKey: null\` in the schedule`,
    );
  if (!entry.cron === !entry.every)
    throw invalidError(`${what} must specify exactly one of 'cron' or 'every'`);
  const given = Object.entries(entry).filter(([key, value]) => value != null && key !== "spool");
  const options = Object.fromEntries(given.filter(([key]) => key in OPTIONS));
  const checked = checkOptions(what, options);
  const root = `${what}: args`;
  const json = job.schema
    ? await encodeWithSchema(job.schema, args, root, false)
    : encode(args, root);
  const [computed] = computeKeyOptions(what, options, [args]) ?? [];
  return {
    ...Object.fromEntries(given),
    ...checked,
    ...computed,
    kind: job.kind,
    args: decode(json),
  };
}

const schedulePath = (name: string) => `/v1/schedules/${encodeURIComponent(name)}`;
const entryToJson = (name: string, entry: ScheduleEntry) =>
  encode(snakeCaseKeys(entry), `schedule ${name}`);
const isObject = <Reply>(reply: Reply) => typeof reply === "object" && reply;

/** Sends a put or a sync, and prints the warnings in the reply. */
async function store<Reply>(path: string, body: string): Promise<Reply> {
  const reply = await request(isObject<Reply & { warnings?: string[] }>, "PUT", path, { body });
  for (const warning of reply.warnings ?? []) console.warn(`muster: ${warning}`);
  return reply;
}

/** Creates or replaces one schedule. If it was paused, it stays so. */
export async function putSchedule<J>(name: string, schedule: Schedule<J>): Promise<void> {
  const entry = await buildEntry(name, schedule as Schedule);
  if (state.fake) state.fake.schedules.put("app", { [name]: entry });
  else await store(schedulePath(name), entryToJson(name, entry));
}

/** Deletes a schedule of `putSchedule()`. Returns whether it existed. */
export async function deleteSchedule(name: string): Promise<boolean> {
  checkName(name, "the schedule name");
  if (state.fake) return state.fake.schedules.remove("app", name);
  return request(isObject, "DELETE", schedulePath(name)).then(Boolean, (error: MusterError) => {
    if (error.code === "not_found") return false;
    throw error;
  });
}

/**
 * Stores a named set of schedules, and deletes those that are no longer in it. If one is wrong,
 * nothing changes. An empty set deletes only with `allowEmpty`.
 */
export async function syncSchedules<Jobs>(
  set: string,
  schedules: { [Name in keyof Jobs]: Schedule<Jobs[Name]> },
  { allowEmpty = false }: { allowEmpty?: boolean | undefined } = {},
): Promise<Synced> {
  checkName(set, "the schedule set name");
  if (!isPlainObject(schedules))
    throw invalidError("syncSchedules() expects an object that maps names to schedules");
  const entries: Record<string, ScheduleEntry> = {};
  for (const [name, schedule] of Object.entries<Schedule>(schedules as never))
    entries[name] = await buildEntry(name, schedule);
  if (state.fake) return state.fake.schedules.sync(`app/${set}`, entries, allowEmpty);
  const members = Object.entries(entries).map(
    ([name, one]) => `"${name}":${entryToJson(name, one)}`,
  );
  const path = `/v1/schedules?source=app/${set}&allow_empty=${allowEmpty}`;
  return store<Synced>(path, `{${members}}`);
}

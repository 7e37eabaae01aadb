// Submits inside the application's PostgreSQL transaction, with muster.submit().
import type { NewJobs } from "../backend.js";
import { parseDuration } from "../duration.js";
import { invalidError } from "../errors.js";
import { encode } from "../json.js";
import { type CheckedOptions, findExpiryRefusal, KEYS, OPTIONS } from "../options.js";
import { checkPayloadSizes } from "./precheck.js";
import { idempotencyKeyOf } from "./submit.js";

/**
 * Runs a statement in the transaction, and returns what the driver returns. `text` has $1, $2 ...
 * for the `values`; `template` is the same text for a tag function.
 */
export type Sql = (
  text: string,
  values: string[],
  template: TemplateStringsArray,
) => PromiseLike<unknown>;

/**
 * A job that was submitted in SQL. It gets its ID after the commit, and `muster show
 * --idempotency-key` then finds it.
 */
export interface SubmittedInSql {
  idempotencyKey: string;
}

/**
 * Encodes each job's args and keys as a row of JSON. Jobs with keys of their own need one call of
 * muster.submit() each, since muster.submit_many() gives all the same options.
 */
function encodeRows(jobs: NewJobs): string {
  const rows = jobs.args.map((args, i) => {
    const keys = { ...jobs.keys?.[i], idempotencyKey: idempotencyKeyOf(jobs, i) };
    const keysJson = encode(keys, jobs.definition.kind, { jsonb: true });
    return `{"keys":${keysJson},"args":${args}}`;
  });
  return `[${rows.join(",")}]`;
}

/** A statement's values. All are passed as text, since drivers convert other types differently. */
class Bindings {
  readonly values: string[] = [];

  /** Adds a value, and returns its placeholder. */
  bind(value: string): string {
    this.values.push(value);
    return `$${this.values.length}::text`;
  }
}

function optionAsText(name: string, value: unknown, type: string): string {
  if (type === "interval") return `${parseDuration(value, name) / 1000} s`;
  if (type === "text[]") return `{${JSON.stringify(value).slice(1, -1)}}`;
  return String(value);
}

/** Returns a named argument for each option. */
function bindOptions(options: CheckedOptions, bindings: Bindings): string[] {
  return Object.entries(options).map(([name, value]) => {
    const [parameter, type] = OPTIONS[name as keyof CheckedOptions];
    const placeholder = bindings.bind(optionAsText(name, value, type));
    return `${parameter} => ${placeholder}::${type}`;
  });
}

/** Builds the statement for jobs that share all their options. */
function buildSingleCall(jobs: NewJobs, bindings: Bindings): string {
  const functionName = jobs.many ? "submit_many" : "submit";
  const joinedArgs = jobs.args.join(",");
  const json = jobs.many ? `[${joinedArgs}]` : joinedArgs;
  const sqlArguments = [
    bindings.bind(jobs.definition.kind),
    `${bindings.bind(json)}::jsonb`,
    ...bindOptions(jobs.options, bindings),
  ];
  return `SELECT muster.${functionName}(${sqlArguments.join(", ")}) AS key`;
}

/** Builds the statement for jobs whose keys come from their args. */
function buildCallPerRow(jobs: NewJobs, bindings: Bindings): string {
  const sharedOptions = { ...jobs.options };
  delete sharedOptions.idempotencyKey;

  const sqlArguments = [bindings.bind(jobs.definition.kind), "job->'args'"];
  for (const name of [...KEYS, "idempotencyKey"] as const) {
    if (name in sharedOptions) continue;
    const [parameter] = OPTIONS[name];
    sqlArguments.push(`${parameter} => job->'keys'->>'${name}'`);
  }
  sqlArguments.push(...bindOptions(sharedOptions, bindings));

  const rows = bindings.bind(encodeRows(jobs));
  const select = `SELECT muster.submit(${sqlArguments.join(", ")}) AS key`;
  return `${select} FROM jsonb_array_elements(${rows}::jsonb) AS job`;
}

function toTemplate(text: string): TemplateStringsArray {
  const parts = text.split(/\$\d+/);
  return Object.assign(parts, { raw: [...parts] });
}

export async function submitInSql(sql: Sql, jobs: NewJobs): Promise<SubmittedInSql[]> {
  const refusal = findExpiryRefusal(jobs.options);
  if (refusal) throw refusal;
  await checkPayloadSizes(jobs);

  const bindings = new Bindings();
  const text = jobs.keys ? buildCallPerRow(jobs, bindings) : buildSingleCall(jobs, bindings);
  const answer = await sql(text, bindings.values, toTemplate(text));

  const rows: unknown = Object(answer).rows ?? answer;
  if (!Array.isArray(rows))
    throw invalidError("the sql function must return the database driver's query result");
  return Array.from(rows, (row) => ({ idempotencyKey: row.key }));
}

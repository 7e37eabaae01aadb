// Submits inside the application's PostgreSQL transaction, with muster.submit().
import type { NewJobs } from "../backend.js";
import { parseDuration } from "../duration.js";
import { invalidError } from "../errors.js";
import { encode } from "../json.js";
import { type CheckedOptions, KEYS, OPTIONS } from "../options.js";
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
    return `{"keys":${encode(keys, jobs.definition.kind, { jsonb: true })},"args":${args}}`;
  });
  return `[${rows.join(",")}]`;
}

export async function submitInSql(sql: Sql, jobs: NewJobs): Promise<SubmittedInSql[]> {
  await checkPayloadSizes(jobs);
  // All values are passed as text, because drivers convert the other types in different ways.
  const values = [jobs.definition.kind];
  let text = `SELECT muster.${jobs.many && !jobs.keys ? "submit_many" : "submit"}($1::text, `;
  if (jobs.keys) {
    text += "job->'args'";
    for (const name of [...KEYS, "idempotencyKey"] as const)
      if (name === "idempotencyKey" || !(name in jobs.options))
        text += `, ${OPTIONS[name][0]} => job->'keys'->>'${name}'`;
  } else {
    values.push(jobs.many ? `[${jobs.args.join(",")}]` : jobs.args.join());
    text += "$2::text::jsonb";
  }
  for (const [name, value] of Object.entries(jobs.options)) {
    if (jobs.keys && name === "idempotencyKey") continue;
    const [parameter, type] = OPTIONS[name as keyof CheckedOptions];
    if (type === "interval") values.push(`${parseDuration(value, name) / 1000} s`);
    else values.push(type === "text[]" ? `{${JSON.stringify(value).slice(1, -1)}}` : String(value));
    text += `, ${parameter} => $${values.length}::text::${type}`;
  }
  text += ") AS key";
  if (jobs.keys) {
    values.push(encodeRows(jobs));
    text += ` FROM jsonb_array_elements($${values.length}::text::jsonb) AS job`;
  }
  const parts = text.split(/\$\d+/);
  const answer = await sql(text, values, Object.assign(parts, { raw: [...parts] }));
  const rows: unknown = Object(answer).rows ?? answer;
  if (!Array.isArray(rows)) throw invalidError("sql must return what the database driver returns");
  return Array.from(rows, (row) => ({ idempotencyKey: row.key }));
}

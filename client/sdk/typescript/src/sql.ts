// Submits inside the application's PostgreSQL transaction, with muster.submit().
import { parseDuration } from "./duration.js";
import { invalid } from "./errors.js";
import { type CheckedOptions, OPTIONS } from "./options.js";
import type { NewJobs } from "./submit.js";

/**
 * Runs a statement in the transaction, and returns what the driver returns. `text` has $1, $2 ...
 * for the `values`; `template` is the same text for a tag function.
 */
export type Sql = (
  text: string,
  values: string[],
  template: TemplateStringsArray,
) => PromiseLike<unknown>;

/** The job gets its ID after the commit. `muster show --idempotency-key` then finds it. */
export interface SubmittedInSql {
  idempotencyKey: string;
}

export async function submitInSql(sql: Sql, jobs: NewJobs): Promise<SubmittedInSql[]> {
  // All values are passed as text, because drivers convert the other types in different ways.
  const values = [jobs.definition.kind, jobs.many ? `[${jobs.args.join(",")}]` : jobs.args.join()];
  let text = `SELECT muster.${jobs.many ? "submit_many" : "submit"}($1::text, $2::text::jsonb`;
  for (const [name, value] of Object.entries(jobs.options)) {
    const [parameter, type] = OPTIONS[name as keyof CheckedOptions];
    values.push(type === "interval" ? `${parseDuration(value, name) / 1000} s` : String(value));
    text += `, ${parameter} => $${values.length}::text::${type}`;
  }
  text += ") AS key";
  const parts = text.split(/\$\d+/);
  const answer = await sql(text, values, Object.assign(parts, { raw: [...parts] }));
  const rows: unknown = Object(answer).rows ?? answer;
  if (!Array.isArray(rows)) throw invalid("sql must return what the database driver returns");
  return Array.from(rows, (row) => ({ idempotencyKey: row.key }));
}

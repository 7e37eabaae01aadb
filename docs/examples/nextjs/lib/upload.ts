import { createHash } from "node:crypto";
import { parse } from "csv-parse/sync";
import { z } from "zod";
import { type NewCustomer, importSlice, newCustomer, reportImport } from "@/jobs";

const SLICE = 100; // rows

const number = z.string().regex(/^\d+$/, "not a whole number").transform(Number);
const csvRow = z.object({ id: number, name: z.string().max(200), spent: number }).pipe(newCustomer);

/** Checks the whole file. The error names the first wrong line. */
export function parseCustomersCsv(csv: string): NewCustomer[] {
  const rows = parse<NewCustomer, unknown>(csv, {
    columns: true,
    bom: true,
    skip_empty_lines: true,
    on_record(record, { lines }) {
      const { data, error } = csvRow.safeParse(record);
      if (error)
        throw new Error(`line ${lines}, ${error.issues[0].path}: ${error.issues[0].message}`);
      return data;
    },
  });
  if (rows.length === 0) throw new Error("the file has no rows");
  return rows;
}

/** Submits the slices as one batch, and the report that waits for it. */
export async function submitImport(rows: NewCustomer[], notify: string) {
  // The same rows get the same name and keys, so a second upload adds only what is missing.
  const name = `import/${createHash("sha256").update(JSON.stringify(rows)).digest("hex").slice(0, 16)}`;
  const slices = [];
  for (let at = 0; at < rows.length; at += SLICE) slices.push({ rows: rows.slice(at, at + SLICE) });
  const options = { batch: name, idempotencyKey: name, spool: false }; // to get a watch token
  const [first] = await importSlice.submitMany(slices, options);
  // The members come first: the job that waits for a batch seals it.
  await reportImport.submit(
    { notify },
    { after: name, expect: slices.length, idempotencyKey: `${name}/report/${notify}` },
  );
  return { name, watchToken: first.batchWatchToken };
}

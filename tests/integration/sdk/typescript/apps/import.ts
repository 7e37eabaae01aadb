// A CSV import as docs/reference/typescript.md describes it under Batches.
import { batchResults, job } from "muster-jobs";

type Row = { name: string; email?: string };
type Result = { rejected: { line: number; error: string }[] };

export const importUsers = job<{ rows: Row[]; line: number }, Result>("users.import").handle(
  async ({ rows, line }) => {
    const rejected = [];
    for (const [i, row] of rows.entries()) {
      if (!row.email?.includes("@")) rejected.push({ line: line + i, error: "not a mail address" });
      // else save the row
    }
    return { rejected };
  },
);

export const report = job("users.report").handle(async (_, { after }) => {
  const rejected = [];
  for await (const { result } of batchResults<Result>(after[0])) rejected.push(...result.rejected);
  return rejected; // or mail them
});

export async function startImport(rows: Row[]) {
  const batch = `import/${crypto.randomUUID()}`;
  const slices = [];
  for (let at = 0; at < rows.length; at += 100)
    slices.push({ rows: rows.slice(at, at + 100), line: at + 2 });
  await importUsers.submitMany(slices, { batch, keepResult: true, spool: false });
  return report.submit(undefined, { after: batch, expect: slices.length, spool: false }); // the caller needs its ID
}

import { mkdirSync } from "node:fs";
import Database from "libsql";

export type Customer = { id: number; name: string; spent: number; tier: string | null };
export type Report = { day: string; customers: number; spent: number };

let open: Database.Database | undefined;

/** The database that the web process and the handlers share. It is created on first use. */
export function db(): Database.Database {
  if (open) return open;
  mkdirSync("data", { recursive: true });
  open = new Database(process.env.DATABASE ?? "data/shop.db");
  open.exec(`
    PRAGMA busy_timeout = 5000;
    PRAGMA journal_mode = WAL;
    CREATE TABLE IF NOT EXISTS customers (id INTEGER PRIMARY KEY, name TEXT, spent INT, tier TEXT);
    CREATE TABLE IF NOT EXISTS reports (day TEXT PRIMARY KEY, customers INT, spent INT);
    CREATE TABLE IF NOT EXISTS slices (job TEXT PRIMARY KEY, batch TEXT, added INT, skipped INT);`);
  return open;
}

export function customerCountAndSpending(): Omit<Report, "day"> {
  const sql = "SELECT count(*) AS customers, coalesce(sum(spent), 0) AS spent FROM customers";
  const { customers, spent } = db().prepare(sql).get() as Report;
  return { customers, spent };
}

export function latestReports(): Report[] {
  return db().prepare("SELECT * FROM reports ORDER BY day DESC LIMIT 7").all() as Report[];
}

/** The customers after this ID, in order, 100 at a time. */
export function* customerPages(after = 0): Generator<Customer[]> {
  const next = db().prepare("SELECT * FROM customers WHERE id > ? ORDER BY id LIMIT 100");
  for (;;) {
    const rows = next.all(after) as Customer[];
    if (rows.length === 0) return;
    yield rows;
    after = rows[rows.length - 1].id;
  }
}

/** Runs a statement once for each row, in one transaction. */
export function runForEachRow(sql: string, rows: object[]): void {
  const statement = db().prepare(sql);
  db().transaction(() => {
    for (const row of rows) statement.run(row);
  })();
}

/** Adds the customers whose IDs are new. A job that runs twice keeps its first count. */
export function addNewCustomers(job: string, batch: string, rows: Omit<Customer, "tier">[]): void {
  const insert = db().prepare(
    "INSERT OR IGNORE INTO customers (id, name, spent) VALUES (:id, :name, :spent)",
  );
  const count = db().prepare("INSERT OR IGNORE INTO slices VALUES (?, ?, ?, ?)");
  db().transaction(() => {
    const added = rows.filter((row) => insert.run(row).changes > 0).length;
    count.run(job, batch, added, rows.length - added);
  })();
}

export function totalsOfImport(batch: string): { added: number; skipped: number } {
  const sql = "SELECT sum(added) AS added, sum(skipped) AS skipped FROM slices WHERE batch = ?";
  return db().prepare(sql).get(batch) as { added: number; skipped: number };
}

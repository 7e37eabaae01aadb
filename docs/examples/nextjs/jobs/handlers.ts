// The worker runs every job that this file exports. The web process never imports it.
import { randomUUID } from "node:crypto";
import { appendFile, mkdir, writeFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { stringify } from "csv-stringify/sync";
import { Hold, Park } from "muster-jobs";
import { createTransport } from "nodemailer";
import { z } from "zod";
import * as jobs from "@/jobs";
import {
  addNewCustomers,
  customerCountAndSpending,
  customerPages,
  db,
  runForEachRow,
  totalsOfImport,
} from "@/lib/db";

const CRM_URL = process.env.CRM_URL ?? "http://localhost:3000/demo-crm";
const SMTP_URL = process.env.SMTP_URL;

export const sendMail = jobs.sendMail.handle(async (mail, { log }) => {
  log(`sending to ${mail.to}`);
  if (SMTP_URL) await createTransport(SMTP_URL).sendMail({ from: "shop@example.org", ...mail });
  else console.log("Not sent, because SMTP_URL is not set:", mail); // goes to the job's log
});

export const syncCustomers = jobs.syncCustomers.handle(async ({ notify }, { id, signal }) => {
  const answer = await fetch(CRM_URL, { signal });
  // All users share the CRM's quota, so no sync starts for a while. This costs no attempt.
  if (answer.status === 429) throw new Hold("30s", { scope: "kind" });
  // A parked job waits for a person. Any other error is retried.
  if (answer.status === 401) throw new Park("the CRM refused our credentials");
  if (!answer.ok) throw new Error(`the CRM answered ${answer.status}`);
  const customers = z.array(jobs.newCustomer).parse(await answer.json());
  runForEachRow(
    `INSERT INTO customers (id, name, spent) VALUES (:id, :name, :spent)
     ON CONFLICT DO UPDATE SET name = :name, spent = :spent`,
    customers,
  );
  // The mail is a job of its own, so a mail server that is down repeats no sync.
  // With the key, a sync that runs twice still submits one mail.
  await jobs.sendMail.submit(
    { to: notify, subject: "Sync finished", text: `${customers.length} customers are up to date.` },
    { idempotencyKey: `synced-${id}` },
  );
  return { count: customers.length };
});

export const dailyReport = jobs.dailyReport.handle(async (_, { nominalTime }) => {
  // The day for which the run was scheduled, however late it starts.
  const day = (nominalTime ?? new Date()).toLocaleDateString("sv", { timeZone: "Asia/Tokyo" });
  db()
    .prepare("INSERT OR REPLACE INTO reports VALUES (:day, :customers, :spent)")
    .run({ day, ...customerCountAndSpending() });
  return { day };
});

const cursor = z.object({ after: z.int(), done: z.int() }).default({ after: 0, done: 0 });

export const updateTiers = jobs.updateTiers.handle(async (_, run) => {
  // After a crash or a deployment, the next attempt gets the last checkpoint.
  const resumed = cursor.parse(run.checkpoint);
  const total = customerCountAndSpending().customers;
  let done = resumed.done;
  for (const rows of customerPages(resumed.after)) {
    const tiers = rows.map(({ id, spent }) => ({ id, tier: spent >= 500 ? "gold" : "basic" }));
    runForEachRow("UPDATE customers SET tier = :tier WHERE id = :id", tiers);
    done += rows.length;
    // The checkpoint comes after the work, so a page may be repeated, but is never skipped.
    run.saveCheckpoint({ after: rows[rows.length - 1].id, done });
    run.progress({ done, total });
    await sleep(200, null, { signal: run.signal }); // slow enough to watch, and to kill
  }
  return { count: done };
});

export const exportCustomers = jobs.exportCustomers.handle(async (_, { progress, signal }) => {
  const name = `${randomUUID()}.csv`;
  const columns = ["id", "name", "spent", "tier"];
  await mkdir("data/exports", { recursive: true });
  await writeFile(`data/exports/${name}`, stringify([columns]));
  const total = customerCountAndSpending().customers;
  let done = 0;
  for (const rows of customerPages()) {
    await appendFile(`data/exports/${name}`, stringify(rows, { columns, escape_formulas: true }));
    done += rows.length;
    progress({ done, total });
    await sleep(100, null, { signal }); // slow enough to watch
  }
  return { url: `/exports/${name}` };
});

export const importSlice = jobs.importSlice.handle(async ({ rows }, { id, batch = "", signal }) => {
  addNewCustomers(id, batch, rows);
  await sleep(200, null, { signal }); // slow enough to watch
});

// The report runs once all slices have completed. A parked slice holds it back until it is retried.
export const reportImport = jobs.reportImport.handle(async ({ notify }, { id, after }) => {
  const { added, skipped } = totalsOfImport(after[0]);
  const text = `Customers added: ${added}. Duplicates skipped: ${skipped}.`;
  await jobs.sendMail.submit(
    { to: notify, subject: "Import finished", text },
    { idempotencyKey: `imported-${id}` },
  );
});

// Every run starts at the top, and a step that has ended returns what is stored. While the job
// sleeps or waits, it holds no slot, and survives restarts and deployments.
export const fulfilOrder = jobs.fulfilOrder.handle(async ({ yen }, { step, log }) => {
  const payment = await step.run("charge", ({ key }) => {
    log(`charging ¥${yen} with the idempotency key ${key}`); // stands in for a payment provider
    return { id: randomUUID() };
  });
  await step.sleep("cool-off", "2s"); // a real shop might write "1d"
  const approval = await step.wait<{ by: string }>("approved", { timeout: "7d" });
  if (!approval) {
    await step.run("refund", () => log(`refunding payment ${payment.id}`));
    return "Refunded";
  }
  await step.run("ship", () => log(`shipping for payment ${payment.id}`));
  return `Shipped, as approved by ${approval.by}`;
});

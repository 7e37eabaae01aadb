// What the web process knows about the jobs: their kinds, args, results and options.
// The code that runs them, with its dependencies, is in handlers.ts.
import { job } from "muster-jobs";
import { z } from "zod";

export const newCustomer = z.object({ id: z.int(), name: z.string(), spent: z.int() });
export type NewCustomer = z.infer<typeof newCustomer>;

export const sendMail = job("mail.send", {
  args: z.object({ to: z.email(), subject: z.string(), text: z.string() }),
});

// muster.yaml limits how often this job starts.
export const syncCustomers = job("customers.sync", {
  args: z.object({ notify: z.email() }),
  // One sync per user at a time, in order. One that is parked does not hold up the next.
  groupKey: ({ notify }) => notify,
  ordered: true,
  skipParked: true,
  maxAttempts: 5,
  backoff: "fixed:1s",
  runTimeout: "2m",
}).returns<{ count: number }>();

export const updateTiers = job("customers.tiers").returns<{ count: number }>();

export const exportCustomers = job("customers.export").returns<{ url: string }>();

// lib/upload.ts submits the slices of a file as one batch, and the report after it.
export const importSlice = job("customers.import", {
  args: z.object({ rows: z.array(newCustomer) }),
});

export const reportImport = job("report.import", { args: z.object({ notify: z.email() }) });

export const fulfilOrder = job("order.fulfil", {
  args: z.object({ yen: z.int() }),
}).returns<string>();

// muster.yaml has this job's schedule.
export const dailyReport = job("report.daily");

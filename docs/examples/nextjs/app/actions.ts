"use server";
import { exportCustomers, fulfilOrder, type NewCustomer, syncCustomers, updateTiers } from "@/jobs";
import { parseCustomersCsv, submitImport } from "@/lib/upload";

// Where browsers reach `muster web`. A watch token lets them read only its job or batch.
const url = process.env.MUSTER_PUBLIC_URL ?? "http://127.0.0.1:7680";

export async function startSync(_: unknown, form: FormData) {
  const notify = String(form.get("notify"));
  const { id, watchToken } = await syncCustomers.submit({ notify }, { spool: false });
  return { url, id, watchToken };
}

export async function startTierUpdate() {
  const { id, watchToken } = await updateTiers.submit(undefined, { spool: false });
  return { url, id, watchToken };
}

export async function startExport() {
  const { id, watchToken } = await exportCustomers.submit(undefined, { spool: false });
  return { url, id, watchToken };
}

export async function placeOrder() {
  const { id, watchToken } = await fulfilOrder.submit({ yen: 4200 }, { spool: false });
  return { url, id, watchToken };
}

export async function startImport(_: unknown, form: FormData) {
  let rows: NewCustomer[];
  try {
    rows = parseCustomersCsv(await (form.get("file") as File).text());
  } catch (error) {
    return { error: (error as Error).message };
  }
  return { batch: { url, ...(await submitImport(rows, String(form.get("notify")))) } };
}

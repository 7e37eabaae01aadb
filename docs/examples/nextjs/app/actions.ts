"use server";
import { exportCustomers, syncCustomers, updateTiers } from "@/jobs";

// Where browsers reach `muster web`. A watch token lets them read this one job, and nothing else.
const url = process.env.MUSTER_PUBLIC_URL ?? "http://127.0.0.1:7680";

export async function startSync(_: unknown, form: FormData) {
  const { id, watchToken } = await syncCustomers.submit({ notify: String(form.get("notify")) });
  return { url, id, watchToken };
}

export async function startTiers() {
  const { id, watchToken } = await updateTiers.submit();
  return { url, id, watchToken };
}

export async function startExport() {
  const { id, watchToken } = await exportCustomers.submit();
  return { url, id, watchToken };
}

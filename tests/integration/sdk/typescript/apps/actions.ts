// Submits a job of docs/reference/typescript.md, as a Server Action would.
"use server";
import { exportOrders } from "@/definitions";

export async function startExport(year: number) {
  const { id, watchToken } = await exportOrders.submit({ year }, { spool: false });
  return { url: process.env.MUSTER_PUBLIC_URL ?? "http://127.0.0.1:7680", id, watchToken };
}

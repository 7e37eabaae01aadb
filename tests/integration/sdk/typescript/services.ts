// The services that the saga of docs/steps.md calls. Each notes its work in the file ORDER.notes,
// and fails while the file ORDER.refuse names that work.
import { appendFileSync, readFileSync } from "node:fs";

async function perform(order: number, work: string) {
  const path = `${process.env.ORDERS}/${order}`;
  if (readFileSync(`${path}.refuse`, "utf8") === work) throw new Error(`cannot ${work}`);
  appendFileSync(`${path}.notes`, `${work}\n`);
  return { work, at: new Date(0) };
}

const chargedKeys = new Set<string>();

export const payments = {
  async charge(order: number, key: string) {
    if (!chargedKeys.has(key)) await perform(order, "charge");
    chargedKeys.add(key);
  },
  refundAll: (order: number) => perform(order, "refund"),
};
export const warehouse = {
  ship: (order: number) => perform(order, "ship").then(() => "shipped"),
  stopShipment: (order: number) => perform(order, "stop"),
};
export const mail = {
  askForApproval: (order: number, _jobId: string) => perform(order, "ask"),
  apologize: (order: number) => perform(order, "apologize"),
};

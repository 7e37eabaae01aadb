// The services that docs/examples/saga calls. Each notes its work in the file ORDER.notes,
// and fails while the file ORDER.refuse names that work.
import { appendFileSync, readFileSync } from "node:fs";

async function perform(order: number, work: string) {
  const path = `${process.env.ORDERS}/${order}`;
  if (readFileSync(`${path}.refuse`, "utf8") === work) throw new Error(`cannot ${work}`);
  appendFileSync(`${path}.notes`, `${work}\n`);
  return { work, at: new Date(0) };
}

type Sale = { order: number; reference: string };

/** Also notes the work in the file REFERENCE.notes. */
async function performFor({ order, reference }: Sale, work: string) {
  const done = await perform(order, work);
  appendFileSync(`${process.env.ORDERS}/${reference}.notes`, `${work}\n`);
  return done;
}

const chargedKeys = new Set<string>();

export const payments = {
  async charge(sale: Sale, key: string) {
    if (!chargedKeys.has(key)) await performFor(sale, "charge");
    chargedKeys.add(key);
  },
  refund: (sale: Sale) => performFor(sale, "refund"),
};
export const warehouse = {
  ship: (sale: Sale) => performFor(sale, "ship").then(() => "shipped"),
  stopShipment: (sale: Sale) => performFor(sale, "stop"),
};
export const mail = {
  askForApproval: (order: number, _jobId: string) => perform(order, "ask"),
  apologize: (order: number) => perform(order, "apologize"),
};

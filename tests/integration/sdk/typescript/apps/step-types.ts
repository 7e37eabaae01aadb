// The types of steps. This file is only compiled.
import { job, type JobOptions, type StepError, type Steps, type Unstored } from "muster-jobs";

type Tree = Page<string> | { [key: string]: Tree | undefined } | Tree[];
interface Plain {
  id: string & { brand: "id" };
  big: bigint;
  pair: readonly [1, "a"];
  parent?: Plain;
  children: Plain[];
  tree: Tree;
  extra: Record<string, unknown>;
  loose: ReturnType<typeof JSON.parse>;
  some: object;
}
interface Page<Item> {
  items: Item[];
}
declare class Order {
  paid: Date | null;
  lines: { order: Order; at: Date }[];
  save(): void;
}
declare const step: Steps;
const count = job("count", { run: (text: string) => text.length });
const mail = job("mail", { run: (_: { to: string }) => {} });

export async function plainValuesKeepTheirTypes(plain: Plain, options: JobOptions<string>) {
  (await step.run("a", async () => plain)) satisfies Plain;
  (await step.run<Plain>("a", () => plain)) satisfies Plain;
  (await step.run("a", ({ key }) => key || undefined)) satisfies string | null;
  (await step.run("a", () => JSON.parse(""))).anything;
  (await step.call("a", count, "", options)) satisfies number;
}

export async function soDoesGenericCode<Item>(item: Item, page: Page<Item>) {
  (await step.run("a", () => item)) satisfies Item | null;
  (await step.run("a", async (_) => [item])) satisfies Item[];
  (await step.run("a", () => page)) satisfies Page<Item>;
}

export async function conversions() {
  const order = await step.run("a", async (_) => new Order());
  order satisfies { paid: string | null; lines: { at: string }[] };
  // @ts-expect-error: methods are not stored
  order.save();
  (await step.run("a", () => new Date(), { attempts: 2 })) satisfies string;
  (await step.run("a", () => count.submit(""))).id satisfies string;
  (await step.run("a", () => new Map())) satisfies Unstored;
}

export async function callsAndWaits() {
  (await step.call("a", count, "", { ifFailed: "throw", timeout: "1h" })) satisfies number;
  const outcomes = await step.callMany("a", count, [""], { ifFailed: "return" });
  outcomes satisfies (number | StepError)[];
  // @ts-expect-error: a child may have failed
  outcomes satisfies number[];
  (await step.callAll("a", [
    [count, ""],
    [mail, { to: "" }, { priority: 1 }],
  ])) satisfies [number, null];
  // @ts-expect-error: each child has its own args
  await step.callAll("a", [[count, { to: "" }]]);
  (await step.waitAny("a", ["yes", "no"]))?.signal satisfies "yes" | "no" | undefined;
  await step.sleep("a", new Date());
}

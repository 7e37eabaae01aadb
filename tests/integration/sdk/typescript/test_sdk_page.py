"""The examples of docs/typescript.md and docs/reference/typescript.md, in a project that has
installed the library's tarball."""
import json
import pathlib
import re
import shutil
import tempfile
import unittest

from lib import bullmq, sdk
from lib.cluster import Case
from lib.main import main
from lib.pages import FENCED, PART, TOP
from lib.postgres import BINARIES, Postgres
from lib.programs import bin_folder, wait_for

PAGE = "".join((TOP / folder / "typescript.md").read_text(encoding="utf-8")
               for folder in ("docs", "docs/reference"))
APPS = pathlib.Path(__file__).parent / "apps"
# `muster dev` must start although the alert's variable is not set.
LIMITS_AND_ALERTS = """limits: {kinds: {greet: {rate: 5/s, concurrency: 10}}}
alerts: {parked: {on: job.parked, slack: {env: SLACK_URL}}}
"""
FILES = {part["file"]: part["text"] for part in PART.finditer(PAGE) if part["file"]}
TOOLS = ["tsx", "zod", "pg", "react", "@types", "@opentelemetry"]
COMPILER = {"strict": True, "noEmit": True, "skipLibCheck": True, "target": "es2022",
            "lib": ["es2022", "esnext.disposable"], "types": ["node"],
            "experimentalDecorators": True,
            "module": "nodenext", "jsx": "react-jsx", "paths": {"@/*": ["./*.ts"]}}
OURS = {
    "muster.yaml": "".join(text for language, text in FENCED.findall(PAGE) if language == "yaml")
                   + LIMITS_AND_ALERTS,
    "package.json": '{"type": "module"}',
    "tsconfig.json": json.dumps({"compilerOptions": COMPILER}),
    **{name: (APPS / name).read_text("utf-8")
       for name in ("step-types.ts", "import.ts")},
    "orders.service.ts": "export declare class OrdersService {"
                         " export(year: number): Promise<{ url: string }> }",
    "worker.ts": "".join(f'export * from "./{name}.js";\n'
                         for name in ("jobs", "handlers", "hooks", "import", "video")),
    "reader.ts": """import { listJobs, putSchedule, syncSchedules, waitFor } from "muster-jobs";
import "./hooks.js";
import { startExport } from "./actions.js";
import { startImport } from "./import.js";
await import("./submit.mjs");
const { progress, result, attempts } = await waitFor((await startExport(2030)).id);
console.log(progress?.done, result, attempts[0]?.log?.slice(0, 15));
const commonJs = (await import("node:module")).createRequire(import.meta.url)("muster-jobs");
console.log(await (await commonJs.job("orders.export").submit({ year: 1 })).result());
// More slices than one page of results holds.
const rows = Array.from({ length: 10001 }, (_, i) => ({ name: "", email: i % 10000 ? "@" : "" }));
const rejected = (await (await startImport(rows)).result()) as { line: number }[];
console.log(rejected.map(({ line }) => line).sort().join());
await import("./schedules.mjs");
const { id } = await (await import("./video.js")).encode.submit({ file: "a.mov" });
console.log((await waitFor(id)).state);
await import("./later.mjs");
console.log((await listJobs({ kind: "greet", limit: 2 })).map(({ state }) => state).join());
await import("./jobs.test.js");

export const blockedIsListed = async (): Promise<number[]> =>
  (await (await import("muster-jobs")).listQueues()).map((row) => row.blocked);

type Sent = Awaited<ReturnType<typeof startImport>>;
export interface SentCanBeExtended extends Sent { note: string }
export const spooledIsOptional = (mock: Omit<Sent, "spooled" | "idempotencyKey">): Sent => mock;

export async function wrong() {
  const { greet } = await import("./jobs.js");
  // @ts-expect-error: the args are typed
  const sent = await greet.submit({ name: 1 });
  // @ts-expect-error: so is the result
  (await sent.result()).toFixed();
  // @ts-expect-error: and the args of a schedule
  await putSchedule("a", { job: greet, every: "1h", args: { name: 1 } });
  // @ts-expect-error: which it must have
  await putSchedule("a", { job: greet, every: "1h" });
  const { report } = await import("./import.js");
  await syncSchedules("set", {
    a: { job: report, every: "1h" },
    // @ts-expect-error: also in a set
    b: { job: greet, every: "1h", args: { file: "" } },
  });
  // @ts-expect-error: and the handler of a definition
  (await import("./definitions.js")).exportOrders.handle(() => 1);
  report.handle(async (_, { step }) => {
    (await step.run("a", async () => {})) satisfies null;
    (await step.callMany("b", greet, [{ name: "Ada" }])) satisfies string[];
    // @ts-expect-error: and the args of a call
    await step.call("c", greet, {});
    // @ts-expect-error: a wait may time out
    (await step.wait<string>("d")).trim();
    return [];
  });
}
""",
    "transactions.ts": """import pg from "pg";
import { job } from "muster-jobs";
import { signUp } from "./signup.js";
const tx = new pg.Client();
await tx.connect();
await tx.query("CREATE TABLE users (name text)");
for (const end of ["ROLLBACK", "COMMIT"]) {
  await tx.query("BEGIN");
  await signUp(tx, end);
  await tx.query(end);
}
const [sent] = await job<bigint[]>("big").submitMany([[2n ** 63n + 1n]], {
  sql: (_, values, template) => tx.query(template.reduce((a, b, i) => `${a}$${i}${b}`), values),
  at: new Date("2030-01-31T09:00:00Z"), runTimeout: "1m500ms", priority: 1, idempotencyKey: "k",
});
const grouped = await job<number>("step", { groupKey: (n) => n % 2, ordered: true }).submitMany(
  [7, 8, 9], { sql: (text, values) => tx.query(text, values), idempotencyKey: "s" });
await job("waiter").submit(undefined, { sql: (text, values) => tx.query(text, values),
  after: ["null", "b"], expect: 0, runIf: "ended" });
console.log(sent?.idempotencyKey, grouped[2]?.idempotencyKey);
await tx.end();
""",
}


class Page(Case):
    broker_first = False

    @classmethod
    def setUpClass(cls):
        library, = (path for path in sdk.pack_tarballs() if "linux" not in path.name)
        cls.project = pathlib.Path(tempfile.mkdtemp(prefix="muster-page-"))
        cls.addClassCleanup(shutil.rmtree, cls.project)
        for name, text in (FILES | OURS).items():
            (cls.project / name).write_text(text, encoding="utf-8")
        sdk.npm_install_offline(cls.project, library)
        for tool in TOOLS:
            (cls.project / "node_modules" / tool).symlink_to(sdk.LIBRARY / "node_modules" / tool)
        (cls.project / "node_modules/@nestjs").symlink_to(bullmq.MODULES / "@nestjs")

    def run_node(self, file, **environment):
        program = self.cluster.start("node", ["node", "--import=tsx", file], environment,
                                     cwd=self.project)
        self.assertEqual(program.wait(), 0, program.out() + program.log())
        return program.out()

    def start_dev(self):
        """Returns `muster dev` and its URL."""
        command = ["node_modules/.bin/muster", "dev", "worker.ts", "--listen=127.0.0.1:0"]
        dev = self.cluster.start("dev", command, {"MUSTER_BIN": str(bin_folder())},
                                 cwd=self.project)
        return dev, dev.wait_ready(r"^muster dev: ready url=(\S+)")[1]

    def test_types(self):
        self.assertEqual(len(FILES), PAGE.count("```ts"))
        sdk.run_for_stdout(sdk.LIBRARY / "node_modules/.bin/tsc", cwd=self.project)

    def test_examples(self):
        dev, url = self.start_dev()
        out = self.run_node("reader.ts", MUSTER_URL=url)
        self.assertEqual(out.splitlines()[:6], [
            "Hello, Ada", "12 { url: '/exports/2030.csv' } submitted at 20",
            "{ url: '/exports/1.csv' }", "10002,2", "cancelled", "scheduled,cancelled"])
        self.assertRegex(out, r"(?m)^. pass 1$")
        wait_for(lambda: "the mail server is busy" in dev.out() + dev.log(), "the failure")
        wait_for(lambda: "\ngreeting Ada\n" in dev.out(), "the handler's console")
        wait_for(lambda: "giving up on a.mov: a.mov is damaged" in dev.out(), "the failure handler")
        self.assertIn("muster.yaml: 1 schedule", dev.log())
        dev.stop()

    def test_scripts_read_env_local_if_it_exists(self):
        dev, url = self.start_dev()
        scripts = re.findall(r"`npx tsx ([^`]*\.mts)`", PAGE)
        self.assertEqual(len(scripts), 2)

        def run_scripts(*environment):
            return [sdk.run_for_stdout("env", *environment, "node_modules/tsx/dist/cli.mjs",
                                       *script.split(), cwd=self.project) for script in scripts]
        self.assertEqual(run_scripts(f"MUSTER_URL={url}"), ["Hello, Ada\n", ""])
        local = self.project / ".env.local"
        local.write_text(f"MUSTER_URL={url}\n")
        self.addCleanup(local.unlink)
        self.assertEqual(run_scripts("--unset=MUSTER_URL"), ["Hello, Ada\n", ""])
        dev.stop()

    @unittest.skipUnless(BINARIES, "PostgreSQL is not installed")
    def test_transactions(self):
        postgres = Postgres()
        self.addCleanup(postgres.close)
        sdk.run_for_stdout(*self.cluster.broker_command(store=postgres.address), "--migrate")
        out = self.run_node("transactions.ts", PGHOST=postgres.folder, PGUSER="muster",
                            PGDATABASE="postgres")
        self.assertEqual(out, "k/1 s/3\n")
        self.cluster.start_broker(store=postgres.address)
        wait_for(lambda: len(self.json("list")) == 6, "the committed jobs")
        self.assertEqual(self.json("list", "--kind=waiter")[0]["after"], ["null", "b"])
        greeting, = self.json("list", "--kind=greet")
        self.assertEqual(self.show(greeting["id"])["args"], {"name": "COMMIT"})
        big = self.json("show", "--idempotency-key=k/1")
        self.assertEqual([big[key] for key in ("args", "run_at", "run_timeout", "priority")],
                         [[2**63 + 1], "2030-01-31T09:00:00.000Z", "1m500ms", 1])
        steps = [self.show(job["id"]) for job in self.json("list", "--kind=step")]
        self.assertEqual([(job["args"], job["group_key"], job["ordered"]) for job in steps],
                         [(7, "1", True), (8, "0", True), (9, "1", True)])
        self.cluster.broker.stop()


if __name__ == "__main__":
    main()

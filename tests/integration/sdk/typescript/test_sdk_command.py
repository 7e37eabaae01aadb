"""The npm tarballs, installed in an empty project, and the `muster` command that they bring."""
import contextlib
import json
import os
import pathlib
import re
import shlex
import shutil
import signal
import socket
import tarfile
import tempfile
import urllib.request

from lib import sdk
from lib.cluster import WORKER_READY, Case
from lib.main import main
from lib.programs import bin_folder, free_ports, marked, wait_for

READY = r"^muster dev: ready url=(\S+)"
TOKEN = "a-token-for-this-test-only"
JOBS = """import "server-only";
import { job } from "muster-jobs";
import { word } from "@/word";
export const say = job("say", {
  run: async (names: string[]) => [word, ...names.map((name) => process.env[name])],
});
"""
ENV_FILES = {
    ".env": '\ufeffA=base\r\nB=base\r\nexport C = "two\\nlines # $B" # why\r\nREAL=file\r\n',
    ".env.development": "B=development\nD=${B}-${NONE:-else}-\\$B-$D # why\nE='x\ny'\n"
                        "F=${NONE:-${B}/$A}-${A:-${B}}",
    ".env.production": "A=production\n",
    ".env.local": "B=local\n",
}
VARIABLES = {"A": "base", "B": "local", "C": "two\nlines # local", "D": "local-else-$B-",
             "E": "x\ny", "F": "local/base-base", "REAL": "real", "NODE_ENV": "development"}
# {the text after a name in .env: (its value with dotenv, its value with Next.js)}
PASSWORDS = {"='a$b${c}'": ("a$b${c}", "a"), r"='a\$b'": (r"a\$b", "a$b"),
             "='it's'": ("it's", "it's"), "='ends in \\'": ("ends in \\", "ends in \\"),
             ": 'a#b' # why": ("a#b", "a#b")}
WORKSPACE = {
    "packages/prices/package.json": '{"name": "prices", "main": "index.cjs"}',
    "packages/prices/index.cjs": 'module.exports = require("./price.json");',
    "packages/prices/price.json": "0",
    "packages/early.mjs": "export default 0;",
    "packages/late.mjs": "export default 0;",
    "app/own.cjs": 'module.exports = require("./own.json");',
    "app/own.json": "0",
    "app/jobs.mjs": """import { job } from "muster-jobs";
import price from "prices";
import early from "../packages/early.mjs";
import own from "./own.cjs";
export default job("sum", {
  run: async () => price + early + own + (await import("../packages/late.mjs")).default,
});""",
}
RELEASE = """import "server-only";
import { existsSync, readFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { job } from "muster-jobs";
import { release } from "@/release";
export const which = job("which", {
  run: async ({ gate }: { gate?: string }, { progress }) => {
    progress({ percent: 0, text: String(process.pid) });
    while (gate && !existsSync(gate)) await setTimeout(10);
    const parent = readFileSync(`/proc/${process.ppid}/comm`, "utf8").trim();
    return [release, process.env.RELEASE, process.env.NODE_ENV, parent];
  },
});
"""


def make_job_source(expression, imports=""):
    """Returns the source of a job `ask` whose result is this expression."""
    return (f'import {{ job }} from "muster-jobs";\n{imports}\n'
            f'export const ask = job("ask", {{ maxAttempts: 1, run: async () => {expression} }});')


class Command(Case):
    broker_first = False

    @classmethod
    def setUpClass(cls):
        cls.tarballs = sdk.pack_tarballs()
        cls.top = pathlib.Path(tempfile.mkdtemp(prefix="muster's project "))
        cls.addClassCleanup(shutil.rmtree, cls.top)
        sdk.npm_install_offline(cls.top, *cls.tarballs)
        cls.wrapper = cls.top / "node_modules/.bin/muster"
        cls.programs, = cls.top.glob("node_modules/muster-jobs-linux-*")

    def setUp(self):
        super().setUp()
        self.project = pathlib.Path(tempfile.mkdtemp(dir=self.top))
        self.cluster.environment["MUSTER_BIN"] = ""

    def write_files(self, files):
        for name, text in files.items():
            (self.project / name).parent.mkdir(parents=True, exist_ok=True)
            (self.project / name).write_bytes(text.encode())

    def link_packages(self, *packages):
        """Links packages from the library's own node_modules into the project."""
        (self.project / "node_modules").mkdir(exist_ok=True)
        for name in packages:
            (self.project / "node_modules" / name).symlink_to(sdk.LIBRARY / "node_modules" / name)

    def start_wrapper(self, *words, **environment):
        self.others = set(marked(self.cluster.marker))
        return self.cluster.start("wrapper", [self.wrapper, *words], environment, cwd=self.project)

    def run_to_end(self, *words, **environment):
        """Runs the command to its end, and returns its exit status and all its output."""
        program = self.start_wrapper(*words, **environment)
        return program.wait(), program.out() + program.log()

    def wait_output(self, program, text):
        wait_for(lambda: text in program.out() + program.log(), text)

    def run_job(self, url, kind, args=None):
        body = json.dumps({"kind": kind, "args": args}).encode()
        with urllib.request.urlopen(f"{url}/v1/jobs", body, timeout=40) as answer:
            job = json.load(answer)["id"]
        with urllib.request.urlopen(f"{url}/v1/jobs/{job}?wait=30s", timeout=40) as answer:
            return json.load(answer).get("result")

    def run_module_job(self, file):
        """Runs the file's job `ask`, and returns its result and the worker's log."""
        worker = self.start_wrapper("work", file, "--broker", self.cluster.endpoints["backend"])
        worker.wait_ready(WORKER_READY)
        result = json.loads(self.muster("submit", "ask", "--wait").out)
        self.assertEqual(worker.stop(), 0)
        return result, worker.log()

    def start_listening_worker(self):
        """Starts a worker as in a container, and returns the variables for its handlers."""
        self.cluster.start_broker()
        worker = self.cluster.start_worker("--app-listen", "127.0.0.1:0", wait=False,
                                           environment={"MUSTER_CHANNEL_TOKEN": TOKEN})
        return {"MUSTER_CHANNEL": worker.wait_ready(r"listening channel=(\S+)")[1],
                "MUSTER_CHANNEL_TOKEN": TOKEN}

    def kill_and_check_all_end(self, program):
        """Kills the npm wrapper with SIGKILL, and checks that all processes that it started end
        too."""
        program.kill()
        wait_for(lambda: set(marked(self.cluster.marker)) <= self.others,
                 lambda: f"all have ended: {set(marked(self.cluster.marker)) - self.others}")

    def test_tarballs_fetch_and_run_nothing(self):
        version = sdk.run_for_stdout(bin_folder() / "muster", "--version").split()[1]
        for path in self.tarballs:
            with tarfile.open(path) as tarball:
                manifest = json.load(tarball.extractfile("package/package.json"))
            self.assertEqual(manifest["version"], version)
            self.assertFalse({"scripts", "dependencies", "optionalDependencies"} & set(manifest))

    def test_programs_need_only_libc(self):
        loaded = sdk.run_for_stdout("ldd", *self.programs.glob("bin/*")).splitlines()
        outside = {line.split()[0].split(".")[0] for line in loaded
                   if " => " in line and str(self.programs) not in line}
        self.assertLessEqual(outside, {"libc", "libm", "libdl", "libpthread", "libresolv", "librt"})
        self.assertRegex(" ".join(os.listdir(self.programs / "licenses")), "libzmq|zeromq")
        self.assertTrue((self.programs / "zoneinfo/Japan").is_file())

    def test_every_entry_point_loads_in_both_formats(self):
        self.write_files({"load.cjs": """
            const names = Object.keys(require("muster-jobs/package.json").exports)
              .filter((name) => !/json|react|bullmq/.test(name))
              .map((name) => "muster-jobs" + name.slice(1));
            Promise.all(names.map(async (name) => require("node:assert").deepEqual(
              Object.keys(require(name)).sort(), Object.keys(await import(name)))));"""})
        sdk.run_for_stdout("node", self.project / "load.cjs")
        # The backend for BullMQ exports nothing, and needs its peer beside the package.
        for flag in ("--require", "--import"):
            sdk.run_for_stdout("env", f"NODE_PATH={sdk.LIBRARY}/node_modules", "node", flag,
                               "muster-jobs/bullmq", "-e", "", cwd=self.project)

    def test_mistakes(self):
        self.write_files({"jobs.tsx": "", "jobs.js": "", ".env.production": "A\0"})
        for words, environment, told in (
                (["dev", "none.ts"], {}, f"file {self.project}/none.ts not found"),
                (["work", "--slots", "2"], {}, "must be the file that exports your jobs"),
                (["handle", "jobs.js"], {}, "must be started by a worker, as in: muster-worker"),
                (["handle"], {}, "usage: muster handle FILE"),
                (["handle", "jobs.js", "--slots=2"], {}, "pass any options to muster-worker"),
                (["handle", "none.ts"], {"MUSTER_CHANNEL": "3"}, "none.ts not found"),
                (["handle", "jobs.tsx"], {"MUSTER_CHANNEL": "3"}, "needs tsx to run jobs.tsx"),
                (["dev", "jobs.tsx"], {}, "needs tsx to run jobs.tsx; install it"),
                (["up", "jobs.js"], {}, "cannot read .env.production"),
                (["dev", "jobs.js", "--inspect=70000"], {}, "with --inspect=[HOST:]PORT"),
                (["list"], {"MUSTER_BIN": str(self.wrapper.parent)}, "not found in MUSTER_BIN")):
            with self.subTest(words):
                status, output = self.run_to_end(*words, **environment)
                self.assertEqual(status, 2, output)
                self.assertIn(told, output)

    def test_where_programs_are_found(self):
        (self.programs / "bin/muster").chmod(0o644)
        self.assertEqual(self.run_to_end("--version")[0], 0)
        self.addCleanup(self.programs.rename(self.top / "away").rename, self.programs)
        (self.project / "node").symlink_to(shutil.which("node"))
        path = f"{self.wrapper.parent}:{self.project}"
        self.assertIn("binaries are not installed", self.run_to_end("--version", PATH=path)[1])
        self.assertEqual(self.run_to_end("--version", PATH=f"{path}:{bin_folder()}")[0], 0)

    def test_other_commands_keep_status_and_signals(self):
        self.cluster.start_broker()
        broker = f"--broker={self.cluster.endpoints['frontend']}"
        direct = self.cluster.muster("show", "--idempotency-key", "it's none")
        self.assertEqual(self.run_to_end(broker, "show", "--idempotency-key", "it's none"),
                         (direct.status, direct.err))
        waiting = self.start_wrapper(broker, "submit", "nobody", "--wait")
        wait_for(lambda: "nobody" in self.muster("list").out, "the job is submitted")
        waiting.signal(signal.SIGUSR2)
        self.assertEqual(waiting.wait(), -signal.SIGUSR2)

    def test_dev_with_tsx(self):
        self.link_packages("tsx")
        self.write_files({"jobs.ts": JOBS, "src/word.ts": "export const word = 1;", **ENV_FILES,
                          "tsconfig.json": '{"compilerOptions": {"paths": {"@/*": ["./src/*"]}}}'})
        dev = self.start_wrapper("dev", "--listen", "127.0.0.1:0", "jobs.ts", REAL="real")
        url = dev.wait_ready(READY)[1]
        self.assertEqual(self.run_job(url, "say", list(VARIABLES)), [1, *VARIABLES.values()])
        self.write_files({"src/word.ts": "\nexport const word = ;"})
        self.wait_output(dev, "word.ts:2:")
        self.assertNotIn("esbuild", dev.out() + dev.log())
        self.write_files({".env.local": "B=new", "src/word.ts": "export const word = 2;"})
        wait_for(lambda: self.run_job(url, "say", ["B"]) == [2, "new"], "the new code")
        self.kill_and_check_all_end(dev)

    def test_work_with_plain_javascript(self):
        self.cluster.start_broker()
        self.write_files({"jobs.cjs": "exports.word = 1;",
                          ".env.production": f"MUSTER_BACKEND={self.cluster.endpoints['backend']}"})
        worker = self.start_wrapper("work", "jobs.cjs", "--slots", "2")
        self.wait_output(worker, "jobs.cjs does not export any jobs")
        self.write_files({
            "jobs.cjs": 'const cause = Object.assign(Error("refused"), { k: 47 + "11x" });'
                        'throw Error("no settings", { cause });'})
        worker.signal(signal.SIGHUP)
        self.wait_output(worker, "Caused by Error: refused")
        self.write_files({"jobs.cjs": "\nmodule.exports = {;"})
        worker.signal(signal.SIGHUP)
        self.wait_output(worker, "jobs.cjs:2")
        self.write_files({"jobs.cjs": 'const { job } = require("muster-jobs");\nmodule.exports = '
                                      '{ all: [job("mode", { run: () => '
                                      '(console.log("for the log"), process.env.NODE_ENV) })] };'})
        worker.signal(signal.SIGHUP)
        worker.wait_ready(WORKER_READY)
        self.assertEqual(self.muster("submit", "mode", "--wait").out, '"production"\n')
        self.assertEqual(worker.stop(), 0)
        self.assertIn("for the log", worker.out())
        self.assertNotIn("4711x", worker.log())

    def create_release(self, name):
        """Creates a release with its own copy of the library, as a deploy would."""
        self.write_files({
            f"{name}/jobs.ts": RELEASE, f"{name}/release.ts": f'export const release = "{name}";',
            f"{name}/tsconfig.json": '{"compilerOptions": {"paths": {"@/*": ["./*"]}}}',
            f"{name}/.env.production": f"RELEASE=env-{name}"})
        modules = self.project / name / "node_modules"
        shutil.copytree(self.top / "node_modules", modules, symlinks=True, copy_function=os.link,
                        ignore=shutil.ignore_patterns("muster-jobs-linux-*"))
        (modules / "tsx").symlink_to(sdk.LIBRARY / "node_modules/tsx")

    def test_handle_deploys_by_reload(self):
        guide = (sdk.TOP / "docs/typescript.md").read_text(encoding="utf-8")
        app, = re.findall(r"--app '(.*)'", guide)
        self.assertIn(app, self.run_to_end("handle", "--help")[1])
        self.cluster.start_broker()
        for name in "old", "new":
            self.create_release(name)
        current, gate = self.project / "current", self.project / "gate"
        current.symlink_to("old")
        worker = self.cluster.start_worker(
            "--app", app.replace("/srv/shop", shlex.quote(str(self.project))), slots=4)

        def start_waiting_job():
            """Returns the IDs of the job and of its process."""
            job = self.muster("submit", "which", json.dumps({"gate": str(gate)})).out.strip()
            return job, int(wait_for(lambda: self.show(job)["progress"], "the start")["text"])

        def result_in(name):  # No second Node.js process stands between the worker and the job.
            return [name, f"env-{name}", "production", "muster-reaper"]

        before, _ = start_waiting_job()
        current.unlink()
        current.symlink_to("new")
        worker.signal(signal.SIGHUP)
        wait_for(lambda: json.loads(self.muster("submit", "which", "{}", "--wait").out)
                 == result_in("new"), "the new release")
        after, pid = start_waiting_job()
        os.kill(pid, signal.SIGTERM)  # systemd may send it to every process
        worker.signal(signal.SIGTERM)
        self.wait_output(worker, "2 running jobs to finish")
        gate.touch()
        self.assertEqual(worker.wait(), 0)
        self.assertEqual([(job["result"], len(job["attempts"]))
                          for job in map(self.show, (before, after))],
                         [(result_in("old"), 1), (result_in("new"), 1)])

    def test_handlers_on_a_laptop(self):
        channel = self.start_listening_worker()["MUSTER_CHANNEL"]
        self.write_files({"jobs.mjs": 'import { job } from "muster-jobs";\n'
                                      'import { word } from "./lib/word.mjs";\n'
                                      'export default job("say", { run: () => word });',
                          ".env.local": f"MUSTER_CHANNEL={channel}\nMUSTER_CHANNEL_TOKEN=old"})
        laptop = self.start_wrapper("dev", "jobs.mjs")
        self.wait_output(laptop, "waiting for a file to change")
        self.write_files({".env.development.local": f"MUSTER_CHANNEL_TOKEN={TOKEN}"})
        for word in ("1", "2"):
            self.write_files({"lib/word.mjs": f"export const word = {word};"})
            wait_for(lambda: self.muster("submit", "say", "--wait").out == f"{word}\n", word)
        self.kill_and_check_all_end(laptop)

    def test_server_only(self):
        self.cluster.start_broker()
        self.write_files({"db.cjs": 'require("server-only");',
                          "jobs.mjs": make_job_source('(await import("server-only"), 1)',
                                                      'import "server-only"; import "./db.cjs";')})
        self.assertEqual(self.run_module_job("jobs.mjs")[0], 1)
        self.link_packages("tsx")
        self.write_files({
            "package.json": '{"type": "module"}',
            "node_modules/server-only/index.js": 'throw new Error("not in a client");',
            "jobs.ts": 'import "server-only"; export * from "./jobs.mjs";'})
        self.assertEqual(self.run_module_job("jobs.ts")[0], 1)

    def test_jsx_needs_no_import_of_react(self):
        self.cluster.start_broker()
        self.link_packages("tsx", "react")
        component = "export const element = <>{[<p key='k'>hello</p>]}</>;"
        self.write_files({
            "base.json": '{"compilerOptions": {"jsx": "preserve"}}',
            "packages/package.json": '{"type": "module"}', "packages/shared.tsx": component,
            "app/tsconfig.json": '{"extends": "../base.json"}',
            "app/typed.tsx": component, "app/plain.jsx": component,
            "app/jobs.ts": make_job_source(
                "(await Promise.all([import('./typed'), import('./plain.jsx'), "
                "import('../packages/shared')])).map(({ element }) => "
                "[isValidElement(element), element.props.children[0].key])",
                "import { isValidElement } from 'react';")})
        self.project /= "app"
        self.assertEqual(self.run_module_job("jobs.ts")[0], [[True, "k"]] * 3)
        self.write_files({
            "../base.json": '{"compilerOptions": {"jsx": "preserve", "jsxImportSource": "mine"}}',
            "node_modules/mine/index.js": "exports.createElement = (type) => 'my ' + type;",
            "node_modules/mine/jsx-runtime.js": "exports.Fragment = 'fragment';",
            "jobs.tsx": make_job_source("[<p />, <></>]")})
        self.assertEqual(self.run_module_job("jobs.tsx")[0], ["my p", "my fragment"])

    def test_decorator_metadata_needs_compiled_files(self):
        self.cluster.start_broker()
        self.link_packages("tsx")
        self.write_files({
            "node_modules/shared/tsconfig.json":
                '{"compilerOptions": {"emitDecoratorMetadata": true, /* "x": 1 */},} // why',
            "off.json": '{"compilerOptions": {"emitDecoratorMetadata": false}}',
            "jobs.ts": make_job_source("1"), "dist/jobs.mjs": make_job_source("1")})
        for bases, file, warnings in ((["./off", "shared/tsconfig.json"], "jobs.ts", 1),
                                      (["shared", "./off.json"], "jobs.ts", 0),
                                      ("shared", "dist/jobs.mjs", 0)):
            with self.subTest(bases=bases, file=file):
                self.write_files({"tsconfig.json": json.dumps({"extends": bases})})
                result, log = self.run_module_job(file)
                self.assertEqual((result, log.count("emitDecoratorMetadata")), (1, warnings))

    def test_env_files_are_read_as_the_application_reads_them(self):
        self.cluster.start_broker()
        self.write_files({
            ".env": "".join(f"P{i}{text}\n" for i, text in enumerate(PASSWORDS)) + "Q=pa$sword",
            "jobs.mjs": make_job_source(f"Array.from(Array({len(PASSWORDS)}), "
                                        "(_, i) => process.env[`P${i}`])")})
        with_dotenv, with_next = map(list, zip(*PASSWORDS.values()))
        values, log = self.run_module_job("jobs.mjs")
        self.assertEqual(values, with_dotenv)
        self.assertEqual(log.count("single quotes"), 1)
        self.assertRegex(log, r"\bQ\b.*single quotes")
        self.assertNotIn("sword", log)
        self.write_files({"package.json": '{"dependencies": {"next": "16"}}'})
        values, log = self.run_module_job("jobs.mjs")
        self.assertEqual(values, with_next)
        self.assertNotIn("single quotes", log)

    def check_reload_keeps_debugger(self, *options, **environment):
        """Returns the address of the handlers' debugger, and checks that a reload keeps it."""
        def save_version(version):
            self.write_files({"jobs.mjs": make_job_source(
                f"url() && [{version}, new URL(url()).host]",
                'import { url } from "node:inspector";')})
        save_version(1)
        dev = self.start_wrapper("dev", *options, "jobs.mjs", "--listen=127.0.0.1:0", **environment)
        url = dev.wait_ready(READY)[1]
        version, address = self.run_job(url, "ask")
        save_version(version + 1)
        wait_for(lambda: self.run_job(url, "ask") == [2, address], "the new code's debugger")
        self.assertEqual(dev.stop(), 0)
        return address

    def test_debugger(self):
        port, = free_ports(1)
        address = f"127.0.0.1:{port}"
        self.assertEqual(self.check_reload_keeps_debugger(f"--inspect={port}"), address)
        self.assertEqual(self.check_reload_keeps_debugger(NODE_OPTIONS=f"--inspect={address}"),
                         address)
        # The port is taken, as it is by npm, which is a Node.js process too.
        with socket.create_server(("127.0.0.1", port)):
            self.assertNotEqual(self.check_reload_keeps_debugger(NODE_OPTIONS=f"--inspect={port}"),
                                address)

    def create_workspace(self):
        self.write_files(WORKSPACE)
        self.link_packages()
        for name in "prices", "unbuilt":
            (self.project / "node_modules" / name).symlink_to(f"../packages/{name}")
        self.project /= "app"

    def check_reloads(self, dev, total):
        self.assertEqual(total(), 0)
        changes = {"own.cjs": 'module.exports = require("./own.json") + 1;',
                   "own.json": "1", "../packages/prices/price.json": "1",
                   "../packages/early.mjs": "export default 1;",
                   "../packages/late.mjs": "export default 1;"}
        for count, (name, text) in enumerate(changes.items(), 1):
            self.write_files({name: text})
            wait_for(lambda count=count: total() == count, f"the new {name}")
        # The second save may come before `muster dev` has learned of the new file.
        for line in (1, 2):
            self.write_files({"../packages/new.cjs": "\n" * (line - 1) + "module.exports = {;",
                              "../packages/early.mjs": 'export { default } from "./new.cjs";'})
            self.wait_output(dev, f"new.cjs:{line}")
        self.write_files({"../packages/new.cjs": "module.exports = 2;"})
        wait_for(lambda: total() == 6, "the file that could not be loaded")
        self.write_files({"../packages/unbuilt/package.json": '{"exports": "./dist/a.js"}',
                          "../packages/new.cjs": 'module.exports = require("unbuilt");'})
        wait_for(lambda: re.search(r"(?s)dist/a\.js.*(failed to start|waiting for a file)",
                                   dev.log() + dev.out()), "the failure")
        self.write_files({"../packages/unbuilt/dist/a.js": "module.exports = 3;"})
        wait_for(lambda: total() == 7, "the package that was not built yet")
        self.kill_and_check_all_end(dev)

    def test_dev_reloads_for_every_imported_file(self):
        self.link_packages("tsx")
        self.create_workspace()
        dev = self.start_wrapper("dev", "jobs.mjs", "--listen=127.0.0.1:0")
        url = dev.wait_ready(READY)[1]
        self.check_reloads(dev, lambda: self.run_job(url, "sum"))

    def test_laptop_reloads_for_every_imported_file(self):
        self.create_workspace()
        variables = self.start_listening_worker()
        self.check_reloads(self.start_wrapper("dev", "jobs.mjs", **variables),
                           lambda: int(self.muster("submit", "sum", "--wait").out))

    def signal_all(self, number):
        for pid, _ in set(marked(self.cluster.marker)) - self.others:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)

    def test_sigterm_to_every_process_lets_jobs_finish(self):
        self.cluster.start_broker()
        self.write_files({"jobs.mjs": make_job_source(
            '{ writeFileSync("steps", "begun"); '
            'while (readFileSync("steps", "utf8") !== "go") await setTimeout(10); '
            'writeFileSync("steps", "done"); }',
            'import { readFileSync, writeFileSync } from "node:fs";\n'
            'import { setTimeout } from "node:timers/promises";')})
        steps = self.project / "steps"

        def start_job_and_terminate(command):
            steps.write_text("")
            if command == "work":
                program = self.start_wrapper("work", "jobs.mjs", "--broker",
                                             self.cluster.endpoints["backend"])
                self.muster("submit", "ask")
            else:
                program = self.start_wrapper(command, "jobs.mjs", "--listen=127.0.0.1:0", "--data",
                                             command)
                url = program.wait_ready(r"ready url=(\S+)")[1]
                urllib.request.urlopen(f"{url}/v1/jobs", b'{"kind": "ask"}', timeout=40).close()
            wait_for(lambda: steps.read_text() == "begun", "the job has begun")
            self.signal_all(signal.SIGTERM)
            if command != "dev":  # `muster dev` does not print this line.
                self.wait_output(program, "1 running job to finish")
            return program

        for command in ("work", "up", "dev"):
            with self.subTest(command):
                program = start_job_and_terminate(command)
                steps.write_text("go")
                self.assertEqual((program.wait(), steps.read_text()), (0, "done"))
                self.assertNotIn("no longer waiting", program.out() + program.log())
        self.kill_and_check_all_end(start_job_and_terminate("work"))


if __name__ == "__main__":
    main()

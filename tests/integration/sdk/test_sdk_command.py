"""The npm tarballs, installed in an empty project, and the `muster` command that they bring."""
import json
import pathlib
import shutil
import signal
import tarfile
import tempfile
import urllib.request

from lib import sdk
from lib.cluster import WORKER_READY, Case
from lib.main import main
from lib.programs import bin_folder, marked, wait_for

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
    ".env.development": "B=development\nD=${B}-${NONE:-else}-\\$B-$D # why\nE='x\ny'\n",
    ".env.production": "A=production\n",
    ".env.local": "B=local\n",
}
VARIABLES = {"A": "base", "B": "local", "C": "two\nlines # local", "D": "local-else-$B-",
             "E": "x\ny", "REAL": "real", "NODE_ENV": "development"}


class Command(Case):
    broker_first = False

    @classmethod
    def setUpClass(cls):
        cls.tarballs = sdk.tarballs()
        cls.top = pathlib.Path(tempfile.mkdtemp(prefix="muster's project "))
        cls.addClassCleanup(shutil.rmtree, cls.top)
        sdk.install(cls.top, *cls.tarballs)
        cls.wrapper = cls.top / "node_modules/.bin/muster"
        cls.programs, = cls.top.glob("node_modules/muster-jobs-linux-*")

    def setUp(self):
        super().setUp()
        self.project = pathlib.Path(tempfile.mkdtemp(dir=self.top))
        self.cluster.environment["MUSTER_BIN"] = ""

    def write(self, files):
        for name, text in files.items():
            (self.project / name).parent.mkdir(exist_ok=True)
            (self.project / name).write_bytes(text.encode())

    def start(self, *words, **environment):
        self.others = set(marked(self.cluster.marker))
        return self.cluster.start("wrapper", [self.wrapper, *words], environment, cwd=self.project)

    def finish(self, *words, **environment):
        """The exit status, and all output."""
        program = self.start(*words, **environment)
        return program.wait(), program.out() + program.log()

    def wait_output(self, program, text):
        wait_for(lambda: text in program.out() + program.log(), text)

    def result(self, url, kind, args=None):
        body = json.dumps({"kind": kind, "args": args}).encode()
        with urllib.request.urlopen(f"{url}/v1/jobs", body, timeout=40) as answer:
            job = json.load(answer)["id"]
        with urllib.request.urlopen(f"{url}/v1/jobs/{job}?wait=30s", timeout=40) as answer:
            return json.load(answer).get("result")

    def kill(self, program):
        """kill -9 of the wrapper leaves only the processes that were there before it."""
        program.kill()
        wait_for(lambda: set(marked(self.cluster.marker)) <= self.others,
                 lambda: f"all have ended: {set(marked(self.cluster.marker)) - self.others}")

    def test_tarballs_fetch_and_run_nothing(self):
        version = sdk.run(bin_folder() / "muster", "--version").split()[1]
        for path in self.tarballs:
            with tarfile.open(path) as tarball:
                manifest = json.load(tarball.extractfile("package/package.json"))
            self.assertEqual(manifest["version"], version)
            self.assertFalse({"scripts", "dependencies", "optionalDependencies"} & set(manifest))

    def test_programs_need_only_libc(self):
        loaded = sdk.run("ldd", *self.programs.glob("bin/*")).splitlines()
        outside = {line.split()[0].split(".")[0] for line in loaded
                   if " => " in line and str(self.programs) not in line}
        self.assertLessEqual(outside, {"libc", "libm", "libdl", "libpthread", "libresolv", "librt"})
        self.assertTrue(list(self.programs.glob("licenses/libzmq*")))
        self.assertTrue((self.programs / "zoneinfo/Japan").is_file())

    def test_every_entry_point_loads_in_both_formats(self):
        self.write({"load.cjs": """
            const names = Object.keys(require("muster-jobs/package.json").exports)
              .filter((name) => !/json|react/.test(name))
              .map((name) => "muster-jobs" + name.slice(1));
            Promise.all(names.map(async (name) => require("node:assert").deepEqual(
              Object.keys(require(name)).sort(), Object.keys(await import(name)))));"""})
        sdk.run("node", self.project / "load.cjs")

    def test_mistakes(self):
        self.write({"jobs.tsx": "", "jobs.js": "", ".env.production": "A\0"})
        for words, environment, told in (
                (["dev", "none.ts"], {}, f"there is no file {self.project}/none.ts"),
                (["work", "--slots", "2"], {}, "name the file that exports your jobs"),
                (["dev", "jobs.tsx"], {}, "needs tsx to run jobs.tsx; install it"),
                (["up", "jobs.js"], {}, "cannot read .env.production"),
                (["list"], {"MUSTER_BIN": str(self.wrapper.parent)}, "not a folder with")):
            with self.subTest(words):
                status, output = self.finish(*words, **environment)
                self.assertEqual(status, 2, output)
                self.assertIn(told, output)

    def test_where_programs_are_found(self):
        (self.programs / "bin/muster").chmod(0o644)
        self.assertEqual(self.finish("--version")[0], 0)
        self.addCleanup(self.programs.rename(self.top / "away").rename, self.programs)
        (self.project / "node").symlink_to(shutil.which("node"))
        path = f"{self.wrapper.parent}:{self.project}"
        self.assertIn("programs are not installed", self.finish("--version", PATH=path)[1])
        self.assertEqual(self.finish("--version", PATH=f"{path}:{bin_folder()}")[0], 0)

    def test_other_commands_keep_status_and_signals(self):
        self.cluster.start_broker()
        broker = f"--broker={self.cluster.endpoints['frontend']}"
        direct = self.cluster.muster("show", "--idempotency-key", "it's none")
        self.assertEqual(self.finish(broker, "show", "--idempotency-key", "it's none"),
                         (direct.status, direct.err))
        waiting = self.start(broker, "submit", "nobody", "--wait")
        wait_for(lambda: "nobody" in self.muster("list").out, "the job is submitted")
        waiting.signal(signal.SIGUSR2)
        self.assertEqual(waiting.wait(), -signal.SIGUSR2)

    def test_dev_with_tsx(self):
        (self.project / "node_modules").mkdir()
        (self.project / "node_modules/tsx").symlink_to(sdk.LIBRARY / "node_modules/tsx")
        self.write({"jobs.ts": JOBS, "src/word.ts": "export const word = 1;", **ENV_FILES,
                    "tsconfig.json": '{"compilerOptions": {"paths": {"@/*": ["./src/*"]}}}'})
        dev = self.start("dev", "--listen", "127.0.0.1:0", "jobs.ts", REAL="real")
        url = dev.wait_ready(READY)[1]
        self.assertEqual(self.result(url, "say", list(VARIABLES)), [1, *VARIABLES.values()])
        self.write({"src/word.ts": "\nexport const word = ;"})
        self.wait_output(dev, "word.ts:2:")
        self.assertNotIn("esbuild", dev.out() + dev.log())
        self.write({".env.local": "B=new", "src/word.ts": "export const word = 2;"})
        wait_for(lambda: self.result(url, "say", ["B"]) == [2, "new"], "the new code")
        self.kill(dev)

    def test_work_with_plain_javascript(self):
        self.cluster.start_broker()
        self.write({"jobs.cjs": "exports.word = 1;",
                    ".env.production": f"MUSTER_BACKEND={self.cluster.endpoints['backend']}"})
        worker = self.start("work", "jobs.cjs", "--slots", "2")
        self.wait_output(worker, "jobs.cjs exports no job")
        self.write({"jobs.cjs": "\nmodule.exports = {;"})
        worker.signal(signal.SIGHUP)
        self.wait_output(worker, "jobs.cjs:2")
        self.write({"jobs.cjs": 'const { job } = require("muster-jobs");\nmodule.exports = '
                                '{ all: [job("mode", { run: () => '
                                '(console.log("for the log"), process.env.NODE_ENV) })] };'})
        worker.signal(signal.SIGHUP)
        worker.wait_ready(WORKER_READY)
        self.assertEqual(self.muster("submit", "mode", "--wait").out, '"production"\n')
        self.assertEqual(worker.stop(), 0)
        self.assertNotIn("for the log", worker.out() + worker.log())

    def test_handlers_on_a_laptop(self):
        self.cluster.start_broker()
        worker = self.cluster.start_worker("--app-listen", "127.0.0.1:0", wait=False,
                                           environment={"MUSTER_CHANNEL_TOKEN": TOKEN})
        channel = worker.wait_ready(r"listening channel=(\S+)")[1]
        self.write({"jobs.mjs": 'import { job } from "muster-jobs";\n'
                                'import { word } from "./lib/word.mjs";\n'
                                'export default job("say", { run: () => word });',
                    ".env.local": f"MUSTER_CHANNEL={channel}\nMUSTER_CHANNEL_TOKEN=old"})
        laptop = self.start("dev", "jobs.mjs")
        self.wait_output(laptop, "waiting for a file to change")
        self.write({".env.development.local": f"MUSTER_CHANNEL_TOKEN={TOKEN}"})
        for word in ("1", "2"):
            self.write({"lib/word.mjs": f"export const word = {word};"})
            wait_for(lambda: self.muster("submit", "say", "--wait").out == f"{word}\n", word)
        self.kill(laptop)


if __name__ == "__main__":
    main()

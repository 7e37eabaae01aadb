"""The Python library as its users get it: the wheels, the command, and the manual's examples."""
import concurrent.futures
import importlib.util
import os
import pathlib
import re
import shutil
import signal
import sys
import tempfile
import unittest
import urllib.request

from lib import sdk
from lib.cluster import WORKER_READY, Case
from lib.main import main
from lib.pages import FENCED, PART, TOP
from lib.postgres import BINARIES, Postgres
from lib.programs import bin_folder, free_ports, wait_for

LIBRARY = TOP / "client/sdk/python"
PAGE = "".join((TOP / page).read_text(encoding="utf-8")
               for page in ("docs/python.md", "docs/reference/python.md"))
FILES = {part["file"]: part["text"] for part in PART.finditer(PAGE) if part["file"]}
MODULES = ["jobs", "users", "orders", "images", "flow", "hooks", "ours", "refunds", "videos"]
OURS = {
    "muster.yaml": "".join(text for language, text in FENCED.findall(PAGE) if language == "yaml")
    + """limits: {kinds: {jobs.greet: {rate: 5/s, concurrency: 10}}}
alerts: {parked: {on: job.parked, slack: {env: SLACK_URL}}}
""",
    "refunds.py": """import muster
from jobs import greet
@muster.job(spool=False)
def refund(customer: str) -> str:
    steps = muster.current().steps
    ticket = steps.run("open-ticket", lambda key: f"ticket {key}")
    if not steps.wait("approved", timeout="7d"):
        return f"{ticket} has expired"
    return steps.call("tell", greet.prepare(customer), timeout="1h", if_failed="throw")
""",
    "images.py": """from dataclasses import dataclass
from pathlib import Path
import muster
@dataclass
class Size:
    width: int
    height: int
@muster.job("image.fit")
async def fit(path: Path, box: Size) -> Size: return Size(box.width, box.width * 3 // 4)
""",
    "flow.py": """import muster
@muster.job("crm.sync", group_key=lambda args: args["user"], ordered=True)
def sync(user): pass
@muster.job("doc.reindex", unique_key=lambda args: args["doc"], debounce="5s")
def reindex(doc): pass
""",
    "words.py": """import muster
@muster.job
def count(text: str) -> int: return len(text.split())
""",
    "ours.py": """import os, pathlib, time, muster
@muster.job
def word(): return "old"
@muster.job
def meet():
    pathlib.Path(f"met-{os.getpid()}").touch()
    while len([*pathlib.Path().glob("met-*")]) < 2: muster.current().sleep(0.01)
    return os.getpid()
""",
    "slow_stop.py": """import pathlib, threading, muster
@muster.job("ship")
def ship(caller):
    pathlib.Path("started").touch()
    try: muster.current().sleep(600)
    finally:  # it works on until the run that has cancelled it is over
        while sum(bool(run.outcome) for run in muster.get_job(caller).attempts) < 2:
            threading.Event().wait(0.01)
        pathlib.Path("stopped").touch()
@muster.job("pack")
def pack(caller): muster.current().steps.call("ship", ship, caller)
@muster.job("order")
def order():
    run = muster.current()
    while muster.list_jobs(pack) and not pathlib.Path("started").exists(): run.sleep(0.01)
    try: run.steps.call("pack", pack.prepare(run.id), timeout="500ms")
    except muster.StepError as error: return error.code, pathlib.Path("stopped").exists()
if __name__ == "__main__": print(*order.submit().result())
""",
    "trap.py": "open('imported', 'w')\ndef run(): pass\n",
    "reader.py": """import asyncio, pathlib, muster, hooks, flow, images, jobs, orders, ours, users
import deploy, refunds, videos
later = jobs.greet.using(delay="5m", idempotency_key="user-42").submit("Ada")
print(later.duplicate, later.get().state, later.cancel().state)
grace = asyncio.run(jobs.greet.asubmit(name="Grace"))
print(asyncio.run(grace.aresult(timeout="1m")))
size = images.fit.submit(pathlib.Path("a"), images.Size(8, 8)).result()
report = users.start_import(["email", *["@"] * 10000, "none"])  # more than a page of results
print(size, report.result()[0]["line"], orders.export.submit(3).result())
print(len({flow.reindex.submit("a").id for _ in "ab"}), flow.sync.submit(7).get().group_key)
print(muster.wait_for(grace.id).attempts[1].log.split("\\n")[1])
print(len({sent.result() for sent in muster.submit_many([ours.meet.prepare()] * 2)}))
print(muster.wait_for(videos.encode.delay(7).id).state,
      muster.wait_for(muster.list_jobs(kind="videos.encode:failed")[0].id).result)
print(muster.api("GET", "schedules/evening-greeting")["entry"]["max_attempts"])
refund = refunds.refund.submit("Ada")
print(asyncio.run(muster.asend_signal(refund.id, "approved")).duplicate, refund.result(),
      sorted(step.name for step in refund.get().steps))
trap = muster.prepare("trap.run", {}).submit()
for wait in trap.result, lambda timeout: asyncio.run(trap.aresult(timeout)):
    try: wait("50ms")
    except muster.MusterError as error: print(error.code, trap.get().state)
""",
    "site_.py": """import os, words
words.count.submit("before the fork")
def app(environ, respond):
    respond("200 OK", [])
    return [f"{os.getpid()} {words.count.submit('a').id}".encode()]
""",
    "loop.py": """import asyncio, json, words
async def serve(reader, writer):
    '''A muster web on the loop of the submits: it answers only if they leave it alone.'''
    while head := await reader.readuntil(b"\\r\\n\\r\\n"):
        size = int(head.split(b"Content-Length: ")[1].split()[0])
        requests.append(lines := (await reader.readexactly(size)).splitlines())
        body = "".join(json.dumps({"id": json.loads(line)["args"]["text"], "watch_token": ""})
                       + "\\n" for line in lines).encode()
        writer.write(b"HTTP/1.1 200 OK\\r\\nContent-Length: %d\\r\\n\\r\\n%b" % (len(body), body))
async def main():
    server = await asyncio.start_server(serve, "127.0.0.1", 0)
    words.muster.configure(url=f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}")
    texts = [*map(str, range(500))]
    sent = await asyncio.gather(*map(words.count.asubmit, texts))
    print([each.id for each in sent] == texts, len(requests) < 100)
requests = []
asyncio.run(main())
""",
    "wrong.py": """import muster, images, jobs, words
jobs.greet.submit(1)  # wrong
jobs.greet.using(delay="1s").submit(nam="Ada")  # wrong
jobs.greet.using(dely="1s")  # wrong
jobs.greet.delay(1)  # wrong
jobs.greet.delay("Ada").result() + 1  # wrong
muster.put_schedule("a", {"job": jobs.greet, "crn": "* * * * *"})  # wrong
jobs.greet.submit("Ada").result() + 1  # wrong
muster.submit_many([jobs.greet.prepare("Ada"), words.count.prepare("a")])
muster.current().steps.run("a", lambda key: key) + 1  # wrong
muster.current().steps.call("a", jobs.greet, 1)  # wrong
muster.current().steps.call_many("a", [jobs.greet.prepare("Ada")])[0] + 1  # wrong
async def measure(key: str) -> images.Size: return images.Size(8, 8)
async def use(path: images.Path, size: images.Size) -> int:
    await images.fit.asubmit(path, 1)  # wrong
    images.fit.submit(path, size).result().depth  # wrong
    (await muster.current().asteps.run("a", measure)).depth  # wrong
    (await muster.current().asteps.call("a", images.fit, path, size)).depth  # wrong
    return (await images.fit(path, size)).width
""",
    "transactions.py": """import datetime, sys, psycopg2, muster, flow, jobs
connection = psycopg2.connect(host=sys.argv[1], user="muster", dbname="postgres")
cursor = connection.cursor()
for end in connection.rollback, connection.commit:
    muster.submit_sql(cursor, jobs.greet.prepare(end.__name__))
    end()
at = datetime.datetime(2030, 1, 31, 9, tzinfo=datetime.timezone.utc)
print(muster.submit_sql(
    cursor, flow.sync.using(at=at, run_timeout="1m500ms", idempotency_key="k%s").prepare(2**63),
    muster.prepare("waiter", {}, after=["null", "b"], expect=0, run_if="ended"))[0])
connection.commit()
""",
}


def skip_without_modules(*modules):
    missing = [module for module in modules if not importlib.util.find_spec(module)]
    if missing:
        raise unittest.SkipTest(f"{sys.executable} lacks {', '.join(missing)}")


def install_in_venv(folder, *what, system=False):
    """Installs packages into a new virtual environment without asking a registry, and returns its
    bin folder."""
    sdk.run_for_stdout(sys.executable, "-m", "venv", "--without-pip",
                       *["--system-site-packages"] * system,
                       folder)
    sdk.run_for_stdout(sys.executable, "-m", "pip", "--python", folder / "bin/python", "install",
                       "--no-index",
                       "--no-cache-dir", *what)
    return folder / "bin"


class Installed(Case):
    broker_first = False

    @classmethod
    def setUpClass(cls):
        skip_without_modules("pip", "setuptools", "wheel")
        cls.top = pathlib.Path(tempfile.mkdtemp(prefix="muster's wheels "))
        cls.addClassCleanup(shutil.rmtree, cls.top)
        sdk.run_for_stdout("sh", LIBRARY / "pack.sh", cls.top, sdk.ensure_program_bundle())
        words = re.search("^pip install (.*)", PAGE, re.M)[1].split()
        cls.from_page = [cls.top if word.startswith("/path/to/") else word for word in words]
        cls.bare = install_in_venv(cls.top / "bare", *cls.from_page)
        # This environment also sees Debian's packages, such as pytest and gunicorn.
        source = pathlib.Path(tempfile.mkdtemp(prefix="muster-git-"))
        cls.addClassCleanup(shutil.rmtree, source)
        shutil.copytree(LIBRARY, source / "client/sdk/python")
        shutil.copy(TOP / "CMakeLists.txt", source)
        for words in ["init"], ["add", "."], ["commit", "--message=all"]:
            sdk.run_for_stdout("git", "-c", "user.name=a", "-c", "user.email=a@a.test", *words,
                               cwd=source)
        cls.full = install_in_venv(cls.top / "full", "--no-build-isolation",
                                   f"git+file://{source}#subdirectory=client/sdk/python",
                                   system=True)

    def setUp(self):
        super().setUp()
        self.project = pathlib.Path(tempfile.mkdtemp(dir=self.top))
        for name, text in (FILES | OURS).items():
            (self.project / name).write_text(text, encoding="utf-8")

    def start_in_project(self, *command, **environment):
        return self.cluster.start(pathlib.Path(command[0]).name, command, environment,
                                  cwd=self.project)

    def run_python(self, *words, status=0):
        program = self.start_in_project(self.full / "python", *words)
        self.assertEqual(program.wait(), status, program.out() + program.log())
        return program.out()

    def start_dev(self, folder, *words, **environment):
        dev = self.start_in_project(folder / "muster", "dev", *words, "--listen=127.0.0.1:0",
                                    **environment)
        self.cluster.environment["MUSTER_URL"] = dev.wait_ready(r"^muster dev: ready url=(\S+)")[1]
        return dev

    def wait_until_job_returns(self, word):
        wait_for(lambda: self.run_python("-Bc", "import ours; print(ours.word.submit().result())")
                 == f"{word}\n", f"the {word} code runs")

    def check_reload(self):
        self.wait_until_job_returns("old")
        (self.project / "ours.py").write_text(OURS["ours.py"].replace("old", "new"))
        self.wait_until_job_returns("new")

    def test_first_example_with_the_programs_of_the_wheel(self):
        version = sdk.run_for_stdout(bin_folder() / "muster", "--version").split()[1]
        self.assertTrue((self.top / f"muster_jobs-{version}-py3-none-any.whl").exists())
        self.assertTrue(list(self.full.parent.rglob(f"muster_jobs-{version}.dist-info")), "git")
        dev = self.start_dev(self.bare, "jobs", "ours.py", MUSTER_BIN="")
        self.assertIn("_programs", os.readlink(f"/proc/{dev.pid}/exe"))
        submit = self.start_in_project(self.bare / "python", "submit.py")
        self.assertEqual((submit.wait(), submit.out()), (0, "Hello, Ada\n"))
        self.check_reload()
        dev.stop()

    def test_the_first_command_gives_a_mac_the_library_alone(self):
        sdk.run_for_stdout(sys.executable, "-m", "pip", "download", "--platform=macosx_14_0_arm64",
                           "--only-binary=:all:", "--dest", self.project, *self.from_page)
        self.assertEqual([path.stem[-4:] for path in self.project.glob("*.whl")], ["-any"])

    def test_dev_reloads_files_outside_of_its_folder(self):
        """`muster dev` reloads modules outside its folder, such as those of an editable install,
        even if the first version does not compile."""
        package = pathlib.Path(tempfile.mkdtemp(dir=self.top))
        (package / "shared.py").write_text("WORD = ")
        (package / "lazy.py").write_text("END = ''")
        (self.project / "ours.py").write_text("import shared\n" + OURS["ours.py"].replace(
            '"old"', 'shared.WORD + __import__("lazy").END'))
        self.cluster.environment["PYTHONPATH"] = str(package)
        dev = self.start_in_project(self.full / "muster", "dev", "ours", "--listen=127.0.0.1:0")
        wait_for(lambda: "SyntaxError" in dev.log(), "the import has failed")
        (package / "shared.py").write_text("WORD = 'old'")
        self.cluster.environment["MUSTER_URL"] = dev.wait_ready(r"ready url=(\S+)")[1]
        self.wait_until_job_returns("old")
        (package / "lazy.py").write_text("END = 'er'")
        self.wait_until_job_returns("older")
        dev.stop()

    def test_sigterm_lets_a_job_on_the_main_thread_finish(self):
        self.cluster.start_broker()
        options = self.cluster.worker_command(name="worker", slots=1)[1:]
        worker = self.start_in_project(self.full / "muster", "work", "ours", *options)
        job = self.submit("ours.meet")
        [met] = wait_for(lambda: [*self.project.glob("met-*")], "the job runs")
        pid = int(met.name.removeprefix("met-"))
        os.kill(pid, signal.SIGTERM)
        (self.project / "met-test").touch()
        self.wait_state(job, "completed")
        self.assertEqual(self.show(job)["result"], pid)
        wait_for(lambda: pid not in worker.tree(), "the process has ended")
        self.assertNotEqual(self.json("submit", "ours.meet", "--wait")["result"], pid)
        self.assertEqual(worker.stop(), 0)

    def test_examples_from_git(self):
        dev = self.start_dev(self.full, *MODULES, "--processes=2", "--slots=1")
        self.assertEqual(self.run_python("submit.py"), "Hello, Ada\n")
        self.assertEqual(self.run_python("-c", "from later import sent; print(sent.get().state)"),
                         "cancelled\n")
        self.assertEqual(self.run_python("reader.py").splitlines(), [
            "False scheduled cancelled", "Hello, Grace",
            "Size(width=8, height=6) 10002 {'url': '/exports/3.csv'}", "1 7",
            "INFO:root:greeting Grace", "2", "cancelled video 7: unknown codec", "5",
            "False Hello, Ada ['approved', 'open-ticket', 'tell']",
            "timeout ready", "timeout ready"])
        self.assertFalse((self.project / "imported").exists())
        self.assertIn("muster.yaml: 2 schedules", dev.log())
        dev.stop()

    def test_handlers_alone_for_a_worker_elsewhere(self):
        address = f"127.0.0.1:{free_ports(1)[0]}"
        self.cluster.environment["MUSTER_CHANNEL_TOKEN"] = "a-token-for-this-test-only"
        dev = self.start_dev(self.full, f"--app-listen={address}")
        handlers = self.start_in_project(self.full / "muster", "dev", "ours",
                                         MUSTER_CHANNEL=f"tcp://{address}")
        self.check_reload()
        handlers.stop()
        dev.stop()

    def test_work(self):
        self.cluster.start_broker()
        options = self.cluster.worker_command(name="worker")[1:]
        worker = self.start_in_project(self.full / "muster", "work", "words", *options)
        worker.wait_ready(WORKER_READY)
        job = self.json("submit", "words.count", '{"text": "a b"}', "--wait")
        self.assertEqual(job["result"], 2)
        self.assertEqual(worker.stop(), 0)

    def test_mistakes(self):
        for words, environment, told in (
                (["muster", "work", "--slots=2"], {}, "the module that defines your jobs"),
                (["muster", "dev", "jobs"], {"MUSTER_BIN": str(self.full)}, "not found in "
                 "MUSTER_BIN"),
                (["muster", "list"], {"MUSTER_BIN": "", "PATH": str(self.full)}, "not installed"),
                (["python", "-m", "muster", "none"], {}, "cannot import none"),
                (["python", "-m", "muster", "json"], {}, "no jobs are defined"),
                (["python", "submit.py"], {"MUSTER_URL": "host:1"},
                 "expected a URL such as http://")):
            with self.subTest(told):
                program = self.start_in_project(self.full / words[0], *words[1:], **environment)
                self.assertEqual(program.wait(), 1)
                self.assertIn(told, program.log())

    def test_submits_survive_the_fork_of_gunicorn(self):
        skip_without_modules("gunicorn")
        dev = self.start_dev(self.full)
        port = free_ports(1)[0]
        server = self.start_in_project(self.full / "python", "-m", "gunicorn", "--preload",
                                       "--workers=3",
                                       f"--bind=127.0.0.1:{port}", "site_:app")
        wait_for(lambda: "Listening at" in server.log(), "gunicorn listens")
        answers = []

        def fetch_pid_and_job(_):
            with urllib.request.urlopen(f"http://127.0.0.1:{port}", timeout=40) as answer:
                return answer.read().split()

        def poll_for_all_server_pids():
            with concurrent.futures.ThreadPoolExecutor(6) as pool:
                answers.extend(pool.map(fetch_pid_and_job, range(12)))
            return len({pid for pid, _ in answers}) == 3
        wait_for(poll_for_all_server_pids, "three processes have submitted")
        self.assertEqual(len({job for _, job in answers}), len(answers))
        server.stop()
        dev.stop()

    def test_the_timeout_of_a_call_waits_until_a_grandchild_has_stopped(self):
        dev = self.start_dev(self.full, "slow_stop", "--slots=3")
        self.assertEqual(self.run_python("slow_stop.py"), "timeout True\n")
        dev.stop()

    def test_submits_leave_the_loop_alone_and_share_requests(self):
        self.assertEqual(self.run_python("loop.py"), "True True\n")

    def test_units_and_the_fixture(self):
        skip_without_modules("pytest", "pydantic")
        out = self.run_python("-Bm", "pytest", "-rfEs", "-p", "no:cacheprovider", "test_jobs.py",
                              LIBRARY / "tests")
        for skip in re.findall(r"(?m)^SKIPPED .*/(test_.*)", out):
            print(f"skipped: {skip}", flush=True)

    def test_the_type_checker_finds_wrong_submits(self):
        skip_without_modules("mypy")
        out = self.run_python("-m", "mypy", "--strict", "--implicit-reexport",
                              "--cache-dir=/dev/null",
                              "--enable-incomplete-feature=Unpack", "wrong.py", "refunds.py",
                              *FILES, status=1)
        self.assertEqual([line.split(": ")[0] for line in out.splitlines() if ": error" in line],
                         [f"wrong.py:{number}" for number, line
                          in enumerate(OURS["wrong.py"].splitlines(), 1) if "# wrong" in line], out)

    @unittest.skipUnless(BINARIES, "PostgreSQL is not installed")
    def test_transactions(self):
        skip_without_modules("psycopg2")
        postgres = Postgres()
        self.addCleanup(postgres.close)
        sdk.run_for_stdout(*self.cluster.broker_command(store=postgres.address), "--migrate")
        self.assertEqual(self.run_python("transactions.py", postgres.folder), "k%s\n")
        self.cluster.start_broker(store=postgres.address)
        wait_for(lambda: len(self.json("list")) == 3, "the committed jobs")
        self.assertEqual(self.json("list", "--kind=waiter")[0]["after"], ["null", "b"])
        greeting, = self.json("list", "--kind=jobs.greet")
        self.assertEqual(self.show(greeting["id"])["args"], {"name": "commit"})
        sync = self.json("show", "--idempotency-key=k%s")
        self.assertEqual([sync[key] for key in ("args", "run_at", "run_timeout", "ordered")],
                         [{"user": 2**63}, "2030-01-31T09:00:00.000Z", "1m500ms", True])
        self.cluster.broker.stop()


if __name__ == "__main__":
    main()

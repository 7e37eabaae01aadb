"""docs/examples/nextjs, as its README says: installed with the tarballs, tested, built and used.
Also the Next.js section of docs/reference/bullmq.md, which reuses the example's packages."""
import concurrent.futures
import contextlib
import datetime
import functools
import json
import os
import pathlib
import re
import shutil
import signal
import socketserver
import sqlite3
import subprocess
import sys
import tempfile
import threading
import unittest
import urllib.request

from lib import bullmq, page, sdk, web_servers
from lib.cluster import Cluster
from lib.main import main
from lib.pages import FENCED
from lib.programs import free_ports, marked, wait_for
from lib.web import WebCase

# the variable that names the folder in which the example is installed
INSTALLED = "MUSTER_TEST_SHOP"
READY = b"220 ready\r\n"
PASSWORD = "made-up-4711"
COUNT_UPDATES = """
    CREATE TABLE updates (id INT);
    CREATE TRIGGER counted AFTER UPDATE OF tier ON customers
    BEGIN INSERT INTO updates VALUES (new.id); END"""


class MailServer(socketserver.StreamRequestHandler):
    def handle(self):
        self.server.accepts.wait()
        self.wfile.write(self.server.greeting)
        for line in self.rfile:
            if line == b"DATA\r\n":
                self.wfile.write(b"354 go on\r\n")
                self.server.mails.append(b"".join(iter(self.rfile.readline, b".\r\n")).decode())
            self.wfile.write(b"250 ok\r\n")


class Shop(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.shop = pathlib.Path(os.environ[INSTALLED])
        # No muster runs during the build, which fails if it prerenders the guide's component.
        guide = (sdk.TOP / "docs/typescript.md").read_text(encoding="utf-8")
        (cls.shop / "app/parked").mkdir()
        (cls.shop / "app/parked/page.jsx").write_text(dict(FENCED.findall(guide))["jsx"])
        sdk.run_for_stdout("npm", "run", "build", cwd=cls.shop)

    def test_unit_tests_pass(self):
        self.assertRegex(sdk.run_for_stdout("npm", "test", cwd=self.shop), r"\bpass 8\b")

    def test_web_process_lacks_the_dependencies_of_the_handlers(self):
        built = "".join(path.read_text() for path in self.shop.glob(".next/server/**/*.js*"))
        found = [name for name in ("libsql", "nodemailer", "csv-stringify") if name in built]
        self.assertEqual(found, ["libsql"])

    def test_outages_go_unnoticed_with_a_spool(self):
        server = functools.partial(web_servers.next_start, self.shop)
        web_servers.check_outages_go_unnoticed(self, server)

    def test_in_the_browser(self):
        self.start_shop_and_muster()
        page.run_browser_script("nextjs.js", self.url, self.muster,
                                steps={"kill the worker": self.kill_worker_after_checkpoint,
                                       "wait for the report": self.wait_for_report})

        self.check_crm_syncs()
        wait_for(lambda: len(self.mails) > 2, "the report of the import")
        *synced, imported = self.mails
        self.assertIn("Customers added: 500. Duplicates skipped: 100.", imported)
        self.assertEqual(len(synced), 2)
        for mail in synced:
            self.assertRegex(mail, r"(?s)To: grace@example\.org.*2000 customers are up to date")

        self.assertEqual([attempt["outcome"]
                          for attempt in self.newest_job_attempts("customers.tiers")],
                         ["lost", "completed"])
        # A table walk that started over would have updated the first customer twice.
        self.assertEqual(self.query_one_row("SELECT count(DISTINCT id), sum(id = 1) FROM updates"),
                         (2000, 1))

        self.assertRegex(self.get_muster_api("schedules/daily-report")["next"][0]["local"],
                         r"T09:00:00\+09")
        with urllib.request.urlopen(f"{self.url}/parked", timeout=60) as answer:
            self.assertRegex(answer.read().decode(), r"Parked jobs: (<!-- -->)?0")
        self.check_approved_order()
        self.check_mounted_page()

    def check_approved_order(self):
        """Checks the order that the browser has approved, and that the approval route may be called
        again."""
        order = self.newest_job("order.fulfil")
        self.assertEqual({step["name"]: step["state"] for step in order["steps"]},
                         dict.fromkeys(("charge", "cool-off", "approved", "ship"), "done"))
        logs = "".join(attempt["log"] or "" for attempt in order["attempts"])
        self.assertEqual((logs.count("charging"), logs.count("shipping")), (1, 1))
        with urllib.request.urlopen(f"{self.url}/orders/{order['id']}/approve", b"", 60) as answer:
            self.assertEqual(json.load(answer), {"duplicate": True})

    def check_mounted_page(self):
        """Checks the mounted page: a mail fails, and its retry is held until the browser has seen
        its log."""
        def stall_mail_server():
            self.mail_server.accepts.clear()
            self.mail_server.greeting = READY
        self.mail_server.greeting = b"554 not today\r\n"
        page.run_browser_script("nextjs_mount.js", f"{self.url}/admin", self.muster, PASSWORD,
                                steps={"hold mails": stall_mail_server,
                                       "accept mails": self.mail_server.accepts.set})
        orders = [order["what"]
                  for order in self.get_muster_api("orders") if order.get("user") == "Zoë"]
        self.assertEqual(orders, ["pause", "retry"])

    def check_crm_syncs(self):
        """Checks that the second sync got neither of the CRM's failures, and then waited for the
        rate limit."""
        syncs = sorted(job["id"] for job in self.get_muster_api("jobs?kind=customers.sync")["jobs"])
        first, second = (self.get_muster_api(f"jobs/{job}")["attempts"] for job in syncs)
        self.assertEqual([[attempt["message"] for attempt in sync] for sync in (first, second)],
                         [["the CRM answered 503", "the CRM answered 503", None], [None]])
        before, after = (datetime.datetime.fromisoformat(attempt["started_at"]).timestamp()
                         for attempt in (first[-1], second[0]))
        self.assertGreater(after - before, 0.15)
        self.assertEqual([(limit["kind"], limit["rate"])
                          for limit in self.get_muster_api("limits")],
                         [("customers.sync", "5/1s")])

    def start_shop_and_muster(self):
        self.cluster = Cluster()
        self.addCleanup(self.cluster.remove)
        self.addCleanup(lambda: self.assertFalse(self.cluster.close()))
        # ctest shows the logs only after a failure.
        self.addCleanup(lambda: print(self.cluster.logs()))
        web, muster, backend = free_ports(3)
        self.url, self.muster = f"http://127.0.0.1:{web}", f"http://127.0.0.1:{muster}"
        self.cluster.environment |= {
            "PATH": f"{self.shop}/node_modules/.bin:{os.environ['PATH']}",
            "MUSTER_BIN": "",  # Use the programs of the tarball.
            "MUSTER_URL": self.muster, "MUSTER_PUBLIC_URL": self.muster,
            **dict.fromkeys(["MUSTERD_BACKEND", "MUSTER_BACKEND"], f"tcp://127.0.0.1:{backend}"),
            "ADMIN_PASSWORD": PASSWORD,
            "CRM_URL": f"{self.url}/demo-crm",
            "SMTP_URL": f"smtp://127.0.0.1:{self.start_mail_server()}"}
        service = self.cluster.start(
            "muster", ["muster", "up", f"--listen=127.0.0.1:{muster}", "--data=.muster"],
            cwd=self.shop)
        self.addCleanup(service.stop)
        service.wait_ready("ready url=")
        jobs = self.start_npm_script("start:jobs")
        self.start_npm_script(
            "start", f"exec {{}} --hostname 127.0.0.1 --port {web}").wait_ready("Ready")
        jobs.wait_ready("worker: ready")
        # The first request creates the database.
        urllib.request.urlopen(self.url, timeout=60).close()
        with contextlib.closing(sqlite3.connect(self.shop / "data/shop.db", timeout=30)) as db:
            db.executescript(COUNT_UPDATES)

    def start_npm_script(self, name, template="{}"):
        """Runs the script in a shell, as npm does. Only that shell gets the signal to stop."""
        command = json.loads((self.shop / "package.json").read_text())["scripts"][name]
        program = self.cluster.start(name, ["sh", "-c", template.format(command)], cwd=self.shop)
        self.addCleanup(program.stop)
        return program

    def start_mail_server(self):
        server = socketserver.TCPServer(("127.0.0.1", 0), MailServer)
        server.mails = self.mails = []
        server.greeting, server.accepts = READY, threading.Event()
        server.accepts.set()
        self.mail_server = server
        threading.Thread(target=server.serve_forever, args=(0.1,), daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        self.addCleanup(server.accepts.set)
        return server.server_address[1]

    def query_one_row(self, query):
        with contextlib.closing(sqlite3.connect(self.shop / "data/shop.db", timeout=30)) as db:
            return db.execute(query).fetchone()

    def get_muster_api(self, path):
        with urllib.request.urlopen(f"{self.muster}/v1/{path}", timeout=60) as answer:
            return json.load(answer)

    def newest_job(self, kind):
        jobs = self.get_muster_api(f"jobs?kind={kind}&limit=1")["jobs"]
        return self.get_muster_api(f"jobs/{jobs[0]['id']}") if jobs else {}

    def newest_job_attempts(self, kind):
        return self.newest_job(kind)["attempts"]

    def kill_worker_after_checkpoint(self):
        """kill -9 of muster-worker and its handlers, once the broker has a checkpoint."""
        sent = "jobs?kind=mail.send&state=completed"
        wait_for(lambda: len(self.get_muster_api(sent)["jobs"]) == 2, "mails")
        wait_for(lambda: self.newest_job("customers.tiers").get("checkpoint"), "a checkpoint")
        for pid, command in marked(self.cluster.marker):
            if re.match(r"\S*muster-worker |\S*node .*runner", command):
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
        self.start_npm_script("start:jobs")  # as a service manager would

    def wait_for_report(self):
        wait_for(lambda: self.newest_job("report.daily").get("state") == "completed", "the report")


def copy_with_dependencies(package, modules):
    """Copies a package of the BullMQ tests, since Next.js follows no link out of a project."""
    if (modules / package).exists():
        return
    shutil.copytree(bullmq.MODULES / package, modules / package)
    manifest = json.loads((modules / package / "package.json").read_text())
    for dependency in manifest.get("dependencies", ()):
        copy_with_dependencies(dependency, modules)


def write_bullmq_project(project):
    """Combines the guide's files with a route, a processor and the example's packages."""
    shop = pathlib.Path(os.environ[INSTALLED])
    shutil.copytree(web_servers.APPLICATIONS / "nextjs_bullmq", project, dirs_exist_ok=True)
    sdk.run_for_stdout("cp", "-al", shop / "node_modules", project)
    for name in "package.json", "tsconfig.json":
        shutil.copy(shop / name, project)
    for package in "bullmq", "ioredis":
        copy_with_dependencies(package, project / "node_modules")
    guide = (sdk.TOP / "docs/reference/bullmq.md").read_text(encoding="utf-8")
    section = guide.split("\n### Next.js\n")[1].split("\n### ")[0]
    for _, code in FENCED.findall(section):
        if heading := re.match(r"// (\S+)\n", code):
            (project / heading[1]).write_text(code)


def build_standalone():
    """Builds with no muster to reach, and deletes all but the standalone folder."""
    if not (bullmq.MODULES / "bullmq").exists():
        raise unittest.SkipTest("needs npm ci --prefix tests/integration/sdk/bullmq/apps")
    folder = pathlib.Path(os.environ[INSTALLED]).parent
    with tempfile.TemporaryDirectory(dir=folder) as project:
        write_bullmq_project(pathlib.Path(project))
        sdk.run_for_stdout("npm", "run", "build", cwd=project)
        return shutil.move(f"{project}/.next/standalone", folder)


def setUpModule():
    """The second build runs during Shop's tests, which come first and leave a core idle."""
    builder = concurrent.futures.ThreadPoolExecutor()
    unittest.addModuleCleanup(builder.shutdown)
    StandaloneBullmq.build = builder.submit(build_standalone)


class StandaloneBullmq(WebCase):
    build: concurrent.futures.Future[str]

    @classmethod
    def setUpClass(cls):
        cls.standalone = cls.build.result()

    def start_server(self, folder):
        port, = free_ports(1)
        self.route = f"http://127.0.0.1:{port}/mail"
        server = self.cluster.start("server", ["node", "server.js"], {
            "HOSTNAME": "127.0.0.1", "PORT": str(port), "MUSTER_BIN": "",
            "MUSTER_URL": self.url, "MUSTER_BACKEND": self.cluster.endpoints["backend"]},
            cwd=folder)
        self.addCleanup(server.kill)
        server.wait_ready("Ready")
        return server

    def call_route(self, method):
        request = urllib.request.Request(self.route, method=method)
        with urllib.request.urlopen(request, timeout=60) as answer:
            return answer.read().decode()

    def wait_for_schedule(self, server):
        return wait_for(lambda: self.get("/v1/schedules"),
                        lambda: f"the schedule\n{server.tail()}")

    def test_sigterm_waits_for_the_running_job(self):
        server = self.start_server(self.standalone)
        self.wait_for_schedule(server)  # The Worker's file runs without a first request.
        running, waiting = self.call_route("POST"), self.call_route("POST")
        server.wait_ready("sending the mail")
        server.signal(signal.SIGTERM)
        server.wait_ready("still sending after SIGTERM")
        self.assertEqual(self.call_route("GET"), "up")
        server.signal(signal.SIGUSR2)
        self.assertEqual(server.wait(), 128 + signal.SIGTERM)  # Next.js's own graceful exit
        states = [self.show(job)["state"] for job in (running, waiting)]
        self.assertEqual(states, ["completed", "ready"])
        self.assertNotRegex(server.log(), "Error|Redis")

    def test_server_starts_while_muster_is_down(self):
        self.web.stop()
        server = self.start_server(self.standalone)
        self.assertEqual(self.call_route("GET"), "up")
        self.start_web(f"--listen=127.0.0.1:{self.port}")
        schedule = self.wait_for_schedule(server)[0]["entry"]
        self.assertEqual((schedule["cron"], schedule["timezone"]), ("0 9 * * *", "Europe/Berlin"))

    def test_error_for_missing_programs_names_the_setting(self):
        incomplete = self.cluster.folder / "incomplete"
        shutil.copytree(self.standalone, incomplete, symlinks=True, copy_function=os.link,
                        ignore=shutil.ignore_patterns("muster-jobs-linux-*"))
        server = self.start_server(incomplete)
        wait_for(lambda: "outputFileTracingIncludes" in server.log(),
                 lambda: f"the advice\n{server.tail()}")


def install_and_test():
    """Installs the example first, and then runs the tests in a child process. Their private network
    cannot reach npm's registry."""
    os.environ |= {"MUSTER_BIN": sys.argv[1], "NEXT_TELEMETRY_DISABLED": "1",
                   "npm_config_update_notifier": "false"}
    with tempfile.TemporaryDirectory(prefix="muster-test-") as folder:
        os.environ[INSTALLED] = f"{folder}/shop"
        try:
            page.skip_without_browser()
            web_servers.install_nextjs_example(f"{folder}/shop")
        except unittest.SkipTest as why:
            print(f"skipped: {why}")
            return 77
        return subprocess.run([sys.executable, "-B", *sys.argv], check=False).returncode


if __name__ == "__main__":
    if INSTALLED in os.environ:
        main(browser=True)
    sys.exit(install_and_test())

"""Tests the backend for Django's tasks in real projects: django_project/, and the one from the
manual."""
import json
import pathlib
import shlex
import shutil
import sys
import unittest

from lib.main import main
from lib.pages import FENCED, TOP, Reader
from lib.postgres import BINARIES, Postgres
from lib.programs import wait_for
from lib.sdk import DJANGO_PYTHON
from lib.sentry import start_fake_sentry

DJANGO_5_PYTHON = TOP / "build/frameworks/django5/bin/python"
PROJECT = pathlib.Path(__file__).parent / "django_project"
LIBRARY = TOP / "client/sdk/python"
TRAP = "open('imported', 'a').write(__name__)\n"
TASK = "from django.tasks import task\n@task\ndef any(): pass\n"
NOT_TO_IMPORT = {"script.py": "import muster\nfrom django.tasks import TaskResult\n# @task\n",
                 "fabfile.py": "from invoke import task\n@task\ndef deploy(): 'muster'\n",
                 "python_2.py": "print 'muster'\n", "mail/test_mail.py": TASK,
                 "mail/tests/helpers.py": TASK, "mail/migrations/data.py": TASK}


class ProjectCase(unittest.TestCase):
    python = DJANGO_PYTHON

    def setUp(self):
        self.reader = Reader()
        self.addCleanup(lambda: self.assertFalse(self.reader.close()))
        self.reader.instead["python "] = (f"env PYTHONPATH={shlex.quote(str(LIBRARY))} "
                                          f"{shlex.quote(str(self.python))} ")

    def start_muster(self, command):
        self.reader.start(f"{command} --data data", "")
        program = self.reader.programs[-1]
        self.reader.run_in_shell(f"export MUSTER_URL={program.wait_ready('ready url=(.*)')[1]}")

    def copy_project(self, settings=""):
        shutil.copytree(PROJECT, self.reader.folder, dirs_exist_ok=True)
        self.reader.save_file("settings.py", (PROJECT / "settings.py").read_text() + settings)

    def run_muster_json(self, *words):
        return json.loads(self.reader.run_in_shell(shlex.join(["muster", "--json", *words])))

    def run_job(self, kind):
        job = self.run_muster_json("submit", kind, "--max-attempts=1", "--wait", "--timeout=60s")
        self.assertEqual(job.get("state"), "completed", job["error"])
        return job["result"]


class WithoutTasks(ProjectCase):
    def test_jobs_and_the_page(self):
        blocks = [text for _, text in FENCED.findall((TOP / "docs/django.md").read_text())]
        self.reader.run_or_start("python -m django startproject mysite .")
        shutil.copytree(PROJECT / "plain", self.reader.folder / "plain")
        shutil.copy(PROJECT / "shop/test_page.py", self.reader.folder / "plain")
        for name, text in {
                "mysite/settings.py": 'INSTALLED_APPS += ["plain", "muster.django"]',
                "mysite/urls.py": next(text for text in blocks if "# urls.py" in text),
                "plain/mail.py": next(text for text in blocks if "def send_receipt" in text),
                "plain/__init__.py": ""}.items():
            with open(self.reader.folder / name, "a") as file:
                file.write(text)
        self.start_muster("python manage.py muster_work --up --slots 1")
        for kind in "query", "aquery", "decorated":
            self.assertEqual([self.run_job(kind), self.run_job(kind)], [7, 7])
        self.reader.run_or_start("python manage.py test </dev/null")


@unittest.skipUnless(DJANGO_5_PYTHON.exists(), "needs Django 5.2: run frameworks.sh")
class Django5(WithoutTasks):
    python = DJANGO_5_PYTHON


class Django(ProjectCase):
    def test_project(self):
        self.copy_project()
        for name, text in NOT_TO_IMPORT.items():
            (self.reader.folder / "shop" / name).parent.mkdir(exist_ok=True)
            self.reader.save_file(f"shop/{name}", TRAP + text)
        self.reader.save_file("shop/broken.py", "import missing\n" + TASK)
        self.start_muster("python manage.py muster_work --up --slots 3")
        self.reader.run_or_start("python manage.py test --keepdb shop.test_offline </dev/null")
        self.reader.run_or_start("python -m pytest --ds=settings --reuse-db shop/test_offline.py")
        self.assertEqual(self.run_muster_json("list"), [])
        self.reader.run_or_start("python manage.py test --keepdb shop.tests </dev/null")
        [worker] = self.run_muster_json("workers")
        self.assertEqual(worker["slots"], 3)
        self.assertFalse((self.reader.folder / "imported").exists())
        self.assertIn("cannot import shop.broken", self.reader.programs[-1].log())

    @unittest.skipUnless(BINARIES, "PostgreSQL is not installed")
    def test_transactions_of_sqlite_and_postgresql(self):
        postgres = Postgres()
        self.addCleanup(postgres.close)
        self.copy_project(f"""
DATABASES["ledger"] = {{"ENGINE": "django.db.backends.postgresql", "HOST": "{postgres.folder}",
                       "USER": "muster", "NAME": "postgres"}}""")
        self.reader.run_or_start("python manage.py test shop.test_transactions </dev/null")

    def test_units_with_newer_packages(self):
        tests = shlex.quote(str(LIBRARY / "tests"))
        self.reader.run_or_start(f"python -Bm pytest -p no:cacheprovider {tests}")

    def test_one_slot_has_the_main_thread(self):
        self.copy_project()
        self.start_muster("python manage.py muster_work --up --slots 1")
        for kind in "look", "alook", "look", "alook":
            result = self.run_job(kind)
            self.assertEqual((result["main"], result["tenant"]), (True, None))
        self.assertEqual(self.run_job("shop.process.fork"), [0, 3, 1, -15, -15])

    def test_threads_forks_and_small_pools(self):
        self.copy_project("""
for alias, pool in {"small": {"max_size": 4}, "usual": True, "enough": {"min_size": 5}}.items():
    DATABASES[alias] = {"OPTIONS": {"pool": pool}}""")
        self.start_muster("python manage.py muster_work --up --slots 5")
        for kind in "look", "alook", "look", "alook":
            self.assertIsNone(self.run_job(kind)["tenant"])
        self.assertEqual(self.run_job("shop.process.fork"), [0, 3, 1, -15, -15])
        [job] = self.run_muster_json("list", "--kind=shop.process.fork")
        self.assertNotIn("child", self.run_muster_json("show", job["id"])["attempts"][0]["log"])
        log = self.reader.programs[-1].log()
        self.assertEqual([log.count(f"'{alias}' is too small")
                          for alias in ("small", "usual", "enough")],
                         [1, 1, 0])

    def test_gevent(self):
        self.copy_project()
        self.reader.save_file("manage.py", "from gevent import monkey\nmonkey.patch_all()\n" +
                              (PROJECT / "manage.py").read_text())
        self.start_muster("python manage.py muster_work --up")
        waiting = self.run_muster_json("submit", "ajob", '{"outcome": "cancel"}')["id"]
        wait_for(lambda: self.run_muster_json("show", waiting)["progress"], "an async job runs")
        self.assertEqual(self.run_job("look")["sql"], 7)
        self.run_muster_json("cancel", waiting)

    def test_gevent_patched_after_the_library_is_loaded(self):
        self.reader.save_file("green.py", """from gevent import monkey
monkey.patch_all()
import muster
@muster.job("nap")
def nap():
    muster.current().sleep(0.01)
    return muster.prepare("other", {}).submit().duplicate""")
        self.start_muster("python -c 'from muster.cli import main; main()' up green")
        self.assertEqual([self.run_job("nap") for _ in range(3)], [False] * 3)

    def test_sentry_gets_each_failure_once(self):
        events = []
        self.copy_project(f"""
import sentry_sdk, sentry_sdk.integrations.dedupe as dedupe  # it would hide a second record
sentry_sdk.init("{start_fake_sentry(self, events.append)}", shutdown_timeout=60, http_proxy="",
                disabled_integrations=[dedupe.DedupeIntegration],
                _experiments={{"transport_compression_algo": "gzip"}})
LOGGING = {{"version": 1}}  # disables the loggers that exist""")
        self.start_muster("python manage.py muster_work --up")
        failed = []
        for kind in "job", "ajob", "shop.process.end", "shop.process.aend":
            for outcome in ("fail", "park", "timeout", "snooze", "hold", "sleep", "discard",
                            "cancel"):
                args = {"kwargs": {"outcome": outcome}} if "." in kind else {"outcome": outcome}
                id = self.run_muster_json("submit", kind, json.dumps(args), "--max-attempts=1",
                                          *["--run-timeout=300ms"] * (outcome == "timeout"))["id"]
                failed += [id] * (outcome in ("fail", "park", "timeout"))
                if outcome == "cancel":
                    wait_for(lambda: self.run_muster_json("show", id)["progress"], "the job runs")
                    self.run_muster_json("cancel", id)
        wait_for(lambda: {job["state"] for job in self.run_muster_json("list")}
                 == {"parked", "completed", "cancelled"}, "all jobs have ended")
        self.assertCountEqual([job["id"] for job in self.run_muster_json("list", "--state=parked")],
                              failed)
        self.reader.programs[-1].stop()
        self.assertCountEqual([event["logentry"]["params"][0] for event in events], failed)
        self.assertTrue(all(event["exception"]["values"] for event in events))

    def test_pages(self):
        blocks = [text for page in ("moving/removing-celery", "django")
                  for _, text in FENCED.findall((TOP / f"docs/{page}.md").read_text())]

        def find_block(part):
            return next(text for text in blocks if part in text)

        def wait_for_task(task):
            [job] = json.loads(
                self.reader.run_in_shell(f"muster --json list --kind shop.tasks.{task}"))
            self.reader.run_or_start(f"muster wait {job['id']} --timeout 60s")
            return json.loads(self.reader.run_in_shell(f"muster --json show {job['id']}"))
        self.reader.run_or_start("python -m django startproject mysite . && mkdir shop")
        with open(self.reader.folder / "mysite/settings.py", "a") as settings:
            settings.write('INSTALLED_APPS += ["shop"]\n' + find_block("# settings.py"))
            settings.write(find_block('"QUEUES"').split("\n", 1)[1])
        self.reader.save_file("shop/tasks.py",
                              find_block("# shop/tasks.py") + find_block("def welcome") +
                              find_block("# shop/tasks.py, continued") +
                              find_block("class Sentry") +
                              "resize_image = delete_carts = lambda *args: args\n")
        with open(self.reader.folder / "mysite/urls.py", "a") as urls:
            urls.write(find_block("# urls.py"))
        self.reader.save_file("shop/__init__.py", "")
        shutil.copy(PROJECT / "shop/test_page.py", self.reader.folder / "shop")
        self.start_muster(find_block("muster_work").strip())
        code = "from shop.tasks import *\ncount_all(['a b', 'c'])\n" + find_block(".enqueue(")
        code += find_block("sync_schedules")
        self.reader.run_or_start(f"python manage.py shell --no-imports -c {shlex.quote(code)}")
        job = wait_for_task("resize")
        self.assertEqual((job["result"], job["max_attempts"]), (["cat.png", 800], 6))
        self.assertEqual(wait_for_task("total")["result"], 3)
        self.reader.run_or_start("muster schedule trigger cleanup")
        self.assertEqual(wait_for_task("cleanup")["result"], [14])
        self.assertIn("welcomed 7 at attempt 1", self.reader.run_in_shell(
            """muster submit shop.tasks.welcome '{"kwargs": {"user": 7}}' --queue mail --wait"""))
        self.reader.run_or_start("python manage.py test shop.test_page </dev/null")

    def test_guide_with_the_worker_for_a_deploy_by_reload(self):
        blocks = [text for page in ("django", "reference/python")
                  for _, text in FENCED.findall((TOP / f"docs/{page}.md").read_text())]

        def find_block(part):
            return next(text for text in blocks if part in text)

        def run_in_django(code):
            self.reader.run_or_start(f"python manage.py shell --no-imports -c {shlex.quote(code)}")

        def list_jobs(state):
            return self.run_muster_json("list", f"--state={state}")
        self.reader.run_or_start("python -m django startproject mysite . && mkdir shop")
        with open(self.reader.folder / "mysite/settings.py", "a") as settings:
            settings.write('INSTALLED_APPS += ["shop"]\n' + find_block('"QUEUES"'))
        for name, text in {"shop/__init__.py": "", "shop/tests.py": find_block("TestCase"),
                           "shop/tasks.py": find_block("def welcome") + find_block("def charge"),
                           "deploy.py": find_block("sync_schedules"),
                           "muster.yaml": find_block("django-task:")}.items():
            self.reader.save_file(name, text)
        handlers = find_block("--handlers").splitlines()[-1].partition("#")[0]
        self.reader.save_file("handlers.sh",
                              f"exec {self.reader.substitute_test_locations(handlers)}\n")
        with open(self.reader.folder / "muster.yaml", "a") as config:
            config.write("worker: {app: exec sh handlers.sh}\n")
        self.start_muster("muster up")

        run_in_django("from shop.tasks import *\ncharge.enqueue(5)\n" + find_block("run_after="))
        [cancelled] = list_jobs("cancelled")
        self.assertEqual(self.run_muster_json("show", cancelled["id"])["attempts"], [])
        run_in_django("import deploy")
        for schedule in "morning-welcome", "django-task":
            self.reader.run_or_start(f"muster schedule trigger {schedule}")
        wait_for(lambda: len(list_jobs("completed")) == 3, "the schedules and the failure handler")
        self.assertCountEqual(
            [self.run_muster_json("show", job["id"])["result"] for job in list_jobs("completed")],
            ["order 5: the card has expired", *["welcomed 7 at attempt 1"] * 2])
        self.assertIn("Ran 1 test", self.reader.run_in_shell("python manage.py test </dev/null"))
        self.assertEqual(self.reader.status, 0)


if __name__ == "__main__":
    if not DJANGO_PYTHON.exists():
        print("skipped: Django 6 is missing; sh tests/integration/sdk/frameworks.sh gets it")
        sys.exit(77)
    main()

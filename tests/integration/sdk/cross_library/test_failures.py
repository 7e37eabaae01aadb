"""A failed attempt's log ends with why and where it failed, in every library and layer.

MUSTER_PICTURES=docs/pictures python3 test_failures.py BIN_FOLDER Page updates retries.md's picture.
"""
import json
import os
import re
import resource
import shlex
import shutil
import sys

from lib import celery, rails, sdk
from lib.bullmq import ON_MUSTER, BullmqCase
from lib.main import main
from lib.page import PageCase
from lib.programs import wait_for
from lib.sdk import DJANGO_PYTHON
from lib.sidekiq import SidekiqCase
from lib.web import WebCase

APPLICATION = sdk.TOP / "tests/integration/sdk/cross_library/failures"
GEM = "gems/gateway-1.0.0/lib"
LIBRARIES = {"gateway.py": "site-packages/gateway.py", "gateway.rb": f"{GEM}/gateway.rb",
             "gateway.cjs": "node_modules/gateway/index.js"}
SUMMARY = re.compile(r"^failed with .*\n(  at .*\n){1,2}(caused by .*\n(  at .*\n){1,2})?\Z", re.M)
TIMEOUT = "3s"


class Application:
    """Installs the files of failures/, and reads what their jobs have logged."""

    source = "billing.py"
    kind = "bill"
    kinds = {"other": "true"}
    settings = {"heartbeat": "5s", "lease": "60s"}

    def install(self, folder=None):
        self.folder = folder or self.cluster.folder
        shutil.copytree(APPLICATION, self.folder, dirs_exist_ok=True)
        for name, place in LIBRARIES.items():
            (self.folder / place).parent.mkdir(parents=True)
            (self.folder / name).rename(self.folder / place)
        self.python_path = f"{self.folder}/site-packages:{sdk.TOP}/client/sdk/python"

    def start_application(self, *command, **environment):
        line = f"cd {shlex.quote(str(self.folder))} && exec {shlex.join(map(str, command))}"
        environment |= {"MUSTER_URL": self.url, "PYTHONPATH": self.python_path}
        self.worker = self.cluster.start_worker(f"--app={line}", name="app",
                                                environment=environment)

    def args_for(self, way):
        return {"way": way}

    def enqueue(self, way):
        options = [f"--run-timeout={TIMEOUT}"] if way == "hang" else []
        return self.submit(self.kind, json.dumps(self.args_for(way)), "--max-attempts=2",
                           "--backoff=fixed:1h", *options)

    def first_attempt(self, job):
        return wait_for(lambda: self.show(job)["attempts"], "the first attempt ends", 90)[0]

    def fail_twice(self, way):
        job = self.enqueue(way)
        self.first_attempt(job)
        self.cluster.muster("run-now", job)  # some layers have already retried it
        return self.wait_state(job, "parked")

    def line_of(self, mark):
        lines = (APPLICATION / self.source).read_text(encoding="utf-8").split("\n")
        return next(number for number, line in enumerate(lines, 1) if line.endswith(f"@{mark}"))

    def frame(self, mark):
        return f"  at {self.source}:{self.line_of(mark)} in "

    def summary(self, attempt):
        found = SUMMARY.search(attempt["log"] or "")
        self.assertTrue(found, str(attempt)[-3000:])
        self.assertLessEqual(len(found[0].encode()), 900)
        return found[0]


class Conformance(Application):
    def test_both_attempts_end_with_the_cause_and_the_line(self):
        earlier, latest = self.fail_twice("wrapped")["attempts"]
        for attempt in earlier, latest:
            error, cause = self.summary(attempt).split("\ncaused by ")
            self.assertRegex(error, r"PricingError: cannot price the order: [é€ ]+\.\.\.\n"
                             + self.frame("wrapped"))
            self.assertIn(f"Error: the gateway is down\n{self.frame('cause')}", cause)
            self.assertNotIn("sesame", attempt["log"])
            self.assertIn("cannot price the order:", attempt["message"])
            self.assertNotIn("failed with", attempt["message"])
        self.assertIn("é€ " * 800, latest["log"], "the full trace is kept")

    def test_an_odd_error_is_reported(self):
        attempt = self.first_attempt(self.enqueue("odd"))
        self.assertEqual(attempt["outcome"], "failed")
        self.assertIn(f"OddError\n{self.frame('odd')}", self.summary(attempt))


class ConformanceWithTimeouts(Conformance):
    def test_a_timeout_names_the_line(self):
        self.first_attempt(self.enqueue("plain"))  # loading code must not use up the time limit
        self.assertIn(self.frame("hang"), self.summary(self.first_attempt(self.enqueue("hang"))))


class PythonConformance(ConformanceWithTimeouts):
    def test_the_masks_of_the_applications_log_are_kept(self):
        attempt = self.first_attempt(self.enqueue("leak"))
        self.assertNotIn("sesame", json.dumps(attempt))
        self.assertIn("masked: calling /orders?key=***\n", attempt["log"])
        self.assertIn(f"failed with OSError: cannot get /orders?key=***\n{self.frame('leak')}",
                      self.summary(attempt))
        self.assertEqual(attempt["message"], "cannot get /orders?key=***")


class Python(PythonConformance, WebCase):
    def setUp(self):
        super().setUp()
        self.install()
        self.start_application(sys.executable, "-m", "muster", "jobs")

    def test_a_crash_points_to_the_output_that_has_its_line(self):
        job = self.enqueue("segfault")
        error = wait_for(lambda: self.show(job)["failures"] and self.show(job)["error"], "a crash")
        self.assertRegex(error["message"], "SIGSEGV.*check the worker's output")
        self.assertIn(f'billing.py", line {self.line_of("segfault")} in', self.worker.log())


class Django(PythonConformance, WebCase):
    kind = "store.tasks.bill"
    django = DJANGO_PYTHON, "-m", "django"

    def setUp(self):
        if not DJANGO_PYTHON.exists():
            self.skipTest("tests/integration/sdk/frameworks.sh has not been run")
        super().setUp()
        self.install()
        self.cluster.start("app", [*self.django, "muster_work", "--settings=settings"],
                           {"MUSTER_BACKEND": self.cluster.endpoints["backend"],
                            "PYTHONPATH": self.python_path}, cwd=self.folder)

    def args_for(self, way):
        return {"args": [way], "kwargs": {}}

    def test_task_errors_have_the_class_but_no_summary(self):
        code = ("from store.tasks import bill\n"
                f"for error in bill.get_result('{self.fail_twice('wrapped')['id']}').errors:\n"
                "    print(error.exception_class_path, error.traceback.endswith('€\\n'))")
        printed = sdk.run_for_stdout(
            "env", f"MUSTER_URL={self.url}", f"PYTHONPATH={self.python_path}", *self.django,
            "shell", "--settings=settings", "-v0", "-c", code, cwd=self.folder)
        self.assertEqual(printed, "billing.PricingError True\n" * 2)


class Celery(PythonConformance, celery.CeleryCase):
    def setUp(self):
        super().setUp()
        self.install()
        self.environment["PYTHONPATH"] = self.python_path
        self.worker = None

    def send(self, call):
        self.worker = self.worker or self.start_worker("-c1", "--without-mingle", app="celery_app")
        sender = self.start(self.python, "-c", f"from celery_app import *; {call}")
        self.assertEqual(sender.wait(90), 0, sender.log())
        return max(job["id"] for job in self.json("list", "--queue=celery"))

    def enqueue(self, way):
        limit = 3 if way == "hang" else None
        return self.send(f"bill.apply_async([{way!r}], soft_time_limit={limit})")

    def test_errors_that_the_task_handles(self):
        for how in "retry", "quiet retry", "reject", "exit":
            with self.subTest(how):
                attempt = self.first_attempt(self.send(f"handle.delay({how!r})"))
                self.assertEqual(attempt["outcome"], "failed")
                self.assertIn(f"KeyError: 'customer'\n{self.frame('plain')}", self.summary(attempt))
                self.assertEqual(attempt["log"].count(", in plain"), 1)

    def test_a_retry_without_an_error_is_a_snooze(self):
        attempt = self.first_attempt(self.send("handle.delay('poll')"))
        self.assertEqual(attempt["outcome"], "snoozed")

    def test_an_error_that_is_passed_without_being_raised(self):
        for how in "wrap", "hide":
            attempt = self.first_attempt(self.send(f"handle.delay({how!r})"))
            self.assertIn("with ValueError: not ready\n  at celery_app.py:", self.summary(attempt))
            self.assertEqual("KeyError" in attempt["log"], how == "wrap")

    def test_an_inner_task_does_not_fail_the_job(self):
        attempt = self.first_attempt(self.send("handle.delay('apply')"))
        self.assertEqual(attempt["outcome"], "completed")
        self.assertIn(", in plain", attempt["log"])
        self.assertNotIn("failed with", attempt["log"])

    def assert_each_line_is_stored_once(self, loggers, signal="setup_logging", **settings):
        self.environment["LOGGING_SIGNAL"] = signal
        own = {"handlers": ["console"], "level": "INFO", "propagate": False}
        self.environment["LOGGING"] = json.dumps({
            "version": 1, "handlers": {"console": {"class": "logging.StreamHandler"}},
            "loggers": {name: own | more for name, more in loggers.items()}, **settings})
        log = self.first_attempt(self.send("charge.delay()"))["log"]
        self.assertEqual([log.count("charging order 7"), log.count(", in plain")], [1, 1], log)
        log = self.first_attempt(self.send("handle.delay('retry')"))["log"]
        self.assertEqual(log.count("handling with retry"), 1, log)
        return log

    def test_a_console_handler_whose_output_celery_redirects(self):
        log = self.assert_each_line_is_stored_once(
            {"billing": {}}, "worker_process_init", disable_existing_loggers=False,
            root={"handlers": ["console"]})
        self.assertEqual(log.count("printed by the task"), 1, log)

    def test_loggers_that_do_not_propagate(self):
        self.assert_each_line_is_stored_once({
            "celery": {}, "billing": {}, "celery_app": {"propagate": True}})

    def test_loggers_that_propagate_while_celerys_are_disabled(self):
        self.assert_each_line_is_stored_once({
            "billing": {"propagate": True}, "celery_app": {"propagate": True}})


class OlderCelery(Celery):
    python = celery.INSTALLED


class Ruby(ConformanceWithTimeouts, WebCase):
    source = "billing.rb"
    kind = "Bill"
    file, gems = "jobs.rb", ()

    def setUp(self):
        environment = rails.ruby_environment_or_skip(*self.gems)
        super().setUp()
        self.install()
        self.start_application("ruby", "-I", GEM, f"-r./{self.file}", "-e", "Muster.work",
                               **environment)

    def args_for(self, way):
        return [way]


class ActiveJob(Ruby):
    file, gems = "rails_app.rb", ("railties", "activejob")

    def test_retry_on_shows_the_error_that_it_handles(self):
        attempts = self.fail_twice("plain")["attempts"]
        self.assertEqual([attempt["outcome"] for attempt in attempts], ["failed", "failed"])
        for attempt in attempts:
            self.assertIn(f"failed with KeyError: key not found: :customer\n{self.frame('plain')}",
                          self.summary(attempt))


class Sidekiq(ConformanceWithTimeouts, SidekiqCase):
    source = "billing.rb"

    def setUp(self):
        super().setUp()
        self.use_sidekiq()
        self.install()
        self.environment["RUBYLIB"] += f":{GEM}"
        self.start_on_muster("-r", "./sidekiq_app.rb")

    def enqueue(self, way):
        timeout = TIMEOUT if way == "hang" else "1h"
        self.run_to_end("ruby", "-r./sidekiq_app", "-e", f"""
            Bill.sidekiq_options muster: {{ run_timeout: "{timeout}" }}
            Bill.perform_async("{way}")""")
        return max(job["id"] for job in self.json("list"))


class TypeScript(Conformance, WebCase):
    source = "billing.mjs"

    def setUp(self):
        tarballs = sdk.pack_tarballs()
        super().setUp()
        sdk.npm_install_offline(self.cluster.folder, *tarballs)
        self.install()
        self.start_application("node", "jobs.mjs")

    def test_an_uncaught_exception_has_a_summary(self):
        summary = self.summary(self.first_attempt(self.enqueue("uncaught")))
        self.assertIn(f"TypeError: no customer\n{self.frame('plain')}", summary)


class Bullmq(Conformance, BullmqCase):
    source = "billing.mjs"
    processor = '(await import(process.cwd() + "/processor.mjs")).default'

    def setUp(self):
        super().setUp()
        self.install(self.folder)
        self.worker = None

    def enqueue(self, way):
        self.worker = self.worker or self.start_node(
            *ON_MUSTER, "shop.cjs", "eval", f'new Worker("shop", {self.processor}, {{connection}})')
        return self.evaluate(f'return (await queue.add("a", {{way: "{way}"}}, {{attempts: 2}})).id')

    def test_job_logs_have_neither_the_stack_nor_the_summary(self):
        for way, row in ("plain", "charging order 7"), ("wrapped", "row " * 250):
            job = self.fail_twice(way)["id"]
            rows = self.evaluate(f'return (await queue.getJobLogs("{job}")).logs')
            self.assertEqual(rows[-1], row)
            self.assertEqual([one for one in rows if not row.endswith(one)], [])

    def test_a_sandboxed_processor_names_its_line(self):
        self.processor = 'process.cwd() + "/processor.mjs"'
        summary = self.summary(self.first_attempt(self.enqueue("plain")))
        self.assertIn(f"Error: no customer\n{self.frame('plain')}", summary)


class Page(Application, PageCase):
    def test_the_cause_and_the_line_are_on_the_first_screen(self):
        self.install()
        self.start_application(sys.executable, "-m", "muster", "jobs")
        jobs = {"parked": self.fail_twice("wrapped")["id"]}
        for name, way in ("retrying", "wrapped"), ("pictured", "price"), ("crashed", "abort"):
            jobs[name] = self.enqueue(way)
            wait_for(lambda: self.show(jobs[name])["failures"], f"the {name} job fails")
        pictures = os.path.abspath(os.environ.get("MUSTER_PICTURES", self.folder))
        self.run_browser_script("first_screen.js", json.dumps(jobs), self.frame("cause"), pictures)


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    main(browser=True)

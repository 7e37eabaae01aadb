"""The Active Job adapter under `muster dev`. Most cases are in rails/cases.rb."""
import json
import re
import unittest
import urllib.request

from lib import rails
from lib.cluster import Case
from lib.main import main
from lib.pages import FENCED, PART
from lib.postgres import BINARIES, Postgres
from lib.programs import wait_for
from lib.sentry import start_fake_sentry

GEMS = ("railties", "activejob", "activerecord", "actionmailer", "sqlite3", "puma",
        "sentry-rails")
GUIDE, EXAMPLES, REFERENCE = (
    (rails.TOP / "docs" / name).read_text(encoding="utf-8")
    for name in ("rails.md", "examples/rails/README.md", "reference/ruby.md"))
PAGE = GUIDE + EXAMPLES + REFERENCE.partition("\n## Rails\n")[2]
# The files that the pages show, those that they leave to the reader, and a script that plays the
# reader.
FILES = {part["file"]: part["text"] for part in PART.finditer(PAGE) if part["file"]}
FILES |= {
    "muster.yaml": "".join(text for language, text in FENCED.findall(PAGE) if language == "yaml")
    + "limits: {kinds: {SyncJob: {rate: 5/s, concurrency: 10}}}\n",
    "app/jobs/digest_job.rb": "class DigestJob < ApplicationJob; def perform(*) = nil; end",
    "config/routes.rb": FILES["config/routes.rb"].replace("\nend", """
  resource :export
  get "/in" => ->(env) { [200, {}, [env["rack.session"]["admin_email"] = "ada@example.org"]] }
end"""),
    "app/jobs/purge_job.rb": "class PurgeJob < ApplicationJob; def perform(days:) = days; end",
    "app/controllers/application_controller.rb":
        "class ApplicationController < ActionController::Base; skip_forgery_protection; end",
    "app/jobs/application_job.rb": "class ApplicationJob < ActiveJob::Base; end",
    "app/models/user.rb": "class User < ActiveRecord::Base; validates :email, format: /@/; end",
    "app/mailers/admin_mailer.rb": """class AdminMailer < ActionMailer::Base
  def notice(body) = mail(from: "shop@example.org", to: "admin@example.org", body:)
end""",
    "test/test_helper.rb": 'require_relative "../config/environment"; require "minitest/autorun"',
    "reader.rb": """require_relative "config/environment"
User.connection.add_column(:users, :email, :string)
File.write("users.csv", "name,email\\nAda,ada@example.org\\nEve,eve\\n")
Muster.result(ImportJob.start(File.new("users.csv")).provider_job_id)
groups = [{ kind: "SyncJob", error: "refused", url: "http://page/job" }]
Muster.submit("AlertJob", { data: { text: "1 job failed", groups: } }).result
browser = ActionDispatch::Integration::Session.new(Rails.application)
browser.host! "localhost"
browser.post "/export"
p Muster.wait(browser.session[:export]).progress[:percent].to_i
browser.follow_redirect!
browser.get browser.response.body[/href="(.*?)"/, 1]
puts browser.response.body
load "script/later.rb"
p Muster.list_jobs(kind: "DigestJob", limit: 2).map(&:state)
load "config/schedules.rb"
p %w[sync purge].map { Muster.wait(Muster.api("POST", "schedules/#{_1}/trigger")["job"]).state }
p %w[/admin/jobs/home /in /admin/jobs /admin/jobs/ /admin/jobs/home].map { browser.get(_1) }
Muster.submit("idle", queue: "a/b")
p browser.post("/admin/jobs/v1/queues/a~b/pause", headers: { "Origin" => "http://localhost" })
p [Muster.list_queues.select(&:paused).map(&:queue), browser.response.headers["Set-Cookie"]]
"""}


class Rails(Case):
    broker_first = False

    def append_sentry_event(self, event: dict) -> None:
        with (self.app / "sentry").open("a") as events:
            events.write(json.dumps(event) + "\n")

    def run_cases(self, newer: bool) -> None:
        environment = rails.ruby_environment_or_skip(*GEMS, newer=newer)
        self.app = rails.copy_application(self.cluster.folder / "app")
        self.dev = dev = self.cluster.start(
            "dev", [rails.LIBRARY / "exe/muster", "dev", "--listen=127.0.0.1:0", "--slots=6"],
            environment | {"SENTRY_DSN": start_fake_sentry(self, self.append_sentry_event),
                           "MUSTERD_MAX_PAYLOAD": "256KiB"},
            cwd=self.app)
        self.url = dev.wait_ready(r"ready url=(\S+)")[1]
        cases = self.cluster.start("cases", ["ruby", "cases.rb"], {
            **environment, "MUSTER_URL": self.url, "RAILS_ENV": "test"}, cwd=self.app)
        self.assertEqual(cases.wait(120), 0, cases.out() + cases.log())
        self.assertIn("0 failures, 0 errors, 0 skips", cases.out())
        self.assertEqual((dev.out() + dev.log()).count(
            "database primary is too small (size 5 for 6 slots)"), 1)

    def run_job(self, kind: str) -> object:
        body = json.dumps({"kind": kind, "max_attempts": 1}).encode()
        with urllib.request.urlopen(f"{self.url}/v1/jobs", body, timeout=40) as answer:
            job = json.load(answer)["id"]
        with urllib.request.urlopen(f"{self.url}/v1/jobs/{job}?wait=30s", timeout=40) as answer:
            return json.load(answer).get("result")

    def check_reloading(self) -> None:
        source = self.app / "app/jobs/shop.rb"
        working = source.read_text()
        source.write_text(working + "Misspelled\n")
        wait_for(lambda: "the previous version will keep" in self.dev.out() + self.dev.log(),
                 "the failed start")
        self.assertEqual(self.run_job("Shop::PlainJob"), ["old", True, None])
        source.write_text(working.replace('"old"', '"new"'))
        self.assertEqual(self.run_job("Shop::PlainJob"), ["new", True, None])
        (self.app / "app/jobs/added_job.rb").write_text(
            "class AddedJob; include Muster::Job; def perform = 1; end\n")
        self.assertEqual(self.run_job("AddedJob"), 1)

    def test_debians_rails(self) -> None:
        self.run_cases(newer=False)
        self.check_reloading()

    def test_rails_7_2(self) -> None:
        self.run_cases(newer=True)
        self.check_reloading()

    def test_memory_stays_flat_with_sentry_and_a_hook(self) -> None:
        events: list[dict] = []
        environment = rails.ruby_environment_or_skip("sentry-rails")
        app = rails.copy_application(self.cluster.folder / "app")
        up = self.cluster.start(
            "up", [rails.LIBRARY / "exe/muster", "up", "memory.rb", "--data=data",
                   "--listen=127.0.0.1:0"],
            environment | {"SENTRY_DSN": start_fake_sentry(self, events.append)}, cwd=app)
        environment["MUSTER_URL"] = up.wait_ready(r"up: ready url=(\S+)")[1]
        script = self.cluster.start("script", ["ruby", "memory.rb"], environment, cwd=app)
        self.assertEqual(script.wait(120), 0, script.log())
        objects, size = map(int, script.out().split())
        self.assertLess(objects, 5000)
        self.assertLess(size, 500_000)
        self.assertEqual([(event["exception"]["values"][-1]["type"], len(event["tags"]))
                          for event in events], [("IOError", 3)] * 21)
        up.stop()

    def test_settings_of_other_backends_get_a_warning(self) -> None:
        for newer in False, True:
            script = self.cluster.start(
                f"script-{newer}", ["ruby", "foreign_settings.rb"],
                rails.ruby_environment_or_skip("activejob", "sidekiq", newer=newer),
                cwd=rails.copy_application(self.cluster.folder / "app"))
            self.assertEqual(script.wait(), 0, script.log())
            self.assertEqual(
                re.findall(r"(\w+) has no effect in (.*); replace it with (\w+)", script.log()),
                [("limits_concurrency", "PayJob, RefundJob", "muster_options"),
                 ("good_job_control_concurrency_with", "SyncJob", "muster_options"),
                 ("good_job_concurrency_rule", "SyncJob", "muster_options"),
                 ("sidekiq_options", "MailJob", "muster_options"),
                 ("sidekiq_retry_in", "MailJob", "muster_options"),
                 ("sidekiq_retries_exhausted", "MailJob", "on_failure")])

    def test_stopped_and_interrupted_jobs(self) -> None:
        for newer in False, True:
            cases = self.cluster.start(
                f"stops-{newer}", ["ruby", "stops.rb"],
                rails.ruby_environment_or_skip("activejob", newer=newer),
                cwd=rails.copy_application(self.cluster.folder / "app"))
            self.assertEqual(cases.wait(), 0, cases.out() + cases.log())
            self.assertRegex(cases.out(), r"[1-9]\d* runs, .* 0 failures, 0 errors, 0 skips")

    def test_sagas(self) -> None:
        for newer in (False, True):
            cases = self.cluster.start(
                f"sagas-{newer}", ["ruby", "sagas.rb"],
                rails.ruby_environment_or_skip(*GEMS, newer=newer) | {"RAILS_ENV": "test"},
                cwd=rails.copy_application(self.cluster.folder / "app"))
            self.assertEqual(cases.wait(120), 0, cases.out() + cases.log())
            self.assertRegex(cases.out(), r"[1-9]\d* runs, .* 0 failures, 0 errors, 0 skips")

    def check_transactions(self, newer: bool) -> None:
        rule = self.cluster.start("rule", ["ruby", "transactions.rb"],
                                  rails.ruby_environment_or_skip(*GEMS, newer=newer) |
                                  {"RAILS_ENV": "test"},
                                  cwd=rails.copy_application(self.cluster.folder / "app"))
        self.assertEqual(rule.wait(120), 0, rule.out() + rule.log())
        self.assertRegex(rule.out(), r"1 runs, .* 0 failures, 0 errors, 0 skips")

    def test_random_transactions_in_debians_rails(self) -> None:
        self.check_transactions(newer=False)

    def test_random_transactions_in_rails_7_2(self) -> None:
        self.check_transactions(newer=True)

    @unittest.skipUnless(BINARIES, "PostgreSQL is not installed")
    def test_aborted_transactions_of_postgresql(self) -> None:
        postgres = Postgres()
        self.addCleanup(postgres.close)
        for newer in False, True:
            environment = rails.ruby_environment_or_skip(*GEMS, "pg", newer=newer)
            cases = self.cluster.start(
                "aborted", ["ruby", "aborted.rb"],
                environment | {"RAILS_ENV": "test", "PGHOST": str(postgres.folder)},
                cwd=rails.copy_application(self.cluster.folder / "app"))
            self.assertEqual(cases.wait(120), 0, cases.out() + cases.log())
            self.assertRegex(cases.out(), r"2 runs, .* 0 failures, 0 errors, 0 skips")

    def test_the_page(self) -> None:
        environment = rails.ruby_environment_or_skip(*GEMS)
        app = rails.copy_application(self.cluster.folder / "app")
        (app / "storage").mkdir()
        for name, text in FILES.items():
            (app / name).parent.mkdir(exist_ok=True)
            (app / name).write_text(text, encoding="utf-8")
        dev = self.cluster.start("dev", [rails.LIBRARY / "exe/muster", "dev",
                                         "--listen=127.0.0.1:0"], environment, cwd=app)
        environment["MUSTER_URL"] = dev.wait_ready(r"ready url=(\S+)")[1]
        reader = self.cluster.start("reader", ["ruby", "reader.rb"], environment, cwd=app)
        self.assertEqual((reader.wait(), reader.out()), (0, """100
Ada,ada@example.org
["scheduled", "cancelled"]
["completed", "completed"]
[404, 200, 302, 200, 200]
200
[["a/b"], nil]
"""), reader.log())
        self.assertIn("muster.yaml: 1 schedule", dev.log())
        mails = app / "tmp/mails/admin@example.org"
        wait_for(lambda: '[{"line":3,"error":"Email is invalid"}]' in mails.read_text(),
                 mails.read_text)
        self.assertIn("1 job failed\nSyncJob: refused http://page/job", mails.read_text())
        dev.stop()
        tests = self.cluster.start(
            "tests", ["ruby", "-Itest", "-rsync_job_test", "test/sync_job_on_muster_test.rb"],
            environment | {"RAILS_ENV": "test"}, cwd=app)
        self.assertEqual(tests.wait(), 0, tests.out() + tests.log())
        self.assertRegex(tests.out(), "2 runs, .* 0 failures, 0 errors, 0 skips")


if __name__ == "__main__":
    main()

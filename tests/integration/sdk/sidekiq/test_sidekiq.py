"""Tests moving from a real Sidekiq and Redis, with muster-from-sidekiq and
docs/moving/sidekiq.md."""
import datetime
import json
import pathlib
import shlex
import time
import urllib.request

from lib import rails
from lib.cluster import SMALL_PAYLOAD
from lib.kills import KILLS
from lib.main import main
from lib.pages import FENCED
from lib.programs import Program, wait_for
from lib.sidekiq import APPLICATIONS, FROM_SIDEKIQ, SIDEKIQ, SidekiqCase

JOBS = APPLICATIONS / "left_in_redis.rb"
SCRIPT = [FROM_SIDEKIQ, "dead.ndjson"]
PAGE = 200  # jobs that the script moves at once
GEMS = ("railties", "activejob", "activerecord", "actionmailer", "sqlite3", "sidekiq", "net-smtp",
        "net-imap", "net-pop")
APPLICATION = {
    "app/models/user.rb": "class User < Shop::User; end",
    "app/mailers/user_mailer.rb":
        "class UserMailer < Shop::Mailer; def welcome(user) = hello(user); end",
    "app/jobs/application_job.rb": "class ApplicationJob < ActiveJob::Base; end",
    "app/jobs/weekly_report_job.rb":
        "class WeeklyReportJob < ApplicationJob; def perform = nil; end",
    "app/jobs/report_job.rb":
        "class ReportJob < ApplicationJob; queue_as :reports; def perform(_name) = nil; end",
    "config/application.rb": "# The command `sidekiq` looks for this file.",
    "config/sidekiq.yml": ":queues: [default, mail, letters, reports]",
    "Gemfile": "".join(f'gem "{name}"\n' for name in GEMS) +
        f'gem "muster-jobs", path: "{rails.LIBRARY}"',
}
FIRST_MAIL = 'UserMailer.welcome(User.create!(id: 42, name: "ada")).deliver_later\n'


def find_block(part: str) -> str:
    """Returns the first block of code in the guides that contains `part`."""
    names = ("moving/sidekiq.md", "moving/removing-sidekiq.md", "rails.md",
             "reference/ruby.md", "reference/sidekiq.md")
    pages = [(rails.TOP / "docs" / name).read_text() for name in names]
    return str(next(text for _, text in FENCED.findall("".join(pages)) if part in text))


class Leaving(SidekiqCase):
    settings = SMALL_PAYLOAD

    def fill_retry_and_dead_sets(self) -> None:
        self.run_to_end("ruby", JOBS, "failing")
        sidekiq = self.start(*SIDEKIQ, "-r", JOBS)
        wait_for(lambda: all(self.query_redis("exists", key)
                             for key in ("retry", "dead", "processes")),
                 lambda: f"both have failed: {sidekiq.out()}{sidekiq.log()}")
        self.assertIn("Sidekiq is running", self.run_to_end(*SCRIPT, status=1))
        self.assertEqual(sidekiq.stop(), 0)

    def check_migration_with_kills(self, kills: int, newer: bool) -> None:
        self.use_sidekiq(newer=newer)
        self.start_redis()
        self.fill_retry_and_dead_sets()
        count = PAGE * (kills + 1)
        self.run_to_end("ruby", JOBS, "others", str(count))
        self.web.stop()
        self.start_web("--tokens", self.make_tokens_file())
        self.environment["MUSTER_URL"] = self.url
        self.assertIn("was not stored", self.run_to_end(*SCRIPT, status=1))
        self.assertEqual(self.query_redis("llen", "queue:mail"), count + 2)
        self.environment["MUSTER_TOKEN"] = self.token
        for _ in range(kills):
            before, script = self.query_redis("llen", "queue:mail"), self.start(*SCRIPT)
            wait_for(lambda: self.query_redis("llen", "queue:mail") < before or not script.alive(),
                     "it has begun to remove jobs")
            script.kill()
        self.assertIn("3 could not be moved", self.run_to_end(*SCRIPT, status=1))
        self.assertIn("0 moved, 1 dead in dead.ndjson, 3 could",
                      self.run_to_end(*SCRIPT, status=1))
        self.assertEqual([self.query_redis("llen", "queue:mail"),
                          self.query_redis("llen", "queue:no name"),
                          self.query_redis("exists", "retry", "schedule")], [2, 1, 0])
        self.check_jobs_arrived(count)

    def make_tokens_file(self) -> pathlib.Path:
        path = self.folder / "tokens"
        self.token = self.run_to_end(rails.LIBRARY / "exe/muster", "web", "token", "shop", "--role",
                                     "submit", "--tokens", path).split()[0]
        return path

    def check_jobs_arrived(self, count: int) -> None:
        waiting = self.json("list", "--queue", "mail", "--limit", str(2 * count))
        self.assertEqual(len(waiting), count)
        ends = [self.show(job["id"]) for job in (waiting[0], waiting[-1])]
        self.assertEqual([(job["args"], job["max_attempts"]) for job in ends],
                         [([0], 1), ([count - 1], 1)])
        retrying, scheduled = (self.show(job["id"])
                               for job in self.json("list", "--queue", "default"))
        self.assertEqual((scheduled["args"], scheduled["run_at"], scheduled["max_attempts"]),
                         (["scheduled", {"é": [1.5, None]}], "2096-10-02T07:06:40.250Z", 26))
        self.assertEqual((retrying["kind"], retrying["max_attempts"]), ("FailingJob", 5))
        self.assertAlmostEqual(datetime.datetime.fromisoformat(retrying["run_at"]).timestamp(),
                               time.time() + 3600, delta=300)
        for _ in range(2):
            self.muster("submit", "--file", str(self.folder / "dead.ndjson"))
        _, dead = self.json("list", "--kind", "FailingJob")
        self.assertEqual(self.show(dead["id"])["args"], ["dead ✝"])

    def test_debians_sidekiq_with_kills(self) -> None:
        self.check_migration_with_kills(KILLS, newer=False)

    def test_sidekiq_7(self) -> None:
        self.check_migration_with_kills(0, newer=True)

    def test_active_jobs_move_without_active_job_loaded(self) -> None:
        """Rails 7.2 loads Active Job, and with it muster's adapter, only when a job is used."""
        self.use_sidekiq(newer=False)
        self.start_redis()
        self.run_to_end("ruby", "-rsidekiq", "-e", """Sidekiq::Client.push(
            "class" => "ActiveJob::QueueAdapters::SidekiqAdapter::JobWrapper",
            "args" => [{ "job_class" => "MailJob", "arguments" => [42] }])""")
        self.assertIn("moved 1 MailJob", self.run_to_end(*SCRIPT))

    def run_ruby(self, code: str) -> None:
        self.run_to_end("bundle", "exec", "ruby", "-r./config/environment", "-e", code)

    def make_rails_application(self) -> None:
        """Makes an application that runs on Sidekiq, and has the gem muster-jobs."""
        self.use_sidekiq(*GEMS, "bundler", newer=False)
        self.folder = rails.copy_application(self.folder / "app")
        for name, text in APPLICATION.items():
            self.write_file(name, text)
        self.environment["GEM_HOME"] = str(self.cluster.folder / "gems")
        self.run_to_end("bundle", "install", "--local")
        self.on_muster = (self.folder / "config/environment.rb").read_text().replace(
            'require "muster-jobs"', 'require "sidekiq"\nrequire "muster-jobs"')
        self.write_file("config/environment.rb", self.on_muster.replace(
            ":muster", ":sidekiq").replace('"muster"', '"sidekiq"'))
        self.write_file("app/jobs/welcome_job.rb", find_block("retry: 5"))
        self.write_file("config/schedule.yml", find_block("class: ReportJob"))

    def start_muster(self, command: str) -> Program:
        words = shlex.split(command)
        muster = self.start(*words[:4], "--listen=127.0.0.1:0", *words[4:])
        self.environment["MUSTER_URL"] = muster.wait_ready(r"ready url=(\S+)")[1]
        return muster

    def await_completed(self, *kinds: str) -> None:
        def completed_kinds() -> list[str]:
            url = f"{self.environment['MUSTER_URL']}/v1/jobs?state=completed"
            with urllib.request.urlopen(url, timeout=40) as answer:
                return sorted(job["kind"] for job in json.load(answer)["jobs"])
        wait_for(lambda: completed_kinds() == sorted(kinds), lambda: str(completed_kinds()))

    def count_mails(self) -> int:
        return (self.folder / "tmp/mails/ada@example.org").read_text().count("Hello")

    def test_the_guide_for_unchanged_classes(self) -> None:
        self.make_rails_application()
        self.assertIn('add `require "muster/sidekiq"`',
                      self.run_to_end("bundle", "exec", "sidekiq", status=1, MUSTER_CHANNEL="3"))
        self.write_file("config/initializers/muster.rb", find_block('require "muster/sidekiq"'))
        self.write_file("app/jobs/sync_job.rb", find_block("sidekiq_options muster:"))
        self.write_file("app/models/unused.rb", "class Unused < MissingGem; end")
        self.start_muster(find_block("-- bundle exec sidekiq"))
        self.run_ruby(FIRST_MAIL + find_block("perform_async(42)") + find_block("Schedules.sync") +
                      'Muster.api("POST", "schedules/report/trigger"); SyncJob.perform_async(42)')
        self.await_completed("ActionMailer::MailDeliveryJob", "ReportJob", "SyncJob", "WelcomeJob")
        self.assertEqual(self.count_mails(), 2)
        self.start_redis()
        self.assertIn("1 moved to Redis",
                      self.run_to_end(*shlex.split(find_block("--back"))))
        self.assertEqual(self.query_redis("zcard", "schedule"), 1)

    def run_kinds(self, *kinds: str) -> None:
        """Submits a job of each kind, with a user's ID, and expects it to complete."""
        url = f"{self.environment['MUSTER_URL']}/v1/jobs"
        for kind in kinds:
            request = urllib.request.Request(url, json.dumps({"kind": kind, "args": [42]}).encode(),
                                             {"Content-Type": "application/json"})
            urllib.request.urlopen(request, timeout=40).close()
            self.completed.append(kind)
            self.await_completed(*self.completed)

    def test_the_sidekiq_command_follows_classes_that_leave_sidekiq(self) -> None:
        """The application neither loads its classes at the start, nor restarts after an edit."""
        def write_job(name: str, body: str, parent: str = "Object") -> None:
            self.write_file(f"app/jobs/{name.lower()}.rb",
                            f"class {name} < {parent}; {body}; def perform(_id) = nil; end")
        self.completed: list[str] = []
        self.make_rails_application()
        self.write_file("config/initializers/muster.rb", find_block('require "muster/sidekiq"'))
        write_job("Named", 'include Muster::Job; muster_options kind: "Legacy"')
        write_job("Changing", "include Sidekiq::Job")
        self.run_ruby("""worker = Object.new
            def worker.work = exit(Muster.handlers.key?("Legacy")) # as under `muster work`
            Muster.work(worker)""")
        self.start_muster(find_block("-- bundle exec sidekiq"))
        self.run_kinds("Changing", "Legacy")
        write_job("Changing", "include Muster::Job")
        write_job("Native", "self.queue_adapter = :muster", "ApplicationJob")
        self.run_kinds("Changing", "Native")
        write_job("Changing", "include Sidekiq::Job")
        self.write_file("app/models/unused.rb", "class Unused < MissingGem; end")
        self.run_kinds("Changing")

    def test_the_guide_for_edited_classes(self) -> None:
        self.make_rails_application()
        self.start_redis()
        self.run_ruby(FIRST_MAIL + find_block("perform_async(42)"))

        self.assertIn(find_block("config.active_job.queue_adapter").strip(), self.on_muster)
        self.write_file("config/environment.rb", self.on_muster)
        self.write_file("app/jobs/welcome_job.rb", find_block("include Muster::Job"))
        self.write_file("app/jobs/sync_job.rb", find_block("class SyncJob <"))
        self.start_muster(find_block("muster dev"))
        self.assertIn("3 moved, 0 dead",
                      self.run_to_end(*shlex.split(find_block("muster-from-sidekiq dead"))))
        self.run_ruby(find_block("YAML.load_file") + find_block("module LooseArgs") + """
            Muster.fake do |jobs|
              WelcomeJob.set(queue: "other").perform_in(5, { a: :b })
              WelcomeJob.perform_bulk([[{ a: :b }]])
              exit jobs.of(WelcomeJob) == [[{ "a" => "b" }]] * 2
            end""")
        self.run_ruby(find_block("perform_async(42)") + find_block("Muster.bulk do") + "".join(
            f'Muster.api("POST", "schedules/{name}/trigger")\n' for name in ("weekly", "report")))
        self.await_completed("ActionMailer::MailDeliveryJob", "ReportJob", "SyncJob",
                             "WeeklyReportJob", "WelcomeJob", "WelcomeJob")
        self.assertEqual(self.count_mails(), 3)


if __name__ == "__main__":
    main()

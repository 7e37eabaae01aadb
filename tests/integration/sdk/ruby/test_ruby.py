"""The Ruby library: its unit tests, its gems, and the examples of its guide and reference."""
import json
import pathlib
import re
import shlex
import shutil
import signal
import socket
import tempfile
import unittest
import urllib.request

from lib import rails, sdk
from lib.cluster import Case
from lib.main import main
from lib.pages import FENCED, PART, TOP
from lib.postgres import BINARIES, Postgres
from lib.programs import bin_folder, wait_for

LIBRARY = TOP / "client/sdk/ruby"
RUBY = ["ruby", "-I", LIBRARY / "lib"]
REFERENCE = (TOP / "docs/reference/ruby.md").read_text(encoding="utf-8")
PAGE = (TOP / "docs/ruby.md").read_text(encoding="utf-8") + REFERENCE.partition("\n## Rails\n")[0]
FILES = {part["file"]: part["text"] for part in PART.finditer(PAGE) if part["file"]}
INSTALL = dict(re.findall(r"^<!-- tested: (\w+) -->\n```\w+\n(.*?)^```$", PAGE, re.M | re.S))
READY = r"^muster dev: ready url=(\S+)"
RELEASE_JOB = """require "muster"
class ReleaseJob
  include Muster::Job
  def perform = [__dir__.delete_suffix("/app/jobs"), ENV["BUNDLE_GEMFILE"]]
end
"""
OURS = {
    "muster.yaml": "".join(text for language, text in FENCED.findall(PAGE) if language == "yaml")
    + """limits: {kinds: {GreetJob: {rate: 5/s, concurrency: 10}}}
alerts: {parked: {on: job.parked, slack: {env: SLACK_URL}}}
""",
    "import.rb": """class ImportJob
  include Muster::Job

  def perform(slice)
    bad = slice["rows"].each.with_index(slice["line"]).reject { |row, _| row["email"]["@"] }
    { rejected: bad.map { |_row, line| { line:, error: "not a mail address" } } }
  end
end

class ReportJob
  include Muster::Job

  def perform = Muster.batch_results(current_run.after.first).flat_map { _1.result["rejected"] }
end
""",
    "export.rb": """class ExportJob
  include Muster::Job
  muster_options spool: false

  def perform(year)
    (1..12).each do |month|
      current_run.check_stop!
      current_run.progress(done: month, total: 12)
    end
    { url: "/exports/#{year}.csv" }
  end
end
""",
    "all.rb": "".join(f'require_relative "{name}"\n'
                      for name in ("jobs", "import", "export", "hooks", "encode")),
    "reader.rb": """require_relative "all"
id = GreetJob.perform_in(300, "Ada")
p [Muster.find(id).state, Muster.cancel(id).state, GreetJob.submit("Alan").duplicate?]
job = Muster.wait(ExportJob.perform_async(2))
p [job.result["url"], job.progress[:done], job.attempts[0][:log][0, 15], job.created_at.class]
slices = (1..101).map { [{ "rows" => [{ "email" => "@" }, { "email" => "" }], "line" => _1 }] }
ImportJob.set(batch: "a/b", keep_result: true).perform_bulk(slices)
p ReportJob.set(after: "a/b", expect: 101).submit.result.sum { _1["line"] }
p Array.new(2) { ExportJob.set(unique_key: ->(id) { id }, debounce: 5).perform_async(7) }.uniq.size
p((Muster.wait(ExportJob.perform_at(Time.now + 3600, 1), timeout: 0.01) rescue $!.code))

# Forks while threads submit: no process may use the connection, the keys or a lock of another.
submit = -> { Array.new(20) { Muster.submit("forked", Process.pid).id } }
threads = Array.new(4) { Thread.new(&submit) }
children = Array.new(3) { sleep(0.005) && fork { exit!(submit.call.uniq.size == 20) } }
p [threads.flat_map(&:value).uniq.size, children.map { Process.wait2(_1).last.success? }]
require_relative "schedules"
require_relative "one_schedule"
p Muster.api("GET", "schedules").map { _1["name"] }.sort
id = EncodeJob.perform_async(7)
p Muster.wait(id).state
p Muster.wait(Muster.list_jobs(kind: "EncodeJob:failed").first.id).attempts[0][:log][/marking.*/]
require_relative "later"
p Muster.list_jobs(job: GreetJob, limit: 2).map(&:state)
require_relative "admin"
p Muster.list_queues.select(&:paused).map(&:queue)
require_relative "jobs_test"
""",
    "children.rb": """require "muster"
Muster.config.hooks << Class.new { def stop = warn("the stop hook") }.new
Muster.register("children") do |_args, run|
  started, signal = IO.pipe
  sleeper = fork { signal.close || sleep }
  signal.close || started.read
  Process.kill(:TERM, sleeper)
  logger = fork { [run.log("from a child"), run.progress(done: 1)] }
  next "from a child" unless (returner = fork)

  exit 3 unless (exiter = fork)
  raise "in a child" unless (raiser = fork)

  [sleeper, logger, returner, exiter, raiser].map { Process.wait2(_1).last }
                                             .map { _1.exitstatus || Signal.signame(_1.termsig) }
end
""",
    "transactions.rb": """require_relative "jobs"
require_relative "signup"
# Writes for psql what the gem pg would send.
class Connection
  def exec_params(text, values)
    puts "PREPARE s AS #{text}; EXECUTE s($v$#{values[0]}$v$); DEALLOCATE s;"
  end

  def transaction = puts("BEGIN;") || (yield && puts("#{$end};"))
end
puts "CREATE TABLE users (name text);"
# A bulk must not carry the job out of its transaction.
Muster.bulk { %w[ROLLBACK COMMIT].each { sign_up(Connection.new, $end = _1) } }
sql = Connection.new.method(:exec_params)
Muster.bulk do
  Muster.submit_many("big", [2**63 + 1], sql:, at: Time.utc(2030, 1, 31, 9), run_timeout: 60.5,
                     priority: 1, idempotency_key: "k", total_timeout: "30d")
  Muster.submit_many("step", [7, 8], sql:, group_key: -> { _1 % 2 }, ordered: true)
  Muster.submit("waiter", sql:, after: %w[null b], expect: 0, run_if: :ended)
end
""",
}


def setUpModule():
    if not all(map(shutil.which, ("ruby", "bundle", "git"))):
        raise unittest.SkipTest("ruby, bundler and git are not all installed")


class Unit(unittest.TestCase):
    def test_library(self):
        tests = sorted(LIBRARY.glob("test/*_test.rb"))
        self.assertTrue(tests)
        for test in tests:
            with self.subTest(test.name):
                self.assertRegex(sdk.run_for_stdout(*RUBY, test), r"(?m)^[1-9]\d* runs")


class Page(Case):
    broker_first = False

    def setUp(self):
        super().setUp()
        self.project = pathlib.Path(tempfile.mkdtemp(prefix="muster-ruby-"))
        self.addCleanup(shutil.rmtree, self.project)
        for name, text in (FILES | OURS).items():
            (self.project / name).write_text(text, encoding="utf-8")
        self.variables = {"MUSTER_BIN": str(bin_folder()), "GEM_HOME": f"{self.project}/.gems",
                          "BUNDLE_USER_HOME": f"{self.project}/.bundler"}

    def start_in_project(self, *command, **variables):
        return self.cluster.start(f"ruby-{self.cluster.started}", command,
                                  self.variables | variables, cwd=self.project)

    def run_to_end(self, *command, status=0, **variables):
        program = self.start_in_project(*command, **variables)
        self.assertEqual(program.wait(), status, program.out() + program.log())
        return program.log() if status else program.out()

    def check_first_example(self):
        dev = self.start_in_project("bundle", "exec", "muster", "dev", "jobs.rb",
                                    "--listen=127.0.0.1:0")
        url = dev.wait_ready(READY)[1]
        self.assertEqual(self.run_to_end("bundle", "exec", "ruby", "submit.rb", MUSTER_URL=url),
                         "Hello, Ada\n")
        wait_for(lambda: "the mail server is busy" in dev.out() + dev.log(), "the failure")
        self.assertEqual(dev.stop(), 0)

    def test_from_the_gem(self):
        source = self.project / ".source"
        sdk.run_for_stdout("sh", LIBRARY / "pack.sh", source / "build/packages",
                           sdk.ensure_program_bundle())
        self.variables["MUSTER_BIN"] = ""
        install = INSTALL["gem"].replace("/path/to/muster", str(source))
        self.run_to_end("sh", "-ec", install)
        self.check_first_example()

        self.assertIn(INSTALL["gem"], (TOP / "docs/rails.md").read_text(encoding="utf-8"))
        (self.project / "Gemfile").write_text("")
        (self.project / "Gemfile.lock").write_text(
            "PLATFORMS\n  aarch64-linux\n  arm64-darwin\n  x86_64-linux\n")
        self.run_to_end("sh", "-ec", f"rm -r vendor .gems\n{install}bundle exec muster --version")

        plain, = (gem for gem in source.rglob("*.gem") if "linux" not in gem.name)
        self.variables["GEM_HOME"] = str(source / "gems")
        self.run_to_end("gem", "install", "--local", "--no-document", plain)
        self.assertIn("binaries are not installed", self.run_to_end(
            shutil.which("ruby"), source / "gems/bin/muster", "work", "jobs.rb", status=1,
            PATH=str(source / "gems/bin")))

    def test_from_git(self):
        source = self.project / ".source"
        shutil.copytree(LIBRARY, source / LIBRARY.relative_to(TOP))
        shutil.copy(TOP / "CMakeLists.txt", source)
        sdk.run_for_stdout("sh", "-ec",
                           "git init -q; git add .; git -c user.name=a -c user.email=a@a.invalid"
                           " -c commit.gpgsign=false commit -qm gem", cwd=source)
        (self.project / "Gemfile").write_text(
            INSTALL["git"].replace("/path/to/muster", str(source)))
        self.run_to_end("bundle", "install")
        self.check_first_example()

    def test_examples(self):
        dev = self.start_in_project("ruby", LIBRARY / "exe/muster", "dev", "all.rb",
                                    "--listen=127.0.0.1:0")
        url = dev.wait_ready(READY)[1]
        out = self.run_to_end(*RUBY, "reader.rb", MUSTER_URL=url)
        self.assertEqual(out.splitlines()[:6], [
            '["scheduled", "cancelled", false]', '["/exports/2.csv", 12, "submitted at 20", Time]',
            "5252", "1", '"timeout"', "[80, [true, true, true]]"])
        self.assertEqual(out.splitlines()[6:10], [
            '["greeting", "morning-greeting"]', '"cancelled"',
            '"marking video 7 as broken: video 7 has no sound"', '["scheduled", "cancelled"]'])
        self.assertRegex(out, r'\ndefault: \d+ ready, 0 parked\n\["default"\]\n')
        self.assertIn("1 runs, 3 assertions, 0 failures, 0 errors", out)
        self.assertIn("muster.yaml: 1 schedule", dev.log())
        dev.stop()
        self.assertIn("worked for ", dev.out() + dev.log())

    def test_a_file_outside_of_the_folder_is_watched(self):
        shared = self.cluster.folder / "shared.rb"
        shared.write_text("def broken(\n")
        (self.project / "word.rb").write_text(
            f'require "muster"\nrequire "{shared}"\nMuster.register("word") {{ WORD }}\n')
        dev = self.start_in_project("ruby", LIBRARY / "exe/muster", "dev", "word.rb",
                                    "--listen=127.0.0.1:0")
        url = dev.wait_ready(READY)[1]
        wait_for(lambda: "failed to start" in dev.out() + dev.log(), "the syntax error")
        ask = [*RUBY, "-rmuster", "-e", "print Muster.submit('word').result"]
        for word in "one", "two":
            shared.write_text(f'WORD = "{word}"\n')
            wait_for(lambda word=word: self.run_to_end(*ask, MUSTER_URL=url) == word, word)
        dev.stop()

    def test_forked_children_end_as_usual_and_leave_the_channel_alone(self):
        self.cluster.start_broker()
        command = shlex.quote(f"{LIBRARY}/exe/muster")
        worker = self.start_in_project(*self.cluster.worker_command(
            f"--app=exec ruby {command} handle children.rb", name="ruby", kinds={}))
        job = self.wait_state(self.submit("children", "--max-attempts=1"), "completed", "parked")
        self.assertEqual(job.get("result"), ["TERM", 0, 0, 3, 1], job)
        self.assertNotIn("from a child", str(job))
        self.assertIn("from a child", worker.log())
        self.assertEqual(worker.stop(), 0)
        self.assertEqual(worker.log().count("the stop hook"), 1)

    def test_the_spool_in_rails_under_a_puma_that_preloads(self):
        environment = rails.ruby_environment_or_skip("railties", "activejob", "activerecord",
                                                     "actionmailer", "sqlite3", "puma")
        rails.copy_application(self.project)
        with socket.socket() as down:
            down.bind(("127.0.0.1", 0))
            puma = self.start_in_project(
                "ruby", "-rpuma/cli", "-e", "Puma::CLI.new(ARGV).run", "--", "--preload",
                "--workers=1", "--bind=tcp://127.0.0.1:0", "spool.ru", MUSTER_SPOOL="spool",
                MUSTER_URL=f"http://127.0.0.1:{down.getsockname()[1]}", **environment)
            url = wait_for(lambda: re.search(r"Listening on (\S+)\n", puma.out()), "Puma")[1]
            with urllib.request.urlopen(url, timeout=30) as answer:
                self.assertEqual(json.load(answer), {"threads": 1, "id": None, "wrong": "invalid"})
            puma.stop()
        self.assertNotIn("muster spool", puma.out())
        self.assertIn("spooling jobs in", (self.project / "log/development.log").read_text())
        files = [file.read_text() for file in sorted((self.project / "spool").iterdir())]
        self.assertEqual([re.findall(r"job-\w+", text) for text in files],
                         [["job-alone"], ["job-first", "job-second"]])

    def test_work(self):
        self.cluster.start_broker()
        muster = ["ruby", LIBRARY / "exe/muster", "work"]
        self.assertIn("file config/environment.rb not found", self.run_to_end(*muster, status=1))
        (self.project / "jobs.rb").rename(self.project / "my jobs.rb")
        options = [word for word in self.cluster.worker_command(name="ruby")[1:]
                   if not str(word).startswith("--exec")]
        worker = self.start_in_project(*muster, "my jobs.rb", *options)
        job = self.submit("GreetJob", '["Ada"]', "--backoff=fixed:1ms")
        self.assertEqual(self.wait_state(job, "completed")["result"], "Hello, Ada")
        self.assertEqual(worker.stop(), 0)

    def use_bundler(self, folder, *gems):
        (folder / "Gemfile").write_text("".join(f'gem "{name}"\n' for name in gems) +
                                        f'gem "muster-jobs", path: "{LIBRARY}"\n')
        sdk.run_for_stdout("env", *map("=".join, self.variables.items()),
                           "bundle", "install", "--local", cwd=folder)

    def test_handle_explains_mistakes(self):
        self.use_bundler(self.project)
        handle = ["bundle", "exec", "muster", "handle"]
        self.assertIn("muster handle [FILE]", self.run_to_end(*handle, "--help"))
        (self.project / "typo.rb").write_text(FILES["jobs.rb"].replace("backoff", "backof"))
        (self.project / "empty.rb").touch()
        under_worker = {"MUSTER_CHANNEL": "3"}
        for words, variables, message in (
                ([], under_worker, "file config/environment.rb not found"),
                (["job.rb"], under_worker, "file job.rb not found"),
                (["jobs.rb", "--slots=2"], under_worker, "handle takes only a file"),
                (["typo.rb"], {}, "not running under a worker; .*muster-worker --app"),
                (["typo.rb"], under_worker, r"\S+/typo.rb:5: unknown option :backof; "),
                (["empty.rb"], under_worker, "no jobs are defined")):
            self.assertRegex(self.run_to_end(*handle, *words, status=1, **variables),
                             rf"\Amuster: {message}.*\n\Z")

    def check_deploy_by_reload(self, command, make_release):
        """`make_release` fills a folder with an application that has RELEASE_JOB."""
        releases = [self.project.resolve() / name for name in ("monday", "tuesday")]
        for release in releases:
            release.mkdir()
            make_release(release)
        current = self.project / "current"
        current.symlink_to(releases[0])
        self.cluster.start_broker()
        worker = self.cluster.start("worker", self.cluster.worker_command(
            f"--app=cd {current} && exec {command}", name="ruby", kinds={}),
            self.variables, cwd=current)

        def run_job():
            return self.wait_state(self.submit("ReleaseJob"), "completed")["result"]

        def expected(release):
            return [str(release), str(release / "Gemfile") if "bundle" in command else None]

        self.assertEqual(run_job(), expected(releases[0]))
        current.unlink()
        current.symlink_to(releases[1])
        worker.signal(signal.SIGHUP)
        wait_for(lambda: run_job() == expected(releases[1]), worker.log)
        self.assertEqual(worker.stop(), 0)

    def test_a_reload_loads_the_new_release(self):
        self.check_deploy_by_reload(
            f"ruby {LIBRARY}/exe/muster handle jobs.rb",
            lambda release: (release / "jobs.rb").write_text(RELEASE_JOB))

    def test_a_reload_loads_the_new_release_and_its_gemfile(self):
        def make_release(release):
            (release / "jobs.rb").write_text(RELEASE_JOB)
            self.use_bundler(release)
        self.check_deploy_by_reload("bundle exec muster handle jobs.rb", make_release)

    def test_a_reload_loads_the_new_release_of_rails(self):
        gems = "railties", "activejob", "activerecord", "actionmailer", "sqlite3"
        gems += "net-smtp", "net-imap", "net-pop"
        rails.ruby_environment_or_skip(*gems)

        def make_release(release):
            rails.copy_application(release)
            (release / "app/jobs/release_job.rb").write_text(RELEASE_JOB)
            self.use_bundler(release, *gems)
        self.check_deploy_by_reload("bundle exec muster handle", make_release)

    def test_a_reload_loads_the_new_release_of_sidekiq(self):
        rails.ruby_environment_or_skip("sidekiq")

        def make_release(release):
            (release / "jobs.rb").write_text(RELEASE_JOB.replace('"muster"', '"muster/sidekiq"'))
            self.use_bundler(release, "sidekiq")
        self.check_deploy_by_reload("bundle exec sidekiq -r ./jobs.rb", make_release)

    @unittest.skipUnless(BINARIES, "PostgreSQL is not installed")
    def test_transactions(self):
        postgres = Postgres()
        self.addCleanup(postgres.close)
        sdk.run_for_stdout(*self.cluster.broker_command(store=postgres.address), "--migrate")
        script = self.project / "script.sql"
        script.write_text(self.run_to_end(*RUBY, "transactions.rb"))
        sdk.run_for_stdout(f"{BINARIES}/psql", "-X", "-v", "ON_ERROR_STOP=1", "-f", script,
                           postgres.address)
        self.cluster.start_broker(store=postgres.address)
        wait_for(lambda: len(self.json("list")) == 5, "the committed jobs")
        self.assertEqual(self.json("list", "--kind=waiter")[0]["after"], ["null", "b"])
        greeting, = self.json("list", "--kind=GreetJob")
        self.assertEqual(self.show(greeting["id"])["args"], ["COMMIT"])
        big = self.json("show", "--idempotency-key=k/1")
        self.assertEqual([big[key] for key in ("args", "run_at", "run_timeout", "priority")],
                         [2**63 + 1, "2030-01-31T09:00:00.000Z", "1m500ms", 1])
        steps = [self.show(job["id"]) for job in self.json("list", "--kind=step")]
        self.assertCountEqual([(job["args"], job["group_key"], job["ordered"]) for job in steps],
                              [(7, "1", True), (8, "0", True)])
        self.cluster.broker.stop()


if __name__ == "__main__":
    main()

"""Tests what an unchanged Sidekiq application gains on muster, and what muster/sidekiq refuses."""
import json
import os
import signal

from lib import rails
from lib.main import main
from lib.programs import wait_for
from lib.sidekiq import APPLICATIONS, SIDEKIQ, SidekiqCase

FLAGS = ["-r", APPLICATIONS / "jobs.rb"]
CRON = rails.TOP / "build/frameworks/cron"


class Unchanged(SidekiqCase):
    maxDiff = None

    def setUp(self):
        super().setUp()
        self.use_sidekiq()

    def evaluate(self, *expressions, **more):
        """Returns the value of each Ruby expression, or the message of its error."""
        calls = ", ".join(f"value_or_message {{ {code} }}" for code in expressions)
        self.run_to_end("ruby", "-Ku", *FLAGS, "-e", f'note("values", {calls})', **more)
        return self.notes("values")[-1]

    def assert_messages(self, expected):
        for (code, words), said in zip(expected.items(), self.evaluate(*expected)):
            self.assertIn(words, str(said), code)

    def find_job(self, kind, state):
        return wait_for(lambda: self.json("list", "--kind", kind, "--state", state),
                        f"a {kind} is {state}")[0]


class Features(Unchanged):
    def test_queues_keep_their_order_and_weights(self):
        for newer in False, True:
            self.use_sidekiq(newer=newer)
            first, second, heavy, light = (f"{name}{newer}" for name in "zahl")
            self.evaluate(*(f'Echo.set(queue: "{queue}").perform_bulk([["{queue}"]] * 200)'
                            for queue in (second, first, light, heavy)))
            self.start_on_muster(*FLAGS, "-c", "1", "-q", first, "-q", second)
            self.start_on_muster(*FLAGS, "-c", "1", "-q", light, "-q", f"{heavy},3")
            ran = [queue for queue, in self.await_notes("echo", 800 * (1 + newer))]
            self.assertEqual([queue for queue in ran if queue in (first, second)],
                             [first] * 200 + [second] * 200)
            weighted = [queue for queue in ran if queue in (heavy, light)]
            self.assertAlmostEqual(weighted[:200].count(heavy), 150, delta=25)

    def test_muster_has_the_real_errors_and_attempts(self):
        self.write_file("sidekiq.yml", ":max_retries: 27")
        self.start_on_muster(*FLAGS, "-C", "sidekiq.yml")
        self.evaluate('Fails.set(retry: 1).perform_async(7)',
                      'Fails.set(retry: false, muster: { on_failure: "Echo" }).perform_async(8)')
        for state, argument, attempts in ("parked", 7, 2), ("cancelled", 8, 1):
            job = self.find_job("Fails", state)
            self.assertEqual((job["args"]["args"], job["max_attempts"], job["error"]),
                             ([argument], attempts, {"code": "IOError", "message": "no luck"}))
            self.assertEqual([one["outcome"] for one in job["attempts"]], ["failed"] * attempts)
            self.assertIn("jobs.rb", job["attempts"][-1]["log"])
        self.assertEqual(self.await_notes("echo"), [[8]])
        self.assertEqual(self.evaluate(
            "Sidekiq::DeadSet.new.first.delete; Fails.set(retry_count: 24).perform_async",
            'dead = Sidekiq::DeadSet.new; await { dead.any? }; dead.first["retry_count"]')[1], 27)

    def test_a_job_inherits_no_outcome_from_the_one_before(self):
        self.write_file("app.rb", f"""
            require "{FLAGS[1]}"
            Skip = Class.new {{ def call(job, *) = (yield unless job.is_a?(Fails)) }}
            Sidekiq.configure_server {{ |config| config.server_middleware {{ _1.add(Skip) }} }}""")
        self.evaluate('[Echo, Fails, Slow].each { _1.set(muster: {batch: "b"}).perform_async(1) }')
        worker = self.start_on_muster("-r", "./app.rb", "-c", "1", "-t", "1")
        self.await_notes("slow")
        worker.stop()
        self.assertEqual(self.find_job("Echo", "completed")["result"], [1])
        self.assertIsNone(self.find_job("Fails", "completed")["result"])
        self.find_job("Slow", "ready")

    def test_retries_that_must_not_become_a_new_job(self):
        self.evaluate('Muster.submit("Fails", [1], max_attempts: 1)',
                      'Fails.set(retry: 1, retry_queue: "low", muster: { on_failure: "Echo", '
                      "handle_cancelled: true }).perform_async(2)")
        self.start_on_muster(*FLAGS)
        self.assertEqual(self.await_notes("echo"), [[2]])
        self.assertEqual([job["state"] for job in self.json("list", "--kind", "Fails")],
                         ["parked"] * 2)

    def test_options_steps_hooks_and_other_sorts_of_jobs(self):
        self.evaluate('Unique.perform_bulk([[1, "a"], [1, "b"], [2, "c"]])',
                      'Saga.set(retry_queue: "not-with-steps").perform_async',
                      "Parks.perform_async", 'Muster.submit("Echo", ["plain"])',
                      'Sidekiq::Client.push("class" => "Edited", "args" => [1, 2])',
                      'Sidekiq::Client.push("class" => "NotAJob", "args" => [])',
                      'Muster.submit("mail.send")')
        self.start_on_muster(*FLAGS)
        self.assertEqual(self.await_notes("saga"), [[["called"]]])
        self.assertEqual(self.notes("step"), [["first"], ["second"], ["second"]])
        self.assertCountEqual(self.await_notes("echo", 4),
                              [[1, "a"], [2, "c"], ["plain"], ["called"]])
        self.assertEqual(self.await_notes("edited"), [[1, 2]])
        self.assertIn(["Unique"], self.notes("hook"))
        self.assertEqual(self.find_job("Parks", "parked")["error"]["message"], "by the job")
        for kind in "NotAJob", "mail.send":
            self.assertIn("not a Sidekiq job", self.find_job(kind, "parked")["error"]["message"])
        self.assertEqual((self.notes("error"), self.notes("instantiated")), ([["IOError"]], []))

    def test_capsules_signals_and_stops(self):
        self.write_file("sidekiq.yml", ":capsules: {one: {queues: [single], concurrency: 1}}")
        worker = self.start_on_muster(*FLAGS, "-C", "sidekiq.yml", "-t", "90")
        self.evaluate('Slow.set(queue: "single").perform_bulk([["a"], ["b"]])',
                      'Slow.set(retry: 0, muster: { run_timeout: 1 }).perform_async("limited")')
        self.assertEqual(self.find_job("Slow", "parked")["error"]["code"], "timeout")
        wait_for(lambda: ["a"] in self.notes("slow"), "the capsule has begun")
        self.assertNotIn(["b"], self.notes("slow"))
        self.assertIn(["a"], self.evaluate(
            'Sidekiq::Workers.new.map { |*, work| JSON.parse(work.payload)["args"] }')[0])
        os.kill(worker.tree()[-1], signal.SIGTTIN)
        wait_for(lambda: "Thread TID-" in worker.out() + worker.log(), "the backtraces")
        self.post("/v1/jobs/cancel?queue=single")
        wait_for(lambda: ["a"] in self.notes("shutdown"), "the cancel has raised in the job")
        self.assertEqual(worker.stop(), 0)
        self.assertEqual(self.notes("error"), [])

    def test_an_iterable_job_continues_with_new_code_and_keeps_its_options(self):
        self.start_redis()
        worker = self.start_on_muster(*FLAGS)
        self.evaluate('Items.set(muster: { unique_key: "k", unique_until: "ended", priority: 2 })'
                      ".perform_async")
        self.await_notes("item", 3)
        worker.signal(signal.SIGHUP)
        self.assertEqual(self.await_notes("item", 5), [[1], [2], [3], [4], [5]])
        self.assertEqual([job["priority"] for job in self.json("list")], [2, 2])

    def test_a_poller_waits_out_an_outage(self):
        self.write_file("app.rb", f"""require "{FLAGS[1]}"
            Muster.config.timeout = 0.1
            Thread.new {{ await {{ File.exist?("due") }}; Echo.perform_async("due") }}""")
        worker = self.start_on_muster("-r", "./app.rb")
        wait_for(lambda: len(self.json("workers")) == 2, "Sidekiq has started")
        self.cluster.broker.signal(signal.SIGSTOP)
        self.write_file("due", "")
        wait_for(lambda: worker.out().count("trying again") > 1, "it has tried twice")
        self.cluster.broker.signal(signal.SIGCONT)
        self.await_notes("echo")
        self.assertEqual(worker.stop(), 0)
        self.assertEqual(len(self.json("list")), 1)

    def test_long_arguments_arrive_whole_whatever_they_look_like(self):
        values = ["é \\0 \\1", '],"sidekiq":{', {"args": [1], "sidekiq": {}}, [[], 1.0, 2**63]]
        expected = [["x" * 600, value] for value in values]
        self.write_file("args.json", json.dumps(expected))
        self.evaluate('Reads.perform_bulk(JSON.load_file("args.json"))')
        self.start_on_muster(*FLAGS)
        self.assertCountEqual(self.await_notes("read", 4), [[args, args] for args in expected])

    def test_a_push_shares_no_arguments_with_its_caller(self):
        self.assertEqual(self.evaluate("""
            seen = []
            hook = Module.new
            hook.define_singleton_method(:submit) { |jobs, &rest| seen.concat(jobs) && rest.call }
            Muster.config.hooks << hook
            Sidekiq.strict_args!(false)
            [[+"plain"], [+"loose", { key: :value }]].each do |list|
              Muster.bulk { Echo.perform_async(list) && list.first.clear && list.clear }
            end
            seen.map { _1.args["args"] }"""), [[[["plain"]], [["loose", {"key": "value"}]]]])
        self.assertEqual([job["args"]["args"] for job in self.json("list")],
                         self.notes("values")[0][0])

    def test_a_job_that_ends_its_thread_fails(self):
        self.evaluate("Quits.set(retry: 0).perform_async", "Counts.perform_async")
        self.start_on_muster(*FLAGS, "-c", "1")
        self.assertEqual(self.find_job("Quits", "parked")["error"]["code"], "thread_exit")
        self.assertNotIn("Counts", self.await_notes("others")[0][0])

    def test_a_push_is_spooled_while_muster_is_down(self):
        self.web.stop()
        spool = str(self.folder / "spool")
        self.assertEqual(self.evaluate("Echo.perform_async(1).size", MUSTER_SPOOL=spool), [24])
        self.start_web()
        self.start_on_muster(*FLAGS, MUSTER_SPOOL=spool, MUSTER_URL=self.url)
        self.assertEqual(self.await_notes("echo"), [[1]])

    def test_the_tests_of_an_application_do_not_reach_muster(self):
        self.start_redis()
        self.assertEqual(self.evaluate(
            'Unique.perform_async(1); Sidekiq::Queue.new.map { _1["muster"] }',
            "Muster.fake { |jobs| Saga.perform_async; 2.times { jobs.run }; jobs.all[0].state }",
            "Muster.fake { |jobs| Fails.set(retry: false).perform_async; jobs.run[0].state }",
            'ENV["MUSTER_SIDEKIQ"] = "on"; require "sidekiq/testing"; Echo.perform_async(2); '
            'Echo.jobs.map { _1["args"] }', RACK_ENV="test"),
            [[{"priority": 1}], "completed", "cancelled", [[2]]])
        self.assertEqual(self.json("list"), [])

    def test_the_library_alone_loads_nothing_of_sidekiq(self):
        self.run_to_end("ruby", "-rmuster", "-e", "exit $LOADED_FEATURES.grep(/sidekiq/).empty?")


class Arguments(Unchanged):
    """What a push accepts is the same whether Sidekiq or muster has checked the types."""

    ACCEPTED = {
        "[2**64 - 1, -2**63, 0.00012345678901234567]": [2**64 - 1, -2**63, 0.00012345678901234567],
        r'["\0", "9" * 30, { "\\u0000" => 1 }]': ["\0", "9" * 30, {"\\u0000": 1}],
        '["é".b, "é".encode("ISO-8859-1"), 10**18]': ["é", "é", 10**18],
        '{ "é" => 1, "é".b => 2 }': {"é": 2},
        "29.times.reduce(1) { |inner, _| [inner] }": json.loads("[" * 29 + "1" + "]" * 29)}
    CONVERTED = {"[:a, { b: 1 }, 1..2]": ["a", {"b": 1}, "1..2"], '{ a: 1, "a" => 2 }': {"a": 2}}
    REFUSED = {"2**64": 'args["args"][0] does not fit in 64 bits',
               '{ "a" => -2**63 - 1 }': 'args["args"][0]["a"] does not fit in 64 bits',
               r'{ "\0" => 1 }': "has an invalid key",
               "30.times.reduce(1) { |inner, _| [inner] }": "nested more than 31 levels deep",
               "Float::NAN": "NaN"}

    def check_pushes(self, setting, accepted):
        pushes = [f"Echo.perform_async({code}).size" for code in (*accepted, *self.REFUSED)]
        _, *said = self.evaluate(setting, *pushes)
        self.assertEqual(said[:len(accepted)], [24] * len(accepted))
        for words, message in zip(self.REFUSED.values(), said[len(accepted):], strict=True):
            self.assertIn(words, str(message))
        self.assertCountEqual([job["args"]["args"][0] for job in self.json("list")],
                              accepted.values())

    def test_with_strict_arguments(self):
        self.check_pushes("Sidekiq.strict_args!", self.ACCEPTED)

    def test_without_strict_arguments(self):
        self.check_pushes("Sidekiq.strict_args!(false)", self.ACCEPTED | self.CONVERTED)

    def test_with_the_installed_sidekiq(self):
        self.use_sidekiq(newer=False)
        self.check_pushes("Sidekiq.strict_args!(:warn)", self.ACCEPTED | self.CONVERTED)

    def test_what_sidekiq_has_not_checked(self):
        [for_a_step, _] = self.evaluate('Echo.muster_submission([{ a: 1, "a" => 2 }]).json', """
            late = Class.new { def call(_, job, *) = yield.tap { job["args"] << { b: :c } } }
            Sidekiq.default_configuration.client_middleware.add(late)
            Echo.perform_bulk([[1]])""")
        self.assertIn('[{"a":2}]', for_a_step)
        self.assertEqual(self.json("list")[0]["args"]["args"], [1, {"b": "c"}])

    def test_strict_arguments_are_not_walked_again(self):
        small, large = self.evaluate("Echo.perform_async", *(f"""
            calls = 0
            trace = TracePoint.new(:call) {{ calls += 1 if _1.path.include?("/lib/muster") }}
            trace.enable {{ Echo.perform_async([{{ "a" => 1 }}] * {count}) }}
            calls""" for count in (1, 1000)))[1:]
        self.assertLess(large, small + 1000)


class Schedules(Unchanged):
    def sync(self, name, text):
        self.write_file(name, text)
        return f'Muster::Sidekiq::Schedules.sync("{name}", timezone: "Europe/Berlin")'

    def test_sidekiq_cron_keeps_working(self):
        if not CRON.exists():
            self.skipTest("needs Debian 12's sidekiq-cron: run tests/integration/sdk/frameworks.sh")
        self.use_sidekiq(newer=False)
        self.start_redis()
        self.write_file("config/schedule.yml", 'a: {cron: "* * * * * *", class: Echo, args: [1]}')
        self.write_file("app.rb", f"""
            $LOAD_PATH.concat(Dir["{CRON}/**/vendor_ruby", "{CRON}/**/gems/*/lib"])
            require "{FLAGS[1]}"
            require "sidekiq-cron"
            Sidekiq.options[:cron_poll_interval] = 1""")
        self.start_on_muster("-r", "./app.rb")
        self.assertEqual(self.find_job("Echo", "completed")["args"]["args"], [1])

    def test_the_files_of_both_gems(self):
        self.evaluate(self.sync("list.yml", """\ufeff
- {name: night shift, cron: "0 3 * * * America/New_York", klass: Echo, args: {é: 1}, retry: 2}
- {name: mondays, cron: "0 9 1-31 * 1", class: Echo}
- {name: unused, cron: "0 */2 * * MON-FRI", class: Edited, status: Disabled, queue: low}"""),
                      self.sync("sidekiq.yml", """
:concurrency: 5
development: {concurrency: 1}
:scheduler:
  :schedule:
    Fails: {every: ["<%= 2 + 3 %>m"], queue: low}
    elsewhere: {interval: 1 minute, class: Echo, rails_env: "staging, production"}"""))
        self.assertEqual(
            {one["name"]: [*map(one["entry"].get, ("cron", "timezone", "every", "kind", "queue")),
                           one["paused"]] for one in self.json("schedule", "list")},
            {"night-shift": ["0 3 * * *", "America/New_York", None, "Echo", "default", False],
             "mondays": ["0 9 * * 1", "Europe/Berlin", None, "Echo", "default", False],
             "unused": ["0 */2 * * MON-FRI", "Europe/Berlin", None, "Edited", "low", True],
             "Fails": [None, "UTC", "5m", "Fails", "low", False],
             "elsewhere": [None, "UTC", "1m", "Echo", "default", True]}, self.notes("values"))
        self.start_on_muster(*FLAGS)
        self.muster("schedule", "trigger", "night-shift")
        self.assertEqual(self.await_notes("echo"), [[{"é": 1}]])
        self.assertEqual(self.find_job("Echo", "completed")["max_attempts"], 3)
        self.evaluate(self.sync("list.yml", "{}").replace(")", ", allow_empty: true)"))
        self.assertEqual(len(self.json("schedule", "list")), 2)

    def test_a_file_that_is_switched_off_does_not_run(self):
        schedule = "schedule: {Echo: {every: 1h}}"
        files = {"scheduler: {enabled: true, %s}": [False],
                 "scheduler: {enabled: <%%= 1 > 2 %%>, %s}": [True],
                 "{enabled: false, %s, development: {enabled: true}}": [False],
                 "{enabled: false, %s, development: {concurrency: 1}}": [True],
                 "{%s, production: {enabled: false}}": [False],
                 "{%s, development: {enabled: false}}": [True],
                 ":scheduler:\n  :enabled:\n  %s": [True],
                 "{scheduler: {%s}, development: {scheduler: {enabled: false}}}": []}
        self.assertEqual(self.evaluate(*(
            self.sync(f"{n}/sidekiq.yml", text % schedule) +
            '; Muster.api("GET", "schedules").map { _1["paused"] }'
            for n, text in enumerate(files))), list(files.values()))

    def test_a_scheduling_gem_is_refused_after_a_sync_too(self):
        self.assert_messages({self.sync("good.yml", "Echo: {every: 1m}") +
                              "; module Sidekiq::Cron; end": "remove sidekiq-cron"})

    def test_what_muster_lacks_is_refused(self):
        files = {"Echo: {every: 1m, date_as_argument: true}":
                 "Echo: unsupported key `date_as_argument`",
                 "Echo: {every: [1m, {first_in: 5s}]}": "first_in",
                 "Echo: {every: 1 month}": '"1 month"', "Echo: {cron: every day}": "cron",
                 "NotAJob: {every: 1m}": "is not a job", "gone: {every: 1m}": "schedule gone",
                 ":concurrency: 5": "no schedules found", "a: [": "7.yml",
                 "Echo: {every: 1m, args: '[1]'}": "args as a JSON string",
                 "{a b: &a {every: 1m, class: Echo}, a-b: *a}": "duplicate schedule name a-b",
                 "Edited: {every: 1m, retry: false}":
                     "does not support the `retry` key for Edited",
                 "Echo: {every: <%= ENV.fetch('NOPE') %>}": ".yml: key not found",
                 "a > b: {every: 1m, class: Echo}": '"a->-b"'}
        self.assert_messages({
            **{self.sync(f"{n}.yml", text): words for n, (text, words) in enumerate(files.items())},
            "SidekiqScheduler = 1; " + self.sync("good.yml", "Echo: {every: 1m}"):
                "remove sidekiq-scheduler"})
        self.assertEqual(self.json("schedule", "list"), [])


class Refusals(Unchanged):
    def test_at_the_start(self):
        before = {'Sidekiq.send(:remove_const, :VERSION); Sidekiq::VERSION = "9.0.0"':
                  "found 9.0.0",
                  "Sidekiq::JobRetry.remove_method(:send_to_morgue)": "JobRetry#send_to_morgue",
                  'module SidekiqUniqueJobs; VERSION = "7.1.33"; end':
                      "does not support sidekiq-unique-jobs 7.1.33; use",
                  "Sidekiq.configure_server { _1[:fetch_class] = Class }": "fetch_class",
                  "Sidekiq::BasicFetch.prepend(Module.new { def retrieve_work = 1 })": "BasicFetch",
                  'Sidekiq.default_configuration.capsule("two") { _1.queues = %w[a b] }':
                      "capsule `two`"}
        for code, words in before.items():
            self.write_file("app.rb", f'{code}\nrequire "muster/sidekiq"')
            self.assertIn(words, self.run_to_end(*SIDEKIQ, "-r", "./app.rb", status=1,
                                                 MUSTER_CHANNEL="3"))

    def test_at_the_call(self):
        plugins = {"Pro": "Sidekiq Pro", "Enterprise": "Sidekiq Enterprise",
                   "LimitFetch": "sidekiq-limit_fetch"}
        calls = {
            "Enterprise = Pro = Class.new; Echo.perform_in(900) && :accepted": "accepted",
            "Sidekiq::Client.via(ConnectionPool.new { 1 }) { Echo.perform_async }": "Client.via",
            "Fails.sidekiq_options(pool: ConnectionPool.new { 1 }); Fails.perform_async": "pool:",
            "Echo.set(muster: { max_attempts: 2 }).perform_async": "use `sidekiq_options retry",
            "Echo.set(muster: { uniq: 2 }).perform_async": "unknown option :uniq",
            "Sidekiq::RetrySet.new.kill_all": "does not support Sidekiq::RetrySet#kill_all; use",
            "Sidekiq::ScheduledSet.new.first.kill": "does not support Sidekiq::SortedEntry#kill",
            "Sidekiq::ScheduledSet.new.first.reschedule(1)":
                "does not support Sidekiq::SortedEntry#reschedule; use `perform_at`",
            "Sidekiq::Stats::History.new(1)": "Stats::History",
            'require "sidekiq/web"; Sidekiq::Web.call("REQUEST_METHOD" => "GET")': "Muster::Page",
            "module Sidekiq::Status; def self.delete_and_unschedule(_) = false; end; "
            'Sidekiq::Status.delete_and_unschedule("a")': "does not support Sidekiq::Status.cancel",
            'Sidekiq::ProcessSet.new.cleanup': "ProcessSet#cleanup",
            'Sidekiq::ProcessSet["host:1"]': "ProcessSet[]",
            'Sidekiq::Queue.new("").then { _1.clear; [_1.size, _1.to_a] }': "[0, []]",
            **{f"Sidekiq::{name} = 1; value_or_message {{ Echo.perform_async }}"
               f".tap {{ Sidekiq.send(:remove_const, :{name}) }}": words
               for name, words in plugins.items()}}
        self.assert_messages({**calls,
                              "Sidekiq::Metrics::Query.new": "Metrics::Query requires Redis",
                              "Sidekiq.configure_embed {}; Echo.perform_async":
                              "does not support Sidekiq.configure_embed"})
        self.assertIn("does not support Sidekiq::Status.cancel; use", self.run_to_end(
            "ruby", "-rlogger", "-rsidekiq", "-e", """module Sidekiq::Status
                def self.cancel(jid) = delete_and_unschedule(jid)
            end; require "muster/sidekiq"; Sidekiq::Status.cancel("a")""", status=1))
        self.use_sidekiq(newer=False)
        self.assert_messages({**calls, "Sidekiq::Stats::Queues.new":
                              "does not support Sidekiq::Stats::Queues",
                              'ENV["MUSTER_SIDEKIQ"] = "of"; Echo.perform_async':
                              'MUSTER_SIDEKIQ must be true or false, got "of"'})


if __name__ == "__main__":
    main()

"""Tests the plugins that hook into Sidekiq's fetch, with stand-ins for their gems."""
import os
import signal

from lib.main import main
from lib.programs import let_time_pass, wait_for
from lib.sidekiq import APPLICATIONS, SIDEKIQ, SidekiqCase

FLAGS = ["-r", APPLICATIONS / "throttled.rb"]


class Throttled(SidekiqCase):
    def setUp(self):
        super().setUp()
        self.use_sidekiq()

    def push(self, code):
        self.run_to_end("ruby", *FLAGS, "-e", code)

    def start_worker(self):
        return self.start_on_muster(*FLAGS, "-c", "5")

    def await_events(self, key, expected):
        self.assertEqual([event for event, _ in self.await_notes(key, len(expected))], expected)

    def test_limits_span_workers_and_delay_no_other_key(self):
        self.start_redis()
        self.start_worker()
        self.start_worker()
        counts = {"ByClass": 20, "ByKey": 20, "ByServerKey": 2}
        self.push("".join(f'{name}.perform_bulk([["{name}", "gate"]] * {count});'
                          for name, count in counts.items())
                  + '[ByKey, ByServerKey, Limited].each { _1.perform_async("other") }')
        self.await_notes("other", 6)
        wait_for(lambda: {name for name, in self.notes("throttled")} == set(counts),
                 "each class is throttled")
        self.push("await { Sidekiq::Queue.new.size == 39 && Sidekiq::ScheduledSet.new.none? }")
        self.write_file("gate", "")
        for name, count in counts.items():
            self.await_events(name, ["start", "end"] * count)
        for job in self.json("list", "--kind=ByClass") + self.json("list", "--kind=ByKey"):
            attempts = self.wait_state(job["id"], "completed")["attempts"]
            self.assertNotIn("snoozed", [attempt["outcome"] for attempt in attempts])

    def test_a_backlog_is_not_checked_job_by_job(self):
        self.start_redis()
        self.start_worker()
        self.push('[ByClass, ByKey].each { _1.perform_bulk([["a", "gate"]] * 1000) }')
        self.await_notes("a", 2)
        for kind in "ByClass", "ByKey":
            job = self.json("list", "--kind", kind, "--state=ready")[-1]["id"]
            wait_for(lambda job=job: (self.show(job)["waits"] or {}).get("reason") == "hold",
                     f"{kind} is on hold")
        let_time_pass(2, "the delay between checks grows")
        before = len(self.notes("throttled"))
        let_time_pass(2, "the checks are counted")
        self.assertLess(len(self.notes("throttled")) - before, 2000)
        self.push("await { Sidekiq::Queue.new.latency > 4 }")

    def test_keyed_jobs_keep_their_order_and_starve_no_later_queue(self):
        self.start_redis()
        self.push("""10.times { ByKey.perform_async("a"); Limited.perform_async("b") }
            Sidekiq.redis { _1.hset("holders", "ByKey:busy", "another job") }
            ByKey.perform_bulk([["busy"]] * 150)
            ByKey.set(queue: "low").perform_async("low")
            ByKey.set(muster: { group_key: "own" }).perform_bulk([["busy"], ["last"]])""")
        self.start_on_muster(*FLAGS, "-c", "1", "-q", "default", "-q", "low")
        self.await_notes("low")
        self.await_notes("last")
        self.assertEqual(self.notes("order")[:20], [["a"], ["b"]] * 10)

    def test_a_killed_job_takes_its_place_again(self):
        self.start_redis()
        self.start_worker()
        self.push('ByKey.set(retry: 1).perform_bulk([["a", "gate"]] * 3)')
        (_, pid), = self.await_notes("a")
        os.kill(pid, signal.SIGKILL)
        self.write_file("gate", "")
        self.await_events("a", ["start"] + ["start", "end"] * 3)

    def test_requeue_options_and_a_key_that_raises(self):
        self.start_redis()
        worker = self.start_worker()
        self.push("""[Scheduled, Moved, Broken].each { _1.perform_bulk([[_1.name, "gate"]] * 2) }
            await { Sidekiq::Queue.new("slow").map(&:args) == [%w[Moved gate]] }
            await { Sidekiq::ScheduledSet.new.any? { _1.at > Time.now + 3000 } }""")
        self.await_events("Broken", ["start", "start"])
        wait_for(lambda: "Broken will run without throttling" in worker.out() + worker.log(),
                 "a warning")

    def test_throttled_jobs_wait_for_redis(self):
        worker = self.start_worker()
        self.push('ByKey.perform_bulk([["a"]] * 3); Limited.perform_async("other")')
        self.await_notes("other", 2)
        wait_for(lambda: "ByKey is waiting" in worker.out() + worker.log(), "a warning")
        self.assertEqual(self.notes("a"), [])
        self.start_redis()
        self.await_events("a", ["start", "end"] * 3)
        self.assertEqual((worker.out() + worker.log()).count("ByKey is waiting"), 1)

    def test_threads_that_meet_the_same_error_warn_once(self):
        output = self.run_to_end("ruby", *FLAGS, "-e", """
            warning = Muster::Sidekiq::Plugins::Throttled::Admission.method(:warn)
            limit = Muster::LogLimiter.instance_method(:limit)
            TracePoint.new(:line) { Thread.pass }.enable(target: limit) # provokes the race
            threads = Array.new(5) do
              Thread.new do
                Thread.pass until threads
                100.times { warning.call("Class#{_1}", "an outage") }
              end
            end
            threads.each(&:join)""")
        self.assertEqual(output.count("an outage"), 100)

    def test_untried_versions_are_refused(self):
        for version, command in ("1.3.0", SIDEKIQ), ("3.0.0", ["ruby", "-e", "1"]):
            self.assertIn(f"does not support sidekiq-throttled {version}",
                          self.run_to_end(*command, *FLAGS, status=1, MUSTER_CHANNEL="3",
                                          THROTTLED_VERSION=version))


class ReliableFetch(SidekiqCase):
    def check_is_ignored(self, setting):
        self.write_file("app.rb", f"""require "{APPLICATIONS}/throttled"
            class Sidekiq::BaseReliableFetch
              def self.heartbeat = note("called", "heartbeat")
              def initialize(*) = nil
              def retrieve_work = note("called", "retrieve_work")
              def bulk_requeue(*) = note("called", "bulk_requeue")
            end
            class Sidekiq::SemiReliableFetch < Sidekiq::BaseReliableFetch; end
            Sidekiq::SemiReliableFetch.heartbeat
            Muster::Sidekiq.settings{setting}""")
        worker = self.start_on_muster("-r", "./app.rb")
        self.wait_state(self.submit("Limited", '["a"]'), "completed")
        self.assertEqual(worker.stop(), 0)
        self.assertEqual(self.notes("called"), [])

    def test_a_class_is_ignored(self):
        self.use_sidekiq()
        self.check_is_ignored("[:fetch_class] = Sidekiq::SemiReliableFetch")

    def test_an_instance_is_ignored(self):
        self.use_sidekiq(newer=False)
        self.check_is_ignored("[:fetch] = Sidekiq::SemiReliableFetch.new")


if __name__ == "__main__":
    main()

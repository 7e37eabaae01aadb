"""Tests a Sidekiq application that keeps its Redis: the heartbeat, and jobs that are left there."""
import signal

from lib.main import main
from lib.programs import wait_for
from lib.sidekiq import APPLICATIONS, FROM_SIDEKIQ, SIDEKIQ, SidekiqCase

FLAGS = ["-r", APPLICATIONS / "heartbeat.rb"]


class Newer(SidekiqCase):
    newer = True

    def setUp(self):
        super().setUp()
        self.use_sidekiq(newer=self.newer)
        self.environment["REDIS_URL"] += ".missing"

    def evaluate(self, code, **more):
        self.run_to_end("ruby", *FLAGS, "-e", f'note("value", ({code}))', **more)
        return self.notes("value")[-1][0]

    def start_worker(self):
        """Returns the worker, and the pid of its Sidekiq process, which has run a job."""
        worker = self.start_on_muster(*FLAGS, "-c", "3")
        self.submit("Title", "[]")
        (title, pid), = self.await_notes("title")
        self.assertRegex(title, r"^sidekiq \d.* of 3 busy\]")
        self.await_notes("heartbeat")
        return worker, pid

    def await_registered(self, count=1):
        wait_for(lambda: self.query_redis("scard", "processes") == count, "Redis has the processes")

    def test_the_process_list_follows_a_redis_that_comes_late(self):
        worker, pid = self.start_worker()
        self.assertNotIn("Redis", worker.log())
        self.start_redis()
        self.await_registered()
        self.assertEqual(self.evaluate("""await { Muster::Sidekiq::RedisProbe.reachable? }
            await { Sidekiq::Stats::History.new(2).processed.values.sum == 1 }
            if Sidekiq::VERSION >= "7"
              await { Sidekiq::Metrics::Query.new.top_jobs.job_results.key?("Title") }
            end
            Slow.perform_async("busy")
            identity = Sidekiq::ProcessSet.new.first["identity"]
            await { Sidekiq::Workers.new.any? { |process, *| process == identity } }
            Sidekiq::ProcessSet.new.map { [_1["pid"], _1.labels] }"""), [[pid, ["muster"]]])
        self.post("/v1/jobs/cancel?kind=Slow")
        self.assertEqual(worker.stop(), 0)
        self.assertEqual(self.query_redis("scard", "processes"), 0)
        self.assertEqual(self.notes("error"), [])

    def test_nothing_waits_for_a_frozen_redis(self):
        redis = self.start_redis()
        redis.signal(signal.SIGSTOP)
        worker, _ = self.start_worker()
        self.assertEqual(self.evaluate(
            'Echo.perform_async; Sidekiq::ProcessSet.new.map { _1["concurrency"] }'), [3])
        self.await_notes("echo")
        if self.newer:
            self.await_notes("beat", len(self.notes("beat")) + 2)
        self.assertEqual(worker.stop(), 0)
        self.assertNotRegex(worker.out() + worker.log(), "ERROR|WARN|kill")
        self.assertEqual(self.notes("error"), [])
        redis.kill()

    def test_jobs_in_redis_are_reported_and_can_be_cancelled_after_the_move(self):
        self.start_redis()
        scheduled, retrying = self.evaluate("""Echo.perform_async("left")
            failed = { class: "Echo", args: [], queue: "default", jid: "a" * 24, retry_count: 0 }
            Sidekiq::RetrySet.new.schedule(Time.now + 900, failed)
            [Echo.perform_in(900), failed[:jid]]""", MUSTER_SIDEKIQ="off")
        worker, _ = self.start_worker()
        self.await_registered()
        self.assertRegex(worker.log(), "1 enqueued, 1 scheduled, 1 retrying.*muster-from-sidekiq")
        self.assertIn("3 moved", self.run_to_end(FROM_SIDEKIQ, *FLAGS, "dead.ndjson"))
        self.assertEqual(self.await_notes("echo"), [["left"]])
        self.assertEqual(self.evaluate("""[Sidekiq::ScheduledSet, Sidekiq::RetrySet].map do |set|
                set.new.map(&:jid).each { set.new.find_job(_1).delete }
            end"""), [[scheduled], [retrying]])
        self.assertEqual(self.json("list", "--state", "scheduled"), [])

    def test_a_move_without_redis_says_what_to_do(self):
        self.evaluate("Echo.perform_async")
        for direction in "dead.ndjson", "--back":
            self.assertRegex(self.run_to_end(FROM_SIDEKIQ, *FLAGS, direction, status=1),
                             "a request to Redis failed: .*\n.*run this command again")

    def test_a_plain_sidekiq_polls_as_often_as_if_it_were_alone(self):
        self.start_redis()
        self.start_worker()
        self.write_file("plain.rb", f"""require "{FLAGS[1]}"
            Sidekiq.configure_server do |config|
              poller = -> {{ Sidekiq::CLI.instance.launcher.poller }}
              config.on(:quiet) {{ note("pollers", poller.call.send(:process_count)) }}
            end""")
        plain = self.start(*SIDEKIQ, "-r", "./plain.rb")
        self.await_registered(2)
        plain.signal(signal.SIGTSTP)
        self.assertEqual(self.await_notes("pollers"), [[1]])


class Installed(Newer):
    newer = False


if __name__ == "__main__":
    main()

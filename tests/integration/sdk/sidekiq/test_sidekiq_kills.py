"""Takes unchanged Sidekiq jobs through kills, and from Redis to muster and back."""
import collections
import os
import signal

from lib.cluster import SMALL_PAYLOAD
from lib.kills import KILLS, UNFINISHED, Kills
from lib.main import main
from lib.programs import wait_for
from lib.sidekiq import APPLICATIONS, FROM_SIDEKIQ, SIDEKIQ, SidekiqCase

FLAGS = ["-r", APPLICATIONS / "counted.rb"]
FORWARD = [FROM_SIDEKIQ, *FLAGS, "dead.ndjson"]
BACK = [FROM_SIDEKIQ, *FLAGS, "--back"]
JOBS = max(600, 40 * KILLS)  # more than a move takes at once


class Counted(Kills, SidekiqCase):
    settings = {**Kills.settings, **SMALL_PAYLOAD}

    def run_ruby(self, code, **more):
        return self.run_to_end("ruby", *FLAGS, "-e", code, **more)

    def count_in_muster(self, *states):
        return sum(queue[state] for queue in self.json("queues") for state in states)

    def retry_counts(self):
        """For each job, how many retries each of its runs has seen before it."""
        counts = collections.defaultdict(list)
        for number, retries, tenant, _pid in self.notes("run"):
            self.assertEqual(tenant, "é")
            counts[number].append(retries)
        return counts

    def test_no_job_is_lost_and_no_retry_is_skipped(self):
        self.use_sidekiq()
        self.limit_silence_to_the_lease()
        gate = self.folder / "gate"
        gate.touch()
        self.run_ruby(f"(0...{JOBS}).each_slice(10) {{ Numbered.submit(_1, _1[0] % 3, at: "
                      "Time.now.to_i + 9000) }")
        ids = [job["id"] for job in self.json("list", "--limit", str(JOBS))]
        worker = self.start_on_muster(*FLAGS)
        for kill in range(KILLS):
            # Each round has new jobs, so only a living process can begin them.
            first, end = kill * JOBS // KILLS, (kill + 1) * JOBS // KILLS
            os.truncate(gate, end - 3)
            self.muster("run-now", *ids[first:end])
            goal = self.chance.randrange(first, end)
            pid = wait_for(lambda: [pid for number, *_, pid in self.notes("run") if number == goal],
                           f"job {goal} has begun")[0]
            if kill % 3 == 0:
                os.kill(pid, signal.SIGKILL)
            elif kill % 3 == 1:
                worker.kill()
                worker = self.start_on_muster(*FLAGS)
            else:
                self.kill_and_replace_broker()
        gate.unlink()
        wait_for(lambda: not self.count_in_muster(*UNFINISHED), "all jobs have ended")
        self.assertEqual({number for number, in self.notes("done")}, set(range(JOBS)))
        counts = self.retry_counts()
        print(f"{sum(len(seen) - len(set(seen)) for seen in counts.values())} runs were repeated")
        for number, seen in counts.items():
            self.assertEqual(list(dict.fromkeys(seen)), list(range(number // 10 * 10 % 3 + 1)))

    def fail_each_job_once(self, server, count_retries):
        wait_for(lambda: count_retries() == JOBS, "each job waits for a retry")
        self.assertEqual(server.stop(), 0)

    def move_with_a_kill(self, command):
        """The first mover is killed when some jobs are in both places."""
        self.run_to_end(*command, status=-signal.SIGKILL, KILL_AT_REDIS_CALL="150")
        self.assertTrue(0 < self.query_redis("zcard", "retry") < JOBS)
        self.assertGreater(self.query_redis("zcard", "retry") + self.count_in_muster("scheduled"),
                           JOBS)
        self.run_to_end(*command)

    def test_retries_keep_their_counts_in_both_directions(self):
        self.use_sidekiq()
        self.start_redis()
        self.environment["RETRY_IN"] = "3600"
        self.run_ruby(f"Numbered.submit(0...{JOBS}, 2)", WITHOUT_MUSTER="1")
        self.fail_each_job_once(self.start(*SIDEKIQ, *FLAGS),
                                lambda: self.query_redis("zcard", "retry"))
        self.move_with_a_kill(FORWARD)
        self.assertEqual(self.count_in_muster("scheduled"), JOBS)
        self.muster("run-now", *(job["id"] for job in self.json("list", "--limit", str(JOBS))))
        self.fail_each_job_once(self.start_on_muster(*FLAGS),
                                lambda: self.count_in_muster("failing"))
        self.move_with_a_kill(BACK)
        self.assertEqual(self.count_in_muster(*UNFINISHED, "paused"), 0)
        self.assertEqual(self.query_redis("zunionstore", "retry", "1", "retry", "weights", "0"),
                         JOBS)  # makes all of them due
        self.start(*SIDEKIQ, *FLAGS, MUSTER_SIDEKIQ="off")
        self.await_notes("done", JOBS)
        self.assertEqual(self.retry_counts(), {number: [0, 1, 2] for number in range(JOBS)})

    def test_a_plain_sidekiq_hands_over_due_jobs_and_runs_those_that_muster_refuses(self):
        self.use_sidekiq(newer=False)
        self.start_redis()
        self.run_ruby("""Numbered.submit([1], 1); Numbered.submit([2], 0, at: 1)
            Numbered.submit([3], 0, at: 1, large: "x" * 300_000)""", WITHOUT_MUSTER="1")
        plain = self.start(*SIDEKIQ, *FLAGS)
        wait_for(lambda: self.count_in_muster("ready") == 2, "the due jobs are in muster")
        self.assertEqual(self.await_notes("done"), [[3]])
        self.assertIn("will not receive new jobs", plain.log())
        self.start_on_muster(*FLAGS)
        self.await_notes("done", 3)
        self.assertEqual(self.retry_counts(), {1: [0, 1], 2: [0], 3: [0]})

    def test_a_plain_sidekiq_that_stops_in_an_outage_keeps_the_due_job(self):
        self.use_sidekiq()
        self.start_redis()
        self.run_ruby("Numbered.submit([1], 0, at: 1)", WITHOUT_MUSTER="1")
        self.web.stop()
        self.write_file("app.rb", f'require "{FLAGS[1]}"; Muster.config.timeout = 0.1')
        plain = self.start(*SIDEKIQ, "-r", "./app.rb", "-q", "other")
        wait_for(lambda: "trying again" in plain.out(), "it waits for muster")
        self.assertEqual(plain.stop(), 0)
        self.assertEqual(self.query_redis("llen", "queue:default"), 1)

    def test_the_way_back_doubles_no_job_and_names_what_stays(self):
        self.web.stop()
        self.start_web("--hide", "password")
        self.use_sidekiq(newer=False)
        self.start_redis()
        other = self.submit("mail.send")
        self.run_ruby("""Numbered.submit([0], 1, retry: 0, queue: "dying")
            Numbered.submit(1..3, 0); Numbered.submit([4], 0, at: 4_000_000_000, queue: "a/b")
            Numbered.submit([5], 0, password: "x"); Numbered.submit([6], 0, muster: { batch: "b" })
            Numbered.submit([7], 0, muster: { on_failure: "Numbered", handle_cancelled: true })""")
        self.start_on_muster(*FLAGS, "-q", "dying")
        wait_for(lambda: self.count_in_muster("parked"), "a job is dead")
        self.muster("pause", "a/b")
        self.run_ruby("""move = Muster::Sidekiq::MoveBack.new
            def move.remove(jobs, _state) = jobs.size == 3 && exit!(0)
            move.call; abort""")  # ends between Redis and muster
        said = self.run_to_end(*BACK, status=1)
        for words in ("5 moved to Redis, 3 still in muster", "without --hide",
                      "uses a batch", "uses handle_cancelled",
                      "Non-Sidekiq jobs still in muster: 1",
                      "a/b was paused in muster"):
            self.assertIn(words, said)
        self.assertEqual(self.show(other)["state"], "ready")
        self.assertEqual([one["queue"] for one in self.json("queues") if one["paused"]], ["a/b"])
        self.run_ruby("""note("redis", Sidekiq::Queue.new.map { _1.args.first },
            Sidekiq::ScheduledSet.new.map { [_1.at.to_i, _1.queue] },
            Sidekiq::DeadSet.new.map { _1.item.values_at("retry_count", "error_message") })""",
                      WITHOUT_MUSTER="1")
        self.assertEqual(self.notes("redis"),
                         [[[3, 2, 1], [[4_000_000_000, "a/b"]], [[0, "not yet"]]]])


if __name__ == "__main__":
    main()

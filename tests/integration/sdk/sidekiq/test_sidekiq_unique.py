"""Tests that a lock of sidekiq-unique-jobs lasts as long as its job in muster, and no longer."""
import os
import signal
from typing import Any

from lib.main import main
from lib.programs import wait_for
from lib.sidekiq import APPLICATIONS, FROM_SIDEKIQ, SIDEKIQ, SidekiqCase

FLAGS = ["-r", APPLICATIONS / "unique.rb"]


class Locks(SidekiqCase):
    def setUp(self) -> None:
        super().setUp()
        self.web.stop()
        self.start_web("--hide=password")
        self.use_sidekiq()
        self.start_redis()

    def value_of(self, code: str, **more: str) -> Any:
        self.run_to_end("ruby", *FLAGS, "-e", f'note("value", begin {code} end)', **more)
        return self.notes("value")[-1][0]

    def await_state(self, state: str, count: int) -> None:
        wait_for(lambda: len(self.json("list", "--state", state)) == count, f"{count} are {state}")

    def test_the_reaper_frees_only_locks_without_a_job(self) -> None:
        self.value_of('Muster::Sidekiq.on_redis { accepted("moved") }')
        self.run_to_end("ruby", FROM_SIDEKIQ, *FLAGS, "dead.ndjson")
        self.assertEqual(self.value_of("""
            Locked.perform_in(900, "scheduled")
            accepted("ready", "cancelled")
            cancel_newest
            Muster.bulk { accepted("bulk") && reap }
            [count_locks, accepted(*%w[moved scheduled ready cancelled bulk])]
            """), [4, ["cancelled"]])

    def test_a_job_that_is_gone_or_was_never_stored_blocks_no_other(self) -> None:
        self.assertEqual(self.value_of("""
            accepted("cancelled") && cancel_newest
            accepted({ "password" => "deleted" }) && Sidekiq::Queue.new.first.delete
            value_or_message { Locked.perform_async("invalid", 2**64) }
            value_or_message { Locked.perform_bulk([["stored"], ["large", "x" * 5_000_000]]) }
            value_or_message { Muster.bulk { accepted("aborted") && raise } }
            names = [*%w[cancelled invalid stored large aborted], { "password" => "deleted" }]
            names - accepted(*names)"""), ["stored"])

    def test_a_job_that_the_token_cannot_see_keeps_its_lock(self) -> None:
        mail, default = (self.muster("web", "token", queue, "--role=submit", f"--queue={queue}",
                                     "--tokens=tokens").out.strip()
                         for queue in ("mail", "default"))
        self.web.stop()
        self.start_web("--tokens=tokens")
        self.assertEqual(self.value_of(f"""
            Locked.sidekiq_options unique_across_queues: true
            Locked.set(queue: "mail").perform_async("unseen")
            Muster.config.token = "{default}"
            accepted("unseen", "new")""", MUSTER_URL=self.url, MUSTER_API_TOKEN=mail), ["new"])

    def test_an_outage(self) -> None:
        self.value_of('accepted("stored")')
        self.web.stop()
        spool = str(self.folder / "spool")
        self.assertEqual(self.value_of(f"""
            Muster.config.timeout = 0.1
            value_or_message {{ accepted("failed") }}
            value_or_message {{ reap }}
            Muster.config.spool_dir = "{spool}"
            accepted("stored", "spooled", "spooled")"""), ["spooled"])
        self.start_web()
        self.environment["MUSTER_URL"] = self.url
        self.assertEqual(self.value_of("reap; accepted(*%w[stored failed spooled])"), ["failed"])
        self.assertEqual(self.value_of("""
            await { Muster.list_jobs.size == 3 }
            reap
            cancel_newest
            accepted("spooled")""", MUSTER_SPOOL=spool), ["spooled"])

    def test_replace_and_reject(self) -> None:
        self.assertEqual(self.value_of("""
            %w[old new].each { Replaces.perform_in(900, "replaced", _1) }
            lock = Sidekiq.redis { _1.call("ZRANGE", SidekiqUniqueJobs::DIGESTS, 0, 0)[0] }
            note("scores", Sidekiq.redis { _1.call("ZSCORE", SidekiqUniqueJobs::DIGESTS, lock) },
                 Sidekiq::ScheduledSet.new.first.score)
            %w[first second].each do |queue|
              Replaces.set(queue:, unique_across_queues: true).perform_async("stays")
            end
            2.times { Rejects.perform_async("rejected", "gate") }
            Sidekiq::ScheduledSet.new.map(&:args)"""), [["replaced", "new"]])
        self.assertLessEqual(*self.notes("scores")[0], "after --back, the gem would miss the job")
        self.assertEqual(len(self.json("list", "--queue", "first", "--state", "ready")), 1)
        self.start_on_muster(*FLAGS)
        self.await_state("parked", 1)
        self.write_file("gate", "")
        self.await_state("completed", 1)
        self.assertEqual(len(self.notes("started")), 1)

    def test_a_due_job_without_its_lock_follows_its_strategy(self) -> None:
        due = self.value_of("""
            Replaces.perform_in(900, "due")
            Sidekiq.redis { _1.call("FLUSHDB") }
            Replaces.perform_in(900, "due")
            Muster.list_jobs.last.id""")
        self.post(f"/v1/jobs/{due}/run-now")
        self.start_on_muster(*FLAGS)
        self.await_notes("started")
        self.await_state("cancelled", 1)

    def test_killed_jobs_run_again(self) -> None:
        self.start_on_muster(*FLAGS)
        self.assertEqual(self.value_of("""
            Locked.perform_async("one lock", "gate")
            TwoLocks.perform_in(0.1, "two locks", "gate")
            await { notes("started").size == 2 }
            TwoLocks.perform_in(900, "two locks")
            reap
            accepted("one lock")"""), [])
        os.kill(self.notes("started")[0][1], signal.SIGKILL)
        self.write_file("gate", "")
        self.await_state("completed", 2)
        self.assertEqual(len(self.notes("started")), 4)

    def test_a_job_that_is_parked_after_a_crash_blocks_no_other(self) -> None:
        self.start_on_muster(*FLAGS, "-c", "1")
        self.value_of('Locked.set(retry: 0).perform_async("crashes", "gate")')
        os.kill(self.await_notes("started")[0][1], signal.SIGKILL)
        self.await_state("parked", 1)
        self.assertEqual(self.value_of('accepted("crashes")'), ["crashes"])

    def test_refusals(self) -> None:
        calls = {
            'Locked.set(on_conflict: "reject").perform_async(1)': ":reject on the client",
            'Rejects.set(on_conflict: "replace").perform_async(1)': ":replace with `lock",
            'Replaces.set(lock: "while_busy").perform_async(1)': ":replace with `lock: :while_busy",
            "Replaces.set(lock_limit: 2).perform_async(1)": ":replace with a lock_limit",
            "Muster.bulk { Replaces.perform_async(1) }": ":replace within Muster.bulk",
            "Locked.set(muster: { after_commit: true }).perform_async(1)": "after_commit",
            'SidekiqUniqueJobs::VERSION = "9.0.0"; accepted(1)':
                "does not support sidekiq-unique-jobs 9.0.0"}
        code = ", ".join(f"value_or_message {{ {call} }}" for call in calls)
        *messages, locks = self.value_of(f"[{code}, count_locks]")
        for words, message in zip(calls.values(), messages):
            self.assertIn(words, message)
        self.assertEqual(locks, 0)
        self.write_file("app.rb", f"""require "{FLAGS[1]}"
            TwoLocks.sidekiq_options on_conflict: :reject""")
        self.assertIn(":reject on the client (used by TwoLocks)",
                      self.run_to_end(*SIDEKIQ, "-r", "./app.rb", status=1, MUSTER_CHANNEL="3"))


if __name__ == "__main__":
    main()

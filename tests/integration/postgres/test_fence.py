"""Once a new broker serves, the old one sends no job and acknowledges none, even if nothing has
told it that it was replaced."""
import os
import signal

from lib import wire
from lib.cluster import READY
from lib.postgres_case import WORK, read_beat, wait_for_beats
from lib.programs import wait_for
from lib.stalls import LEASE_S, StallCase, main_side_by_side, stalled

JOBS = 500


def wait_until_read(peer: wire.Peer) -> None:
    """Returns when the broker has read all that this peer has sent."""
    peer.request += 1
    peer.send("HEARTBEAT", peer.request)
    while peer.expect("HEARTBEAT").request != peer.request:
        pass


class FenceCase(StallCase):
    """A worker and a client stay with the first broker, whatever happens."""

    settings = {"heartbeat": "20s", "lease": "2m"}  # The worker is silent while the test works.

    def store_jobs_below_the_mark(self) -> None:
        """Only the lease stops such jobs, because they are dispatched without a commit. The mark
        follows the worker's credit, which the worker takes back before the jobs are stored."""
        self.worker = wire.Worker(self.first.endpoints["backend"]).hello(slots=JOBS, credit=JOBS)
        self.addCleanup(self.worker.close)
        self.client = self.first.connect()
        wait_until_read(self.worker)
        with self.locked("muster.log"):
            self.client.send_raw(self.client.submit_message("work", [{}] * JOBS))
            self.wait_for_commit_in_server()
            self.credit = 0
            self.worker.credit(0)
            wait_until_read(self.worker)
        self.jobs = self.client.expect("SUBMIT_ACK").job_ids()
        with self.locked("muster.log"):
            self.ask_for_a_job()
            self.assertEqual(len(self.worker.jobs(1)), 1)

    def ask_for_a_job(self) -> None:
        self.credit = min(self.credit + 1, JOBS // 2)  # The rest is for after the takeover.
        self.worker.credit(self.credit)

    def assert_first_is_fenced_when_second_serves(self) -> None:
        def second_serves() -> bool:
            self.ask_for_a_job()
            return self.second.count_terms() > 0
        wait_for(second_serves, "the second broker serves")
        # A job beyond the credit so far was sent after the takeover, however late it is read.
        self.worker.credit(JOBS)
        messages = self.worker.nothing_but(within=LEASE_S)
        self.client.send_raw(self.client.submit_message("late", [{}]))
        self.first.link.resume()
        messages += self.worker.nothing_but(within=LEASE_S)
        received = 1 + sum(len(one.job_ids()) for one in messages if one.symbol == "JOBS")
        self.assertLessEqual(received, self.credit, "the old broker has sent jobs")
        self.assertNotIn("SUBMIT_ACK", [one.symbol for one in self.client.nothing_but()])
        stored = self.second.connect().jobs(self.jobs)
        self.assertEqual([job for job in self.jobs if not stored[job]], [])


class Crash(FenceCase):
    def crash_and_lose_beats(self) -> bool:
        """Leaves both links stalled. Returns false if the last beat happened to be synced."""
        self.first.link.resume()
        self.second.link.stall()
        writer = int(self.postgres.sql("SELECT pid FROM pg_stat_activity"
                                       " WHERE backend_type = 'walwriter'"))
        with self.locked("muster.beat"):  # The writer must not be stopped in the middle of a write.
            self.postgres.sql("CHECKPOINT")
            os.kill(writer, signal.SIGSTOP)
        confirmed = wait_for_beats(self.postgres, 4)
        self.first.link.stall()
        self.postgres.signal_all(signal.SIGQUIT)
        os.kill(writer, signal.SIGKILL)
        self.crash_database_unnoticed_by_first()
        return read_beat(self.postgres) < confirmed

    def test_a_waiting_standby(self) -> None:
        self.start_pair()
        self.store_jobs_below_the_mark()
        wait_for(self.crash_and_lose_beats, "a crash that loses beats")
        self.second.link.resume()
        self.assert_first_is_fenced_when_second_serves()
        self.assertEqual(self.first.broker.wait(), 1)

    def test_a_broker_that_starts_right_afterwards(self) -> None:
        self.start_first()
        self.store_jobs_below_the_mark()
        wait_for(self.crash_and_lose_beats, "a crash that loses beats")
        self.second.link.resume()
        self.second.start()
        self.assert_first_is_fenced_when_second_serves()
        self.assertEqual(self.first.broker.wait(), 1)

    def test_a_broker_that_starts_right_after_a_clean_restart(self) -> None:
        self.start_first()
        self.store_jobs_below_the_mark()
        self.first.link.stall()
        self.postgres.stop(signal.SIGINT)
        self.postgres.start()
        self.second.start()
        self.assert_first_is_fenced_when_second_serves()
        self.assertEqual(self.first.broker.wait(), 1)

    def test_lost_beats_do_not_end_a_broker_that_reconnects(self) -> None:
        self.start_pair()
        [job] = self.first.connect().submit("work")
        wait_for(self.crash_and_lose_beats, "a crash that loses beats")
        self.first.link.resume()
        self.second.link.resume()
        self.assert_same_leader()
        self.assertEqual(self.show(wire.id_text(job))["state"], "ready")
        self.submit("work")


class Promotion(FenceCase):
    def test_a_waiting_standby(self) -> None:
        self.add_synchronous_replica()
        self.start_pair()
        self.store_jobs_below_the_mark()
        self.promote_replica()
        self.assert_first_is_fenced_when_second_serves()

    def promote_and_start_second(self) -> None:
        self.store_jobs_below_the_mark()
        self.promote_replica()
        self.second.start()

    def test_a_broker_that_starts_right_afterwards(self) -> None:
        self.add_synchronous_replica()
        self.start_first()
        self.promote_and_start_second()
        self.assert_first_is_fenced_when_second_serves()

    def test_a_replica_that_was_added_while_the_broker_served(self) -> None:
        self.start_first()
        self.add_synchronous_replica()
        self.promote_and_start_second()
        self.assert_first_is_fenced_when_second_serves()


class TerminatedSession(StallCase):
    def test_no_job_starts_twice_although_the_lease_outlives_the_lock(self) -> None:
        """The one exception: if only the server's side of the session ends, the standby takes over
        at once. The jobs that the old broker can still send are in doubt for the new one, which
        keeps them from its own worker until the old broker's workers have reported."""
        self.start_pair()
        self.start_load()
        self.cluster.endpoints = self.second.endpoints
        self.cluster.start_worker(name="eager", wait=False, kinds={"work": WORK})
        backlog = self.first.connect().submit("work", [{}] * 100)
        self.load.acknowledged.extend(backlog)
        self.wait_handled("start", wire.id_text(backlog[10]))
        with stalled(self.first.link):
            self.postgres.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity"
                              " WHERE application_name ~ '^musterd serving'")
            self.second.broker.wait_ready(READY)
            self.assert_each_job_ran_once()
        self.assertEqual(self.first.broker.wait(), 1)


if __name__ == "__main__":
    main_side_by_side()

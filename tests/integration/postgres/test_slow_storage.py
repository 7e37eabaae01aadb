"""The leader stays when a standby could do no better: the whole database is slow or stalled, or a
commit is slow but advancing."""
import math
import os
import signal

from lib.programs import let_time_pass, wait_for
from lib.stalls import HANG_S, RECOVERY_S, SILENCE_S, StallCase, main_side_by_side, stalled

LONG_S = HANG_S + 5


def outlast_the_standby() -> None:
    let_time_pass(2 * SILENCE_S, "longer than a standby waits for a beat")


def outlast_the_watchdog() -> None:
    let_time_pass(LONG_S, "longer than a broker waits for a commit that hangs")


class LoadedCase(StallCase):
    has_replica = False

    def setUp(self) -> None:
        super().setUp()
        if self.has_replica:
            self.add_synchronous_replica()
        self.start_pair()
        self.start_load()

    def assert_unharmed(self) -> None:
        self.assert_same_leader()
        self.assert_each_job_ran_once()

    def wait_for_database_away(self) -> None:
        def health() -> str:
            return self.cluster.muster("--json", "--timeout=3s", "health").out
        wait_for(lambda: "database_away" in health(), health)


class OneServer(LoadedCase):
    def test_work_continues_with_slow_syncs(self) -> None:
        self.database_disk.syncs.slow_down(2)
        for _ in range(2):
            wait_for(self.new_job_has_run(), "a new job has run", RECOVERY_S)
        self.database_disk.syncs.resume()
        self.assert_unharmed()

    def test_a_long_stall_of_syncs(self) -> None:
        with stalled(self.database_disk.syncs):
            self.wait_for_commit_in_server()
            outlast_the_watchdog()
            self.wait_for_database_away()
            self.assertEqual(self.first.probe(), 0)
        self.assert_unharmed()

    def test_a_frozen_server(self) -> None:
        self.postgres.signal_all(signal.SIGSTOP)
        outlast_the_watchdog()
        self.postgres.signal_all(signal.SIGCONT)
        self.assert_unharmed()

    def test_both_links_stall(self) -> None:
        with stalled(self.first.link):
            with stalled(self.second.link):
                outlast_the_watchdog()
            let_time_pass(0.5, "the standby is the first to reach the database again")
        self.assert_unharmed()

    def test_round_trips_that_use_up_the_lease(self) -> None:
        """No single statement takes long enough to count as unanswered."""
        self.first.link.round_trip = self.second.link.round_trip = 1.7
        self.wait_for_database_away()
        self.first.link.round_trip = self.second.link.round_trip = 0
        self.assert_unharmed()

    def test_a_lock_on_the_log(self) -> None:
        with self.locked("muster.log"):
            self.wait_for_commit_in_server()
            outlast_the_watchdog()
        self.assert_unharmed()

    def test_a_lock_on_the_beat(self) -> None:
        with self.locked("muster.beat"):
            outlast_the_standby()
        self.assert_unharmed()


class SynchronousReplica(LoadedCase):
    has_replica = True

    def test_a_long_stall_of_the_replica(self) -> None:
        with stalled(self.replica_disk.syncs):
            self.wait_for_commit_in_server()
            outlast_the_watchdog()
        self.assert_unharmed()

    def test_a_stall_of_the_primary(self) -> None:
        with stalled(self.database_disk.syncs):
            outlast_the_standby()
        self.assert_unharmed()

    def test_health_reports_beats_that_are_too_slow_for_a_lease(self) -> None:
        self.replica_disk.syncs.slow_down(2)
        outlast_the_standby()
        self.wait_for_database_away()
        self.replica_disk.syncs.resume()
        self.assert_unharmed()


class AdvancingCommit(StallCase):
    settings = {**StallCase.settings, "max-payload": "8MiB"}

    def setUp(self) -> None:
        super().setUp()
        self.start_pair()
        self.client = self.first.connect()

    def begin_long_commit(self) -> None:
        """Submits 6 MB, and checks that they are still not stored after the watchdog's limit."""
        args = [os.urandom(6000).hex() for _ in range(500)]
        self.client.send_raw(self.client.submit_message("large", args))
        self.assertEqual(self.client.nothing_but("HEARTBEAT", within=LONG_S), [])
        self.assertEqual(self.first.probe(), 0)

    def assert_stored_by_same_leader(self) -> None:
        self.client.expect("SUBMIT_ACK", timeout=RECOVERY_S)
        self.assert_same_leader()

    def test_a_slow_link(self) -> None:
        self.first.link.set_rate(1.5)
        self.begin_long_commit()
        self.first.link.set_rate(math.inf)
        self.assert_stored_by_same_leader()

    def test_a_slow_local_disk(self) -> None:
        self.first.disk.writes.slow_down(4)
        self.begin_long_commit()
        self.first.disk.writes.resume()
        self.assert_stored_by_same_leader()


if __name__ == "__main__":
    main_side_by_side()

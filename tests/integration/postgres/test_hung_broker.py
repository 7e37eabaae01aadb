"""The active broker's own disk, commit connection or loop hangs while the database is well. A ready
standby takes over. Without one, the broker stays, and recovers if it can."""
import signal
import time

from lib.cluster import READY
from lib.programs import let_time_pass, quiet_time, wait_for
from lib.stalls import HANG_S, RECOVERY_S, TAKEOVER_S, StallCase, main_side_by_side, stalled

# The parts of a commit that may reach the server before its connection hangs.
NOTHING = slice(0)
WITHOUT_END_OF_DATA = slice(-40)
WITHOUT_SYNC = slice(-5)  # The server has run the statement, and keeps its locks.
EVERYTHING = slice(None)


class HangCase(StallCase):
    def hang_commit_connection(self, delivered: slice) -> None:
        self.first.link.hang_connection(b"muster.append", delivered)
        wait_for(self.first.link.has_hung_connection, "a commit")

    def wait_until_submits_hang(self) -> None:
        wait_for(lambda: self.cluster.muster("--timeout=2s", "submit", "work").status, "a hang")


class WithStandby(HangCase):
    def setUp(self) -> None:
        super().setUp()
        self.start_pair()
        self.start_load()

    def assert_takeover_in_time(self) -> None:
        began, quiet_began = time.monotonic(), quiet_time()
        self.second.broker.wait_ready(READY, timeout=TAKEOVER_S + 10)
        print(f"the standby serves after {time.monotonic() - began:.1f} s", flush=True)
        self.assertLess(quiet_time() - quiet_began, TAKEOVER_S)
        self.assert_each_job_ran_once()

    def assert_first_exits_because_of(self, reason: str) -> None:
        self.assertEqual(self.first.broker.wait(), 1)
        self.assertRegex(self.first.broker.log(), f"handing over to the standby.*{reason}")

    def test_own_disk(self) -> None:
        self.first.disk.writes.stall()
        self.assert_takeover_in_time()
        self.assert_first_exits_because_of("local disk")

    def check_hung_connection(self, delivered: slice) -> None:
        self.hang_commit_connection(delivered)
        self.assert_takeover_in_time()
        self.assert_first_exits_because_of("connection")

    def test_a_commit_does_not_arrive(self) -> None:
        self.check_hung_connection(NOTHING)

    def test_a_commit_is_cut_in_its_data(self) -> None:
        self.check_hung_connection(WITHOUT_END_OF_DATA)

    def test_a_commit_is_cut_while_it_holds_locks(self) -> None:
        self.check_hung_connection(WITHOUT_SYNC)

    def test_the_answer_to_a_commit_is_lost(self) -> None:
        self.check_hung_connection(EVERYTHING)

    def test_the_loop_hangs_in_its_log(self) -> None:
        with stalled(self.first.disk.log):
            self.first.broker.signal(signal.SIGHUP)  # The loop logs this.
            self.assert_takeover_in_time()
        self.assert_first_exits_because_of("loop")

    def test_handover_during_a_hang(self) -> None:
        """The command may get no answer, but it neither delays the takeover nor undoes it."""
        self.first.disk.writes.stall()
        self.wait_until_submits_hang()
        handover = self.cluster.start_muster("handover", "brokers", "handover")
        self.assert_takeover_in_time()
        handover.wait()
        self.assertEqual(self.count_takeovers(), 1)
        self.assertIs(self.active_host(), self.second)

    def check_sigterm(self) -> None:
        self.wait_until_submits_hang()
        self.first.broker.signal(signal.SIGTERM)
        self.assert_takeover_in_time()

    def test_sigterm_while_the_disk_hangs(self) -> None:
        with stalled(self.first.disk.writes):
            self.check_sigterm()
        self.assertIn(self.first.broker.wait(), (0, 1))  # 1 if another commit was waiting

    def test_sigterm_while_a_commit_holds_locks(self) -> None:
        self.hang_commit_connection(WITHOUT_SYNC)
        self.check_sigterm()
        self.assertEqual(self.first.broker.wait(), 1)


class WithoutStandby(HangCase):
    def setUp(self) -> None:
        super().setUp()
        self.start_first()
        self.start_load()

    def test_the_probe_fails_until_the_disk_is_back(self) -> None:
        with stalled(self.first.disk.writes):
            self.assertEqual(self.first.probe(), 0)
            let_time_pass(HANG_S, "a shorter stall is not a hang")
            wait_for(lambda: self.first.probe() == 1, "a probe that fails")
        wait_for(lambda: self.first.probe() == 0, "a probe that succeeds")
        self.assert_each_job_ran_once()

    def test_a_standby_that_starts_later_takes_over(self) -> None:
        self.first.disk.writes.stall()
        let_time_pass(HANG_S + 2, "the broker finds no standby when it notices the hang")
        self.assertTrue(self.first.broker.alive())
        self.second.start().wait_ready(READY)
        self.assert_each_job_ran_once()

    def check_connection_is_replaced(self, delivered: slice) -> None:
        self.hang_commit_connection(delivered)
        wait_for(self.new_job_has_run(), "work on a new connection", RECOVERY_S)
        self.assert_each_job_ran_once()

    def test_a_commit_is_cut_while_it_holds_locks(self) -> None:
        self.check_connection_is_replaced(WITHOUT_SYNC)

    def test_the_answer_to_a_commit_is_lost(self) -> None:
        self.check_connection_is_replaced(EVERYTHING)


if __name__ == "__main__":
    main_side_by_side()

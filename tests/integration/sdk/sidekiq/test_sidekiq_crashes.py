"""Tests how the jobs of a crashed `sidekiq` run again, and that the extra processes for them leave
the host's liveness checks intact."""
import collections
import os
import signal
import socket

from lib.main import main
from lib.programs import CRASH_SIGNAL, wait_for
from lib.sidekiq import APPLICATIONS, SidekiqCase

FLAGS = ["-r", APPLICATIONS / "crashing.rb"]
LIVENESS_GEM = f"""require "{FLAGS[1]}"
Sidekiq.configure_server {{ _1.on(:shutdown) {{ note("unregister") }} }}"""


class Crashes(SidekiqCase):
    def push(self, code: str) -> None:
        self.run_to_end("ruby", *FLAGS, "-e", code)

    def count_jobs(self, state: str) -> int:
        return len(self.json("list", "--state", state))

    def kill_under_a_job(self) -> int:
        """Returns the ID of the extra process in which the job runs again."""
        self.push("Bystander.perform_async('mail')")
        os.kill(self.await_notes("start")[0][1], CRASH_SIGNAL)
        return self.await_notes("start", 2)[1][1]

    def await_main_process(self, startups: int, extra: int) -> int:
        return [pid for pid, in self.await_notes("listening", startups) if pid != extra][-1]

    def assert_ports_belong_to(self, pid: int) -> None:
        for name in ("tcp.port", "socket.port"):
            port = int((self.folder / name).read_text())
            with socket.create_connection(("127.0.0.1", port), timeout=30) as probe:
                self.assertEqual(int(probe.recv(20)), pid)

    def test_jobs_without_retries_start_at_most_twice(self):
        self.use_sidekiq()
        self.push("[false, 0].each { Bystander.set(retry: _1).perform_async(_1.to_s) }")
        self.start_on_muster(*FLAGS)
        self.await_notes("start", 2)
        self.push("Crasher.set(retry: false).perform_async")
        for boots in range(2, 6):  # the replacement, and then an extra process for each job
            self.await_notes("startup", boots)
        wait_for(lambda: self.count_jobs("parked"), "the crashing job is parked")
        self.assertEqual(len({pid for _, pid in self.await_notes("start", 4)}), 3)
        self.write_file("finish", "")
        wait_for(lambda: self.count_jobs("completed") == 2, "the others have completed")
        self.assertEqual(collections.Counter(name for name, _ in self.notes("start")),
                         {"false": 2, "0": 2})
        self.assertEqual(len(self.notes("crash")), 2)

    def test_an_extra_process_flushes_but_leaves_the_probes_alone(self):
        self.use_sidekiq()
        self.write_file("sidekiq_alive.rb", LIVENESS_GEM)
        worker = self.start_on_muster("-r", "./sidekiq_alive.rb", PROBES="1")
        extra = self.kill_under_a_job()
        os.kill(self.await_main_process(3, extra), CRASH_SIGNAL)
        replacement = self.await_main_process(4, extra)
        self.assert_ports_belong_to(replacement)
        self.write_file("finish", "")
        wait_for(lambda: not os.path.exists(f"/proc/{extra}"), "the extra process has ended")
        self.assertEqual(self.notes("flush"), [["mail"]])
        self.assertEqual(self.notes("quiet") + self.notes("unregister"), [])
        self.assertEqual(len(list(self.folder.glob("*.alive"))), 3)
        self.assert_ports_belong_to(replacement)

        self.push("Bystander.perform_async('later')")
        self.await_notes("start", 3)
        self.assertEqual(worker.stop(), 0)
        self.assertEqual(self.notes("unregister"), [[]])
        self.assertEqual(list(self.folder.glob("*.alive")), [])

    def test_an_extra_process_that_makes_room_leaves_the_probes_alone(self):
        self.use_sidekiq()
        self.write_file("sidekiq_alive.rb", LIVENESS_GEM)
        self.start_on_muster("-r", "./sidekiq_alive.rb", PROBES="1")
        extra = self.kill_under_a_job()
        os.kill(self.await_main_process(3, extra), signal.SIGKILL)
        self.assert_ports_belong_to(self.await_main_process(4, extra))
        self.assertFalse(os.path.exists(f"/proc/{extra}"))
        self.assertEqual((self.notes("quiet"), self.notes("unregister")), ([[extra]], []))
        self.assertEqual(len(list(self.folder.glob("*.alive"))), 3)

    def test_a_job_in_an_extra_process_is_told_of_a_shutdown(self):
        self.use_sidekiq(newer=False)
        worker = self.start_on_muster(*FLAGS)
        extra = self.kill_under_a_job()
        self.assertEqual(worker.stop(), 0)
        self.assertIn([extra], self.notes("quiet"))
        self.assertEqual(self.count_jobs("completed"), 1)


if __name__ == "__main__":
    main()

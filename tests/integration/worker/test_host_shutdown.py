"""A host that shuts down sends SIGTERM to the worker and its commands, in any order. Their jobs
lose no attempt, but a command that is killed alone still fails."""
import contextlib
import os
import signal

from lib.cluster import Case
from lib.main import main
from lib.programs import alive, wait_for

BEGIN = 'echo $$ >"$MUSTER_KIND.pid"'
WORK = "sleep 1000 & wait $!"
# {kind: (option, command)}
ENDED_BY_SIGTERM = {
    "killed": ("--exec", f"{BEGIN}; exec sleep 1000"),
    "shell": ("--exec", f"trap 'exit 143' TERM; {BEGIN}; {WORK}"),
    "served": ("--serve", f"read -r job; MUSTER_KIND=served; {BEGIN}; exec sleep 1000"),
}
# The exit status of these commands does not reveal the signal.
HANDLING_SIGTERM = {
    "ffmpeg": ("--exec", f"trap 'exit 255' TERM; {BEGIN}; {WORK}"),
    "parking": ("--exec", f"trap 'exit 65' TERM; {BEGIN}; {WORK}"),
    "polite": ("--serve", f"trap 'exit 0' TERM; read -r job; MUSTER_KIND=polite; {BEGIN}; {WORK}"),
}


def terminate(pids):
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):  # It has ended with its parent.
            os.kill(pid, signal.SIGTERM)


class Shutdown(Case):
    def start_jobs(self, commands):
        """Starts one job of each kind, with a single attempt. Returns the commands' processes."""
        flags = [f"{option}={kind}={text}" for kind, (option, text) in commands.items()]
        self.worker = self.cluster.start_worker(*flags, slots=len(commands))
        self.jobs = [self.submit(kind, "--max-attempts", "1") for kind in commands]
        files = [self.cluster.folder / f"{kind}.pid" for kind in commands]
        wait_for(lambda: all(file.exists() and file.read_text() for file in files), "all begin")
        return [int(file.read_text()) for file in files]

    def assert_jobs_complete_elsewhere(self):
        self.assertEqual(self.worker.wait(), 0)
        self.cluster.start_worker(name="other", kinds={"*": "echo $MUSTER_ATTEMPT"})
        for job in self.jobs:
            ended = self.wait_state(job, "completed", "parked")
            self.assertEqual((ended["state"], ended.get("result")), ("completed", 1), ended)

    def parked_codes(self):
        return [self.wait_state(job, "parked")["error"]["code"] for job in self.jobs]

    def test_the_worker_is_signalled_first(self):
        self.start_jobs(ENDED_BY_SIGTERM | HANDLING_SIGTERM)
        terminate(self.worker.tree())
        self.assert_jobs_complete_elsewhere()

    def test_the_worker_is_signalled_after_its_commands_have_ended(self):
        commands = self.start_jobs(ENDED_BY_SIGTERM | HANDLING_SIGTERM)
        terminate(self.worker.tree()[1:])
        wait_for(lambda: not any(map(alive, commands)), "the commands end")
        self.worker.signal(signal.SIGTERM)
        self.assert_jobs_complete_elsewhere()

    def test_the_newest_process_is_signalled_first(self):
        self.start_jobs(ENDED_BY_SIGTERM)
        terminate(reversed(self.worker.tree()))
        self.assert_jobs_complete_elsewhere()

    def test_a_command_that_finishes_on_the_signal_completes(self):
        self.start_jobs({"done": ("--exec", f"trap 'exit 0' TERM; {BEGIN}; {WORK}")})
        terminate(self.worker.tree())
        self.wait_state(self.jobs[0], "completed")

    def test_a_command_that_is_killed_alone_fails(self):
        terminate(self.start_jobs(ENDED_BY_SIGTERM | HANDLING_SIGTERM))
        self.assertEqual(self.parked_codes(), ["signal_SIGTERM", "exit_143", "signal_SIGTERM",
                                               "exit_255", "exit_65", "exit_0"])

    def test_another_failure_during_a_drain_still_counts(self):
        commands = self.start_jobs(ENDED_BY_SIGTERM)
        self.worker.signal(signal.SIGTERM)
        wait_for(lambda: "SIGTERM again" in self.worker.log(), "the drain begins")
        for pid in commands:
            os.kill(pid, signal.SIGKILL)
        self.assertEqual(self.parked_codes(), ["signal_SIGKILL"] * len(commands))


if __name__ == "__main__":
    main()

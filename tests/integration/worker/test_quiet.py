"""SIGTSTP quiets a worker whose application asks for "signals", and suspends any other."""
import os
import pathlib
import signal
import sys
from typing import Any

from lib.main import main
from lib.programs import Program, alive, bin_folder, let_time_pass, marked, wait_for
from lib.up import ANY_PORT, COMMAND, UpCase

# A job waits in a child process until the file "gate" exists. The file "slow" holds up the hello.
APP = '''
import json, os, signal, subprocess, threading, time
def send(**line):
    os.write(3, json.dumps(line).encode() + b"\\n")
def say(word):
    os.write(1, f"{word} {os.getpid()}\\n".encode())
def run(job):
    subprocess.run("echo running $$; until [ -e gate ]; do sleep 0.05; done", shell=True)
    send(token=job["token"], ok=1)
say("booting")
while os.path.exists("slow"):
    time.sleep(0.02)
signals = not os.path.exists("plain")
if signals:
    signal.signal(signal.SIGTSTP, lambda *_: send(quiet=True))
signal.signal(signal.SIGTERM, lambda *_: send(draining=True))
send(hello=1, slots=2, kinds=["work"], signals=signals)
say("greeted")
for line in map(json.loads, open(3)):
    if "kind" in line:
        threading.Thread(target=run, args=[line], daemon=True).start()
    elif "signal" in line:
        say(line["signal"])
'''
IN_A_SHELL = f"--app={' '.join(COMMAND[1:])}; true"
# The leader of a session cannot be suspended by SIGTSTP, so this gives a command only a group.
IN_A_GROUP = "import subprocess, sys; sys.exit(subprocess.call(sys.argv[1:], process_group=0))"
WITHOUT_SETSID = (sys.executable, "-ISc", IN_A_GROUP, "setpriv", "--pdeathsig=KILL")


def read_status(pid: int) -> str:
    return pathlib.Path(f"/proc/{pid}/status").read_text(encoding="utf-8")


def is_suspended(pid: int) -> bool:
    return "State:\tT" in read_status(pid)


class QuietCase(UpCase):
    def setUp(self) -> None:
        super().setUp()
        self.save_file("app.py", APP)

    def await_pid(self, program: Program, word: str, count: int = 1) -> int:
        return int(program.wait_ready(rf"^{word} (\d+)$", count)[1])

    def assert_tstp_suspends(self, pid: int) -> None:
        for _ in range(2):
            os.kill(pid, signal.SIGTSTP)
            wait_for(lambda: is_suspended(pid), "suspended")
            os.kill(pid, signal.SIGCONT)


class Worker(QuietCase):
    broker_first = True

    def start_worker(self, *flags: str, before: tuple[str, ...] = WITHOUT_SETSID) -> Program:
        return self.cluster.start(f"worker{self.cluster.started}",
                                  [*before, bin_folder() / "muster-worker", *flags,
                                   f"--broker={self.cluster.endpoints['backend']}"])

    def await_state(self, state: str) -> None:
        wait_for(lambda: [one["state"] for one in self.json("workers")] == [state], state)

    def assert_takes_no_job(self) -> Any:
        self.await_state("draining")
        job = self.submit("work")
        self.assertEqual(self.show(job)["waits"]["reason"], "no_worker")
        return job

    def test_any_process_may_receive_it(self) -> None:
        for place, name in enumerate(["worker", "supervisor", "reaper", "shell", "app"], 1):
            with self.subTest(name):
                worker = self.start_worker(IN_A_SHELL, "--stop-timeout=1h")
                self.await_state("alive")
                os.kill(worker.tree()[place], signal.SIGTSTP)
                app = self.await_pid(worker, "TSTP")
                self.await_state("draining")
                os.kill(worker.tree()[1], signal.SIGTERM)
                self.assertEqual(worker.wait(), 0)
                self.assertEqual(self.await_pid(worker, "TERM"), app)

    def test_jobs_finish_without_a_timeout_and_only_a_reload_ends_it(self) -> None:
        worker = self.start_worker(IN_A_SHELL, "--drain-timeout=0s", before=())
        running = self.submit("work")
        self.await_pid(worker, "running")
        worker.signal_tree(signal.SIGTSTP)
        app = self.await_pid(worker, "TSTP")
        worker.signal_tree(signal.SIGTSTP)
        self.cluster.restart_broker()
        worker.wait_ready("^muster-worker: ready", 2)
        waiting = self.assert_takes_no_job()
        self.cluster.open_gate()
        self.wait_state(running, "completed")
        for count, number in enumerate([signal.SIGKILL, signal.SIGTERM], 2):
            os.kill(app, number)
            app = self.await_pid(worker, "TSTP", count)
        self.assert_takes_no_job()
        self.assertEqual(worker.out().count("running"), 1)
        worker.signal(signal.SIGHUP)
        self.wait_state(waiting, "completed")

    def test_a_process_that_quiets_and_stops_itself_is_replaced(self) -> None:
        self.cluster.open_gate()
        worker = self.start_worker(IN_A_SHELL, "--processes=2")
        apps = [self.await_pid(worker, "greeted", count) for count in (1, 2)]
        os.kill(apps[0], signal.SIGTSTP)
        self.await_pid(worker, "TSTP", 2)
        job = self.assert_takes_no_job()
        os.kill(apps[0], signal.SIGTERM)
        self.wait_state(job, "completed")
        self.await_state("alive")
        wait_for(lambda: not any(map(alive, apps)), "the quiet processes have exited")

    def test_a_process_that_quiets_itself_and_crashes_is_replaced(self) -> None:
        self.cluster.open_gate()
        worker = self.start_worker(IN_A_SHELL)
        app = self.await_pid(worker, "greeted")
        os.kill(app, signal.SIGTSTP)
        job = self.assert_takes_no_job()
        os.kill(app, signal.SIGKILL)
        self.wait_state(job, "completed")

    def test_a_process_that_gets_sigterm_exits_before_its_replacement_starts(self) -> None:
        worker = self.start_worker(IN_A_SHELL, "--drain-timeout=1h")
        self.submit("work")
        self.await_pid(worker, "running")
        app = self.await_pid(worker, "greeted")
        os.kill(app, signal.SIGTERM)
        self.await_pid(worker, "TERM")
        let_time_pass(1, "a replacement would have started")
        self.assertEqual(worker.out().count("booting"), 1)
        self.cluster.open_gate()
        self.await_pid(worker, "booting", 2)
        self.assertFalse(alive(app))

    def test_it_is_remembered_during_the_boot(self) -> None:
        self.save_file("slow", "")
        worker = self.start_worker(IN_A_SHELL, before=())
        self.await_pid(worker, "booting")
        worker.signal(signal.SIGTSTP)
        (self.folder / "slow").unlink()
        self.await_pid(worker, "TSTP")
        self.assert_takes_no_job()

    def test_other_applications_are_suspended(self) -> None:
        for name in "slow", "plain", "gate":
            self.save_file(name, "")
        worker = self.start_worker(IN_A_SHELL)
        self.await_pid(worker, "booting")
        _, itself, _, _, shell, app = worker.tree()
        self.assert_tstp_suspends(itself)
        (self.folder / "slow").unlink()
        self.await_state("alive")
        for pid in itself, shell, app:
            self.assert_tstp_suspends(pid)
        self.wait_state(self.submit("work"), "completed")

    def test_a_worker_with_commands_is_suspended(self) -> None:
        worker = self.start_worker("--exec=work=true")
        self.await_state("alive")
        self.assert_tstp_suspends(worker.tree()[1])
        self.wait_state(self.submit("work"), "completed")


class Up(QuietCase):
    def start_with_a_job(self, command: str) -> tuple[Program, str]:
        up = self.start(command, f"--data={command}", *ANY_PORT, *COMMAND, before=WITHOUT_SETSID)
        job = self.post_job()
        self.await_pid(up, "running")
        return up, job

    def test_only_the_worker_is_affected(self) -> None:
        for command in "up", "dev":
            with self.subTest(command):
                up, job = self.start_with_a_job(command)
                os.killpg(up.tree()[1], signal.SIGTSTP)
                self.await_pid(up, "TSTP")
                up.signal_tree(signal.SIGTSTP)
                self.cluster.open_gate()
                self.wait_job_state(job, "completed")
                self.assertEqual(list(filter(is_suspended, up.tree())), [])
                os.kill(up.tree()[1], signal.SIGTERM)
                self.assertEqual(up.wait(), 0)
                (self.folder / "gate").unlink()

    def test_only_sigint_cuts_the_shutdown_short(self) -> None:
        up, _ = self.start_with_a_job("up")
        itself = up.tree()[1]
        worker, = (pid for pid, command in marked(self.cluster.marker)
                   if "muster-worker" in command and f"PPid:\t{itself}\n" in read_status(pid))
        os.kill(itself, signal.SIGTERM)
        self.await_pid(up, "TERM")
        for count in 1, 2, 3:
            let_time_pass(0.6, "signals in quick succession count as one anyway")
            os.kill(itself, signal.SIGTERM)
            os.kill(worker, signal.SIGTERM)
            os.kill(itself, signal.SIGTTIN)
            self.await_pid(up, "TTIN", count)
        self.assertTrue(alive(self.await_pid(up, "running")))
        os.kill(itself, signal.SIGINT)
        self.assertEqual(up.wait(), 0)
        self.assertIn("to stop immediately, send SIGINT", up.log())
        self.assertNotIn("killing it", up.log())

    def test_it_is_suspended_with_other_applications(self) -> None:
        self.save_file("plain", "")
        up, _ = self.start_with_a_job("up")
        self.assert_tstp_suspends(up.tree()[1])
        self.cluster.open_gate()
        self.run_for_result()


if __name__ == "__main__":
    main()

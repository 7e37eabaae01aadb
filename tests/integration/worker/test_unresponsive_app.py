"""Tests an application process that does not read its jobs. The worker's clock skips ahead, so that
no test waits for 30 s."""
import json
import os
import signal
import socket
from typing import Any

from lib.cluster import WORKER_READY, Case
from lib.keys import KeyCase
from lib.main import main
from lib.programs import let_time_pass, preload, wait_for

APP = '--app=exec env -u LD_PRELOAD /usr/bin/python3 -IS "$HANDLERS/app.py"'
HELLO = json.dumps({"hello": 1, "kinds": ["a"]})
KEY = "k" * 32


class UnresponsiveApp(Case):
    settings = {"lease": "60s"}

    def start_worker(self, command: list[Any], **more: Any) -> None:
        self.skipped = self.cluster.folder / "skipped"
        self.skipped.touch()
        environment = preload("sleep_clock", SKIP_CLOCK=str(self.skipped))
        self.worker = self.cluster.start("worker", command, environment, **more)
        self.worker.wait_ready(WORKER_READY)

    def start_app(self) -> None:
        (self.cluster.folder / "hello.json").write_text(HELLO)
        self.start_worker(self.cluster.worker_command(APP, name="w"))

    def start_as_parent(self, hello: str = HELLO) -> socket.socket:
        channel, theirs = socket.socketpair()
        self.addCleanup(channel.close)
        channel.settimeout(30)
        channel.sendall(f"{hello}\n".encode())
        with theirs:
            self.start_worker(["sh", "-c", 'exec "$@" 7<&0 </dev/null', "sh",
                               *self.cluster.worker_command("--app-fd=7", name="w")], stdin=theirs)
        return channel

    def warnings(self) -> list[dict[str, str]]:
        return self.json("health").get("warnings", [])

    def skip_31_seconds(self) -> None:
        os.truncate(self.skipped, self.skipped.stat().st_size + 31)
        let_time_pass(0.3, "the worker reads its clock at each heartbeat")

    def skip_until_unresponsive(self, pid: int) -> None:
        def is_logged() -> bool:
            self.skip_31_seconds()
            return f"process {pid} has left a job unread for 30 s" in self.worker.log()
        wait_for(is_logged, self.worker.log)
        [warning] = wait_for(self.warnings, "a warning")
        self.assertEqual(warning["code"], "app_unresponsive")
        self.assertIn(f"worker w has 1 application process (pid {pid})", warning["text"])

    def freeze_with_a_job(self) -> tuple[int, str]:
        pid = self.json("submit", "a", "--wait")["result"]["pid"]
        os.kill(pid, signal.SIGSTOP)
        job = self.submit("a")
        self.wait_state(job, "running")
        self.skip_until_unresponsive(pid)
        return pid, job

    def test_a_frozen_process_keeps_its_jobs_and_gets_no_more(self) -> None:
        self.start_app()
        pid, held = self.freeze_with_a_job()
        self.assertEqual(self.muster("health").out, "healthy\n")
        self.assertIn("warning: app_unresponsive: worker w ", self.muster("workers").err)
        later = self.submit("a")
        self.cluster.restart_broker()
        wait_for(self.warnings, "the new broker warns too")
        self.assertEqual([self.show(job)["state"] for job in (held, later)], ["running", "ready"])
        os.kill(pid, signal.SIGCONT)
        for job in held, later:
            self.assertEqual(self.wait_state(job, "completed")["result"]["pid"], pid)
        self.assertEqual(self.warnings(), [])
        self.assertIn(f"process {pid} has resumed reading jobs", self.worker.log())

    def test_a_new_process_works_beside_it_and_a_kill_ends_the_warning(self) -> None:
        self.start_app()
        pid, held = self.freeze_with_a_job()
        self.worker.signal(signal.SIGHUP)
        self.wait_state(self.submit("a"), "completed")
        self.assertTrue(self.warnings())
        os.kill(pid, signal.SIGKILL)
        self.wait_state(held, "completed")
        wait_for(lambda: not self.warnings(), "the warning ends")

    def test_a_parent_may_leave_a_cancel_unread_but_not_a_job(self) -> None:
        channel = self.start_as_parent()
        job = self.submit("a")
        self.assertEqual(json.loads(channel.recv(4096))["id"], job)
        self.muster("cancel", job)
        self.assertIn(b'"stop"', channel.recv(4096, socket.MSG_PEEK))
        for _ in range(3):
            self.skip_31_seconds()
        self.assertEqual(self.warnings(), [])
        self.submit("a")
        self.skip_until_unresponsive(os.getpid())
        channel.recv(4096)
        wait_for(lambda: not self.warnings(), "the warning ends")

    def start_with_marks(self, key: str) -> socket.socket:
        self.marks = os.memfd_create("marks")
        self.addCleanup(os.close, self.marks)
        os.write(self.marks, KEY.encode())
        return self.start_as_parent(json.dumps({"hello": 1, "kinds": ["a"],
                                                "start_marks": {"fd": self.marks, "key": key}}))

    def test_a_parent_that_ignores_a_ping_for_minutes_is_reported(self) -> None:
        channel = self.start_with_marks(KEY)
        job = self.submit("a")
        line = json.loads(channel.recv(4096).splitlines()[0])
        os.pwrite(self.marks, line["token"].encode(), line["mark_at"] + 1)

        def skip_and_get_warnings() -> list[dict[str, str]]:
            self.skip_31_seconds()
            return self.warnings()
        [warning] = wait_for(skip_and_get_warnings, "a warning")
        self.assertEqual(warning["code"], "app_unresponsive")
        self.assertIn("has not responded for 120 s", self.worker.log())
        self.assertEqual(self.show(job)["state"], "running")
        channel.sendall(b'{"pong":true}\n')
        wait_for(lambda: not self.warnings(), "the warning ends")

    def test_start_marks_with_another_key_are_not_used(self) -> None:
        channel = self.start_with_marks(KEY.upper())
        self.submit("a")
        self.assertNotIn("mark_at", json.loads(channel.recv(4096)))
        self.assertIn("its unstarted jobs cannot be reassigned", self.worker.log())


class WithKeys(KeyCase):
    settings = {"lease": "60s"}
    people = {"runner": "worker", "shop": ("client", "shop")}

    def test_a_key_that_may_not_list_workers_is_not_told(self) -> None:
        worker = self.cluster.raw_worker(key=self.runner)
        worker.send("CREDIT", hello=worker.number, credit=1, unresponsive=1)
        wait_for(lambda: "warnings" in self.admin.stats()["health"], "a warning")
        self.assertNotIn("warnings", self.cluster.client(key=self.shop).stats()["health"])


if __name__ == "__main__":
    main()

"""Tests the example data-sync. Despite kills, faults and changes, its table ends up equal to the
API's data, no checkpoint goes backwards, and few pages are fetched twice."""
import contextlib
import json
import os
import pathlib
import random
import re
import shlex
import shutil
import signal
import sqlite3
import subprocess
import sys
import threading
import unittest

from lib.cluster import Case
from lib.main import main
from lib.programs import bin_folder, wait_for

EXAMPLE = pathlib.Path(__file__).resolve().parents[3] / "docs/examples/data-sync"
sys.path.insert(0, str(EXAMPLE))
from api import Answer, Api  # noqa: E402

PAGE = 100
KILLS = 10
FIELDS = ("id", "name", "price")


def skip_without(*programs):
    return unittest.skipUnless(all(map(shutil.which, programs)), f"needs {', '.join(programs)}")


def table_rows(path):
    with contextlib.closing(sqlite3.connect(path)) as db:
        return {row[0]: row for row in db.execute("SELECT id, name, price FROM item")}


def api_rows(api):
    return {key: tuple(item[field] for field in FIELDS) for key, item in api.items.items()}


Answer.log_message = lambda *_: None


class Sync:
    """The tests that the example must pass in each language."""

    program = None

    def setUp(self):
        super().setUp()
        self.table = self.cluster.folder / "items.db"

    def start_api(self, **more):
        api = Api(**{"faults": 0, "changes": 0, "delay": 0.002, **more})
        thread = threading.Thread(target=api.serve_forever, kwargs={"poll_interval": 0.02})
        thread.start()
        self.addCleanup(thread.join)
        self.addCleanup(api.server_close)
        self.addCleanup(api.shutdown)
        return api

    def start_sync_worker(self, name="worker-1", folder="."):
        """Starts a worker that runs the example in `folder`, where its tables are files."""
        (self.cluster.folder / folder).mkdir(exist_ok=True)
        command = f'cd {folder} && echo start $$ >>"$HANDLER_LOG" && exec {self.program}'
        return self.cluster.start_worker(name=name, kinds={"data.sync": command})

    def submit_sync(self, api, backoff="fixed:20ms"):
        args = json.dumps({"url": api.url, "table": "items.db"})
        return self.submit("data.sync", args, "--backoff", backoff)

    def wait_for_result(self, job):
        return self.wait_state(job, "completed", timeout=60)["result"]

    @staticmethod
    def set_hook_at_page(api, number, do):
        """Calls do() when the API is asked for the `number`th page from now. do() may return a
        fault for that answer."""
        last = len(api.pages) + number - 1
        api.next_fault = lambda: do() or "" if len(api.pages) == last else ""

    def fail_sync_after_pages(self, api, number):
        """Returns a job that has written `number` pages, has failed, and waits for its retry."""
        self.set_hook_at_page(api, number + 1, lambda: "status 500")
        job = self.submit_sync(api, "fixed:1h")
        self.assertEqual(self.wait_state(job, "scheduled")["checkpoint"]["done"], number * PAGE)
        return job

    def test_handlers_are_killed(self):
        """Handlers are killed at random moments. After each kill, at most one page is fetched
        again."""
        api, chance, killed, nights = self.start_api(items=1500), random.Random(15), set(), 0

        def kill_handler():
            pid = int(self.cluster.handled()[-1][1])
            with contextlib.suppress(ProcessLookupError):
                os.killpg(pid, signal.SIGKILL)
                killed.add(pid)

        def maybe_schedule_kill():
            if len(killed) < KILLS and chance.random() < 0.4:
                threading.Timer(chance.uniform(0, 0.03), kill_handler).start()
            return ""
        api.next_fault = maybe_schedule_kill
        self.start_sync_worker()
        while len(killed) < KILLS:
            nights += 1
            before = len(api.pages)
            record = self.wait_for_result(self.submit_sync(api))
            self.assertEqual(table_rows(self.table), api_rows(api))
            # The counts are right, although some pages were written twice.
            self.assertEqual([record[name] for name in ("items", "new", "changed", "gone")],
                             [1500, 1500 if nights == 1 else 0, 0, 0])
            self.assertEqual(api.pages[before:], sorted(api.pages[before:]))
        self.assertLessEqual(len(api.pages), nights * 1500 / PAGE + len(killed))

    def test_a_worker_is_killed(self):
        """The next worker resumes at the stored checkpoint."""
        api = self.start_api(items=5000, delay=0.05)
        worker, job = self.start_sync_worker(), self.submit_sync(api)
        stored = wait_for(lambda: self.show(job)["checkpoint"], "a checkpoint")
        worker.kill()
        asked = len(api.pages)
        self.start_sync_worker("worker-2")
        self.assertEqual(self.wait_for_result(job)["items"], 5000)
        self.assertGreaterEqual(api.pages[asked], stored["next"])
        self.assertEqual(table_rows(self.table), api_rows(api))

    def test_faults_and_changes(self):
        """The job's retries handle all faults; the example has no retry code of its own."""
        api = self.start_api(items=1000, faults=0.2, changes=50, seed=2)
        self.start_sync_worker()
        first = self.wait_for_result(self.submit_sync(api))
        self.assertGreater(first["errors"], 0)
        self.assertEqual(first["attempts"], first["errors"] + 1)
        self.assertTrue(first["last_error"])
        self.assertEqual(api.changes, 0)
        for _ in range(50):  # These are the changes before the next night's sync.
            api.change_random_item()
        before, after = table_rows(self.table), api_rows(api)
        second = self.wait_for_result(self.submit_sync(api))
        self.assertEqual(table_rows(self.table), after)
        self.assertEqual(
            [second[name] for name in ("items", "new", "changed", "gone")],
            [len(after), len(after.keys() - before.keys()),
             sum(before[key] != after[key] for key in before.keys() & after.keys()),
             len(before.keys() - after.keys())])

    def test_a_worker_is_stopped(self):
        """A stopped worker finishes its page and saves the checkpoint, and another worker
        resumes."""
        api = self.start_api(items=800)
        worker = self.start_sync_worker()

        def terminate_worker():
            api.delay = 1  # This gives SIGTERM time to arrive.
            worker.signal(signal.SIGTERM)
        self.set_hook_at_page(api, 3, terminate_worker)
        job = self.submit_sync(api)
        self.assertEqual(worker.wait(), 0)
        done = self.show(job)["checkpoint"]["done"]
        self.assertEqual(done, len(table_rows(self.table)))
        self.assertLess(done, 800)
        api.delay = 0
        self.start_sync_worker("worker-2")
        record = self.wait_for_result(job)
        self.assertEqual((record["items"], record["attempts"], record["errors"]), (800, 2, 0))
        self.assertEqual(len(api.pages), 8)

    def test_what_failed(self):
        """The API's error becomes the message of the failed attempt."""
        api = self.start_api(items=200)
        self.start_sync_worker()
        job = self.show(self.fail_sync_after_pages(api, 1))
        self.assertIn("HTTP Error 500", job["error"]["message"])

    def test_a_checkpoint_of_another_table(self):
        """The job resumes on another machine, whose table does not match the checkpoint."""
        api = self.start_api(items=1000)
        there = self.start_sync_worker("worker-1", "there")
        self.wait_for_result(self.submit_sync(api))
        there.stop()
        here = self.start_sync_worker("worker-2")
        job = self.fail_sync_after_pages(api, 5)
        here.stop()
        self.start_sync_worker("worker-3", "there")
        self.muster("retry", job)
        self.assertEqual(self.wait_for_result(job)["gone"], 0)
        self.assertEqual(table_rows(self.cluster.folder / "there/items.db"), api_rows(api))

    def test_two_at_a_time(self):
        """Two syncs overlap, and neither deletes rows that the other has seen since it began: not
        the older sync, which ends last, and not the newer one, for rows added behind its cursor."""
        api = self.start_api(items=1000)
        self.start_sync_worker()
        older = self.fail_sync_after_pages(api, 2)
        newer = self.fail_sync_after_pages(api, 7)
        behind, ahead = (self.show(job)["checkpoint"]["next"] for job in (older, newer))
        api.put_random_item(next(key for key in range(behind + 1, ahead) if key not in api.items))
        for job in (older, newer):
            self.muster("retry", job)
            self.wait_for_result(job)
            self.assertEqual(table_rows(self.table), api_rows(api))

    def test_args_that_can_never_work(self):
        self.start_sync_worker()
        job = self.wait_state(self.submit("data.sync", "{}"), "parked")
        self.assertEqual((job["error"]["code"], job["error"]["message"]),
                         ("exit_65", 'args need "url" and "table"'))


class Python(Sync, Case):
    program = f"/usr/bin/python3 -B {shlex.quote(str(EXAMPLE))}/sync.py"


@skip_without("node", "sqlite3", "setsid")
class Node(Sync, Case):
    program = f"node {shlex.quote(str(EXAMPLE))}/sync.js"


class Demo(unittest.TestCase):
    def run_demo(self, program):
        done = subprocess.run([EXAMPLE / "demo.sh", program], capture_output=True, text=True,
                              env={**os.environ, "MUSTER_BIN": str(bin_folder())}, timeout=180)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertRegex(done.stdout, r"The table matches the API: \d+ items\.\n$")
        pages = int(re.search(r"(\d+) pages were requested in total", done.stdout)[1])
        self.assertLess(pages, 50 + 25)  # The sync has resumed, and not started over.

    def test_python(self):
        self.run_demo("sync.py")

    @skip_without("node", "sqlite3", "setsid")
    def test_node(self):
        self.run_demo("sync.js")


if __name__ == "__main__":
    main()

"""What is Python's own about the spool: fork, exit, asyncio, gevent and Django."""
import pathlib
import re
import sys
import unittest
import urllib.request

from lib.main import main
from lib.pages import TOP
from lib.programs import marked, wait_for
from lib.sdk import DJANGO_PYTHON
from lib.web import WebCase

HERE = pathlib.Path(__file__).resolve().parent
needs_frameworks = unittest.skipUnless(DJANGO_PYTHON.exists(), "frameworks.sh has not been run")


class Spool(WebCase):
    def variables(self):
        return {"PYTHONPATH": f"{TOP}/client/sdk/python:{HERE}/apps:{HERE.parents[1]}",
                "MUSTER_URL": self.url, "MUSTER_SPOOL": str(self.cluster.folder / "spool")}

    def start_python(self, *words, python=sys.executable):
        return self.cluster.start("python", [python, "-B", *words], self.variables())

    def run_application(self, name, **more):
        program = self.start_python("-m", "spooling", name, **more)
        self.assertEqual(program.wait(), 0, program.log())
        return program.log()

    def stored(self):
        jobs = self.ask("GET", "/v1/jobs?kind=note").json()["jobs"]
        return [job["args"]["text"] for job in reversed(jobs)]

    def test_children_of_multiprocessing(self):
        self.run_application("children")
        self.assertEqual(self.stored(), ["parent", "child", "child"])

    def test_a_child_does_not_keep_its_parents_lock(self):
        program = self.start_python("-m", "spooling", "killed_with_the_lock")
        wait_for(lambda: self.stored() == ["left"], program.log)
        program.wait()
        # If muster were killed before the child has its answer, the child would wait for muster.
        wait_for(lambda: "spooling" not in str(marked(self.cluster.marker)), "the child has exited")

    def test_a_child_does_not_fail_fast(self):
        self.run_application("fail_fast_ends_at_a_fork")

    def test_a_submit_at_exit_is_delivered(self):
        program = self.start_python("-c", "import atexit, spooling\n"
                                    "atexit.register(spooling.always.submit, 'last')")
        self.assertEqual((program.wait(), self.stored()), (0, ["last"]), program.log())

    def test_a_submit_after_the_librarys_exit_hook_is_delivered(self):
        program = self.start_python("-c", "import atexit\n"
                                    "atexit.register(lambda: spooling.always.submit('last'))\n"
                                    "import spooling")
        self.assertEqual((program.wait(), self.stored()), (0, ["last"]), program.log())

    def test_a_parent_delivers_for_the_children_of_its_pool(self):
        self.run_application("pool")
        self.assertCountEqual(self.stored(), "abcd")

    def test_the_exit_ends_with_frozen_clocks(self):
        self.assertIn("exiting with 1 of its jobs", self.run_application("frozen_clocks"))

    def test_the_event_loop_neither_syncs_nor_connects(self):
        self.run_application("event_loop")
        self.assertCountEqual(self.stored(), "abcdefghi")

    def test_a_file_that_a_survey_misses_counts_towards_the_limit(self):
        program = self.start_python("-c", """if True:
            import muster
            muster.configure(spool_max_files=1)
            folder = muster._transport.spool.folder.Folder("other")
            folder.survey()
            folder.names = lambda: folder.add(b"during the listing", 0, False) and []
            folder.survey()
            folder.add(b"over", 0, False)""")
        program.wait()
        self.assertIn("increase spool_max_files", program.log())

    def test_the_exit_waits_for_threads_that_start_late(self):
        program = self.start_python("-c", """if True:
            import _thread, threading
            def start_late(loop, args):
                timer = threading.Timer(0.2, lambda: (print("started", flush=True), loop(*args)))
                timer.daemon = True
                timer.start()
            _thread.start_new_thread = start_late
            import muster
            muster._transport.spool.background._WAIT_MAX = 60""")
        self.assertEqual((program.wait(), program.out().count("started")), (0, 2), program.log())

    def test_gathered_submits_keep_their_order(self):
        self.run_application("gathered")
        self.assertEqual(self.stored(), [*"abcd"])

    def test_an_empty_folder_name_turns_the_spool_off(self):
        self.run_application("settings_override_variables")

    def test_no_thread_of_a_worker_spools(self):
        self.cluster.start_worker(f"--app={sys.executable} -B -m spooling worker",
                                  environment=self.variables())
        self.run_application("submit_parent")

    def test_a_held_job_does_not_prolong_an_outage(self):
        self.muster("limit", "set", "--queue=full", "--max-waiting=1")
        self.assertIn("muster is reachable again", self.run_application("held_after_an_outage"))

    def test_a_failed_sync_is_logged(self):
        self.run_application("failing_disk")

    def test_threads_share_one_spool(self):
        self.run_application("first_submits_race")

    def test_a_kill_during_a_rewrite_blocks_no_later_one(self):
        self.muster("limit", "set", "--queue=full", "--max-waiting=1")
        self.start_python("-m", "spooling", "killed_in_a_rewrite").wait()
        hidden, file = sorted((self.cluster.folder / "spool").iterdir())
        program = self.start_python("-c", "import muster, signal; signal.pause()")
        wait_for(lambda: file.read_bytes() == hidden.read_bytes(), program.log)
        program.kill()

    def test_the_handle_and_a_system_without_locks(self):
        self.run_application("handle")
        self.assertEqual(self.stored(), ["a"])

    @needs_frameworks
    def test_gunicorn_with_gevent(self):
        for options in [], ["--preload"]:  # the delivery is a greenlet, or a real thread
            server = self.start_python("-m", "gunicorn", "--worker-class=gevent", *options,
                                       "--bind=127.0.0.1:0", "--no-control-socket",
                                       "spooling:wsgi_app", python=DJANGO_PYTHON)
            url = wait_for(lambda: re.search(r"Listening at: (\S+)", server.log()), server.log)[1]
            for _ in range(2):
                urllib.request.urlopen(url, timeout=60).close()
            server.stop()
            self.assertNotRegex(server.log(), "muster: |Traceback")
        self.assertEqual(self.stored(), ["spooled", "direct"] * 4)

    @needs_frameworks
    def test_django(self):
        self.assertIn("refused/", self.run_application("django_tasks", python=DJANGO_PYTHON))


if __name__ == "__main__":
    main()

"""The benchmark measures: on few jobs, without peers and network, and with a peer that cheats.

test_bench.py BUILD: the folder that holds bin/ and bench/. Exit 77 when it lies in memory.
"""
import json
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
import unittest

import packages
import report
import runs
import servers
from under_test import BUILD, DEADLINE_S, HERE, bench

POSITIVE = r" +[\d.]*[1-9][\d.]* \|"  # a table's cell


class Smoke(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory(prefix="bench-test-", dir=BUILD)
        self.addCleanup(folder.cleanup)
        self.data = pathlib.Path(folder.name)

    def test_muster_and_the_limit(self):
        done = subprocess.run(
            bench("--only", "muster,limit", "--jobs", "4000", "--rounds", "2", "--json",
                  data=self.data), capture_output=True, text=True, timeout=DEADLINE_S)
        self.assertEqual(done.returncode, 0, done.stderr)
        result = json.loads(done.stdout)
        self.assertEqual([row["name"] for row in result["results"]],
                         ["muster", "muster-curve", "limit-500", "limit-100", "limit-1"])
        for row in result["results"]:
            rate = row["jobs_per_s"]
            self.assertEqual(len(rate["rounds"]), 2)
            self.assertLessEqual(0, rate["min"])
            self.assertLessEqual(rate["min"], rate["median"])
            self.assertLessEqual(rate["median"], rate["max"])
            self.assertIn("to_limit", row)
            self.assertNotIn("to_redis_always", row)
        self.assertEqual(result["results"][0]["jobs"], 4000)
        self.assertGreater(result["results"][1]["to_plain"], 0)
        self.assertEqual(list(self.data.iterdir()), [])

    def test_queues_in_postgresql(self):
        self.data.chmod(0o711)  # for the server's user, if we are root
        done = subprocess.run(
            bench("--store", "postgres", "--only", "muster-postgres,skip-locked", "--jobs", "20000",
                  "--rounds", "1", "--json", data=self.data),
            capture_output=True, text=True, timeout=DEADLINE_S)
        self.assertEqual(done.returncode, 0, done.stderr)
        rows = json.loads(done.stdout)["results"]
        if "skipped" in rows[0]:
            self.skipTest(rows[0]["skipped"])
        self.assertEqual([(row["name"], row["jobs"]) for row in rows],
                         [("muster-postgres", 20000), ("skip-locked", 3000)])
        self.assertTrue(all(row["jobs_per_s"]["median"] for row in rows))

    def test_the_library(self):
        done = subprocess.run(
            bench("--language", "node", "--only", "sleep-muster,memory-muster", "--jobs", "3000",
                  "--rounds", "1", data=self.data),
            capture_output=True, text=True, timeout=DEADLINE_S)
        self.assertEqual(done.returncode, 0, done.stderr)
        if "left out" in done.stderr:
            self.skipTest(done.stderr)
        self.assertRegex(done.stdout, r"50 ms +\| muster +\| +[\d,]+ jobs/s .* [\d.]{1,3}% \|")
        self.assertRegex(done.stdout, r"at once +\| muster +\| +\d\d+ MB")
        self.assertEqual(list(self.data.iterdir()), [])

    def test_submits_after_pauses(self):
        done = subprocess.run(
            bench("--language", "python", "--only", "pauses-muster", "--jobs", "4000", "--rounds",
                  "1", data=self.data), capture_output=True, text=True, timeout=DEADLINE_S)
        self.assertEqual(done.returncode, 0, done.stderr)
        for system in ("muster", "muster, spool"):  # the median, the percentile and the commits
            self.assertRegex(done.stdout, rf"\| {system} +\|( +[\d,]+ \|){{2}} +[\d.]+ \|\n")

    def test_the_delivery_of_a_spool(self):
        done = subprocess.run(
            bench("--spool", "--only", "python", "--jobs", "50", "--rounds", "1", data=self.data),
            capture_output=True, text=True, timeout=DEADLINE_S)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertRegex(done.stdout, r"python: 50 files in [\d.]+ s, with at most \d\d+ MB")
        self.assertEqual(list(self.data.iterdir()), [])

    def test_orders_beside_an_older_library(self):
        self.data.chmod(0o711)  # for the server's user, if we are root
        checkout = self.data / "older"
        shutil.copytree(HERE.parents[1] / "client/sdk/python", checkout / "client/sdk/python")
        shutil.copytree(BUILD / "bin", checkout / "build/bin", copy_function=os.symlink)
        with open(checkout / "client/sdk/python/muster/__init__.py", "a") as library:
            library.write(f"open({str(checkout / 'imported')!r}, 'w').close()\n")
        done = subprocess.run(
            bench("--language", "python", "--only", "order-groups", "--jobs", "600", "--rounds",
                  "1", "--older", str(checkout / "build/bin"), data=self.data),
            capture_output=True, text=True, timeout=DEADLINE_S)
        self.assertEqual(done.returncode, 0, done.stderr)
        if "left out" in done.stderr:
            self.skipTest(done.stderr)
        self.assertTrue((checkout / "imported").exists())
        for system in ("muster", "x older", "older muster"):  # six processes, and their sum
            self.assertRegex(done.stdout, rf"\| {system} +\|({POSITIVE}){{6}} +\|{POSITIVE}")

    def test_unchanged_code_beside_redis_and_its_processor_time(self):
        done = subprocess.run(
            bench("--language", "ruby", "--only", "unchanged-10kb", "--jobs", "1500", "--rounds",
                  "1", "--json", data=self.data),
            capture_output=True, text=True, timeout=DEADLINE_S)
        self.assertEqual(done.returncode, 0, done.stderr)
        if "left out" in done.stderr:
            self.skipTest(done.stderr)
        muster, default, _ = json.loads(done.stdout)["results"]
        self.assertGreater(default["processor_us"]["redis"], 0)
        ratio = muster["processor_us"]["all"] / default["processor_us"]["all"]
        self.assertAlmostEqual(muster["processor_to_default"], ratio, delta=0.01)

    def test_commands_beside_xargs(self):
        done = subprocess.run(
            bench("--only", "exec,xargs", "--jobs", "20000", "--rounds", "2", "--json",
                  data=self.data), capture_output=True, text=True, timeout=DEADLINE_S)
        self.assertEqual(done.returncode, 0, done.stderr)
        rows = {row["name"]: row for row in json.loads(done.stdout)["results"]}
        self.assertEqual(list(rows), ["exec-sh", "xargs-sh", "exec-direct", "xargs-direct"])
        for name in ("exec-sh", "exec-direct"):
            self.assertEqual(rows[name]["beside"], name.replace("exec", "xargs"))
            self.assertGreater(rows[name]["to_beside"], 0)
        self.assertEqual(list(self.data.iterdir()), [])

    def test_the_processor_time_for_files_includes_the_commands(self):
        done = subprocess.run(
            bench("--only", "files-muster,files-xargs", "--jobs", "200000", "--rounds", "1",
                  "--json", data=self.data), capture_output=True, text=True, timeout=DEADLINE_S)
        self.assertEqual(done.returncode, 0, done.stderr)
        muster, xargs = (row["processor_us"]["all"] for row in json.loads(done.stdout)["results"])
        self.assertGreater(muster, xargs / 2)

    def test_limits_groups_and_batches(self):
        done = subprocess.run(
            bench("--flow", "--only", "plain-older,limit,groups,ordered,newcomer,rate-1000,"
                  "batch-callback,batch-waiters", "--jobs", "2000", "--rounds", "1",
                  data=self.data),
            capture_output=True, text=True, timeout=DEADLINE_S)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertRegex(done.stdout, r"batch-waiters: all ready")
        self.assertRegex(done.stdout, r"limit-loose .* x limit-none")
        self.assertRegex(done.stdout, r"newcomer .* [12] slot")
        self.assertRegex(done.stdout, r"ordered: [1-9].* commits a job")
        self.assertIn("plain-older left out", done.stdout)
        self.assertEqual(list(self.data.iterdir()), [])

    def test_steps(self):
        done = subprocess.run(
            bench("--steps", "--only", "node,ruby,python,delayed,sleeping", "--jobs", "2",
                  "--rounds", "1", data=self.data),
            capture_output=True, text=True, timeout=DEADLINE_S)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertRegex(done.stdout, r"python-step .* µs .* x python-submit")
        self.assertRegex(done.stdout, r"sleeping-speed .* 2,000 .* x delayed-speed")
        self.assertEqual(list(self.data.iterdir()), [])

    def test_import(self):
        done = subprocess.run(
            bench("--import", "--only", "import", "--jobs", "2000", "--rounds", "1",
                  data=self.data),
            capture_output=True, text=True, timeout=DEADLINE_S)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertRegex(done.stdout, r"import .* 2,000 .* rows/s")

    def test_an_interrupt_leaves_nothing_behind(self):
        process = subprocess.Popen(bench("--only", "limit-500", "--jobs", "100000000",
                                         data=self.data), stderr=subprocess.DEVNULL)
        self.addCleanup(process.kill)
        self.wait_until(lambda: len(self.processes()) >= 3)  # server, submitter and worker
        process.send_signal(signal.SIGINT)
        self.assertEqual(process.wait(DEADLINE_S), 128 + signal.SIGINT)
        self.wait_until(lambda: not self.processes())
        self.assertEqual(list(self.data.iterdir()), [])

    def processes(self):
        """Those that name a folder below ours."""
        found = []
        for path in pathlib.Path("/proc").glob("[0-9]*/cmdline"):
            try:
                if f"{self.data}/".encode() in path.read_bytes():
                    found.append(path)
            except OSError:
                continue  # it has ended
        return found

    def wait_until(self, condition):
        until = time.monotonic() + DEADLINE_S
        while not condition():
            self.assertLess(time.monotonic(), until, "the condition was not met in time")
            time.sleep(0.01)


class FakeBeanstalkd(threading.Thread):
    """Queues in memory; `cheat` changes what a job's `reserve` gives."""

    def __init__(self, cheat):
        super().__init__(daemon=True)
        self.cheat = cheat
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.changed = threading.Condition()
        self.queue, self.number = [], 0

    def run(self):
        while True:
            try:
                connection, _ = self.listener.accept()
            except OSError:
                return
            threading.Thread(target=self.serve, args=(connection,), daemon=True).start()

    def serve(self, connection):
        with connection, connection.makefile("rb") as lines:
            for line in lines:
                try:
                    connection.sendall(self.answer(line.split(), lines))
                except OSError:
                    return

    def answer(self, words, lines):
        if words[0] == b"put":
            payload = lines.read(int(words[4]) + 2)
            with self.changed:
                self.number += 1
                self.queue.append(self.cheat(self.number, payload))
                self.changed.notify()
                return b"INSERTED %d\r\n" % self.number
        if words[0] == b"reserve":
            with self.changed:
                self.changed.wait_for(lambda: self.queue)
                payload = self.queue.pop(0)
                return b"RESERVED 1 %d\r\n%s" % (len(payload) - 2, payload)
        return b"DELETED\r\n" if words[0] == b"delete" else b"WATCHING 1\r\n"


class Cheats(unittest.TestCase):
    JOBS = 50

    def load(self, cheat):
        peer = FakeBeanstalkd(cheat)
        self.addCleanup(peer.listener.close)
        peer.start()
        return subprocess.run(
            [str(BUILD / "bench/peer_load"), "beanstalkd", str(peer.port), str(self.JOBS), "10",
             "10", "100"], capture_output=True, text=True, timeout=DEADLINE_S)

    def test_an_honest_peer(self):
        done = self.load(lambda number, payload: payload)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(json.loads(done.stdout)["jobs"], self.JOBS)

    def test_one_job_twice_and_another_never(self):
        before = []

        def cheat(_, payload):
            before.append(payload)
            return before[6] if len(before) == 8 else payload
        done = self.load(cheat)
        self.assertEqual(done.returncode, 1, done.stdout)
        self.assertIn("of 50 jobs 1 were lost, 1 came twice, 0 were never submitted", done.stderr)

    def test_a_job_that_nobody_submitted(self):
        done = self.load(lambda number, payload:
                         b"\xff" * 8 + payload[8:] if number == 9 else payload)
        self.assertEqual(done.returncode, 1, done.stdout)
        self.assertIn("1 were lost, 0 came twice, 1 were never submitted", done.stderr)

    def test_another_payload(self):
        done = self.load(lambda number, payload: payload[1:] if number == 9 else payload)
        self.assertEqual(done.returncode, 1, done.stdout)
        self.assertIn("gave out a job of 99 bytes", done.stderr)

    def test_no_peer(self):
        done = subprocess.run([str(BUILD / "bench/peer_load"), "redis", str(servers.free_port()),
                               "5", "1", "1", "100"], capture_output=True, text=True)
        self.assertEqual(done.returncode, 1)
        self.assertIn("cannot connect", done.stderr)


class Report(unittest.TestCase):
    def rows(self):
        by_name = {run.name: run for run in runs.RUNS}
        return [report.summarize(by_name["muster"], 10, [300.0, 100.0, 200.0], None, None),
                report.summarize(by_name["limit-500"], 10, [400.0], None, None),
                report.summarize(by_name["redis-always-100"], 10, [20.0], None, None),
                report.summarize(by_name["redis-always-1000"], 10, [40.0], None, None),
                report.summarize(by_name["gearmand"], 10, [], "no network", None),
                report.summarize(by_name["beanstalkd"], 10, [9.0], None, "a job was lost")]

    def test_ratios_are_to_the_fastest_redis_and_to_the_limit(self):
        rows = self.rows()
        self.assertEqual(report.add_ratios(rows), {"to_redis_always": "redis-always-1000",
                                                   "to_limit": "limit-500"})
        self.assertEqual(rows[0]["jobs_per_s"]["median"], 200)
        self.assertEqual((rows[0]["to_redis_always"], rows[0]["to_limit"]), (5, 0.5))
        self.assertNotIn("jobs_per_s", rows[5])

    def test_processes_are_compared_round_by_round(self):
        by_name = {run.name: run for run in runs.RUNS}
        rows = [report.summarize(by_name["exec-sh"], 10, [90.0, 40.0, 200.0], None, None),
                report.summarize(by_name["xargs-sh"], 10, [100.0, 50.0, 100.0], None, None),
                report.summarize(by_name["exec-direct"], 10, [5.0], None, None)]
        report.add_ratios(rows)
        self.assertEqual(rows[0]["to_beside"], 0.9)
        self.assertNotIn("to_beside", rows[2])
        self.assertNotIn("to_limit", rows[0])

    def test_a_library_is_compared_with_both_settings_of_redis(self):
        chosen = runs.chosen(["bulk"], "ruby")
        rows = [report.summarize(run, 10, [rate], None, None)
                for run, rate in zip(chosen, (60, 60, 30, 20), strict=True)]
        report.add_ratios(rows, chosen)
        cells = [report.library_row(row, "ruby") for row in rows]
        self.assertEqual(cells[0][4:6], ["2.00", "3.00"])
        self.assertEqual([row[1] for row in cells[2:]], ["sidekiq, default", "sidekiq, always"])
        self.assertEqual(servers.redis("x", 1, chosen[2].on_library.appendfsync)[::2],
                         ["--bind", "--port", "--dir"])

    def test_processor_time_is_compared_round_by_round(self):
        rows = [{"name": "bulk", "to_older": 2}, {"name": "bulk-older"}]
        report.add_processor_time(rows, {
            "bulk": [{"caller": 1, "web": 1}, {"caller": 6, "web": 2}, {"caller": 3, "web": 3}],
            "bulk-older": [{"caller": 4, "web": 4}, {"caller": 8, "web": 8},
                           {"caller": 12, "web": 3}]})
        self.assertEqual(rows[0]["processor_us"], {"caller": 3, "web": 2, "all": 6})
        self.assertEqual(rows[0]["processor_to_older"], {"caller": 0.25, "web": 0.25, "all": 0.4})

    def test_what_was_left_out_or_failed_says_why(self):
        rows = self.rows()
        text = report.table({
            "machine": report.machine(BUILD), "versions": {"muster": "1"}, "rounds": 3,
            "references": report.add_ratios(rows), "results": rows})
        self.assertRegex(text, r"\| muster +\| synced +\| +200 \| +100 to 300 \| +5.00 \| +50% \|")
        self.assertIn("gearmand left out: no network", text)
        self.assertIn("beanstalkd failed: a job was lost", text)

    def test_names(self):
        names = [run.name for run in runs.chosen(["beanstalkd", "redis-al"])]
        self.assertEqual(names, [run.name for run in runs.RUNS
                                 if run.name.startswith(("beanstalkd", "redis-always"))])
        with self.assertRaises(ValueError):
            runs.chosen(["nats"])


class Peers(unittest.TestCase):
    def test_a_package_that_is_nowhere(self):
        with tempfile.TemporaryDirectory() as folder:
            with self.assertRaises(packages.Unavailable):
                packages.Packages(folder).program("no-such-program", "no-such-package")

    def test_a_server_that_does_not_start(self):
        class Here:
            @staticmethod
            def program(*_):
                return "/bin/false"

            @staticmethod
            def environment():
                return dict(os.environ)
        with tempfile.TemporaryDirectory() as folder:
            with self.assertRaises(servers.Failed):
                with servers.serving(Here, "beanstalkd", pathlib.Path(folder)):
                    self.fail("it serves")


if __name__ == "__main__":
    if report.machine(BUILD)["filesystem"] in ("tmpfs", "ramfs"):
        print("skipped: the data would be in memory, and benchmarks need a disk")
        sys.exit(77)
    unittest.main(verbosity=2)

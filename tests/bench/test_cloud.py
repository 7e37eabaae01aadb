"""Tests ./run bench --cloud. Times have only lower limits, which also hold on a busy machine.

test_cloud.py BUILD: the folder that holds bin/ and bench/.
"""
import json
import os
import shutil
import socket
import subprocess
import time
import unittest

import cloud
import report
from bench import IN_MEMORY
from lib.programs import wait_for
from under_test import BUILD, DEADLINE_S, bench


class Relay(unittest.TestCase):
    def setUp(self) -> None:
        self.listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        self.cloud = self.enterContext(cloud.Cloud(BUILD))
        [self.port] = self.cloud.connect(self.listener.getsockname()[1])
        self.near, self.far = self.connect()

    def connect(self) -> tuple[socket.socket, socket.socket]:
        return (self.enterContext(socket.create_connection(("127.0.0.1", self.port))),
                self.enterContext(self.listener.accept()[0]))

    def ping_us(self) -> float:
        began = time.perf_counter()
        self.near.sendall(b"x")
        self.far.sendall(self.far.recv(1))
        self.near.recv(1)
        return (time.perf_counter() - began) * 1e6

    def test_a_round_trip_takes_at_least_the_reported_time(self) -> None:
        with self.cloud.measuring():
            pings = [self.ping_us() for _ in range(100)]
        self.assertGreater(min(self.cloud.round_trips_us), 0.7 * cloud.ROUND_TRIP_US)
        self.assertGreater(min(pings), min(self.cloud.round_trips_us))

    def test_streams_arrive_whole_and_their_sockets_are_closed(self) -> None:
        descriptors = f"/proc/{self.cloud.relay_pid}/fd"
        before = os.listdir(descriptors)
        data = os.urandom(20 << 20)  # more than the sockets can buffer
        for _ in range(2):
            near, far = self.connect()
            for source, sink in (near, far), (far, near):
                source.sendall(data)
                source.shutdown(socket.SHUT_WR)
                self.ping_us()  # A full socket does not hold up the others.
                with sink.makefile("rb") as stream:
                    self.assertTrue(stream.read() == data)
            wait_for(lambda: os.listdir(descriptors) == before, "the relay closes both sockets")


class Runs(unittest.TestCase):
    def run_bench(self, *options: str, status: int = 0) -> str:
        done = subprocess.run(bench("--cloud", *options, data=BUILD), capture_output=True,
                              text=True, timeout=DEADLINE_S)
        self.assertEqual(done.returncode, status, done.stderr)
        if "left out" in done.stderr:
            self.skipTest(done.stderr)
        return done.stderr if status else done.stdout

    def test_muster_and_redis_get_the_same_disk_and_network(self) -> None:
        if report.machine(BUILD)["filesystem"] in IN_MEMORY:
            self.skipTest("the data would be in memory, and benchmarks need a disk")
        if not shutil.which("redis-server"):
            self.skipTest("redis-server is not installed")
        whole = json.loads(self.run_bench("--language=ruby", "--only=lone", "--jobs=12000",
                                          "--rounds=1", "--json"))
        muster, default, always = whole["results"]
        for result in muster, always:
            self.assertGreaterEqual(result["sync_us"], cloud.SYNC_US)
            self.assertGreater(result["syncs_per_job"], 0.5)
            self.assertLess(result["jobs_per_s"]["max"], 1e6 / cloud.SYNC_US)
        self.assertEqual(default["syncs_per_job"], 0)
        for result in muster, default, always:
            self.assertGreater(result["round_trip_us"], cloud.ROUND_TRIP_US / 2)
            self.assertLess(result["jobs_per_s"]["max"], 2e6 / cloud.ROUND_TRIP_US)
        self.assertRegex(report.library_table(whole, "ruby"),
                         r"\| sidekiq, always +\|( +[\d,.]+ \|){6}\n")

    def test_wrong_options(self) -> None:
        self.assertIn("--cloud needs --language", self.run_bench(status=2))
        self.assertIn("nothing is called memory",
                      self.run_bench("--language=node", "--only=memory", status=2))


if __name__ == "__main__":
    unittest.main(verbosity=2)

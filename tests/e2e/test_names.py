"""Tests brokers that are known by host name. All programs try every address of a name, and a name
server that does not answer delays only what needs its answer."""
import os
import sys

from lib.cluster import Case
from lib.main import main
from lib.names import Names, Server
from lib.network import enter, run
from lib.programs import bin_folder, preloaded, quiet_time, wait_for

V4, V6, MOVED, NOWHERE = "10.9.9.1", "fd99::1", "10.9.9.2", "10.9.9.7"
UNLOADS = """
import _ctypes, ctypes, os, sys
library = ctypes.CDLL(sys.argv[1])
os.environ["MUSTER_BROKER"] = "tcp://lost.example:7670"
client = ctypes.c_void_p()
assert library.muster_client_new(None, ctypes.byref(client), None, 0) == 0
input()
assert library.muster_client_destroy(ctypes.byref(client)) == 0
_ctypes.dlclose(library._handle)
print("closed", flush=True)
input()
"""
GATE = {"gate": 'exec sh "$HANDLERS/gate.sh" gate'}
ALL = {"only4": [V4], "only6": [V6], "dual": [V6, V4]}
SECOND = 1.5  # extra seconds allowed for starting programs with sanitizers


class NamesCase(Case):
    broker_first = False

    def setUp(self):
        self.names = Names(f"{V4}/24", f"{MOVED}/24", f"{V6}/64")
        self.addCleanup(self.names.close)
        super().setUp()

    def endpoint_port(self, side):
        return self.cluster.endpoints[side].rsplit(":", 1)[1]

    def start_broker_at(self, host):
        """Starts a broker that listens on this address."""
        self.cluster.endpoints = dict.fromkeys(("frontend", "backend", "feed"), f"tcp://{host}:*")
        self.cluster.start_broker(name=f"broker-{len(self.cluster.programs)}", insecure="true")


class Addresses(NamesCase):
    def queues_exit_status(self, name, timeout="5s"):
        """Runs `muster queues` against the broker of this host name, and returns its exit
        status."""
        return self.cluster.muster("--broker", f"tcp://{name}:{self.endpoint_port('frontend')}",
                                   "--timeout", timeout, "queues").status

    def which_programs_reach_broker(self, name):
        """Returns whether a client, a worker and a monitor reach the broker by this name."""
        for side in ("frontend", "backend"):
            self.cluster.endpoints[side] = f"tcp://{name}:{self.endpoint_port(side)}"
        worker = self.cluster.start_worker(kinds={"k": "true"}, wait=False)
        monitor = self.cluster.start_muster("monitor", "--json", "monitor", "job")
        wait_for(lambda: worker.out() or "not connected" in worker.log(), "news of the worker")
        wait_for(lambda: "snapshot" in monitor.out() or not monitor.alive(), "news of the monitor")
        found = (self.queues_exit_status(name) == 0, "ready" in worker.out(),
                 "snapshot" in monitor.out())
        worker.kill()
        monitor.kill()
        return found

    def test_wherever_it_is_bound(self):
        self.names.write_hosts(**ALL)
        for host, families in {"0.0.0.0": "4", "*": "46", "[::]": "46", "net0": "46", "dual": "46",
                               "only4": "4", "only6": "6", f"[{V6}]": "6"}.items():
            self.start_broker_at(host)
            for name, own in {"only4": "4", "only6": "6", "dual": "46"}.items():
                with self.subTest(bound=host, name=name):
                    if set(families) & set(own):
                        self.assertEqual(self.which_programs_reach_broker(name), (True, True, True))
                    else:
                        self.assertEqual(self.queues_exit_status(name, "300ms"), 4)
            self.cluster.broker.stop()

    def test_an_address_that_leads_nowhere(self):
        """An unreachable address delays a connection by half a second, and not every time."""
        self.names.blackhole_and_prefer_address(NOWHERE)
        self.names.write_hosts(half=[NOWHERE, V4])
        self.assertTrue(run("getent", "ahosts", "half").startswith(NOWHERE))
        self.start_broker_at(V4)
        begun = quiet_time()
        self.assertEqual(self.queues_exit_status("half"), 0)
        self.assertLess(quiet_time() - begun, 0.5 + SECOND)


class Servers(NamesCase):
    """Name servers that do not answer, or not yet."""

    def setUp(self):
        super().setUp()
        type(self).server = getattr(type(self), "server", None) or Server()
        self.server.addresses, self.server.delay = None, 0

    def start_broker_worker_and_job(self):
        """Starts a broker, and a worker that knows it only by name and runs a job."""
        self.cluster.settings.update({"restart-grace": "60s", "lease": "60s"})
        self.start_broker_at(V4)
        by_number = self.cluster.endpoints["backend"]
        self.cluster.endpoints["backend"] = by_number.replace(V4, "broker.example")
        worker = self.cluster.start_worker(kinds=GATE, wait=False)
        self.cluster.endpoints["backend"] = by_number
        return worker, self.submit("gate")

    def wait_for_lookups(self, count):
        """Waits for `count` more lookups at the name server. Each sends two queries, for IPv4 and
        IPv6."""
        count += self.server.questions
        wait_for(lambda: self.server.questions >= count, "questions to the name server")

    def assert_worker_joins_within(self, limit):
        begun = quiet_time()
        wait_for(lambda: self.json("workers"), "the worker")
        self.assertLess(quiet_time() - begun, limit + SECOND)

    def finish_and_assert_one_attempt(self, job):
        self.cluster.open_gate()
        self.assertEqual(len(self.json("wait", job)[0]["attempts"]), 1)

    def test_a_silent_one_cuts_off_nobody(self):
        """A worker and a client keep working with one broker while the other broker's name cannot
        be resolved."""
        # The lease is shorter than the 5 s timeout of a lookup.
        self.cluster.start_broker(lease="4s")
        self.cluster.start_worker("--broker=tcp://lost.example:7671", kinds={"long": "sleep 8"})
        both = f"{self.cluster.endpoints['frontend']},tcp://lost.example:7670"
        job = self.muster("--broker", both, "submit", "long").out.strip()
        begun = quiet_time()
        answer = self.muster("--broker", "tcp://lost.example:7670", "--timeout", "1s", "queues",
                             status=4)
        self.assertLess(quiet_time() - begun, 1 + SECOND, answer)
        self.assertIn('no response from the name server for "lost.example"', answer.err)
        shown = self.json("wait", job)[0]
        self.assertEqual((shown["state"], shown["losses"], len(shown["attempts"])),
                         ("completed", 0, 1))

    def test_a_library_that_is_unloaded_meanwhile(self):
        """A program may unload the library after closing its handle. A lookup that is answered
        later does no harm."""
        asan = run("gcc", "-print-file-name=libasan.so").strip()
        reads, writes = os.pipe()
        self.addCleanup(os.close, writes)
        program = self.cluster.start(
            "unloads", [sys.executable, "-c", UNLOADS, bin_folder().parent / "libmuster.so"],
            preloaded(asan, ASAN_OPTIONS="detect_leaks=0"), stdin=reads)
        os.close(reads)
        self.wait_for_lookups(1)
        os.write(writes, b"\n")
        program.wait_ready("closed")
        self.server.addresses = {"lost.example": V4}
        wait_for(lambda: not program.alive() or len(os.listdir(f"/proc/{program.pid}/task")) == 1,
                 "the end of its threads")
        os.write(writes, b"\n")
        self.assertEqual(program.wait(), 0, program.log())

    def test_it_answers_late(self):
        self.start_broker_worker_and_job()
        self.wait_for_lookups(6)
        self.assertEqual(self.json("workers"), [])
        self.server.addresses = {"broker.example": V4}
        self.assert_worker_joins_within(2)

    def test_a_name_that_is_gone_and_back(self):
        """A worker that has lost its broker and cannot resolve its name reconnects soon after the
        name is back."""
        self.server.addresses = {"broker.example": V4}
        worker, job = self.start_broker_worker_and_job()
        self.wait_handled("start")
        self.server.addresses = {}
        self.cluster.restart_broker(insecure="true")
        wait_for(lambda: 'unknown host "broker.example"' in worker.log(), "its trouble")
        self.wait_for_lookups(10)
        self.assertEqual(self.json("workers"), [])
        self.server.addresses = {"broker.example": V4}
        self.assert_worker_joins_within(2)
        self.finish_and_assert_one_attempt(job)
        self.assertEqual(worker.log().count("unknown host"), 1)

    def test_a_broker_is_looked_for_where_it_was(self):
        """While the name server does not answer, the broker's last known address is tried."""
        self.server.addresses = {"broker.example": V4}
        _, job = self.start_broker_worker_and_job()
        self.wait_handled("start")
        self.server.addresses = None
        self.cluster.restart_broker(insecure="true")
        self.assert_worker_joins_within(2)
        self.finish_and_assert_one_attempt(job)

    def test_a_slow_one_tells_where_it_is_now(self):
        """A slow name server's answer is still used, so a broker that has moved is found."""
        self.server.addresses = {"broker.example": V4}
        _, job = self.start_broker_worker_and_job()
        self.wait_handled("start")
        self.server.addresses, self.server.delay = {"broker.example": MOVED}, 1.5
        self.cluster.broker.kill()
        self.cluster.endpoints = {side: endpoint.replace(V4, MOVED)
                                  for side, endpoint in self.cluster.endpoints.items()}
        self.cluster.start_broker(insecure="true")
        self.assert_worker_joins_within(4)
        self.finish_and_assert_one_attempt(job)


if __name__ == "__main__":
    enter()
    main()

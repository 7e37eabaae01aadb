"""No peer sends ZMTP's PING, which can make libzmq abort a broker that has paused."""
from lib.cluster import WORKER_READY, Case
from lib.main import main
from lib.programs import bin_folder, let_time_pass, wait_for
from lib.relay import Link


class NoPing(Case):
    def test_a_worker_and_a_client(self):
        link = Link()
        self.addCleanup(link.close)
        link.hang_connection(b"\x04PING", slice(0))
        frontend, backend = (link.to(self.cluster.endpoints[name])
                             for name in ("frontend", "backend"))
        worker = self.cluster.start(
            "worker", [bin_folder() / "muster-worker", f"--broker={backend}", "--exec=a=true"])
        worker.wait_ready(WORKER_READY)
        self.cluster.start_muster("wait", "--broker", frontend, "wait", self.submit("b"))
        wait_for(lambda: link.connections >= 2, "both are connected")
        let_time_pass(12, "releases up to 0.5.0 send a PING every 10 s")
        self.assertFalse(link.has_hung_connection())


if __name__ == "__main__":
    main()

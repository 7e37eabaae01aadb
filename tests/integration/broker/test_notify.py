"""What the programs tell systemd, played by a datagram socket: ready, alive, stopping; and that
none of it reaches the commands that a worker runs."""
import signal
import socket

from lib.cluster import Case
from lib.main import main
from lib.programs import PATIENCE, quiet_time

WATCHDOG_S = 0.4
BEATS = 5


class Systemd:
    """One service's socket, abstract or in a folder."""

    def __init__(self, name):
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind(f"\0{name[1:]}" if name.startswith("@") else name)
        self.environment = {"NOTIFY_SOCKET": name,
                            "WATCHDOG_USEC": str(int(WATCHDOG_S * 1000000))}

    def hear(self, timeout=PATIENCE):
        """The next message as a dictionary, or None."""
        self.socket.settimeout(timeout)
        try:
            text = self.socket.recv(4096).decode()
        except TimeoutError:
            return None
        return dict(line.split("=", 1) for line in text.splitlines())

    def wait_for(self, key):
        """The message that says it, past signs of life."""
        while True:
            message = self.hear()
            assert message is not None, f"no {key}"
            if key in message:
                return message
            assert message in ({"WATCHDOG": "1"}, {"READY": "1"}), message


class Notify(Case):
    broker_first = False

    def setUp(self):
        super().setUp()
        self.systemd = Systemd(f"{self.cluster.folder}/notify")
        self.addCleanup(self.systemd.socket.close)

    def check_life(self, program):
        """Signs of life come by themselves, not from a process that stands still, and end with
        STOPPING."""
        for _ in range(BEATS):
            self.systemd.wait_for("WATCHDOG")
        program.signal(signal.SIGSTOP)
        while self.systemd.hear(WATCHDOG_S * 2):
            pass
        program.signal(signal.SIGCONT)
        self.systemd.wait_for("WATCHDOG")
        program.signal(signal.SIGTERM)
        self.systemd.wait_for("STOPPING")
        self.assertEqual(program.wait(), 0)

    def test_broker(self):
        program = self.cluster.start(
            "musterd", self.cluster.broker_command(heartbeat="1h", lease="3h"),
            self.systemd.environment)
        self.assertEqual(self.systemd.wait_for("READY"), {"READY": "1", "STATUS": "serving"})
        self.assertIn("musterd: ready", program.out())
        self.check_life(program)

    def test_worker(self):
        self.cluster.start_broker()
        program = self.cluster.start_worker(wait=False, kinds={"env.show": "env"},
                                            environment=self.systemd.environment)
        self.systemd.wait_for("READY")
        variables = self.muster("submit", "env.show", "--wait").out
        self.assertIn("MUSTER_JOB_ID", variables)
        for name in ("NOTIFY_SOCKET", "WATCHDOG_"):
            self.assertNotIn(name, variables)
        self.check_life(program)

    def test_long_drain(self):
        """While jobs run on after a stop the service has time, as long as the worker says so."""
        self.cluster.start_broker()
        gate = {"gate": 'exec sh "$HANDLERS/gate.sh" gate'}
        program = self.cluster.start_worker("--drain-timeout=3650d", kinds=gate,
                                            environment=self.systemd.environment)
        self.systemd.wait_for("READY")
        job = self.submit("gate")
        self.wait_handled("start", job)
        program.signal(signal.SIGTERM)
        self.systemd.wait_for("STOPPING")
        for _ in range(2):
            before = quiet_time()
            message = self.systemd.wait_for("EXTEND_TIMEOUT_USEC")
            self.assertLess(quiet_time() - before, 15)
            self.assertEqual(message["EXTEND_TIMEOUT_USEC"], "30000000")
            self.assertRegex(message["STATUS"], r"^draining until \S+Z, running jobs: 1$")
        self.cluster.open_gate()
        self.assertEqual(program.wait(), 0)
        self.assertEqual(self.show(job)["state"], "completed")

    def test_scheduler(self):
        self.cluster.start_broker()
        program = self.cluster.start_muster("scheduler", "scheduler",
                                            environment=self.systemd.environment)
        self.systemd.wait_for("READY")
        self.assertIn("muster scheduler: ready", program.out())
        self.check_life(program)

    def test_ready_without_a_broker(self):
        self.cluster.endpoints = {name: f"ipc://{self.cluster.folder}/nobody"
                                  for name in self.cluster.endpoints}
        self.cluster.start_worker(wait=False, kinds={"any": "true"},
                                  environment=self.systemd.environment)
        self.systemd.wait_for("READY")
        other = Systemd(f"@{self.cluster.folder}")
        self.addCleanup(other.socket.close)
        self.cluster.start_muster("scheduler", "scheduler", environment=other.environment)
        other.wait_for("READY")


if __name__ == "__main__":
    main()

"""Launchers, nohup and a shell's background start programs with signals ignored or blocked. What a
program inherits must not change its behavior."""
import signal

from lib.cluster import READY, WORKER_READY, Case
from lib.main import main
from lib.programs import wait_for

IGNORED = ["--ignore-signal=CHLD,TERM,USR1,ALRM"]
BLOCKED = ["--block-signal"]
BOTH = [*IGNORED, *BLOCKED]
GATE = 'sh "$HANDLERS/gate.sh" a'
SIGNALS = "grep -E '^Sig(Blk|Ign):' /proc/self/status | tr -d '\\n\\t'"


class Launched(Case):
    broker_first = False

    def start_ignoring_or_blocking_signals(self, how, name, command):
        """Starts the command through `env`, whose flags `how` ignore or block signals."""
        return self.cluster.start(name, ["env", *how, *command])

    def start_broker(self, how=()):
        broker = self.start_ignoring_or_blocking_signals(how, "musterd",
                                                         self.cluster.broker_command())
        ready = broker.wait_ready(READY)
        self.cluster.endpoints = dict(zip(("frontend", "backend", "feed"), ready.groups()))
        return broker

    def start_worker(self, how, *flags, **more):
        command = self.cluster.worker_command(*flags, name="worker", slots=1, **more)
        worker = self.start_ignoring_or_blocking_signals(how, "worker", command)
        worker.wait_ready(WORKER_READY)
        return worker

    def start_wait_command(self, how, job):
        """Starts `muster wait JOB`, and returns it once it has connected to the broker."""
        client = self.cluster.client()
        before = client.stats()["clients"]
        program = self.start_ignoring_or_blocking_signals(how, "wait",
                                                          self.cluster.muster_command("wait", job))
        wait_for(lambda: client.stats()["clients"] > before, "it is connected")
        return program

    def test_broker_can_be_stopped(self):
        for how in (IGNORED, BLOCKED, BOTH):
            with self.subTest(how):
                self.assertEqual(self.start_broker(how).stop(), 0)

    def test_worker_sees_commands_end_and_can_be_stopped(self):
        self.start_broker()
        serve = '--serve=served=exec /usr/bin/python3 "$HANDLERS/serve.py"'
        for how in (IGNORED, BLOCKED, BOTH):
            with self.subTest(how):
                worker = self.start_worker(how, serve, kinds={"see": SIGNALS, "slow": "sleep 1000"})
                job = self.json("submit", "see", "--wait")
                self.assertEqual(job["result"], f"SigBlk:{0:016x}SigIgn:{0:016x}")
                job = self.json("submit", "slow", "--run-timeout", "200ms", "--max-attempts", "1",
                                "--wait", status=1)
                self.assertEqual(job["error"]["code"], "timeout")
                self.assertEqual(worker.stop(), 0)

    def test_command_line_can_be_stopped(self):
        self.start_broker()
        job = self.submit("nobody")
        for how in (IGNORED, BLOCKED, BOTH):
            with self.subTest(how):
                self.assertEqual(self.start_wait_command(how, job).stop(), -signal.SIGTERM)

    def test_nohup_outlives_a_terminal(self):
        nohup = ["--ignore-signal=HUP"]
        broker = self.start_broker(nohup)
        worker = self.start_worker(nohup, kinds={"see": SIGNALS, "gate": GATE})
        job = self.submit("gate")
        self.wait_handled("start", job)
        wait = self.start_wait_command(nohup, job)
        for program in (broker, worker, wait):
            program.signal(signal.SIGHUP)
        self.cluster.open_gate("a")
        self.assertEqual(wait.wait(), 0)
        self.assertEqual(self.json("submit", "see", "--wait")["result"],
                         f"SigBlk:{0:016x}SigIgn:{0:016x}")
        self.assertEqual((worker.stop(), broker.stop()), (0, 0))

    def test_background_of_a_shell(self):
        """In a shell's background, SIGINT is ignored. It still stops the programs that are
        documented to stop on it, and no others."""
        background = ["--ignore-signal=INT,QUIT"]
        broker = self.start_broker(background)
        worker = self.start_worker(background, kinds={"gate": GATE})
        job = self.submit("gate")
        self.wait_handled("start", job)
        wait = self.start_wait_command(background, job)
        wait.signal(signal.SIGINT)
        self.cluster.open_gate("a")
        self.assertEqual(wait.wait(), 0)
        for program in (worker, broker):
            program.signal(signal.SIGINT)
            self.assertEqual(program.wait(), 0)


if __name__ == "__main__":
    main()

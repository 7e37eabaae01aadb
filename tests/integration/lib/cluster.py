"""A broker, workers and command lines in a temporary folder."""
import contextlib
import json
import os
import pathlib
import shlex
import shutil
import signal
import subprocess
import tempfile
import unittest
import uuid

from lib import wire
from lib.handler_log import read_log
from lib.programs import NotReady, Program, bin_folder, marked, preload, wait_for

READY = r"^musterd: ready frontend=(\S+) backend=(\S+) feed=(\S+)$"
WORKER_READY = r"^muster-worker: ready name=(\S+) session=(\S+) slots=(\d+)$"
CHILD_WORKER_FLAG = "--app-fd="
# Each test uses its own address. After its broker has stopped, no other test can get the port and
# receive messages from this test's clients.
ADDRESS = f"127.{64 + (os.getpid() >> 16)}.{os.getpid() >> 8 & 255}.{os.getpid() & 255}"
ANYWHERE = dict.fromkeys(("frontend", "backend", "feed"), f"tcp://{ADDRESS}:*")
# A short lease makes tests quick, but it must survive scheduling delays on a busy machine. So must
# the health check: other processes may occupy the disk for a while.
QUICK = {"heartbeat": "200ms", "lease": "2s", "restart-grace": "3s", "commit-limit": "20s"}
MAX_PAYLOAD = 4 << 20  # the broker's default
LARGEST_TEXT = "x" * (MAX_PAYLOAD - 5)  # msgpack adds a header
# For tests of what happens beyond the limit, which then need less data.
SMALL_PAYLOAD = {"max-payload": "256KiB"}
HANDLERS = pathlib.Path(__file__).resolve().parents[1] / "handlers"


class Answer:
    """Exit status and output of a command."""

    def __init__(self, command, status, out, err):
        self.command, self.status, self.out, self.err = command, status, out, err
        self.printed = out + err

    def json(self):
        try:
            return json.loads(self.out)
        except ValueError:
            raise AssertionError(f"no JSON: {self!r}") from None

    def error(self):
        """The JSON error: the last line of stderr."""
        try:
            return json.loads(self.err.strip().splitlines()[-1])
        except (ValueError, IndexError):
            raise AssertionError(f"no JSON error: {self!r}") from None

    def __repr__(self):
        return (f"{shlex.join(self.command)}: status {self.status}\n"
                f"  stdout: {self.out[:3000]}\n  stderr: {self.err[:3000]}")


class Cluster:
    def __init__(self):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="muster-test-"))
        self.marker = f"MUSTER_TEST={uuid.uuid4()}"
        self.environment = dict([self.marker.split("=")])
        self.programs = []
        self.peers = []
        self.key = None  # the default for raw peers
        self.broker = None
        self.settings = dict(QUICK)
        self.endpoints = dict(ANYWHERE)
        self.data = self.folder / "data"
        self.handler_log = self.folder / "handlers"
        self.handler_log.touch()
        self.environment["HANDLER_LOG"] = str(self.handler_log)
        self.environment["HANDLERS"] = str(HANDLERS)
        self.environment["GATES"] = str(self.folder)
        self.environment["TERM"] = "xterm"  # CI systems may set "dumb".
        self.started = 0

    # ---- programs ----

    def placed(self, name, command):
        """The command that starts this program here."""
        return command

    def start(self, name, command, environment=None, **more):
        self.started += 1
        program = Program(name, self.placed(name, command), self.folder,
                          {**self.environment, **(environment or {})}, **more)
        self.programs.append(program)
        return program

    def broker_command(self, **settings):
        """In names of settings, _ stands for -. None omits a setting."""
        asked = {key.replace("_", "-"): value for key, value in settings.items()}
        merged = {"data": self.data, **self.endpoints, **self.settings, **asked}
        flags = [f"--{key}={value}" for key, value in merged.items() if value is not None]
        return [bin_folder() / "musterd", *flags]

    def start_broker(self, name="musterd", environment=None, **settings):
        """The first start uses free ports, later ones the same ports again.
        environment: additional variables for this broker alone."""
        def tried():
            program = self.start(name, self.broker_command(**settings), environment)
            try:
                return program, program.wait_ready(READY)
            except NotReady as error:
                # While the broker was down, another connection may have taken the port.
                if error.status != 4 or "*" in "".join(self.endpoints.values()):
                    raise
                return None
        self.broker, ready = wait_for(tried, "the broker at its former ports")
        self.endpoints = dict(zip(("frontend", "backend", "feed"), ready.groups()))
        return self.broker

    def restart_broker(self, **settings):
        """Ends the broker with kill -9 and starts it again."""
        self.broker.kill()
        return self.start_broker(**settings)

    def worker_command(self, *flags, name, kinds=None, queues=(), slots=4):
        command = [bin_folder() / "muster-worker", f"--broker={self.endpoints['backend']}",
                   f"--name={name}", f"--slots={slots}"]
        command += [f"--queue={queue}" for queue in queues]
        command += [f"--exec={kind}={shell}" for kind, shell in (kinds or {}).items()]
        return command + list(flags)

    def start_worker(self, *flags, name="worker", wait=True, environment=None, **more):
        """kinds: {kind: command}; environment: additional variables for its handlers."""
        program = self.start(name, self.worker_command(*flags, name=name, **more),
                             {"WORKER": name, **(environment or {})})
        if wait:
            program.wait_ready(WORKER_READY)
        return program

    def muster_command(self, *words):
        command = [bin_folder() / "muster"]
        if "--broker" not in words:
            command.append(f"--broker={self.endpoints['frontend']}")
        return [str(word) for word in [*command, *words]]

    def muster(self, *words, **more):
        return self.run_command(self.placed("muster", self.muster_command(*words)), **more)

    def run_command(self, words, stdin=None, environment=None, timeout=60, user=None):
        """Runs one of our programs and waits for its end."""
        command = [str(word) for word in words]
        settings = {**os.environ, "ASAN_OPTIONS": "exitcode=99", "LSAN_OPTIONS": "exitcode=99",
                    **self.environment, **(environment or {})}
        done = subprocess.run(command, input=stdin, capture_output=True, text=True, env=settings,
                              timeout=timeout, cwd=self.folder, check=False, user=user,
                              stdin=subprocess.DEVNULL if stdin is None else None)
        answer = Answer(command, done.returncode, done.stdout, done.stderr)
        if done.returncode in (99, -signal.SIGABRT, -signal.SIGSEGV):
            raise AssertionError(f"it crashed: {answer!r}")
        return answer

    def start_muster(self, name, *words, **more):
        """Starts a command without waiting for its end."""
        return self.start(name, self.muster_command(*words), **more)

    # ---- raw peers ----

    def client(self, key=None, hello=True, **more):
        peer = wire.Client(self.endpoints["frontend"], key=key or self.key)
        self.peers.append(peer)
        return peer.hello(**more) if hello else peer

    def raw_worker(self, hello=True, key=None, **more):
        peer = wire.Worker(self.endpoints["backend"], key=key or self.key)
        self.peers.append(peer)
        return peer.hello(**more) if hello else peer

    # ---- handlers ----

    def handled(self):
        """The handlers' log as lists of words."""
        return read_log(self.handler_log)

    def open_gate(self, name="gate"):
        """Lets handlers that run `gate.sh NAME` continue."""
        (self.folder / name).touch()

    # ---- the end ----

    def kill_leftovers(self, command_part="", on_found=None):
        """Waits for the processes whose command contains this text to exit. Kills those that do
        not, and returns them as problems. `on_found` gets their IDs each time that some remain."""
        def leftovers():
            found = {pid: words for pid, words in marked(self.marker) if command_part in words}
            if found and on_found:
                on_found(set(found))
            return found

        wrong = []
        try:
            wait_for(lambda: not leftovers(), "", timeout=10)
        except AssertionError:
            for pid, command in leftovers().items():
                wrong.append(f"left over: {pid} {command}")
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
        return wrong

    def end_child_workers(self):
        """Kills the applications that started their own worker, and returns leftover workers. The
        broker must still be running, because such a worker delivers its replies before it exits."""
        def kill_applications(workers):
            for program in self.programs:
                if workers.intersection(program.tree()):
                    program.kill()

        # An application that is still loading may start its worker during the wait.
        return self.kill_leftovers(CHILD_WORKER_FLAG, kill_applications)

    def close(self):
        """Ends everything, and returns problems: sanitizer reports and leftover processes."""
        for peer in self.peers:
            peer.close()
        wrong = self.end_child_workers()
        for program in reversed(self.programs):
            program.signal(signal.SIGCONT)
            program.kill()
        wrong += self.kill_leftovers()
        for name in dict.fromkeys(program.name for program in self.programs):
            program = next(one for one in self.programs if one.name == name)
            report = program.sanitizer_report()
            if report:
                wrong.append(f"{name} says:\n{report}")
        return wrong

    def logs(self, lines=40):
        text = []
        for name in dict.fromkeys(program.name for program in self.programs):
            for suffix in ("out", "log"):
                path = self.folder / f"{name}.{suffix}"
                tail = path.read_text(errors="replace").splitlines()[-lines:]
                if tail:
                    text.append(f"---- {path.name}\n" + "\n".join(tail))
        return "\n".join(text)

    def look(self):
        """The broker's state, printed when a test fails."""
        try:
            client = self.client()
            jobs = [str({key: value for key, value in job.items() if value})[:200]
                    for job in client.all_jobs()[:20]]
            parts = [("stats", client.stats()), ("queues", client.ask("QUEUES")[0]),
                     ("workers", client.ask("WORKERS")[0]), ("jobs", "\n".join(jobs))]
            return "".join(f"---- {name}\n{text}\n" for name, text in parts)
        except (AssertionError, OSError, wire.zmq.ZMQError) as error:
            return f"---- the broker does not answer: {error}\n"

    def remove(self):
        shutil.rmtree(self.folder, ignore_errors=True)


class Case(unittest.TestCase):
    """A test with its own cluster; `settings` are for the broker."""

    settings = {}
    broker_first = True
    musterd_timeout = 60  # seconds for musterd() and run_musterd()

    def make_cluster(self):
        return Cluster()

    def setUp(self):
        self.cluster = self.make_cluster()
        self.cluster.settings.update(self.settings)
        self.addCleanup(self.end_cluster)
        if self.broker_first:
            self.cluster.start_broker()

    def end_cluster(self):
        result = self._outcome.result
        failed = any(getattr(test, "test_case", test) is self  # A subtest names its case there.
                     for test, _ in result.failures + result.errors)
        state = self.cluster.look() if failed else ""
        wrong = self.cluster.close()
        if wrong or failed:
            print(f"\n======== {self.id()}\n{self.cluster.logs()}\n{state}========", flush=True)
        self.cluster.remove()
        self.assertFalse(wrong, "\n".join(wrong))

    # ---- shortcuts ----

    def muster(self, *words, status=0, **more):
        answer = self.cluster.muster(*words, **more)
        self.assertEqual(answer.status, status, repr(answer))
        return answer

    def json(self, *words, **more):
        return self.muster("--json", *words, **more).json()

    def musterd(self, *flags, program=None, **more):
        """Runs musterd to its end with only these flags, and returns (status, stdout, stderr)."""
        own_data = {"STATE_DIRECTORY": str(self.cluster.folder / "state")}  # if --data is missing
        answer = self.cluster.run_command([program or bin_folder() / "musterd", *flags],
                                          environment=own_data, timeout=self.musterd_timeout,
                                          **more)
        return answer.status, answer.out, answer.err

    def run_musterd(self, *flags, status=0, **settings):
        """Runs a command such as --verify with the version and the settings of the cluster's
        broker, and returns its Answer."""
        command = self.cluster.placed("musterd", self.cluster.broker_command(**settings))
        answer = self.cluster.run_command([*command, *flags], timeout=self.musterd_timeout)
        self.assertEqual(answer.status, status, repr(answer))
        return answer

    def paste(self, command):
        """Runs in a shell what a program has told to type."""
        path = f"{bin_folder()}:{os.environ['PATH']}"
        subprocess.run(command, shell=True, check=True, stdout=subprocess.DEVNULL,
                       cwd=self.cluster.folder, env={**os.environ, "PATH": path})

    def muster_soon(self, told, *words, status=6, **more):
        """Runs a command with a short --timeout, and expects this error. On a busy machine the time
        may be over before the broker has answered anything: then the command has more of it."""
        for limit in ("300ms", "2s", "10s"):
            answer = self.cluster.muster("--timeout", limit, *words, **more)
            if told in answer.err:
                break
        self.assertIn(told, answer.err)
        self.assertEqual(answer.status, status, repr(answer))
        return answer

    def submit(self, *words, **more):
        """Submits a job and returns its ID."""
        return self.json("submit", *words, **more)["id"]

    def show(self, job):
        return self.json("show", job)

    def wait_state(self, job, *states, timeout=30):
        """Waits until the job is in one of these states, and returns it."""
        seen = {}

        def reached():
            seen.update(self.show(job))
            return seen["state"] in states and dict(seen)
        return wait_for(reached, lambda: f"{job} in {states}: {seen}", timeout)

    def restart_broker_with_sync_hold(self) -> pathlib.Path:
        """Returns a file. While it exists, the broker's syncs wait."""
        hold = self.cluster.folder / "hold"
        self.cluster.broker.stop()
        self.cluster.start_broker(environment=preload("hold_sync", HOLD_SYNC_FILE=str(hold)))
        return hold

    def let_jobs_start_without_a_write(self) -> None:
        """Adds free slots, which let the broker's mark cover all jobs."""
        self.cluster.start_worker(kinds={"other": "true"}, name="idle", slots=400)

    def wait_handled(self, *words, count=1, timeout=30):
        """Waits until the handlers' log has `count` lines that begin with these words."""
        def lines():
            found = [line for line in self.cluster.handled() if line[:len(words)] == list(words)]
            return len(found) >= count and found
        return wait_for(lines, lambda: f"{count} x {words}: {self.cluster.handled()[-20:]}",
                        timeout)

"""Our processes: each in its own process group, with deadlines for waiting, and always ended."""
import contextlib
import ctypes
import glob
import itertools
import json
import os
import pathlib
import random
import re
import signal
import socket
import subprocess
import time

SHORTEST_PAUSE, LONGEST_PAUSE = 0.02, 0.3  # seconds between two looks
PATIENCE = 30.0  # seconds that a program with sanitizers may need on a busy machine
NO_QUARANTINE = {"ASAN_OPTIONS": "exitcode=99:quarantine_size_mb=0"}  # It would hold freed memory.
SANITIZER = re.compile(r"(ERROR|SUMMARY): \w+Sanitizer|runtime error:|Assertion .* failed")
PR_SET_PDEATHSIG = 1
GIVEN_PORTS = pathlib.Path("/proc/sys/net/ipv4/ip_local_port_range")
# For a crash that is not SIGKILL, which a worker takes for a lack of memory. Neither Python nor
# Ruby handles this signal, and it leaves no core file.
CRASH_SIGNAL = signal.SIGPROF
LIBC = ctypes.CDLL(None)


def bin_folder():
    return pathlib.Path(os.environ["MUSTER_BIN"]).resolve()


def quiet_time():
    """A clock in seconds that stops while processes wait for a CPU. Upper limits for a program's
    time use it, so that other load on the machine does not matter."""
    waited = 0
    with contextlib.suppress(OSError), open("/proc/pressure/cpu", encoding="ascii") as pressure:
        waited = int(pressure.readline().rpartition("total=")[2])
    return time.monotonic() - waited / 1e6


def free_ports(count, address="127.0.0.1"):
    """For programs that have to know their port before they start. The system gives none of these
    to connections: they stay free until the program listens, and while it restarts."""
    lowest, highest = map(int, GIVEN_PORTS.read_text().split())
    others = [port for port in range(10000, 65536) if not lowest <= port <= highest]
    ports = set()
    while len(ports) < count:
        port = random.choice(others or range(10000, 65536))
        with contextlib.suppress(OSError), socket.create_server((address, port)):
            ports.add(port)
    return list(ports)


def json_lines(text):
    """The objects in a program's output so far. The last line may not be complete yet."""
    return [json.loads(line) for line in text.split("\n")[:-1]]


def save_atomically(path: pathlib.Path, text: str) -> None:
    """Saves a file as many editors do: writes it under another name, and then renames it. A program
    that reads it meanwhile gets the old text or the new one."""
    draft = path.with_name(".saving")
    draft.write_text(text)
    draft.rename(path)


def wait_for(condition, what, timeout=PATIENCE):
    """Waits until condition() is true, and returns its value. `what` names it in the error after
    the deadline. The CPU is for what is awaited: it pauses for twice the time that a look took,
    and longer each time, up to eight times."""
    deadline = time.monotonic() + timeout
    for looks in itertools.count(1):
        began = time.monotonic()
        value = condition()
        if value:
            return value
        if time.monotonic() > deadline:
            text = what() if callable(what) else what
            raise AssertionError(f"after {timeout} s still not: {text}")
        took = time.monotonic() - began
        time.sleep(min(max(SHORTEST_PAUSE, min(2 * looks, 8) * took), LONGEST_PAUSE))


def let_time_pass(seconds, reason):
    """Sleeps, where time itself is what a test needs: the length of an outage, or the moment of a
    kill. `reason` tells the reader why. For anything that can be observed, use wait_for()."""
    assert reason, "a sleep needs a reason"
    time.sleep(max(seconds, 0))


def preloaded(library, **more):
    """The environment for a program that preloads this library. AddressSanitizer wants to be loaded
    first, but accepts the second place. LD_PRELOAD cannot name a path with a space."""
    options = "exitcode=99:allocator_may_return_null=1:verify_asan_link_order=0"
    folder, name = os.path.split(library)
    if "LD_LIBRARY_PATH" in more:
        folder = f"{more.pop('LD_LIBRARY_PATH')}:{folder}"
    return {"LD_PRELOAD": name, "LD_LIBRARY_PATH": folder, "ASAN_OPTIONS": options, **more}


def build_folder() -> pathlib.Path:
    """The build that the tests belong to. ctest names it, since the programs may come from another
    one, which has no tests and installs into other folders."""
    return pathlib.Path(os.environ.get("TEST_BUILD") or bin_folder().parent)


def preload_library(name: str) -> pathlib.Path:
    """The library that is built from tests/lib/NAME.c."""
    return build_folder() / f"tests/lib{name}.so"


def preload(name: str, **variables: str) -> dict[str, str]:
    """The environment for a program that preloads tests/lib/NAME.c."""
    return preloaded(str(preload_library(name)), **variables)


def die_with_us():
    """Runs in the child: it ends when the test process ends, for whatever reason."""
    LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)


class Program:
    """One process, whose output goes to files in the test's folder."""

    def __init__(self, name, command, folder, environment=None, stdin=None, cwd=None):
        self.name = name
        self.command = [str(word) for word in command]
        self.out_path = folder / f"{name}.out"
        self.log_path = folder / f"{name}.log"
        settings = {**os.environ, "ASAN_OPTIONS": "exitcode=99:allocator_may_return_null=1",
                    "LSAN_OPTIONS": "exitcode=99", **(environment or {})}
        with open(self.out_path, "ab") as out, open(self.log_path, "ab") as log:
            self.out_start, self.log_start = out.tell(), log.tell()
            self.process = subprocess.Popen(
                self.command, stdin=stdin or subprocess.DEVNULL, stdout=out, stderr=log,
                env=settings, start_new_session=True, cwd=cwd or folder, preexec_fn=die_with_us)
        self.pid = self.process.pid

    def out(self):
        return self.out_path.read_text(errors="replace")[self.out_start:]

    def log(self):
        return self.log_path.read_text(errors="replace")[self.log_start:]

    def peak_memory(self):
        """The most bytes that the process has had in memory."""
        status = pathlib.Path(f"/proc/{self.pid}/status").read_text(encoding="utf-8")
        return int(re.search(r"VmHWM:\s+(\d+) kB", status)[1]) << 10

    def processor_time(self):
        """The seconds that the process has run so far, in user and kernel mode."""
        stat = pathlib.Path(f"/proc/{self.pid}/stat").read_text(encoding="utf-8")
        user, kernel = stat.rpartition(")")[2].split()[11:13]
        return (int(user) + int(kernel)) / os.sysconf("SC_CLK_TCK")

    def alive(self):
        return self.process.poll() is None

    def signal(self, number):
        if self.alive():
            os.kill(self.pid, number)

    def tree(self):
        """Its process ID, and those of all its descendants."""
        pids = [self.pid]
        for pid in pids:
            # Unlike Path.glob(), this does not raise if the process exits meanwhile.
            for file in glob.glob(f"/proc/{pid}/task/*/children"):
                with contextlib.suppress(OSError):
                    pids += map(int, pathlib.Path(file).read_text().split())
        return pids

    def signal_tree(self, number):
        """Signals it and all its descendants, some of which may end with their parent first."""
        for pid in self.tree():
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)

    def kill(self):
        """Sends SIGKILL to this process only; under ./run coverage, a broker saves its counts."""
        try:  # see tests/coverage/save_counts.c
            with open(f"{os.environ['MUSTER_UNSAVED']}/{self.pid}", "r+b", buffering=0) as pipe:
                pipe.write(b"x")
            self.signal(signal.SIGCONT)
        except (KeyError, OSError):
            self.signal(signal.SIGKILL)
        return self.wait()

    def anonymous_bytes(self):
        """Returns the memory that no file backs; 0 if the program has ended."""
        with contextlib.suppress(OSError):
            status = pathlib.Path(f"/proc/{self.pid}/status").read_text(encoding="ascii")
            return 1024 * sum(map(int, re.findall(r"RssAnon:\s*(\d+)", status)))
        return 0

    def own_time(self):
        """A clock in seconds that stops while this process's main thread waits for a CPU."""
        waited = 0
        with contextlib.suppress(OSError):
            waited = int(pathlib.Path(f"/proc/{self.pid}/schedstat").read_text().split()[1])
        return time.monotonic() - waited / 1e9

    def wait(self, timeout=PATIENCE):
        """Waits for the exit status; a negative one is the signal that ended it. The timeout is in
        own_time(), because other tests can leave a program a tenth of a CPU."""
        deadline, left = self.own_time() + timeout, timeout
        while left >= 0:
            with contextlib.suppress(subprocess.TimeoutExpired):
                return self.process.wait(left)
            left = deadline - self.own_time()
        raise AssertionError(f"{self.name} still runs after {timeout} s\n{self.tail()}")

    def stop(self, timeout=PATIENCE):
        self.signal(signal.SIGTERM)
        return self.wait(timeout)

    def wait_ready(self, pattern, count=1, timeout=PATIENCE):
        """Waits for the count-th matching line of stdout, and returns the match."""
        def found():
            matches = list(re.finditer(pattern, self.out(), re.M))
            if len(matches) >= count:
                return matches[count - 1]
            if not self.alive() and not re.search(pattern, self.out(), re.M):
                raise NotReady(self)
            return None
        return wait_for(found, lambda: f"{self.name} ready\n{self.tail()}", timeout)

    def tail(self, lines=25):
        return "\n".join(f"    {line}" for line in self.log().splitlines()[-lines:])

    def sanitizer_report(self):
        """The report of a sanitizer or assertion, or None."""
        text = self.log_path.read_text(errors="replace")
        found = SANITIZER.search(text)
        return text[found.start():found.start() + 4000] if found else None


class NotReady(AssertionError):
    """The program exited before it was ready."""

    def __init__(self, program):
        super().__init__(f"{program.name} ended with {program.process.returncode} before it was "
                         f"ready\n{program.tail()}")
        self.status = program.process.returncode


def alive(pid):
    """Whether any thread of a process runs. Until the last ends, it keeps its files and locks."""
    try:
        status = pathlib.Path(f"/proc/{pid}/status").read_text(errors="replace")
    except OSError:
        return False
    return "State:\tZ" not in status or "Threads:\t1\n" not in status


def marked(marker):
    """(pid, command) of all processes that have this environment variable."""
    found = []
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open(f"/proc/{pid}/environ", "rb", buffering=0) as environ:
                variables = environ.read().split(b"\0")
            if marker.encode() in variables:
                words = pathlib.Path(f"/proc/{pid}/cmdline").read_bytes().split(b"\0")
                found.append((int(pid), b" ".join(words).decode(errors="replace")))
        except OSError:
            pass  # it has ended, or belongs to another user
    return found

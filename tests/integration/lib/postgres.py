"""A PostgreSQL server for one test, in a temporary folder and with only a unix socket. Run as a
program, this file prints the server's address and keeps it running until stdin is closed. With
--installed, it only says by its exit status whether there is a server to start."""
import contextlib
import ctypes
import fcntl
import glob
import os
import pathlib
import pwd
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import unittest

# Debian's client package has the same folder, so only initdb shows that the server is installed.
INITDB = max(glob.glob("/usr/lib/postgresql/*/bin/initdb"), default=shutil.which("initdb") or "")
# PGBIN selects the programs of another version of PostgreSQL.
BINARIES = os.environ.get("PGBIN") or os.path.dirname(INITDB)
BUILD = pathlib.Path(__file__).resolve().parents[3] / "build"
KEPT = str(BUILD / f"postgresql-{pathlib.Path(BINARIES).parent.name}")
# Turning fsync off is safe, because these tests crash processes and never the machine.
SETTINGS = {"listen_addresses": "", "fsync": "off", "shared_buffers": "32MB",
            "max_connections": "40", "log_min_messages": "fatal"}


PR_SET_PDEATHSIG = 1


def die_with_parent():
    """Makes the kernel send SIGQUIT to this child process when the test's process ends."""
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGQUIT)


def non_root_user_args():
    """Returns the arguments for subprocess that switch from root to another user, because
    PostgreSQL refuses to run as root."""
    if os.geteuid() != 0:
        return {}
    names = [user.pw_name for user in pwd.getpwall()]
    user = pwd.getpwnam("postgres" if "postgres" in names else "nobody")
    return {"user": user.pw_uid, "group": user.pw_gid, "extra_groups": []}


def make_socket_folder(prefix):
    """Creates a folder in /tmp for a unix socket. A socket's path may have only 107 bytes, and
    TMPDIR or the clone may have a longer one."""
    return tempfile.mkdtemp(prefix=prefix, dir="/tmp")


def accessible_folder_or_tmp(folder):
    """Returns `folder` if the server's user may enter it, and otherwise /var/tmp, which is on a
    disk too."""
    closed = subprocess.run(["test", "-x", folder], check=False, cwd="/",
                            **non_root_user_args()).returncode
    return "/var/tmp" if closed else folder


class Session:
    """A psql connection that stays open between statements, as an application's does."""

    END = "-- the end --"

    def __init__(self, address):
        self.psql = subprocess.Popen([f"{BINARIES}/psql", "-XqAt", address], text=True,
                                     stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def sql(self, text):
        """Runs SQL, and returns one string for each row. Errors go to the test's output."""
        self.psql.stdin.write(f"{text};\n\\echo {self.END}\n")
        self.psql.stdin.flush()
        return list(iter(lambda: self.psql.stdout.readline().rstrip("\n"), self.END))

    def close(self):
        self.psql.stdin.close()
        self.psql.stdout.close()
        self.psql.wait(60)


class Postgres:
    """A running server. With `primary`, it is a replica of that server. `parent` is the folder in
    which its data directory is created. `environment` has additional variables for it."""

    def __init__(self, parent=None, primary=None, environment=None, **settings):
        if not BINARIES:
            raise unittest.SkipTest("PostgreSQL is not installed")
        self.environment = environment or {}
        self.folder = make_socket_folder("muster-pg-")
        self.home = (tempfile.mkdtemp(dir=accessible_folder_or_tmp(parent)) if parent
                     else self.folder)
        self.data = f"{self.home}/data"
        self.settings = {**SETTINGS, **settings}
        self.address = self.address_of("postgres")
        self.socket = f"{self.folder}/.s.PGSQL.5432"
        self.user = non_root_user_args()
        self.process = None
        if self.user:
            for folder in (self.folder, self.home):
                os.chown(folder, self.user["user"], self.user["group"])
        if primary:
            self.run_tool("pg_basebackup", "-d", primary.address, "-R", "-c", "fast", "--no-sync")
        else:
            self.make_data_directory()
        self.start()

    def run_tool(self, program, *words):
        subprocess.run([f"{BINARIES}/{program}", *words, "-D", self.data], check=True,
                       stdout=subprocess.DEVNULL, cwd="/", **self.user)

    def make_data_directory(self):
        """Creates the data directory. initdb would take most of a small test's time, so its result
        is cached in the build folder."""
        BUILD.mkdir(exist_ok=True)
        with open(f"{KEPT}.lock", "w", encoding="ascii") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            if not os.path.exists(KEPT):
                self.run_tool("initdb", "-U", "muster", "-A", "trust", "-E", "UTF8", "--locale=C",
                              "--no-sync")
                shutil.rmtree(f"{KEPT}.new", ignore_errors=True)
                shutil.copytree(self.data, f"{KEPT}.new")
                os.rename(f"{KEPT}.new", KEPT)
                return
        shutil.copytree(KEPT, self.data)
        if self.user:
            for folder, _, files in os.walk(self.data):
                for name in ["", *files]:
                    os.chown(os.path.join(folder, name), self.user["user"], self.user["group"])

    def address_of(self, database):
        return f"postgresql://muster@/{database}?host={self.folder}"

    def start(self, **settings):
        words = [f"--{key}={value}" for key, value in {**self.settings, **settings}.items()]
        with open(f"{self.folder}/log", "a", encoding="utf-8") as log:
            self.process = subprocess.Popen(
                [f"{BINARIES}/postgres", "-D", self.data, "-k", self.folder, *words],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd="/",
                env={**os.environ, **self.environment}, preexec_fn=die_with_parent, **self.user)
        until = time.monotonic() + 60
        while subprocess.run([f"{BINARIES}/pg_isready", "-q", "-h", self.folder],
                             check=False).returncode:
            if self.process.poll() is not None or time.monotonic() > until:
                with open(f"{self.folder}/log", encoding="utf-8") as log:
                    raise RuntimeError("PostgreSQL does not start: " + log.read()[-2000:])
            time.sleep(0.02)

    def stop(self, how=signal.SIGQUIT):
        """Stops the server: at once, like a crash, with SIGQUIT or SIGKILL, and cleanly with
        SIGINT."""
        family = self.process_ids()
        self.process.send_signal(how)
        self.process.wait(60)
        while any(os.path.exists(f"/proc/{pid}") for pid in family):
            time.sleep(0.01)  # The children exit when they notice that the server is gone.

    def process_ids(self):
        """Returns the process IDs of the server and its children."""
        family = [self.process.pid]
        for entry in glob.glob("/proc/[0-9]*/stat"):
            with contextlib.suppress(OSError), open(entry, encoding="utf-8") as stat:
                pid, rest = stat.read().split(" ", 1)
                if int(rest.rpartition(") ")[2].split()[1]) == self.process.pid:
                    family.append(int(pid))
        return family

    def signal_all(self, number):
        for pid in self.process_ids():
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)

    def start_psql(self, database):
        """Starts a psql that keeps running and reads statements from its stdin."""
        return subprocess.Popen([f"{BINARIES}/psql", "-XqAt", self.address_of(database)],
                                stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                                preexec_fn=die_with_parent)

    def sql(self, text, database="postgres"):
        """Runs SQL, and returns psql's output, with one line for each row. Raises on an error."""
        done = subprocess.run([f"{BINARIES}/psql", "-XqAt", "-v", "ON_ERROR_STOP=1", "-c", text,
                               self.address_of(database)], check=False, capture_output=True,
                              text=True)
        if done.returncode:
            raise RuntimeError(f"{text}: {done.stderr}")
        return done.stdout.strip()

    def close(self):
        if self.process.poll() is None:
            self.signal_all(signal.SIGCONT)
            self.stop()
        for folder in (self.folder, self.home):
            shutil.rmtree(folder, ignore_errors=True)


class Pooler:
    """A PgBouncer in front of `server`, in transaction mode unless the settings say otherwise."""

    program = shutil.which("pgbouncer") or "/usr/sbin/pgbouncer"

    def __init__(self, server, **more):
        self.folder = make_socket_folder("muster-pool-")
        if server.user:
            os.chown(self.folder, server.user["user"], server.user["group"])
        settings = {"unix_socket_dir": self.folder, "listen_port": 6432, "auth_type": "any",
                    "pool_mode": "transaction", "logfile": f"{self.folder}/log", **more}
        with open(f"{self.folder}/ini", "w", encoding="utf-8") as ini:
            ini.write(f"[databases]\n* = host={server.folder} user=muster\n[pgbouncer]\n")
            ini.writelines(f"{key} = {value}\n" for key, value in settings.items())
        self.socket = f"{self.folder}/.s.PGSQL.6432"
        self.process = subprocess.Popen([self.program, "-q", f"{self.folder}/ini"], cwd="/",
                                        preexec_fn=die_with_parent, **server.user)
        while not os.path.exists(self.socket):
            if self.process.poll() is not None:
                raise RuntimeError("PgBouncer does not start")
            time.sleep(0.02)

    def address_of(self, database):
        return f"postgresql://muster@/{database}?host={self.folder}&port=6432"

    def close(self):
        self.process.kill()
        self.process.wait()
        shutil.rmtree(self.folder, ignore_errors=True)


def main():
    if sys.argv[1:] == ["--installed"]:
        sys.exit(0 if BINARIES else 1)
    server = Postgres()
    try:
        print(server.address, flush=True)
        sys.stdin.read()
    finally:
        server.close()


if __name__ == "__main__":
    main()

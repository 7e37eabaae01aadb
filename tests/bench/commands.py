"""Benchmarks with a process for each job: muster-worker --exec, and for comparison xargs, which
does nothing but start processes."""
import contextlib
import json
import os
import re
import subprocess
import time

import servers

START_S = 30
ANYWHERE = "tcp://127.0.0.1:*"


@contextlib.contextmanager
def running_program(command, folder, env):
    """Starts a program, yields its PID and its "ready" line, and stops it afterwards."""
    log = folder / f"{os.path.basename(command[0])}.log"
    with open(log, "wb") as out:
        process = servers.start([str(word) for word in command], out, env)
    try:
        until = time.monotonic() + START_S
        while not (ready := re.search(r"^\S+: ready .*\n", log.read_text(), re.M)):
            if process.poll() is not None or time.monotonic() > until:
                raise servers.Failed(f"{command[0]} does not start: {log.read_text()[-500:]}")
            time.sleep(0.01)
        yield process.pid, ready[0]
    finally:
        servers.stop(process)


@contextlib.contextmanager
def running_broker(programs, folder):
    """Runs a broker, and yields the environment for its clients and workers."""
    command = [programs / "musterd", f"--data={folder}/data", f"--frontend={ANYWHERE}",
               f"--backend={ANYWHERE}", f"--feed={ANYWHERE}"]
    with running_program(command, folder, None) as (pid, ready):
        ends = dict(re.findall(r"(\w+)=(tcp:\S+)", ready))
        yield {**os.environ, "MUSTER_BROKER": ends["frontend"], "MUSTER_BACKEND": ends["backend"],
               "BROKER_PID": str(pid)}


def measure_muster(programs, folder, command, jobs, seconds):
    """Jobs a second, from the first submit to the last end."""
    with running_broker(programs, folder) as env:
        submit = [str(programs / "muster"), "submit"]
        (folder / "jobs").write_text('{"kind": "x"}\n' * (jobs - 1))
        with running_program([programs / "muster-worker", f"--exec=x={command}"], folder, env):
            begin = time.monotonic()
            if jobs > 1:
                servers.call([*submit, "--file", str(folder / "jobs")], seconds, env)
            servers.call([*submit, "x", "--priority", "9", "--wait"], seconds, env)  # the last one
            took = time.monotonic() - begin
        # The worker has ended, and whatever ran beside the last job with it.
        [queue] = json.loads(servers.call([str(programs / "muster"), "--json", "queues"], 60, env))
        if queue["completed"] != jobs:
            raise servers.Failed(f"of {jobs} jobs {queue['completed']} were completed")
        return jobs / took


def measure_xargs(words, jobs, seconds):
    """Returns the processes a second that xargs runs, with as many at once as a worker has
    slots."""
    at_once = len(os.sched_getaffinity(0))
    begin = time.monotonic()
    try:
        done = subprocess.run(["xargs", f"-P{at_once}", "-n1", *words], input=b"x\n" * jobs,
                              capture_output=True, timeout=seconds,
                              preexec_fn=servers.die_with_parent)
    except subprocess.TimeoutExpired:
        raise servers.Failed(f"xargs took more than {seconds} s")
    if done.returncode:
        raise servers.Failed(f"xargs: {done.stderr.decode(errors='replace').strip()}")
    return jobs / (time.monotonic() - begin)

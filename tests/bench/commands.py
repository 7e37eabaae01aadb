"""Benchmarks with a process for each job: muster-worker --exec, and for comparison xargs and GNU
parallel, which do little but start processes."""
import contextlib
import json
import os
import re
import resource
import shlex
import subprocess
import time

import servers

START_S = 30
COMPRESS = "xz -kf --"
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


def children_processor_s():
    """Returns the processor time of all descendants that have ended and been waited for."""
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


@contextlib.contextmanager
def file_compressor(bench, system, folder):
    """Yields a command that compresses the files named on its input, and its environment."""
    at_once = len(os.sched_getaffinity(0))
    if system == "xargs":
        yield ["xargs", "-0", "-n1", f"-P{at_once}", *COMPRESS.split()], None
    elif system == "parallel":
        yield ([bench.packages.program("parallel", "parallel"), "-0", f"-j{at_once}", COMPRESS],
               {**os.environ, "PARALLEL_HOME": str(folder), "PARALLEL_SHELL": "/bin/sh"})
    else:
        worker = [bench.programs / "muster-worker", f'--exec=compress={COMPRESS} "$MUSTER_ARG"',
                  f"--slots={at_once}"]
        with running_broker(bench.programs, folder) as env, running_program(worker, folder, env):
            yield [str(bench.programs / "muster"), "submit", "compress", "--file=-", "--null",
                   "--batch=logs", "--max-attempts=1", "--wait"], env


def measure_files(bench, run, folder, seconds):
    """Returns the small files a second that a system compresses. Also records the processor time
    of all its processes, including the broker and the commands."""
    files, logs = bench.jobs(run), folder / "logs"
    logs.mkdir()
    for number in range(files):
        (logs / f"{number}.log").write_text(f"GET /orders/{number:06} 200\n" * 45)
    if run.files == "parallel":
        bench.packages.program("parallel", "parallel")  # a download must not be measured
    find = shlex.join(["find", str(logs), "-name", "*.log", "-print0"])
    before = children_processor_s()
    with file_compressor(bench, run.files, folder) as (command, env):
        begin = time.monotonic()
        servers.call(["sh", "-c", f"{find} | {shlex.join(command)}"], seconds, env)
        took = time.monotonic() - begin
    spent_s = children_processor_s() - before
    bench.processor_us[run.name].append({run.files: spent_s * 1e6 / files})
    if (compressed := len(list(logs.glob("*.xz")))) != files:
        raise servers.Failed(f"of {files} files, {compressed} were compressed")
    return files / took

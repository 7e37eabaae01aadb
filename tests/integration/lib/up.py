"""`muster up` and `muster dev` in a test's folder, and an application for them."""
import json
import re
import sys
import urllib.request

from lib.cluster import Case
from lib.programs import bin_folder, marked, save_atomically, wait_for

# An application that speaks the protocol of the worker's channel, with a thread for each job. A job
# waits until the file named in its args exists, and can then submit another job over HTTP.
APP = '''
import json, os, signal, socket, sys, threading, time, urllib.request
VERSION = %d
channel = socket.socket(fileno=3)
def send(line):
    channel.sendall(json.dumps(line).encode() + b"\\n")
def run(job):
    args = job["args"]
    if "gate" in args:
        open(args["gate"] + ".reached", "w").close()
    while "gate" in args and not os.path.exists(args["gate"]):
        time.sleep(0.02)
    if "submit" in args:
        urllib.request.urlopen(os.environ["MUSTER_URL"] + "/v1/jobs", b'{"kind": "child"}').close()
    if "snooze" in args and "checkpoint" not in job:
        send({"token": job["token"], "snooze": "1ms", "checkpoint": 1, "log": args["snooze"]})
    elif "error" in args:
        send({"token": job["token"], "error": {"code": "bad", "message": args["error"]}})
    else:
        send({"token": job["token"], "ok": [VERSION, *sys.argv[1:]]})
signal.signal(signal.SIGTERM, lambda *_: send({"draining": True}))
print("application", VERSION, "starts", flush=True)
send({"hello": 1, "slots": 4, "kinds": ["work"], "queues": ["default"]})
for line in map(json.loads, channel.makefile()):
    if "kind" in line:
        threading.Thread(target=run, args=[line], daemon=True).start()
'''
COMMAND = ("--", sys.executable, "-B", "-S", "app.py")
ANY_PORT = ("--listen", "127.0.0.1:0")


class UpCase(Case):
    broker_first = False

    def setUp(self):
        super().setUp()
        self.folder = self.cluster.folder
        self.cluster.environment["HOME"] = str(self.folder)
        self.url = None

    def save_file(self, name, text):
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        save_atomically(path, text)

    def start_without_waiting(self, *words, before=(), **more):
        return self.cluster.start(f"{words[0]}-{self.cluster.started}",
                                  [*before, bin_folder() / "muster", *words], **more)

    def wait_ready(self, program):
        self.url = program.wait_ready(r"^muster (?:up|dev): ready url=(\S+)$")[1]
        return program

    def start(self, *words, **more):
        return self.wait_ready(self.start_without_waiting(*words, **more))

    def call_api(self, path, body=None, **headers):
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(f"{self.url}/v1/{path}", data, headers)
        with urllib.request.urlopen(request, timeout=30) as answer:
            return json.load(answer)

    def post_job(self, kind="work", args=None, **options):
        return self.call_api("jobs", {"kind": kind, "args": args or {}, **options})["id"]

    def wait_job_state(self, job, state):
        """Waits until the job is in this state, and returns the job."""
        def job_if_in_state():
            found = self.call_api(f"jobs/{job}")
            return found["state"] == state and found
        return wait_for(job_if_in_state, lambda: f"{state}: {self.call_api(f'jobs/{job}')}")

    def run_for_result(self, *job, **options):
        return self.wait_job_state(self.post_job(*job, **options), "completed")["result"]

    def wait_printed(self, program, pattern, count=1):
        """Waits until the program has printed `pattern` `count` times, on stdout or stderr."""
        wait_for(lambda: len(re.findall(pattern, program.out() + program.log(), re.M)) >= count,
                 lambda: f"{pattern}\n{program.out()}{program.log()}")

    def find_child_pid(self, program, pattern):
        """Returns the process ID of the program's child whose command line matches, or None."""
        with open(f"/proc/{program.pid}/task/{program.pid}/children", encoding="ascii") as file:
            children = file.read().split()
        return next((pid for pid, command in marked(self.cluster.marker)
                     if str(pid) in children and re.search(pattern, command)), None)

    def assertNothingRuns(self):
        wait_for(lambda: not marked(self.cluster.marker), lambda: marked(self.cluster.marker))

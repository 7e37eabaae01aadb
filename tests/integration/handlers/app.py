"""An application for --app, with a thread for each job. It reads hello.json when it starts, and
logs what happens to $HANDLER_LOG. A job's args say what the job does."""
import json
import os
import signal
import socket
import subprocess
import threading
import time

LOG = os.open(os.environ["HANDLER_LOG"], os.O_WRONLY | os.O_APPEND)
PLACE = os.environ["MUSTER_CHANNEL"]
WRITING = threading.Lock()
STOPS = {}
KEPT = []


def log_event(*words):
    os.write(LOG, (" ".join(map(str, words)) + "\n").encode())


def write_to_channel(data):
    with WRITING:
        CHANNEL.sendall(data)


def send_json_line(**line):
    write_to_channel(json.dumps(line).encode() + b"\n")


def is_gate_open(gate):
    return os.path.exists(os.path.join(os.environ["GATES"], gate))


def run_scripted_job(job, args):
    token = job["token"]
    for line in args.get("say", ()):
        send_json_line(token=token, **line)
    while "gate" in args and not is_gate_open(args["gate"]):
        if "deaf" in args:
            time.sleep(0.02)
        elif STOPS[token].wait(0.02):
            send_json_line(token=token, release=True)
            return
    if "keep" in args:
        KEPT.append(b"x" * args["keep"])
    if "daemon" in args:
        subprocess.Popen(["sleep", "600"], start_new_session=True)
    if "crash" in args:
        os.kill(os.getpid(), signal.SIGPROF)
    if "oversized" in args or ("tight" in HELLO and "MUSTER_EXTRA_PROCESS" in os.environ):
        os.kill(os.getpid(), signal.SIGKILL)
    if "write" in args:
        write_to_channel(args["write"].replace("TOKEN", token).encode() * args.get("times", 1))
        return
    if "rows" in args:
        write_to_channel(b'{"ok":[' + b'["\\"]"], ' * args["rows"] +
                         b'0],"token":"%s"}\n' % token.encode())
        return
    result = {"pid": os.getpid(), "job": job, "secret": os.environ.get("MUSTER_TOKEN"),
              "slots": os.environ.get("MUSTER_SLOTS"),
              "drain_ms": os.environ.get("MUSTER_DRAIN_TIMEOUT_MS"),
              "queue_slots": os.environ.get("MUSTER_QUEUE_SLOTS")}
    send_json_line(token=token, **args.get("answer", {"ok": result}))


def on_line(line):
    if "stop" in line:
        log_event("stop", line["token"].split(".")[0], line["stop"])
        STOPS[line["token"]].set()
    elif "draining" in line:
        log_event("draining", os.getpid())
    elif "refused" in line:
        log_event("refused", line["refused"])
    else:
        log_event("job", line["id"], os.getpid())
        STOPS[line["token"]] = threading.Event()
        args = line["args"] or {}
        while "block" in args and not is_gate_open(args["block"]):
            STOPS[line["token"]].wait(0.02)
        threading.Thread(target=run_scripted_job, args=(line, args), daemon=True).start()


with open("hello.json", encoding="utf-8") as file:
    log_event("start", os.getpid())  # From here on, a test may replace the file.
    HELLO = json.load(file)
if PLACE.startswith("tcp://"):
    CHANNEL = socket.create_connection(PLACE[6:].rsplit(":", 1))
    HELLO["token"] = os.environ["MUSTER_CHANNEL_TOKEN"]
elif LOG == int(PLACE):  # The channel's descriptor was not open, so the log file got its number.
    CHANNEL = socket.socket(socket.AF_UNIX)
    CHANNEL.connect("\0" + os.environ["MUSTER_CHANNEL_SOCKET"])
else:
    CHANNEL = socket.socket(fileno=int(PLACE))
while "gate" in HELLO and not is_gate_open(HELLO["gate"]):
    threading.Event().wait(0.02)
threading.Event().wait(HELLO.get("load_s", 0))
signal.signal(signal.SIGTERM, lambda *_: CHANNEL.sendall(b'{"draining":true}\n'))
print("a banner", flush=True)
send_json_line(**HELLO)
for text in CHANNEL.makefile("rb"):
    on_line(json.loads(text))
if "stop_hook" in HELLO:
    log_event("stopping", os.getpid())
    while not is_gate_open(HELLO["stop_hook"]):
        time.sleep(0.02)
log_event("end", os.getpid())

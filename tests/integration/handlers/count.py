"""A handler that counts until the gate is open. It logs each number and then reports it as the
checkpoint, so the next attempt continues after it."""
import os
import pathlib
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from lib.programs import quiet_time  # noqa: E402

done, token = int(os.environ.get("MUSTER_CHECKPOINT", "0")), os.environ["MUSTER_TOKEN"]
log = os.open(os.environ["HANDLER_LOG"], os.O_WRONLY | os.O_APPEND)
os.write(log, f"start {token} {done} {time.time():.3f} {quiet_time():.3f} {os.environ['WORKER']} "
              f"{os.getpid()}\n".encode())
while not os.path.exists(f"{os.environ['GATES']}/gate"):
    time.sleep(0.02)
    done += 1
    os.write(log, f"step {token} {done} {time.time():.3f} {quiet_time():.3f}\n".encode())
    os.write(3, f"checkpoint {done}\nprogress {done}/1000000 steps\n".encode())
print(done)

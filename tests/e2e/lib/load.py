"""A client that submits all the time, over one connection that has to outlast everything."""
import collections
import json
import subprocess
import threading

from lib.handler_log import read_log
from lib.programs import wait_for

EVERY = 0.1  # seconds; handlers take 1 s
# The args of a job are its line, a number from 0. Handlers note which job was made of which line.
# They wait while their worker has a file `hold`, and note that, too.
HANDLER = ('read -r n; echo "start $n $MUSTER_JOB_ID" >>"$GATES/lines"; '
           'while [ -e "$GATES/$WORKER.hold" ]; do : >"$GATES/$WORKER.held"; sleep 0.1; done; '
           'exec sh "$HANDLERS/work.sh" 1')


class Load:
    def __init__(self, cluster):
        self.cluster = cluster
        self.noted = cluster.folder / "lines"
        self.noted.touch()
        self.written = self.acknowledged = 0
        self.start()

    def start(self):
        self.client = self.cluster.start_muster(
            "client.load", "submit", "line", "--file", "-", "--json", "--timeout", "60s",
            stdin=subprocess.PIPE)
        self.over = threading.Event()
        self.thread = threading.Thread(target=self._write)
        self.thread.start()

    def _write(self):
        with self.client.process.stdin as lines:
            while not self.over.wait(EVERY):
                lines.write(b'{"args": %d}\n' % self.written)
                lines.flush()
                self.written += 1

    def stop(self):
        self.over.set()
        self.thread.join()

    def finish(self):
        """Stops; the client ends when its last acknowledgement has come."""
        self.stop()
        status = self.client.wait(60)
        assert status == 0, f"the client ended with {status}\n{self.client.tail()}"
        self.acknowledged += json.loads(self.client.out())["submitted"]

    def jobs(self):
        """{line: ids of its jobs}, of those that have begun."""
        found = collections.defaultdict(set)
        for _, number, job in read_log(self.noted):
            found[int(number)].add(job)
        return found

    def wait_through(self):
        """Until a line that is written from now on has become a job that runs."""
        line = self.written + 1
        wait_for(lambda: max(self.jobs(), default=0) >= line, f"line {line} at a worker")

"""The base class for tests of `muster-worker --serve`, with handlers/serve.py as the handler."""
import json

from lib.cluster import Case

SERVE = '*=exec /usr/bin/python3 "$HANDLERS/serve.py"'


class Served(Case):
    settings = {"heartbeat": "5s", "lease": "60s"}  # A busy worker must not lose its jobs.

    def start_serve_worker(self, *flags, slots=1, serve=SERVE, **more):
        return self.cluster.start_worker(f"--serve={serve}", *flags, slots=slots, **more)

    def run_job(self, kind, args=None, *words, status=0):
        """Submits a job, waits for its end, and returns it."""
        return self.json("submit", kind, "-", *words, "--wait", stdin=json.dumps(args),
                         status=status)

    def run_failing_job(self, kind, args=None, *words):
        """Runs a job whose only attempt must fail. Returns (error code, message, attempt)."""
        job = self.run_job(kind, args, "--max-attempts", "1", *words, status=1)
        self.assertEqual(job["state"], "parked", job)
        return job["error"]["code"], job["error"]["message"], job["attempts"][-1]

    def ask_handler_pid(self):
        return self.run_job("pid")["result"]

    def started_pids(self):
        """Returns the process ID of each handler process that has started."""
        return [int(words[1]) for words in self.cluster.handled() if words[0] == "start"]

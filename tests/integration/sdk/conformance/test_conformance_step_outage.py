"""A step's call keeps submitting its jobs through an outage, without using up an attempt."""
import json
import re

from lib.conformance import peers
from lib.conformance.checks import SUBJECTS, setUpModule  # noqa: F401
from lib.conformance.outage import GatewayRequest
from lib.conformance.scripts import call_many, completed
from lib.conformance.steps import RealCase
from lib.main import main
from lib.programs import let_time_pass, wait_for

__all__ = ["setUpModule"]
TIMEOUT_S = 0.5
BATCH_READ = "batch read"


class Gateway(peers.Web):
    """Answers the submits of `kind` with `reply`, and notes their callers in `troubled`.

    The kind BATCH_READ stands for the request with which a call looks for its batch."""

    def __init__(self, target: tuple[str, int]) -> None:
        self.target = target
        self.kind, self.reply = "", "hang_up"
        self.troubled: set[str] = set()
        super().__init__(["forward"], Troubled)


class Troubled(GatewayRequest):
    def do_POST(self) -> None:
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        reply = "forward"
        for line in map(json.loads, self.body.splitlines()):
            if line.get("kind") == self.server.kind:
                self.server.troubled.add(line["idempotency_key"].partition("/")[0])
                reply = self.server.reply
        if self.server.kind == BATCH_READ and (batch := re.match(r"/v1/batches/(\w+)", self.path)):
            self.server.troubled.add(batch[1])
            reply = self.server.reply
        getattr(self, reply)()

    do_GET = do_POST

    def reply_full_disk(self) -> None:
        self.write_problem(503, "disk_reserve")

    def reply_429(self) -> None:
        self.write_response(429, b"<html><h1>Too Many Requests</h1></html>")

    def reply_too_old(self) -> None:
        self.write_problem(501, "unknown_field")

    def reply_parked_full(self) -> None:
        self.write_problem(503, "parked_full")


class Calls(RealCase):
    def setUp(self) -> None:
        super().setUp()
        self.gateway = Gateway((self.host, self.port))
        self.cluster.peers.append(self.gateway)
        self.client = self.start_client(next(iter(SUBJECTS.values())))

    def submit_callers(self, kind: str, **options: str) -> list[str]:
        self.gateway.kind = kind
        return [self.submit_script(self.client,
                                   call_many("all", "echo", [1, 2], queue=language, **options),
                                   queue=language, max_attempts=1) for language in SUBJECTS]

    def start_impatient_workers(self) -> None:
        settings = json.dumps({"timeout": f"{TIMEOUT_S * 1000:.0f}ms"})
        for language, subject in SUBJECTS.items():
            self.muster("defaults", "set", f"--queue={language}", "--backoff=fixed:1ms")
            self.cluster.start_worker(f"--app=exec '{subject}' work 20 '{settings}'",
                                      f"--queue={language}", slots=20,
                                      environment={"MUSTER_URL": self.gateway.url})

    def fail_submits(self, jobs: list[str], reply: str) -> None:
        self.gateway.reply, self.gateway.troubled = reply, set()
        wait_for(lambda: self.gateway.troubled >= {*jobs}, f"each call has met {reply}")
        let_time_pass(1.2 * TIMEOUT_S, "a plain submit would give up")

    def check_outage(self, kind: str) -> None:
        """Each process has one caller, since a library probes an outage with only one job."""
        jobs = self.submit_callers(kind)
        self.start_impatient_workers()
        for reply in "reply_429", "hang_up", "reply_no_broker", "reply_502", "reply_full_disk":
            self.fail_submits(jobs, reply)
        self.fail_submits(jobs, "lose_answer")
        self.gateway.reply = "forward"
        for job in jobs:
            self.assertFits(self.wait_ended(self.client, job), completed([1, 2], failures=0))
            self.assertEqual((len(self.child_jobs(job)), len(self.collector_jobs(job))), (2, 1))

    def test_the_children(self) -> None:
        self.check_outage("echo")

    def test_the_collector(self) -> None:
        self.check_outage("muster.collect")

    def test_the_read_before_the_submits(self) -> None:
        self.check_outage(BATCH_READ)

    def test_the_caller_can_be_cancelled(self) -> None:
        jobs = self.submit_callers("echo")
        self.start_impatient_workers()
        self.fail_submits(jobs, "reply_full_disk")
        for job in jobs:
            self.client.ask("cancel", id=job)
        for job in jobs:
            self.assertFits(self.wait_ended(self.client, job), {"state": "cancelled"})

    def test_the_timeout_of_the_call_still_applies(self) -> None:
        jobs = self.submit_callers("echo", timeout="100ms")
        self.start_impatient_workers()
        for job in jobs:
            self.assertFits(self.wait_ended(self.client, job),
                            {"state": "parked", "steps": [{"state": "timeout"}]})

    def test_a_refusal_that_needs_an_operator_is_no_outage(self) -> None:
        self.start_impatient_workers()
        for reply in "reply_404", "reply_too_old", "reply_parked_full":
            self.gateway.reply = reply
            for job in self.submit_callers("echo"):
                self.assertFits(self.wait_ended(self.client, job), {"state": "parked"})


if __name__ == "__main__":
    main()

"""Tests deleting finished jobs: what goes, what stays, who may do it, and what is left in the
files."""
import json

from lib import wire
from lib.keys import KeyCase
from lib.main import main

ADA, BOB = "ada@example.org", "bob@example.org"


class Delete(KeyCase):
    people = {"some": ("admin", "mine"), "client": "client", "runner": "worker"}

    def setUp(self):
        super().setUp()
        self.cluster.environment.update(self.keys.admin.environment())

    def run_job_that_echoes_email(self, address, *options):
        """Runs a job to its end. The address is then in its args, in the log of a failed attempt,
        and in its result."""
        job = self.submit("mail", json.dumps(address), "--backoff=fixed:1ms", *options)
        self.muster("wait", job)
        self.assertEqual(self.show(job)["attempts"][0]["log"].strip(), json.dumps(address))
        return job

    def start_worker(self):
        keys = "--key", self.runner.path, "--server-key", self.runner.server
        return self.cluster.start_worker(*keys, name="runner", queues=["default", "mine"], kinds={
            "mail": '[ "$MUSTER_ATTEMPT" = 2 ] && exec cat; cat >&2; exit 1', "bad": "exit 65"})

    def batch_results(self):
        lines = self.muster("--json", "batch", "results", "b").out.splitlines()
        return [json.loads(line)["result"] for line in lines]

    def test_by_search_and_by_id(self):
        worker = self.start_worker()
        kept = "--batch=b", "--keep-result"
        keyed = self.run_job_that_echoes_email(ADA, "--idempotency-key=k", *kept)
        other = self.run_job_that_echoes_email(BOB, *kept)
        expired = self.submit("idle", json.dumps(ADA), "--expires-in=1ms")
        waiting, parked = (self.submit(kind, json.dumps(ADA)) for kind in ("idle", "bad"))
        self.muster("wait", expired, parked, status=1)
        batch = self.json("batch", "show", "b")
        self.assertIn("has not finished", self.muster("delete", waiting, parked, status=5).err)
        self.assertEqual(self.json("delete", "--all", "--text", ADA), {"deleted": 2})
        self.assertEqual([job["id"] for job in self.json("list")], [other, waiting, parked])
        self.muster("cancel", waiting)
        self.muster("parked", "delete", "--all")
        self.assertEqual(self.muster("delete", waiting).out, "deleted 1 finished job\n")
        self.assertEqual(self.keys.audit()[-1], f"order admin delete finished {waiting}")
        self.muster("delete", waiting, status=3)

        worker.stop()
        self.cluster.restart_broker()
        self.assertEqual([job["args"] for job in self.json("list")], [BOB])
        self.assertEqual((self.json("batch", "show", "b"), self.batch_results()),
                         (batch, [None, BOB]))
        self.assertEqual(self.submit("mail", json.dumps(ADA), "--idempotency-key=k"), keyed)

        # The manual's procedure must remove the deleted bytes from the files.
        self.assertEqual(self.cluster.broker.stop(), 0)
        for flag in "--verify", "--compact":
            program = self.cluster.start(flag[2:], [*self.cluster.broker_command(), flag])
            self.assertEqual(program.wait(), 0, program.log())
        left = b"".join(path.read_bytes() for path in self.cluster.data.iterdir() if path.is_file())
        self.assertEqual((ADA.encode() in left, BOB.encode() in left), (False, True))

    def test_rights_and_results_of_forgotten_jobs(self):
        self.cluster.restart_broker(retain_jobs=2)
        self.start_worker()
        old = [self.run_job_that_echoes_email(ADA, f"--queue={queue}", "--batch=b", "--keep-result")
               for queue in ("default", "mine")]
        new = [self.run_job_that_echoes_email(ADA, f"--queue={queue}")
               for queue in ("default", "mine")]
        self.assertEqual([job["id"] for job in self.json("list")], new)
        ids = [wire.id_number(job) for job in (*old, *new, new[1])]
        self.assertDenied(self.cluster.client(key=self.client), "DELETE", ids=ids)
        answers, _ = self.cluster.client(key=self.some).ask("DELETE", ids=ids)
        self.assertEqual([one["deleted"] or one["error"]["code"] for one in answers],
                         ["gone", True, "gone", True, "gone"])
        self.assertEqual(self.batch_results(), [ADA, None])
        self.assertEqual(self.json("delete", old[0], new[0]), {"deleted": 2})
        self.assertEqual(self.batch_results(), [None, None])


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""One job through each library, with real processes: test_first_job.py BIN_FOLDER LANGUAGE."""
import shlex
import tempfile

from lib.conformance import peers
from lib.main import main
from lib.sdk import prepare_subject_or_skip
from lib.web import WebCase


class FirstJob(WebCase):
    """Uses the conformance suite's subject, which needs no package manager."""

    @classmethod
    def setUpClass(cls):
        folder = cls.enterClassContext(tempfile.TemporaryDirectory(prefix="muster-subject-"))
        cls.subject = str(prepare_subject_or_skip(cls.__name__.lower(), folder))

    def submit_and_run_job(self):
        worker = self.cluster.start_worker(f"--app=exec {shlex.quote(self.subject)} work 4",
                                           name="library", environment={"MUSTER_URL": self.url})
        client = peers.Client(self.cluster, [self.subject, "client", "60s"], MUSTER_URL=self.url)
        args = {"greeting": "hello", "numbers": [1, 2, 3]}
        job = client.submit("echo", args)
        ended = client.ask("wait", id=job)
        self.assertEqual((ended.get("state"), ended.get("result")), ("completed", args), ended)
        self.assertEqual([attempt["worker"] for attempt in self.show(job)["attempts"]], ["library"])
        self.assertEqual(worker.stop(), 0)


class TypeScript(FirstJob):
    def test_a_job_completes(self):
        self.submit_and_run_job()


class Ruby(FirstJob):
    def test_a_job_completes(self):
        self.submit_and_run_job()


class Python(FirstJob):
    def test_a_job_completes(self):
        self.submit_and_run_job()


if __name__ == "__main__":
    main()

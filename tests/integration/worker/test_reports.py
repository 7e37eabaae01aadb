#!/usr/bin/env python3
"""Tests the progress reports and checkpoints that workers send for running jobs."""
import json

import msgpack

from lib import wire
from lib.cluster import Case
from lib.feed import Subscriber
from lib.main import main
from lib.programs import wait_for


class Reports(Case):
    settings = {"lease": "60s"}  # The raw worker sends no heartbeats.

    def setUp(self):
        super().setUp()
        self.client = self.cluster.client()
        self.worker = self.cluster.raw_worker(credit=1)

    def start_job(self, **options):
        [job] = self.client.submit("work", **options)
        return job, self.worker.jobs(1)[job]

    def send_progress(self, job, run, done, total=0, text=""):
        self.worker.send("PROGRESS", ids=[job], runs=[run], done=[done], totals=[total],
                         text_lengths=[len(text.encode())], texts=text.encode())

    def send_checkpoint(self, job, run, number, value):
        packed = msgpack.packb(value)
        self.worker.send("CHECKPOINT", ids=[job], runs=[run], numbers=[number],
                         lengths=[len(packed)], values=packed)
        answer = self.worker.expect("CHECKPOINT_ACK")
        self.assertEqual((answer.ids, answer.runs, answer.numbers), ([job], [run], [number]))

    def show_job(self, job):
        return self.show(wire.id_text(job))

    def wait_progress(self, job, **wanted):
        def progress_matches():
            told = self.show_job(job)["progress"]
            return told and {key: told[key] for key in wanted} == wanted
        wait_for(progress_matches, f"{wanted}")


class Progress(Reports):
    def test_shown(self):
        job, run = self.start_job()
        self.assertIsNone(self.show_job(job)["progress"])
        self.send_progress(job, run, 42, 420, "märz.csv")
        self.wait_progress(job, done=42, total=420, percent=10.0, text="märz.csv")
        self.send_progress(job, run, 1250)
        self.wait_progress(job, done=None, total=None, percent=12.5, text=None)
        self.worker.results(1, {job: run}, outcome=wire.FAILED)
        self.worker.expect("RESULTS_ACK")
        [attempt] = self.show_job(job)["attempts"]
        self.assertEqual(attempt["progress"]["percent"], 12.5)
        self.cluster.restart_broker()
        self.assertEqual(self.show_job(job)["attempts"], [attempt])

    def test_where_this_run_began(self):
        """The job shows the progress at which its run began, so that a rate can be computed even
        after resuming from a checkpoint."""
        job, run = self.start_job(backoff_kind=2, backoff_base_ms=0)
        self.send_progress(job, run, 0, 8)
        self.wait_progress(job, done=0, first_percent=0.0)
        self.send_progress(job, run, 4, 8)
        self.wait_progress(job, done=4, first_percent=0.0)
        self.worker.results(1, {job: run}, outcome=wire.FAILED)
        self.worker.expect("RESULTS_ACK")
        self.worker.jobs(1)
        self.send_progress(job, run + 1, 5, 8)
        self.wait_progress(job, done=5, first_percent=62.5)
        first = self.show_job(job)["progress"]
        self.assertEqual(first["first_at"], first["at"])
        self.send_progress(job, run + 1, 6, 8)
        self.wait_progress(job, done=6, first_percent=62.5, first_at=first["at"])
        self.assertNotIn("first_at", self.show_job(job)["attempts"][0]["progress"])

    def test_kept_with_a_finished_job(self):
        job, run = self.start_job()
        self.send_progress(job, run, 7, 7)
        self.worker.results(1, {job: run})
        self.worker.expect("RESULTS_ACK")
        self.assertEqual(self.show_job(job)["progress"]["percent"], 100.0)

    def test_on_the_feed(self):
        """Progress events go only to the subscribers of that topic."""
        others = Subscriber(self.cluster.endpoints["feed"])
        self.cluster.peers.append(others)
        monitor = self.cluster.start_muster("monitor", "--json", "monitor", "progress")
        wait_for(monitor.out, "the monitor's snapshot")
        job, run = self.start_job()
        self.send_progress(job, run, 1, 3, "one")
        wait_for(lambda: '"text":"one"' in monitor.out(), monitor.out)
        self.assertNotIn("progress.default", {event["topic"] for event in others.events()})

    def test_attempts_are_those_of_show(self):
        """Progress events number attempts as `muster show` does, even after a failure that was
        forgiven because the run made progress."""
        monitor = self.cluster.start_muster("monitor", "--json", "monitor", "progress")
        wait_for(monitor.out, "the monitor's snapshot")
        job, run = self.start_job(backoff_kind=2, backoff_base_ms=0)
        for number in (1, 2):
            self.send_checkpoint(job, run, 1, number)
            self.worker.results(number, {job: run}, outcome=wire.FAILED)
            self.worker.expect("RESULTS_ACK")
            run = self.worker.jobs(1)[job]
        self.send_progress(job, run, 1, 3, "third")
        wait_for(lambda: '"text":"third"' in monitor.out(), monitor.out)
        [event] = [json.loads(line) for line in monitor.out().splitlines() if "third" in line]
        self.assertEqual((event["attempt"], len(self.show_job(job)["attempts"])), (3, 2))


class Checkpoints(Reports):
    def test_given_to_the_next_run(self):
        """The next run gets the last checkpoint, and a run that made progress resets the count of
        failures."""
        job, run = self.start_job(max_attempts=2, backoff_kind=2, backoff_base_ms=0)
        self.send_checkpoint(job, run, 1, {"page": 1})
        self.send_checkpoint(job, run, 2, {"page": 2})
        self.assertEqual(self.show_job(job)["checkpoint"], {"page": 2})
        self.worker.results(1, {job: run}, outcome=wire.FAILED)
        [value] = self.receive_next_run_checkpoints(job, run + 1)
        self.assertEqual(value, {"page": 2})
        self.assertEqual(self.show_job(job)["failures"], 1)

    def receive_next_run_checkpoints(self, job, run):
        message = self.worker.expect("JOBS")
        self.assertEqual((message.job_ids(), message.runs), ([job], [run]))
        values = msgpack.Unpacker()
        values.feed(message.checkpoints)
        return list(values)

    def test_after_kill(self):
        """An acknowledged checkpoint survives a kill of the broker."""
        job, run = self.start_job()
        self.send_checkpoint(job, run, 1, "x" * 60000)
        self.cluster.broker.kill()
        self.cluster.start_broker()
        self.assertEqual(self.show_job(job)["checkpoint"], "x" * 60000)

    def test_gone_with_the_job(self):
        ends = ((wire.COMPLETED, None), (wire.PARKED, "here"))
        for number, (outcome, kept) in enumerate(ends, 1):
            job, run = self.start_job()
            self.send_checkpoint(job, run, 1, "here")
            self.worker.results(number, {job: run}, outcome=outcome)
            self.worker.expect("RESULTS_ACK")
            self.assertEqual(self.show_job(job)["checkpoint"], kept)


if __name__ == "__main__":
    main()

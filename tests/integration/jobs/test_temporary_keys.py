"""Idempotency keys that a client generates for its own retries are kept for 10 minutes, or as long
as their job."""
import json
import time

from lib.main import main
from lib.wall_clock import Clock
from lib.web import WebCase

TEMPORARY = "?temporary_key=true"


class TemporaryKeys(WebCase):
    def make_cluster(self):
        cluster = super().make_cluster()
        self.clock = Clock(cluster.folder / "clock", time.time())
        cluster.environment.update(self.clock.environment())
        return cluster

    def submit_single(self, key, query, kind="good"):
        return [self.ask("POST", f"/v1/jobs{query}", {"kind": kind}, Idempotency_Key=key).json()]

    def submit_bulk(self, key, query):
        """Submits two jobs in bulk: one gets its key from the header, and one has its own."""
        jobs = [{"kind": "good"}, {"kind": "good", "idempotency_key": f"own {key}"}]
        body = "".join(json.dumps(job) + "\n" for job in jobs)
        return self.ask("POST", f"/v1/jobs/bulk{query}", body, Idempotency_Key=key).json_lines()

    def submit_each_way_for_duplicates(self):
        """Submits in every way, and returns which jobs were duplicates."""
        found = {}
        for way in (self.submit_single, self.submit_bulk):
            for query in (TEMPORARY, "?temporary_key=false", ""):
                jobs = way(way.__name__ + query, query)
                for job in jobs:
                    self.wait_state(job["id"], "completed")
                found.setdefault(query, set()).update(job["duplicate"] for job in jobs)
        return found

    def advance_clock_minutes(self, minutes):
        self.clock.set(self.clock.now() + 60 * minutes)

    def restart_from_backup(self):
        backup, data = self.cluster.folder / "backup", self.cluster.folder / "restored"
        self.muster("backup", backup)
        self.cluster.broker.stop()
        for words in (("--restore", backup), ("--verify",)):
            self.run_musterd(*words, data=data)
        self.cluster.start_broker(data=data)

    def test_how_long_they_last(self):
        waiting = self.submit_single("waiting", TEMPORARY, kind="unserved")[0]["id"]
        self.assertEqual(self.submit_each_way_for_duplicates(),
                         {TEMPORARY: {False}, "?temporary_key=false": {False}, "": {False}})
        self.advance_clock_minutes(8)
        self.assertEqual(self.submit_each_way_for_duplicates(),
                         {TEMPORARY: {True}, "?temporary_key=false": {True}, "": {True}})
        shown = self.json("show", "--idempotency-key", f"submit_single{TEMPORARY}")
        self.assertEqual(shown["state"], "completed")
        self.advance_clock_minutes(3)
        self.assertEqual(self.submit_each_way_for_duplicates(),
                         {TEMPORARY: {False}, "?temporary_key=false": {True}, "": {True}})
        self.assertEqual(self.json("show", "--idempotency-key=waiting")["id"], waiting)
        self.assertTrue(self.submit_single("waiting", TEMPORARY, kind="unserved")[0]["duplicate"])

    def test_a_backup_has_them_and_their_age(self):
        self.submit_each_way_for_duplicates()
        self.restart_from_backup()
        client = self.cluster.client()
        keys = [f"submit_single{TEMPORARY}", "submit_single"]
        first = client.submit("good", [{}, {}], keys=keys)
        self.assertEqual(client.submit("good", [{}, {}], keys=keys), first)
        self.assertEqual(client.stats()["jobs_submitted"], 0)
        self.advance_clock_minutes(11)
        later = client.submit("good", [{}, {}], keys=keys)
        self.assertEqual([one == other for one, other in zip(first, later)], [False, True])

    def test_a_wrong_value_is_refused(self):
        for path in ("/v1/jobs", "/v1/jobs/bulk"):
            answer = self.ask("POST", f"{path}?temporary_key=10m", {"kind": "good"})
            self.assert_problem(answer, 400, "invalid", "temporary_key", "true or false")
        self.assertEqual(self.json("list"), [])


if __name__ == "__main__":
    main()

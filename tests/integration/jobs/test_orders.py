"""Tests the orders that retry or delete failed jobs. The answer says for each job whether it was
changed, and retried jobs do run."""
import json

from lib.cluster import Case
from lib.main import main
from lib.programs import wait_for

RETRY, DELETE, RUN_NOW = 1, 2, 3


class Orders(Case):
    def setUp(self):
        super().setUp()
        self.client = self.cluster.client()
        self.cluster.start_worker(kinds={"bad": "exit 3", "good": "true",
                                         "hold": 'exec sh "$HANDLERS/gate.sh" gate'})

    def submit_failing_with_long_backoff(self, **more):
        """Submits a job that fails, and then waits an hour for its next attempt."""
        return self.client.submit("bad", backoff_base_ms=3_600_000, **more)[0]

    def submit_to_be_parked(self, **more):
        return self.client.submit("bad", max_attempts=1, **more)[0]

    def wait_for_states(self, *states):
        """Waits until the jobs, in the order of their IDs, are in these states, and returns
        them."""
        def jobs_if_in_states():
            found = self.client.all_jobs()
            return [job["state"] for job in found] == list(states) and found
        return wait_for(jobs_if_in_states, lambda: f"{states}: {self.client.all_jobs()}")

    def send_parked_request(self, action, **more):
        body, reply = self.client.ask("PARKED", action=action, **more)
        self.assertIsNone(reply.code, reply)
        return body

    def test_each_state_by_id(self):
        """An order by ID runs the failed jobs. Jobs in other states stay unchanged, and the answer
        says so."""
        ids = [self.submit_to_be_parked(), self.submit_failing_with_long_backoff(),
               self.client.submit("good")[0],
               self.client.submit("good", delay_ms=3_600_000)[0],
               self.client.submit("hold")[0]]
        self.wait_for_states("parked", "scheduled", "completed", "scheduled", "running")
        self.assertEqual([job["changed"] for job in self.send_parked_request(RETRY, ids=ids[1:])],
                         [False] * 4)
        changed = [job["changed"] for job in self.send_parked_request(RUN_NOW, ids=ids)]
        self.assertEqual(changed, [True, True, False, False, False])
        jobs = self.wait_for_states("parked", "scheduled", "completed", "scheduled", "running")

        def first_two_if_rerun():
            found = self.client.all_jobs()[:2]
            return [len(job["attempts"]) for job in found] == [2, 2] and found
        again = wait_for(first_two_if_rerun, "both ran once more")
        self.assertEqual([job["failures"] for job in again], [1, 2], jobs)
        self.cluster.open_gate()

    def test_all_by_filter(self):
        self.submit_to_be_parked()
        self.submit_to_be_parked(queue="other")
        self.submit_failing_with_long_backoff()
        self.submit_failing_with_long_backoff()
        self.client.submit("good", delay_ms=3_600_000)
        self.cluster.start_worker("--queue=other", name="other", kinds={"bad": "exit 3"})
        self.wait_for_states("parked", "parked", "scheduled", "scheduled", "scheduled")
        retried = self.send_parked_request(RETRY, all=1, queue="default")
        self.assertEqual([job["changed"] for job in retried], [True])
        changed = self.send_parked_request(RUN_NOW, all=1, kind="bad", queue="default")
        self.assertEqual({job["changed"] for job in changed}, {True})
        self.assertGreaterEqual(len(changed), 2)
        self.assertEqual(self.send_parked_request(DELETE, all=1, kind="good"), [])
        wait_for(lambda: sum(job["failures"] for job in self.client.all_jobs()[2:4]) == 4,
                 "they ran")

    def test_deep_args(self):
        """A job with the most deeply nested args can be shown, listed and changed, and does not
        hide later jobs."""
        deep = "[" * 32 + "]" * 32
        ids = [self.submit("bad", args, "--max-attempts", "1") for args in ("1", deep, "2")]
        self.wait_for_states(*["parked"] * 3)
        self.assertEqual(self.show(ids[1])["args"], json.loads(deep))
        self.assertEqual([job["id"] for job in self.json("parked", "list")], ids)
        self.assertEqual(len(self.json("parked", "delete", "--all")), 3)

    def test_deadlines_are_lifted(self):
        """Ordering a run removes the job's expired deadline, because the person wants the run
        anyway."""
        def last_three_jobs():
            return self.client.all_jobs()[-3:]

        def last_three_ended():
            return all(job["state"] in ("parked", "expired") for job in last_three_jobs())
        # On a busy machine the jobs may expire before they fail, so try longer deadlines.
        for limit in (300, 3000, 15000):
            for fail in (self.submit_to_be_parked, self.submit_to_be_parked,
                         self.submit_failing_with_long_backoff):
                fail(expires_in_ms=limit)
            wait_for(last_three_ended, last_three_jobs)
            if [len(job["attempts"]) for job in last_three_jobs()] == [1, 1, 1]:
                break
        one, two, three = last_three_jobs()
        self.assertEqual([job["state"] for job in (one, two, three)],
                         ["parked", "parked", "expired"])
        self.muster("parked", "retry", one["id"])
        self.muster("parked", "retry", "--all")
        self.cluster.restart_broker()
        self.client = self.cluster.client()
        wait_for(lambda: last_three_ended()
                 and all(len(job["attempts"]) >= 2 for job in last_three_jobs()[:2]),
                 lambda: f"both ran again: {last_three_jobs()}")
        self.assertEqual([(job["id"], job["state"]) for job in last_three_jobs()],
                         [(one["id"], "parked"), (two["id"], "parked"), (three["id"], "expired")])


if __name__ == "__main__":
    main()

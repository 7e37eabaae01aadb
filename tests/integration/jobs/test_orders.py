"""Orders about what failed: each job says whether it was changed, and what was asked for runs."""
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

    def failed_once(self, **more):
        """One that waits an hour for its next attempt."""
        return self.client.submit("bad", backoff_base_ms=3_600_000, **more)[0]

    def parked(self, **more):
        return self.client.submit("bad", max_attempts=1, **more)[0]

    def jobs(self, *states):
        """All jobs, once they are in these states; by id."""
        def reached():
            found = self.client.all_jobs()
            return [job["state"] for job in found] == list(states) and found
        return wait_for(reached, lambda: f"{states}: {self.client.all_jobs()}")

    def order(self, action, **more):
        body, reply = self.client.ask("PARKED", action=action, **more)
        self.assertIsNone(reply.code, reply)
        return body

    def test_each_state_by_id(self):
        """What failed runs; everything else is left alone, and says so."""
        ids = [self.parked(), self.failed_once(),
               self.client.submit("good")[0],
               self.client.submit("good", delay_ms=3_600_000)[0],
               self.client.submit("hold")[0]]
        self.jobs("parked", "scheduled", "completed", "scheduled", "running")
        self.assertEqual([job["changed"] for job in self.order(RETRY, ids=ids[1:])], [False] * 4)
        changed = [job["changed"] for job in self.order(RUN_NOW, ids=ids)]
        self.assertEqual(changed, [True, True, False, False, False])
        jobs = self.jobs("parked", "scheduled", "completed", "scheduled", "running")

        def ran():
            found = self.client.all_jobs()[:2]
            return [len(job["attempts"]) for job in found] == [2, 2] and found
        again = wait_for(ran, "both ran once more")
        self.assertEqual([job["failures"] for job in again], [1, 2], jobs)
        self.cluster.open_gate()

    def test_all_by_filter(self):
        self.parked(), self.parked(queue="other"), self.failed_once(), self.failed_once()
        self.client.submit("good", delay_ms=3_600_000)
        self.cluster.start_worker("--queue=other", name="other", kinds={"bad": "exit 3"})
        self.jobs("parked", "parked", "scheduled", "scheduled", "scheduled")
        retried = self.order(RETRY, all=1, queue="default")
        self.assertEqual([job["changed"] for job in retried], [True])
        changed = self.order(RUN_NOW, all=1, kind="bad", queue="default")
        self.assertEqual({job["changed"] for job in changed}, {True})
        self.assertGreaterEqual(len(changed), 2)
        self.assertEqual(self.order(DELETE, all=1, kind="good"), [])
        wait_for(lambda: sum(job["failures"] for job in self.client.all_jobs()[2:4]) == 4,
                 "they ran")

    def test_deep_args(self):
        """Whatever is accepted can be shown, listed and changed, and hides nothing behind it."""
        deep = "[" * 32 + "]" * 32
        ids = [self.submit("bad", args, "--max-attempts", "1") for args in ("1", deep, "2")]
        self.jobs(*["parked"] * 3)
        self.assertEqual(self.show(ids[1])["args"], json.loads(deep))
        self.assertEqual([job["id"] for job in self.json("parked", "list")], ids)
        self.assertEqual(len(self.json("parked", "delete", "--all")), 3)

    def test_deadlines_are_lifted(self):
        """Whoever orders a run of a job whose time is over wants it all the same."""
        def last():
            return self.client.all_jobs()[-3:]

        def ended():
            return all(job["state"] in ("parked", "expired") for job in last())
        for limit in (300, 3000, 15000):  # on a busy machine they may expire before they fail
            for fail in (self.parked, self.parked, self.failed_once):
                fail(expires_in_ms=limit)
            wait_for(ended, last)
            if [len(job["attempts"]) for job in last()] == [1, 1, 1]:
                break
        one, two, three = last()
        self.assertEqual([job["state"] for job in (one, two, three)],
                         ["parked", "parked", "expired"])
        self.muster("parked", "retry", one["id"])
        self.muster("parked", "retry", "--all")
        self.cluster.restart_broker()
        self.client = self.cluster.client()
        wait_for(lambda: ended() and all(len(job["attempts"]) >= 2 for job in last()[:2]),
                 lambda: f"both ran again: {last()}")
        self.assertEqual([(job["id"], job["state"]) for job in last()],
                         [(one["id"], "parked"), (two["id"], "parked"), (three["id"], "expired")])


if __name__ == "__main__":
    main()

"""Whose an idempotency key is after its job was ended by hand: nobody's, once nothing runs."""
from lib import wire
from lib.cluster import Case
from lib.main import main

NEW, DUPLICATE, CONFLICT = range(3)


class FreedKeys(Case):
    settings = {"lease": "1m"}  # workers here send no heartbeats

    def claim(self, body, key="k"):
        """What a SUBMIT with the key is answered: (outcome, id)."""
        client = self.cluster.client()
        client.send_raw(client.submit_message("work", [body], keys=[key]))
        answer = client.expect("SUBMIT_ACK")
        return (answer.outcomes or [NEW])[0], wire.id_text(answer.job_ids()[0])

    def test_by_hand(self):
        """Cancelled or deleted, one by one or all: the same command makes a new job."""
        self.cluster.start_worker(kinds={"bad": "exit 9"})
        ways = [("work", "cancel", "ID"), ("work", "cancel", "--queue", "default"),
                ("work", "cancel", "--all"), ("bad", "parked", "delete", "ID"),
                ("bad", "parked", "delete", "--all")]
        for number, (kind, *way) in enumerate(ways):
            words = (kind, "--idempotency-key", f"k{number}", "--max-attempts", "1")
            job = self.submit(*words)
            if kind == "bad":
                self.wait_state(job, "parked")
            self.assertEqual(self.submit(*words), job, way)
            self.muster(*(job if word == "ID" else word for word in way))
            self.assertNotEqual(self.submit(*words), job, way)

    def test_not_by_hand(self):
        """A handler that completes or discards its job keeps the key; so does an expiry."""
        worker = self.cluster.raw_worker(credit=1)
        for number, outcome in enumerate((wire.COMPLETED, wire.DISCARDED), 1):
            job = self.claim({}, f"k{number}")[1]
            worker.results(number, worker.jobs(1), outcome=outcome)
            worker.expect("RESULTS_ACK")
            self.assertIn(self.show(job)["state"], ("completed", "cancelled"))
            self.assertEqual(self.claim({}, f"k{number}"), (DUPLICATE, job))
        expires = ("other", "--queue", "q", "--idempotency-key", "k", "--expires-in", "1ms")
        job = self.submit(*expires)
        self.wait_state(job, "expired")
        self.assertEqual(self.submit(*expires), job)

    def test_while_it_runs(self):
        """Who runs it has to stop first, whatever body comes with the key."""
        worker = self.cluster.raw_worker(credit=1)
        job = self.claim({})[1]
        runs = worker.jobs(1)
        self.muster("cancel", job)
        worker.expect("CANCEL")
        self.assertTrue(self.show(job)["stopping"])
        self.assertEqual(self.claim({}), (DUPLICATE, job))
        self.assertEqual(self.claim("other"), (CONFLICT, job))
        worker.results(1, runs)
        worker.expect("RESULTS_ACK")
        self.assertEqual(self.claim("other")[0], NEW)

    def test_over_a_restart(self):
        """The run is watched again as soon as its worker has been heard."""
        worker = self.cluster.raw_worker(credit=1)
        job = self.claim({})[1]
        runs = worker.jobs(1)
        self.muster("cancel", job)
        worker.expect("CANCEL")
        self.cluster.restart_broker(restart_grace="1h")
        self.assertEqual(self.claim({}), (DUPLICATE, job))
        worker.hello(held=[(one, run, 10) for one, run in runs.items()], wait=False)
        worker.expect("CANCEL", timeout=30)
        worker.expect("WELCOME")
        self.assertTrue(self.show(job)["stopping"])
        self.assertEqual(self.claim({}), (DUPLICATE, job))
        worker.results(1, runs, outcome=wire.COMPLETED)
        worker.expect("RESULTS_ACK")
        self.assertEqual((self.claim({})[0], self.show(job)["state"]), (NEW, "cancelled"))


if __name__ == "__main__":
    main()

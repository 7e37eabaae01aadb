"""A token for some queues gets no name or ID of another queue, and stays out of its batches."""
import http.client
import json
import signal

from lib.main import main
from lib.programs import wait_for
from lib.web_access import TokenCase

LOOK_MAX = 20000  # rows that the store examines for one page


class Tenants(TokenCase):
    queues = ("default", "shop")
    kinds = {**TokenCase.kinds, "limited": "echo hold 1h >&3; exit 75"}

    def setUp(self):
        super().setUp()
        self.make_token("shop", "--role", "operate", "--queue", "shop")
        self.web.signal(signal.SIGHUP)
        wait_for(lambda: "tokens reloaded" in self.web.log(), "the new token")
        self.shop, self.all = self.auth_header("shop"), self.auth_header("operate")

    def post_job(self, kind="none", **job):
        return self.post("/v1/jobs", {"kind": kind, **job}, 201, **self.all)["id"]

    def get_all_pages(self, path, cursor, start=None):
        """All pages of a list, as the token `shop` gets them."""
        pages = [self.get(f"{path}&{cursor}={start}" if start else path, **self.shop)]
        while pages[-1]["next"]:
            pages.append(self.get(f"{path}&{cursor}={pages[-1]['next']}", **self.shop))
            self.assertLess(len(pages), 100)
        return pages

    def test_waiting_kinds(self):
        self.post_job("theirs")
        self.post_job("ours", queue="shop")
        [queue] = self.get("/v1/waiting", **self.shop)
        [kind] = queue["kinds"]
        self.assertEqual((queue["queue"], kind["kind"], kind["no_worker"]), ("shop", "ours", True))

    def test_list_of_batches(self):
        for name in "a", "b", "c", "d", "e", "f":
            self.post_job(batch=name, queue="shop" if name in "be" else "default")
        pages = self.get_all_pages("/v1/batches?limit=1", "after")
        self.assertEqual([one["name"] for page in pages for one in page["batches"]], ["b", "e"])
        self.assertLessEqual({page["next"] for page in pages}, {"b", "e", None})

    def test_lists_of_jobs(self):
        """The other queue has more jobs than the store examines for a page."""
        own = [self.post_job(queue="shop", delay="1h")]
        body = '{"kind": "none", "delay": "1h"}\n' * (2 * LOOK_MAX + 10)
        self.assertIn("id", self.ask("POST", "/v1/jobs/bulk", body, **self.all).json_lines()[-1])
        own.append(self.post_job(queue="shop", delay="1h"))
        for cursor, start, expected in ("before", None, own[::-1]), ("after", "0" * 13, own):
            self.cluster.restart_broker()  # It skips the jobs that an earlier list has seen.
            wait_for(lambda: self.ask("GET", "/v1/queues", **self.all).status == 200, "reconnected")
            pages = self.get_all_pages("/v1/jobs?state=scheduled", cursor, start)
            self.assertEqual([job["id"] for page in pages for job in page["jobs"]], expected)
            self.assertGreater(len(pages), 1)
            # A cursor must not be near another queue's ID, because that would reveal the ID.
            for page in pages[:-1]:
                self.assertTrue(page["next"] in own or page["looked_to"].endswith(".999Z"), page)

    def test_batch_with_members_of_other_queues(self):
        self.post_job("good", batch="secret")
        self.post_job("good", batch="first", queue="shop")
        members = [self.post_job("good", batch="own", queue=queue, keep_result=True, after=after)
                   for queue, after in (("shop", "first"), ("default", "secret"),
                                        ("default", None), ("shop", None))]
        failed = self.post_job("bad", batch="own", max_attempts=1)
        own_failed = self.post_job("bad", batch="own2", queue="shop", max_attempts=1)
        for job in *members, failed, own_failed:
            self.wait_state(job, "completed", "parked")
        for _ in "parked", "in the history":
            whole = self.get("/v1/batches/own", **self.all)
            self.assertEqual((whole["failed_job"], whole["after"]), (failed, ["first", "secret"]))
            listed = self.get("/v1/batches?name=own*", **self.shop)["batches"]
            for batch in self.get("/v1/batches/own", **self.shop), listed[0]:
                self.assertEqual((batch["failed_job"], batch["after"]), (None, ["first"]))
            self.assertEqual(listed[1]["failed_job"], own_failed)
            self.cluster.muster("cancel", failed, own_failed)
        pages = self.get_all_pages("/v1/batches/own/results?limit=1", "after")
        self.assertEqual([one["id"] for page in pages for one in page["results"]], members[::3])
        self.assertFalse({page["next"] for page in pages} & set(members[1:3]))

    def test_hold_by_a_job_of_another_queue(self):
        holder = self.post_job("limited")
        wait_for(lambda: self.show(holder)["attempts"], "the hold")
        job = self.post_job("limited", queue="shop")
        self.assertEqual(self.get(f"/v1/jobs/{job}", **self.all)["waits"]["job"], holder)
        for path in f"/v1/jobs/{job}", "/v1/jobs", f"/v1/jobs/{job}/events":
            connection = http.client.HTTPConnection(self.host, self.port, timeout=60)
            self.addCleanup(connection.close)
            connection.request("GET", path, headers=self.shop)
            line = next(line.decode() for line in connection.getresponse() if b'"waits"' in line)
            self.assertRegex(line, "kind limited is held until [^ ]+; muster limit set")
            self.assertNotIn(holder, line)

    def test_batch_that_begins_after_it_was_looked_up(self):
        """While the broker is frozen, muster web first sends its lookup of the batch, and then the
        other queue's job."""
        connections = [http.client.HTTPConnection(self.host, self.port, timeout=60)
                       for _ in range(2)]
        self.cluster.broker.signal(signal.SIGSTOP)
        for connection, queue, token in zip(connections, ("shop", "default"),
                                            (self.shop, self.all)):
            self.addCleanup(connection.close)
            job = {"kind": "none", "queue": queue, "batch": "b"}
            connection.request("POST", "/v1/jobs", json.dumps(job), token)
            for _ in range(10):  # Each round trip lets muster web's loop make a pass.
                self.get("/healthz")
        self.cluster.broker.signal(signal.SIGCONT)
        statuses = [connection.getresponse().status for connection in connections]
        batch = self.get("/v1/batches/b", **self.all)
        self.assertIn((batch["queue"], statuses), (("default", [403, 201]), ("shop", [201, 201])))


if __name__ == "__main__":
    main()

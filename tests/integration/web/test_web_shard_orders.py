#!/usr/bin/env python3
"""An order reaches each of three shards that answers, and its answer reports the shards that did
not."""
import contextlib
import json
import signal
import socket
from urllib.parse import urlsplit

from lib.main import main
from lib.programs import let_time_pass, wait_for
from lib.shards import ShardsCase

MANY = 1200  # more jobs than one slice of an order


class Orders(ShardsCase):
    def fill_shard(self, shard, kind, count):
        jobs = self.cluster.folder / "jobs.ndjson"
        jobs.write_text((json.dumps({"kind": kind}) + "\n") * count)
        self.muster(*self.broker_flag(shard), "submit", "--file", jobs)

    def queue_field_per_shard(self, name, *shards, queue="default"):
        return [row[name] for shard in shards
                for row in self.json(*self.broker_flag(shard), "queues")
                if row["queue"] == queue]

    def assert_shard_away_error(self, shard, path, *words, body=None, method="POST"):
        answer = self.ask(method, path, body)
        self.assert_problem(answer, 503, "no_broker",
                            f"no response from shard {shard} ({self.endpoint_list(shard)})")
        for word in words:
            self.assertIn(word, answer.json()["detail"])
        self.assertNotIn("may have", answer.json()["detail"])
        self.assertEqual(answer.headers["Muster-Missing-Shards"],
                         f"{self.endpoint_list(shard)};shard={shard}")

    def test_pause_where_the_queue_is_new(self):
        self.start_web_for_all_shards("--timeout=2s")
        for queue in "abc":
            self.submit("k", f"--queue={queue}", *self.broker_flag(1))
        self.muster(*self.broker_flag(), "pause", "a")
        self.expect_status_and_parse(200, self.ask("POST", "/v1/queues/b/pause"))
        self.brokers[2].kill()
        self.start_shard(2)
        for queue in "ab":
            self.submit("k", f"--queue={queue}", *self.broker_flag(2))
            self.assertEqual(self.queue_field_per_shard("paused", 0, 1, 2, queue=queue), [True] * 3)
        self.muster(*self.broker_flag(), "resume", "a")
        self.assertEqual(self.queue_field_per_shard("paused", 0, 1, 2, queue="a"), [False] * 3)
        self.muster(*self.broker_flag(), "resume", "c")
        self.assertEqual(self.queue_field_per_shard("paused", 0, 1, 2, queue="c"), [False])
        self.muster(*self.broker_flag(), "pause", "typo", status=3)
        self.connection.close()
        self.start_web_for_all_shards("--timeout=2s")
        self.expect_status_and_parse(404, self.ask("POST", "/v1/queues/typo/pause"))
        self.assertEqual(self.queue_field_per_shard("paused", 0, 1, 2, queue="typo"), [])

    def test_pause_without_a_shard(self):
        self.start_web_for_all_shards("--timeout=2s")
        for queue in "ab":
            self.submit("k", f"--queue={queue}", *self.broker_flag(1))
        self.kill_shard(0)
        self.muster(*self.broker_flag(), "--timeout=2s", "pause", "a", status=4)
        self.assert_shard_away_error(0, "/v1/queues/b/pause")
        for queue in "ab":
            self.assertEqual(self.queue_field_per_shard("paused", 1, 2, queue=queue), [True] * 2)

    def test_cancel_without_a_shard(self):
        self.start_web_for_all_shards("--timeout=2s")
        for kind in "ab":
            self.fill_shard(0, kind, 3)
            self.fill_shard(2, kind, MANY)
        listed = [self.submit("c", *self.broker_flag(shard)) for shard in range(3)]
        self.kill_shard(1)
        told = self.muster(*self.broker_flag(), "--timeout=2s", "cancel", "--kind=a", status=4)
        self.assertEqual(told.out, f"cancelled {MANY + 3} jobs\n")
        self.assertIn(self.endpoint_list(1), told.err)
        self.assert_shard_away_error(1, "/v1/jobs/cancel?kind=b", f"{MANY + 3} cancelled")
        self.assert_shard_away_error(1, "/v1/jobs/export", body={"ids": listed})
        self.assert_shard_away_error(1, "/v1/jobs/cancel", "2 cancelled", body={"ids": listed})
        self.assert_shard_away_error(1, f"/v1/jobs/{listed[1]}", method="GET")
        self.assertEqual(self.queue_field_per_shard("ready", 0, 2), [0, 0])

    def test_retry_and_delete_without_a_shard(self):
        self.start_web_for_all_shards("--timeout=2s")
        worker = self.cluster.start("worker", self.cluster.worker_command(
            f"--broker={self.endpoint_list(1, 2, socket='backend')}", name="w", slots=8,
            kinds=dict.fromkeys("abc", "exit 65")))
        for kind in "abc":
            self.fill_shard(1, kind, 3)
            self.fill_shard(2, kind, MANY if kind == "a" else 4)
        wait_for(lambda: self.queue_field_per_shard("parked", 1, 2) == [9, MANY + 8],
                 "all are parked")
        worker.kill()
        self.kill_shard(0)
        self.assert_shard_away_error(0, "/v1/jobs/delete?kind=a", f"{MANY + 3} deleted")
        self.assert_shard_away_error(0, "/v1/jobs/retry?kind=b", "7 retried")
        told = self.muster(*self.broker_flag(), "--timeout=2s", "--json", "retry", "--all",
                           status=4)
        self.assertEqual([job["kind"] for job in told.json()], ["c"] * 7)
        self.assertEqual(self.queue_field_per_shard("parked", 1, 2), [0, 0])

    def test_an_order_that_was_sent_may_have_been_done(self):
        job = self.submit("k", *self.broker_flag(0))
        self.submit("k", *self.broker_flag(1))
        self.start_web_for_all_shards("--timeout=7s")
        self.get(f"/v1/jobs/{job}")
        self.brokers[0].signal(signal.SIGSTOP)
        try:
            self.assert_problem(self.ask("POST", "/v1/jobs/cancel?kind=k"), 504, "timeout",
                                "(1 cancelled so far; repeat it for the remaining jobs): "
                                f"no response from shard 0 ({self.endpoint_list(0)})")
        finally:
            self.brokers[0].signal(signal.SIGCONT)
        self.get(f"/v1/jobs/{job}")
        job = self.submit("k", *self.broker_flag(0))
        self.brokers[0].signal(signal.SIGSTOP)
        try:
            self.assert_problem(self.ask("POST", f"/v1/jobs/{job}/cancel"), 504, "timeout",
                                "the request may have taken effect")
        finally:
            self.brokers[0].signal(signal.SIGCONT)

    def test_an_abandoned_submit_is_dropped(self):
        """The clients close only their sending side, so that they can see when the server is
        done."""
        def send_raw_submit(path, args):
            address = urlsplit(self.url)
            body = json.dumps({"kind": "k", "args": args, "group_key": "g", "ordered": True})
            peer = socket.create_connection((address.hostname, address.port), 30)
            self.addCleanup(peer.close)
            peer.sendall(f"POST {path} HTTP/1.1\r\nHost: {address.netloc}\r\n"
                         f"Content-Length: {len(body)}\r\n\r\n{body}".encode())
            return peer

        self.start_web_for_all_shards("--timeout=2s")
        self.web.signal(signal.SIGSTOP)
        try:
            gone = [send_raw_submit(path, "gone") for path in ("/v1/jobs", "/v1/jobs/bulk")]
            patient = send_raw_submit("/v1/jobs", "patient")
            let_time_pass(1.1, "the requests must be a second old when muster web reads them")
            for peer in gone:
                peer.shutdown(socket.SHUT_WR)
        finally:
            self.web.signal(signal.SIGCONT)
        self.assertEqual(patient.recv(12), b"HTTP/1.1 201")
        for peer in gone:
            with contextlib.suppress(ConnectionResetError):
                self.assertEqual(peer.recv(12), b"")
        self.assertEqual(self.job_args_in(0), ["patient"])


if __name__ == "__main__":
    main()

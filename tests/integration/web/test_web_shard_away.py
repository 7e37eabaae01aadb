#!/usr/bin/env python3
"""Submits over HTTP while one of three brokers is away."""
import json
import signal

from lib.main import main
from lib.programs import wait_for
from lib.shards import ShardsCase, shard_of


def to_ndjson(jobs):
    return "".join(json.dumps(job) + "\n" for job in jobs).encode()


class ShardAway(ShardsCase):
    def all_stored_args(self):
        return [args for shard in range(3) for args in self.job_args_in(shard) if args != {}]

    def test_only_its_jobs_are_refused_and_never_stored(self):
        """The missing shard gets more jobs than the client handle can buffer, which would stall the
        upload if they were kept."""
        keys = [self.find_key_for_shard(shard) for shard in range(3)]
        self.brokers[1].kill()
        self.start_web("--timeout=60s")
        jobs = [{"kind": "k", "args": n, "idempotency_key": key} for n, key in enumerate(keys)]
        self.assert_problem(answer := self.ask("POST", "/v1/jobs", jobs[1]), 503, "shard_away",
                            "the job was not stored")
        self.assertIn("Retry-After", answer.headers)
        for shard in 0, 2:
            self.assertEqual(shard_of(self.post("/v1/jobs", jobs[shard], 201)["id"]), shard)
        many = [{"kind": "k", "args": n, **({"idempotency_key": f"many-{n}"} if n % 4 else {})}
                for n in range(3, 20000)]
        told = self.ask("POST", "/v1/jobs/bulk", to_ndjson(many)).json_lines()
        self.assertEqual(len(told), len(many))
        refused = [job for job, line in zip(many, told) if "error" in line]
        self.assertEqual({line["error"]["code"] for line in told if "error" in line},
                         {"shard_away"})
        self.assertTrue(all("idempotency_key" in job for job in refused))
        self.start_shard(1)
        wait_for(lambda: self.ask("POST", "/v1/jobs", jobs[1]).status == 201, "it is back")
        self.assertEqual(self.job_args_in(1).count(1), 1)
        self.assertEqual(sorted(self.all_stored_args()),
                         sorted(set(range(20000)) - {job["args"] for job in refused}))

    def test_groups_and_batches_need_the_lowest(self):
        self.start_web_for_all_shards("--timeout=60s")
        self.post("/v1/jobs", {"kind": "k", "group_key": "g"}, 201)
        self.kill_shard(0)
        options = [{"group_key": "g"}, {}, {"batch": "b"}, {"after": "b"}, {"unique_key": "u"}, {}]
        told = self.ask("POST", "/v1/jobs/bulk", to_ndjson({"kind": "k", **one} for one in options))
        self.assertEqual([line.get("error", {}).get("code") for line in told.json_lines()],
                         ["shard_away" if one else None for one in options])

    def test_no_line_of_a_group_overtakes_a_refused_one(self):
        self.brokers[0].kill()
        self.start_web()
        first, second = (to_ndjson([{"kind": "k", "args": n, "group_key": "g", "ordered": True}])
                         for n in (1, 2))
        first += to_ndjson([{"kind": "k", "args": "plain"}])
        self.connection.putrequest("POST", "/v1/jobs/bulk")
        self.connection.putheader("Content-Length", len(first + second))
        self.connection.endheaders(first)
        wait_for(lambda: self.job_args_in(1) + self.job_args_in(2) == ["plain"],
                 "the first lines are read")
        self.start_shard(0)
        wait_for(lambda: self.fetch_first_bytes("GET", "/v1/batches")[0] == 200, "it is back")
        self.connection.send(second)
        told = [json.loads(line) for line in self.connection.getresponse().read().splitlines()]
        self.assertEqual(["error" in line for line in told], [True, False, True])
        self.assertEqual(self.job_args_in(0), [])

    def test_one_that_never_answers(self):
        """muster web waits for a broker that may still be connecting, and then gives a definite
        answer for its job."""
        key = self.find_key_for_shard(2)
        self.brokers[2].signal(signal.SIGSTOP)
        self.start_web("--timeout=60s")
        job = {"kind": "k", "args": 1, "idempotency_key": key}
        wait_for(lambda: self.ask("POST", "/v1/jobs", job).json()["code"] == "shard_away", "away")
        self.brokers[2].signal(signal.SIGCONT)
        wait_for(lambda: self.ask("POST", "/v1/jobs", job).status == 201, "a new job")


if __name__ == "__main__":
    main()

"""`muster kinds`, and the figures of each worker: with one broker, several, and after a restart."""
import struct

from lib.cluster import Case
from lib.main import main
from lib.programs import wait_for
from lib.shards import ShardsCase
from lib.wire import Client, Worker

STATES = ("ready", "running", "scheduled", "blocked", "failing", "parked")


def counts(row):
    return {state: row[state] for state in STATES if row[state]}


def table_of(text):
    """Returns each row of a table without spaces in its cells, as {title: cell}."""
    titles, *rows = (line.split() for line in text.split("\n\n")[0].splitlines())
    return [dict(zip(titles, row)) for row in rows]


class OneBroker(Case):
    settings = {"heartbeat": "5s", "lease": "60s"}

    def counts_by_kind(self, *flags):
        return {row["kind"]: counts(row) for row in self.json("kinds", *flags)}

    def submit_one_of_each_state(self):
        self.cluster.start_worker(kinds={"bad": "exit 3", "hold": 'exec sh "$HANDLERS/gate.sh" x'})
        self.wait_state(self.submit("bad", "--max-attempts=1"), "parked")
        self.wait_state(self.submit("bad", "--backoff=fixed:1h"), "scheduled")
        self.wait_state(self.submit("hold", "--group=g", "--ordered"), "running")
        self.submit("hold", "--group=g", "--ordered")
        self.submit("nobody", "--queue=other")
        return {"bad": {"scheduled": 1, "failing": 1, "parked": 1},
                "hold": {"running": 1, "blocked": 1}, "nobody": {"ready": 1}}

    def test_counts_also_after_a_crash(self):
        expected = self.submit_one_of_each_state()
        self.assertEqual(self.counts_by_kind(), expected)
        self.assertEqual(list(self.counts_by_kind("--queue=other")), ["nobody"])
        self.assertEqual(list(self.counts_by_kind("--kind=bad")), ["bad"])
        rows = {row["KIND"]: row for row in table_of(self.muster("kinds").out)}
        self.assertEqual([rows["hold"]["WAITING"], rows["bad"]["PARKED"], rows["nobody"]["P50"]],
                         ["1", "1", "-"])
        self.cluster.restart_broker()
        wait_for(lambda: self.counts_by_kind() == expected, self.counts_by_kind)
        self.cluster.open_gate("x")

    def test_after_the_first_question_the_broker_counts_by_itself(self):
        self.muster("submit", "many", "--file=-", "--delay=1h", "--timeout=2m",
                    stdin="{}\n" * 300_000, timeout=180)
        self.cluster.restart_broker()
        first = self.muster("kinds")
        self.assertIn("still counting", first.err)
        self.assertLess(int(table_of(first.out)[0].get("SCHEDULED", 0)), 300_000)
        self.submit("many", "--delay=1h")
        # Questions do not advance a census that is under way, so this would never end otherwise.
        [row] = wait_for(lambda: [one for one in self.json("kinds") if not one["counting"]], "it")
        self.assertEqual(row["scheduled"], 300_001)

    def test_kinds_beyond_the_limit_are_counted(self):
        client = self.cluster.client()
        for number in range(1005):
            client.send_raw(client.submit_message(f"rare{number}", [{}]))
            if number % 50 == 0:
                client.confirmed = client.expect("SUBMIT_ACK").number
        wait_for(lambda: self.json("queues")[0]["ready"] == 1005, "all are stored")
        self.muster("submit", "flood", "--file=-", stdin="{}\n" * 100)
        answer = self.muster("kinds")
        self.assertIn("left out the 6 least busy kinds", answer.err)
        self.assertIn("flood", [row["KIND"] for row in table_of(answer.out)])

    def test_wrong_names(self):
        for flag in "--queue=a b", "--kind=*":
            self.assertIn("invalid", self.muster("kinds", flag, status=2).err)


class Shards(ShardsCase):
    settings = {"heartbeat": "5s", "lease": "60s"}

    def run_jobs(self, shard, session, count, run_ms):
        """Has the same worker complete jobs at this shard, and get one more."""
        client = Client(self.endpoints[shard]["frontend"]).hello()
        worker = Worker(self.endpoints[shard]["backend"], session=session)
        self.cluster.peers += [client, worker]
        worker.hello(slots=10, credit=count)
        client.submit("work", [{}] * (count + 1))
        worker.results(1, worker.jobs(count), run_us=[run_ms * 1000] * count)
        worker.expect("RESULTS_ACK")

    def test_counts_are_added_and_means_are_weighted(self):
        session = struct.pack("QQ", 1, 2)
        self.run_jobs(0, session, 9, 100)
        self.run_jobs(2, session, 1, 1100)
        [worker] = table_of(self.run_until_all_shards_answer("workers").out)
        self.assertEqual([worker[title] for title in ("SLOTS", "DONE", "FAILED", "MEAN")],
                         ["10", "10", "0", "200ms"])
        [kind] = self.run_until_all_shards_answer("--json", "kinds").json()
        self.assertEqual((kind["running"], kind["brokers"], kind["counting"]), (2, 2, False))
        self.assertAlmostEqual(kind["run_ms"]["p95"], 1100, delta=70)
        [queue] = self.run_until_all_shards_answer("--json", "top").json()["queues"]
        self.assertEqual((queue["running"], queue["completed"], queue["paused"]), (2, 10, False))
        self.assertNotIn(None, queue.values(), "each key has a rule")


if __name__ == "__main__":
    main()

"""A failing run does not stop its schedule, and a cancelled one is never overlapped."""
from lib.cluster import Case
from lib.main import main
from lib.programs import wait_for

NEVER = "--backoff=fixed:1h"
SLOW_TO_STOP = """
    exec 9> "$GATES/$MUSTER_KIND.lock"
    flock -n 9 || echo "overlap $MUSTER_KIND" >> "$HANDLER_LOG"
    trap 'sh "$HANDLERS/gate.sh" gate; exit 1' TERM
    echo "begin $MUSTER_KIND $MUSTER_JOB_ID" >> "$HANDLER_LOG"
    while :; do sleep 0.05 || :; done"""


class Overlap(Case):
    def setUp(self):
        super().setUp()
        self.cluster.start_muster("scheduler", "scheduler")

    def put(self, policy, *options):
        self.muster("schedule", "put", policy, "--every=1s", f"--kind={policy}",
                    f"--overlap={policy}", *options)

    def runs(self, name, *verdicts):
        rows = reversed(self.json("schedule", "history", name))
        return [row for row in rows if row["verdict"] in verdicts]

    def test_a_run_that_waits_for_a_retry_is_parked_with_its_error(self):
        self.cluster.start_worker(kinds={"*": "echo the disk is not mounted >&2; exit 3"})
        for policy in "skip", "queue_one":
            self.put(policy, NEVER)
        for policy in "skip", "queue_one":
            wait_for(lambda: len(self.runs(policy, "fired")) > 1, f"a second run of {policy}")
            job = self.show(self.runs(policy, "fired")[0]["job"])
            self.assertEqual((job["state"], len(job["attempts"])), ("parked", 1))
            self.assertEqual((job["error"]["code"], job["waits"]["reason"]), ("exit_3", "gave_way"))
            self.assertIn("not mounted", job["error"]["message"])
            # Alerts find parked jobs by this time.
            self.assertGreater(job["finished_at"], job["attempts"][0]["ended_at"])

    def test_no_run_starts_while_a_cancelled_one_is_stopping(self):
        policies = "skip", "queue_one", "cancel_old"
        self.cluster.start_worker(kinds={"*": SLOW_TO_STOP}, slots=8)
        for policy in policies:
            self.put(policy)
        first = {policy: self.wait_handled("begin", policy)[0][2] for policy in policies}
        self.muster("cancel", first["skip"], first["queue_one"])
        self.wait_state(first["cancel_old"], "cancelled")
        self.cluster.restart_broker()
        before = {policy: len(self.runs(policy, "skipped")) for policy in ("skip", "queue_one")}
        for policy, count in before.items():
            wait_for(lambda: len(self.runs(policy, "skipped")) > count, "a skipped run")
        self.cluster.open_gate()
        for policy in policies:
            self.wait_handled("begin", policy, count=2)
        self.assertEqual([line for line in self.cluster.handled() if line[0] == "overlap"], [])
        self.assertEqual(self.runs("cancel_old", "skipped"), [])

    def test_a_hold_stops_only_the_group_of_the_run(self):
        hold = '[ "$MUSTER_GROUP" != acme ] || { echo "hold 1h" >&3; exit 75; }'
        self.cluster.start_worker(kinds={"sync": hold})
        self.muster("schedule", "put", "acme", "--cron=0 9 1 1 *", "--kind=sync", "--group=acme")
        run = self.wait_state(self.muster("schedule", "trigger", "acme").out.strip(), "scheduled")
        self.assertEqual(run["group_key"], "acme")
        self.wait_state(self.submit("sync", "--group=globex"), "completed")


if __name__ == "__main__":
    main()

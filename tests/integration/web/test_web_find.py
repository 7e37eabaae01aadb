"""Tests searching for jobs over HTTP and on the page: what is found, and how far one request
scans."""
import json
from urllib.parse import urlencode

from lib.main import main
from lib.web import WebCase
from lib.page import PageCase

FILLED = 45_000  # more jobs than two requests scan


class Far(WebCase):
    def test_how_far(self):
        """The only match is the oldest job. Each answer says how far it has scanned, and the last
        one finds the job."""
        job = self.submit("none", '{"to": "Ada", "order": 4711}')
        self.muster("submit", "--file=-", stdin='{"kind": "none", "args": "x"}\n' * FILLED)
        page, times = {"jobs": [], "next": ""}, []
        while page["next"] is not None and not page["jobs"]:
            before = page["next"] and f"&before={page['next']}"
            page = self.get(f"/v1/jobs?text=ada+4711{before}")
            times.append(page["looked_to"])
        self.assertEqual([one["id"] for one in page["jobs"]], [job])
        self.assertGreater(len(times), 2)
        created = self.show(job)["created_at"]
        self.assertEqual(times[:-1], sorted(times[:-1], reverse=True))
        self.assertGreaterEqual(times[-2], created)
        self.assertEqual(self.get(f"/v1/jobs?text=ada&until={created}")["jobs"], [])
        self.assert_problem(self.ask("GET", "/v1/jobs?text=M%FCller"), 400, "invalid",
                            '"text" is not valid UTF-8')
        [found] = self.get("/v1/jobs?text=ada&after=0000000000000&limit=1")["jobs"]
        self.assertEqual(found["id"], job)


class Keys(WebCase):
    def search_ids(self, **keys):
        """Returns the IDs that these filters find, and checks that HTTP and `muster list` agree."""
        ids = [one["id"] for one in self.get(f"/v1/jobs?{urlencode(keys)}")["jobs"]]
        flags = [f"--{key.replace('unique_key', 'unique').replace('_', '-')}={value}"
                 for key, value in keys.items()]
        self.assertEqual([one["id"] for one in self.json("list", *flags)], ids)
        return ids

    def test_unique_key(self):
        key = {"queue": "default", "kind": "hold", "unique_key": "order 17/é"}

        def submit_with_key(**more):
            return self.post("/v1/jobs", {**key, **more}, 201)["id"]

        self.assertEqual(self.search_ids(**key), [])
        elsewhere = submit_with_key(queue="other", group_key="g")
        first = submit_with_key()
        self.wait_state(first, "running")
        self.assertEqual(self.search_ids(**key, state="running"), [first])
        second = submit_with_key(delay="1h")
        self.assertEqual(self.search_ids(**key), [second])
        for other in {"kind": "good"}, {"unique_key": "order"}, {"state": "running"}, {
                "after": second}:
            self.assertEqual(self.search_ids(**{**key, **other}), [])
        self.post(f"/v1/jobs/{second}/cancel")
        self.cluster.open_gate()
        self.wait_state(first, "completed")
        self.assertEqual(self.search_ids(**key), [])
        self.assertEqual(self.search_ids(**{**key, "queue": "other"}), [elsewhere])
        self.assert_problem(self.ask("GET", "/v1/jobs?unique_key=a&kind=hold"), 400, "invalid",
                            "requires a queue and a kind")
        self.assert_problem(self.ask("GET", "/v1/jobs?unique_key="), 400, "invalid",
                            "must not be empty")
        self.assertIn("requires --queue", self.muster("list", "--unique=a", status=2).err)

    def test_idempotency_key(self):
        self.submit("good")
        job = self.submit("good", "--idempotency-key=k")
        other = self.submit("good", "--idempotency-key=k", "--queue=other")
        self.wait_state(job, "completed")
        self.assertEqual(self.search_ids(idempotency_key="k", queue="default"), [job])
        self.assertEqual(self.search_ids(idempotency_key="k"), sorted([job, other]))
        self.assertEqual(self.search_ids(idempotency_key="k", before=other), [job])
        self.assertEqual(self.search_ids(idempotency_key="none"), [])
        self.assertEqual(self.search_ids(idempotency_key="k", state="running"), [])
        self.muster("list", "--idempotency-key=", status=2)


class Field(PageCase):
    """Tests the search field, which is on every page."""

    settings = {**PageCase.settings, "retain-args": "1KiB"}
    kinds = {"mail.send": "echo 5", "bad": "echo refused >&2; exit 1",
             "gate": 'exec sh "$HANDLERS/gate.sh" gate'}

    def test_find(self):
        job = self.submit("mail.send", json.dumps({"to": "Ada", "order": 4711}))
        self.submit("mail.send", "--delay", "1h")
        self.muster("submit", "--file=-", stdin='{"kind": "none", "delay": "1h"}\n' * 249)
        self.wait_state(self.submit("bad", "--max-attempts", "1"), "parked")
        self.wait_state(job, "completed")
        self.run_browser_script("find.js", job, steps={"submit more": self.check_field_searches})

    def assert_finds(self, jobs, **filters):
        """Asserts that these filters find exactly `jobs`, both over HTTP and with `muster list`."""
        found = self.get(f"/v1/jobs?{urlencode(filters)}")["jobs"]
        self.assertEqual({one["id"] for one in found}, set(jobs), filters)
        found = self.json("list", *(f"--{name}={value}" for name, value in filters.items()))
        self.assertEqual({one["id"] for one in found}, set(jobs), filters)

    def check_field_searches(self):
        twice = ("--max-attempts", "2", "--backoff", "fixed:1ms")
        other = self.submit("bad", '"region:eu-west group:acme"', *twice)
        ada = self.submit("bad", '{"userId": 17}', *twice)
        hay = "hay " * 50
        done = self.submit("mail.send", json.dumps({"userId": 170, "note": f"{hay}needle {hay}"}),
                           "--group", "acme", "--batch", "march")
        again = self.submit("bad", "--backoff", "fixed:1h")
        runs = self.submit("gate")
        self.muster("schedule", "put", "daily", "--cron", "0 0 1 1 *", "--kind", "mail.send")
        self.muster("schedule", "trigger", "daily")
        for job, state in ((other, "parked"), (ada, "parked"), (done, "completed"),
                           (again, "scheduled"), (runs, "running")):
            self.wait_state(job, state)
        self.assert_finds([ada], text="userId:17")
        self.assert_finds([other], text="region:eu")  # An unknown prefix is searched as plain text.
        self.assert_finds([done], text="group:acme batch:mar* worker:worker userid:170")
        self.assert_finds([runs], text="worker:worker", kind="gate")
        self.assert_finds([runs], text="worker:worker", state="running")
        self.assert_finds([], text="worker:work")
        self.assert_finds([again, *(one["id"] for one in self.json("parked", "list"))],
                          state="failed")


if __name__ == "__main__":
    main(browser=True)

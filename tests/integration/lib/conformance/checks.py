"""The subjects of the conformance suite, and the checks that its drivers share."""
import os
import tempfile
import unittest

from lib.conformance import cases
from lib.sdk import TOP, prepare_subject_or_skip

LANGUAGE = os.environ.get("MUSTER_LANGUAGE") or "*"
SUBJECTS = {}  # language: its executable


def setUpModule():
    folder = tempfile.TemporaryDirectory(prefix="muster-subjects-")
    unittest.addModuleCleanup(folder.cleanup)
    for prepare in sorted((TOP / "tests/integration/sdk/conformance").glob(f"{LANGUAGE}/prepare")):
        language = prepare.parent.name
        try:
            SUBJECTS[language] = prepare_subject_or_skip(language, folder.name)
        except unittest.SkipTest as reason:
            print(f"skipped: {reason}", flush=True)
    if not SUBJECTS:
        raise unittest.SkipTest("no library can run here")


def matches_pattern(found, wanted):
    if isinstance(wanted, cases.Has):
        return isinstance(found, str) and wanted in found
    if isinstance(wanted, cases.Lacks):
        return isinstance(found, str) and wanted not in found
    if isinstance(wanted, dict):
        return isinstance(found, dict) and all(key in found and matches_pattern(found[key], value)
                                               for key, value in wanted.items())
    if isinstance(wanted, list):
        return (isinstance(found, list) and len(found) == len(wanted)
                and all(map(matches_pattern, found, wanted)))
    return found == wanted and isinstance(found, bool) == isinstance(wanted, bool)


class Checks:
    def assertFits(self, found, wanted):
        self.assertTrue(matches_pattern(found, wanted),
                        f"\n found {found!r:.2000}\nwanted {wanted!r:.2000}")

    def check_outcomes(self, client):
        jobs = [client.submit(kind, args, **options) for kind, args, options, _ in cases.OUTCOMES]
        for job, (kind, _, options, wanted) in zip(jobs, cases.OUTCOMES):
            with self.subTest(kind, **options):
                self.assertFits(client.ask("wait", id=job), wanted)

    def check_unstorable_result_errors(self, client, batch):
        """Checks that a client that reads a result which was not stored learns why."""
        refused = {"thrown": {"code": "invalid_result", "message": cases.Has("result.at ")}}
        options = {"batch": batch, "keep_result": True}
        self.assertFits(client.ask("result", kind="echo", args=[1], options=options),
                        {"result": [1]})
        self.assertFits(client.ask("result", kind="unstorable", args={}, options=options), refused)
        self.assertFits(client.ask("batch", name=batch), refused)

    def check_keys_get_and_cancel(self, client, key):
        """Checks idempotency keys, and the calls get and cancel."""
        def submit(args):
            return client.ask("submit", kind="echo", args=args,
                              options={"idempotency_key": key, "delay": "1h"})
        first = submit(1)
        self.assertFits(first, {"duplicate": False})
        self.assertFits(submit(1), {"id": first["id"], "duplicate": True})
        self.assertFits(submit(2), {"thrown": {"code": "key_conflict", "may_exist": False}})
        self.assertFits(client.ask("get", id=first["id"]), {"state": "scheduled"})
        for do in "cancel", "wait":
            self.assertFits(client.ask(do, id=first["id"]), {"state": "cancelled"})
        self.assertFits(client.ask("get", id="7zzzzzzzzzzzz"), {"thrown": {"code": "not_found"}})
        self.assertFits(client.ask("submit", kind="two words", args=1),
                        {"thrown": {"code": "invalid"}})

    def check_expiry_before_due(self, client, key):
        """Checks that a job is refused unless it is due before it expires."""
        def submit(**options):
            options["expires_in"] = "1h"
            return client.ask("submit", kind="echo", args=1, options=options)
        refused = {"thrown": {"code": "invalid", "message": cases.Has("expire before it is due")}}
        for options in ({"delay": "1h"}, {"at": "2090-01-31T09:00:00Z"},
                        {"unique_key": key, "debounce": "2h"}):
            self.assertFits(submit(**options), refused)
        self.assertFits(client.ask("cancel", id=submit(delay="59m")["id"]), {"state": "cancelled"})

    def check_duplicates_in_other_batches(self, client, prefix):
        """Checks that a duplicate is refused if its batch would miss the job's end or result."""
        def submit(key, batch, **options):
            return client.ask("submit", kind="echo", args=1, options={
                "idempotency_key": f"{prefix}/{key}", "batch": f"{prefix}/{batch}", **options})
        conflict = {"thrown": {"code": "key_conflict", "may_exist": False}}
        waiting = submit("waiting", "a", delay="1h")["id"]
        self.assertFits([submit("waiting", "a"), submit("waiting", "b")],
                        [{"id": waiting, "duplicate": True}, conflict])
        client.ask("cancel", id=waiting)
        done = submit("done", "c")["id"]
        client.ask("wait", id=done)
        self.assertFits([submit("done", "d"), submit("done", "d", keep_result=True)],
                        [{"id": done, "duplicate": True}, conflict])

    def check_tied_keys(self, client, prefix):
        def submit(kind, args, **options):
            return client.ask("submit", kind=kind, args=args, options=options)
        for number, (kind, until, retain_for, is_held) in enumerate(cases.TIED_KEYS):
            with self.subTest(kind, until=until, retain_for=retain_for):
                key = {"idempotency_key": f"{prefix}/{number}", "idempotency_until": until}
                first = submit(kind, {}, **key, retain_for=retain_for)["id"]
                client.ask("wait", id=first)
                second = submit("log", {"text": "another kind and other args"}, **key)
                self.assertEqual([second["id"] == first, second["duplicate"]], [is_held] * 2)
        without_own_key = submit("echo", 1, idempotency_until="ended")
        self.assertFits(without_own_key, {"thrown": {"code": "invalid"}})

    def check_unique_key_merges(self, client, key):
        for options, kept in cases.MERGES:
            with self.subTest(**options):
                first, second = (client.ask("submit", kind="echo", args=args,
                                            options={"unique_key": key, **options})
                                 for args in (1, 2))
                self.assertFits([first, second], [{"duplicate": False},
                                                  {"id": first["id"], "duplicate": True}])
                self.assertFits(client.ask("get", id=first["id"]), {"args": kept})
                client.ask("cancel", id=first["id"])

    def check_ordered_group(self, client, group):
        """Checks that in an ordered group each job ends before the next, whether it was retried or
        parked."""
        options = {"group_key": group, "ordered": True, "skip_parked": True, **cases.SOON}
        jobs = client.ask("submit_many", kind="fail", options={**options, "max_attempts": 3},
                          args=[{"times": 2}, {"times": 3}, {"times": 0}])
        client.ask("wait", id=jobs[-1]["id"])
        self.assertEqual([client.ask("get", id=job["id"])["state"] for job in jobs],
                         ["completed", "parked", "completed"])

    def check_batches(self, client, prefix):
        def refusal_code(**options):
            return client.ask("submit", kind="echo", args=0, options=options)["thrown"]["code"]
        for kind, state, ends in cases.BATCHES:
            name = f"{prefix}/{kind}"
            client.submit("fail", {"times": 1}, batch=name, keep_result=True, **cases.SOON)
            client.submit(kind, {}, batch=name)
            self.assertFits(client.ask("batch", name=name), {"state": "open", "members": 2})
            self.assertEqual(refusal_code(after=name, expect=3), "too_few_members")
            for run_if, code in ends.items():
                with self.subTest(kind, run_if=run_if):
                    own = f"{name}/{run_if}"
                    job = client.submit("describe", {}, after=[name], run_if=run_if, batch=own)
                    self.assertFits(client.ask("wait", id=job),
                                    {"state": "cancelled", "error": {"code": code}} if code
                                    else {"result": {"after": [name], "batch": own}})
            self.assertFits(client.ask("batch", name=name),
                            {"state": state, "pending": 0, "results": [2]})
            self.assertEqual(refusal_code(batch=name), "batch_ended")
        self.assertFits(client.ask("batch", name="none"), {"thrown": {"code": "not_found"}})

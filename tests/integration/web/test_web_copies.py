"""An export and the page's "Run again" must copy every option of job_options.def, except those that
are listed here with a reason. A new option fails this test until it is added to a list."""
from lib import wire
from lib.main import main
from lib.page import PageCase

COPIED = {"queue": "other", "priority": 0, "max_attempts": 7, "backoff": "linear:5s:10m",
          "run_timeout": "5m", "meta": "a note", "stall": "1m", "total_timeout": "2h",
          "group_key": "ann", "ordered": True, "skip_parked": True, "on_failure": "undo",
          "discard_failed": True, "handle_cancelled": True, "retain_for": "3h"}
# These two sets are copied too, but exclude each other.
UNIQUE = {"unique_key": "a", "unique_until": "ended"}
DEBOUNCED = {"unique_key": "b", "debounce": "1h", "debounce_max": "2h"}
NOT_COPIED = {
    "delay", "at", "expires_in",  # A copy starts now.
    "idempotency_key", "idempotency_until", "traceparent",  # It is a new submit.
    "batch", "keep_result", "after", "run_if", "expect",  # The batches may have ended.
}


class Copies(PageCase):
    def assert_copies_options(self, copy_job):
        for options in {**COPIED, **UNIQUE}, {**COPIED, **DEBOUNCED}:
            body = {"kind": "k", "args": 1, "expires_in": "1d", "traceparent": wire.TRACEPARENT}
            original = self.post("/v1/jobs", {**body, **options}, 201)["id"]
            self.post(f"/v1/jobs/{original}/cancel")  # frees the unique key
            copy_job(original)
            newest = max(job["id"] for job in self.json("list", "--kind=k"))
            self.assertGreater(newest, original)
            copy = self.show(newest)
            self.assertEqual({name: copy[name] for name in options}, options)
            self.assertEqual((copy["expires_at"], copy["traceparent"]), (None, None))

    def test_every_option_is_listed(self):
        self.assertEqual({key for key, *_ in wire.JOB_OPTIONS},
                         {*COPIED, *UNIQUE, *DEBOUNCED, *NOT_COPIED})

    def test_export(self):
        self.assert_copies_options(
            lambda job: self.post("/v1/jobs", self.post("/v1/jobs/export", {"ids": [job]}), 201))

    def test_run_again(self):
        self.assert_copies_options(lambda job: self.run_browser_script("copy.js", job))


if __name__ == "__main__":
    main(browser=True)

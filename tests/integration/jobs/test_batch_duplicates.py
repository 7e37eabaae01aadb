"""A duplicate that names a batch is refused if that batch would miss the earlier job."""
from lib.cluster import Case
from lib.main import main

KEY = "--idempotency-key=k"


class Duplicates(Case):
    def assert_refused(self, *flags: str) -> None:
        told = self.muster("--json", "submit", "part", KEY, *flags, status=5)
        self.assertIn('"code":"key_conflict"', told.err)
        self.assertIn("outside this batch; use a new key", told.err)

    def complete(self, *flags: str) -> None:
        self.cluster.start_worker(kinds={"part": "true"})
        self.muster("submit", "part", KEY, "--wait", *flags)


class Retained(Duplicates):
    def test_an_unfinished_job_must_be_in_the_batch(self) -> None:
        job = self.submit("part", KEY, "--batch=monday")
        self.assert_refused("--batch=tuesday")
        self.assertEqual(self.submit("part", KEY, "--batch=monday"), job)
        self.assertEqual(self.submit("part", KEY), job)

    def test_a_job_without_a_batch_and_with_a_tied_key(self) -> None:
        self.submit("part", KEY, "--idempotency-until=ended")
        self.assert_refused("--batch=tuesday")

    def test_a_parked_job(self) -> None:
        self.cluster.start_worker(kinds={"part": "exit 65"})
        self.muster("submit", "part", KEY, "--batch=monday", "--wait", status=1)
        self.assert_refused("--batch=tuesday")

    def test_an_expired_job(self) -> None:
        self.muster("submit", "part", KEY, "--expires-in=1ms", "--wait", status=1)
        self.assert_refused("--batch=tuesday")

    def test_a_completed_job_is_missed_only_for_its_result(self) -> None:
        self.complete("--batch=monday", "--keep-result")
        self.assert_refused("--batch=tuesday", "--keep-result")
        self.submit("part", KEY, "--batch=tuesday")
        self.submit("part", KEY, "--batch=monday", "--keep-result")

    def test_a_file_gets_its_callback_once_the_earlier_jobs_have_completed(self) -> None:
        words = "submit", "part", "--file=-", "--lines", KEY
        self.muster(*words, "--batch=monday", stdin="a\nb\n")
        tuesday = *words, "--batch=tuesday", "--then=report", "--wait"
        self.cluster.start_worker(kinds={"report": "true"})
        told = self.muster(*tuesday, stdin="a\nb\n", status=1)
        self.assertIn("For a new batch, use a new key", told.err)
        self.cluster.start_worker(name="parts", kinds={"part": "true"})
        self.muster("wait", "--batch=monday")
        self.assertIn("1 submitted, 2 duplicates", self.muster(*tuesday, stdin="a\nb\nc\n").out)


class Forgotten(Duplicates):
    settings = {"retain-jobs": "0"}

    def test_a_job_that_is_older_than_the_batch_is_not_in_it(self) -> None:
        self.complete("--batch=monday", "--keep-result")
        self.submit("part", KEY, "--batch=monday", "--keep-result")
        self.submit("part", KEY, "--batch=tuesday")
        self.assert_refused("--batch=tuesday", "--keep-result")
        self.submit("part", "--batch=tuesday")
        self.assert_refused("--batch=tuesday", "--keep-result")


if __name__ == "__main__":
    main()

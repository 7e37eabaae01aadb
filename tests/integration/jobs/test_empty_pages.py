"""A broker examines a limited number of jobs for each page, so a page can be empty although more
follow. No command or route may take such a page for the end."""
import itertools

from lib import wire
from lib.main import main
from lib.web import WebCase

LOOK_MAX = 20000  # rows that the store examines for one page
CHUNK = 500  # jobs in one message
ONE_PAGE = LOOK_MAX + CHUNK
# Other jobs before, between and after the wanted ones. Only two pages' worth has a whole page.
GAPS = ONE_PAGE, 2 * ONE_PAGE, ONE_PAGE
TAGS = "ant", "bee", "cat", "dog", "eel", "fox"
LOWEST_ID = "0" * 13


class EmptyPages(WebCase):
    """Each tag is the args, the group and the batch of two jobs, far from each other and from both
    ends. All jobs have one queue and kind, so that the store cannot skip any."""

    kinds = {"unused": "true"}

    def setUp(self) -> None:
        super().setUp()
        self.client = self.cluster.client()
        self.tagged: dict[str, list[str]] = {tag: [] for tag in TAGS}
        self.total = sum(GAPS) + 2 * len(TAGS)
        self.submit_others(GAPS[0])
        for gap in GAPS[1:]:
            for tag, jobs in self.tagged.items():
                jobs.append(self.submit("mail", f'"{tag}"', f"--group={tag}", f"--batch={tag}"))
            self.submit_others(gap)

    def submit_others(self, count: int) -> None:
        """They are in a batch, because a search for a group skips jobs without options."""
        for _ in range(count // CHUNK):
            self.client.submit("mail", ["other"] * CHUNK, batch="others")

    def park_all(self) -> None:
        worker = self.cluster.raw_worker(kinds=["mail"], slots=CHUNK, credit=CHUNK)
        left = self.total
        for number in itertools.count(1):
            runs = worker.jobs(1)
            worker.results(number, runs, wire.PARKED)
            worker.expect("RESULTS_ACK")
            left -= len(runs)
            if not left:
                break
        worker.send("GOODBYE")

    def listed(self, *words: str) -> list[str]:
        return [job["id"] for job in self.json(*words)]

    def pages(self, query: str, cursor: str, start: str) -> list[list[str]]:
        pages = []
        while start:
            page = self.get(f"/v1/jobs?{query}&{cursor}={start}")
            pages.append([job["id"] for job in page["jobs"]])
            start = page["next"]
        return pages

    def check_lists(self) -> None:
        jobs = self.tagged["ant"]
        for query in "text=ant", "group_key=ant", "batch=ant":
            self.assertEqual(self.get(f"/v1/jobs/count?{query}")["count"], 2)
        for cursor, start, order in ("after", LOWEST_ID, 1), ("before", "f" + "z" * 12, -1):
            pages = self.pages("text=ant", cursor, start)
            first, second = jobs[::order]
            self.assertEqual([page for page, _ in itertools.groupby(pages)],
                             [[], [first], [], [second], []])
        for option in "--text=ant", "--group=ant", "--batch=ant":
            self.assertEqual(self.listed("list", option), jobs)
            self.assertEqual(self.listed("list", option, "--newest"), jobs[::-1])

    def test_due_retries(self) -> None:
        """Behind these, even the first page of a list without filters is empty."""
        self.park_all()
        self.post("/v1/jobs/retry?all=true")
        self.assertEqual(self.get("/v1/jobs?limit=1")["jobs"], [])
        self.assertEqual(len(self.listed("list", "--newest", "--limit=1")), 1)
        self.check_lists()
        self.assertEqual(self.json("cancel", "--all", "--text=ant", "--dry-run"), {"matching": 2})
        for options in (["--all", "--text=ant"], ["--group=bee", "--since=1h"], ["--group=cat"],
                        ["--batch=dog"]):
            with self.subTest(options):
                self.assertEqual(self.json("cancel", *options)["cancelled"], 2)
        for query in "group_key=eel", "batch=fox":
            self.assertEqual(self.post(f"/v1/jobs/cancel?{query}")["cancelled"], 2)

    def test_parked_jobs(self) -> None:
        self.park_all()
        self.check_lists()
        self.assertEqual(self.listed("parked", "list", "--text=ant"), self.tagged["ant"])
        report = self.muster("wait", "--batch=ant", status=1).err
        for job in self.tagged["ant"]:
            self.assertIn(f"job {job} is parked", report)
        self.assertEqual(self.json("parked", "delete", "--all", "--text=ant", "--dry-run"),
                         {"matching": 2})
        for tag, command in (("ant", "parked delete --all --text"), ("bee", "retry --all --text"),
                             ("cat", "parked retry --all --group"), ("dog", "retry --all --batch")):
            self.assertCountEqual(self.listed(*command.split(), tag), self.tagged[tag])
        self.assertEqual(self.post("/v1/jobs/retry?group_key=eel"), {"retried": 2})
        self.assertEqual(self.post("/v1/jobs/delete?batch=fox"), {"deleted": 2})

    def test_finished_jobs(self) -> None:
        self.muster("cancel", "--all")
        self.check_lists()
        self.assertEqual(self.json("delete", "--all", "--text=ant", "--dry-run"), {"matching": 2})
        for option in "--text=ant", "--group=bee", "--batch=cat":
            self.assertEqual(self.json("delete", "--all", option), {"deleted": 2})


if __name__ == "__main__":
    main()

"""Tests commands whose jobs or answers need longer than the default timeout to cross a link.
Each test runs its commands at the same time, on separate links, so that it waits only once."""
import json

from lib.cluster import Case
from lib.keys import Keys
from lib.main import main
from lib.programs import Program
from lib.relay import Link

LARGE = "x" * 60_000
MBIT = 0.06  # LARGE takes 8 s.
NO_BROKER, TIMEOUT = 4, 6


class SlowClients(Case):
    broker_first = False

    def setUp(self) -> None:
        super().setUp()
        self.commands: dict[str, tuple[Program, Link]] = {}
        (self.cluster.folder / "large.json").write_text(json.dumps(LARGE))
        (self.cluster.folder / "jobs.ndjson").write_text(json.dumps({"args": LARGE}) + "\n")

    def start(self, name: str, *words: str, stalls: bool = False) -> None:
        link = Link(mbit=MBIT)
        self.addCleanup(link.close)
        if stalls:
            link.up.stall(after_bytes=len(LARGE) // 4)
            link.down.stall(after_bytes=len(LARGE) // 4)
        broker = link.to(self.cluster.endpoints["frontend"])
        with open(self.cluster.folder / "large.json", "rb") as args:
            program = self.cluster.start_muster(name, "--broker", broker, *words, stdin=args)
        self.commands[name] = program, link

    def assert_succeeds(self, name: str, output: str = "") -> None:
        program, link = self.commands[name]
        with self.subTest(name):
            self.assertEqual(program.wait(), 0, program.log())
            self.assertTrue(output in program.out(), program.out()[:200])
            self.assertGreater(link.up.bytes + link.down.bytes, len(LARGE))

    def assert_fails(self, name: str, *statuses: int) -> None:
        program, _ = self.commands[name]
        with self.subTest(name):
            self.assertIn(program.wait(), statuses, program.log())

    def test_default_timeout_counts_from_the_last_progress(self) -> None:
        self.cluster.start_broker()
        self.cluster.start_worker(kinds={"report": f"cat {self.cluster.folder}/large.json"})
        job = self.submit("report")
        self.wait_state(job, "completed")
        file = str(self.cluster.folder / "jobs.ndjson")

        self.start("submit", "submit", "scan", "-")
        self.start("file", "submit", "scan", "--file", file)
        self.start("import", "import", file, "--kind", "scan", "--each")
        self.start("show", "--json", "show", job)
        self.start("wait", "--json", "wait", job)
        self.start("result", "submit", "report", "--wait")
        self.start("limited-submit", "--timeout", "4s", "submit", "other", "-")
        self.start("limited-show", "--timeout", "4s", "show", job)
        self.start("stalled-submit", "submit", "other", "-", stalls=True)
        self.start("stalled-show", "show", job, stalls=True)

        for name in "submit", "file", "import":
            self.assert_succeeds(name)
        for name in "show", "wait", "result":
            self.assert_succeeds(name, LARGE)
        for name in "limited-submit", "limited-show":
            self.assert_fails(name, TIMEOUT)
        for name in "stalled-submit", "stalled-show":
            self.assert_fails(name, TIMEOUT, NO_BROKER)

    def test_with_keys(self) -> None:
        self.cluster.environment.update(Keys(self.cluster).admin.environment())
        self.cluster.start_broker()
        job = self.submit("scan", "-", stdin=json.dumps(LARGE))
        self.start("submit", "submit", "scan", "-")
        self.start("show", "--json", "show", job)
        self.assert_succeeds("submit")
        self.assert_succeeds("show", LARGE)


if __name__ == "__main__":
    main()

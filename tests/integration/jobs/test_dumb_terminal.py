"""With TERM=dumb, a terminal gets plain lines and no escape codes."""
from lib.cluster import Case
from lib.main import main
from lib.programs import wait_for
from lib.terminal import LiveTerminal, run_in_terminal

TELLS = 'echo "progress 1/2" >&3; until [ -e "$GATES/gate" ]; do sleep 0.02; done'


class DumbTerminal(Case):
    def setUp(self) -> None:
        super().setUp()
        self.cluster.environment["TERM"] = "dumb"

    def start(self, *words: str) -> LiveTerminal:
        terminal = LiveTerminal(self.cluster, *words)
        self.addCleanup(terminal.close)
        return terminal

    def assert_ends_plainly(self, terminal: LiveTerminal) -> None:
        self.assertEqual(terminal.wait_for_exit(), 0, terminal.output())
        self.assertNotRegex(terminal.output(), "\x1b|\r(?!\n)")

    def test_top_prints_one_snapshot(self) -> None:
        self.submit("mail")
        top = self.start("top")
        self.assert_ends_plainly(top)
        self.assertEqual(top.output().count("1 queue, 1 kind"), 1)

    def test_commands_print_no_colors_or_progress_lines(self) -> None:
        job = self.submit("mail")
        (self.cluster.folder / "rows.csv").write_text("name\n" + "Ada\n" * 5000)
        for words in (["list"], ["show", job], ["queues"], ["monitor", "broker.stats", "--count=1"],
                      ["import", "rows.csv", "--kind=mail"], ["cancel", job]):
            with self.subTest(words):
                self.assert_ends_plainly(self.start(*words))

    def test_tables_still_fit(self) -> None:
        self.submit("long" * 30)
        self.assertLessEqual(max(map(len, run_in_terminal(self.cluster, 60, "list")[1])), 60)

    def test_a_wait_still_says_what_it_waits_for(self) -> None:
        job = self.submit("tells", "--batch=all")
        one, batch = self.start("wait", job), self.start("wait", "--batch=all")
        wait_for(lambda: "no worker handles tells" in one.output(), "the reason")
        self.cluster.start_worker(kinds={"tells": TELLS})
        wait_for(lambda: "running on" in one.output(), "the start")
        self.cluster.open_gate()
        self.assert_ends_plainly(one)
        self.assert_ends_plainly(batch)


if __name__ == "__main__":
    main()

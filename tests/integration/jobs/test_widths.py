"""Tables of jobs, workers and progress fit the terminal's width, and pipes get them uncut."""
import itertools
import json
import re
import unicodedata

from lib.cluster import Case
from lib.main import main
from lib.programs import wait_for
from lib.terminal import LiveTerminal, run_in_terminal

TELLS = ('while [ ! -e "$GATES/end" ]; do echo "progress 420/1000 reading the märz.csv of the '
         'warehouse in Rotterdam, sheet four of seven, for the second time" >&3; sleep 0.2; done')

TEXTS = ("plain words ", "ご注文の商品", "🎉📦 sent ", "Vie\u0323\u0302t ")


def columns(text):
    return sum(0 if unicodedata.combining(c) else 2 if unicodedata.east_asian_width(c) in "WF"
               else 1 for c in text)


class Widths(Case):
    # With a short lease, the state "suspect" could appear and widen the table.
    settings = {"heartbeat": "5s", "lease": "60s"}

    def setUp(self):
        super().setUp()
        kinds = {f"warehouse.import{i}": TELLS for i in range(3)}
        for name in ("import-host-1", "import-host-2"):
            self.cluster.start_worker(name=name, kinds=kinds, slots=6)
        self.jobs = [self.submit(f"warehouse.import{i % 3}") for i in range(12)]
        wait_for(lambda: all(self.show(job)["progress"] for job in self.jobs), "all have told")

    def tearDown(self):
        self.cluster.open_gate("end")
        super().tearDown()

    def test_workers(self):
        titles = {}
        for width in (80, 120, 400):
            lines = run_in_terminal(self.cluster, width, "workers")[1]
            self.assertLessEqual(max(map(len, lines)), width, "\n".join(lines))
            titles[width] = lines[0].split()
            [told] = [line for line in lines if line.startswith(self.jobs[0])]
            self.assertIn("] 42 %  420/1000  read", told)
        self.assertEqual(titles[80],
                         ["WORKER", "STATE", "SLOTS", "BUSY", "QUEUES", "KINDS", "SESSION"])
        self.assertIn("HOST", titles[120])
        self.assertIn("JOBS", titles[400])
        self.assertEqual(self.muster("workers").out.splitlines()[0].split(), titles[400])

    def test_jobs(self):
        kind = "ActionMailer::MailDeliveryJob"
        self.cluster.start_worker(kinds={kind: "seq -s ' ' 100 >&2; exit 65"}, queues=["mailers"])
        mail = json.dumps({"arguments": ["OrderMailer", "receipt", "deliver_now", {"args": [17]}]})
        self.wait_state(self.submit(kind, mail, "--queue=mailers", "--group=" + "g" * 50), "parked")
        for width, words in itertools.product((60, 80, 120), (["list"], ["parked", "list"])):
            title, *rows = run_in_terminal(self.cluster, width, *words)[1]
            self.assertLessEqual(max(map(len, rows)), width, "\n".join(rows))
            self.assertRegex(rows[-1][:title.index("AGE") + 3], r" \d+[sm]$")
            if width >= 80:
                self.assertIn("exit_65: 1 2 3", rows[-1])
            if width >= 80 and words == ["list"]:
                self.assertRegex(rows[0], r" running .* \d+[sm] on import-host-\d$")
        piped = "ID KIND QUEUE GROUP STATE PRIO FAILED LOST CREATED ARGS ERROR".split()
        self.assertEqual(self.muster("list").out.splitlines()[0].split(), piped)
        self.assertEqual(self.muster("parked", "list").out.splitlines()[0].split(),
                         [*piped, "WORKER"])

    def test_later_pages_of_jobs_fit_too(self):
        jobs = [{"kind": "a"}] * 1200 + [{"kind": "b" * 64}]
        self.muster("submit", "--file=-", stdin="\n".join(map(json.dumps, jobs)))
        lines = run_in_terminal(self.cluster, 80, "list", "--limit=2000")[1]
        self.assertGreater(len(lines), 1213)
        self.assertLessEqual(max(map(len, lines)), 80)

    def test_brokers(self):
        """The commit is still shown when a long endpoint makes the table too wide."""
        endpoint = self.cluster.endpoints["frontend"]
        pair = ",".join([endpoint] + [endpoint.removeprefix("tcp://")] * 2)
        for width in (80, 100):
            lines = run_in_terminal(self.cluster, width, "--broker", pair, "brokers")[1]
            self.assertLessEqual(max(map(len, lines)), width, "\n".join(lines))
            self.assertEqual(lines[0].split()[-2:], ["VERSION", "COMMIT"])

    def test_progress(self):
        for width in (80, 120):
            lines = run_in_terminal(self.cluster, width, "monitor", "progress", "--count=5")[1][-5:]
            self.assertLessEqual(max(map(len, lines)), width, "\n".join(lines))
            for line in lines:
                self.assertRegex(line, r"^[\d:.]{12} \w{13} \[[#.]{20}\] 42 %  420/1000  reading")
        piped = self.muster("monitor", "progress", "--count=1").out.splitlines()[-1]
        self.assertRegex(piped, r" progress\.default .* the second time .* worker=import-host")


class OtherScripts(Case):
    def setUp(self):
        super().setUp()
        self.cluster.environment |= {"LANG": "C", "LC_ALL": "C"}

    def test_tables_fit_and_line_up(self):
        for text in TEXTS:
            self.submit("mail", json.dumps({"subject": text * 30}), f"--group={text * 9}")
        for width in 79, 80, 120:
            title, *rows = run_in_terminal(self.cluster, width, "list")[1]
            self.assertEqual(len(rows), len(TEXTS))
            for row in rows:
                self.assertLessEqual(columns(row), width, row)
                self.assertEqual(columns(row[:row.index("ready")]), title.index("STATE"), row)
                self.assertNotRegex(row, "…[\u0302\u0323]|Vie\u0323?…|\\\\x")

    def test_a_progress_line_fills_the_terminal_with_whole_characters(self):
        tells = (f'echo "progress 1/2 {"語" * 60}" >&3; '
                 'until [ -e "$GATES/gate" ]; do sleep 0.02; done')
        self.cluster.start_worker(kinds={"tells": tells})
        job = self.submit("tells")
        for width in 60, 61:
            waits = LiveTerminal(self.cluster, "wait", job, columns=width)
            self.addCleanup(waits.close)
            shown = wait_for(lambda: re.search(r"\x1b\[K(\[#.*?)\r", waits.output()), "a bar")[1]
            self.assertRegex(shown, " 語+$")
            self.assertIn(columns(shown), (width - 2, width - 1))
        self.cluster.open_gate()

    def test_messages_quote_whole_characters(self):
        word = "語" * 40
        for words, stdin in ((("list", f"--since={word}"), None),
                             (("submit", "--file=-"), json.dumps({"kind": "a", word: 1}))):
            self.assertIn('語"', self.cluster.muster(*words, stdin=stdin).err)


if __name__ == "__main__":
    main()

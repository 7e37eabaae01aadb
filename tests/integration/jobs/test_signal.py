"""Tests `muster signal`, and how the other commands show steps. Raw peers play the worker."""
import re

import msgpack

from lib import wire
from lib.cluster import SMALL_PAYLOAD, Case
from lib.main import main
from lib.terminal import run_in_terminal

RUN, SLEEP, WAIT, CALL = range(4)
OPEN, DONE, FAILED = range(3)
HOUR_MS = 3600000


class Signal(Case):
    settings = {"heartbeat": "5s", "lease": "60s", **SMALL_PAYLOAD}  # Raw peers send no heartbeats.

    def setUp(self):
        super().setUp()
        self.client, self.worker = self.cluster.client(), self.cluster.raw_worker(credit=10)
        self.job = self.submit("order.fulfil")
        self.worker.jobs(1)

    def write_step(self, name, **step):
        row, reply = self.client.ask("STEP", id=wire.id_number(self.job), run=1, name=name, **step)
        self.assertIsNone(reply.code, reply)
        return row

    def snooze_at_step(self, name, **step):
        detail = wire.nested("DETAIL", delay_ms=self.write_step(name, **step)["left_ms"])
        self.worker.results(1, {wire.id_number(self.job): 1}, wire.SNOOZED,
                            detail_lengths=[len(detail)], details=detail)
        self.worker.expect("RESULTS_ACK")

    def test_values(self):
        (self.cluster.folder / "value.json").write_text('"file"')
        for word in "got", "already had":
            self.assertEqual(self.muster("signal", self.job, "plain").out,
                             f"{self.job} {word} the signal plain\n")
        self.assertEqual(self.json("signal", self.job, "word", '{"by": "ada"}'),
                         {"duplicate": False})
        self.muster("signal", self.job, "file", "@value.json")
        self.muster("signal", self.job, "input", "-", stdin="18446744073709551615")
        self.assertEqual([step["result"] for step in self.show(self.job)["steps"]],
                         [True, {"by": "ada"}, "file", 2**64 - 1])

    def test_refusals(self):
        self.write_step("over", type=WAIT, timeout_ms=0)
        self.muster("signal", self.job, "taken", "1")
        ended = self.submit("other", "--delay=1h")
        self.muster("cancel", ended)
        (self.cluster.folder / "large").write_text(f'"{"x" * 2000000}"')
        for words, status, code, text in (
                ((self.job, "taken", "2"), 5, "key_conflict", "step taken: "),
                ((self.job, "over"), 5, "too_late", "step over: "),
                ((self.job, "a", "@large"), 5, "too_big", "step a: 2000005 bytes"),
                ((ended, "a"), 5, "wrong_state", ended),
                (("0000000000100", "a"), 3, "gone", "0000000000100"),
                ((self.job, "a", "yes"), 2, "usage", "the value is not valid JSON"),
                ((self.job, "a", ""), 2, "usage", "omit it to use true"),
                ((self.job, "a\tb"), 2, "usage", "NAME must be"),
                (("x", "a"), 2, "usage", "invalid job ID")):
            with self.subTest(words):
                error = self.muster("--json", "signal", *words, status=status).error()
                self.assertEqual(error["code"], code)
                self.assertIn(text, error["error"])

    def test_show(self):
        self.assertNotIn("STEP", self.muster("show", self.job).out)
        self.write_step("charge", state=DONE, value=msgpack.packb({"n": 2**64 - 1}), took_ms=1500)
        self.write_step("large", state=DONE, value=msgpack.packb("x" * 2000))
        self.write_step("n" * 128, state=DONE, value=msgpack.packb("y" * 500))
        self.write_step("mail", code="Timeout", message="no\x1b[2J\nanswer")
        self.write_step("nap", type=SLEEP, timeout_ms=HOUR_MS)
        self.muster("signal", self.job, "nap")
        self.snooze_at_step("approved", type=WAIT, timeout_ms=HOUR_MS)
        shown = self.muster("show", self.job).out
        for line in (r"STEP +TYPE +STATE +STARTED +TOOK +TRIES +RESULT",
                     r'charge +run +done +\S+Z +1\.5s +1  \{"n":18446744073709551615\}',
                     r"large +run +done .* \(2003 bytes, not shown\)",
                     r'n{128} .* "y{500}"',
                     r"mail +run +open +\S+Z +- +1  Timeout: no\?\[2J\?answer",
                     r"nap +sleep +done .* skipped",
                     r"approved +wait +open +\S+Z +- +-  until \S+Z"):
            self.assertRegex(shown, re.compile(f"^{line}$", re.M))
        for width in 80, 120:
            lines = run_in_terminal(self.cluster, width, "show", self.job)[1]
            first = next(at for at, line in enumerate(lines) if line.startswith("STEP"))
            self.assertEqual(max(map(len, lines[first:first + 7])), width, lines)

    def test_show_a_saga(self):
        self.write_step("draft", code="muster.given_up", message="TimeoutError: slow")
        self.write_step("label", state=FAILED, code="muster.unstored", message="a socket")
        self.write_step("flight", code="muster.trying")
        self.write_step("hotel", code="muster.last_try")
        self.assertRegex(self.muster("show", self.job).out, r"\nflight +run +running .* -\n")
        self.muster("signal", self.job, "no", "7")
        self.write_step("first", type=WAIT, signals="yes\nno")
        self.snooze_at_step("second", type=WAIT, signals="paid\nleft", timeout_ms=HOUR_MS)
        shown = self.muster("show", self.job).out
        for line in (r"draft +run +given up .*  TimeoutError: slow",
                     r"label +run +done .*  value not stored: a socket",
                     r"hotel +run +interrupted .*  last try",
                     r"first +wait +done .*  signal no: 7",
                     r"second +wait +open .*  signal paid or left: until \S+Z"):
            self.assertRegex(shown, re.compile(f"^{line}$", re.M))
        self.assertNotIn("signal second", shown)

    def test_new_keys(self):
        self.assertIn("--from-start", self.muster("retry", self.job, "--new-keys", status=2).err)
        self.write_step("charge", state=DONE)
        runs, keys = {wire.id_number(self.job): 1}, set()
        for number, words in enumerate((("retry", self.job), ("parked", "retry", "--all"),
                                        ("retry", "--all", "--since=1h")), 1):
            self.worker.results(number, runs, wire.PARKED)
            self.worker.expect("RESULTS_ACK")
            self.muster(*words, "--from-start", "--new-keys")
            runs = self.worker.jobs(1)
            keys.update(re.findall(rf"started over with the keys {self.job}\.(\d+)/NAME",
                                   self.muster("show", self.job).out))
        self.assertEqual(len(keys), 3)

    def test_list(self):
        self.snooze_at_step("approved", type=WAIT)
        self.assertRegex(self.muster("list").out, r"WAITS.*\n.* scheduled +signal ")


if __name__ == "__main__":
    main()

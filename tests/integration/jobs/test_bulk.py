"""submit --file: many jobs, bad lines, and a client that is killed on the way."""
import collections
import json
import os
import re
import signal

from lib.cluster import SMALL_PAYLOAD, Case
from lib.main import main
from lib.programs import bin_folder, quiet_time, wait_for
from lib.relay import Link

LINES = 20000
LARGE = 1400  # lines, too much for a client: 16 MB may be under way, and the rest is left


class Bulk(Case):
    settings = SMALL_PAYLOAD

    def file(self, lines, name="jobs.ndjson"):
        path = self.cluster.folder / name
        path.write_text("".join(line if isinstance(line, str) else json.dumps(line) + "\n"
                                for line in lines))
        return path

    def jobs(self, **filters):
        return self.cluster.client().all_jobs(**filters)

    def test_fields(self):
        path = self.file([
            {"kind": "a", "args": {"n": 1}, "queue": "q1", "priority": 3, "delay": "1h",
             "max_attempts": 7, "backoff": "fixed:30s", "run_timeout": "10s", "expires_in": "2h",
             "meta": "trace", "idempotency_key": "mine"},
            {"kind": "b"}, "\n", {"args": [1]}, {"kind": "a", "at": "2090-01-01T00:00:00Z"}])
        answer = self.json("submit", "fallback", "--file", path, "--queue", "q2")
        self.assertEqual(answer, {"submitted": 4, "duplicates": 0, "refused": 0})
        first, second, third, fourth = self.jobs()
        self.assertEqual((first["kind"], first["queue"], first["priority"], first["args"],
                          first["max_attempts"], first["state"]),
                         ("a", "q1", 3, {"n": 1}, 7, "scheduled"))
        self.assertEqual((second["kind"], second["queue"], second["args"]), ("b", "q2", {}))
        self.assertEqual((third["kind"], third["args"]), ("fallback", [1]))
        self.assertEqual(fourth["run_at"], "2090-01-01T00:00:00.000Z")
        # From standard input, with the same key: it is there already; with another body: refused.
        for n, status, answer in ((1, 0, [0, 1, 0]), (2, 1, [0, 0, 1])):
            line = {"kind": "a", "args": {"n": n}, "queue": "q1", "idempotency_key": "mine"}
            told = self.json("submit", "--file", "-", stdin=json.dumps(line), status=status)
            self.assertEqual(list(told.values()), answer)

    def test_bad_lines(self):
        """Reported by number, with code and text; the good ones are submitted."""
        path = self.file([{"kind": "a"}, "{no json\n", {"kind": "a", "priority": 10}, "[1]\n",
                          {"kind": "not a name"}, {"kind": "a", "dealy": "1s"},
                          {"kind": "a", "delay": "-1s"}, {"args": 1},
                          {"kind": "a", "args": "x" * 300000}, {"kind": "b"},
                          {"kind": "a", "delay": 5}])
        answer = self.muster("--json", "submit", "--file", path, status=1)
        self.assertEqual(answer.json(), {"submitted": 2, "duplicates": 0, "refused": 9})
        told = [json.loads(line) for line in answer.err.splitlines()]
        self.assertEqual(sorted(line["line"] for line in told), [2, 3, 4, 5, 6, 7, 8, 9, 11])
        self.assertEqual({tuple(sorted(line)) for line in told}, {("code", "error", "line")})
        by_line = {line["line"]: line["error"] for line in told}
        self.assertIn("262144", by_line[9])
        self.assertIn("dealy", by_line[6])
        self.assertEqual([job["kind"] for job in self.jobs()], ["a", "b"])
        text = self.muster("submit", "--file", path, status=1).err
        self.assertIn("line 2: ", text)
        self.muster("submit", "--file", "there-is-no-such-file", status=2)
        told = self.muster("submit", "--file", ".", status=2).err
        self.assertTrue(told.startswith("muster: cannot read .: Is a directory\nTry"), told)

    def test_one_table(self):
        """The list comes in several answers, but has titles once, and columns do not move."""
        path = self.file({"kind": "a" if n < 2100 else "longer"} for n in range(2200))
        self.muster("submit", "--file", path, "--queue", "first")
        self.assertIn("more results are available; use a higher --limit, --newest, or",
                      self.muster("list").err)
        told = self.muster("list", "--limit", "100000").out.splitlines()
        self.assertEqual([line for line in told if line.startswith("ID ")], told[:1])
        self.assertEqual(len(told), 2201)
        self.assertEqual({line.index("first") for line in told[1:2001]}, {told[0].index("QUEUE")})

    def large(self):
        return self.file({"kind": "k", "args": [n, "x" * 25000]} for n in range(LARGE))

    def start_stalling(self, name, *words):
        """Starts a command on a link that stalls before all of large() is through. Returns the
        command, the link, and the endpoint that the command uses in place of the broker's."""
        link = Link()
        self.addCleanup(link.close)
        endpoint = link.to(self.cluster.endpoints["frontend"])
        link.up.stall(after_bytes=4 << 20)
        run = self.cluster.start(name, [bin_folder() / "muster", f"--broker={endpoint}", *words])
        return run, link, endpoint

    def stopped(self, *words):
        """The end of a command whose broker falls silent on the way, and how many jobs it had."""
        frontend = self.cluster.endpoints["frontend"]
        for limit in ("1s", "9s"):  # on a busy machine it may not find the broker in a second
            run, _, endpoint = self.start_stalling(f"stopped-{limit}", "--timeout", limit, "submit",
                                                   *words)
            self.assertIn(run.wait(), (4, 6))
            if run.out():
                break
        return run.log().replace(endpoint, frontend), int(run.out().split()[0])

    def test_given_up(self):
        """It says what is missing, and a command that submits what was not sent."""
        path = self.large()
        told, sent = self.stopped("--file", path, "--queue", "q")
        unknown, first, last = map(int, re.search(
            r"muster: (\d+) jobs \(lines (\d+) to (\d+)\) were sent but not acknowledged; .*"
            r"--newest", told).groups())
        left, begin, command = re.search(
            r"muster: (\d+) lines from line (\d+) onward were not submitted; "
            r"to resume from that line, run: (tail .* submit --file - --queue q)\n", told).groups()
        self.assertEqual((sent + unknown + int(left), last), (LARGE, int(begin) - 1), told)
        self.assertEqual(first, sent + 1)
        self.paste(command.replace("--timeout 1s ", ""))  # one sync may take longer
        numbers = {job["args"][0] for job in self.jobs(queue="q")}
        self.assertLessEqual({*range(sent), *range(int(begin) - 1, LARGE)}, numbers)

    def test_given_up_with_a_key(self):
        words = ["--file", self.large(), "--idempotency-key", "import-8"]
        told, _ = self.stopped(*words)
        self.assertIn("safely rerun the command, because --idempotency-key prevents", told)
        self.assertNotIn("tail", told)
        self.muster("submit", *words)
        self.assertEqual(len(self.jobs()), LARGE)

    def test_interrupted(self):
        """The first signal ends the reading, and it says how to go on; then the signal is the end.
        """
        path = self.large()
        for number, words in ((signal.SIGINT, []), (signal.SIGTERM, ["--wait"])):
            with self.subTest(number):
                queue = f"q{number}"
                frontend = self.cluster.endpoints["frontend"]
                # Without the stall, it could be done before the signal.
                run, link, endpoint = self.start_stalling(queue, "submit", "--file", path,
                                                          "--queue", queue, *words)
                wait_for(lambda: self.jobs(queue=queue), "some jobs")
                run.signal(number)
                link.resume()
                self.assertEqual(run.wait(), -number)
                sent = int(run.out().split()[0])
                left, command = re.search(
                    rf"muster: (\d+) lines from line {sent + 1} onward were not submitted; to "
                    r"resume from that line, run: (tail .*)\n", run.log()).groups()
                self.assertEqual(sent + int(left), LARGE)
                self.assertEqual(len(self.jobs(queue=queue)), sent)
                if not words:
                    self.paste(command.replace(endpoint, frontend))
                    self.assertEqual(sorted(job["args"][0] for job in self.jobs(queue=queue)),
                                     list(range(LARGE)))

    def test_interrupted_stream(self):
        """Although more input may come at any time."""
        reader, writer = os.pipe()
        run = self.cluster.start_muster("stream", "submit", "--file", "-", stdin=reader)
        os.close(reader)
        os.write(writer, b'{"kind": "first"}\n{"kind": "cut')
        wait_for(self.jobs, "the first job")
        run.signal(signal.SIGINT)
        self.assertEqual(run.wait(), -signal.SIGINT)
        os.close(writer)
        self.assertIn("the lines from line 2 onward were not submitted; to resume from that "
                      "line, run: ... | tail -n +2 | ", run.log())
        self.assertEqual([job["kind"] for job in self.jobs()], ["first"])

    def test_killed_and_run_again(self):
        """With a key it submits what is missing and nothing else."""
        path = self.file({"kind": f"k{n % 3}", "args": n} for n in range(LINES))
        words = ["--json", "submit", "--file", path, "--idempotency-key", "import-7"]
        client = self.cluster.client()
        for n in range(3):
            program = self.cluster.start_muster(f"bulk{n}", *words)
            before = client.stats()["jobs_submitted"]
            wait_for(lambda: client.stats()["jobs_submitted"] > before + 500 or
                     not program.alive(), "some jobs")
            program.kill()
        some = len(self.jobs())
        self.assertGreater(some, 500)
        answer = self.json(*words)
        self.assertEqual(answer["submitted"] + answer["duplicates"], LINES)
        # What the last one had sent may have been stored after we looked.
        self.assertGreaterEqual(answer["duplicates"], some)
        self.assertEqual(self.json(*words), {"submitted": 0, "duplicates": LINES, "refused": 0})
        counts = collections.Counter(job["args"] for job in self.jobs())
        self.assertEqual(counts, collections.Counter(range(LINES)))

    def test_over_a_broker_restart(self):
        """Without any key: the session's numbers keep resends from becoming second jobs."""
        path = self.file({"kind": "k", "args": n} for n in range(LINES))
        program = self.cluster.start_muster("bulk", "--json", "submit", "--file", path,
                                            "--timeout", "20s")
        for _ in range(3):
            client = self.cluster.client()
            before = client.stats()["jobs_submitted"]
            wait_for(lambda: client.stats()["jobs_submitted"] > before + 300 or
                     not program.alive(), "some jobs")
            self.cluster.restart_broker()
        self.assertEqual(program.wait(), 0, program.log())
        self.assertEqual(json.loads(program.out()),
                         {"submitted": LINES, "duplicates": 0, "refused": 0})
        counts = collections.Counter(job["args"] for job in self.jobs())
        self.assertEqual(counts, collections.Counter(range(LINES)))

    def test_streams(self):
        """A line is submitted when it comes, not at the end of the input."""
        reader, writer = os.pipe()
        program = self.cluster.start_muster("stream", "submit", "--file", "-", stdin=reader)
        os.close(reader)
        os.write(writer, b'{"kind": "first"}\n')
        wait_for(self.jobs, "the first job, while the input is open")
        os.write(writer, b'{"kind": "last"}')
        os.close(writer)
        self.assertEqual(program.wait(), 0, program.log())
        self.assertEqual([job["kind"] for job in self.jobs()], ["first", "last"])

    def test_broker_that_goes_away(self):
        """--timeout without any acknowledgement: exit status 4, and what is open is said."""
        for limit in (1, 9):  # on a busy machine it may not find the broker in a second
            reader, writer = os.pipe()
            program = self.cluster.start_muster("stream", "--json", f"--timeout={limit}s", "submit",
                                                "--file", "-", stdin=reader)
            os.write(writer, b'{"kind": "first"}\n')
            os.close(reader)
            wait_for(lambda: self.jobs() or not program.alive(), "the first job")
            if program.alive():
                break
            os.close(writer)
        os.kill(self.cluster.broker.pid, signal.SIGSTOP)
        began = quiet_time()
        os.write(writer, b'{"kind": "second"}\n')
        os.close(writer)
        self.assertIn(program.wait(), (4, 6))
        self.assertLess(quiet_time() - began, limit + 9)
        self.assertEqual(json.loads(program.out())["submitted"], 1)
        self.cluster.broker.signal(signal.SIGCONT)


    def test_time_limit_without_a_broker(self):
        """Also when more jobs are due for a check of their expiry than one question is about."""
        path = self.cluster.folder / "expiring.ndjson"
        path.write_text('{"kind":"nobody","expires_in":"1h"}\n' * 3000)
        client = self.cluster.client()
        waiting = self.cluster.start_muster("waiting", "--timeout=4s", "submit", "--file", path,
                                            "--wait")
        wait_for(lambda: client.stats()["jobs_submitted"] == 3000, "all are there")
        self.cluster.broker.kill()
        began = quiet_time()
        self.assertEqual(waiting.wait(), 6, waiting.log())
        self.assertLess(quiet_time() - began, 15)
        self.assertIn("jobs have not finished", waiting.log())


class Keys(Case):
    def test_idempotency_key(self):
        first = self.json("submit", "work", '{"a": 1}', "--idempotency-key", "k1")
        self.assertIs(first["duplicate"], False)
        again = self.json("submit", "work", '{"a": 1}', "--idempotency-key", "k1")
        self.assertEqual(again, {"id": first["id"], "duplicate": True, "state": "ready",
                                 "stopping": False})
        # Scoped by queue; another body is refused.
        other = self.json("submit", "work", '{"a": 1}', "--queue", "q", "--idempotency-key", "k1")
        self.assertIs(other["duplicate"], False)
        answer = self.muster("--json", "submit", "work", '{"a": 2}', "--idempotency-key", "k1",
                             status=5)
        self.assertEqual(answer.error()["code"], "key_conflict")
        self.cluster.restart_broker()
        again = self.json("submit", "work", '{"a": 1}', "--idempotency-key", "k1")
        self.assertEqual(again, {"id": first["id"], "duplicate": True, "state": "ready",
                                 "stopping": False})
        # Also after its end.
        self.cluster.start_worker(kinds={"work": 'exec sh "$HANDLERS/work.sh"'})
        self.json("wait", first["id"])
        job = self.json("submit", "work", '{"a": 1}', "--idempotency-key", "k1", "--wait")
        self.assertEqual((job["id"], job["state"]), (first["id"], "completed"))
        self.assertEqual(len([line for line in self.cluster.handled() if line[0] == "start"]), 1)

    def test_many_at_once(self):
        """The same key in one batch, and from clients that race: one job."""
        client = self.cluster.client()
        ids = client.submit("work", [{}] * 10, keys=["same"] * 10)
        self.assertEqual(len(set(ids)), 1)
        racers = [self.cluster.client() for _ in range(8)]
        for racer in racers:
            racer.send_raw(racer.submit_message("work", [{}] * 3, keys=["race", "same", "race"]))
        answers = [racer.expect("SUBMIT_ACK").job_ids() for racer in racers]
        self.assertEqual(len({tuple(answer) for answer in answers}), 1)
        self.assertEqual(len(client.all_jobs()), 2)


if __name__ == "__main__":
    main()

"""Children that serve job after job: the lines, and what a child may do instead of answering."""
import gzip
import hashlib
import json
import os
import pathlib
import shlex
import shutil
import signal

from lib import wire
from lib.cluster import WORKER_READY
from lib.main import main
from lib.programs import alive, marked, quiet_time, wait_for
from lib.serve import SERVE, Served

EXAMPLES = pathlib.Path(__file__).resolve().parents[3] / "docs" / "examples" / "serve"


def parent(pid):
    return int(pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[1])


class Contract(Served):
    def test_what_a_child_gets(self):
        self.start_serve_worker("--queue=mail")
        job = self.run_job("job", {"é": [None, 1.5, 2**64 - 1]}, "--queue", "mail", "--run-timeout",
                           "9s", "--meta", "trace 1", "--traceparent", wire.TRACEPARENT)
        self.assertEqual(job["result"], {
            "id": job["id"], "kind": "job", "queue": "mail", "attempt": 1, "max_attempts": 25,
            "token": f"{job['id']}.1", "run_timeout_ms": 9000, "meta": "trace 1",
            "traceparent": wire.TRACEPARENT, "reports": 1, "args": {"é": [None, 1.5, 2**64 - 1]}})
        self.assertEqual(self.run_job("env", {}, "--queue", "mail")["result"],
                         {"MUSTER_SERVE": "1"})

    def test_one_child_takes_job_after_job(self):
        worker = self.start_serve_worker()
        wait_for(lambda: "child is here" in worker.log(), "it is started before any job")
        pids = {self.ask_handler_pid() for _ in range(5)}
        self.assertEqual(self.started_pids(), list(pids))
        for value in (None, "x" * 200000, [{"k": True}], "ü\n\u0000"):
            self.assertEqual(self.run_job("echo", value)["result"], value)
        self.assertEqual(len(self.started_pids()), 1)
        self.assertEqual(worker.stop(), 0)
        # it read the end of its input, and ended by itself
        self.assertEqual(self.cluster.handled()[-1][0], "end")

    def test_answers(self):
        self.start_serve_worker()
        for answer, state, code in (
                ({"ok": [1, {"a": "b"}]}, "completed", None),
                ({"error": {"code": "Oops", "message": "it is so"}}, "scheduled", "Oops"),
                ({"park": {"code": "Never", "message": "it is so"}}, "parked", "Never"),
                ({"discard": True}, "cancelled", None),
                ({"snooze": "1h"}, "scheduled", None)):
            with self.subTest(answer):
                job = self.wait_state(self.submit("answer", json.dumps(answer)), state)
                if code:
                    self.assertEqual((job["error"]["code"], job["error"]["message"]),
                                     (code, "it is so"))
                self.assertEqual(job["failures"], int("error" in answer or "park" in answer))
        job = self.submit("answer", '{"error": {"code": "Later", "retry_after": "2h"}}')
        job = self.wait_state(job, "scheduled")
        self.assertGreater(job["run_at"], job["created_at"])
        self.assertEqual(len(self.started_pids()), 1)

    def test_children_as_windows_writes(self):
        """A byte-order mark when it starts, and CR LF after each answer."""
        (self.cluster.folder / "child.py").write_text(
            "import json, sys\n"
            "out = sys.stdout.buffer\n"
            "out.write(b'\\xef\\xbb\\xbf'); out.flush()\n"
            "for line in sys.stdin:\n"
            "    answer = json.dumps({'id': json.loads(line)['id'], 'ok': 1}).encode()\n"
            "    out.write(answer + b'\\r\\n'); out.flush()\n")
        worker = self.start_serve_worker(serve="x=exec python3 child.py")
        for _ in range(3):
            self.assertEqual(self.run_job("x")["result"], 1)
        self.assertEqual(worker.log(), "")

    def test_a_script_with_windows_line_ends(self):
        script = self.cluster.folder / "child.py"
        script.write_bytes(b"#!/usr/bin/python3\r\nprint()\r\n")
        script.chmod(0o755)
        self.start_serve_worker(serve="x=exec ./child.py")
        code, message, _ = self.run_failing_job("x")
        self.assertEqual(code, "not_executable")
        self.assertIn("./child.py has Windows line endings (CR LF); convert it with sed", message)

    def test_no_delay(self):
        """Otherwise it would be 11 s at least."""
        self.start_serve_worker()
        for answer in ({"snooze": "0s"}, {"error": {"code": "Busy", "retry_after": "0s"}}):
            with self.subTest(answer):
                job = self.submit("answer", json.dumps(answer), "--max-attempts=10000")
                before = quiet_time()
                self.wait_handled("job", job, count=3)
                self.assertLess(quiet_time() - before, 8)
                self.json("cancel", job)

    def test_release(self):
        self.start_serve_worker()
        job = self.submit("answer", '{"release": true}')
        self.wait_handled("job", job, count=3)
        self.assertEqual(self.show(job)["failures"], 0)
        self.json("cancel", job)

    def test_kinds_with_one_command_share_its_children(self):
        (self.cluster.folder / "w.yaml").write_text(
            'serve:\n  pid: &c exec /usr/bin/python3 "$HANDLERS/serve.py"\n  echo: *c\n'
            "exec:\n  once: echo $$; echo \"${MUSTER_SERVE-unset}\"\n")
        self.cluster.start_worker("--config=w.yaml", slots=1)
        self.assertEqual(self.run_job("echo", 1)["result"], 1)
        self.assertEqual([self.ask_handler_pid()], self.started_pids())
        self.assertTrue(self.run_job("once")["result"].endswith("unset"))

    def test_several_children(self):
        self.start_serve_worker(slots=3)
        wait_for(lambda: len(self.started_pids()) == 3, "one for each slot, before any job")
        jobs = [self.submit("gate") for _ in range(3)]
        self.wait_handled("job", count=3)
        self.cluster.open_gate()
        self.assertEqual({job["state"] for job in self.json("wait", *jobs)}, {"completed"})
        pids = {words[2] for words in self.cluster.handled() if words[0] == "job"}
        self.assertEqual(len(pids), 3)

    def test_logs(self):
        worker = self.start_serve_worker()
        wait_for(lambda: "child is here" in worker.log(), "it is up")
        job = self.run_job("logs", {"ok": 1})
        self.assertEqual(job["attempts"][-1]["log"], f"words of {job['id']}\n")
        code, message, attempt = self.run_failing_job("logs",
                                                      {"error": {"code": "E", "message": "m"}})
        self.assertEqual((code, message), ("E", "m"))
        self.assertTrue(attempt["log"].startswith("words of"))
        self.assertIsNone(self.run_job("pid")["attempts"][-1]["log"])
        self.assertNotIn("words of", worker.log())

    def test_nobody_reads_the_workers_log(self):
        os.mkfifo(self.cluster.folder / "log")
        command = self.cluster.worker_command(f"--serve={SERVE}", name="worker", slots=1)
        worker = self.cluster.start("worker", ["/bin/sh", "-c", 'exec "$@" 2<>log', "sh", *command],
                                    {"WORKER": "worker"})
        worker.wait_ready(WORKER_READY)
        for _ in range(3):
            self.run_job("chatty")
            self.assertEqual(self.run_job("echo", "on it goes")["result"], "on it goes")
        self.assertEqual(worker.stop(), 0)

    def test_bad_settings(self):
        for flags, part in ((["--serve=a=x", "--exec=a=y"], "already has a command"),
                            (["--serve=a"], "KIND=COMMAND"), (["--serve=a= "], "empty")):
            program = self.cluster.start("bad", self.cluster.worker_command(*flags, name="bad"))
            self.assertEqual(program.wait(), 2)
            self.assertIn(part, program.log())


class Misbehaving(Served):
    def restarted(self, check):
        """Runs check(); afterwards another child serves."""
        before = self.ask_handler_pid()
        check()
        self.assertNotEqual(self.ask_handler_pid(), before)

    def test_bad_output(self):
        self.start_serve_worker()
        for kind, code, part in (
                ("garbage", "bad_output", "this is not JSON"),
                ("pretty", "bad_output", "an answer must be one line"),
                ("half_line", "half_line", "exit status 0"),
                ("too_long", "line_too_long", "maximum line length"),
                ("endless", "line_too_long", "maximum line length"),
                ("wrong_id", "wrong_id", "0000000000000"),
                ("close_out", "closed_stdout", "standard output"),
                ("crash", "signal_SIGSEGV", "SIGSEGV"),
                ("orphan", "supervision_lost", "killed")):
            with self.subTest(kind):
                def check(kind=kind, code=code, part=part):
                    found, message, _ = self.run_failing_job(kind)
                    self.assertEqual(found, code, message)
                    self.assertIn(part, message)
                self.restarted(check)
        wait_for(lambda: self.json("workers")[0]["state"] == "alive", "the worker goes on")

    def test_ends_in_the_midst(self):
        self.start_serve_worker()
        for status in (0, 1, 75, 127):
            self.ask_handler_pid()  # what it says at its start is no job's
            code, message, attempt = self.run_failing_job("exits", status)
            self.assertEqual((code, message, attempt["exit_status"], attempt["log"]),
                             (f"exit_{status}", "about to end", status, "about to end\n"))
        code, _, attempt = self.run_failing_job("crash")
        self.assertEqual((code, attempt["signal"]), ("signal_SIGSEGV", "SIGSEGV"))

    def test_form_of_a_result(self):
        """Work that is done is not done again because its result cannot be kept as it is."""
        worker = self.start_serve_worker()
        for text, result in (
                (r'"\udcff"', "\N{REPLACEMENT CHARACTER}"), ("18446744073709551616",) * 2,
                (r'{"a\u0000": 1}', {"a\N{REPLACEMENT CHARACTER}": 1}),
                ('{"a": 1, "a": 2}', {"a": 2}), ("[NaN, 1]", ["NaN", 1])):
            with self.subTest(text):
                job = self.run_job("raw", text)
                self.assertEqual((str(job["result"]) if text.isdigit() else job["result"],
                                  job["failures"]), (result, 0))
                self.assertIn(f"job {job['id']}: the result could not be stored exactly",
                              worker.log())
        for kind in ("not_utf8", "deep"):
            self.assertEqual(self.run_job(kind)["failures"], 0)
        self.assertEqual(len(self.started_pids()), 1)

    def test_result_that_is_too_large(self):
        self.cluster.broker.stop()
        self.cluster.start_broker(max_payload="4096")
        worker = self.start_serve_worker()
        self.assertEqual(len(self.run_job("big", 4000)["result"]), 4000)
        numbers = json.dumps([1.5] * 700, separators=(",", ":"))  # as text it has room
        for kind, args, length, end in (
                ("big", 5000, 4000, "x\n[cut: the output had 5000 bytes]"),
                ("big", 3000000, 4000, "x\n[cut: the output had 3000000 bytes]"),
                ("raw", numbers, len(numbers), "1.5]")):
            job = self.run_job(kind, args, status=5 if kind == "big" else 0)
            self.assertEqual(job["failures"], 0)
            self.assertEqual(job["result"][-len(end):], end)
            self.assertGreaterEqual(len(job["result"]), length)
            self.assertIn(f"job {job['id']}: the result could not be stored exactly", worker.log())
        self.assertEqual(len(self.started_pids()), 1)  # it did nothing wrong

    def test_answer_without_a_newline(self):
        worker = self.start_serve_worker()
        rule = "an answer must be one line of JSON, but the trailing newline is missing: {"
        job = self.submit("unended", "--run-timeout", "5s", "--max-attempts", "1")
        wait_for(lambda: rule in worker.log(), "it is told")
        self.assertEqual(self.show(job)["state"], "running")
        job = self.wait_state(job, "parked")
        self.assertEqual(job["error"]["code"], "timeout")
        self.assertTrue(job["error"]["message"].startswith(f"stopped after 5 s; {rule}"))
        job = self.run_job("unended_exit")  # nothing can follow
        self.assertEqual((job["result"], job["failures"]), ("no newline", 0))

    def test_odd_but_right(self):
        worker = self.start_serve_worker()
        before = self.ask_handler_pid()
        self.assertEqual(self.run_job("half_then_more")["result"], "in pieces")
        self.assertEqual(self.run_job("blank")["result"], 1)
        self.assertEqual(self.ask_handler_pid(), before)
        self.assertNotIn("warn", worker.log())

    def test_two_answers(self):
        worker = self.start_serve_worker()
        def check():
            self.assertEqual(self.run_job("two")["result"], "first")
        self.restarted(check)
        self.assertIn("wrote output while idle", worker.log())

    def test_output_without_a_job(self):
        worker = self.start_serve_worker()
        def check():
            self.assertEqual(self.run_job("stray")["result"], 1)
            self.cluster.open_gate("stray")
            wait_for(lambda: "nobody asked" in worker.log(), "it is told")
            wait_for(lambda: len(self.started_pids()) == 2, "another child")
        self.restarted(check)

    def test_killed_while_idle(self):
        worker = self.start_serve_worker()
        pid = self.ask_handler_pid()
        os.kill(pid, signal.SIGKILL)
        wait_for(lambda: len(self.started_pids()) == 2, "another child")
        self.assertIn("SIGKILL", worker.log())
        self.assertEqual([self.run_job("echo", n)["failures"] for n in range(3)], [0] * 3)

    def test_a_child_for_each_job(self):
        """Ending after an answer costs nothing."""
        self.start_serve_worker(slots=2)
        jobs = [self.submit("answer_and_exit") for _ in range(20)]
        done = self.json("wait", *jobs)
        self.assertEqual({(job["state"], job["failures"]) for job in done}, {("completed", 0)})
        self.assertEqual(len({job["result"] for job in done}), 20)

    def test_a_child_for_each_job_with_large_args(self):
        """A job that meets a child which is just ending goes to the next one whole."""
        self.start_serve_worker()
        args = json.dumps('"' * 150000)  # twice that as JSON: more than a pipe or a buffer holds
        jobs = [self.submit("answer_and_leave", "-", "--run-timeout", "10s", stdin=args)
                for _ in range(6)]
        done = self.json("wait", *jobs)
        self.assertEqual([(job["state"], job["failures"]) for job in done], [("completed", 0)] * 6)

    def program(self, text):
        """A program that the worker finds in its folder."""
        path = self.cluster.folder / "program.new"
        path.write_text("#!/bin/sh\n" + text)
        path.chmod(0o755)
        path.replace(path.with_name("program"))  # the worker may be executing the old one

    def test_cannot_start(self):
        """The attempt says why, soon; the worker's log says it once, and when it works again."""
        worker = self.start_serve_worker(serve="*=exec ./program", slots=2)
        code, message, attempt = self.run_failing_job("x")
        self.assertEqual((code, attempt["exit_status"]), ("not_executable", 127))
        self.assertIn("exit status 127 before it read a job: ", message)
        self.assertIn("not found", message)
        self.assertRegex(self.muster("workers").out,
                         r"FAILING ON .*\n\S+ +x +\S+ +- +not_executable +exit status 127 before")
        self.program("echo loading >&2; echo 'no module named x' >&2; exit 3")
        for kind in ("y", "z"):  # the broker passes over a host that fails one kind again and again
            began = quiet_time()
            code, message, attempt = self.run_failing_job(kind)
            self.assertLess(quiet_time() - began, 5)
            self.assertEqual((code, message, attempt["exit_status"], attempt["log"]),
                             ("cannot_start", "exit status 3 before it read a job: "
                              "no module named x", 3, "loading\nno module named x\n"))
        self.assertEqual(worker.log().count("cannot be started here"), 1)
        self.program('exec /usr/bin/python3 "$HANDLERS/serve.py"')
        self.assertEqual([self.run_job("echo", n)["failures"] for n in range(3)], [0] * 3)
        self.assertEqual(worker.log().count("can be started again"), 1)

    def test_starts_at_the_second_try(self):
        """That costs a job nothing."""
        self.program("[ -e tried ] || { touch tried; exit 1; }\n"
                     'exec /usr/bin/python3 "$HANDLERS/serve.py"')
        worker = self.start_serve_worker(serve="*=exec ./program")
        self.assertEqual(self.run_job("echo", 1)["failures"], 0)
        self.assertNotIn("cannot be started", worker.log())


class Stopped(Served):
    def test_run_timeout(self):
        """SIGTERM to the group, SIGKILL after 5 s, whatever the child does."""
        worker = self.start_serve_worker(slots=3)
        wait_for(lambda: worker.log().count("child is here") == 3, "their first words are no job's")
        began = quiet_time()
        kinds = ("silent", "polite", "stop")
        lines = "".join(json.dumps({"kind": kind, "args": {"ok": 1}}) + "\n" for kind in kinds)
        # All at once: none of them meets a child that is started anew.
        self.muster("submit", "--file", "-", "--run-timeout", "2s", "--max-attempts", "1",
                    stdin=lines)
        for job in self.json("list"):
            kind, shown = job["kind"], self.wait_state(job["id"], "parked")
            self.assertEqual((shown["error"]["code"], shown["attempts"][-1]["outcome"]),
                             ("timeout", "timeout"), kind)
            self.assertIn("the process answered too late" if kind == "polite" else "standard "
                          "output is flushed after each answer", shown["error"]["message"])
        self.assertLess(quiet_time() - began, 15)
        self.assertEqual(self.run_job("echo", 1)["result"], 1)

    def test_input_that_is_not_read(self):
        (self.cluster.folder / "w.yaml").write_text("serve: 'deaf=exec sleep 1000'\n")
        self.cluster.start_worker("--config=w.yaml", slots=1)
        code, _, _ = self.run_failing_job("deaf", "x" * 200000, "--run-timeout", "300ms")
        self.assertEqual(code, "timeout")

    def test_input_that_is_closed(self):
        self.start_serve_worker("--serve=shut=exec 0<&-; exec sleep 1000")
        code, message, _ = self.run_failing_job("shut")
        self.assertEqual((code, message),
                         ("closed_stdin", "the process closed its standard input but is still "
                                          "running"))

    def test_cancel(self):
        self.start_serve_worker(slots=2)
        for kind, answer, states in (("silent", {}, {"cancelled"}),
                                     ("polite", {"ok": 1}, {"cancelled", "completed"})):
            job = self.submit(kind, json.dumps(answer))
            self.wait_handled("job", job)
            self.json("cancel", job)
            shown = wait_for(lambda job=job: not self.show(job).get("stopping") and self.show(job),
                             "it has stopped")
            self.assertIn(shown["state"], states)
        # the one that answered is kept; the other one's successor starts in its own time
        wait_for(lambda: len(self.started_pids()) >= 3, "another child has started")
        self.assertEqual(len(self.started_pids()), 3)

    def test_drain_lets_jobs_finish(self):
        worker = self.start_serve_worker(slots=2)
        jobs = [self.submit("gate"), self.submit("gate")]
        self.wait_handled("job", count=2)
        worker.signal(signal.SIGTERM)
        wait_for(lambda: self.json("workers")[0]["state"] == "draining", "it drains")
        self.cluster.open_gate()
        self.assertEqual(worker.wait(), 0)
        self.assertEqual({self.show(job)["result"] for job in jobs}, {"through"})

    def test_stop_at_once(self):
        worker = self.start_serve_worker()
        job = self.submit("deaf")
        self.wait_handled("job", job)
        worker.signal(signal.SIGTERM)
        wait_for(lambda: self.json("workers")[0]["state"] == "draining", "it drains")
        worker.signal(signal.SIGTERM)
        self.assertIn(worker.wait(), (0, 1))  # 1: nobody confirmed the results in time
        self.wait_state(job, "ready")
        self.assertEqual(self.show(job)["failures"], 0)
        self.assertFalse(any(alive(pid) for pid in self.started_pids()))

    def test_kill_9_while_the_supervisor_is_stopped(self):
        worker = self.start_serve_worker()
        self.submit("silent")
        self.wait_handled("job")
        supervisor = next(pid for pid, _ in marked(self.cluster.marker)
                          if parent(pid) == worker.pid)
        os.kill(supervisor, signal.SIGSTOP)
        worker.kill()
        wait_for(lambda: not alive(supervisor), "the supervisor has gone on, and ended")
        self.assertFalse(alive(self.started_pids()[0]))

    def test_kill_9_leaves_nothing(self):
        worker = self.start_serve_worker(slots=2)
        self.submit("family")
        pids = [int(words[1]) for words in self.wait_handled("family", count=3)]
        wait_for(lambda: len(self.started_pids()) == 2, "both children")
        pids += self.started_pids()
        self.assertTrue(all(alive(pid) for pid in pids))
        began = quiet_time()
        worker.kill()
        wait_for(lambda: not any(alive(pid) for pid in pids),
                 lambda: f"all gone: {[pid for pid in pids if alive(pid)]}")
        self.assertLess(quiet_time() - began, 5)

    def test_what_a_child_leaves_ends_with_it(self):
        self.start_serve_worker()
        job = self.submit("family")
        pids = [int(words[1]) for words in self.wait_handled("family", count=3)]
        self.json("cancel", job)
        wait_for(lambda: not self.show(job)["stopping"], "it has stopped")
        self.assertFalse(any(alive(pid) for pid in pids))


class Examples(Served):
    """The programs in docs/examples/serve."""

    def example(self, name, interpreter, *kinds):
        if not shutil.which(interpreter, path="/usr/bin:/usr/local/bin"):
            self.skipTest(f"{interpreter} is not installed")
        command = f"exec {shlex.quote(str(EXAMPLES / name))}"
        first, *others = [f"{kind}={command}" for kind in kinds]
        return self.start_serve_worker(*[f"--serve={one}" for one in others], serve=first,
                                       environment={"PATH": "/usr/bin:/bin:/usr/local/bin",
                                                    "PYTHONUNBUFFERED": ""})

    def assertTold(self, job, total):
        """It has said how far it is, and at last that all is done."""
        self.assertEqual((job["progress"]["done"], job["progress"]["total"]), (total, total))

    def file(self, name, text):
        path = self.cluster.folder / name
        path.write_text(text, encoding="utf-8")
        return str(path)

    def test_python(self):
        self.example("serve.py", "python3", "file.digest", "csv.totals")
        path = self.file("a.csv", "name,count\nx\u2028,1\ny,2.5\n")
        text = pathlib.Path(path).read_bytes()
        job = self.run_job("file.digest", {"path": path})
        self.assertEqual(job["result"],
                         {"sha256": hashlib.sha256(text).hexdigest(), "bytes": len(text)})
        self.assertTold(job, len(text))
        job = self.run_job("csv.totals", {"path": path})
        self.assertEqual(job["result"], {"rows": 2, "totals": {"count": 3.5}})
        self.assertIn("row 1: name is not a number", job["attempts"][-1]["log"])
        code, message, attempt = self.run_failing_job("file.digest", {"path": "nothing"})
        self.assertEqual((code, message.split("]")[0]), ("FileNotFoundError", "[Errno 2"))
        self.assertIn("Traceback", attempt["log"])
        job = self.run_job("csv.totals", {"path": self.file("empty.csv", "")}, status=1)
        self.assertEqual((job["state"], job["failures"], job["error"]["code"]),
                         ("parked", 1, "Park"))

    def test_ruby(self):
        self.example("serve.rb", "ruby", "letter.render")
        order = {"to": "Ada Löve\u2028", "order": 7, "items": [{"count": 2, "name": "cogs"}]}
        job = self.run_job("letter.render", order)
        self.assertEqual(job["result"].splitlines()[-1], "    2 x cogs")
        self.assertTold(job, 1)
        self.assertTrue(job["result"].startswith("Dear Ada Löve"))
        self.assertEqual(job["attempts"][-1]["log"], "attempt 1 for Ada Löve\u2028\n")
        code, message, attempt = self.run_failing_job("letter.render", {"to": "Ada"})
        self.assertEqual((code, message), ("KeyError", "key not found: \"items\""))
        self.assertIn("serve.rb", attempt["log"])
        job = self.run_job("letter.render", {"to": "Ada", "items": []}, status=1)
        self.assertEqual((job["state"], job["failures"], job["error"]["code"]),
                         ("parked", 1, "Park"))

    def test_node(self):
        self.example("serve.mjs", "node", "*")
        path = self.file("a\u2028.txt", "text " * 1000)
        job = self.run_job("file.gzip", {"path": path})
        packed = pathlib.Path(path + ".gz")
        self.assertEqual(job["result"], {"before": 5000, "after": packed.stat().st_size})
        self.assertEqual(gzip.decompress(packed.read_bytes()), b"text " * 1000)
        self.assertTold(job, 5000)
        self.assertIn("attempt 1 at", job["attempts"][-1]["log"])
        self.assertEqual(self.run_failing_job("file.gzip", {"path": "nothing"})[0], "ENOENT")
        self.assertEqual(self.run_failing_job("file.gzip", {})[0], "TypeError")
        job = self.run_job("file.gzip", {"path": "a.gz"}, status=1)
        self.assertEqual((job["state"], job["failures"], job["error"]["code"]),
                         ("parked", 1, "Park"))
        self.assertEqual(self.run_failing_job("other")[0], "Park")


class NewCode(Served):
    """SIGHUP. Each process leaves a file with the version of its code, and its process ID."""
    CODE = """
import json, os, select, sys
def say(job, **what):
    print(json.dumps({"id": job["id"], **what}), flush=True)
open(f"started.{VERSION}.{os.getpid()}", "w").close()
for job in map(json.loads, sys.stdin):
    if job["args"] and "checkpoint" not in job:
        say(job, progress={"done": 1})
        open("gate").read()
        if job["args"] == "checkpoint":
            say(job, checkpoint="saved")
            select.select([], [], [])
    say(job, ok=[VERSION, job.get("checkpoint")])
"""

    def write(self, version, more=""):
        (self.cluster.folder / "child.py").write_text(f"VERSION = {version}{self.CODE}{more}")

    def started(self, version, count):
        return wait_for(lambda: len(found := list(self.cluster.folder.glob(f"started.{version}.*")))
                        == count and [int(one.suffix[1:]) for one in found], f"version {version}")

    def reload(self, worker, version):
        self.write(version)
        worker.process.send_signal(signal.SIGHUP)

    def test_idle_and_busy_processes(self):
        os.mkfifo(self.cluster.folder / "gate")
        self.write(1)
        worker = self.start_serve_worker(slots=2, serve="x=exec /usr/bin/python3 child.py")
        for version, args, result in (1, "answer", [1, None]), (2, "checkpoint", [3, "saved"]):
            old = self.started(version, 2)
            job = self.submit("x", json.dumps(args))
            wait_for(lambda: self.json("show", job).get("progress"), "the job has begun")
            self.reload(worker, version + 1)
            self.started(version + 1, 1)
            self.assertEqual(self.run_job("x")["result"], [version + 1, None])
            self.assertEqual(sum(map(alive, old)), 1)
            (self.cluster.folder / "gate").write_text("")
            job = self.wait_state(job, "completed")
            self.assertEqual((job["result"], job["failures"]), (result, 0))
            wait_for(lambda: not any(map(alive, old)), "the old ones are gone")
        self.assertEqual([line.split("SIGHUP: ")[1][:10] for line in worker.log().splitlines()],
                         ["the worker", "replacing "] * 2)

    def test_a_process_that_stays_is_killed(self):
        self.write(1, "select.select([], [], [])")
        worker = self.start_serve_worker(serve="x=exec /usr/bin/python3 child.py")
        self.started(1, 1)
        self.reload(worker, 2)
        wait_for(lambda: "SIGHUP" in worker.log(), "the line")
        job = self.run_job("x")
        self.assertEqual((job["result"], job["failures"]), ([2, None], 0))

    def test_only_exec(self):
        worker = self.cluster.start_worker("--exec=x=echo 1")
        worker.process.send_signal(signal.SIGHUP)
        wait_for(lambda: "SIGHUP: nothing to reload" in worker.log(), "the line")
        self.assertEqual(self.run_job("x")["result"], 1)


class Speed(Served):
    def test_throughput(self):
        """A modest floor: four Python children, with or without sanitizers in the worker."""
        self.start_serve_worker(slots=4)
        path = self.cluster.folder / "jobs.ndjson"
        count = 3000
        path.write_text("".join(json.dumps({"args": {"n": n}}) + "\n" for n in range(count)))
        began = quiet_time()
        self.json("submit", "pid", "--file", path)
        wait_for(lambda: self.json("queues")[0]["completed"] == count, "all done")
        self.assertLess(quiet_time() - began, count / 300)


if __name__ == "__main__":
    main()

"""Tests --app, which runs many jobs in one process, and what happens to the jobs when that process
misbehaves or is replaced."""
import contextlib
import os
import pty
import shlex
import signal
import socket

from lib.app import APP, PYTHON, App
from lib.cluster import SMALL_PAYLOAD, WORKER_READY
from lib.main import main
from lib.programs import CRASH_SIGNAL, alive, marked, wait_for


class Updates(App):
    def send_another_hello(self):
        hello = {"hello": 1, "slots": 10, "kinds": ["b"], "queues": ["mail"]}
        self.run_for_result(say=[hello])

    def test_an_update_lasts_until_the_process_is_replaced(self):
        worker = self.start_app_worker(hello={"updates": True})
        running, pid = self.submit_and_wait_for_start(gate="gate")
        self.send_another_hello()
        waiting = self.submit_with_args()
        self.assertEqual(self.run_for_result("--queue=mail", kind="b")["pid"], pid)
        self.assertEqual(self.show(waiting)["state"], "ready")
        self.cluster.open_gate()
        self.assert_completed_without_failures(running)
        worker.signal(signal.SIGHUP)
        self.assert_completed_without_failures(waiting)

    def test_updates_need_the_key_and_a_single_process(self):
        for flags, hello in ((), {}), (("--processes=2",), {"updates": True}):
            worker = self.start_app_worker(*flags, hello=hello)
            self.send_another_hello()
            self.assertEqual([one["kinds"] for one in self.json("workers")], [["a"]])
            self.assertEqual(worker.stop(), 0)


class Jobs(App):
    settings = SMALL_PAYLOAD

    def test_lines(self):
        worker = self.start_app_worker(hello={"queues": ["default", "mail"]},
                                       environment={"MUSTER_TOKEN": "for submits"})
        result = self.run_for_result("--queue=mail", "--run-timeout=9s", text="é")
        job = result["job"]
        self.assertEqual(job, {"id": job["id"], "kind": "a", "queue": "mail", "attempt": 1,
                               "token": f"{job['id']}.1", "run_timeout_ms": 9000, "reports": 1,
                               "max_attempts": 25, "args": {"text": "é"}})
        self.assertEqual((result["secret"], result["slots"]), ("for submits", None))
        self.assertEqual(result["drain_ms"], "25000")
        fault = {"code": "Oops", "message": "it is so", "later": [1]}
        for answer, state in (({"error": fault}, "scheduled"), ({"park": fault}, "parked"),
                              ({"discard": True, "later": {}}, "cancelled")):
            self.wait_state(self.submit_with_args(answer=answer), state)
        harmless = '\r\n{"later":1}\n{"token":"0000000000000.1","log":"late"}\n'
        self.assertEqual(self.run_for_result(write=harmless + '{"token":"TOKEN","ok":7}\r\n'), 7)
        self.assertEqual(worker.stop(), 0)
        self.assertIn("a banner\n", worker.out())
        self.assertEqual([words[0] for words in self.cluster.handled() if words[0] != "job"],
                         ["start", "draining", "end"])

    def test_discard_with_an_error_is_a_failure(self):
        worker = self.start_app_worker()
        for discard, outcome, code, handlers in (
                (True, "cancelled", "discarded", 0),
                ({"code": "Oops", "message": "it is so"}, "failed", "Oops", 1)):
            job = self.submit_with_args("--on-failure=broken", answer={"discard": discard})
            shown = self.wait_state(job, "cancelled")
            self.assertEqual([one["outcome"] for one in shown["attempts"]], [outcome])
            self.assertEqual(shown["error"]["code"], code)
            self.assertEqual(len(self.json("list", "--kind=broken")), handlers)
        self.assertEqual((shown["failures"], shown["error"]["message"]), (1, "it is so"))
        self.wait_for_log_text(worker, f"job {job} (a) failed, attempt 1: it is so")

    def test_a_result_that_is_too_large(self):
        """An oversized result is truncated as text, because parsing it would hold up the worker."""
        self.start_app_worker()
        job = self.submit_with_args(rows=200000)
        text = self.wait_state(job, "completed")["result"]
        self.assertIn("the result was truncated", self.muster("logs", job).out)
        self.assertTrue(text.startswith('[["\\"]"], ["'), text[:50])
        self.assertTrue(text.endswith("[cut: the output had 1800003 bytes]"), text[-50:])

    def test_slots_and_processes(self):
        worker = self.start_app_worker("--slots=20", "--processes=2", "--queue=mail")
        self.assertIn("slots=40", worker.out())
        self.cluster.client().submit("a", [{"gate": "gate"}] * 50, queue="mail")
        pids = [words[2] for words in self.wait_handled("job", count=40)]
        self.assertEqual([pids.count(pid) for pid in set(pids)], [20, 20])
        self.cluster.open_gate()
        self.wait_handled("job", count=50)
        self.assertEqual(self.run_for_result("--queue=mail")["slots"], "20")

    def test_a_launcher_that_closes_the_descriptor(self):
        """A launcher such as `npm run` closes the channel's descriptor, so the application connects
        to a socket instead. Other processes cannot use that socket."""
        self.write_hello_file()
        os.mkfifo(self.cluster.folder / "fifo")
        worker = self.launch_worker('--app=exec 3>&-; echo "at $MUSTER_CHANNEL_SOCKET"; '
                                    f'read go <fifo; {shlex.join(PYTHON)}')
        name = worker.wait_ready(r"^at (\S+)$").group(1)
        with socket.socket(socket.AF_UNIX) as other:
            other.settimeout(30)
            other.connect("\0" + name)
            self.assertEqual(other.recv(1), b"")
        (self.cluster.folder / "fifo").write_text("go\n")
        self.run_for_result()

    def test_reports_and_stops(self):
        worker = self.start_app_worker("--drain-timeout=100ms")
        job, pid = self.submit_and_wait_for_start(gate="gate", say=[
            {"progress": {"done": 3, "total": 4}}, {"log": "so far\n"}, {"progress": "wrong"}])
        wait_for(lambda: "so far\nmuster: " in self.muster("logs", job).out, "the live log")
        wait_for(lambda: (self.show(job)["progress"] or {}).get("done") == 3, "progress")
        for limit, code in (("--run-timeout=200ms", "timeout"), ("--stall=1s", "stalled")):
            told, message = self.wait_parked_error(self.submit_with_args(limit, "--max-attempts=1",
                                                                         gate="gate"))
            self.assertEqual(told, code)
            self.assertIn(f"in the same process: {job} (a)", message)
        self.json("cancel", job)
        self.wait_handled("stop", job, "cancel")
        self.wait_state(job, "cancelled")
        self.assertIn("so far\n", self.muster("logs", job).out)
        job, same = self.submit_and_wait_for_start(gate="gate")
        self.assertEqual(same, pid)
        self.assertEqual(worker.stop(), 0)
        self.wait_handled("stop", job, "drain")
        self.assertEqual(self.wait_state(job, "ready")["failures"], 0)


class Queues(App):
    def serving_order(self):
        """Returns the order in which a worker with one slot serves four jobs each of x and y."""
        gate = f"gate{len(self.cluster.handled())}"
        self.submit_and_wait_for_start("--queue=x", gate=gate)
        queues = {self.submit_with_args(f"--queue={queue}"): queue for queue in "xy" * 4}
        self.cluster.open_gate(gate)
        self.assert_completed_without_failures(*queues)
        return "".join(queues.get(words[1], "") for words in self.cluster.handled()
                       if words[0] == "job")

    def test_weights_and_strict_with_reloads(self):
        """With queue_slots, no job is sent ahead, so the order is exactly the broker's choice."""
        hello = {"slots": 1, "queues": ["x", "y"], "queue_slots": {"z": 1}, "weights": {"x": 999}}
        worker = self.start_app_worker(hello=hello)
        self.assertEqual(self.serving_order(), "xxxxyyyy")
        for reloads, (change, order) in enumerate((({"weights": {"y": 999}}, "yyyyxxxx"),
                                                   ({"strict": True}, "xxxxyyyy"),
                                                   ({"queues": ["y", "x"]}, "yyyyxxxx")), 1):
            hello.update(change)
            self.write_hello_file(**hello)
            worker.signal(signal.SIGHUP)
            self.wait_handled("end", count=reloads)
            self.assertEqual(self.serving_order(), order, change)

    def test_flags_override_weights_and_strict(self):
        hello = {"slots": 1, "queues": ["x", "y"], "queue_slots": {"z": 1}}
        for flags, more, order in (
                (["--strict"], {"strict": False, "weights": {"y": 999}}, "xxxxyyyy"),
                (["-qx", "-qy:999", "-qz"], {"strict": True, "weights": {"x": 9999}}, "yyyyxxxx")):
            worker = self.start_app_worker(*flags, hello={**hello, **more})
            self.assertEqual(self.serving_order(), order, flags)
            self.assertEqual(worker.stop(), 0)

    def test_with_the_flag_strict_processes_may_list_their_queues_in_any_order(self):
        worker = self.start_app_worker("--strict", "--processes=2",
                                       hello={"slots": 1, "queues": ["x", "y"]})
        killed, kept = (int(words[1]) for words in self.wait_handled("start", count=2))
        self.write_hello_file(slots=1, queues=["y", "x"])
        os.kill(killed, CRASH_SIGNAL)
        self.wait_handled("start", count=3)
        for _ in range(2):
            self.submit_and_wait_for_start("--queue=x", gate="both")
        self.assertIn(kept, [int(words[2]) for words in self.wait_handled("job", count=2)])
        self.assertNotIn(["draining", str(kept)], self.cluster.handled())
        self.cluster.open_gate("both")
        self.assertEqual(worker.stop(), 0)

    def test_weights_or_strict_keep_the_default_queue_out(self):
        for more, queues in (({}, ["x", "default"]), ({"weights": {}}, ["x"]),
                             ({"strict": False}, ["x"])):
            worker = self.start_app_worker("--with-default-queue", hello={"queues": ["x"], **more})
            self.assertEqual([one["queues"] for one in self.json("workers")], [queues])
            self.assertEqual(worker.stop(), 0)
            wait_for(lambda: not self.json("workers"), "the worker to leave")

    def test_wrong_weights_and_strict(self):
        for key, value in (("weights", []), ("weights", {"x": 0}), ("weights", {"x": 1000001}),
                           ("weights", {"other": 2}), ("strict", 1)):
            self.write_hello_file(queues=["x"], **{key: value})
            worker = self.launch_worker(APP)
            self.wait_for_log_text(worker, "true or false" if key == "strict" else "to weights")
            worker.kill()


class Trouble(App):
    settings = SMALL_PAYLOAD

    def test_a_job_that_blocks_its_process(self):
        """A job blocks its process for longer than the lease, and longer than another job's time
        limit."""
        worker = self.start_app_worker("--drain-timeout=100ms")
        first, _ = self.submit_and_wait_for_start(gate="gate")
        stuck, pid = self.submit_and_wait_for_start("--run-timeout=200ms", "--max-attempts=1",
                                                    block="never")
        late = self.submit_with_args("--run-timeout=2s", "--max-attempts=1")
        code, message = self.wait_parked_error(stuck)
        self.assertFalse(os.path.exists(f"/proc/{pid}"))
        self.assertEqual(code, "timeout")
        self.assertIn("did not stop when requested, so its process was killed", message)
        self.assertEqual([one["outcome"] for one in self.show(stuck)["attempts"]],
                         ["released", "timeout"])  # The job is blamed only once it runs alone.
        apart = int(self.wait_handled("job", first, count=2)[1][2])
        # The first job is kept apart, because it may have been the one that blocked.
        self.assertNotEqual(self.run_for_result()["pid"], apart)
        self.cluster.open_gate()
        self.assert_completed_without_failures(first, late)
        self.assertEqual([one["outcome"] for one in self.show(first)["attempts"]],
                         ["released", "completed"])
        self.assertIn(f"was killed because job {stuck} (a) did not stop", worker.log())

    def test_with_signals_the_neighbours_get_the_drain_timeout_of_the_hello(self):
        self.start_app_worker(hello={"signals": True, "drain_timeout": "1ms"})
        neighbour, _ = self.submit_and_wait_for_start(gate="gate")
        stuck, _ = self.submit_and_wait_for_start(block="never")
        self.muster("cancel", stuck)
        self.wait_handled("job", neighbour, count=2)
        self.cluster.open_gate()

    def test_a_stuck_job_is_killed_when_its_neighbours_are_done(self):
        worker = self.start_app_worker("--drain-timeout=1h")
        neighbour, pid = self.submit_and_wait_for_start(gate="gate")
        cancelled, _ = self.submit_and_wait_for_start(gate="never", deaf=True)
        self.json("cancel", cancelled)
        self.wait_for_log_text(worker,
                               f"job {cancelled} (a) is not stopping; its process gets no new jobs")
        second_neighbour, second_pid = self.submit_and_wait_for_start(gate="gate")
        self.assertNotEqual(second_pid, pid)
        late, _ = self.submit_and_wait_for_start("--run-timeout=100ms", "--max-attempts=1",
                                                 gate="never", deaf=True)
        self.wait_for_log_text(worker, f"job {late} (a) is not stopping")
        self.assertEqual(self.show(late)["state"], "running")
        self.cluster.open_gate()
        self.assertEqual(self.wait_parked_error(late)[0], "timeout")
        self.assertFalse(os.path.exists(f"/proc/{second_pid}"))
        wait_for(lambda: not os.path.exists(f"/proc/{pid}"), "the end of the first process")
        for job, outcome in ((late, "timeout"), (neighbour, "completed"),
                             (second_neighbour, "completed")):
            attempts = self.wait_state(job, "completed", "parked")["attempts"]
            self.assertEqual([one["outcome"] for one in attempts], [outcome])

    def test_a_stuck_job_is_killed_before_the_broker_gives_it_up(self):
        """A stuck job is killed in time however long the drain timeout is, because it must not run
        twice at once."""
        self.start_app_worker("--drain-timeout=1h")
        self.submit_and_wait_for_start(gate="never")
        late, pid = self.submit_and_wait_for_start("--run-timeout=100ms", gate="never", deaf=True)
        attempts = wait_for(lambda: self.show(late)["attempts"], "its end", timeout=90)
        self.assertFalse(os.path.exists(f"/proc/{pid}"))
        self.assertEqual(attempts[0]["code"], "process_ended")

    def test_a_crash_is_found_out(self):
        self.start_app_worker()
        others = [self.submit_and_wait_for_start("--max-attempts=1", gate="gate")[0]]
        culprit = self.submit_with_args("--max-attempts=2", "--backoff=fixed:1ms", crash=True)
        self.assertEqual(self.wait_parked_error(culprit),
                         ("process_died", "the job's process ended (exit status 155); "
                                          "check the worker's output for the cause"))
        self.assertEqual(len(self.wait_handled("job", culprit)), 3)
        self.assertEqual(len(self.wait_handled("job", others[0], count=2)), 2)
        self.run_for_result()  # New jobs run while a suspect is still running.
        self.cluster.open_gate()
        self.assert_completed_without_failures(*others)
        wait_for(lambda: sum(command.startswith(PYTHON[0])
                             for _, command in marked(self.cluster.marker)) == 1, "one process")

    def test_jobs_of_a_crashed_process_run_again_at_once(self):
        """The jobs of a crashed process run again in two halves, before jobs that came later."""
        self.start_app_worker("--slots=6")
        jobs = [self.submit_and_wait_for_start("--max-attempts=1", gate=f"gate{i}")[0]
                for i in range(6)]
        later = self.submit_with_args(gate="gate")
        self.write_hello_file(gate="hello")
        os.kill(int(self.wait_handled("job")[0][2]), CRASH_SIGNAL)
        wait_for(lambda: all(self.show(job)["attempts"] for job in jobs), "they are given back")
        self.wait_state(later, "ready")
        self.cluster.open_gate("hello")
        pids = {job: int(pid) for _, job, pid in self.wait_handled("job", count=12, timeout=9)[6:]}
        self.assertCountEqual(pids, jobs)
        last, *ended = [job for job in jobs if pids[job] == pids[jobs[0]]]
        self.assertEqual(len(ended), 2)
        for job in ended:
            self.cluster.open_gate(f"gate{jobs.index(job)}")
        self.assert_completed_without_failures(*ended)
        # It is as if the finished jobs had left something behind that kills the process.
        os.kill(pids[last], CRASH_SIGNAL)
        self.wait_handled("job", last, count=3)
        for gate in ("", *range(6)):
            self.cluster.open_gate(f"gate{gate}")
        self.assert_completed_without_failures(later, *jobs)

    def test_an_application_that_loads_slowly_gets_one_extra_process(self):
        self.start_app_worker()
        job, pid = self.submit_and_wait_for_start(gate="gate")
        self.write_hello_file(load_s=10.5)
        os.kill(pid, CRASH_SIGNAL)
        self.wait_handled("start", count=3)  # its replacement, and then one for the job
        self.cluster.open_gate("gate")
        self.assert_completed_without_failures(job)
        self.assertEqual(len(self.wait_handled("start")), 3)

    def test_an_application_that_no_longer_starts_serves_no_kinds(self):
        self.start_app_worker()
        job, pid = self.submit_and_wait_for_start(gate="gate")
        self.write_hello_file("a syntax error")
        os.kill(pid, CRASH_SIGNAL)
        wait_for(lambda: self.json("workers")[0]["kinds"] == [], "the worker has no kinds")
        later = self.submit_with_args()
        self.assertEqual(self.show(later)["waits"]["reason"], "no_worker")
        self.write_hello_file()
        self.cluster.open_gate("gate")
        self.assert_completed_without_failures(job, later)

    def test_invalid_lines(self):
        worker = self.start_app_worker("--slots=1")
        for line, times, told in (
                ("hello there\n", 1, "(each line must be a single JSON object): hello there"),
                ('{"ok":1}\n', 1, 'missing "token"'),
                ('{"token":"TOKEN"}\n', 1, "missing outcome"),
                ('{"token":"TOKEN7","ok":1}\n', 1, "no running job has this token"),
                ('{"token":"TOKEN","log":5}\n', 1, '"log" must be a string'),
                ("x", (16 << 20) + 1, "the line is too long")):
            with self.subTest(told):
                code, message = self.wait_parked_error(
                    self.submit_with_args("--max-attempts=1", write=line, times=times))
                self.assertEqual(code, "bad_output")
                self.assertIn(told, message)
                self.assertIn(told, worker.log())

    def test_a_process_that_reads_nothing_gets_little(self):
        self.start_app_worker(hello={"slots": 100})
        self.submit_and_wait_for_start(block="gate")
        client = self.cluster.client()
        ids = [client.submit("a", [{"pad": "x" * 200000}])[0] for _ in range(10)]

        def last_job_started_at():
            return client.jobs(ids[-1:])[ids[-1]]["started_at"]
        first = wait_for(last_job_started_at, "the last one is handed out")
        wait_for(lambda: last_job_started_at() not in (None, first),
                 "it is given back, and comes again")
        self.cluster.open_gate()
        self.assertEqual(len(self.wait_handled("job", count=11)), 11)

    def test_nothing_is_left_after_kill(self):
        worker = self.start_app_worker()
        self.run_for_result(daemon=True)
        self.submit_and_wait_for_start(block="never")
        worker.kill()
        wait_for(lambda: [pid for pid, _ in marked(self.cluster.marker)]
                 == [self.cluster.broker.pid], "only the broker")


class Replacing(App):
    def test_new_code(self):
        self.write_hello_file("a syntax error")
        worker = self.launch_worker(APP)
        waiting = self.submit_with_args()
        self.wait_for_log_text(worker,
                               "cannot be started: it ended (exit status 1) "
                               "before it sent its hello")
        self.wait_handled("start", count=2)
        self.assertEqual(worker.log().count("cannot be started"), 1)
        self.write_hello_file()
        worker.signal(signal.SIGHUP)
        self.assert_completed_without_failures(waiting)

        plain, old = self.submit_and_wait_for_start(gate="gate")
        saved, _ = self.submit_and_wait_for_start(gate="gate", say=[{"checkpoint": {"page": 7}}])
        self.write_hello_file(slots=0)
        worker.signal(signal.SIGHUP)
        self.wait_for_log_text(worker, '"slots" must be a number from 1 to 65536')
        self.wait_for_log_text(worker, "the old code keeps running")
        self.assertEqual(self.run_for_result()["pid"], old)

        self.write_hello_file(slots=3, kinds=["b", "a"], queues=["default", "mail"])
        worker.signal(signal.SIGHUP)
        self.assertNotEqual(self.run_for_result("--queue=mail", kind="b")["pid"], old)
        self.assertEqual(worker.wait_ready(WORKER_READY, count=2).group(3), "3")
        self.wait_handled("job", saved, count=2)
        self.cluster.open_gate()
        self.assert_completed_without_failures(plain, saved)
        self.assertEqual(self.show(plain)["result"]["pid"], old)
        self.assertEqual(self.show(saved)["result"]["job"]["checkpoint"], {"page": 7})
        self.wait_handled("end", str(old))

    def assert_reload_survives_the_end_of(self, worker, pid):
        """Pauses the worker, so that it learns of the process's end and of SIGHUP together."""
        worker.signal(signal.SIGSTOP)
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
        wait_for(lambda: not alive(pid), "the broken code ends")
        self.write_hello_file(kinds=["b"])
        worker.signal(signal.SIGHUP)
        worker.signal(signal.SIGCONT)
        self.assert_completed_without_failures(self.submit_with_args(kind="b"))
        self.assertNotIn("cannot be started", worker.log().rpartition(": reloading")[2])

    def test_a_reload_while_refused_code_exits(self):
        worker = self.start_app_worker()
        self.write_hello_file(slots=0, stop_hook="never")
        worker.signal(signal.SIGHUP)
        self.assert_reload_survives_the_end_of(worker, int(self.wait_handled("stopping")[0][1]))

    def test_a_reload_while_broken_code_loads(self):
        worker = self.start_app_worker()
        self.write_hello_file(gate="never")
        worker.signal(signal.SIGHUP)
        loading = int(self.wait_handled("start", count=2)[1][1])
        self.assert_reload_survives_the_end_of(worker, loading)

    def test_a_process_that_asks_to_be_drained(self):
        self.start_app_worker()
        job, pid = self.submit_and_wait_for_start(gate="gate")
        self.run_for_result(write='{"draining":1}\n{"token":"TOKEN","ok":1}\n')
        self.assertEqual(self.run_for_result()["pid"], pid)
        self.run_for_result(write='{"draining":true}\n{"token":"TOKEN","ok":1}\n')
        self.assertNotEqual(self.run_for_result()["pid"], pid)
        self.cluster.open_gate()
        self.assertEqual(self.wait_state(job, "completed")["result"]["pid"], pid)
        self.wait_handled("end", str(pid))

    def test_sigterm_to_every_process_and_a_shell_in_between(self):
        worker = self.start_app_worker()
        job, _ = self.submit_and_wait_for_start(gate="gate")
        for pid in worker.tree()[1:]:
            os.kill(pid, signal.SIGTERM)
        self.wait_for_log_text(worker, "a process has stopped accepting jobs")
        worker.signal(signal.SIGTERM)
        self.wait_for_log_text(worker, "waiting up to")
        self.cluster.open_gate()
        self.assertEqual(worker.wait(), 0)
        self.assertEqual([one["outcome"] for one in self.show(job)["attempts"]], ["completed"])

    def test_max_memory(self):
        worker = self.start_app_worker("--max-memory=40MiB")
        job, old = self.submit_and_wait_for_start(gate="gate")
        self.assertEqual(self.run_for_result(keep=50 << 20)["pid"], old)
        self.wait_for_log_text(worker, "MiB, which exceeds --max-memory 40MiB")
        self.assertNotEqual(self.run_for_result()["pid"], old)
        self.cluster.open_gate()
        self.assertEqual(self.wait_state(job, "completed")["result"]["pid"], old)
        self.wait_handled("end", str(old))

    def test_a_closed_terminal_stops_the_worker(self):
        ours, theirs = pty.openpty()
        self.addCleanup(os.close, ours)
        self.addCleanup(os.close, theirs)
        worker = self.start_app_worker(stdin=theirs)
        worker.signal(signal.SIGHUP)
        self.assertEqual(worker.wait(), 0)

    def test_over_tcp(self):
        self.write_hello_file()
        worker = self.launch_worker("--app-listen=127.0.0.1:0",
                                    environment={"MUSTER_CHANNEL_TOKEN": "ab"})
        place = worker.wait_ready(r"^muster-worker: listening channel=(tcp://\S+)$").group(1)

        def start_app_with_token(token):
            return self.cluster.start("app", PYTHON, {"MUSTER_CHANNEL": place,
                                                      "MUSTER_CHANNEL_TOKEN": token})
        job = self.submit_with_args(gate="gate")
        self.assertEqual(start_app_with_token("abab").wait(), 0)
        self.wait_handled("refused", "the", "token")
        self.assertNotIn("abab", worker.log())
        first = start_app_with_token("ab")
        self.assertEqual(int(self.wait_handled("job", job)[0][2]), first.pid)
        first.kill()
        second = start_app_with_token("ab")
        self.wait_handled("job", job, str(second.pid))
        third = start_app_with_token("ab")
        self.wait_handled("draining", str(second.pid))
        self.assertEqual(self.run_for_result()["pid"], third.pid)
        self.cluster.open_gate()
        self.assert_completed_without_failures(job)
        self.assertEqual(second.wait(), 0)


class Usage(App):
    def test_refused(self):
        for flags, told in ((["--app=x", "--exec=a=x"], "--exec/--serve are mutually exclusive"),
                            (["--exec=a=x", "--processes=2"], "--processes applies only to --app"),
                            (["--exec=a=x", "--max-memory=1GiB"], "applies only to --app"),
                            (["--app-listen=127.0.0.1:0"], "needs a secret")):
            worker = self.launch_worker(*flags, environment={"MUSTER_CHANNEL_TOKEN": ""})
            self.assertEqual(worker.wait(), 2)
            self.assertIn(told, worker.log())


if __name__ == "__main__":
    main()

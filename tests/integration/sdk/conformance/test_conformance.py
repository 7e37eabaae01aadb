"""The cases that every library passes, whatever its language: see conformance/README.md."""
import datetime
import itertools
import os
import random
import shlex
import signal
import time

from lib import wire
from lib.cluster import WORKER_READY, Case
from lib.conformance import cases, peers
from lib.conformance.checks import SUBJECTS, Checks, matches_pattern, setUpModule  # noqa: F401
from lib.kills import KILLS
from lib.main import main
from lib.programs import free_ports, marked, wait_for
from lib.web import WebCase


class Scripted(Case, Checks):
    broker_first = False

    def check_each_case(self, table, check):
        for (language, subject), (name, case) in itertools.product(SUBJECTS.items(), table.items()):
            with self.subTest(name, language=language):
                check(subject, case)

    def test_channel(self):
        self.check_each_case(cases.CHANNEL, self.play_channel_script)

    def play_channel_script(self, subject, steps):
        gate = self.cluster.folder / "gate"
        gate.unlink(missing_ok=True)
        worker = peers.Worker(self.cluster, [subject, "work", 7])
        self.assertFits(worker.hello, {"hello": 1, "slots": 7})
        self.assertIn("echo", worker.hello["kinds"])
        for step in steps:
            if "send" in step:
                worker.send(step["send"], step.get("split"))
            elif "bytes" in step:
                worker.socket.sendall(step["bytes"])
            elif "open" in step:
                gate.touch()
            elif "terminate" in step:
                worker.program.signal(signal.SIGTERM)
                self.assertEqual(worker.receive(), {"draining": True})
            else:
                said = worker.said.setdefault(step["expect"], {})
                while not said.get("answered") and not matches_pattern(said, step["said"]):
                    worker.merge_report_line(worker.receive())
                self.assertFits(said, step["said"])
        worker.hang_up()
        self.assertEqual(worker.program.wait(), 0)

    def test_web(self):
        self.keys = set()
        self.check_each_case(cases.WEB, self.check_submit_case)

    def check_submit_case(self, subject, case):
        web, dead = peers.Web(case["replies"]), peers.Web([])
        self.cluster.peers += [web, dead]
        client = peers.Client(self.cluster, [subject, "client", case.get("timeout", "30s")],
                              MUSTER_URL=f"{dead.url}," * case.get("dead_first", 0) + web.url,
                              **case.get("environment", {"MUSTER_TOKEN": "secret"}))
        sent, told = [], []
        for args in case["submits"]:
            many = isinstance(args, list)
            answer = client.ask("submit_many" if many else "submit", kind="echo", args=args)
            sent += args if many else [args]
            told += answer if many else [answer]
        client.close()
        self.assertEqual(web.faults, [])
        self.assertFits(told, case["told"])
        stored = dict(web.stored.values())
        self.assertEqual(list(stored.values()), case["stored"])
        for args, one in zip(sent, told):
            if "id" in one:
                self.assertEqual(stored[one["id"]], args)
        for limit in {"requests", "connections"} & case.keys():
            self.assertLessEqual(getattr(web, limit), case[limit], limit)
        self.assertLessEqual(len(web.lines), len(sent), "a retry has another key")
        self.assertFalse(self.keys & web.lines.keys(), "keys of another process")
        self.keys.update(web.lines)

    def test_fake(self):
        for language, subject in SUBJECTS.items():
            with self.subTest(language):
                client = peers.Client(self.cluster, [subject, "fake"])
                self.check_outcomes(client)
                self.check_unstorable_result_errors(client, "results")
                self.check_keys_get_and_cancel(client, "key")
                self.check_expiry_before_due(client, "late")
                self.check_tied_keys(client, "tied")
                self.check_duplicates_in_other_batches(client, "other")
                self.check_unique_key_merges(client, "key")
                self.check_ordered_group(client, "group")
                self.check_batches(client, "batch")


class Real(WebCase, Checks):
    broker_first = False  # This test starts no worker with --exec.

    def setUp(self):
        # A fixed port keeps the address the same after a kill.
        self.flags = (f"--listen=127.0.0.1:{free_ports(1)[0]}",)
        super().setUp()
        self.gate = self.cluster.folder / "gate"

    def start_web(self, *flags):
        if not self.cluster.broker:
            self.cluster.start_broker()
        super().start_web(*flags)

    def start_client(self, subject):
        return peers.Client(self.cluster, [subject, "client", "60s"], MUSTER_URL=self.url)

    def start_subject_worker(self, subject, slots=20, flags=()):
        command = self.cluster.worker_command(*flags, name="worker")
        command = [word for word in command if not str(word).startswith("--slots")]
        command.insert(1, f"--app=exec {shlex.quote(str(subject))} work {slots}")
        worker = self.cluster.start("worker", command, {"MUSTER_URL": self.url})
        worker.wait_ready(WORKER_READY)
        return worker

    def each_language(self, slots=20, flags=()):
        """Yields (subject, its client) for each language, while `self.running` is that language's
        worker."""
        for subject in SUBJECTS.values():
            self.running = self.start_subject_worker(subject, slots, flags)
            yield subject, self.start_client(subject)
            self.assertEqual(self.running.stop(), 0)

    def start_gated_job(self, client, kind, **args):
        """Submits a job that waits for the gate, and returns it once it has begun."""
        self.gate.unlink(missing_ok=True)
        job = client.submit(kind, {"file": str(self.gate), **args})
        wait_for(lambda: self.get(f"/v1/jobs/{job}")["progress"], f"{kind} has begun")
        return job

    def test_each_language_submits_to_each(self):
        for _, own in self.each_language(slots=500):
            for subject in SUBJECTS.values():
                self.check_outcomes(self.start_client(subject))
            self.check_unstorable_result_errors(own, f"results-{own.program.pid}")
            self.check_keys_get_and_cancel(own, f"key-{own.program.pid}")
            self.check_expiry_before_due(own, f"late-{own.program.pid}")
            self.check_tied_keys(own, f"tied-{own.program.pid}")
            self.check_duplicates_in_other_batches(own, f"other-{own.program.pid}")
            self.check_unique_key_merges(own, f"key-{own.program.pid}")
            self.check_ordered_group(own, f"group-{own.program.pid}")
            self.check_batches(own, f"batch-{own.program.pid}")
            self.check_options_match_http(own)
            self.check_full_queue(own, f"full-{own.program.pid}")
            self.check_concurrent_jobs(own, 500)
            job = self.start_gated_job(own, "hold")
            own.ask("cancel", id=job)
            self.assertFits(own.ask("wait", id=job), {"state": "cancelled", "failures": 0})

    def check_options_match_http(self, client):
        """Checks that each option has the same effect through the library as over HTTP."""
        def fetch_comparable(job):
            job = self.get(f"/v1/jobs/{job}")
            times = [job.pop(key) for key in ("created_at", "run_at", "expires_at")]
            return ({**job, "id": None, "waits": None},
                    [datetime.datetime.fromisoformat(t).timestamp() if t else 0 for t in times])

        def submit_over_http(**options):
            return self.ask("POST", "/v1/jobs", {"kind": "idle", "args": 1, **options}).json()["id"]
        client.ask("submit_many", kind="idle", args=[1] * 7, options={"batch": "full"})
        for key, _, kind, *_ in wire.JOB_OPTIONS:
            options = {key: cases.OPTION_VALUES[kind], **cases.BESIDE.get(key, {})}
            with self.subTest(**options):
                job = client.submit("idle", 1, **options)
                ours, our_times = fetch_comparable(job)
                # Otherwise the second job would wait for this one, or be merged with it.
                if key != "idempotency_key":
                    client.ask("cancel", id=job)
                second = submit_over_http(**options)
                self.assertEqual(job == second, key == "idempotency_key")
                theirs, their_times = fetch_comparable(second)
                client.ask("cancel", id=second)
                self.assertEqual(ours, theirs)
                between_submits = their_times[0] - our_times[0]
                for our, their in zip(our_times, their_times):
                    self.assertAlmostEqual(our, their, delta=between_submits + 1)

    def check_full_queue(self, client, queue):
        """Checks that a full queue's refusal is not retried: a library that retried would not
        answer in time."""
        self.muster("limit", "set", f"--queue={queue}", "--max-waiting=1")
        job = client.submit("idle", 1, queue=queue)
        refused, options = {"thrown": {"code": "queue_full", "may_exist": False}}, {"queue": queue}
        self.assertFits(client.ask("submit", kind="idle", args=1, options=options), refused)
        self.assertFits(client.ask("submit_many", kind="idle", args=[1, 2], options=options),
                        [refused] * 2)
        client.ask("cancel", id=job)

    def check_concurrent_jobs(self, client, count):
        jobs = client.ask("submit_many", kind="meet", args=[{"count": count}] * count)
        self.assertFits(client.ask("wait", id=jobs[0]["id"]), {"state": "completed"})
        wait_for(lambda: not any(one["running"] for one in self.get("/v1/queues")), "all ends")
        self.assertFits(self.get(f"/v1/jobs?kind=meet&limit={count}")["jobs"],
                        [{"state": "completed", "failures": 0}] * count)

    def test_a_job_harms_no_neighbour(self):
        for _, client in self.each_language(flags=["--drain-timeout=100ms"]):
            for kind, args, options, wanted in cases.SUPERVISED:
                with self.subTest(kind):
                    neighbour = self.start_gated_job(client, "hold")
                    job = client.submit(kind, args, **options)
                    self.assertFits(client.ask("wait", id=job), wanted)
                    self.gate.touch()
                    self.assertFits(client.ask("wait", id=neighbour),
                                    {"state": "completed", "failures": 0})

    def test_drain(self):
        """When a worker drains, a job with a checkpoint continues elsewhere, and a job without one
        finishes."""
        for subject, client in self.each_language():
            finishing = self.start_gated_job(client, "hold")
            resuming = self.start_gated_job(client, "checkpoint", steps=3)
            self.running.signal(signal.SIGTERM)
            self.assertFits(self.wait_state(resuming, "ready"), {"checkpoint": 1})
            self.gate.touch()
            self.assertEqual(self.running.wait(), 0)
            self.assertFits(client.ask("get", id=finishing),
                            {"attempts": [{"outcome": "completed"}]})
            self.running = self.start_subject_worker(subject)
            self.assertFits(client.ask("wait", id=resuming), {"result": 1, "failures": 0})

    def test_sigterm_to_every_process(self):
        for subject, client in self.each_language():
            job = self.start_gated_job(client, "hold")
            self.running.signal_tree(signal.SIGTERM)
            wait_for(lambda: "waiting up to" in self.running.log(), "the drain")
            self.gate.touch()
            self.assertEqual(self.running.wait(), 0)
            self.assertFits(client.ask("get", id=job), {"attempts": [{"outcome": "completed"}]})
            self.running = self.start_subject_worker(subject)

    # ---- kill -9 ----

    def kill_and_restart(self, victim, subject):
        if victim == "process":
            for pid, command in marked(self.cluster.marker):
                if command.rstrip().endswith(" work 20"):
                    os.kill(pid, signal.SIGKILL)
                    return
        elif victim == "worker":
            self.running.kill()
            self.running = self.start_subject_worker(subject)
        elif victim == "web":
            self.web.kill()
            self.start_web(*self.flags)
        else:
            self.cluster.restart_broker()

    def test_kills(self):
        """Processes are killed while jobs are submitted and run. No job is lost, and none is stored
        twice."""
        seed = os.environ.get("MUSTER_SEED") or str(random.getrandbits(32))
        print(f"MUSTER_SEED={seed}")
        chance, sent = random.Random(seed), {}
        for subject, client in self.each_language():
            victims = (["process", "worker", "web", "broker"] * KILLS)[:KILLS]
            chance.shuffle(victims)
            for victim in victims:
                calls = {}
                for _ in range(chance.randrange(1, 12)):
                    args = [{"ms": chance.randrange(10), "n": chance.getrandbits(48)}
                            for _ in range(chance.choice((1, 1, 10)))]
                    calls[client.send_command("submit_many", kind="sleep", args=args,
                                              options=cases.SOON)] = args
                    time.sleep(0.002)  # The delays make the kill hit jobs at every stage.
                self.kill_and_restart(victim, subject)
                for call, args in calls.items():
                    answers = client.await_answer(call)
                    self.assertFits(answers, [{"duplicate": False}] * len(args))
                    for answer, one in zip(answers, args):
                        self.assertIs(sent.setdefault(answer["id"], one), one)
            for job, args in sent.items():
                self.assertFits(self.get(f"/v1/jobs/{job}?wait=50s"),
                                {"state": "completed", "result": args})
        stored = [job["id"] for job in self.cluster.client().all_jobs()]
        self.assertCountEqual(stored, sent)
        print(f"{KILLS} kills, {len(sent)} jobs")


if __name__ == "__main__":
    main()

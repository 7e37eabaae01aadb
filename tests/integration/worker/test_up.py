"""Tests `muster up` with its parts as real processes, and muster.yaml."""
import contextlib
import os
import pathlib
import re
import signal
import socket
import urllib.error

from lib.keys import Keys
from lib.main import enter_own_network, main
from lib.programs import bin_folder, wait_for
from lib.up import ANY_PORT, APP, COMMAND, UpCase

PAGE = pathlib.Path(__file__).resolve().parents[3] / "docs/man/muster.yaml.5.md"
EXAMPLE = re.search(r"tested: up -->\n```yaml\n(.*?)```", PAGE.read_text(), re.S)[1]


class Up(UpCase):
    def test_restarts_parts_reloads_and_stops_the_worker_first(self):
        self.save_file("app.py", APP % 1)
        words = ["it's", "a b", "$HOME;*", "", "--slots"]
        up = self.start("up", *ANY_PORT, "--queue", "a", "--queue", "default", *COMMAND, *words)
        self.assertEqual(self.run_for_result(queue="a"), [1, *words])

        parts = ("^musterd", "^muster-web", " scheduler", "^muster-worker")
        old = [self.find_child_pid(up, name) for name in parts]
        watched = self.call_api("jobs", {"kind": "other"})
        for pid in old:
            os.kill(pid, signal.SIGKILL)
        wait_for(lambda: all(self.find_child_pid(up, name) not in (None, *old) for name in parts),
                 "restarts")
        self.assertEqual(up.log().count("was killed by signal 9; restarting"), 4)
        self.assertEqual(self.run_for_result()[0], 1)  # The URL has stayed the same.
        self.assertEqual(self.call_api("jobs/{id}?token={watch_token}".format(**watched))["state"],
                         "ready")

        self.save_file("app.py", APP % 2)
        self.save_file("muster.yaml", "schedules: {a: {every: 1h, kind: other}}\n"
                                      "defaults: {kinds: {work: {priority: 1}}}\n")
        up.signal(signal.SIGHUP)
        wait_for(lambda: self.run_for_result()[0] == 2, "new code")
        wait_for(lambda: self.call_api("schedules"), "the new file's schedule")
        wait_for(lambda: self.call_api(f"jobs/{self.post_job()}")["priority"] == 1, "its defaults")

        job = self.post_job(args={"gate": "gate", "submit": True})
        # The broker shows the job as running before the worker has it, and a worker that stops then
        # would give it back.
        wait_for((self.folder / "gate.reached").exists, "its start")
        up.signal(signal.SIGTERM)
        self.wait_printed(up, "waiting up to 25s")
        self.save_file("gate", "")
        self.assertEqual(up.wait(), 0)
        self.assertNothingRuns()
        self.assertEqual(up.out().count("ready"), 1)
        self.assertIn("application 2 starts\n", up.out())

        up = self.start("up", *ANY_PORT)
        self.assertEqual(self.call_api(f"jobs/{job}")["state"], "completed")
        self.assertIsNone(self.find_child_pid(up, "^muster-worker"))

    def test_sigterm_to_every_process(self):
        self.save_file("app.py", APP % 1)
        up = self.start("up", *ANY_PORT, *COMMAND)
        job = self.post_job(args={"gate": "gate"})
        wait_for((self.folder / "gate.reached").exists, "its start")
        worker = self.find_child_pid(up, "^muster-worker")
        # In this order, the worker cannot mistake this signal and the one from `muster up` for a
        # single signal.
        os.kill(worker, signal.SIGTERM)
        self.wait_printed(up, "waiting up to 25s")
        for pid in up.tree():
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, 0 if pid == worker else signal.SIGTERM)
        self.wait_printed(up, " stopping signal=15")
        self.save_file("gate", "")
        self.assertEqual(up.wait(), 0)
        self.assertNotIn("restarting", up.log())
        self.start("up", *ANY_PORT)
        self.assertEqual([one["outcome"] for one in self.call_api(f"jobs/{job}")["attempts"]],
                         ["completed"])

    def test_jobs_without_a_worker_are_reported_once(self):
        self.save_file("app.py", APP % 1)
        up = self.start("up", *ANY_PORT, *COMMAND)
        self.post_job("wrok")
        self.wait_printed(up, "warn +jobs are waiting: wrok: no worker runs this kind in "
                              "queue default;")
        self.post_job("wrok")
        self.post_job(queue="mial")
        self.wait_printed(up,
                          "warn +jobs are waiting: work: no worker runs this kind in queue mial;")
        self.call_api(f"workers/{self.call_api('workers')[0]['name']}/drain", {})
        self.post_job()  # This is a kind that the worker handles.
        self.post_job("last")
        self.wait_printed(up, "jobs are waiting: last")
        self.assertEqual(up.log().count("jobs are waiting"), 3)
        self.assertEqual(up.stop(), 0)
        self.wait_printed(self.start("up", *ANY_PORT), "jobs are waiting: wrok")

    def test_jobs_that_name_no_queue(self):
        self.save_file("app.py", APP.replace('["default"]', '["mail"]') % 1)
        self.save_file("muster.yaml", "schedules:\n  digest: {every: 1s, kind: work, args: {}}\n")
        up = self.start("up", *ANY_PORT, "--queue-slots", "mail=1", *COMMAND)
        self.run_for_result()
        worker, = self.call_api("workers")
        self.assertEqual((worker["queues"], worker["slots"], worker["queue_slots"]),
                         (["mail", "default"], 5, {"mail": 1}))
        self.assertEqual(up.stop(), 0)
        up = self.start("up", *ANY_PORT, "--queue", "mail", "--queue", "bulk", *COMMAND)
        self.wait_printed(up, 'warn +no worker handles this kind .* kind=work queue=default '
                              'served_in="mail, bulk"')
        self.assertRegex(self.call_api(f"jobs/{self.post_job()}")["waits"]["text"],
                         "workers for this kind serve mail, bulk$")

    def test_each_section_applies_and_nothing_survives_kill_9(self):
        self.save_file("muster.yaml", EXAMPLE)
        self.save_file("report.sh", "#!/bin/sh\nsetsid sleep 1000 & touch begun; sleep 1000\n")
        (self.folder / "report.sh").chmod(0o755)
        up = self.start("up", *ANY_PORT)
        job = self.wait_job_state(self.post_job("report.daily", {"password": "secret"}), "running")
        self.assertEqual(job["max_attempts"], 5)
        self.assertNotEqual(job["args"]["password"], "secret")
        self.assertEqual(self.call_api("schedules/daily-report")["source"], "muster.yaml")

        second = self.start_without_waiting("up", *ANY_PORT)
        self.assertEqual(second.wait(), 1)
        self.assertRegex(second.log(), rf"/\.local/state/muster is in use by muster up, process "
                                       rf"{up.pid}; stop that process, or .* --data DIR")
        taken = self.start_without_waiting("up", "--data", "other", "--listen",
                                           self.url.split("/")[2])
        self.assertEqual(taken.wait(), 1)
        self.assertIn("choose another port with --listen", taken.log())

        wait_for((self.folder / "begun").exists, "the handler runs")
        up.kill()
        self.assertNothingRuns()

    def test_schedules_are_those_of_the_file_at_once(self):
        one = "broker: {restart-grace: 1h}\nschedules: {%s: {every: 1h, kind: other}}"
        for text, names in ((one % "a", ["a"]), (one % "b", ["b"]), (one % "a", ["a"]),
                            ("", ["a"]), ("broker:\nschedules:\n  # a: {}\n", [])):
            self.save_file("muster.yaml", text)
            up = self.start("up", *ANY_PORT)
            self.assertEqual([each["name"] for each in self.call_api("schedules")], names)
            self.assertEqual(up.stop(), 0)

    def test_errors_name_the_line(self):
        cases = {
            "# a\nworkers:\n  slots: 1\n": '2:1: unknown section "workers"; did you mean "worker"',
            "lease: 10s\n": '1:1: unknown section "lease"; the sections are',
            "web:\n  timeout:\u00a05s\n": "2:3: U+00A0",
            "web: 5\n": "1:6: the section web must be a map",
            "web: {}\nbroker:\n  leese: 1s\n":
                '3:3: unknown key "leese"; the closest match is "lease"',
            "broker: {}\nweb:\n  timeout: 5\n": "3:12: ",
            "web: {}\nworker:\n  exec: {a: b}\n  slots: many\n": "4:10: ",
            "web: {}\nschedules:\n  a: {cron: x, kind: a}\n": "3:13: a: ",
            "web: {}\ndefaults:\n  kinds:\n    a: {attempts: 1}\n": '4:9: "attempts" is not',
        }
        for text, told in cases.items():
            with self.subTest(text):
                self.save_file("muster.yaml", text)
                up = self.start_without_waiting("up", *ANY_PORT)
                self.assertEqual((up.wait(), up.out()), (2, ""))
                self.assertIn(f"muster.yaml:{told}", up.log())
                self.assertNothingRuns()

    def test_mistakes_that_no_part_would_notice(self):
        for name, text, told in (("muster.yml", "web: {}", "muster.yml exists; rename it"),
                                 ("muster.yaml", "broker: {data: ~/jobs}", "instead of ~"),
                                 ("muster.yaml", "broker: {key: a, keys: b}", "need keys too")):
            self.save_file(name, text)
            up = self.start_without_waiting("up", *ANY_PORT)
            self.assertEqual(up.wait(), 2)
            self.assertIn(told, up.log())
        self.save_file("jobs.ts", "")
        dev = self.start_without_waiting("dev", "jobs.ts")
        self.assertEqual(dev.wait(), 2)
        self.assertIn("running source files comes with the client libraries", dev.log())
        self.save_file("muster.yaml", "worker: {command: ./work}")
        self.wait_printed(self.start("up", *ANY_PORT),
                          "no worker started: `worker` in muster.yaml has no")

    def test_the_broker_is_closed_to_other_hosts(self):
        self.save_file("open.yaml", "broker: {frontend: 'tcp://0.0.0.0:*'}")
        up = self.start_without_waiting("up", *ANY_PORT, "--config", "open.yaml")
        self.assertEqual(up.wait(), 2)
        self.assertIn("from other machines", up.log())

    def test_other_hosts_need_the_token_of_the_first_start(self):
        file, hashes = self.folder / "data/token", self.folder / "data/tokens"

        def find_accepted_tokens(*tokens):
            """Starts `muster up`, and returns which of these tokens, and of any newly created one,
            it accepts."""
            up = self.start("up", "--data", "data", "--listen", "0.0.0.0:0")
            found = set()
            for token in {*tokens, "", *(file.read_text().split() if file.exists() else ())}:
                with contextlib.suppress(urllib.error.HTTPError):
                    self.call_api("queues",
                                  **({"Authorization": f"Bearer {token}"} if token else {}))
                    found.add(token)
            up.signal(signal.SIGTERM)
            self.assertEqual(up.wait(), 0)
            self.assertNotRegex(up.out() + up.log(), "muster_[0-9a-f]{64}")
            return found

        [first] = find_accepted_tokens()
        self.assertEqual((file.read_text(), file.stat().st_mode & 0o777), (f"{first}\n", 0o600))
        self.assertEqual(find_accepted_tokens(first), {first})
        # This revokes the token.
        hashes.write_text(re.sub("(?m)^admin .*\n", "", hashes.read_text()))
        [second] = find_accepted_tokens(first)
        self.assertNotEqual(second, first)
        file.unlink()
        self.assertEqual(find_accepted_tokens(first, second), {second})
        self.assertFalse(file.exists())

    def test_a_command_gets_the_api_token_beside_that_of_its_run(self):
        self.save_file("muster.yaml",
                       "worker: {exec: {work: echo $MUSTER_API_TOKEN $MUSTER_TOKEN > seen}}")
        for variables, wanted in (({}, None), ({"MUSTER_TOKEN": "a"}, "a"),
                                  ({"MUSTER_API_TOKEN": "b"}, "b"),
                                  ({"MUSTER_TOKEN": "a", "MUSTER_API_TOKEN": "b"}, "b"),
                                  ({"MUSTER_TOKEN": "a", "MUSTER_API_TOKEN": ""}, "a")):
            up = self.start("up", "--data", "data", "--listen", "0.0.0.0:0", environment=variables)
            own = (self.folder / "data/token").read_text().strip()
            bearer = {"Authorization": f"Bearer {own}"}
            job = self.call_api("jobs", {"kind": "work"}, **bearer)["id"]
            self.assertEqual(self.call_api(f"jobs/{job}?wait=25s", **bearer)["state"], "completed")
            self.assertEqual((self.folder / "seen").read_text().split(),
                             [wanted or own, f"{job}.1"])
            self.assertEqual(up.stop(), 0)

    def test_with_keys(self):
        keys = Keys(self.cluster)
        worker, server = keys.add("worker", "worker"), keys.broker.public
        self.save_file("muster.yaml", f"""
broker: {{key: {keys.broker.path}, keys: {keys.file}}}
web: {{key: {keys.admin.path}, server-key: "{server}"}}
worker: {{key: {worker.path}, server-key: "{server}", exec: {{work: echo 7}}}}
schedules: {{a: {{every: 1h, kind: other}}}}
defaults: {{}}
""")
        self.start("up", *ANY_PORT)
        self.assertEqual(self.run_for_result(), 7)

    def test_usual_ports(self):
        if len(socket.if_nameindex()) > 1:
            self.skipTest("needs a network namespace of its own")
        self.start("dev")
        self.assertEqual(self.url, "http://127.0.0.1:7680")
        submit = self.cluster.start("submit", [bin_folder() / "muster", "submit", "a"])
        self.assertEqual(submit.wait(), 0)
        self.wait_job_state(submit.out().strip(), "ready")
        second = self.start_without_waiting("up")
        self.assertEqual(second.wait(), 1)
        way_out = re.search(r"port 7680 is in use.* with (--listen \S+)$", second.log())[1]
        self.start("up", *way_out.split())


if __name__ == "__main__":
    enter_own_network()
    main()

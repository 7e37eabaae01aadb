"""muster dev: what it prints, and what it does when files are saved."""
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import urllib.error

from lib.main import main
from lib.programs import quiet_time, wait_for
from lib.up import ANY_PORT, APP, COMMAND, UpCase

SCHEDULE = "schedules:\n  %s: {every: 1h, kind: other}\n"
LISTS_ITS_FILES = """import os
with open(f".{os.getpid()}", "w") as generated:
    generated.write("the same at each start")
os.rename(generated.name, "generated.json")
with open(os.environ["MUSTER_DEV_SOURCES"], "a") as sources:
    sources.write("".join(os.path.abspath(name) + "\\n"
                          for name in ("generated.json", "texts.json", "../common/dist/lib.txt")))
"""
# In a user namespace, the limit on inotify watches can be lowered without affecting other
# processes.
FEW_WATCHES = ["unshare", "--user", "--map-root-user", "sh", "-c",
               'echo 1 >/proc/sys/user/max_inotify_watches && exec "$@"', "sh"]


class Dev(UpCase):
    def assert_within_a_second(self, condition, what):
        began = quiet_time()
        wait_for(condition, what)
        self.assertLess(quiet_time() - began, 1, what)

    def schedule_names(self):
        return [one["name"] for one in self.call_api("schedules")]

    def test_code_and_jobs(self):
        self.save_file("app.py", "print('tries', flush=True); exec('this is no Python')")
        dev = self.start("dev", *ANY_PORT, *COMMAND)
        self.assertEqual((self.folder / ".muster/.gitignore").read_text(), "*\n")
        job = self.post_job()
        self.wait_printed(dev, "^tries$", 3)
        self.assertEqual(dev.log().count("SyntaxError"), 1)
        self.wait_printed(dev, r":\d\d your code failed to start; jobs will wait")
        self.save_file("app.py", APP % 1)
        done = self.wait_job_state(job, "completed")
        self.assertEqual((len(done["attempts"]), done["args"]), (1, {}))
        link = re.escape(f"{self.url}/job?id=")
        self.wait_printed(dev, rf"^\d\d:\d\d:\d\d completed work( in \S+)?  {link}{job}$")

        job = self.post_job(args={"error": "no \x1b[2Jluck"}, max_attempts=2, backoff="fixed:10ms")
        self.wait_printed(dev, rf" parked +work, attempt 2: no .{{0,5}}luck  {link}{job}$")
        self.assertRegex(dev.out(), r" failed +work, attempt 1.*luck")
        self.assertEqual((dev.out() + dev.log()).count("luck"), 2)
        job = self.post_job(args={"snooze": "later"})
        self.wait_printed(dev, rf" snoozed +work, attempt 1.*  {link}{job}$")
        self.assertNotIn("\x1b", dev.out())

        for name in ("node_modules/a/b.js", ".next/a.js", "app.db", "out.json", "src/notes",
                     "env.d.ts"):
            self.save_file(name, "")
        self.save_file("app.py", APP % 2)
        self.assert_within_a_second(lambda: self.run_for_result() == [2], "new code")
        self.save_file("src/new/deep.py", "")
        self.wait_printed(dev, "application 2 starts", 2)
        (self.folder / "src/new/deep.py").write_text("# in place")
        self.wait_printed(dev, "application 2 starts", 3)
        errors = dev.log().count("SyntaxError")
        self.save_file("app.py", "nor is this, either:")
        self.wait_printed(dev, "SyntaxError", errors + 1)
        self.wait_printed(dev, r":\d\d your new code failed to start; "
                               "the previous version will keep running")
        self.assertEqual(self.run_for_result(), [2])
        self.assertEqual(re.findall(r"(\S+) changed; reloading", dev.log()),
                         ["app.py", "app.py", "src/new/deep.py", "src/new/deep.py", "app.py"])

        job = self.post_job(args={"gate": "gate"})
        wait_for((self.folder / "gate.reached").exists, "its start")
        began = quiet_time()
        dev.signal(signal.SIGINT)
        # The rest of the shutdown waits for the disk.
        self.wait_printed(dev, "1 running job was stopped")
        self.assertLess(quiet_time() - began, 2.5)
        self.assertEqual(dev.wait(), 0)
        self.assertNothingRuns()
        self.assertNotRegex(dev.log(), r" info |joined|\d{4}-\d\d-\d\dT")

        self.save_file("app.py", APP % 3)
        self.save_file("gate", "")
        self.start("dev", *ANY_PORT, *COMMAND)
        self.assertEqual(self.wait_job_state(job, "completed")["failures"], 0)

    def test_a_failure_keeps_its_reason_when_the_next_attempt_ends_at_once(self):
        self.save_file("app.py", APP % 1)
        dev = self.start("dev", *ANY_PORT, *COMMAND)
        self.wait_printed(dev, "application 1 starts")
        for _ in range(100):
            self.post_job(args={"error": "not yet"}, max_attempts=2, backoff="fixed:1ms")
        self.wait_printed(dev, r" parked .*id=\w+$", 100)
        self.assertEqual(len(re.findall(r" failed .*: not yet ", dev.out())), 100)

    def test_files_that_the_application_has_loaded(self):
        self.save_file("app/app.py", LISTS_ITS_FILES + APP % 1)
        self.save_file("app/texts.json", "1")
        self.save_file("common/dist/lib.txt", "1")
        dev = self.start("dev", *ANY_PORT, *COMMAND, cwd=self.folder / "app")

        self.wait_printed(dev, "application 1 starts")
        # This may happen before `muster dev` has read the list of files.
        self.save_file("app/texts.json", "2")
        self.wait_printed(dev, "texts.json changed; reloading")
        self.wait_printed(dev, "application 1 starts", 2)
        self.save_file("common/dist/lib.txt", "2")
        self.wait_printed(dev, "lib.txt changed; reloading")
        shutil.rmtree(self.folder / "common/dist")
        self.wait_printed(dev, "lib.txt changed; reloading", 2)
        self.save_file("common/dist/lib.txt", "3")
        self.wait_printed(dev, "lib.txt changed; reloading", 3)
        # One reload is allowed, because the file may at first have the same timestamp as the list.
        self.assertLessEqual(dev.log().count("generated.json"), 1)

    def test_mistyped_kinds(self):
        self.save_file("app.py", "this is no Python:")
        self.save_file("muster.yaml", "schedules:\n  tick: {every: 1s, kind: wrok}\n")
        dev = self.start("dev", *ANY_PORT, *COMMAND)
        self.post_job()
        stray = self.post_job("stray")
        self.post_job("stray")
        self.wait_printed(dev, r" skipped +schedule tick: .* earlier job \(wrok\) .*cancel")
        wait_for(lambda: self.call_api("stats")["schedule_skipped"] >= 2, "time for two looks")
        self.assertNotIn(" waiting ", dev.out())

        self.save_file("app.py", APP % 1)
        self.wait_printed(dev,
                          rf" waiting +stray: no worker runs this kind .*the queue.*id={stray}$")
        self.wait_printed(dev, r" waiting +wrok: .*id=\w+$")
        skipped, blocker = re.findall(r"wrok.*id=(\w+)$", dev.out(), re.M)
        self.assertEqual(skipped, blocker)
        self.save_file("muster.yaml", "schedules:\n  tick: {every: 1s, kind: work}\n")
        self.wait_printed(dev, "1 new or changed", 2)
        self.call_api(f"jobs/{blocker}/cancel", {})
        self.save_file("app.py", "nor is this, either:")
        self.wait_printed(dev, "your new code failed to start")
        self.post_job("unfinished")
        self.wait_printed(dev, " completed work", dev.out().count(" completed work") + 3)
        self.assertEqual(dev.out().count(" waiting "), 2)
        self.save_file("app.py", APP % 2)
        self.wait_printed(dev, " waiting +unfinished")

    def test_muster_yaml(self):
        self.save_file("muster.yaml", "worker: [")
        dev = self.start_without_waiting("dev", *ANY_PORT)
        self.wait_printed(dev, r"muster.yaml:\d:\d: (.|\n)*waiting for muster.yaml")
        self.save_file("muster.yaml", f"broker: {{store: 'postgresql:///jobs?host={self.folder}'}}")
        self.wait_printed(dev, "`muster dev` does not use the `store`")
        (self.folder / "muster.yaml").unlink()
        self.wait_ready(dev)
        for name in "aba":
            self.save_file("muster.yaml", SCHEDULE % name)
            self.assert_within_a_second(lambda name=name: self.schedule_names() == [name],
                                        f"schedule {name}")

        self.save_file("muster.yaml", SCHEDULE % "c" + "worker: {\n")
        self.wait_printed(dev, "muster.yaml:4:1: ")
        self.assertEqual(self.schedule_names(), ["a"])
        self.save_file("muster.yaml", "worker:\n  exec: {work: echo 1}\n  slots: many\n")
        self.wait_printed(dev, "muster.yaml:3:10: ")
        self.save_file("muster.yaml", "worker: {exec: {work: echo 1}}\ndefaults:\n  kinds:\n"
                                      "    work: {priority: 1, max_attempts: 3}\n"
                                      "    other: {priority: 2}\n")
        self.assertEqual(self.run_for_result(), 1)
        self.assertEqual(self.schedule_names(), [])

        def options_of_new_job(kind):
            job = self.call_api(f"jobs/{self.post_job(kind, delay='1h')}")
            return job["priority"], job["max_attempts"]
        wait_for(lambda: (options_of_new_job("work"), options_of_new_job("other")) ==
                 ((1, 3), (2, 25)), "defaults")
        old = self.find_child_pid(dev, "^muster-worker")
        self.save_file("muster.yaml", "worker: {exec: {work: echo 2}}\nbroker: {retain-age: 2h}\n"
                                      "defaults: {kinds: {work: {priority: 7}}}\n")
        wait_for(lambda: self.find_child_pid(dev, "^muster-worker") not in (old, None),
                 "a new worker")
        self.assertEqual(self.run_for_result(), 2)
        wait_for(lambda: (options_of_new_job("work"), options_of_new_job("other")) ==
                 ((7, 25), (5, 25)), "defaults")
        self.assertEqual(dev.log().count("muster.yaml:4:1: "), 1)

        self.save_file("muster.yaml", "worker: {\n")
        self.wait_printed(dev, "muster.yaml:2:1: ")
        os.kill(self.find_child_pid(dev, " scheduler"), signal.SIGKILL)
        self.wait_printed(dev, "restarting in 1s600ms")
        self.save_file("muster.yaml", "worker: {exec: {work: echo 2}}\nbroker: {retain-age: 2h}\n"
                       + SCHEDULE % "a")
        self.assert_within_a_second(lambda: self.schedule_names() == ["a"], "the corrected file")
        wait_for(lambda: options_of_new_job("work") == (5, 25), "no defaults")
        self.assertEqual(dev.stop(), 0)

    def test_beyond_the_limit_of_inotify(self):
        if subprocess.run([*FEW_WATCHES, "true"], capture_output=True, check=False).returncode:
            self.skipTest("needs a user namespace")
        self.save_file("src/work.sh", "echo 1")
        self.save_file("app.py", APP % 1)
        dev = self.start("dev", *ANY_PORT, *COMMAND, before=FEW_WATCHES)
        self.wait_printed(dev, "inotify limit reached")
        self.save_file("src/work.sh", "echo 2")
        self.assert_within_a_second(lambda: "src/work.sh changed" in dev.log(), "the change")

    def test_in_a_container_everything_needs_the_token(self):
        words = ("dev", "--listen", "0.0.0.0:0", "--app-listen", "127.0.0.1:0")
        dev = self.start(*words)
        self.wait_printed(dev, "MUSTER_CHANNEL_TOKEN=")
        told = dict(re.findall(r"^  (MUSTER_\w+)=(.*)$", dev.out(), re.M))
        with self.assertRaisesRegex(urllib.error.HTTPError, "401"):
            self.post_job()
        job = self.call_api("jobs", {"kind": "work"},
                            Authorization=f"Bearer {told['MUSTER_API_TOKEN']}")
        host, port = told["MUSTER_CHANNEL"].removeprefix("tcp://").split(":")
        with socket.create_connection((host, int(port)), 30) as channel:
            hello = {"hello": 1, "slots": 1, "kinds": ["work"], "queues": ["default"],
                     "token": told["MUSTER_CHANNEL_TOKEN"]}
            channel.sendall(json.dumps(hello).encode() + b"\n")
            with channel.makefile() as lines:
                self.assertEqual(json.loads(lines.readline())["id"], job["id"])
        self.assertEqual(dev.stop(), 0)
        self.wait_printed(self.start(*words), f"MUSTER_API_TOKEN={told['MUSTER_API_TOKEN']}")


if __name__ == "__main__":
    main()

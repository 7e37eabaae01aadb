"""What platforms need of `muster up`: a standby, a shared token, and commands that find it."""
import fcntl
import json
import shutil
import signal
import subprocess

from lib.deploy import DeployCase, ask, new_token
from lib.main import main
from lib.programs import bin_folder, let_time_pass, quiet_time, wait_for
from lib.up import ANY_PORT, UpCase

JOB = '{"kind": "work"}'
SETTINGS = {
    "broker": "{lease: 2s}",  # valid only with the heartbeat of the environment
    "web": "{idle-timeout: 30s}",
    "worker": "{app: cat}",
    "schedules": "{daily: {every: 24h, kind: work}}",
    "defaults": "{kinds: {work: {max_attempts: 2}}}",
    "limits": "{kinds: {work: {concurrency: 2}}}",
    "alerts": "{parked: {on: job.parked, command: cat}}",
}


class Standby(DeployCase):
    def check_take_over(self, how):
        old = self.wait_ready(self.launch())
        job = json.loads(ask(old, "/v1/jobs", JOB, self.token).text)
        cookie = ask(old, "/v1/session", "", self.token, Host="jobs").getheader("Set-Cookie")
        cancelled, new = self.launch_until_healthy(), self.launch_until_healthy()
        began = quiet_time()
        self.assertEqual(cancelled.stop(), 0)
        for path, body in ("/readyz", None), ("/v1/jobs", JOB), ("/v1/jobs/bulk", JOB):
            answer = ask(new, path, body, self.token)
            self.assertEqual((answer.status, json.loads(answer.text)["code"]), (503, "no_broker"))
        self.assertLess(quiet_time() - began, 3)
        self.assertRegex(ask(new, f"/v1/jobs/{job['id']}/events").text, r"^retry: \d+\n\n$")
        self.assertNotIn("ready", new.out())

        def is_ready_and_stays_healthy():
            self.assertEqual(ask(new, "/healthz").status, 200)
            return "muster up: ready" in new.out()
        old.signal(how)
        wait_for(is_ready_and_stays_healthy, new.log)
        path = f"/v1/jobs/{job['id']}"
        self.assertEqual(ask(new, path).status, 401)
        self.assertEqual(ask(new, f"{path}?token={job['watch_token']}").status, 200)
        self.assertEqual(ask(new, path, Host="jobs", Cookie=cookie.split(";")[0]).status, 200)
        if "MUSTERD_STORE" in self.cluster.environment:
            let_time_pass(3.5, "the broker of a pair would miss its standby by then")
            health = json.loads(ask(new, "/v1/stats", token=self.token).text)["health"]
            self.assertFalse(health.get("warnings"))
        self.assertEqual(new.stop(), 0)
        self.assertNothingRuns()
        for file in filter(lambda path: path.is_file(), self.folder.rglob("*")):
            self.assertFalse(self.token.encode() in file.read_bytes(), file)

    def test_on_postgres(self):
        self.use_postgres()
        self.check_take_over(signal.SIGTERM)

    def test_on_a_shared_folder_after_a_kill(self):
        self.check_take_over(signal.SIGKILL)

    def check_mistakes_fail_the_deploy(self):
        self.cluster.environment["MUSTERD_HEARTBEAT"] = "500ms"
        self.wait_ready(self.launch())
        for section, text in SETTINGS.items():
            self.save_file("muster.yaml", f"{section}: {text}\n".replace("}", ", typo: 1}", 1))
            new = self.launch()
            self.assertEqual((new.wait(), "web: standby" in new.out()), (2, False))
            self.assertRegex(new.log(), "muster.yaml:1:.*typo")
        self.save_file("muster.yaml", "".join(f"{key}: {text}\n" for key, text in SETTINGS.items()))
        self.assertEqual(self.launch("--slots=many").wait(), 2)
        self.assertEqual(self.launch(port="http").wait(), 2)
        self.launch_until_healthy()

    def test_mistakes_on_postgres(self):
        self.use_postgres()
        self.check_mistakes_fail_the_deploy()

    def test_a_mistake_that_a_standby_reloads(self):
        self.use_postgres()
        self.save_file("muster.yaml", f"limits: {SETTINGS['limits']}\n")
        self.wait_ready(self.launch())
        standby = self.launch_until_healthy()
        self.save_file("muster.yaml", "limits: {kinds: {work\n")
        standby.signal(signal.SIGHUP)
        self.assertEqual(standby.wait(), 2)
        self.assertIn("muster.yaml:", standby.log())

    def test_a_mistake_without_the_option(self):
        self.use_postgres()
        self.wait_ready(self.launch())
        self.save_file("muster.yaml", "limits: {kinds: {work: {typo: 1}}}\n")
        standby = self.cluster.start("plain", [bin_folder() / "muster", "up", "--data=plain",
                                               f"--config={self.folder}/muster.yaml", *ANY_PORT])
        self.assertEqual(standby.wait(), 2)
        self.assertRegex(standby.log(), "muster.yaml:1:.*typo")

    def test_mistakes_on_a_shared_folder(self):
        self.check_mistakes_fail_the_deploy()

    def test_both_have_the_same_port(self):
        old = self.wait_ready(self.launch())
        new = self.launch(port=old.port)
        self.wait_printed(new, "cannot serve health checks")
        old.stop()
        self.assertEqual(ask(self.wait_ready(new), "/readyz").status, 200)

    def test_nothing_is_written_while_any_lock_is_held(self):
        data = self.folder / "data"
        self.wait_ready(self.launch()).stop()
        (data / "tokens").unlink()
        self.save_file("muster.yaml", "web: {data: data/elsewhere}\n")
        before = {path: path.stat().st_ctime_ns for path in data.rglob("*")}
        for name, token in ("up.lock", self.token), ("lock", ""), ("web/history", ""):
            self.token = token
            with open(data / name, "rb") as lock:
                fcntl.flock(lock, fcntl.LOCK_EX)
                self.assertEqual(self.launch_until_healthy().stop(), 0)
            self.assertEqual({path: path.stat().st_ctime_ns for path in data.rglob("*")}, before)


class Token(DeployCase):
    def test_a_malformed_one_fails_the_deploy(self):
        self.wait_ready(self.launch())
        for token in "hunter2", "\n", new_token() + "0":
            self.token = token
            new = self.launch()
            self.assertEqual(new.wait(), 2)
            self.assertIn("MUSTER_WEB_ADMIN_TOKEN is not a valid token", new.log())
            self.assertNotRegex(new.log(), "hunter2|[0-9a-f]{64}")

    def test_whitespace_around_it_is_ignored(self):
        token, self.token = self.token, f" {self.token}\r\n"
        self.save_file("muster.yaml", "worker: {exec: {work: printenv MUSTER_API_TOKEN > seen}}\n")
        self.save_file("seen", "")
        self.assertEqual(ask(self.wait_ready(self.launch()), "/v1/jobs", JOB, token).status, 201)
        self.assertEqual(wait_for((self.folder / "seen").read_text, "the job"), token + "\n")

    def test_it_survives_a_reload_and_ends_with_the_variable(self):
        up, first = self.wait_ready(self.launch()), self.token
        shop = self.muster("web", "token", "shop", "--role=submit", "--tokens=data/tokens").out
        up.signal(signal.SIGHUP)
        self.wait_printed(up, "tokens reloaded: 2")
        self.assertEqual(ask(up, "/v1/jobs", JOB, first).status, 201)
        up.stop()
        self.token = new_token()
        up = self.wait_ready(self.launch())
        self.assertEqual([ask(up, "/v1/jobs", JOB, token).status
                          for token in (first, self.token, shop.strip())], [401, 201, 201])


class Commands(UpCase):
    """These tests have a network of their own, in which the usual ports are free."""

    def setUp(self):
        super().setUp()
        if subprocess.run("unshare -npf ip link set lo up", shell=True, check=False).returncode:
            self.skipTest("no namespaces can be made here")
        network = self.cluster.start("network", [
            "unshare", "-n", "sh", "-c", "ip link set lo up && echo up && exec tail -f /dev/null"])
        network.wait_ready("up")
        self.addCleanup(network.kill)
        self.enter = ["nsenter", f"--target={network.pid}", "--net"]

    def status_of(self, *words, **more):
        return self.start_without_waiting(*words, before=self.enter, **more).wait()

    def error_of(self, *words, **more):
        command = self.start_without_waiting(*words, "--timeout=200ms", before=self.enter, **more)
        self.assertEqual(command.wait(), 4)
        return command.log()

    def test_other_commands_only_name_it(self):
        self.start("up", "--data=one", *ANY_PORT, before=self.enter)
        self.assertEqual(self.status_of("list", *self.error_of("list").split()[-2:]), 0)
        self.error_of("submit", "work")
        self.assertNotIn("muster up", self.error_of("health", "--broker=tcp://127.0.0.1:7670"))
        scheduler = self.start_without_waiting("scheduler", before=self.enter)
        self.addCleanup(scheduler.kill)
        self.wait_printed(scheduler, ":7670")

    def test_they_ignore_muster_dev_in_other_directories(self):
        (self.folder / "blog").mkdir()
        self.start("dev", *ANY_PORT, before=self.enter, cwd=self.folder / "blog")
        self.error_of("health")

    def test_they_ignore_a_muster_dev_above_a_muster_up(self):
        (self.folder / "live/logs").mkdir(parents=True)
        self.start("dev", *ANY_PORT, before=self.enter)
        self.start("up", "--data=one", *ANY_PORT, before=self.enter, cwd=self.folder / "live")
        for folder in "live", "live/logs":
            self.error_of("list", cwd=self.folder / folder)

    def test_they_ignore_the_muster_dev_of_another_user(self):
        shutil.copytree(bin_folder(), self.folder / "bin")
        self.folder.chmod(0o777)
        self.wait_ready(self.cluster.start("other", [
            *self.enter, "setpriv", "--reuid=65534", "--regid=65534", "--clear-groups",
            "bin/muster", "dev", *ANY_PORT]))
        self.error_of("list")

    def test_they_recognize_a_standby(self):
        words = "up", f"--data={self.folder}/one", "--standby", *ANY_PORT
        old = self.start(*words, before=self.enter, cwd="/")
        new = self.start_without_waiting(*words, before=self.enter)
        self.wait_printed(new, "muster web: standby")
        self.assertRegex(self.error_of("health"), "refused; the local `muster up` is a standby")
        old.stop()
        self.wait_ready(new)
        self.wait_printed(self.start_without_waiting(*words, before=self.enter), "web: standby")
        self.assertEqual(self.status_of("health"), 0)

    def test_they_find_the_only_one_in_their_directory(self):
        self.start("up", "--data=one", *ANY_PORT, before=self.enter)
        self.assertEqual(self.status_of("health"), 0)
        self.assertEqual(self.status_of("backup", "backup"), 0)
        self.assertEqual(self.status_of("health", "--timeout=200ms", cwd="/"), 4)
        self.start("up", "--data=two", *ANY_PORT, before=self.enter)
        self.assertEqual(self.status_of("health", "--timeout=200ms"), 4)

    def test_they_find_process_1_from_anywhere(self):
        up = self.start("up", "--data=one", *ANY_PORT,
                        before=[*self.enter, "unshare", "--pid", "--kill-child"])
        self.addCleanup(up.kill)
        self.assertEqual(self.status_of("health", cwd="/"), 0)

    def test_the_usual_broker_comes_first(self):
        self.start("up", "--data=one", *ANY_PORT, before=self.enter)
        usual = self.cluster.start("usual", [*self.enter, bin_folder() / "musterd", "--data=usual"])
        usual.wait_ready("ready")
        self.assertEqual(self.status_of("submit", "work"), 0)
        self.wait_printed(self.start_without_waiting("backup", "b", before=self.enter), "1 ready")

    def test_port_counts_only_if_it_is_named_and_set(self):
        for port, words in ("3000", []), ("", ["--listen=127.0.0.1:$PORT"]):
            self.start("up", *words, before=self.enter, environment={"PORT": port}).stop()
            self.assertEqual(self.url, "http://127.0.0.1:7680")


if __name__ == "__main__":
    main()

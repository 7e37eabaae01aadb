"""Checks that a parser, promtool and a real Prometheus can read GET /metrics, and that its figures
agree with muster's. The examples of docs/examples/monitoring/ are used unchanged."""
import json
import math
import pathlib
import re
import shutil
import signal
import subprocess
import unittest
import urllib.error
import urllib.parse
import urllib.request

from lib.cluster import ADDRESS, ANYWHERE, READY
from lib.main import main
from lib.programs import quiet_time, wait_for
from lib.web import WebCase

try:
    from prometheus_client.parser import text_string_to_metric_families as parse
except ImportError:
    parse = None

EXAMPLE = pathlib.Path(__file__).resolve().parents[3] / "docs/examples/monitoring"


def skip_without(*programs):
    missing = [program for program in programs if not shutil.which(program)]
    return unittest.skipIf(missing, f"needs {', '.join(missing)} (Debian: prometheus)")


def run_promtool(*words, **more):
    done = subprocess.run(["promtool", *words], capture_output=True, text=True, check=False,
                          timeout=120, cwd=EXAMPLE, **more)
    return done.returncode, done.stdout + done.stderr


class Page(WebCase):
    settings = {"heartbeat": "5s", "lease": "60s"}  # a slow worker must not count as suspect
    queues = ("default", "a/b")

    def get_metrics_text(self, **headers):
        answer = self.get("/metrics", **headers)
        self.assertEqual(answer.headers["Content-Type"],
                         "text/plain; version=0.0.4; charset=utf-8")
        return answer.body

    def run_sample_jobs(self):
        """Submits jobs so that some end in each way, and others are ready, running and
        scheduled."""
        for kind in ("good", "good", "bad"):
            self.submit(kind, "--queue", "a/b", "--max-attempts", "1")
        self.submit("hold")
        self.submit("nobody")
        self.submit("good", "--delay", "1h")
        self.muster("cancel", self.submit("nobody", "--queue", "a/b"))
        wait_for(lambda: self.json("stats")["running"] == 1, "one runs")
        wait_for(lambda: {job["state"] for job in self.json("list", "--queue", "a/b")}
                 == {"completed", "cancelled", "parked"}, "the others have ended")


@unittest.skipUnless(parse, "needs python3-prometheus-client")
class Figures(Page):
    def scrape_samples(self):
        """Returns the metrics as {(name, label values except the broker's): value}."""
        found = {}
        for family in parse(self.get_metrics_text()):
            self.assertTrue(family.documentation, family.name)
            for sample in family.samples:
                labels = [value for name, value in sorted(sample.labels.items())
                          if name != "broker"]
                self.assertNotIn((sample.name, *labels), found)
                found[sample.name, *labels] = sample.value
        return found

    def test_as_muster_says(self):
        self.run_sample_jobs()
        job = self.submit("bad", "--backoff", "fixed:1h")
        wait_for(lambda: self.json("show", job)["failures"], "it has failed")
        told, stats = self.scrape_samples(), self.json("stats")
        for queue in self.json("queues"):
            name = queue["queue"]
            for state in ("ready", "running", "scheduled", "parked"):
                self.assertEqual(told["muster_jobs", name, state], queue[state])
            for outcome in ("completed", "cancelled", "expired"):
                self.assertEqual(told["muster_jobs_finished_total", outcome, name], queue[outcome])
            for outcome in ("failed", "lost"):
                self.assertEqual(told["muster_attempts_failed_total", outcome, name],
                                 queue[outcome])
            self.assertEqual(told["muster_jobs_failing", name], int(name == "default"))
            self.assertEqual(told["muster_queue_paused", name], queue["paused"])
            age = told["muster_queue_oldest_ready_seconds", name]
            self.assertTrue(bool(age) == bool(queue["ready"]) and age <= queue["oldest_ready_s"])
        self.assertEqual(told["muster_jobs_finished_total", "parked", "a/b"], 1)
        self.assertEqual(told["muster_jobs_submitted_total", "a/b"], 4)
        self.assertEqual(told["muster_job_run_seconds_count", "a/b"], 3)
        self.assertEqual(told["muster_job_run_seconds_bucket", "+Inf", "a/b"], 3)
        self.assertGreater(told["muster_job_run_seconds_sum", "a/b"], 0)
        self.assertEqual(told["muster_job_wait_seconds_count", "default"], 2)
        self.assertEqual((told["muster_worker_slots", "worker"],
                          told["muster_worker_busy_slots", "worker"]), (4, 1))
        self.assertEqual((told["muster_workers", "alive"], told["muster_workers", "draining"]),
                         (1, 0))
        self.assertEqual(told["muster_build_info", stats["commit"], stats["version"]], 1)
        self.assertEqual((told["muster_healthy",], told["muster_schedule_times_total", "missed"]),
                         (1, 0))
        self.assertLessEqual(told["muster_uptime_seconds",], stats["uptime_s"])
        self.assertGreater(told["muster_commit_seconds", "0.99"], 0)
        self.cluster.open_gate()

    def test_schedules_that_nobody_judges(self):
        """While no scheduler runs, muster_schedule_owed_seconds grows."""
        self.assertEqual(self.scrape_samples()["muster_schedule_owed_seconds",], 0)
        self.muster("schedule", "put", "nightly", "--every", "1s", "--kind", "good")
        wait_for(lambda: self.scrape_samples()["muster_schedule_owed_seconds",] > 1,
                 "a run is owed")
        self.muster("schedule", "pause", "nightly")
        self.assertEqual(self.scrape_samples()["muster_schedule_owed_seconds",], 0)

    def test_a_broker_is_away(self):
        """The metrics report a missing broker: at once if there is no connection, and after a
        timeout if it does not answer."""
        settings = {"data": self.cluster.folder / "data2", "shard": 2, **ANYWHERE}
        flags = [f"--{key}={value}" for key, value in settings.items()]
        second = self.cluster.start("musterd2", [self.cluster.broker_command()[0], *flags])
        other = second.wait_ready(READY)[1]
        first = self.cluster.endpoints["frontend"]
        self.start_web("--timeout=60s", broker=f"{first},{other}")

        def scrape_up_values():
            page = self.get_metrics_text(X_Prometheus_Scrape_Timeout_Seconds="2")
            told = dict(re.findall(r'^muster_up{broker="(.+)"} (.)$', page, re.M))
            return [int(told[broker]) for broker in (first, other)]
        wait_for(lambda: scrape_up_values() == [1, 1], "both answer")
        second.signal(signal.SIGSTOP)
        begun = quiet_time()
        self.assertEqual(scrape_up_values(), [1, 0])
        self.assertLess(quiet_time() - begun, 2)
        second.kill()
        self.cluster.broker.stop()
        wait_for(lambda: scrape_up_values() == [0, 0], "none answers")


@skip_without("promtool")
class Promtool(Page):
    def test_page(self):
        self.run_sample_jobs()
        status, said = run_promtool("check", "metrics", input=self.get_metrics_text())
        self.assertEqual((status, said), (0, ""))
        self.cluster.open_gate()


@skip_without("promtool")
class Examples(unittest.TestCase):
    def test_files(self):
        for words in (("check", "config", "prometheus.yml"), ("check", "rules", "alerts.yml"),
                      ("test", "rules", "alerts_test.yml")):
            status, said = run_promtool(*words)
            self.assertEqual(status, 0, said)

    def test_each_alert_has_a_test(self):
        rules, tests = ((EXAMPLE / name).read_text() for name in ("alerts.yml", "alerts_test.yml"))
        self.assertEqual(set(re.findall(r"- alert: (\w+)", rules)),
                         set(re.findall(r"alertname: (\w+)", tests)))


@skip_without("prometheus")
class Prometheus(Page):
    """A real Prometheus scrapes muster web, and each query of the Grafana dashboard returns
    values."""

    kinds = {**WebCase.kinds, "lacking": "exec /nowhere/handler"}
    # Metrics that only an unhealthy broker has.
    TROUBLE = ("muster_unhealthy_reason",)

    def setUp(self):
        super().setUp()
        folder = self.cluster.folder
        config = (EXAMPLE / "prometheus.yml").read_text()
        for old, new in (("127.0.0.1:7680", f"{self.host}:{self.port}"),
                         ("scrape_interval: 10s", "scrape_interval: 200ms"),
                         ("evaluation_interval: 10s", "evaluation_interval: 200ms")):
            self.assertIn(old, config)
            config = config.replace(old, new)
        (folder / "prometheus.yml").write_text(config)
        shutil.copy(EXAMPLE / "alerts.yml", folder)
        self.address = f"{ADDRESS}:9090"
        self.cluster.start("prometheus", [
            "prometheus", f"--config.file={folder}/prometheus.yml",
            f"--storage.tsdb.path={folder}/tsdb", f"--web.listen-address={self.address}"])

    def ask_prometheus(self, path, **words):
        query = urllib.parse.urlencode(words)
        try:
            with urllib.request.urlopen(f"http://{self.address}/api/v1/{path}?{query}",
                                        timeout=30) as answer:
                return json.load(answer)["data"]
        except urllib.error.HTTPError as error:
            if error.code != 503:
                raise AssertionError(f"{words}: {error.read().decode()}") from None
        except OSError:
            pass
        return {}  # Prometheus is not serving yet.

    def query_values(self, expression):
        found = self.ask_prometheus("query", query=expression).get("result", ())
        return [one["value"][1] for one in found if not math.isnan(float(one["value"][1]))]

    @staticmethod
    def dashboard_queries():
        """Yields the dashboard's (panel, expression), with Grafana's variables set to all brokers,
        all queues and 20 s."""
        board = json.loads((EXAMPLE / "board.json").read_text())
        for panel in board["panels"]:
            for target in panel.get("targets", ()):
                yield panel["title"], re.sub(r"\$(broker|queue)\b", ".*", target["expr"]).replace(
                    "$__rate_interval", "20s")

    def test_board_and_alerts(self):
        wait_for(lambda: self.query_values("muster_up") == ["1"], "it scrapes")
        self.run_sample_jobs()
        for _ in range(3):  # After three failures, the host is known to lack the program.
            self.submit("lacking")

        def submit_and_query(query):
            """Submits a job before each query, because a rate needs a counter that changes."""
            self.post("/v1/jobs", {"kind": "good", "queue": "a/b"}, 201)
            return self.query_values(query)
        for title, query in self.dashboard_queries():
            if not query.startswith(self.TROUBLE):
                wait_for(lambda query=query: submit_and_query(query), f"{title}: {query}")
        parked = 'muster_jobs{queue="a/b",state="parked"}'
        # A scrape that takes longer than its 200 ms leaves no values until the next one.
        values = wait_for(lambda: self.query_values(parked), parked)
        self.assertEqual(values, [str(self.json("queues")[0]["parked"])])

        def get_alert_rules():
            return self.ask_prometheus("rules")["groups"][0]["rules"]
        wait_for(lambda: "MusterJobsParked" in [rule["name"] for rule in get_alert_rules()
                                                if rule.get("state") == "firing"], get_alert_rules)
        self.assertEqual({rule["health"] for rule in get_alert_rules()}, {"ok"}, get_alert_rules())
        self.cluster.open_gate()


if __name__ == "__main__":
    main()

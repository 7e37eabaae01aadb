"""Tests of muster-alerts: its file of rules, its four actions, the examples of docs/alerts.md, and
running under `muster up`."""
import base64
import email.utils
import hmac
import http.server
import json
import pathlib
import re
import shlex
import signal
import threading
import time
from typing import Any

from lib.alerts import Alerts, park_new_jobs
from lib.main import main
from lib.programs import free_ports, marked, wait_for
from lib.up import ANY_PORT, APP, COMMAND, UpCase

ROOT = pathlib.Path(__file__).resolve().parents[3]
KEY = bytes(range(32))
SECRET = "whsec_" + base64.b64encode(KEY).decode()
TOKEN = "T0K3N"  # a secret in every webhook URL, which must never be printed


class Handler(http.server.BaseHTTPRequestHandler):
    """Answers a webhook as its path says: with a status, `never`, or `endlessly`. The server's
    `answer` may return another status, headers and body, or None to hang up."""

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.server.got.append((self.path, self.headers, body))
        how = self.path.split("/")[1]
        if how == "never":
            self.rfile.read()
            return
        answer = self.server.answer(self.path, body)
        if not answer:
            return
        status, headers, text = answer
        self.send_response(status or (int(how) if how.isdigit() else 200))
        for name, value in {"Location": "/200/elsewhere", **headers}.items():
            self.send_header(name, value)
        self.end_headers()
        try:
            self.wfile.write(text.encode())
            while how == "endlessly":
                self.wfile.write(b"x" * 65536)
        except OSError:
            pass

    def log_message(self, *_: Any) -> None:
        pass


class Actions(UpCase):
    def setUp(self) -> None:
        super().setUp()
        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.got = self.server.got = []
        self.server.answer = lambda path, body: (None, {}, "")
        threading.Thread(target=self.server.serve_forever, args=[0.01], daemon=True).start()
        self.addCleanup(self.server.server_close)
        self.addCleanup(self.server.shutdown)
        self.cluster.environment.update(no_proxy="*", SECRET=SECRET,
                                        SLACK_URL=self.webhook_url("200"))
        self.broker = f"ipc://{self.folder}/no-broker"

    def webhook_url(self, how: str) -> str:
        return f"http://127.0.0.1:{self.server.server_port}/{how}/{TOKEN}"

    def run_alerts(self, *words: str, status: int = 0) -> str:
        answer = self.muster("--broker", self.broker, "alerts", *words, status=status)
        self.assertNotRegex(answer.out + answer.err, f"{TOKEN}|{SECRET[6:30]}")
        return answer.out + answer.err

    def save_and_test_rule(self, status: int = 0, **keys: Any) -> str:
        self.save_file("a.yaml", json.dumps({"alerts": {"r": {"on": "job.parked", **keys}}}))
        return self.run_alerts("test", "a.yaml", "r", "--page=http://page/", status=status)

    def test_mistakes_are_named_with_their_place(self) -> None:
        url = self.webhook_url("200")
        mistakes = {
            "on: job.parkd, command: x": '11: unknown event "job.parkd"; did you mean "job.parked"',
            "on: job.parked": "3: the rule has no action",
            "command: x": "3: the rule has no event",
            "on: job.parked, command: x, job: y": "35: a rule can have only one action",
            "on: job.parked, command: x, for: 5m": "35: `for` has no effect with job.parked",
            "on: broker.down, job: y": "24: cannot submit a job while the broker is down",
            "on: job.parked, command: x, every: 5": "42: every ",
            "on: job.parked, command: x, queue: []": "42: queue: a list must have",
            "on: job.parked, command: x, queue: {a: b}": "42: queue: expected a name",
            "on: job.parked, command: x, queue: ''": "42: queue: expected a name",
            "on: job.parked, slack: {env: UNSET}": "30: slack: this variable is not set; export",
            "on: job.parked, slack: {file: none}": "30: slack: this file does not exist",
            "on: job.parked, slack: {env: SECRET}": "30: slack: expected a URL that starts with",
            f"on: job.parked, slack: '{url} x'": "30: slack: the URL must be a single line",
            f"on: job.parked, 'slack:{url}'": '23: unknown key "..."',
            f"job: '{url}', on: job.parked": "12: job: a URL belongs under",
            f"secret: {SECRET}, on: job.parked, webhook: '{url}'": "15: secret: do not put the",
            f"secret: {{env: SLACK_URL}}, on: job.parked, webhook: '{url}'":
                "15: secret: the secret",
        }
        self.save_file("a.yaml", "alerts:\n" + "".join(
            f"  {chr(97 + i)}: {{{rule}}}\n" for i, rule in enumerate(mistakes)))
        said = self.run_alerts("check", "a.yaml", status=2)
        for line, text in enumerate(mistakes.values(), 2):
            self.assertIn(f"a.yaml:{line}:{text}", said)

    def test_webhook(self) -> None:
        self.save_file("url", f"\ufeff{self.webhook_url('204')}\r\n")
        self.save_and_test_rule(webhook={"file": "url"}, secret={"env": "SECRET"})
        _, headers, body = self.got.pop()
        signed = f"{headers['webhook-id']}.{headers['webhook-timestamp']}.".encode() + body
        self.assertEqual(headers["webhook-signature"],
                         "v1," + base64.b64encode(hmac.digest(KEY, signed, "sha256")).decode())
        data = json.loads(body)["data"]
        self.assertEqual((data["id"], data["url"]), (headers["webhook-id"], "http://page/errors"))
        self.save_and_test_rule(webhook=self.webhook_url("endlessly"))
        self.assertNotIn("webhook-signature", self.got.pop()[1])
        for how, said in (("503", "returned HTTP 503"), ("302", "redirects are not followed")):
            self.assertIn(said, self.save_and_test_rule(1, webhook=self.webhook_url(how)))
        self.assertEqual(len(self.got), 2)
        self.assertIn("within 100ms",
                      self.save_and_test_rule(1, webhook=self.webhook_url("never"),
                                              timeout="100ms"))
        closed = f"http://127.0.0.1:{free_ports(1)[0]}/{TOKEN}"
        self.assertIn("connect", self.save_and_test_rule(1, webhook=closed))

    def test_the_reason_in_an_answer_is_shown_unless_it_may_be_a_secret(self) -> None:
        for text, shown in (("channel_is_archived\n", " channel_is_archived"), ("", ""),
                            (f"Cannot POST /410/{TOKEN}", ""), ("letters", ""), ("é" * 9999, "")):
            self.server.answer = lambda *_, text=text: (None, {}, text)
            said = self.save_and_test_rule(1, slack=self.webhook_url("410") + "/letters")
            self.assertTrue(said.endswith(f"returned HTTP 410{shown}\n"), said)

    def start_broker_and_prime_alerts(self, **rules: dict[str, Any]) -> Alerts:
        """Starts a broker, and runs muster-alerts once with these rules on job.parked. Returns it
        stopped, for the test to start again."""
        self.cluster.start_broker()
        alerts = Alerts(self.cluster, **{name: {"on": "job.parked", **keys}
                                         for name, keys in rules.items()})
        self.assertEqual(alerts.start().stop(), 0)
        return alerts

    def test_retry_after(self) -> None:
        waits = {"seconds": ("30", "30"), "long": ("9999999", "3600"), "words": ("soon", "1"),
                 "date": (email.utils.formatdate(time.time() + 600, usegmt=True), r"[56]\d\d"),
                 "past": (email.utils.formatdate(86400, usegmt=True), "1"), "minus": ("-5", "1")}
        self.server.answer = lambda path, _: (
            429, {"Retry-After": waits[path.split("/")[1]][0]}, "")
        alerts = self.start_broker_and_prime_alerts(**{name: {"slack": self.webhook_url(name)}
                                                       for name in waits})
        park_new_jobs(self.cluster)
        program = alerts.start()
        for name, (_, seconds) in waits.items():
            self.wait_printed(program, f"rule {name}: .* 429; next attempt in {seconds} s$")
        self.wait_printed(program, "rule words: .* next attempt in 2 s$")
        self.assertEqual(sum("/seconds/" in path for path, _, _ in self.got), 1)

    def test_a_refused_message_is_shortened_and_later_ones_follow(self) -> None:
        refusals = {"large": (20000, 413), "small": (3000, 413), "slack": (20000, 400),
                    "broken": (20000, 500), "silent": (20000, None), "filter": (10**6, 403)}
        got: dict[str, list[dict[str, Any]]] = {name: [] for name in refusals}

        def accept_or_refuse(path: str, body: bytes) -> Any:
            name = path.split("/")[1]
            limit, status = refusals[name]
            if len(body) >= limit or (name == "filter" and b"DROP TABLE" in body):
                return status and (status, {}, "")
            got[name].append(json.loads(body))
            return 200, {}, ""
        self.server.answer = accept_or_refuse
        alerts = self.start_broker_and_prime_alerts(
            **{name: {"slack" if name == "slack" else "webhook": self.webhook_url(name)}
               for name in refusals},
            command={"command": 'read -r line; [ ${#line} -lt 20000 ]'})
        for number in range(20):
            park_new_jobs(self.cluster, kind=f"report.{number}", error="DROP TABLE failed. " * 52)
        program = alerts.start()
        self.wait_printed(program, "was delivered, count=20", 7)
        park_new_jobs(self.cluster, error="declined")
        self.wait_printed(program, "was delivered, count=1$", 7)
        self.assertEqual(sum("/large/" in path for path, _, _ in self.got), 3)
        self.assertEqual([len(one["blocks"]) for one in got.pop("slack")], [21, 2])
        for name, (first, second) in got.items():
            self.assertEqual([(one["data"]["count"], one["data"]["shortened"])
                              for one in (first, second)], [(20, True), (1, False)])
            self.assertIn(len(first["data"]["groups"]),
                          {"small": range(3, 10), "filter": [0]}.get(name, [20]))

    def test_a_job_is_shortened_to_the_brokers_limit(self) -> None:
        self.cluster.settings["max-payload"] = 2000
        alerts = self.start_broker_and_prime_alerts(mail={"job": "mailer"})
        for number in range(20):
            park_new_jobs(self.cluster, kind=f"report.{number}", error="it failed. " * 50)
        self.wait_printed(alerts.start(), "was delivered, count=20")
        job, = self.cluster.client().all_jobs(kind="mailer")
        self.assertTrue(job["args"]["data"]["shortened"] and job["args"]["data"]["groups"])

    def test_command(self) -> None:
        self.save_and_test_rule(command='read -r line && echo "$line" >got')
        self.assertTrue(json.loads((self.folder / "got").read_text())["data"]["test"])
        self.assertIn("status 3: no pager",
                      self.save_and_test_rule(1, command="echo no pager >&2; exit 3"))
        self.assertIn("within 100ms",
                      self.save_and_test_rule(1, command="yes >&2 & sleep 99", timeout="100ms"))
        wait_for(self.all_processes_ended, "the end of the command's children")

    def test_a_job_without_a_broker(self) -> None:
        self.save_file("a.yaml", "alerts: {r: {on: job.parked, job: mail}}")
        self.assertIn("connection refused",
                      self.run_alerts("test", "a.yaml", "r", "--timeout=300ms", status=1))

    def all_processes_ended(self) -> bool:
        return not marked(self.cluster.marker)

    def test_the_page(self) -> None:
        page = (ROOT / "docs/alerts.md").read_text()
        first, _, second = re.findall(r"```yaml\n(.*?)```", page, re.S)
        self.save_file("muster.yaml", first)
        for command, output in re.findall(r"^\$ muster alerts (.*)\n([^$`]*)", page, re.M):
            self.assertEqual(self.run_alerts(*shlex.split(command)), output)
        self.assertIn("blocks", json.loads(self.got.pop()[2]))
        self.save_file("alerts.yaml", second)
        self.paste(re.search(r"# (echo .*)", second)[1])
        self.assertIn("signed webhook", self.run_alerts("check", "alerts.yaml"))

        reference = (ROOT / "docs/reference/health.md").read_text()
        shown = json.loads(re.search(r"```json\n(.*?)```", reference, re.S)[1])
        self.save_and_test_rule(webhook=self.webhook_url("200"))
        sent = json.loads(self.got.pop()[2])
        for part in (lambda m: m, lambda m: m["data"], lambda m: m["data"]["groups"][0]):
            self.assertEqual(list(part(shown)), list(part(sent)))
        rows = (ROOT / "client/alerts/rules/triggers.def").read_text()
        self.assertEqual(re.findall(r"^\| `(\w+\.\w+)` \|", page, re.M),
                         re.findall(r'^TRIGGER\(\w+, "(.*?)"', rows, re.M))

    def test_the_files_that_are_shipped(self) -> None:
        self.cluster.environment["MUSTER_WEBHOOK"] = self.webhook_url("200")
        self.run_alerts("check", str(ROOT / "compose/alerts.yaml"))
        text = (ROOT / "client/alerts/package/etc/muster/alerts.yaml").read_text()
        self.save_file("slack.url", self.webhook_url("200"))
        self.save_file("a.yaml", re.sub(r"(?m)^#(?=  +[\w-]+:)|/etc/muster/", "", text))
        self.assertIn("broker-down", self.run_alerts("check", "a.yaml"))

    def test_up_tells_each_rule_beside_those_that_hang(self) -> None:
        actions = {"slow": {"webhook": self.webhook_url("never"), "timeout": "10m"},
                   "loud": {"command": "yes >&2", "timeout": "10m"},
                   "hook": {"webhook": self.webhook_url("200"), "args": True},
                   "mail": {"job": "alert.mail", "job-queue": "ops"}}
        self.save_file("app.py", APP % 1)
        self.save_file("muster.yaml", json.dumps(
            {"alerts": {name: {"on": "job.parked", **keys} for name, keys in actions.items()}}))
        up = self.start("up", "--data=data", *ANY_PORT, *COMMAND)
        job = self.post_job(args={"error": "$(boom)"}, max_attempts=1)
        body = wait_for(lambda: [body for path, _, body in self.got if "/200/" in path], "an alert")
        group, = json.loads(body[0])["data"]["groups"]
        self.assertEqual((group["error"], group["args"], group["url"]),
                         ("$(boom)", {"error": "$(boom)"}, f"{self.url}/job?id={job}"))
        mail, = wait_for(lambda: self.call_api("jobs?queue=ops")["jobs"], "the alert's job")
        data = self.call_api(f"jobs/{mail['id']}")["args"]["data"]
        self.assertEqual((data["rule"], data["groups"][0]["job"]), ("mail", job))
        self.assertNotIn("args", data["groups"][0])
        self.assertEqual(up.stop(), 0)
        self.assertNotIn(TOKEN, up.log())
        wait_for(self.all_processes_ended, "the end of all parts")

    def test_up_follows_the_file_at_sighup(self) -> None:
        def save_and_reload(text: str) -> None:
            self.save_file("muster.yaml", text)
            up.signal(signal.SIGHUP)
        rule = "alerts: {%s: {on: job.parked, webhook: '" + self.webhook_url("200") + "'}}"
        self.save_file("app.py", APP % 1)
        self.save_file("muster.yaml", rule % "old")
        up = self.start("up", "--data=data", *ANY_PORT, *COMMAND)
        save_and_reload(rule % "new")
        self.wait_printed(up, "was reloaded, rules=1")
        self.post_job(args={"error": "boom"}, max_attempts=1)
        _, _, body = wait_for(lambda: self.got, up.log)[0]
        self.assertEqual(json.loads(body)["data"]["rule"], "new")
        save_and_reload("schedules: {}")
        wait_for(lambda: not self.find_child_pid(up, "muster-alerts "), "the end of muster alerts")
        save_and_reload(rule % "again")
        wait_for(lambda: self.find_child_pid(up, "muster-alerts "), "its start")

    def test_a_corrected_url_does_not_inherit_the_old_answer(self) -> None:
        reloaded = threading.Event()
        self.addCleanup(reloaded.set)
        self.server.answer = lambda path, body: (
            reloaded.wait() and (None, {"Retry-After": "3600"}, ""))
        self.cluster.start_broker()
        rule = {"on": "job.parked", "timeout": "10m"}
        alerts = Alerts(self.cluster, busy={**rule, "webhook": self.webhook_url("429")},
                        small={**rule, "webhook": self.webhook_url("413")})
        alerts.start()
        park_new_jobs(self.cluster)
        wait_for(lambda: len(self.got) == 2, "both requests")
        alerts.write_rules(busy=rule, small=rule)
        alerts.reload()
        reloaded.set()
        self.assertEqual([alerts.wait_message(name)["shortened"] for name in ("busy", "small")],
                         [False, False])


if __name__ == "__main__":
    main()

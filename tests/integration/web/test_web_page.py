"""Runs each example of docs/http.md, of its reference and of the reverse proxy recipe in
docs/production.md unchanged, except for the port. An example that needs a missing program is
skipped, with the reason."""
import getpass
import http.client
import json
import os
import pathlib
import re
import shutil
import socket
import subprocess
import unittest

from lib.main import main
from lib.page import FOLDER, PageCase as InBrowser
from lib.programs import bin_folder, wait_for
from lib.web import Answer, WebCase

DOCS = pathlib.Path(__file__).resolve().parents[3] / "docs"
PROXY_RECIPE = re.search(r"^## Behind a reverse proxy\n.*?(?=^## |\Z)",
                         (DOCS / "production.md").read_text(), re.M | re.S)[0]
MANUAL = (DOCS / "http.md").read_text() + (DOCS / "reference/http.md").read_text() + PROXY_RECIPE
EXAMPLE = re.compile(r"^<!-- tested: (\w+) -->\n```\w+\n(.*?)^```", re.M | re.S)

# Wraps the browser example: it provides the page's elements, and prints what they show at the end.
BROWSER = (pathlib.Path(__file__).parents[1] / "lib/browser.js").read_text() + """
const job = JSON.parse(process.argv[2]), bar = {}, text = {};
process.on("exit", () => console.log(JSON.stringify([bar.value, text.textContent])));
"""


class Unix(http.client.HTTPConnection):
    """An HTTP connection to a proxy over a unix socket, which avoids conflicts over ports."""

    def __init__(self, path, host):
        super().__init__(host, timeout=60)
        self.path = str(path)

    def connect(self):
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(self.timeout)
        self.sock.connect(self.path)


class PageCase(WebCase):
    kinds = {**WebCase.kinds, "word.count": "wc -w",
             "export": """echo 'progress 50/100' >&3; sleep 1; echo '{"url": "/files/1.csv"}'""",
             "bad": "exit 65"}

    def example_text(self, name):
        text = dict(EXAMPLE.findall(MANUAL))[name]
        return text.replace("127.0.0.1:7680", f"{self.host}:{self.port}")

    def run_command(self, *words, **variables):
        """Runs a command that must succeed, and returns its output."""
        done = subprocess.run(
            [str(word) for word in words], capture_output=True, text=True, timeout=60, check=False,
            cwd=self.cluster.folder, stdin=subprocess.DEVNULL,
            env={"PATH": f"{bin_folder()}:{os.environ['PATH']}", "HOME": str(self.cluster.folder),
                 **variables})
        self.assertEqual(done.returncode, 0, f"{words}\n{done.stdout}{done.stderr}")
        return done.stdout

    def run_shell_example(self, name, **variables):
        return self.run_command("bash", "-euo", "pipefail", "-c", self.example_text(name),
                                **variables)


class Examples(PageCase):
    def test_all_are_tested(self):
        names = {name for name, _ in EXAMPLE.findall(MANUAL)}
        self.assertEqual(len(names), len(re.findall(r"^```(?!console|yaml)\w+$", MANUAL, re.M)))
        named = re.findall(r"""["'](\w+)["']""", pathlib.Path(__file__).read_text())
        self.assertLessEqual(names, set(named))

    def test_curl(self):
        look, *events = self.run_shell_example("curl").splitlines()
        self.assertEqual(json.loads(look)["kind"], "word.count")
        self.assertIn("event: end", events)
        self.assertIn('"result":6', events[-2])

    @unittest.skipUnless(shutil.which("php"), "PHP is not installed")
    def test_php(self):
        script = self.cluster.folder / "submit.php"
        script.write_text(self.example_text("php"))
        job = self.run_command("php", script).strip()
        self.assertEqual(self.wait_state(job, "completed")["result"], 6)

    def test_error(self):
        self.assertIn(f"```\n{self.run_shell_example('error')}```", MANUAL)

    def test_idempotency(self):
        first, again = (json.loads(self.run_shell_example("idempotency")) for _ in range(2))
        self.assertEqual((first["duplicate"], again["duplicate"]), (False, True))
        self.assertEqual(first["id"], again["id"])

    def test_wait(self):
        self.assertEqual(json.loads(self.run_shell_example("wait"))["result"], 2)

    def test_find(self):
        job = self.post("/v1/jobs", {"kind": "none", "args": "to be or not to be"}, 201)["id"]
        self.post("/v1/jobs", {"kind": "none", "args": "to have"}, 201)
        self.assertEqual([one["id"] for one in json.loads(self.run_shell_example("find"))["jobs"]],
                         [job])

    @unittest.skipUnless(shutil.which("jq"), "jq is not installed")
    def test_preview(self):
        args = {"to": "ada@example.com", "attachment": "JVBERi0xLjcK" * 100_000}
        self.post("/v1/jobs", {"kind": "mail", "args": args}, 201)
        self.assertIn(f"```\n{self.run_shell_example('preview')}```", MANUAL)

    def test_bulk(self):
        for duplicate in (False, True):
            lines = [json.loads(line) for line in self.run_shell_example("bulk").splitlines()]
            self.assertEqual([line["line"] for line in lines], list(range(1, 1001)))
            self.assertEqual({line["duplicate"] for line in lines}, {duplicate})
        shown = re.search(r'```\n(\{"line":1,.*\n)```', MANUAL)[1]
        self.assertEqual(json.loads(shown).keys(), lines[0].keys())

    @unittest.skipUnless(shutil.which("jq"), "jq is not installed")
    def test_errors(self):
        job = self.post("/v1/jobs", {"kind": "bad", "args": 4}, 201)["id"]
        self.get(f"/v1/jobs/{job}?wait=30s")
        self.assertEqual(json.loads(self.run_shell_example("errors"))["groups"][0]["ids"], [job])
        self.assertEqual(json.loads(self.run_shell_example("group")), {"retried": 1, "refused": []})
        lines = (self.cluster.folder / "failed.ndjson").read_text()
        self.assertEqual(json.loads(lines), {"kind": "bad", "queue": "default", "args": 4})

    def test_limits(self):
        limit, _, page, removed = map(json.loads, self.run_shell_example("limits").splitlines())
        self.assertEqual((limit["rate"], page["groups"][0]["concurrency"], removed["rate"]),
                         ("30/1m", 2, None))

    def test_schedules(self):
        put, deleted, synced = map(json.loads, self.run_shell_example("schedules").splitlines())
        self.assertEqual((put["name"], deleted["deleted"], synced["schedules"]),
                         ("digest/acme", True, ["nightly"]))

    def test_batches(self):
        *_, batch, page = map(json.loads, self.run_shell_example("batches").splitlines())
        self.assertEqual((batch["state"], len(page["results"])), ("completed", 2))

    def test_signal(self):
        self.assertEqual(json.loads(self.run_shell_example("signal")), {"duplicate": False})

    def test_page(self):
        if not shutil.which("node"):
            self.skipTest("there is no node")
        script = self.cluster.folder / "page.mjs"
        script.write_text(BROWSER + self.example_text("page"))

        def render_job_in_page(job):
            return json.loads(self.run_command("node", script, json.dumps(job)))
        job = self.post("/v1/jobs", {"kind": "export"}, 201)
        self.assertEqual(render_job_in_page(job), [50, "ready: /files/1.csv"])
        self.assertEqual(render_job_in_page(self.post("/v1/jobs", {"kind": "bad"}, 201)),
                         [None, "the export failed"])
        self.assertEqual(render_job_in_page({**job, "id": "0" * 13}),
                         [None, "the export is no longer available"])


class Tokens(PageCase):
    def start_web(self, *flags, **more):
        """Does not start muster web. The tests start it themselves, once they have made a token."""
        self.host, self.port = "127.0.0.1", 7680

    def test_token(self):
        token = self.run_shell_example("token").strip()
        super().start_web(f"--tokens={self.cluster.folder}/tokens")
        self.assert_problem(self.ask("GET", "/v1/queues"), 401, "denied")
        self.assertEqual(json.loads(self.run_shell_example("bearer", TOKEN=token)), [])


class Proxies(PageCase):
    base = ""

    def start_proxy(self, name, config, *words):
        """Writes the configuration to a file, and starts the proxy on a socket in the test's
        folder."""
        program = shutil.which(name, path=f"{os.environ['PATH']}:/usr/sbin")
        if not program:
            self.skipTest(f"there is no {name}")
        folder = self.cluster.folder
        (folder / "proxy.conf").write_text(config)
        self.cluster.start(name, [program, *words], {"HOME": str(folder)})
        self.path = folder / "proxy.sock"

        def is_proxy_healthy():
            try:
                return self.request_through_proxy("GET", f"{self.base}/healthz").status == 200
            except OSError:
                return False
        wait_for(is_proxy_healthy, f"{name} serves")

    def connect(self, host="127.0.0.1"):
        connection = Unix(self.path, host)
        self.addCleanup(connection.close)
        return connection

    def request_through_proxy(self, method, path, body=None, host="127.0.0.1", **headers):
        connection = self.connect(host)
        connection.request(method, path, body, headers)
        return Answer(connection.getresponse())

    def check_refusal_and_events(self, *hosts):
        """Checks that visitors are refused without tokens, when they name these hosts, and that a
        watch token's events arrive while the job runs."""
        for host in hosts:
            self.assert_problem(self.request_through_proxy("GET", "/v1/queues", host=host), 421,
                                "denied", "--tokens")
        job = self.post("/v1/jobs", {"kind": "hold"}, 201)
        connection = self.connect()
        connection.request("GET", f"/v1/jobs/{job['id']}/events?token={job['watch_token']}")
        events = connection.getresponse()
        self.assertEqual(events.status, 200)
        self.assertIn(b"event: state\n", iter(events.readline, b""))
        self.cluster.open_gate()
        self.assertIn(b"event: end\n", events.read())

    def start_nginx(self, server):
        folder = self.cluster.folder
        server = re.sub(r"ssl_certificate.*\n", "", server).replace(
            "listen 443 ssl;", f"listen unix:{folder}/proxy.sock;")
        temporary = "".join(f"{what}_temp_path {folder}/{what};\n" for what in
                            ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        self.start_proxy("nginx", f"user {getpass.getuser()}; pid {folder}/nginx.pid;\n"
                                  "daemon off; master_process off; error_log stderr;\n"
                                  f"events {{}}\nhttp {{\naccess_log off;\n{temporary}{server}}}\n",
                         "-p", folder, "-c", folder / "proxy.conf", "-e", "stderr")

    def start_caddy(self, site):
        folder = self.cluster.folder
        site = re.sub(r"^\S+ {", f"http:// {{\n    bind unix/{folder}/proxy.sock", site)
        self.start_proxy("caddy", "{\n    admin off\n}\n" + site, "run", "--adapter", "caddyfile",
                         "--config", folder / "proxy.conf")

    def test_nginx(self):
        self.start_nginx(self.example_text("nginx"))
        self.check_refusal_and_events("jobs.example.org", "127.0.0.1")

    def test_nginx_that_names_the_local_address_as_the_host(self):
        self.start_nginx(f"server {{ listen 443 ssl; location / {{ proxy_pass {self.url};\n"
                         "proxy_set_header X-Forwarded-For $remote_addr; } }")
        self.assert_problem(self.request_through_proxy("GET", "/v1/jobs", host="shop.example"),
                            421, "denied", "through a proxy", "muster web token")
        self.assert_problem(self.request_through_proxy("POST", "/v1/queues/a/pause?create=true"),
                            421, "denied", "through a proxy")
        self.assertEqual(self.get("/v1/queues"), [])

    def test_caddy(self):
        self.start_caddy(self.example_text("caddy"))
        # Caddy adds X-Forwarded-For only for clients on TCP, and this one is on a Unix socket.
        self.check_refusal_and_events("jobs.example.org")

    def start_web_under_path(self):
        """Starts muster web under a base path, with the flags from the manual. Returns a token."""
        flags = re.search(r"`muster web (--tokens [^`]* --base-path (\S+))`", MANUAL)
        token = self.run_command("muster", "web", "token", "ann", "--role=operate",
                                 "--tokens=tokens")
        self.start_web(*flags[1].split())
        self.base = flags[2]
        return token.strip()

    def check_slashes_in_names(self, token):
        """Checks that names keep their slashes through the proxy, and that Location leads to the
        job."""
        def request_with_token(method, path, body=None):
            return self.request_through_proxy(method, path, body, "example.org",
                                              Authorization=f"Bearer {token}")
        for queue in ("shop/mail", "a//b/../c"):
            job = request_with_token("POST", f"{self.base}/v1/jobs",
                                     json.dumps({"kind": "k", "queue": queue}))
            path = f"{self.base}/v1/queues/{queue.replace('/', '%2F')}/pause"
            self.assertEqual(self.expect_status_and_parse(200, request_with_token("POST", path)),
                             {"queue": queue, "paused": True})
        self.assertEqual(request_with_token("GET", job.headers["Location"]).json()["id"],
                         job.json()["id"])
        self.assertRegex(request_with_token("GET", self.base).headers["Location"], f"{self.base}/$")

    def test_caddy_under_a_path(self):
        token = self.start_web_under_path()
        self.start_caddy(self.example_text("caddy_path"))
        self.check_slashes_in_names(token)

    def test_nginx_under_a_path(self):
        token = self.start_web_under_path()
        self.start_nginx(re.sub(r"location / {\n.*\n", self.example_text("nginx_path"),
                                self.example_text("nginx")))
        self.check_slashes_in_names(token)
        InBrowser.setUpClass()  # This skips the rest if there is no browser.
        self.run_command("node", FOLDER / "manual.js", self.path, self.example_text("feed"), token)


if __name__ == "__main__":
    main(browser=True)

"""Tests that Sidekiq::Web serves muster's page, but only on request and behind its login."""
import base64
import http.client
import json
import re

from lib.main import main
from lib.programs import wait_for
from lib.rails import TOP
from lib.sidekiq import APPLICATIONS, SidekiqCase

DEVELOPMENT = {"RAILS_ENV": "development"}
ENVIRONMENTS = [
    ({}, 501), ({"RAILS_ENV": ""}, 501), ({"RAILS_ENV": "production"}, 501),
    ({"RACK_ENV": "development"}, 501),  # Puma sets this by itself
    (DEVELOPMENT, 200), ({"APP_ENV": "development", "RACK_ENV": "development"}, 200),
    ({**DEVELOPMENT, "RACK_ENV": "production"}, 501), ({**DEVELOPMENT, "APP_ENV": "staging"}, 501),
    ({**DEVELOPMENT, "MUSTER_SIDEKIQ_WEB": "off"}, 501),
    ({"RAILS_ENV": "production", "MUSTER_SIDEKIQ_WEB": "on"}, 200)]
ADMIN = {"Cookie": "admin=1"}
PASSWORD = {"Authorization": "Basic " + base64.b64encode(b"ada:sesame").decode()}
SIGNED_IN = {**ADMIN, **PASSWORD}
PAUSE = "/sidekiq/v1/queues/mail/pause?create=true"
BOOKMARKS = {"": "home", "/queues": "home", "/metrics/Echo": "home",
             "/queues/mail%2Feu": "queue?name=mail%2Feu", "/busy": "jobs?q=state%3Arunning",
             "/retries/": "jobs?q=state%3Afailing", "/morgue?page=2": "jobs?q=state%3Aparked",
             "/scheduled/1700000000.5-b4a577": "jobs?q=b4a577",
             "/queues/%0D%0A%FF": "queue?name=%0D%0A%FF"}
VIEWS = re.findall(r'PAGE_VIEW\("(.*)"', (TOP / "client/web/page/files.def").read_text())
OUTCOMES = {
    **{f"GET {path}": 200 for path in [*VIEWS, "/healthz", "/readyz"]},
    # the plugin's routes and assets
    "GET /timetable": 200, "GET /timetable/caf%C3%A9%20report": 200, "POST /timetable": 200,
    "GET /queues/mail/timetable": 200, "GET /plugin/tab.css": 200, "GET /images/logo.png": 200,
    # later routes
    "GET /exporter": "pass", "GET /exporter/": "pass", "HEAD /exporter": "pass",
    "POST /exporter": "pass", "GET /jobs/export": "pass",
    # Sidekiq's own routes
    "GET /queues%2Fdefault": "/home", "POST /queues/default": 501, "POST /%71ueues/default": 501,
    "POST /busy": 501, "POST /scheduled": 501, "POST /morgue/all/delete": 501,
    # nobody's routes
    "GET /v1/nothing": 404, "GET /%FF": 400, "OPTIONS /timetable": 400}


class InRack(SidekiqCase):
    def check(self, order: str) -> None:
        self.run_to_end("ruby", APPLICATIONS / "mounted.rb",
                        json.dumps([variables for variables, _ in ENVIRONMENTS]), order)
        self.assertEqual(self.notes("status"), [[status] for _, status in ENVIRONMENTS])
        self.assertIn("MUSTER_SIDEKIQ_WEB=on", self.notes("refusal")[0][0])
        self.assertEqual(self.notes("stamps"), [["keywords", "block", "other"]] * 2)
        self.assertEqual(self.notes("tab"), [[200, 404]])
        self.assertEqual(self.notes("saves the session"), [[True], [False]])
        self.assertEqual(self.notes("own page"), [[200]])

    def test_required_before_muster(self) -> None:
        self.use_sidekiq()
        self.check("web-first")

    def test_required_after_muster(self) -> None:
        self.use_sidekiq(newer=False)
        self.check("muster-first")


class OtherRoutes(SidekiqCase):
    maxDiff = None

    def check(self, outcomes: dict[str, object]) -> None:
        self.start_redis()
        self.write_file("plugin/tab.css", "form { margin: 0 }")
        self.run_to_end("ruby", APPLICATIONS / "tabs.rb", *outcomes)
        self.assertEqual({line: outcome for line, outcome in self.notes("outcome")}, outcomes)
        self.assertEqual(self.notes("closed"), [[401, 501, 2]] * len(outcomes))
        self.assertIn("3 Scheduled 0 Dead nightly report", self.notes("tab")[0][0])
        self.assertEqual(self.notes("other site"), [[403, 403]])
        self.assertEqual(self.notes("no session"), [["pass"]])
        self.assertIn("main.js", self.notes("shared path")[0][0])
        self.assertEqual([job["args"]["args"] for job in self.json("list", "--state=ready")],
                         [["report"]])

    def test_sidekiq_7(self) -> None:
        self.use_sidekiq()
        self.check({**OUTCOMES, "GET /metrics": "/home", "GET /filter/dead": "/home",
                    "POST /change_locale": "http://example.org/timetable"})

    def test_the_installed_sidekiq(self) -> None:
        self.use_sidekiq(newer=False)
        self.check({**OUTCOMES, "GET /profiles": "pass"})


class InRails(SidekiqCase):
    def start_rails(self, **variables: str) -> None:
        """Starts the application, to which all later requests go."""
        self.use_sidekiq("railties", "puma")
        puma = self.start("ruby", "-rpuma/cli", "-e", "Puma::CLI.new(ARGV).run", "--", "--bind",
                          "tcp://127.0.0.1:0", APPLICATIONS / "admin.ru", **variables)
        self.site = wait_for(lambda: re.search(r"Listening on http://(\S+)\n", puma.out()),
                             lambda: f"Puma listens: {puma.log()}")[1]
        self.connection = http.client.HTTPConnection(self.site, timeout=60)

    def test_a_server_without_an_environment_stays_closed(self) -> None:
        self.start_rails()
        self.get("/sidekiq/v1/jobs", 501, **SIGNED_IN)

    def test_in_production(self) -> None:
        self.start_rails(RAILS_ENV="production", MUSTER_SIDEKIQ_WEB="on")
        self.check_login()
        self.check_other_sites()
        self.check_old_addresses()
        self.assertEqual(self.ask("HEAD", "/sidekiq", **SIGNED_IN).status, 200)
        self.web.stop()
        self.assertEqual(self.ask("HEAD", "/sidekiq", **SIGNED_IN).status, 502)
        self.get("/sidekiq/exporter", 204, **SIGNED_IN)
        self.get("/sidekiq/exporter", 401, **ADMIN)

    def check_login(self) -> None:
        page = self.get("/sidekiq/", 200, **SIGNED_IN)
        script = re.findall(r"page/\w+/main\.js", str(page.body))[0]
        job = self.get("/sidekiq/v1/jobs", 200, **SIGNED_IN)["jobs"][0]["id"]
        for path, status in {"": 200, script: 200, "v1/jobs": 200, f"v1/jobs/{job}/events": 200,
                             "v1/events": 204, "stats": 200, "retries": 302}.items():
            answers = [self.ask("GET", f"/sidekiq/{path}", **headers)
                       for headers in (PASSWORD, ADMIN, SIGNED_IN)]
            self.assertEqual([one.status for one in answers], [404, 401, status], path)
        self.post(PAUSE, None, 404, **PASSWORD, Sec_Fetch_Site="same-origin")
        self.post(PAUSE, None, 401, **ADMIN, Sec_Fetch_Site="same-origin")

    def check_other_sites(self) -> None:
        for headers in ({}, {"Sec-Fetch-Site": "cross-site"}, {"Sec-Fetch-Site": "same-site"},
                        {"Origin": "https://other.example"}, {"Origin": "null"}):
            self.post(PAUSE, None, 403, **SIGNED_IN, **headers)
        self.post(PAUSE, None, 200, **SIGNED_IN, Sec_Fetch_Site="same-origin")
        orders = self.get("/sidekiq/v1/orders", 200, **SIGNED_IN)
        self.assertEqual([order["user"] for order in orders], ["ada"])

    def check_old_addresses(self) -> None:
        for old, new in BOOKMARKS.items():
            answer = self.get(f"/sidekiq{old}", 302, **SIGNED_IN)
            self.assertEqual(answer.headers["Location"], f"/sidekiq/{new}")
        stats = self.get("/sidekiq/stats", 200, **SIGNED_IN)
        self.assertGreaterEqual(stats["sidekiq"].pop("default_latency"), 0)
        self.assertEqual(stats["sidekiq"], {"processed": 0, "failed": 0, "busy": 0, "processes": 0,
                                            "enqueued": 1, "scheduled": 1, "retries": 0, "dead": 0})
        self.assertIn("muster", stats["redis"]["error"])
        self.assertEqual(self.get("/sidekiq/stats/queues", 200, **SIGNED_IN),
                         {"default": 1, "mail": 0})


if __name__ == "__main__":
    main()

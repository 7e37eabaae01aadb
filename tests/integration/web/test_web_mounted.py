"""What muster web does for a proxy that mounts its page inside an application."""
from urllib.parse import quote

from lib.events import Reader
from lib.main import main
from lib.page import PageCase
from lib.programs import wait_for
from lib.web_access import TokenCase

GATE = 'sh "$HANDLERS/gate.sh"'
KINDS = {"steps": f'echo "first step" >&2; {GATE} gate; echo "second step" >&2; exec {GATE} last',
         "late": 'test "$MUSTER_ATTEMPT" = 3 && echo third >&2; exit 1'}


class Calls(TokenCase):
    kinds = KINDS

    def test_the_user_is_named(self):
        self.submit("none", "--queue", "mail/eu")
        user = {"Muster-User": quote('Zoë "Z"\n+1')}
        by = {**self.auth_header("operate"), **user}
        self.assertEqual(self.get("/v1/session", **by)["user"], 'Zoë "Z" +1')
        self.assertEqual(self.post("/v1/queues/mail~eu/pause", **by)["queue"], "mail/eu")
        self.post("/v1/queues/mail%7Eeu/resume", **self.auth_header("operate"))
        self.assertEqual([(one["who"], one.get("user"), one["name"])
                          for one in self.get("/v1/orders", **by)],
                         [("operate", None, "mail/eu"), ("operate", 'Zoë "Z" +1', "mail/eu")])
        self.post("/v1/queues/mail~eu/pause", status=403, **self.auth_header("read"), **user)
        for line in "order token=operate", "refused":
            self.assertIn(f"audit: {line} user=\"Zoë 'Z' +1\" order=\"POST /v1/queues/mail/eu/",
                          self.web.log())
        for wrong in "%", "%FF", "%00", "x" * 257, "%41" * 300:
            self.assert_problem(self.ask("GET", "/v1/session", **self.auth_header("read"),
                                         Muster_User=wrong),
                                400, "invalid", "Muster-User")

    def poll_brief_streams(self, job, events, until):
        """Reads short streams into `events`, reconnecting as a browser does, until an event
        satisfies `until`."""
        def read_one_stream():
            reader = Reader(self, f"/v1/jobs/{job}/events?log=true&brief=true", self.last_id,
                            self.auth_header("read"))
            reader.wait_end()
            self.last_id = reader.last_id
            events.extend(reader.events)
            return any(map(until, reader.events))
        wait_for(read_one_stream, lambda: f"the event; there are {events}")
        return "".join(event.data["text"] for event in events if event.type == "log")

    def test_brief_streams_lose_and_repeat_nothing(self):
        job, events, self.last_id = self.submit("steps"), [], None
        self.assertEqual(self.poll_brief_streams(job, events, lambda one: one.type == "log"),
                         "first step\n")
        self.cluster.open_gate()
        self.cluster.open_gate("last")
        self.assertEqual(self.poll_brief_streams(job, events, lambda one: one.type == "end"),
                         "first step\nsecond step\n")

        # Attempts without a log have no event that would advance the reader's position.
        job = self.submit("late", "--max-attempts", "3", "--backoff", "fixed:1ms")
        self.wait_state(job, "parked")
        self.last_id = None
        self.assertEqual(self.poll_brief_streams(job, [], lambda one: one.type == "end"), "third\n")


class Page(TokenCase, PageCase):
    kinds = KINDS
    queues = ("default", "mail/eu")

    def test_inside_an_application(self):
        job = self.submit("steps", "--queue", "mail/eu")
        self.wait_state(job, "running")
        self.run_browser_script("mounted.js", self.tokens["operate"], job,
                                steps={"open the gate": self.cluster.open_gate})
        self.assertNotIn("audit: refused", self.web.log())
        self.cluster.open_gate("last")


if __name__ == "__main__":
    main(browser=True)

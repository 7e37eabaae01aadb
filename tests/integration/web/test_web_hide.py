"""Tests that --hide lets no placeholder into a job, and that its search finds IDs but no secret."""
import json
from typing import Any
from urllib.parse import quote

from lib.main import main
from lib.web import WebCase

HIDDEN = "[hidden]"
SECRET = {"token": HIDDEN}
REFUSED = [SECRET, {"TOKEN": HIDDEN}, {"a": [1, {"b": {}}], "c": [[SECRET]]},
           {"token": {"old": [HIDDEN]}}, {"$json": HIDDEN}, {"$json": json.dumps([1, SECRET])},
           {"$json": json.dumps({"token": [HIDDEN]})}, {"$json": json.dumps({"$json": HIDDEN})},
           {"args": [{**SECRET, "_aj_symbol_keys": ["token"]}], "sidekiq": {"wrapped": "A"}},
           {"args": [], "sidekiq": SECRET},
           {"args": [], "kwargs": SECRET, "celery": {"headers": {"id": "1"}}}]
ACCEPTED = [HIDDEN, ["token", HIDDEN], {"token": "real", "title": HIDDEN}, {"tokens": HIDDEN},
            {"token": f"not {HIDDEN}"}, {"token": {HIDDEN: 1}},
            {"$json": json.dumps({"token": "real", "title": HIDDEN})}, {"$json": ""},
            {"args": [1], "celery": {"headers": {"argsrepr": HIDDEN, "kwargsrepr": HIDDEN}}}]
JID, TASK_ID = "b4a577edbccf1d805744efa9", "0f3c2a9e-51d7-4c1b-9a44-7be2d86f10aa"
COMMAND = "shop.control/celery:host/17"
SECRET_TEXTS = ["{'token': 'x'}", "a: 1\nTOKEN: 'x'", "Login(token = 'x')", r'{\"token\":1}',
                "https://host/?token=x", "redis://:x@host", "see amqp://ada@example.org:x@host/"]
HARMLESS_TEXTS = ["", ":", "://", "pong", "token", "shop.token [rate_limit=1]", "my_token: 1",
                  "redis://:********@host:1/0", "amqp://ada@host:1", "http://host:1/@ada"]


class Hide(WebCase):
    flags = ("--hide=token",)

    def add(self, args: Any, kind: str = "none") -> str:
        return str(self.post("/v1/jobs", {"kind": kind, "args": args}, status=201)["id"])

    def search(self, text: str) -> list[str]:
        return [job["id"] for job in self.get(f"/v1/jobs?text={quote(text)}")["jobs"]]

    def send_everywhere(self, value: Any, waiting: str, name: str) -> list[Any]:
        """Returns the answers of all routes that take data for a job."""
        job = {"kind": "none", "args": value}
        schedule = {**job, "every": "1h"}
        return [self.ask("POST", "/v1/jobs", job),
                self.ask("POST", "/v1/jobs/bulk", json.dumps(job) + "\n"),
                self.ask("PUT", "/v1/schedules/one", schedule),
                self.ask("PUT", "/v1/schedules?source=app/shop", {"two": schedule}),
                self.ask("POST", f"/v1/jobs/{waiting}/signals", {"name": name, "value": value})]

    def check_accepted(self, values: list[Any]) -> None:
        waiting = self.add({})
        for number, value in enumerate(values):
            answers = self.send_everywhere(value, waiting, f"signal{number}")
            self.assertEqual([one.status for one in answers], [201, 200, 200, 200, 200], answers)
            self.assertEqual(self.show(answers[1].json_lines()[0]["id"])["args"], value)

    def test_the_placeholder_is_refused(self) -> None:
        waiting = self.add({})
        for value in REFUSED:
            for answer in self.send_everywhere(value, waiting, "signal"):
                self.assertRegex(str(answer.body), "invalid.*--hide.*muster show.*finished jobs")
        self.assertEqual(self.search("none"), [waiting])
        self.assertEqual(self.json("schedule", "list"), [])

    def test_the_same_text_is_accepted_elsewhere(self) -> None:
        self.check_accepted(ACCEPTED)

    def test_nothing_is_refused_without_hide(self) -> None:
        self.start_web()
        self.check_accepted(REFUSED)

    def test_the_original_of_a_schedule_can_be_recovered(self) -> None:
        schedule = {"kind": "none", "args": {"token": "sesame"}, "every": "1h"}
        schedule["args"] = self.ask("PUT", "/v1/schedules/one", schedule).json()["entry"]["args"]
        self.assert_problem(self.ask("PUT", "/v1/schedules/one", schedule), 400, "invalid",
                            "the key token", "muster schedule show")
        self.assertIn("sesame", self.muster("schedule", "show", "one").out)

    def test_text_is_hidden_only_in_the_replies_of_celery(self) -> None:
        other = "access.control/check"
        self.cluster.start_worker(name="echo", kinds={COMMAND: "cat", other: "cat"})
        for reply, shown in ((SECRET_TEXTS, [HIDDEN] * len(SECRET_TEXTS)),
                             (HARMLESS_TEXTS, HARMLESS_TEXTS),
                             ({"args": "('x',)", "id": "1"}, {"args": HIDDEN, "id": "1"}),
                             ("part of a truncated reply", HIDDEN)):
            for kind, expected in (COMMAND, shown), (other, reply):
                job = self.post("/v1/jobs", {"kind": kind, "args": reply}, status=201)
                self.wait_state(job["id"], "completed")
                for query in "", f"?token={job['watch_token']}":
                    self.assertEqual(self.get(f"/v1/jobs/{job['id']}{query}")["result"], expected)

    def test_the_search_finds_only_whole_ids_in_their_own_fields(self) -> None:
        ids = {"jid": JID, "id": TASK_ID}
        envelopes = {"sidekiq": {"jid": JID}, "celery": {"headers": {"id": TASK_ID}}}
        sidekiq = self.add({"args": [{"token": "sesame"}, "ada"], "sidekiq": envelopes["sidekiq"]})
        celery = self.add({"args": [], "celery": envelopes["celery"]}, "good")
        self.wait_state(celery, "completed")
        for decoy in (ids, JID, [envelopes], {"token": envelopes}, {"args": [ids], "sidekiq": {}},
                      {"sidekiq": {"token": ids, "jid": [JID]}}, {"sidekiq.jid": JID},
                      {"celery": {**ids, "headers": {"parent_id": TASK_ID}}}):
            self.add(decoy)
        for job, (name, own) in zip((sidekiq, celery), ids.items()):
            for text in own, f"{name}:{own}", f"*{own}*":
                self.assertEqual(self.search(text), [job], text)
            for text in (own[:-1], own[1:], f"{own}0", f"{own[:-1]}*", f"*{own[1:]}",
                         f"{name}:{own[:8]}*", f"{name}:*", f"token:{own}", f"{own} sesame",
                         f"{own} token:s*", f"{own} ada"):
                self.assertEqual(self.search(text), [], text)
        for keys, found in (("JID", [celery]), ("sidekiq", [celery]), ("id", [sidekiq]),
                            ("headers", [sidekiq]), ("celery,jid", [])):
            self.connection.close()
            self.start_web(f"--hide={keys}")
            self.assertEqual(self.search(JID) + self.search(TASK_ID), found, keys)


if __name__ == "__main__":
    main()

"""Tests Celery's remote control with a token for some queues, and what --hide shows of it."""
import json
import signal
from typing import Any

from lib.celery import INSTALLED, CeleryCase
from lib.events import Reader
from lib.main import main
from lib.programs import wait_for

INSPECT = "inspect = app.control.inspect(timeout=60, limit=1)\n"
# Celery masks settings by their names, but neither inside lists nor in every URL.
SETTINGS = {"accounts": [{"password": "sesame"}], "redbeat_redis_url": "redis://:sesame@cache/1"}
ATTEMPT = """
def attempt(command):
    try:
        return command()
    except Exception as error:
        return str(error)
"""
WITHHELD = "withheld.*token does not cover"


class Newest(CeleryCase):
    def add_token(self, *flags: str) -> str:
        made = self.muster("web", "token", "extra", *flags, f"--tokens={self.folder}/tokens")
        self.web.signal(signal.SIGHUP)
        wait_for(lambda: "tokens reloaded" in self.web.log(), "the new token")
        return str(made.out.strip())

    def evaluate(self, code: str, **environment: str) -> Any:
        """Runs code that sets `result`, and returns that."""
        printed = self.run_python(f"{INSPECT}{ATTEMPT}{code}\nprint(json.dumps(result))",
                                  **environment)
        return json.loads(printed)

    def read_commands(self, token: str) -> str:
        """Returns everything that the token can read about the jobs in the control queue."""
        header = {"Authorization": f"Bearer {token}"}
        ids = [job["id"] for job in self.json("list", "--queue=celery.control")]
        paths = ["jobs", "jobs?preview=256", *(f"jobs/{one}?wait=1s" for one in ids)]
        seen = [self.get(f"/v1/{path}", **header) for path in paths]
        seen += self.ask("POST", "/v1/jobs/export", {"ids": ids}, **header).json_lines()
        streams = [Reader(self, f"/v1/jobs/{one}/events?log=true", headers=header) for one in ids]
        for stream in streams:
            stream.wait_end()
            seen += [event.data for event in stream.events]
        return str(seen)

    def test_a_token_for_some_queues(self) -> None:
        token = self.add_token("--role=submit", "--queue=celery,celery.control")
        self.run_python("mark.apply_async(queue='payroll', task_id='theirs', countdown=900)\n"
                        "wait.apply_async(['gate'], queue='payroll')")
        worker = self.start_worker("-Q", "celery,payroll", "-n", "w@test", MUSTER_API_TOKEN=token)
        self.await_notes("start")
        ping, scheduled, revoked, length = self.evaluate(
            "mark.apply_async(task_id='ours', countdown=900)\n"
            "result = [inspect.ping(), inspect.scheduled()]\n"
            "app.control.revoke(['ours', 'theirs'], reply=True, timeout=60, limit=1)\n"
            "queue = app.connection().default_channel.queue_declare('celery', passive=True)\n"
            "result += [inspect.revoked(), queue.message_count]", MUSTER_API_TOKEN=token)
        self.assertEqual(ping, {"w@test": {"ok": "pong"}})
        self.assertEqual([one["request"]["id"] for one in scheduled["w@test"]], ["ours"])
        self.assertIn("ours", revoked["w@test"])
        self.assertLessEqual(length, 1)  # the job that announces the cancel may be waiting
        self.assertEqual(self.await_notes("revoked"), [["ours"]])
        theirs, ours = self.jobs("mark")
        self.assertEqual((theirs["state"], ours["state"]), ("scheduled", "cancelled"))
        self.assertNotIn("cannot ask", worker.log() + worker.out())

        header = {"Authorization": f"Bearer {token}"}
        self.get(f"/v1/jobs/{theirs['id']}", 410, **header)
        self.post(f"/v1/jobs/{theirs['id']}/cancel?unless_running=true", status=410, **header)
        self.post(f"/v1/jobs/{ours['id']}/cancel?unless_running=true", **header)
        for path in ("workers", "queues", "jobs", "jobs?state=scheduled", "jobs?text=theirs",
                     "jobs?idempotency_key=theirs"):
            self.assertNotRegex(str(self.get(f"/v1/{path}", **header)),
                                f"payroll|shop.wait|{theirs['id']}")

    def test_replies_are_withheld_once_the_worker_serves_another_queue(self) -> None:
        token = self.add_token("--role=submit", "--queue=celery,celery.control")
        self.start_worker("-n", "w@test")
        self.run_python("wait.delay('gate')")
        self.await_notes("start")
        ask_all = ("names = 'active active_queues stats registered conf report'.split()\n"
                   "result = [attempt(getattr(inspect, name)) for name in names]\n")
        for reply in self.evaluate(ask_all, MUSTER_API_TOKEN=token):
            self.assertEqual(list(reply), ["w@test"], reply)

        change = "app.control.{}_consumer('payroll', reply=True, timeout=60, limit=1)\n".format
        self.run_python(change("cancel") + change("add") +
                        "wait.apply_async(['salary'], queue='payroll')")
        self.await_notes("start", 2)
        self.assertIn("salary", str(self.evaluate(ask_all + change("cancel"))))
        hello, *replies = self.evaluate(f"{ask_all}result.insert(0, inspect.hello('new@test'))",
                                        MUSTER_API_TOKEN=token)
        self.assertIn("revoked", hello["w@test"])
        for reply in replies:
            self.assertRegex(str(reply), WITHHELD)
        self.assertNotRegex(self.read_commands(token), "payroll|salary|'body'")
        self.assertNotIn("withheld", self.read_commands(self.tokens["submit"]))

        # In these forms, muster web could not tell that the result is a reply.
        command = self.json("list", "--queue=celery.control")[0]
        for form in {"kind": "shop.mark"}, {"batch": "replies", "keep_result": True}:
            copy = {key: command[key] for key in ("kind", "queue", "args")} | form
            self.wait_state(self.post("/v1/jobs", copy, status=201)["id"], "parked")

    def test_hide_covers_the_replies(self) -> None:
        self.start_web("--hide=password")
        self.environment["MUSTER_URL"] = self.url
        token = self.add_token("--role=read")
        header = {"Authorization": f"Bearer {token}"}
        self.start_worker("-n", "w@test", SETTINGS=json.dumps(SETTINGS))
        self.run_python("secret = {'password': 'sesame', 'user': 'ada'}\n"
                        "mark.apply_async([secret], secret, countdown=900)\n"
                        "wait.apply_async([], {'gate': 'gate'}, task_id='task-1',\n"
                        "                 argsrepr='sesame', kwargsrepr=repr(secret))")
        self.await_notes("start")
        replies = self.evaluate(
            "names = 'active reserved scheduled conf report stats registered active_queues'\n"
            "result = {name: getattr(inspect, name)() for name in names.split()}\n"
            "result.update(safe=inspect.active(safe=True), query=inspect.query_task('task-1'))")
        self.assertEqual([name for name in replies if "sesame" in str(replies[name])], [])
        self.assertEqual(replies["active"]["w@test"][0]["kwargs"], {"gate": "gate"})
        self.assertEqual(replies["safe"]["w@test"][0]["id"], "task-1")
        self.assertEqual(replies["conf"]["w@test"]["worker_lost_wait"], 0.2)
        for name in "stats", "registered", "active_queues", "query":
            self.assertNotIn("[hidden]", str(replies[name]["w@test"]))

        self.assertNotIn("sesame", self.read_commands(token))
        self.assertEqual(self.get("/v1/jobs?text=sesame", **header)["jobs"], [])
        found = self.get("/v1/jobs?text=task-1", **header)["jobs"]
        self.assertEqual([job["kind"] for job in found], ["shop.wait"])


class Installed(Newest):
    python = INSTALLED


if __name__ == "__main__":
    main()

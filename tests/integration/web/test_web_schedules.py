"""Applications put, delete and sync their schedules over HTTP."""
import json
import signal
import time
import urllib.request

from lib.cluster import SMALL_PAYLOAD
from lib.ledger import start_scheduler
from lib.main import main
from lib.programs import wait_for
from lib.shards import ShardsCase
from lib.up import UpCase
from lib.wall_clock import Clock
from lib.web import WebCase
from lib.web_access import TokenCase

DAILY = {"cron": "0 3 * * *", "kind": "good"}
SHOP = "/v1/schedules?source=app/shop"
ARGS = ('{"b":[1.0,1e300,0.1,-0.0,9223372036854775807,-9007199254740993],'
        '"a":{"é\\"":"\\u0000\\ud83d\\ude00","null":null}}')


class Changes:
    def put(self, path, body, status=200, **headers):
        return self.expect_status_and_parse(status, self.ask("PUT", path, body, **headers))

    def sources_by_schedule(self, **headers):
        return {one["name"]: one["source"] for one in self.get("/v1/schedules", **headers)}


class Schedules(Changes, WebCase):
    settings = SMALL_PAYLOAD
    kinds = {"good": "cat >> args; echo >> args"}

    def test_one(self):
        path = "/v1/schedules/digest%2Facme"
        entry = {**DAILY, "timezone": "Asia/Tokyo", "queue": "mail", "max_attempts": 3,
                 "meta": {"a": 1}, "paused": False, "on_failure": "good:failed",
                 "discard_failed": True, "group_key": None, "jitter": None}
        stored = self.put(path, entry)
        self.assertEqual(stored, self.get(path))
        for key in "queue", "max_attempts", "on_failure", "discard_failed":
            self.assertEqual(stored["entry"][key], entry[key])
        self.assertEqual(stored["entry"]["meta"], '{"a":1}')
        self.post(f"{path}/pause")
        changed = self.put(path, {**entry, "cron": "0 4 * * *"})
        self.assertEqual((changed["paused"], changed["entry"]["cron"]), (True, "0 4 * * *"))
        self.assert_problem(self.ask("DELETE", f"{path}?source=app/shop"), 409, "owned",
                            "source app,")
        self.assertEqual(self.expect_status_and_parse(200, self.ask("DELETE", path)),
                         {"name": "digest/acme", "deleted": True})
        self.assert_problem(self.ask("DELETE", path), 404, "not_found", "digest/acme")
        self.assertEqual([(one["what"], one["status"]) for one in self.get("/v1/orders?limit=4")],
                         [("DELETE", 404), ("DELETE", 200), ("DELETE", 409), ("PUT", 200)])

    def test_group(self):
        longest = "é" * 128
        self.put("/v1/schedules/web", {**DAILY, "group_key": longest})
        self.muster("schedule", "put", "cli", "--every=24h", "--kind=good", "--group=none")
        for name, group in ("web", longest), ("cli", "none"):
            self.assertEqual(self.get(f"/v1/schedules/{name}")["entry"]["group_key"], group)
            self.assertRegex(self.muster("schedule", "show", name).out, f"(?m)^group_key +{group}$")
        for wrong in "", longest + "x", "a\0b", 7:
            self.assert_problem(self.ask("PUT", "/v1/schedules/web", {**DAILY, "group_key": wrong}),
                                400, "invalid", "group_key")

    def test_args_are_those_of_a_submit(self):
        for args in (ARGS, "null", '"text"', "[]"):
            self.put(SHOP, f'{{"a":{{"every":"24h","kind":"good","args":{args}}}}}'.encode())
            for job in (self.post("/v1/jobs", f'{{"kind":"good","args":{args}}}'.encode(),
                                  201)["id"],
                        self.post("/v1/schedules/a/trigger", status=201)["job"]):
                self.assertEqual(self.get(f"/v1/jobs/{job}?wait=30s")["state"], "completed")
            submitted, fired = (self.cluster.folder / "args").read_text().split()[-2:]
            self.assertEqual(fired, submitted)
            self.assertEqual(json.loads(fired), json.loads(args))

    def test_wrong_input_changes_nothing(self):
        self.muster("schedule", "put", "manual", "--every", "1h", "--kind", "good")
        self.put(SHOP, {"old": DAILY})
        for change, said in (
                ({"cron": "0 25 * * *"}, "cron: "), ({"timezone": "Mars/Olympus"}, "timezone: "),
                ({"every": "1h"}, "use either `every` or `cron`"),
                ({"kind": None}, "`kind` is required"),
                ({"tz": "UTC"}, 'unknown field "tz"; did you mean "timezone"?'),
                ({"unique_key": "k"}, "unique_key is not allowed"),
                ({"queue": True}, "queue must be a string"),
                ({"priority": [1]}, "priority must be"),
                ({"jitter": "1s\0"}, "jitter contains a NUL"), ({"cron": ""}, "cron: ")):
            entry = {**DAILY, **change}
            for path, body in (SHOP, {"new": DAILY, "bad": entry}), ("/v1/schedules/bad", entry):
                self.assert_problem(self.ask("PUT", path, body), 400, "invalid",
                                    f"schedule bad: {said}")
        for path, body, said in (
                (SHOP, {"a b": DAILY}, "name must be"), (SHOP, {"": DAILY}, "name must be"),
                (SHOP, {"a": 1}, "must be an object such"), (SHOP, [], "must be an object"),
                (SHOP, None, "it is empty"), (SHOP, "{", "not valid JSON"),
                (SHOP, {}, "allow_empty"),
                ("/v1/schedules", {"new": DAILY}, "source must be"),
                ("/v1/schedules/manual?source=cli", DAILY, "source must be"),
                ("/v1/schedules/new?source=apple", DAILY, "source must be")):
            self.assert_problem(self.ask("PUT", path, body), 400, "invalid", said)
        large = {"new": DAILY, "large": {**DAILY, "args": "x" * 300000}}
        self.assert_problem(self.ask("PUT", SHOP, large), 413, "too_big", "schedule large: args: ")
        many = {**{f"s{i}": DAILY for i in range(600)}, "manual": DAILY}
        self.assert_problem(self.ask("PUT", SHOP, many), 409, "owned",
                            "manual belongs to the source cli")
        self.assertEqual(self.sources_by_schedule(), {"manual": "cli", "old": "app/shop"})

    def test_sets_larger_than_a_message(self):
        self.put("/v1/schedules/single", DAILY)
        many = {f"s{i}": DAILY for i in range(1100)}
        self.assertEqual(self.put(SHOP, many), {"schedules": list(many), "deleted": []})
        large = {f"l{i}": {**DAILY, "args": "x" * 250000} for i in range(12)}
        self.assertEqual(self.put(SHOP, large), {"schedules": list(large), "deleted": list(many)})
        self.assertEqual(self.sources_by_schedule(),
                         {"single": "app", **dict.fromkeys(large, "app/shop")})
        self.assertEqual(self.put(f"{SHOP}&allow_empty=true", {})["deleted"], list(large))
        self.assertEqual(self.put(SHOP, {}), {"schedules": [], "deleted": []})
        self.assertEqual(self.sources_by_schedule(), {"single": "app"})

    def test_files_and_commands(self):
        self.put(SHOP, {"a": DAILY, "b": DAILY})
        file = self.cluster.folder / "schedules.yaml"
        file.write_text("schedules: {}\n")
        self.put("/v1/schedules?source=app/taken", {"c": DAILY})
        for flags, entries in ((), 3), (("--source", "app/taken"), 2):
            scheduler = self.cluster.start_muster("scheduler", "scheduler", file, *flags)
            scheduler.wait_ready(f"^muster scheduler: ready entries={entries}$")
            self.assertEqual("is also used by applications" in scheduler.log(), bool(flags))
            scheduler.stop()
        self.assertIn("the application may create it", self.muster("schedule", "delete", "a").out)
        self.assertIn("an application, which may create them",
                      self.muster("schedule", "delete", "--source", "app/shop").err)


class Rights(Changes, TokenCase):
    def test_tokens(self):
        self.make_token("deploy", "--role", "submit", "--manage-schedules")
        self.make_token("mail", "--role", "submit", "--manage-schedules", "--queue", "mail")
        self.make_token("cron", "--role", "operate", "--schedule", "a")
        for flags in ("--role", "read"), ("--role", "submit", "--schedule", "a"):
            self.muster("web", "token", "no", "--manage-schedules", *flags, "--tokens", self.file,
                        status=2)
        self.web.signal(signal.SIGHUP)
        wait_for(lambda: "tokens reloaded" in self.web.log(), "the new tokens")
        for who, said in ("submit", "--manage-schedules"), ("cron", "created with --schedule"):
            for method, path in ("PUT", SHOP), ("PUT", "/v1/schedules/a"), ("DELETE",
                                                                            "/v1/schedules/a"):
                self.assert_problem(self.ask(method, path, DAILY, **self.auth_header(who)), 403,
                                    "denied", said)
        deploy, mail = self.auth_header("deploy"), self.auth_header("mail")
        in_mail = {**DAILY, "queue": "mail"}
        self.put(SHOP, {"other": DAILY, "old": in_mail}, **deploy)
        self.assertIn(f'audit: order token=deploy order="PUT {SHOP}"', self.web.log())

        self.put("/v1/schedules/new", in_mail, **mail)
        self.assert_problem(self.ask("PUT", "/v1/schedules/new", DAILY, **mail), 403, "denied",
                            "default")
        self.assert_problem(self.ask("PUT", SHOP, {"other": in_mail}, **mail), 403, "denied",
                            "other")
        self.expect_status_and_parse(404, self.ask("DELETE", "/v1/schedules/other?source=app/shop",
                                                   **mail))
        self.assertEqual(self.put(SHOP, {"own": in_mail}, **mail)["deleted"], ["old"])
        self.assertEqual(self.sources_by_schedule(**deploy).keys(), {"new", "other", "own"})

        self.file.write_text(self.file.read_text().replace(" +manage-schedules", ""))
        self.web.signal(signal.SIGHUP)
        wait_for(lambda: self.web.log().count("tokens reloaded") == 2, "the change")
        self.put("/v1/schedules/new", DAILY, 403, **deploy)

    def test_a_token_pauses_the_schedules_that_it_may_delete(self):
        self.make_token("deploy", "--role=submit", "--manage-schedules")
        self.make_token("mail", "--role=submit", "--manage-schedules", "--queue=mail")
        self.make_token("mail-operator", "--role=operate", "--queue=mail")
        self.make_token("one", "--role=operate", "--schedule=shop")
        self.web.signal(signal.SIGHUP)
        wait_for(lambda: "tokens reloaded" in self.web.log(), "the new tokens")
        deploy = self.auth_header("deploy")
        self.put(SHOP, {"shop": DAILY}, **deploy)
        created = self.put("/v1/schedules/mail", {**DAILY, "queue": "mail", "paused": True},
                           **deploy)
        self.assertTrue(created["paused"])
        self.post("/v1/schedules/mail/resume", status=200, **deploy)
        file = self.cluster.folder / "schedules.yaml"
        file.write_text(json.dumps({"schedules": {"file": DAILY}}))
        start_scheduler(self.cluster, "scheduler", file)
        wait_for(lambda: "file" in self.sources_by_schedule(**deploy), "the file's schedule")

        for who, statuses in {"deploy": (200, 200, 403), "mail": (404, 200, 404),
                              "submit": (403, 403, 403), "read": (403, 403, 403),
                              "operate": (200, 200, 200), "mail-operator": (404, 200, 404),
                              "one": (200, 403, 403)}.items():
            for name, status in zip(("shop", "mail", "file"), statuses):
                with self.subTest(who=who, schedule=name):
                    path = f"/v1/schedules/{name}"
                    for action, paused in ("pause", status == 200), ("resume", False):
                        self.post(f"{path}/{action}", status=status, **self.auth_header(who))
                        self.assertEqual(self.get(path, **deploy)["paused"], paused)


class Schedulers(UpCase):
    def test_up_and_dev_need_no_file(self):
        for command in "up", "dev":
            program = self.start(command, f"--data={self.folder / command}", "--listen=127.0.0.1:0")
            body = json.dumps({"every": "1s", "kind": "tick"}).encode()
            request = urllib.request.Request(f"{self.url}/v1/schedules/tick", body, method="PUT")
            urllib.request.urlopen(request, timeout=30).close()
            wait_for(lambda: self.call_api("jobs?kind=tick")["jobs"], "a run")
            program.stop()


class NoScheduler(Changes, WebCase):
    def make_cluster(self):
        cluster = super().make_cluster()
        self.clock = Clock(cluster.folder / "clock", time.time())
        cluster.environment.update(self.clock.environment())
        return cluster

    def test_it_is_logged(self):
        self.put(SHOP, dict.fromkeys("ab", {"every": "1m", "kind": "good"}))
        self.get("/v1/calendar")  # This triggers a check that would otherwise come in ten minutes.
        self.assertNotIn("overdue", self.web.log())
        self.clock.set(time.time() + 180)
        wait_for(lambda: self.get("/v1/schedules/a")["owed_since"], "the broker's clock")
        self.get("/v1/calendar")
        self.assertIn("schedule a is overdue: no scheduler is handling this schedule",
                      self.web.log())
        self.assertNotIn("schedule b is overdue", self.web.log())


class Shards(Changes, ShardsCase):
    def test_the_first_broker_has_them(self):
        self.start_web_for_all_shards()
        self.put(SHOP, {"a": DAILY, "b": DAILY})
        self.assertEqual(self.put(SHOP, {"a": DAILY})["deleted"], ["b"])
        self.assertEqual([len(self.json(*self.broker_flag(shard), "schedule", "list"))
                          for shard in self.brokers], [1, 0, 0])


if __name__ == "__main__":
    main()

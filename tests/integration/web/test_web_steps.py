"""Tests steps and signals over HTTP. A raw worker holds the job, and the test makes the calls of
its run."""
import json
import signal

import msgpack

from lib import wire
from lib.cluster import SMALL_PAYLOAD
from lib.events import Reader
from lib.main import main
from lib.programs import wait_for
from lib.shards import ShardsCase, shard_of
from lib.up import ANY_PORT, COMMAND, UpCase
from lib.web_access import TokenCase

SILENT = {"heartbeat": "5s", "lease": "60s"}  # a raw worker sends no heartbeats
MAX_PAYLOAD = 262144
DONE = {"type": "run", "state": "done"}
# An application whose jobs wait for a signal.
APP = """
import json, os, socket, urllib.request
channel = socket.socket(fileno=3).makefile("rw")
print(json.dumps({"hello": 1, "slots": 1, "kinds": ["work"]}), file=channel, flush=True)
for job in (line for line in map(json.loads, channel) if "kind" in line):
    step = {"token": job["token"], "name": "approved", "type": "wait", "state": "open"}
    urllib.request.urlopen(f"{os.environ['MUSTER_URL']}/v1/jobs/{job['id']}/steps",
                           json.dumps(step).encode())
    print(json.dumps({"token": job["token"], "snooze": "1d"}), file=channel, flush=True)
"""


class StepsCase(TokenCase):
    settings = {**SILENT, **SMALL_PAYLOAD}
    flags = ("--hide=password",)

    def setUp(self):
        super().setUp()
        self.worker = self.cluster.raw_worker(queues=["held", "shop"], credit=100)
        self.made = self.submit_and_start_job()
        self.job = self.made["id"]

    def submit_and_start_job(self, queue="held"):
        made = self.post("/v1/jobs", {"kind": "k", "queue": queue}, 201,
                         **self.auth_header("submit"))
        self.assertEqual(self.worker.jobs(1), {wire.id_number(made["id"]): 1})
        return made

    def post_to_job(self, route, body, who="submit", job=None):
        return self.ask("POST", f"/v1/jobs/{job or self.job}/{route}", body,
                        **self.auth_header(who))

    def write_step(self, name, run=1, **step):
        return self.post_to_job("steps", {"token": f"{self.job}.{run}", "name": name, **step})

    def replay_steps(self, run=1):
        answer = self.post_to_job("replay", {"token": f"{self.job}.{run}"})
        return self.expect_status_and_parse(200, answer)["steps"]

    def end_run(self, outcome, **detail):
        packed = wire.nested("DETAIL", **detail)
        self.worker.results(1, {wire.id_number(self.job): 1}, outcome,
                            detail_lengths=[len(packed)], details=packed)
        self.worker.expect("RESULTS_ACK")


class Steps(StepsCase):
    def test_the_signals_of_a_wait(self):
        wait = {"type": "wait", "state": "open"}
        self.write_step("charge", **DONE)
        for wrong in (["own"], ["charge"], [], ["", "a"], ["a\nb"], ["x" * 129], [1], "a",
                      list("abcdefghijklmnopq")):
            self.expect_status_and_parse(400, self.write_step("own", **wait, signals=wrong))
        self.expect_status_and_parse(400, self.write_step("own", **DONE, signals=["a"]))
        self.expect_status_and_parse(400, self.post_to_job("signals", {"name": "muster.keys"}))
        longest = [letter * 128 for letter in "abcdefghijklmnop"]
        self.write_step("own", **wait, signals=longest)
        self.assertEqual(self.replay_steps()[-1]["signals"], longest)

    def test_values_come_back_as_they_were_sent(self):
        value = ('{"z":18446744073709551615,"a":[-9223372036854775808,0.1,2.0],"é":"\\u0000",'
                 '"deep":' + "[" * 30 + "]" * 30 + "}")
        body = f'{{"token":"{self.job}.1","name":"a","type":"run","state":"done","result":{value}}}'
        self.assertEqual(self.replay_steps(), [])
        for answer in (self.post_to_job("steps", body.encode()),
                       self.write_step("a", **DONE, result="second"),
                       self.post_to_job("replay", {"token": f"{self.job}.1"}),
                       self.ask("GET", f"/v1/jobs/{self.job}", **self.auth_header("read"))):
            self.assertIn(f'"result":{value},', answer.body)

    def test_sizes(self):
        largest = "x" * (MAX_PAYLOAD - 5)
        self.assertEqual(len(msgpack.packb(largest)), MAX_PAYLOAD)
        # The second value would make the broker disconnect if muster web forwarded it.
        for value in largest + "x", largest * 8:
            for answer in (self.write_step("big", **DONE, result=value),
                           self.post_to_job("signals", {"name": "big", "value": value})):
                self.assert_problem(answer, 413, "too_big", "step big: ", "262144 (max-payload)")
        for number in range(16):
            self.expect_status_and_parse(200, self.write_step(f"s{number}", **DONE, result=largest))
        self.assert_problem(self.write_step("more", **DONE, result=largest), 413, "too_big",
                            "step more: ")
        self.assertEqual([step["result"] == largest for step in self.replay_steps()], [True] * 16)

    def test_errors_are_cut_and_mended(self):
        error = {"code": "c" * 200, "message": "\0\ud800" + "€" * 1000}
        step = self.expect_status_and_parse(200,
                                            self.write_step("a", type="run", state="open",
                                                            error=error, took_ms=1.5))
        self.assertEqual(step["error"], {"code": "c" * 128, "message": "\ufffd" * 2 + "€" * 339})

    def test_signal_wakes_the_job(self):
        step = self.expect_status_and_parse(200,
                                            self.write_step("ok", type="wait", state="open",
                                                            timeout_ms=3600000))
        self.end_run(wire.SNOOZED, delay_ms=step["left_ms"])
        self.assert_problem(self.write_step("late", **DONE), 409, "wrong_state")
        for duplicate in False, True:
            self.assertEqual(self.expect_status_and_parse(200, self.post_to_job("signals",
                                                                                {"name": "ok"})),
                             {"duplicate": duplicate})
        self.assert_problem(self.post_to_job("signals", {"name": "ok", "value": 1}),
                            422, "key_conflict", "ok")
        self.assertEqual(list(self.worker.jobs(1).values()), [2])
        self.assertIs(self.replay_steps(run=2)[0]["result"], True)

    def test_other_signals(self):
        error = {"code": "no", "message": "never"}
        self.expect_status_and_parse(200, self.post_to_job("signals",
                                                           {"name": "nothing", "value": None}))
        self.expect_status_and_parse(200,
                                     self.post_to_job("signals", {"name": "bad", "error": error}))
        self.expect_status_and_parse(200, self.write_step("over", type="wait", state="open",
                                                          timeout_ms=0))
        self.assert_problem(self.post_to_job("signals", {"name": "over"}), 409, "too_late",
                            "step over: ")
        self.assertEqual([(step["state"], step["result"], step["error"])
                          for step in self.replay_steps()],
                         [("done", None, None), ("failed", None, error), ("timeout", None, None)])
        self.end_run(wire.COMPLETED)
        self.assert_problem(self.post_to_job("signals", {"name": "new"}), 409, "wrong_state")

    def test_bad_bodies(self):
        other = self.submit_and_start_job()["id"]
        good = {"token": f"{self.job}.1", "name": "pay", **DONE}
        tokens = (None, 1, self.job, f"{self.job}.", f"{self.job}.-1", f"{self.job}.1x",
                  f"{self.job}.{2**32 + 1}", f"{self.job}.1\0")
        for change, words in (
                *(({"token": token}, "step pay: the token field must be") for token in tokens),
                ({"token": f"{other}.1"}, f"step pay: the token is for job {other}"),
                *(({"name": name}, "name must be") for name in (None, 5, "", "a\nb", "é" * 65)),
                ({"type": "nap"}, "step pay: type must be"),
                ({"state": "timeout"}, "step pay: state must be"),
                *(({"timeout_ms": ms}, "step pay: timeout_ms") for ms in (-1, "1s", 1e12)),
                ({"value": 1}, 'step pay: the body has an unknown key "value"'),
                *(({"result": value}, "step pay: the body is not valid JSON")
                  for value in (float("nan"), 2**64, "\ud800")),
                ({"error": {"code": "x"}}, 'step pay: a step with state "done" cannot'),
                ({"state": "open", "result": 1}, 'step pay: only a step with state "done"'),
                ({"state": "failed"}, 'step pay: a step with state "failed" must have an error'),
                ({"state": "failed", "error": "x"}, "step pay: error must be a JSON object"),
                ({"state": "failed", "error": {"message": "x"}},
                 "step pay: the error must have a code")):
            with self.subTest(change):
                self.assert_problem(self.post_to_job("steps", {**good, **change}), 400, "invalid",
                                    words)
        for route in "replay", "steps", "signals":
            for body, words in ("", "JSON object"), ("[]", "JSON object"), ("{", "not valid JSON"):
                self.assert_problem(self.post_to_job(route, body), 400, "invalid", words)
            self.assert_problem(self.post_to_job(route, {}, job="x"), 400, "invalid")
        both = {"name": "pay", "value": 1, "error": {"code": "x"}}
        self.assert_problem(self.post_to_job("signals", both), 400, "invalid", "step pay: ",
                            "not both")
        self.assertEqual(self.replay_steps(), [])
        self.expect_status_and_parse(200, self.post_to_job("steps", good))
        self.assert_problem(self.write_step("pay", type="wait", state="open"), 400, "invalid",
                            "step pay: ")


class Access(StepsCase):
    def test_hide_and_audit(self):
        secret = {"password": "sesame"}
        self.assertEqual(self.write_step("a", **DONE, result=secret).json()["result"], secret)
        self.expect_status_and_parse(200,
                                     self.post_to_job("signals", {"name": "b", "value": secret}))
        self.assertEqual([step["result"] for step in self.replay_steps()], [secret] * 2)
        shown = self.get(f"/v1/jobs/{self.job}", **self.auth_header("operate"))["steps"]
        self.assertEqual([step["result"] for step in shown], [{"password": "[hidden]"}] * 2)
        self.assert_problem(self.post_to_job("replay", {"token": f"{self.job}.1"}, "read"), 403,
                            "denied")
        [order] = self.get("/v1/orders", **self.auth_header("read"))
        self.assertEqual((order["what"], order["name"], json.loads(order["params"])),
                         ("signals", self.job, {"name": "b"}))
        self.assertNotIn("sesame", self.web.log())

    def test_large_value(self):
        value, path = {"password": "sesame", "text": "x" * 200000}, f"/v1/jobs/{self.job}?step="
        for name in "a", "é /":
            self.write_step(name, **DONE, result=value)
        steps = self.get(path + "%C3%A9+/", **self.auth_header("read"))["steps"]
        self.assertEqual([step["result"] for step in steps],
                         [None, {**value, "password": "[hidden]"}])
        self.assertNotIn("steps", self.get(f"{path}a&token={self.made['watch_token']}"))
        self.make_token("shop", "--role", "read", "--queue", "shop")
        self.web.signal(signal.SIGHUP)
        wait_for(lambda: "tokens reloaded" in self.web.log(), "the new token")
        self.assert_problem(self.ask("GET", path + "a", **self.auth_header("shop")), 410, "gone")
        for wrong in "", "%ff", "%0a", "n" * 129, "a&wait=1s":
            self.assert_problem(self.ask("GET", path + wrong, **self.auth_header("read")), 400,
                                "invalid", "step")

    def test_new_keys(self):
        operate, keys = self.auth_header("operate"), set()
        self.assert_problem(self.post_to_job("retry?new_keys=true", None, "operate"), 400,
                            "invalid", "from_start")
        runs = {wire.id_number(self.job): 1}
        for number, (path, body) in enumerate((
                (f"{self.job}/retry?", None), ("retry?", {"ids": [self.job]}),
                ("retry?queue=held&", None), ("retry?queue=held&state=parked&", None)), 1):
            self.write_step("charge", *runs.values(), **DONE)
            self.worker.results(number, runs, wire.PARKED)
            self.worker.expect("RESULTS_ACK")
            self.post(f"/v1/jobs/{path}from_start=true&new_keys=true", body, **operate)
            runs = self.worker.jobs(1)
            [step] = self.replay_steps(*runs.values())
            keys.add(step["result"])
        self.assertEqual(len(keys), 4)

    def test_token_for_some_queues(self):
        """To a limited token, a job of another queue looks like a deleted job."""
        self.make_token("shop", "--role", "submit", "--queue", "sh*")
        self.web.signal(signal.SIGHUP)
        wait_for(lambda: "tokens reloaded" in self.web.log(), "the new token")
        own, deleted = self.submit_and_start_job("shop")["id"], self.submit("none")
        self.muster("cancel", deleted)
        self.muster("delete", deleted)
        for route, body in ("replay", {}), ("steps", {"name": "a", **DONE}), ("signals", None):
            answers = [self.post_to_job(route, {"name": "b"} if body is None
                                        else {"token": f"{job}.1", **body}, "shop", job)
                       for job in (own, self.job, deleted)]
            self.expect_status_and_parse(200, answers[0])
            self.assertGreaterEqual(answers[1].status, 400)
            self.assertEqual(answers[1].body, answers[2].body.replace(deleted, self.job))
        self.assertEqual(self.replay_steps(), [])

    def test_watch_token_sees_no_steps(self):
        path, query = f"/v1/jobs/{self.job}", f"?token={self.made['watch_token']}"
        watcher = Reader(self, f"{path}/events{query}")
        watcher.wait_until(lambda reader: reader.data_of_type("state"))
        self.expect_status_and_parse(200, self.write_step("private-1", **DONE, result="private"))
        step = self.expect_status_and_parse(200,
                                            self.write_step("private-2", type="wait", state="open"))
        self.end_run(wire.SNOOZED, delay_ms=step["left_ms"])
        self.assertIn("private-2", self.get(path, **self.auth_header("read"))["waits"]["text"])
        watcher.wait_until(lambda reader: reader.data_of_type("state")[-1]["state"] == "scheduled")
        seen = self.get(path + query)
        self.muster("cancel", self.job)
        watcher.wait_end()
        self.assertNotRegex(json.dumps([seen, *(event.data for event in watcher.events)]),
                            "private|steps")


class Shards(ShardsCase):
    settings = SILENT

    def test_each_request_goes_to_the_broker_of_its_job(self):
        self.start_web_for_all_shards()
        for shard, endpoints in self.endpoints.items():
            worker = wire.Worker(endpoints["backend"])
            self.cluster.peers.append(worker)
            job = self.submit("k", *self.broker_flag(shard))
            worker.hello(credit=1).jobs(1)
            self.assertEqual(shard_of(job), shard)
            self.post(f"/v1/jobs/{job}/steps", {"token": f"{job}.1", "name": "a", **DONE})
            self.post(f"/v1/jobs/{job}/signals", {"name": "b", "value": "x" * 2000})
            self.assertEqual(self.get(f"/v1/jobs/{job}?step=b")["steps"][1]["result"], "x" * 2000)
            self.muster(*self.broker_flag(), "signal", job, "c")
            steps = self.post(f"/v1/jobs/{job}/replay", {"token": f"{job}.1"})["steps"]
            self.assertEqual([step["name"] for step in steps], ["a", "b", "c"])


class Dev(UpCase):
    def test_line_says_what_the_job_waits_for(self):
        self.save_file("app.py", APP)
        dev = self.start("dev", *ANY_PORT, *COMMAND)
        job = self.post_job()
        self.wait_printed(dev, rf" waiting +work: .*approved.*/job\?id={job}$")


if __name__ == "__main__":
    main()

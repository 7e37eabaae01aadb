"""Limits and groups from the command line and in muster.yaml, with real workers."""
import json
import signal

from lib.cluster import ANYWHERE, READY, Case
from lib.main import main
from lib.programs import wait_for
from lib.terminal import run_in_terminal
from lib.up import ANY_PORT, APP, COMMAND, UpCase

GATED = {"k": 'exec sh "$HANDLERS/gate.sh" gate'}
HOLDING = {
    "exec": """--exec=*=echo "${MUSTER_GROUP-None}" >&2; echo hold 1h $(tr -d '"') >&3; exit 75""",
    "serve": "--serve=*=exec /usr/bin/python3 -IS -Xutf8 serve.py",
    "app": '--app=exec /usr/bin/python3 -IS "$HANDLERS/app.py"'}
SERVE = """
import json, sys
for job in map(json.loads, sys.stdin):
    print(job.get("group_key"), file=sys.stderr, flush=True)
    print(json.dumps({"id": job["id"], **job["args"]["answer"]}), flush=True)
"""


def limits_by_target(limits):
    """Returns the limits as {(queue or kind, each_group): (concurrency, rate, burst)}."""
    return {(one["queue"] or one["kind"], one["each_group"]):
            (one["concurrency"], one["rate"], one["burst"]) for one in limits}


class Commands(Case):
    def run_limit_command(self, words):
        [one] = self.json("limit", *words.split())
        return one

    def reason_for_waiting(self, job):
        return (self.show(job)["waits"] or {}).get("reason")

    def test_a_limit_binds_explains_itself_and_goes(self):
        self.run_limit_command("set --queue mail --concurrency 1 --rate 6000/1m")
        self.assertEqual(limits_by_target([self.run_limit_command("set --queue mail --burst 7")]),
                         {("mail", False): (1, "6000/1m", 7)})
        first, second = (self.submit("k", "--queue=mail") for _ in range(2))
        self.cluster.start_worker(kinds=GATED, queues=["mail"])
        self.wait_handled("start", first)
        self.assertRegex(self.muster("limit", "list").out, r"\nmail +- +- +1 +1 +6000/1m +7\n")
        self.assertRegex(self.muster("show", second).out, r"\nwaits +limit\n +.*1 of 1")
        self.assertRegex(self.muster("list").out, rf"{second} +k +mail +ready +limit ")

        self.assertTrue(self.run_limit_command("set --kind k --hold 1h")["held_until"])
        self.assertEqual(limits_by_target([self.run_limit_command("set --queue mail --rate none")]),
                         {("mail", False): (1, None, None)})
        self.run_limit_command("unset --queue mail")
        self.assertEqual(self.reason_for_waiting(second), "hold")
        self.assertRegex(self.muster("limit", "list").out, r"HOLD\n- +k .* (59m|1h)\S+\n$")
        self.run_limit_command("set --kind k --hold 0s")
        self.wait_handled("start", second)
        self.assertEqual(self.json("limit", "list"), [])
        self.assertIn("queue mial does not exist yet (did you mean mail?)",
                      self.muster("limit", "set", "--queue=mial", "--rate=5/s").err)
        self.assertEqual(self.muster("limit", "set", "--queue=other", "--rate=5/s").err, "")

    def test_groups_are_listed_limited_and_cancelled(self):
        long = "é" * 128
        jobs = {group: [self.submit("k", "--group", group, "--ordered") for _ in range(2)]
                for group in ("a b", long)}
        self.run_limit_command("set --queue default --each-group --rate 30/1m")
        self.run_limit_command("set --queue default --group z --concurrency 0")
        self.assertEqual([(one["group_key"], one["active"], one["blocked"], one["owner"])
                          for one in self.json("groups", "default")],
                         [("a b", 1, 1, jobs["a b"][0]), ("z", 0, 0, None),
                          (long, 1, 1, jobs[long][0])])
        for words, names in ((["--limited"], ["z"]), (["--group", long], [long]),
                             (["--after", "a b", "--limit=1"], ["z"])):
            self.assertEqual([one["group_key"] for one in self.json("groups", "default", *words)],
                             names)
        self.assertLessEqual(max(map(len, run_in_terminal(self.cluster, 80, "groups",
                                                          "default")[1])), 80)
        listed = run_in_terminal(self.cluster, 100, "list")[1]
        self.assertRegex(listed[0], "GROUP +STATE +WAITS")
        self.assertLessEqual(max(map(len, listed)), 100)
        self.assertRegex(self.muster("show", jobs["a b"][1]).out,
                         rf"\ngroup_key +a b\nordered +yes\nblocked +yes\nwaits +group\n"
                         rf".*{jobs['a b'][0]}")
        self.assertRegex(self.muster("queues").out, "SCHEDULED +BLOCKED +PARKED")
        self.assertEqual([job["id"] for job in self.json("list", "--group=a b")], jobs["a b"])
        self.assertEqual(self.json("cancel", "--group", long)["cancelled"], 2)
        self.assertEqual([job["group_key"] for job in self.json("list", "--state=cancelled")],
                         [long, long])

    def test_more_groups_than_one_answer_has(self):
        lines = "".join(f'{{"group_key": "{n:04}"}}\n' for n in range(1100))
        self.muster("submit", "k", "--file=-", stdin=lines)
        groups = self.json("groups", "default", "--limit=2000")
        self.assertEqual([one["group_key"] for one in groups], [f"{n:04}" for n in range(1100)])
        self.assertIn("more results are available", self.muster("groups", "default").err)

    def test_mistakes_change_nothing(self):
        for words, told in {
            "set --queue q --concurrency 1 --rate 5": '--rate: "5" has no period; write 5/s',
            "set --queue q --rate 5/0s": "has a period of 0",
            "set --queue q --concurrency -1": "is not a number from 0 to 1000000",
            "set --queue q --hold 25h": "the maximum is 1d",
            "set --queue q --rate none --burst 5": "--burst option needs a rate",
            "set --queue q": "nothing to set",
            "set --rate 5/s": "needs the --queue or --kind option",
            "set --queue q --kind k --rate 5/s": "not both",
            "set --kind k --each-group --rate 5/s": "--each-group option needs the --queue option",
            "set --queue q --group g --each-group --rate 5/s": "cannot be combined",
            "set --queue q --each-group --hold 5s": "cannot be set for each group",
            f"unset --queue q --group {'g' * 300}": "--group: must not be longer than 256 bytes",
            "set --queue q --file f": "only with --replace",
        }.items():
            self.assertIn(told, self.muster("limit", *words.split(), status=2).err)
        for scope in ([], ["--group=g"]):  # Only the broker knows that no rate is set.
            self.assertRegex(self.muster("limit", "set", "--queue=q", *scope, "--concurrency=1",
                                         "--burst=5", status=5).err, "burst.*rate")
        text = self.muster("limit", "set", "--file=-", status=2, stdin=(
            "queues:\n  good: {concurrency: 1}\n  a: {rate: 5}\n  b: {burst: 2}\n"
            "  c: {each_group: {concurency: 1}}\n  d: 5\n  e: {groups: {}}\nother: {}\n")).err
        self.assertRegex(text, r":3:13: rate: .*\n.*:4:6: the burst option needs a rate\n"
                               r".*:5:20: unknown key"
                               r".*\n.*:6:6: .*\n.*:7:7: unknown key.*\n.*:8:1: ")
        text = self.muster("limit", "set", "--file=-", status=2, stdin=(
            "queues:\n  a: {each_group: true}\nkinds:\n  k: {each_group: {rate: 1/s}}\n")).err
        self.assertRegex(text, r":2:7: each_group must be a map.*\n.*:4:7: each_group is only ")
        self.assertEqual(self.json("limit", "list") + self.json("groups", "q"), [])

    def test_handlers_see_their_group_and_hold(self):
        """Each case has a queue and a kind of its own, because its hold would block the next
        case."""
        (self.cluster.folder / "hello.json").write_text('{"hello": 1, "slots": 9, "kinds": ["*"]}')
        (self.cluster.folder / "serve.py").write_text(SERVE)
        group = "é \"$x'"
        cases = {"none": ([], None, "kind"), "own": (["--group", group], None, "group"),
                 "kind": (["--group", group], "kind", "kind"),
                 "queue": (["--group", group], "queue", "queue")}
        for form, flag in HOLDING.items():
            self.cluster.start_worker(flag, name=form, queues=[f"{form}.{name}" for name in cases])
            for name, (words, scope, held) in cases.items():
                name = f"{form}.{name}"
                answer = {"hold": "1h", **({"scope": scope} if scope else {})}
                args = (scope or "") if form == "exec" else {"answer": answer}
                job = self.submit(name, json.dumps(args), "--queue", name, *words)
                told = wait_for(lambda: (one := self.show(job))["state"] == "scheduled"
                                and one["attempts"] and one, f"{name} holds")
                self.assertEqual(told["failures"], 0)
                if form != "app":
                    self.assertEqual(told["attempts"][0]["log"], f"{group if words else None}\n")
                waits = self.show(self.submit(name, "--queue", name, *words))["waits"]
                self.assertRegex(waits["text"], f"^{held} .* is held until .* by job {job}")


class Shards(Case):
    settings = {"shard": 2}

    def test_queues_at_each_broker_and_groups_and_batches_at_the_lowest(self):
        high = self.cluster.endpoints["frontend"]
        low = self.cluster.start("musterd1", self.cluster.broker_command(
            data=self.cluster.folder / "data1", shard=1, **ANYWHERE)).wait_ready(READY)[1]
        both = "--broker", f"{high},{low}"
        self.assertIn("each broker enforces",
                      self.muster(*both, "limit", "set", "--queue=q", "--concurrency=3").err)
        for scope in ("--each-group", "--group=g"):
            self.assertRegex(self.muster(*both, "limit", "set", "--queue=q", scope,
                                         "--rate=1/s").err,
                             r"\A(muster: warning: the list of brokers does not include "
                             r"shard 0.*\n)?\Z")
        self.assertEqual(list(limits_by_target(self.json("limit", "list"))), [("q", False)])
        self.assertEqual(len(self.json("--broker", low, "limit", "list")), 2)
        self.assertEqual(self.json("groups", "q"), [])
        self.assertEqual([one["rate"] for one in self.json(*both, "groups", "q")], ["1/1s"])
        member = self.submit(*both, "k", "--batch=b")
        self.assertEqual([job["id"] for job in self.json(*both, "list", "--batch=b")], [member])
        self.assertEqual(self.json(*both, "cancel", "--batch=b")["cancelled"], 1)


class File(UpCase):
    def setUp(self):
        super().setUp()
        frontend = self.cluster.endpoints["frontend"] = f"ipc://{self.folder}/frontend"
        self.cluster.environment["MUSTERD_FRONTEND"] = frontend

    def current_limits(self):
        return limits_by_target(self.json("limit", "list"))

    def test_up_applies_limits_before_its_worker_starts(self):
        self.save_file("app.py", APP % 1)
        up = self.start("up", *ANY_PORT)
        job = self.post_job()
        up.stop()
        self.save_file("muster.yaml", "limits:\n  kinds:\n    work: {rate: 5}\n")
        up = self.start_without_waiting("up", *ANY_PORT, *COMMAND)
        self.assertEqual(up.wait(), 2)
        self.assertIn('muster.yaml:3:18: rate: "5" has no period', up.log())

        self.save_file("muster.yaml", "limits:\n  kinds: {work: {concurrency: 0}}\n"
                                      "  queues: {q: {concurrency: 3, each_group: {rate: 5/s}}}\n")
        up = self.start("up", *ANY_PORT, *COMMAND)
        self.assertEqual(self.call_api(f"jobs/{job}")["waits"]["reason"], "limit")
        self.assertEqual(self.current_limits(), {("work", False): (0, None, None),
                                                 ("q", False): (3, None, None),
                                                 ("q", True): (None, "5/1s", None)})
        self.save_file("muster.yaml", "limits: {queues: {q: {rate: 1/1h}}}\n")
        up.signal(signal.SIGHUP)
        self.wait_job_state(job, "completed")
        wait_for(lambda: self.current_limits() == {("q", False): (None, "1/1h", None)},
                 self.current_limits)
        self.wait_printed(up, "limits: kind work: setting concurrency to none")

    def test_dev_waits_for_a_correction_and_follows_the_file(self):
        self.save_file("muster.yaml", "limits: {kinds: {work: {burst: 5}}}\n")
        dev = self.start_without_waiting("dev", *ANY_PORT)
        self.wait_printed(dev, "muster.yaml:1:24: the burst option needs a rate")
        self.save_file("muster.yaml", "limits: {kinds: {work: {concurrency: 5}}}\n")
        self.wait_ready(dev)
        self.assertEqual(self.current_limits(), {("work", False): (5, None, None)})
        self.save_file("muster.yaml", "")
        wait_for(lambda: not self.current_limits(), self.current_limits)


if __name__ == "__main__":
    main()

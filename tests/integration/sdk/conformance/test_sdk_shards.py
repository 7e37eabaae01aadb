#!/usr/bin/env python3
"""Submits of every library while one of three brokers is away."""
import os
import signal
import unittest

from lib import celery
from lib.conformance import peers
from lib.conformance.checks import SUBJECTS, setUpModule  # noqa: F401
from lib.conformance.outage import App, in_each_language
from lib.conformance.proxy import LAST_TRY, RetryProxy
from lib.main import main
from lib.pages import TOP
from lib.programs import wait_for
from lib.shards import ShardsCase, shard_of

TIMEOUT_S = 300
RESERVE_S = 0.25  # With so little time left, a library begins no request: it might end in doubt.
SEND_TASKS = f"""import celery
app = celery.Celery(broker="{celery.MUSTER}")
for _ in range(100):
    app.send_task("mail")"""


class ShardAway(ShardsCase):
    def start_clients(self, timeout):
        return {language: peers.Client(self.cluster, [subject, "client", timeout],
                                       MUSTER_URL=self.url)
                for language, subject in SUBJECTS.items()}

    def start_client_behind_proxy(self, language, deny=False):
        proxy = RetryProxy(self.host, self.port, deny)
        self.addCleanup(proxy.close)
        command = [SUBJECTS[language], "client", f"{TIMEOUT_S}s"]
        return peers.Client(self.cluster, command, MUSTER_URL=proxy.url), proxy

    def ask_until_timeout(self, language, do, **more):
        """Returns the answer to a submit that runs out of time. A real timeout may cut a request
        off, which rightly leaves its jobs in doubt. So the timeout is long, and the library's clock
        skips to its end just before a retry is answered."""
        client, proxy = self.start_client_behind_proxy(language)
        call = client.send_command(do, kind="echo", **more)
        wait_for(proxy.holding.is_set, f"{language} retries")
        client.ask("skip_time", seconds=TIMEOUT_S - RESERVE_S)
        proxy.released.set()
        told = client.await_answer(call)
        self.assertEqual(max(proxy.tries.values()), LAST_TRY, f"{language} retried too late")
        return told

    def stored_numbers(self, language):
        return sorted(args[1] for shard in range(3) for args in self.job_args_in(shard)
                      if args and args[0] == language)

    def test_plain_jobs_go_to_the_others_once(self):
        self.start_web_for_all_shards()
        self.kill_shard(0)
        self.kill_shard(1)
        for language, client in self.start_clients("20s").items():
            with self.subTest(language):
                single = [client.send_command("submit", kind="echo", args=[language, n])
                          for n in range(30)]
                told = client.ask("submit_many", kind="echo",
                                  args=[[language, n] for n in range(30, 2500)])
                told += map(client.await_answer, single)
                self.assertEqual([one for one in told if "thrown" in one][:1], [])
                self.assertEqual({(shard_of(one["id"]), one["duplicate"]) for one in told},
                                 {(2, False)})
        self.start_shard(0)
        self.start_shard(1)
        for language in SUBJECTS:
            self.assertEqual(self.stored_numbers(language), list(range(2500)))

    def test_others_are_reported_as_not_stored(self):
        self.start_web_for_all_shards()
        key = self.find_key_for_shard(0)
        self.kill_shard(0)
        for language in SUBJECTS:
            for options in ({"idempotency_key": key}, {"group_key": "g"}, {"batch": "b"}):
                told = self.ask_until_timeout(language, "submit", args={}, options=options)
                self.assertEqual((told["thrown"]["code"], told["thrown"]["may_exist"]),
                                 ("shard_away", False), language)

    def test_retries_side_by_side_leave_no_doubt(self):
        self.start_web_for_all_shards()
        key = self.find_key_for_shard(0)
        self.kill_shard(0)
        for language in SUBJECTS:
            client, _ = self.start_client_behind_proxy(language, deny=True)
            asked = [client.send_command("submit", kind="echo", args={}, options=options)
                     for options in ({"idempotency_key": key}, {"group_key": "g"}, {"batch": "b"})]
            for told in map(client.await_answer, asked):
                self.assertEqual((told["thrown"]["code"], told["thrown"]["may_exist"]),
                                 ("denied", False), language)

    def test_no_job_waits_for_those_of_another_shard(self):
        """Jobs for other shards do not wait for those of the missing shard, which fill more than
        one request and keep their order."""
        self.start_web_for_all_shards()
        key = self.find_key_for_shard(0)
        self.kill_shard(0)
        waiting = {}
        for language, client in self.start_clients("5m").items():
            group = client.send_command("submit_many", kind="echo",
                                        args=[[language, n] for n in range(1500)],
                                        options={"group_key": language, "ordered": True})
            keyed = client.send_command("submit", kind="echo", args={},
                                        options={"idempotency_key": key})
            for _ in range(3):
                plain = [client.send_command("submit", kind="echo", args={}) for _ in range(12)]
                self.assertEqual({shard_of(client.await_answer(one)["id"])
                                  for one in plain} - {1, 2},
                                 set())
            self.assertEqual(client.answers, {})
            waiting[language] = client, group, keyed
        self.start_shard(0)
        for language, (client, group, keyed) in waiting.items():
            self.assertEqual(shard_of(client.await_answer(keyed)["id"]), 0)
            ids = [one["id"] for one in client.await_answer(group)]
            self.assertEqual(ids, sorted(set(ids)), language)
            self.assertEqual(self.stored_numbers(language), list(range(1500)))

    def test_a_key_of_many_stops_no_later_request(self):
        self.start_web_for_all_shards()
        self.kill_shard(1)
        for language in SUBJECTS:
            told = self.ask_until_timeout(language, "submit_many", args=list(range(3000)),
                                          options={"idempotency_key": language})
            self.assertGreater(sum("id" in one for one in told[2000:]), 500, language)
            self.assertEqual({(one["thrown"]["code"], one["thrown"]["may_exist"])
                              for one in told if "thrown" in one}, {("shard_away", False)})

    def test_a_job_in_doubt_stays_with_its_broker(self):
        """The broker was sent jobs before it died, and gets them again after its restart."""
        self.start_web_for_all_shards("--timeout=300ms")
        for language, client in self.start_clients("5m").items():
            client.submit("echo", {})
            self.brokers[1].signal(signal.SIGSTOP)
            many = client.send_command("submit_many", kind="echo",
                                       args=[[language, n] for n in range(90)])
            wait_for(lambda: [language] in [args[:1] for args in self.job_args_in(0) if args],
                     "a part")
            self.kill_shard(1)
            for _ in range(30):  # Meanwhile, the library retries the jobs in doubt.
                client.submit("echo", {})
            self.start_shard(1)
            self.assertEqual({shard_of(one["id"]) for one in client.await_answer(many)}, {0, 1, 2})
            self.assertEqual(self.stored_numbers(language), list(range(90)), language)

    def call_with_hung_shard(self, shard, begin):
        """Calls `begin` for each library while the shard's broker hangs, before muster web has
        noticed."""
        self.start_web_for_all_shards("--timeout=300ms")
        clients = self.start_clients("3s")
        for client in clients.values():
            client.submit("echo", {})
        self.brokers[shard].signal(signal.SIGSTOP)
        return {language: (client, begin(language, client)) for language, client in clients.items()}

    def test_jobs_in_doubt_stop_no_later_request(self):
        calls = self.call_with_hung_shard(1, lambda language, client: client.send_command(
            "submit_many", kind="echo", args=[[language, n] for n in range(2100)]))
        told = {language: client.await_answer(call) for language, (client, call) in calls.items()}
        self.brokers[1].signal(signal.SIGCONT)
        for language, results in told.items():
            with self.subTest(language):
                confirmed = {n for n, one in enumerate(results) if "id" in one}
                self.assertGreater(len(confirmed & set(range(2000, 2100))), 30)
                stored = self.stored_numbers(language)
                self.assertEqual(len(stored), len(set(stored)))
                self.assertEqual(confirmed - set(stored), set())
                self.assertEqual([n for n in set(stored) - confirmed
                                  if not results[n]["thrown"]["may_exist"]], [])

    def test_no_job_of_a_group_overtakes_one_in_doubt(self):
        """A group's later jobs do not overtake one in doubt, even if their broker returns while the
        rest of the call is being sent."""
        calls = self.call_with_hung_shard(0, lambda language, client: client.send_command(
            "submit_mixed", kind="echo",
            args=[[[language, n], {"group_key": language} if n % 10 == 0 else {}]
                  for n in range(1200)]))
        wait_for(lambda: {args[0] for args in self.job_args_in(1) if args and args[1] > 1000}
                 == set(calls), "the second request of each")
        self.brokers[0].signal(signal.SIGCONT)
        for language, (client, call) in calls.items():
            later = client.await_answer(call)[1000::10]
            self.assertEqual({one.get("thrown", {}).get("may_exist") for one in later}, {False})
            self.assertEqual(set(self.stored_numbers(language)) & set(range(1000, 1200, 10)), set())


class WithSpool(ShardsCase):
    def setUp(self):
        super().setUp()
        self.start_web_for_all_shards()
        self.kill_shard(0)

    @in_each_language
    def test_plain_jobs_go_to_the_others(self, app):
        def spools_only_the_grouped_job():
            """On a busy machine, a first try can run out of time, and then its jobs are spooled."""
            process.spool("grouped", group_key="g")
            told = [*map(process.try_submit, range(20)),
                    *process.try_submit(list(range(40)), "submit_many")]
            return all("id" in one for one in told)
        process = app.start(MUSTER_URL=self.url)
        wait_for(spools_only_the_grouped_job, "all plain jobs find a live shard")

    @unittest.skipUnless(os.path.exists(celery.NEWEST), "frameworks.sh has not been run")
    def test_celery_tasks_go_to_the_others(self):
        def stores_all(spool):
            before = len(self.get("/v1/jobs?limit=1000")["jobs"])
            program = self.cluster.start("celery", [celery.NEWEST, "-c", SEND_TASKS], {
                "PYTHONPATH": f"{TOP}/client/sdk/python", "MUSTER_URL": self.url,
                "MUSTER_SPOOL": spool})
            self.assertEqual(program.wait(), 0, program.log())
            return len(self.get("/v1/jobs?limit=1000")["jobs"]) - before == 100
        self.assertTrue(stores_all(""))
        wait_for(lambda: stores_all(str(self.cluster.folder / "spool")), "no task is spooled")

    def test_jobs_in_doubt_and_spooled_jobs_keep_their_keys(self):
        apps = [App(self, language) for language in SUBJECTS]
        for app in apps:
            app.gateway.switch("lose_answer")
            # The second URL answers shard_away to a third of the jobs that are now in doubt.
            process = app.start(MUSTER_URL=f"{app.gateway.url},{self.url}")
            process.try_submit(list(range(60)), "submit_many")
            app.gateway.switch("forward")
            process.await_log("shard_away")
        self.start_shard(0)
        for app in apps:
            app.await_files()
            self.assertCountEqual(app.stored(), range(60))
            self.assertEqual({shard_of(job["id"]) for job in app.jobs()}, {0, 1, 2})


if __name__ == "__main__":
    main()

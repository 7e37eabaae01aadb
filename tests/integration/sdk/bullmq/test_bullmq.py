"""What BullMQ does on muster that has no counterpart on Redis, and `work()` in an application."""
import json
import os
import signal

from lib.bullmq import ON_MUSTER, BullmqCase
from lib.cluster import SMALL_PAYLOAD
from lib.main import main
from lib.programs import alive, bin_folder, let_time_pass, wait_for
from lib.up import ANY_PORT

REFUSED = {
    "FlowProducer": 'new FlowProducer({ connection }).add({ name: "x", queueName: "shop" })',
    "parent": 'queue.add("x", {}, { parent: { id: "p", queue: "bull:shop" } })',
    "lifo": 'queue.addBulk([{ name: "x" }, { name: "x", opts: { lifo: true } }])',
    "deduplication.ttl": 'queue.add("x", {}, { deduplication: { id: "d", ttl: 9 } })',
    "jobId and keepLastIfActive":
        'queue.add("x", {}, { jobId: "j", deduplication: { id: "d", keepLastIfActive: true } })',
    "changeDelay()": "job.changeDelay(1)",
    "changePriority()": "job.changePriority({ priority: 1 })",
    "updateData() outside": "job.updateData({})",
    "retrying a completed": 'job.retry("completed")',
    "resetAttemptsMade": 'job.retry("failed", { resetAttemptsMade: true })',
    "the limit option": 'queue.upsertJobScheduler("s", { every: 1000, limit: 2 })',
    "interval of 1500 ms": 'queue.upsertJobScheduler("s", { every: 1500 })',
    "`pattern` and `every`":
        'queue.add("x", {}, { repeat: { every: 1000, pattern: "* * * * *" } })',
    "getDelayedCount(timestamp)": "queue.getDelayedCount(1)",
    "custom events": 'new QueueEventsProducer("shop", { connection }).publishEvent({})',
    "lastEventId": 'new QueueEvents("shop", { connection, lastEventId: "0" })',
}
MESSAGES = """const messages = [];
    for (const call of [%s])
      try { await call(); messages.push("no error") } catch (e) { messages.push(e.message) }
    return messages"""

WAIT = """const events = new QueueEvents("shop", { connection }).on("error", () => {});
    await events.waitUntilReady();
    const job = await queue.add("quick");
    const result = job.waitUntilFinished(events);
    note("waits", await job.getState());
    return result.catch(String).finally(() => events.close())"""

# The events are read only once the second job with the ID is awaited.
WAIT_AGAIN = """const events = new QueueEvents("shop", { connection, autorun: false });
    await events.waitUntilReady();
    const worker = new Worker("shop", async (job) => job.data, { connection });
    const add = (data) => queue.add("x", data, { jobId: "a", removeOnComplete: true });
    await Promise.all([add("first"), new Promise((done) => worker.once("completed", done))]);
    await worker.pause();
    const listens = new Promise((done) => events.once("newListener", done));
    const result = (await add("second")).waitUntilFinished(events);
    await listens;
    events.once("completed", () => worker.resume()).run();
    return result.finally(() => Promise.all([events.close(), worker.close()]))"""


class Backend(BullmqCase):
    settings = {"lease": "1s", "heartbeat": "200ms", "restart-grace": "1s", **SMALL_PAYLOAD}

    def messages(self, calls, before="", **more):
        functions = ", ".join(f"() => {call}" for call in calls)
        return self.evaluate(before + MESSAGES % functions, **more)

    def test_what_is_not_supported_is_refused_by_name_and_stores_nothing(self):
        before = 'const job = await queue.add("x", {}, { delay: 1e6 });'
        messages = self.messages(REFUSED.values(), before)
        for name, message in zip(REFUSED, messages, strict=True):
            self.assertRegex(message, r"^muster does not support .*; .*docs/moving/bullmq\.md")
            self.assertIn(name, message)
        self.assertEqual((len(self.json("list")), self.get("/v1/schedules")), (1, []))

    def test_a_job_that_is_delayed_beyond_the_default_expiry_does_not_expire(self):
        self.muster("defaults", "set", "--queue=shop", "--expires-in=1m")
        self.evaluate("""await queue.addBulk([600_000, 30_000].map(
            (delay) => ({ name: "x", data: delay, opts: { delay } }))); return 0""")
        self.assertEqual({job["args"]: bool(job["expires_at"]) for job in self.json("list")},
                         {600_000: False, 30_000: True})

    def test_an_older_bullmq_is_told_to_upgrade(self):
        module = self.folder / "node_modules/bullmq"
        module.unlink()
        module.mkdir()
        (module / "index.js").write_text("exports.Queue = class {};\n")
        program = self.start_node(*ON_MUSTER, "-e", "")
        self.assertEqual(program.wait(), 1)
        self.assertIn("requires BullMQ 6; run `npm install bullmq@6`", program.log())

    def test_a_queue_from_before_the_import_warns_that_it_uses_redis(self):
        self.start_redis(self.folder)
        program = self.start_node("shop.cjs", "eval", 'await import("muster-jobs/bullmq");'
                                  'await queue.add("x"); await queue.add("x"); await queue.close()')
        self.assertEqual(program.wait(), 0, program.log())
        self.assertEqual(program.log().count("bull:shop still uses Redis"), 1)

    def test_a_result_that_is_cut_costs_no_updated_data(self):
        self.evaluate('await queue.add("large", { size: 300000 })')
        self.start_worker()
        self.await_notes("completed")
        self.assertEqual(self.evaluate("return (await queue.getCompleted())[0].data"),
                         {"size": 300_000, "returnvalue": "updated"})

    def test_updated_data_does_not_wait_for_the_workers_beat(self):
        times = self.evaluate("""await queue.add("x");
            const times = [];
            const worker = new Worker("shop", async (job) => {
              for (let step = 0; step < 12; step++) {
                await job.updateData({ step });
                times.push(Date.now());
              }
            }, { connection });
            await until(() => times.length === 12);
            await worker.close();
            return times""")
        three_steps = min(later - earlier for earlier, later in zip(times, times[3:]))
        self.assertLess(three_steps, 1700)  # two beats

    def test_a_large_job_stores_only_its_changes_and_may_outlive_its_args(self):
        self.start_worker()
        self.evaluate("""for (const length of [9, 50000]) await queue.add(
            "large", { size: 1, html: "x".repeat(length) }, { removeOnComplete: true })""")
        small, large = (self.show(job) for job, in self.await_notes("completed", 2))
        self.assertEqual(small["result"]["$bullmq"].keys(), {"data", "updates"})
        self.assertEqual(large["result"]["$bullmq"].keys(), {"dataPatch", "updates"})
        self.assertIsNone(large["args"])
        self.assertEqual(self.evaluate(f'return queue.backend.isFinished("{large["id"]}", true)'),
                         [1, '"x"'])

    def test_hide_covers_data_that_is_stored_as_text(self):
        self.web.kill()
        self.start_web("--hide=password")
        self.evaluate('await queue.add("large", { size: 1, password: "sesame", nul: "\\0" })')
        self.start_worker()
        job = self.await_notes("completed")[0][0]
        self.assertIn("sesame", str(self.show(job)))
        self.assertNotIn("sesame", str(self.get(f"/v1/jobs/{job}")))
        seen = self.evaluate(f'return queue.getJob("{job}")')
        data = {"size": 1, "password": "[hidden]", "nul": "\0", "returnvalue": "updated"}
        self.assertEqual((seen["data"], seen["returnvalue"]), (data, "x"))

    def test_a_submit_token_runs_jobs_but_manages_nothing(self):
        token = {"MUSTER_API_TOKEN": self.tokens["submit"]}
        calls = ['queue.add("quick")', "queue.pause()", "queue.setGlobalConcurrency(1)"]
        added, *denied = self.messages(calls, **token)
        self.assertEqual(added, "no error")
        for message in denied:
            self.assertIn("--manage-queues", message)
        limited = self.start_worker({"limiter": {"max": 1, "duration": 1000}}, **token)
        self.assertRegex(self.await_notes("error")[0][0],
                         "rate limit for queue shop.*--manage-queues")
        self.assertEqual((limited.tree(), limited.stop()), ([limited.pid], 0))
        self.start_worker(**token)
        self.await_notes("completed")

    def test_the_global_concurrency_outlasts_a_deploy(self):
        self.web.kill()
        self.cluster.broker.kill()

        def deploy(max_waiting):
            (self.folder / "muster.yaml").write_text(
                json.dumps({"limits": {"queues": {"shop": {"max_waiting": max_waiting}}},
                            "web": {"tokens": f"{self.cluster.folder}/tokens"}}))
            up = self.cluster.start(f"up{max_waiting}", [bin_folder() / "muster", "up",
                                                         "--data=data", *ANY_PORT], cwd=self.folder)
            self.url = up.wait_ready(r"^muster up: ready url=(\S+)$")[1]
            return up
        up = deploy(10)
        self.evaluate("return queue.setGlobalConcurrency(3)")
        up.stop()
        deploy(20)
        self.assertEqual(self.evaluate("return queue.getGlobalConcurrency()"), 3)

    def test_an_operators_rate_outlasts_the_limiter(self):
        self.muster("limit", "set", "--queue=shop", "--rate=500/s")
        for options in ({"limiter": {"max": 1, "duration": 1000}}, {}):
            worker = self.start_worker(options)
            wait_for(lambda: self.children(worker), "it has joined")
            self.assertEqual((worker.stop(), self.get("/v1/limits")[0]["rate"]), (0, "500/1s"))

    def test_a_slow_limiter_has_a_burst_and_yields_to_later_workers_and_operators(self):
        def limit_after_start(per_day):
            limiter = f"{{ max: {per_day}, duration: 86400000 }}" if per_day else "undefined"
            self.evaluate(f"""
                const worker = new Worker("shop", async () => {{}},
                                          {{ connection, limiter: {limiter} }});
                await until(() => queue.getWorkersCount());
                await worker.close()""")
            wait_for(lambda: len(self.json("workers")) == 1, "the Worker has left")
            return [(one["rate"], one["burst"]) for one in self.get("/v1/limits") if one["rate"]]

        self.assertEqual(limit_after_start(1000), [("900/1d1ms", 100)])
        self.assertEqual(limit_after_start(19), [("19/1d", 1)])
        self.assertEqual(limit_after_start(25), [("23/1d1ms", 2)])
        self.assertEqual(limit_after_start(None), [])
        self.muster("limit", "set", "--queue=shop", "--rate=900/1d", "--burst=100")
        self.assertEqual(limit_after_start(50), [("900/1d", 100)])

    def test_a_worker_restores_its_limiter_after_a_global_rate_or_another_limiter(self):
        worker = self.start_worker({"limiter": {"max": 2, "duration": 1000}, "stalledInterval": 50})
        wait_for(lambda: self.children(worker), "it has joined")
        self.evaluate("await queue.setGlobalRateLimit(9, 1); await queue.removeGlobalRateLimit()")
        wait_for(lambda: [one["rate"] for one in self.get("/v1/limits")] == ["2/1s"], "it is back")
        self.muster("limit", "set", "--queue=shop", "--rate=50/s", "--burst=1")
        wait_for(lambda: self.get("/v1/limits")[0]["rate"] == "2/1s", "it is back again")

    def test_a_queue_in_two_databases_is_refused_and_on_two_hosts_warned_of(self):
        connections = ["{ db: 1 }", '{ url: "redis://localhost/2" }', "{ options: { db: 3 } }",
                       '{ db: 1 }, prefix: "one"', '{ db: "0", url: "redis://me:sesame@other" }']
        calls = ", ".join(f'() => new Queue("shop", {{ connection: {c} }})' for c in connections)
        program = self.start_node(*ON_MUSTER, "shop.cjs", "eval", MESSAGES % calls)
        self.assertEqual(program.wait(), 0, program.log())
        *refused, with_prefix, other_host = json.loads(program.out())
        for db, message in enumerate(refused, 1):
            self.assertRegex(message, f"databases 0 and {db}.*prefix")
        self.assertEqual((with_prefix, other_host), ("no error", "no error"))
        self.assertRegex(program.log(), r"redis.sock and other:6379, .*prefix")

    def test_a_late_listener_still_reads_the_results_of_surplus_jobs(self):
        results = self.evaluate("""
            const events = new QueueEvents("shop", { connection, autorun: false });
            await events.waitUntilReady();
            const worker = new Worker("shop", async (job) => job.data, { connection });
            for (const data of [1, 2, 3]) await queue.add("x", data, { removeOnComplete: 1 });
            await until(async () => !(await queue.getJobCountByTypes("waiting", "active")));
            const late = Date.now() + 2100;
            await until(() => Date.now() > late);
            await worker.close();
            const results = [];
            events.on("completed", ({ returnvalue }) => results.push(returnvalue)).run();
            await until(() => results.includes(3));
            return events.close().then(() => results)""")
        self.assertEqual(results, [1, 2, 3])

    def test_metrics_have_a_point_for_each_past_minute(self):
        points = self.evaluate("""
            const worker = new Worker("shop", async () => {}, { connection });
            const realNow = Date.now;
            const points = await until(async () => {
              await queue.add("x");
              Date.now = () => realNow() + 60000;
              const { data } = await queue.getMetrics("completed");
              Date.now = realNow;
              return data.length && data;
            });
            return worker.close().then(() => points)""")
        self.assertLessEqual(len(points), 2)
        self.assertGreater(sum(points), 0)

    def test_a_blocked_event_loop_keeps_its_job(self):
        self.evaluate('await queue.add("blocking")')
        self.start_worker()
        self.await_notes("started")
        other = self.start_worker()
        wait_for(lambda: self.children(other), "another Worker could take the job")
        let_time_pass(2, "twice the lease")
        (self.folder / "gate").touch()
        self.await_notes("completed")
        self.assertEqual(len(self.notes("started")), 1)

    def test_a_cancel_and_a_killed_child_abort_the_signal(self):
        self.evaluate('await queue.add("stoppable")')
        worker = self.start_worker()
        job = self.await_notes("started")[0][0]
        os.kill(self.children(worker)[0], signal.SIGKILL)
        self.await_notes("started", 2)
        self.muster("cancel", job)
        self.assertEqual(self.await_notes("aborted", 2), [["abandon"], ["cancel"]])
        self.assertEqual((worker.stop(), self.show(job)["state"]), (0, "cancelled"))

    def test_with_max_stalled_count_0_a_lost_job_fails_until_it_is_retried(self):
        (self.folder / "gate").touch()
        self.evaluate('await queue.add("gated", 0, { attempts: 5 })')
        worker = self.start_worker({"maxStalledCount": 0})
        job = self.await_notes("started")[0][0]
        self.cluster.broker.kill()
        worker.signal_tree(signal.SIGKILL)
        self.cluster.restart_broker()
        os.truncate(self.folder / "gate", 1)
        self.start_worker({"maxStalledCount": 0})
        self.assertIn("stalled", self.wait_state(job, "parked", "completed")["error"]["message"])
        self.assertEqual(len(self.notes("started")), 1)
        self.muster("retry", job)
        self.await_notes("completed")

    def test_a_job_that_bullmq_drops_fails_and_frees_its_slot(self):
        self.evaluate('await queue.add("unknown", {}, { attempts: 2, backoff: { type: "typo" } });'
                      'await queue.add("quick")')
        self.start_worker()
        self.await_notes("completed")
        self.assertIn("typo", self.notes("error")[0][0])
        self.assertEqual(len(self.json("list", "--state=parked")), 1)

    def test_completed_waits_for_the_broker(self):
        (self.folder / "gate").touch()
        self.evaluate('await queue.add("gated", 0)')
        worker = self.start_worker()
        job = self.await_notes("started")[0][0]
        self.cluster.broker.kill()
        os.truncate(self.folder / "gate", 1)
        worker.signal(signal.SIGTERM)
        let_time_pass(0.5, "the job ends during an outage")
        self.assertEqual((self.notes("completed"), worker.alive()), ([], True))
        self.cluster.restart_broker()
        self.assertEqual((worker.wait(), self.notes("completed")), (0, [[job]]))
        self.assertEqual(self.show(job)["state"], "completed")

    def test_wait_until_finished_outlasts_a_restart_of_muster_web(self):
        waiter = self.start_node(*ON_MUSTER, "shop.cjs", "eval", WAIT)
        self.await_notes("waits")
        self.web.kill()
        self.start_worker()
        self.await_notes("completed")
        self.start_web(f"--listen=127.0.0.1:{self.port}")
        self.assertEqual((waiter.wait(), waiter.out()), (0, '"done"\n'))

    def test_wait_until_finished_ends_if_the_job_is_deleted_before_it_is_read(self):
        waiter = self.start_node(*ON_MUSTER, "shop.cjs", "eval", WAIT)
        self.await_notes("waits")
        waiter.signal(signal.SIGSTOP)
        self.start_worker()
        self.muster("delete", self.await_notes("completed")[0][0])
        waiter.signal(signal.SIGCONT)
        self.assertEqual(waiter.wait(), 0)
        self.assertIn("Missing key", waiter.out())

    def test_wait_until_finished_ignores_an_earlier_job_with_the_same_id(self):
        self.assertEqual(self.evaluate(WAIT_AGAIN), "second")

    def test_work_inside_an_application(self):
        job = self.submit("gated")
        application = self.start_node("inside.mjs")
        self.await_notes("started")
        os.kill(self.children(application)[0], signal.SIGKILL)
        self.await_notes("started", 2)
        self.assertEqual(self.notes("aborted"), [["abandon"]])
        processes = application.tree()
        application.signal_tree(signal.SIGTERM)
        self.await_notes("closing")
        self.assertEqual(self.notes("closed"), [])
        (self.folder / "gate").touch()
        self.assertEqual(application.wait(), -signal.SIGTERM)
        shown = self.show(job)
        self.assertEqual(shown["result"], "passed")
        self.assertEqual(shown["attempts"][-1]["log"], "at the gate\n")
        self.assertEqual(self.notes("listeners"), [[0]])
        self.assertEqual(self.notes("hook"), [["start"], ["stop"]])
        self.assertEqual(self.notes("closed"), [[]])
        wait_for(lambda: not any(map(alive, processes)), "no process stays")


if __name__ == "__main__":
    main()

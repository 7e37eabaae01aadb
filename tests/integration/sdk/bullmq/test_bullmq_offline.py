"""The limits of BullMQ's wait for muster. test_bullmq_disturbed.py compares the wait itself."""
import os

from lib.bullmq import ON_MUSTER, BullmqCase
from lib.main import main
from lib.programs import wait_for
from lib.relay import Link


class Offline(BullmqCase):
    settings = {"restart-grace": "10m"}

    def test_close_ends_the_waiting_calls_and_lets_the_process_exit(self):
        self.web.kill()
        self.cluster.broker.kill()
        errors = self.evaluate("""
            const worker = new Worker("shop", async () => {}, { connection });
            const events = new QueueEvents("shop", { connection });
            const calls = Array.from({ length: 1000 }, () =>
              [queue.add("x", {}, { jobId: "a" }), queue.getJob("a"), queue.remove("a")]);
            const ends = Promise.allSettled(calls.flat());
            await new Promise((done) => queue.on("error", done));
            await Promise.all([queue.close(), worker.close(), events.close()]);
            return (await ends).map(({ reason }) => [reason.code, reason.mayExist])""")
        self.assertEqual(errors, [["unreachable", stored] for stored in (False, None, None)] * 1000)

    def test_queues_on_one_connection_share_their_order_but_close_separately(self):
        self.web.kill()
        self.start_node(*ON_MUSTER, "shop.cjs", "eval", """
            const [other, idle] = [1, 2].map(() => new Queue("shop", { connection }));
            const add = (one, name) => one.add(name, {}, { jobId: "a" });
            const calls = [add(queue, "old"), queue.remove("a"), add(other, "new")];
            note("closed", await idle.close());
            await Promise.all(calls);
            note("kept", (await queue.getJob("a"))?.name)""")
        self.await_notes("closed")
        self.start_web(f"--listen=127.0.0.1:{self.port}")
        self.assertEqual(self.await_notes("kept"), [["new"]])

    def test_a_configured_timeout_ends_the_wait(self):
        self.cluster.broker.kill()
        wait_for(lambda: self.ask("GET", "/readyz").status == 503, "muster web has noticed")
        code = self.evaluate('(await import("muster-jobs")).configure({ timeout: "1s" });'
                             'return queue.add("x").catch((error) => error.name)')
        self.assertEqual(code, "SubmitError")

    def test_calls_beyond_the_memory_limit_fail_and_the_others_are_stored_in_order(self):
        self.web.kill()
        program = self.start_node(*ON_MUSTER, "shop.cjs", "eval", """
            const adds = Array.from({ length: 33000 }, () => queue.add("x"));
            const ends = Promise.allSettled(adds);
            note("refused", await adds.at(-1).catch(String));
            const ids = (await ends).flatMap(({ value }) => value?.id ?? []);
            note("stored", ids.length, await queue.count(), `${ids}` === `${ids.toSorted()}`)""")
        self.assertIn("not stored: too many calls", self.await_notes("refused")[0][0])
        self.start_web(f"--listen=127.0.0.1:{self.port}")
        self.assertEqual(program.wait(120), 0, program.log())
        [[confirmed, stored, is_in_order]] = self.notes("stored")
        self.assertEqual((confirmed // 1000, stored, is_in_order), (32, confirmed, True))

    def test_a_blocked_event_loop_is_not_taken_for_an_outage(self):
        count = self.evaluate("""await queue.count();
            const { configure } = await import("muster-jobs");
            const { subscribe } = await import("node:diagnostics_channel");
            const block = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 4000);
            let requests = 0;
            subscribe("http.client.request.start", () => requests++ || setImmediate(block));
            configure({ timeout: "2s" });
            await queue.add("x");
            return requests""")
        self.assertEqual((count, len(self.json("list"))), (1, 1))

    def call_into_an_outage(self, call, request, condition):
        """Returns the ID of a call's job. muster web dies before it can answer one request."""
        link = Link()
        self.addCleanup(link.close)
        url = link.to(f"tcp://127.0.0.1:{self.port}").replace("tcp", "http")
        link.hang_connection(request, slice(None))
        code = f'queue.on("error", () => note("outage")); note("added", (await {call}).id)'
        self.start_node(*ON_MUSTER, "shop.cjs", "eval", code, MUSTER_URL=url)
        wait_for(condition, "the request has taken effect")
        self.web.kill()
        link.drop_hung_connection()
        self.await_notes("outage")
        self.start_web(f"--listen=127.0.0.1:{self.port}")
        return self.await_notes("added")[0][0]

    def test_a_job_whose_answer_is_lost_is_stored_once(self):
        job = self.call_into_an_outage('queue.add("x")', b"POST /v1/", lambda: self.json("list"))
        self.assertEqual([one["id"] for one in self.json("list")], [job])

    def test_an_interrupted_upsert_still_adds_its_first_job(self):
        self.call_into_an_outage('queue.upsertJobScheduler("s", { every: 86400000 })', b"PUT /v1/",
                                 lambda: self.get("/v1/schedules"))
        self.assertEqual(len(self.json("list")), 1)

    def test_jobs_stay_active_until_their_worker_reaches_the_restarted_broker(self):
        link = Link()
        self.addCleanup(link.close)
        (self.folder / "gate").touch()
        keep_last = '{ deduplication: { id: "d", keepLastIfActive: true } }'
        self.evaluate(f'await queue.add("gated", 0, {keep_last});'
                      'await queue.add("gated", 1, { jobId: "a" })')
        backend = link.to(self.cluster.endpoints["backend"])
        self.start_worker({"concurrency": 2}, MUSTER_BACKEND=backend)
        self.await_notes("started", 2)
        link.stall()
        self.cluster.restart_broker()
        state = self.evaluate(f"""
            const hasty = new Queue("shop", {{ connection: {{ enableOfflineQueue: false }} }});
            note("drain", await hasty.drain().catch(String));
            for (const data of [2, 3]) await queue.add("gated", data, {keep_last});
            return queue.getJobState("a")""")
        self.assertEqual(state, "active")
        self.assertIn("not reconnected", self.notes("drain")[0][0])
        link.resume()
        os.truncate(self.folder / "gate", 9)
        self.await_notes("completed", 3)
        results = self.evaluate("return (await queue.getCompleted()).map((job) => job.returnvalue)")
        self.assertCountEqual(results, [0, 1, 3])


if __name__ == "__main__":
    main()

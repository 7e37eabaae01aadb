"""Tests that --hide covers all of a job's values, and that a copy never loses its secret."""
import json

from lib.bullmq import ON_MUSTER, BullmqCase
from lib.cluster import SMALL_PAYLOAD
from lib.events import Reader
from lib.main import main
from lib.programs import free_ports, wait_for
from lib.sidekiq import APPLICATIONS, SidekiqCase

RUBY = "ruby", "-r", APPLICATIONS / "jobs.rb", "-e"
READ = """jid = Echo.perform_in(3600, { "token" => "sesame" })
    job = Sidekiq::ScheduledSet.new.find_job(jid)
"""
ADVICE = r"contains \[hidden\].*--hide.*muster show ID.*muster list --state cancelled"
MASKED = {"page": 3, "token": "[hidden]"}


class Sidekiq(SidekiqCase):
    def setUp(self) -> None:
        self.flags = (f"--listen=127.0.0.1:{free_ports(1)[0]}", "--hide=token")
        super().setUp()
        self.use_sidekiq(newer=False)
        self.spool = self.folder / "spool"

    def arguments(self, state: str) -> list[object]:
        return [self.show(job["id"])["args"]["args"] for job in self.json("list", "--state", state)]

    def test_a_copy_is_refused_and_the_original_can_be_recovered(self) -> None:
        for variables in {}, {"MUSTER_SPOOL": str(self.spool)}:
            self.environment.update(variables)
            self.run_to_end(*RUBY, READ + """job.delete
                note("push", value_or_message { Echo.perform_async(*job.args) })
                note("push", value_or_message { Sidekiq::Client.push(job.item) })
                note("push", value_or_message { Echo.perform_bulk([job.args] * 2) })""")
        for message, in self.await_notes("push", 6):
            self.assertRegex(message, ADVICE)
        self.assertEqual(self.arguments("ready"), [])
        self.assertEqual(self.arguments("cancelled"), [[{"token": "sesame"}]] * 2)

    def test_a_spooled_copy_is_set_aside(self) -> None:
        application = self.start(*RUBY, READ + """note("read")
            await { File.exist?("outage") }
            Echo.perform_bulk([job.args, ["beside"]])
            Echo.perform_async("behind")
            note("spooled")
            sleep""", MUSTER_SPOOL=str(self.spool))
        self.await_notes("read")
        self.web.stop()
        self.write_file("outage", "")
        self.await_notes("spooled")
        self.start_web(*self.flags)
        wait_for(lambda: ["behind"] in self.arguments("ready"), "the spool is delivered")
        self.assertCountEqual(self.arguments("ready"), [["beside"], ["behind"]])
        wait_for(lambda: "muster show ID" in application.log(), application.log)
        reason, = self.spool.glob("refused/*.txt")
        self.assertRegex(reason.read_text(), ADVICE)

    def test_find_job_says_that_the_jid_is_hidden(self) -> None:
        self.start_web("--hide=jid")
        self.assertIn("remove jid from the --hide list",
                      self.run_to_end(*RUBY, READ, status=1, MUSTER_URL=self.url))


class Bullmq(BullmqCase):
    flags = ("--hide=token",)
    settings = {**BullmqCase.settings, **SMALL_PAYLOAD}

    def assert_no_secret(self, job: str) -> None:
        self.assertIn("sesame", str(self.show(job)))
        for path in (f"jobs/{job}", f"jobs/{job}?preview=1024", "jobs", "jobs?preview=1024",
                     "workers", "schedules"):
            self.assertEqual(str(self.get(f"/v1/{path}")).count("sesame"), 0, path)
        self.assertEqual(self.get("/v1/jobs?text=sesame")["jobs"], [])

    def test_progress_is_masked_everywhere(self) -> None:
        job = self.post("/v1/jobs", {"kind": "shop", "queue": "shop"}, status=201)
        login = {"Authorization": f"Bearer {self.tokens['operate']}"}
        readers = [Reader(self, "/v1/events?topic=progress", headers=login),
                   Reader(self, f"/v1/jobs/{job['id']}/events", headers=login),
                   Reader(self, f"/v1/jobs/{job['id']}/events?token={job['watch_token']}")]
        self.start_node(*ON_MUSTER, "shop.cjs", "eval", """
            new QueueEvents("shop").on("progress", ({ data }) => note("progress", data));
            let step = 0;
            const report = (job) => job.updateProgress([step++, { page: 3, token: "sesame" }]);
            const run = (job) => new Promise(() => setInterval(report, 100, job));
            new Worker("shop", run, { connection });""")
        (_, progress), = self.await_notes("progress")[0]
        self.assertEqual(progress, MASKED)
        for reader, kind in zip(readers, ("message", "progress", "progress")):
            wait_for(lambda: "page" in str(reader.data_of_type(kind)), "progress is streamed")
            self.assertNotIn("sesame", str([event.data for event in reader.events]))
        self.assert_no_secret(job["id"])

    def test_a_cut_result_is_masked_and_keeps_its_saved_state(self) -> None:
        seen = self.evaluate("""const events = new QueueEvents("shop");
            const secret = { page: 3, token: "sesame" }, long = "sesame".repeat(50000);
            const results = [Array(20000).fill(secret), { token: long }, ["\\0", { token: long }],
                             [secret, Array(40000).fill(0.5)]];  // too large only as msgpack
            const worker = new Worker("shop", async (job) => {
              await job.updateProgress(secret);
              return results[job.data];
            }, { connection });
            await events.waitUntilReady();
            const errors = [];
            for (const index of results.keys()) {
              const job = await queue.add("a", index);
              errors.push(await job.waitUntilFinished(events).catch((error) => error.message));
            }
            await Promise.all([worker.close(), events.close()]);
            return (await queue.getCompleted()).map((job) => [job.id, job.progress, errors.pop()]);
            """)
        self.assertEqual(len(seen), 4)
        for job, progress, error in seen:
            self.assertEqual(progress, MASKED)
            self.assertIn("was truncated", error)
            self.assert_no_secret(job)

    def test_values_that_are_stored_as_text_lose_only_their_secrets(self) -> None:
        deep = json.loads("[" * 40 + "]" * 40)
        unusual = ["urn:7146281937465012224", "\0 token: 1", "\ud83d", 1e20, deep, {"$json": "1"}]
        values = [*unusual, [unusual, {**MASKED, "token": "sesame"}]]
        seen = self.evaluate(f"const values = {json.dumps(values)};" + """
            const events = new QueueEvents("shop"), seen = [];
            const worker = new Worker("shop", async (job) => job.data, { connection });
            await events.waitUntilReady();
            for (const data of values) {
              const job = await queue.add("a", data);
              await queue.upsertJobScheduler("s", { pattern: "0 0 29 2 *" }, { data });
              const { template } = await queue.getJobScheduler("s");
              const result = await job.waitUntilFinished(events);
              seen.push([(await queue.getJob(job.id)).data, result, template.data]);
            }
            await Promise.all([worker.close(), events.close()]);
            return seen;""")
        self.assertEqual(seen, [[value] * 3 for value in (*unusual, [unusual, MASKED])])

    def test_a_copy_is_refused_and_the_original_can_be_recovered(self) -> None:
        messages = self.evaluate("""const messages = [];
            for (const original of [{ token: "sesame" }, { token: "sesame", nul: "\\0" }]) {
              const job = await queue.getJob((await queue.add("a", original)).id);
              const copy = { name: job.name, data: job.data };
              const keep = (error) => messages.push(error.message);
              await job.remove();
              await queue.add(copy.name, copy.data).catch(keep);
              await queue.addBulk([copy, copy]).catch(keep);
              await queue.upsertJobScheduler("s", { every: 3600000 }, copy).catch(keep);
            }
            return messages;""")
        self.assertEqual(len(messages), 6)
        for message in messages:
            self.assertRegex(message, ADVICE)
        self.assertEqual(self.json("list", "--state", "ready"), [])
        removed = self.json("list", "--state", "cancelled")
        self.assertEqual([self.muster("show", job["id"]).out.count("sesame") for job in removed],
                         [1, 1])

    def test_the_text_is_ordinary_data_without_hide(self) -> None:
        self.start_web()
        self.assertEqual(self.evaluate("""const { id } = await queue.add("a", "[hidden]");
            return (await queue.getJob(id)).data;"""), "[hidden]")


if __name__ == "__main__":
    main()

"""Tests that a job which is read under --hide and pushed again never loses its secret."""
from lib.bullmq import BullmqCase
from lib.main import main
from lib.programs import free_ports, wait_for
from lib.sidekiq import APPLICATIONS, SidekiqCase

RUBY = "ruby", "-r", APPLICATIONS / "jobs.rb", "-e"
READ = """jid = Echo.perform_in(3600, { "token" => "sesame" })
    job = Sidekiq::ScheduledSet.new.find_job(jid)
"""
ADVICE = r"contains \[hidden\].*--hide.*muster show ID.*muster list --state cancelled"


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
        self.assertIn("remove jid from --hide",
                      self.run_to_end(*RUBY, READ, status=1, MUSTER_URL=self.url))


class Bullmq(BullmqCase):
    flags = ("--hide=token",)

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

"""Tests that a retry has the payload that Sidekiq would store in Redis, or says why not, and that
jobs can be retried from the console."""
import threading

from lib.conformance.proxy import Proxy
from lib.main import main
from lib.programs import wait_for
from lib.sidekiq import APPLICATIONS, SIDEKIQ, SidekiqCase

FLAGS = ["-r", APPLICATIONS / "changed_args.rb"]
CONSOLE = ["-r", APPLICATIONS / "console.rb"]
PUSH = "%w[plugin retry_in field limit count middleware].each { Cursor.perform_async(_1, 0) }"


class Retries(SidekiqCase):
    def run_attempts(self, server, **more):
        self.run_to_end("ruby", *FLAGS, "-e", PUSH, **more)
        self.await_notes("dead", 6)
        self.assertEqual(server.stop(), 0)
        attempts = sorted(self.notes("attempt"), key=lambda attempt: attempt[0])
        (self.folder / "notes").write_text("")
        return attempts

    def compare(self, newer):
        self.use_sidekiq(newer=newer)
        self.start_redis()
        expected = self.run_attempts(self.start(*SIDEKIQ, *FLAGS, WITHOUT_MUSTER="1"),
                                     WITHOUT_MUSTER="1")
        self.assertIn(["plugin", 2, None, 1], expected)
        worker = self.start_on_muster(*FLAGS)
        self.assertEqual(self.run_attempts(worker), expected)
        self.assertEqual([job["args"]["args"] for job in self.json("list")]
                         .count(["middleware", 0]), 1)
        self.assertEqual(self.json("queues")[0]["failed"], len(expected))
        self.assertIn("the job was parked; changes to its args were not saved", worker.out())

    def test_a_job_that_is_scheduled_beyond_its_expiry_does_not_expire(self):
        self.use_sidekiq()
        self.muster("defaults", "set", "--queue=default", "--expires-in=1m")
        self.run_to_end("ruby", *FLAGS, "-e", """
            Sidekiq::Client.push_bulk("class" => Cursor, "args" => [["late"], ["soon"]],
                                      "at" => [600, 30].map { Time.now.to_f + _1 })
            Cursor.set(queue: "other", muster: { expires_in: 60 }).perform_in(600, "own")""")
        expires = {job["args"]["args"][0]: bool(job["expires_at"]) for job in self.json("list")}
        self.assertEqual(expires, {"late": False, "soon": True, "own": False})

    def test_the_installed_sidekiq(self):
        self.compare(newer=False)

    def test_sidekiq_7(self):
        self.compare(newer=True)

    def retry_from_the_console(self, server, **more):
        self.run_to_end("ruby", *CONSOLE, "-e", "fill_sets", **more)
        self.assertEqual(server.stop(), 0)
        (self.folder / "notes").write_text("")
        self.run_to_end("ruby", *CONSOLE, "-e", "retry_jobs", **more)
        return self.notes("console")

    def test_the_console_retries_the_same_jobs_as_on_redis(self):
        self.use_sidekiq()
        self.start_redis()
        expected = self.retry_from_the_console(self.start(*SIDEKIQ, *CONSOLE, WITHOUT_MUSTER="1"),
                                               WITHOUT_MUSTER="1")
        self.assertEqual([len(jobs) for jobs in expected[-1][-1]], [1, 0, 0, 8, 2])
        self.post("/v1/jobs", {"kind": "not-ruby"}, 201)
        self.assertEqual(self.retry_from_the_console(self.start_on_muster(*CONSOLE)), expected)
        self.assertEqual([job["kind"] for job in self.json("list", "--state=parked")], ["not-ruby"])

    def test_a_late_answer_does_not_double_the_retry(self):
        self.use_sidekiq()
        self.run_to_end("ruby", *FLAGS, "-e", """
            Cursor.set(retry: 1, muster: { on_failure: "Gone" }).perform_async("plugin", 0)""")
        answers = threading.Event()
        proxy = Proxy(self.host, self.port, answers.wait)
        self.cluster.peers.append(proxy)
        self.addCleanup(answers.set)
        worker = self.start_on_muster(*FLAGS, MUSTER_URL=proxy.url)
        wait_for(lambda: proxy.writes, "the successor is being submitted")
        worker.wait_ready("may have been stored")
        answers.set()
        wait_for(lambda: [job["state"] for job in self.json("list", "--kind=Cursor")] ==
                 ["cancelled", "parked"], "the successor has replaced the job")
        self.assertEqual([cursor for _, cursor, *_ in self.notes("attempt")], [0, 1])
        self.assertEqual(self.json("list", "--kind=Gone")[0]["args"]["args"], ["plugin", 1])

    def test_a_job_that_cannot_be_replaced_logs_what_it_loses(self):
        self.use_sidekiq()
        self.run_to_end("ruby", *FLAGS, "-e", """
            [{ batch: "b" }, { group_key: "g" }, { unique_key: "u" }].each do |muster|
              Cursor.set(retry: 1, muster:).perform_async("plugin", 0)
            end
            Muster.submit("Cursor", ["plugin", 0], max_attempts: 2)""")
        worker = self.start_on_muster(*FLAGS)
        wait_for(lambda: [job["state"] for job in self.json("list")] == ["parked"] * 4,
                 "each job has used up its attempts")
        self.assertEqual([cursor for _, cursor, *_ in self.notes("attempt")], [0] * 8)
        self.assertEqual(worker.stop(), 0)
        for log in worker.out(), *(job["attempts"][0]["log"] for job in self.json("list")):
            self.assertIn("changes to its args will be lost", log)


if __name__ == "__main__":
    main()

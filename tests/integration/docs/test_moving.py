"""Runs the muster code of each guide in docs/moving exactly as the page shows it."""
import http.server
import json
import pathlib
import shlex
import sys
import threading
import unittest

from lib.main import main
from lib.pages import FENCED, Reader

TOP = pathlib.Path(__file__).resolve().parents[3]


class Moving(unittest.TestCase):
    def load_guide_blocks(self, page):
        self.blocks = FENCED.findall((TOP / f"docs/moving/{page}.md").read_text())
        self.reader = Reader()
        self.addCleanup(lambda: self.assertFalse(self.reader.close()))

    def code_block(self, language, part):
        return next(text for one, text in self.blocks if one == language and part in text)

    def wait_for_job_end(self, job):
        self.reader.run_or_start(f"muster wait {job} --timeout 60s")
        return json.loads(self.reader.run_in_shell(f"muster --json show {job}"))

    def test_bullmq(self):
        self.load_guide_blocks("removing-bullmq")
        self.reader.save_file("jobs.ts", self.code_block("ts", "job(") +
                              "const sendWelcome = async (user: number) => `welcome ${user}`;"
                              'export const dailyReport = job("report.daily");')
        self.reader.save_file("submit.mts", self.code_block("ts", ".submit(") +
                              self.code_block("ts", "syncSchedules("))
        self.reader.install_library_and_start(self.code_block("sh", "npx"))
        self.reader.run_or_start("node --import tsx submit.mts")
        [job] = json.loads(self.reader.run_in_shell("muster --json list --kind user.welcome"))
        job = self.wait_for_job_end(job["id"])
        self.assertEqual((job["result"], job["queue"], job["max_attempts"]),
                         ("welcome 42", "mail", 5))
        self.assertEqual(job["progress"]["percent"], 50)
        self.assertIn("Asia/Tokyo", self.reader.run_in_shell("muster schedule list"))

    def test_celery(self):
        """The guide's part about Django is tested in sdk/python/test_django.py."""
        self.load_guide_blocks("removing-celery")
        self.reader.save_file("jobs.py", self.code_block("python", "# jobs.py") +
                              "resize_image = lambda *args: args")
        self.reader.save_file("submit.py",
                              "from jobs import resize\n" + self.code_block("python",
                                                                            "# or submit()"))
        self.reader.save_file("command.py", "import muster.cli; muster.cli.main()")
        python = shlex.join(["env", f"PYTHONPATH={TOP}/client/sdk/python", sys.executable, "-B"])
        command = self.code_block("sh", "muster dev").strip().replace("muster",
                                                                      f"{python} command.py")
        self.reader.start(f"{command} --data data", "")
        url = self.reader.programs[-1].wait_ready("ready url=(.*)")[1]
        self.reader.run_or_start(f"MUSTER_URL={url} {python} submit.py")
        [job] = json.loads(self.reader.run_in_shell("muster --json list"))
        job = self.wait_for_job_end(job["id"])
        self.assertEqual((job["result"], job["max_attempts"]), (["cat.png", 800], 6))

    def trigger_and_wait(self, name):
        """Triggers the page's schedule now, and returns its job when that has ended."""
        return self.wait_for_job_end(
            self.reader.run_in_shell(f"muster schedule trigger {name}").strip())

    def test_cron(self):
        self.load_guide_blocks("cron")
        shop = self.reader.folder / "opt/shop"
        shop.mkdir(parents=True)
        self.reader.save_file("opt/shop/cleanup", '#!/bin/sh\necho "$@"\n')
        self.reader.save_file("muster.yaml",
                              self.code_block("yaml", "shop.cleanup").replace("/opt/shop",
                                                                              str(shop)))
        self.reader.start(self.code_block("sh", "muster up").strip() + " --data data", "")
        self.assertEqual(self.trigger_and_wait("cleanup")["result"], "--days 14")

    def test_vercel(self):
        """A local HTTP server stands in for the application's route."""
        asked = []
        statuses = [503, 204, 307]

        class Application(http.server.BaseHTTPRequestHandler):
            def answer(self):
                asked.append((self.path, self.headers["Authorization"],
                              self.headers["Idempotency-Key"]))
                self.send_response(statuses.pop(0))
                self.send_header("Location", "/elsewhere")
                self.end_headers()

            do_GET = do_POST = answer

            def log_message(self, *_):
                pass

        server = http.server.HTTPServer(("127.0.0.1", 0), Application)
        thread = threading.Thread(target=server.serve_forever, args=(0.02,))
        thread.start()
        self.addCleanup(server.server_close)
        self.addCleanup(thread.join)
        self.addCleanup(server.shutdown)
        self.load_guide_blocks("vercel")
        self.reader.environment |= {"APP_URL": f"http://127.0.0.1:{server.server_port}",
                                    "CRON_SECRET": "s3cret"}
        self.reader.save_file("jobs.ts", self.code_block("ts", "job("))
        self.reader.save_file("muster.yaml",
                              self.code_block("yaml", "digest") + "    backoff: fixed:10ms\n")
        self.reader.install_library_and_start(self.code_block("sh", "muster up"))
        job = self.trigger_and_wait("digest")
        self.assertEqual(job["result"], 204)
        self.assertEqual(asked, 2 * [("/api/cron/digest", "Bearer s3cret", job["id"])])
        self.assertIn("/api/cron/digest answered 307",
                      self.reader.run_in_shell("muster wait $(muster schedule trigger digest)"))


if __name__ == "__main__":
    main()

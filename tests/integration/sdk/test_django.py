"""The backend for Django's tasks in real projects: django_project/, and that of the pages."""
import json
import pathlib
import shlex
import shutil
import sys
import unittest

from lib.main import main
from lib.pages import FENCED, TOP, Reader

PYTHON = TOP / "build/frameworks/python/bin/python"
PROJECT = pathlib.Path(__file__).parent / "django_project"


class Django(unittest.TestCase):
    def setUp(self):
        self.reader = Reader()
        self.addCleanup(lambda: self.assertFalse(self.reader.close()))
        library = TOP / "client/sdk/python"
        self.reader.instead["python "] = (f"env PYTHONPATH={shlex.quote(str(library))} "
                                          f"{shlex.quote(str(PYTHON))} ")

    def start(self, command):
        self.reader.start(f"{command} --data data", "")
        program = self.reader.programs[-1]
        self.reader.run(f"export MUSTER_URL={program.wait_ready('ready url=(.*)')[1]}")

    def test_project(self):
        shutil.copytree(PROJECT, self.reader.folder, dirs_exist_ok=True)
        self.start("python manage.py muster_work --up --slots 3")
        self.reader.obey("python manage.py test --keepdb </dev/null")
        [worker] = json.loads(self.reader.run("muster --json workers"))
        self.assertEqual(worker["slots"], 3)

    def test_pages(self):
        blocks = [text for page in ("moving/celery", "python")
                  for _, text in FENCED.findall((TOP / f"docs/{page}.md").read_text())]

        def block(part):
            return next(text for text in blocks if part in text)

        def done(task):
            [job] = json.loads(self.reader.run(f"muster --json list --kind shop.tasks.{task}"))
            self.reader.obey(f"muster wait {job['id']} --timeout 60s")
            return json.loads(self.reader.run(f"muster --json show {job['id']}"))
        self.reader.obey("python -m django startproject mysite . && mkdir shop")
        with open(self.reader.folder / "mysite/settings.py", "a") as settings:
            settings.write('INSTALLED_APPS += ["shop"]\n' + block("# settings.py"))
            settings.write(block('"QUEUES"').splitlines()[-1])
        self.reader.save("shop/tasks.py", block("# shop/tasks.py") + block("def welcome") +
                         block("# shop/tasks.py, continued") +
                         "resize_image = delete_carts = lambda *args: args\n")
        self.reader.save("muster.yaml", block("# muster.yaml"))
        self.start(block("muster_work").strip())
        code = "from shop.tasks import *\ncount_all(['a b', 'c'])\n" + block(".enqueue(")
        self.reader.obey(f"python manage.py shell --no-imports -c {shlex.quote(code)}")
        job = done("resize")
        self.assertEqual((job["result"], job["max_attempts"]), (["cat.png", 800], 6))
        self.assertEqual(done("total")["result"], 3)
        self.reader.obey("muster schedule trigger cleanup")
        self.assertEqual(done("cleanup")["result"], [14])
        self.assertIn("welcomed 7 at attempt 1", self.reader.run(
            """muster submit shop.tasks.welcome '{"kwargs": {"user": 7}}' --queue mail --wait"""))


if __name__ == "__main__":
    if not PYTHON.exists():
        print("skipped: Django 6 is missing; sh tests/integration/sdk/frameworks.sh gets it")
        sys.exit(77)
    main()

"""Overlapping deploys of `muster up` behind a proxy, while an application submits with a spool.

MUSTER_DEPLOYS is their number, and MUSTER_DEPLOY_JOB_S how long the job takes that each one drains.
"""
import os
import sys

from lib.cluster import ADDRESS
from lib.deploy import DeployCase
from lib.main import main
from lib.programs import wait_for
from lib.relay import Link
from lib.sdk import TOP

DEPLOYS = int(os.environ.get("MUSTER_DEPLOYS") or 2)
JOB_S = float(os.environ.get("MUSTER_DEPLOY_JOB_S") or 0)
PYTHON = (sys.executable, "-uB")
HANDLERS = ("--slots=4", "--", *PYTHON, "-m", "muster", "jobs")
JOBS = '''
import os, time, muster

@muster.job
def record(name):
    with open("ran", "a") as file:
        file.write(name + "\\n")

@muster.job
def long(number, seconds):
    end = time.monotonic() + seconds
    record(f"begin-{number}")
    while not os.path.exists(f"gate-{number}"):
        time.sleep(0.02)
    muster.current().steps.run("step", lambda key: record(f"step-{number}"))
    record.submit(f"child-{number}")
    while time.monotonic() < end:
        time.sleep(0.02)
    record(f"end-{number}")
'''
APPLICATION = '''
import itertools, os, time, jobs, muster
for number in itertools.takewhile(lambda _: not os.path.exists("enough"), itertools.count()):
    print(number, "spooled" if jobs.record.submit(str(number)).spooled else "stored")
    time.sleep(0.02)
while muster.spool_status().files:
    time.sleep(0.02)
'''


class Deploys(DeployCase):
    def setUp(self):
        super().setUp()
        self.save_file("jobs.py", JOBS)
        self.save_file("ran", "")
        self.proxy = Link()
        self.addCleanup(self.proxy.close)
        endpoint = self.proxy.to(f"tcp://{ADDRESS}:0")  # redirect() names the port.
        self.cluster.environment.update(
            PYTHONPATH=str(TOP / "client/sdk/python"), MUSTER_SPOOL=str(self.folder / "spool"),
            MUSTER_URL=endpoint.replace("tcp:", "http:"))

    def ran(self):
        return (self.folder / "ran").read_text().split()

    def deploy(self, number, old, application):
        def wait_for_submit(how):
            self.wait_printed(application, how, application.out().count(how) + 1)
        wait_for_submit("stored")
        self.call_api("jobs", {"kind": "jobs.long", "args": {"number": number, "seconds": JOB_S}},
                      Authorization=f"Bearer {self.token}")
        wait_for(lambda: f"begin-{number}" in self.ran(), old.log)
        new = self.launch_until_healthy(*HANDLERS)
        self.proxy.redirect(ADDRESS, new.port)
        wait_for_submit("spooled")
        old.process.terminate()
        self.wait_printed(old, "running jobs? to finish")
        self.save_file(f"gate-{number}", "")
        self.assertEqual(old.wait(JOB_S + 60), 0)
        self.assertIn(f"end-{number}", self.ran())
        return self.wait_ready(new)

    def check_deploys(self):
        up = self.wait_ready(self.launch(*HANDLERS))
        self.proxy.redirect(ADDRESS, up.port)
        application = self.cluster.start("application", [*PYTHON, "-c", APPLICATION],
                                         {"MUSTER_API_TOKEN": self.token})
        for number in range(DEPLOYS):
            up = self.deploy(number, up, application)
        self.save_file("enough", "")
        self.assertEqual(application.wait(), 0, application.log())
        expected = application.out().split()[::2]
        print(len(expected), "submits,", application.out().count("spooled"), "spooled")
        expected += [f"{name}-{number}" for name in ("begin", "step", "child", "end")
                     for number in range(DEPLOYS)]
        wait_for(lambda: set(expected) <= set(self.ran()), lambda: set(expected) - set(self.ran()))
        self.assertEqual(up.stop(), 0)
        self.assertCountEqual(self.ran(), expected)

    def test_on_postgres(self):
        self.use_postgres()
        self.check_deploys()

    def test_on_a_shared_folder(self):
        self.check_deploys()


if __name__ == "__main__":
    main()

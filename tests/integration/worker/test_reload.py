"""Tests `systemctl reload` of the services. A faulty file makes the reload fail with the reason,
and the service keeps running with the old settings."""
import os
import re
import shlex
import subprocess

from lib import wire
from lib.keys import KeyCase
from lib.main import main
from lib.programs import bin_folder, wait_for


class Reload(KeyCase):
    def run_exec_reload(self, unit, files, program):
        """Runs a unit's ExecReload lines in order, up to the first that fails, as systemd does."""
        text = (wire.SOURCE / unit).read_text()
        for line in re.findall(r"^ExecReload=(.+)$", text, re.MULTILINE):
            for place, path in {**files, "/usr/bin": bin_folder()}.items():
                line = line.replace(place, shlex.quote(str(path)))
            done = subprocess.run(shlex.split(line), capture_output=True, text=True,
                                  env={**os.environ, "MAINPID": str(program.pid)})
            if done.returncode:
                return done.stderr
        return None

    def test_the_broker(self):
        settings = self.cluster.folder / "musterd.yaml"
        good = f"key: {self.keys.broker.path}\nkeys: {self.keys.file}\n"

        def reload_service():
            return self.run_exec_reload("broker/package/musterd.service",
                                        {"/etc/muster/musterd.yaml": settings}, self.cluster.broker)

        settings.write_text(good)
        self.assertIsNone(reload_service())
        wait_for(lambda: self.keys.said("keys file"), "the keys file is read")
        settings.write_text(good + "heartbeet: 1s\n")
        self.assertIn("heartbeet", reload_service())
        settings.write_text(good)
        self.keys.write("ann clinet " + "a" * 64 + "\n")
        self.assertIn("did you mean client?", reload_service())
        self.assertEqual(len(self.keys.said("keys file")), 1)

    def test_the_scheduler(self):
        schedules = self.cluster.folder / "schedules.yaml"
        schedules.write_text("schedules: {nightly: {cron: 0 3 * * *, kind: work}}\n")
        scheduler = self.cluster.start_muster("scheduler", "scheduler", schedules,
                                              environment=self.keys.admin.environment())
        scheduler.wait_ready(r"ready entries=1")

        def reload_service():
            return self.run_exec_reload("client/package/muster-scheduler.service",
                                        {"/etc/muster/schedules.yaml": schedules}, scheduler)

        schedules.write_text("schedules: {nightly: {cron: 0 25 * * *, kind: work}}\n")
        self.assertIn("schedules.yaml:1:", reload_service())
        schedules.write_text("schedules: {weekly: {cron: 0 3 * * 1, kind: work}}\n")
        self.assertIsNone(reload_service())
        wait_for(lambda: [one["name"] for one in self.admin.ask("SCHEDULES")[0]["schedules"]]
                 == ["weekly"], "the new file is in force")

    def test_the_alerts(self):
        if not (bin_folder() / "muster-alerts").exists():
            self.skipTest("built without muster-alerts")
        rules = self.cluster.folder / "alerts.yaml"
        rules.write_text("alerts: {a: {on: job.parked, command: 'true'}}\n")
        alerts = self.cluster.start(
            "alerts", [bin_folder() / "muster-alerts", rules,
                       f"--broker={self.cluster.endpoints['frontend']}"],
            self.keys.admin.environment())
        alerts.wait_ready("ready rules=1")

        def reload_service():
            return self.run_exec_reload("client/alerts/package/muster-alerts.service",
                                        {"/etc/muster/alerts.yaml": rules}, alerts)

        self.assertIsNone(reload_service())
        wait_for(lambda: "was reloaded" in alerts.log(), alerts.log)
        rules.write_text("alerts: {a: {on: job.parked}}\n")
        self.assertIn("alerts.yaml:1:", reload_service())


if __name__ == "__main__":
    main()

"""Who may use the HTTP API of `muster up` and `muster dev`, and what they say about it."""
import os
import re
import shutil
import signal
import urllib.error

from lib.deploy import new_token
from lib.keys import Keys
from lib.main import main
from lib.programs import bin_folder
from lib.up import ANY_PORT, UpCase

NOBODY = 65534
PROXY = {"X-Forwarded-Host": "shop.example"}


class Access(UpCase):
    def test_up_refuses_a_proxy_and_names_the_key_in_its_file(self):
        up = self.start("up", "--data=data", *ANY_PORT)
        with self.assertRaises(urllib.error.HTTPError) as refused:
            self.call_api("jobs", **PROXY)
        with refused.exception as answer:
            self.assertEqual(answer.code, 421)
            self.assertIn(b"set `tokens: FILE` under `web`", answer.read())
        self.wait_printed(up, "through a proxy requires a token")

    def test_dev_accepts_a_proxy(self):
        self.start("dev", *ANY_PORT)
        self.assertEqual(self.call_api("queues", **PROXY), [])

    def log_of_a_start(self, **environment):
        up = self.start("up", "--data=data", *ANY_PORT, environment=environment)
        self.assertEqual(up.stop(), 0)
        return up.log()

    def test_tokens_in_the_data_directory_that_are_not_in_use(self):
        self.assertNotIn("token", self.log_of_a_start())
        for file in "data/tokens", "other":
            self.muster("web", "token", "ann", "--role=read", "--tokens", file)
        self.assertRegex(self.log_of_a_start(), "warn .*data/tokens is not in use.* no token")
        self.assertRegex(self.log_of_a_start(MUSTER_WEB_TOKENS="other"),
                         "warn .*data/tokens is not in use.* other")
        self.assertNotIn("not in use", self.log_of_a_start(MUSTER_WEB_TOKENS="./data/tokens"))
        self.assertNotIn("not in use", self.log_of_a_start(MUSTER_WEB_ADMIN_TOKEN=new_token()))

    def test_a_reload_does_not_turn_tokens_on_and_says_so(self):
        up = self.start("up", "--data=data", *ANY_PORT)
        self.muster("web", "token", "ann", "--role=read", "--tokens=data/tokens")
        up.signal(signal.SIGHUP)
        self.wait_printed(up, "tokens is not in use.* restart")

    def test_a_start_without_any_keys_waits_for_one(self):
        keys = Keys(self.cluster)
        keys.write("")
        self.save_file("muster.yaml", "{limits: {}, defaults: {}, schedules: {}}")
        up = self.start_without_waiting("up", "--data=data", *ANY_PORT, environment={
            **keys.admin.environment(), "MUSTERD_KEY": str(keys.broker.path),
            "MUSTERD_KEYS": str(keys.file)})
        self.wait_printed(up, "(?s)nobody can connect.*muster defaults exited.*restarting")
        keys.write()
        up.signal(signal.SIGHUP)
        self.wait_ready(up)

    def test_files_that_a_start_as_root_has_left(self):
        if os.geteuid():
            self.skipTest("only root can run a program as another user")
        shutil.copytree(bin_folder(), self.folder / "bin")
        self.folder.chmod(0o755)
        self.log_of_a_start()
        data = self.folder / "data"
        service = ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups",
                   "bin/muster", "up", "--data=data", *ANY_PORT]
        for file in data, data / "up.lock":
            refused = self.cluster.start("service", service)
            self.assertEqual(refused.wait(), 1)
            self.assertIn(f"{file}: Permission denied (it is owned by user 0, root)", refused.log())
            self.assertNotIn("another directory", refused.log())
            os.chown(data, NOBODY, NOBODY)
        self.paste(re.search("run (chown .*)", refused.log())[1])
        self.wait_ready(self.cluster.start("service", service))

    def test_unknown_variables(self):
        log = self.log_of_a_start(
            MUSTER_WEB_HIDE="password", MUSTER_WEB_TOKEN="sesame", MUSTER_WEB_TIMEOUT="",
            MUSTER_WEB_BASE_PATH="/a", MUSTER_WEB_ADMIN_TOKEN=new_token(),
            MUSTER_WEB_SERVICE_HOST="a", MUSTER_WEB_PORT_7680_TCP="a")  # set by Kubernetes
        self.assertCountEqual(re.findall(r"warn .*variable (\w+);.* a key under `web`", log),
                              ["MUSTER_WEB_HIDE", "MUSTER_WEB_TOKEN"])
        self.assertNotIn("sesame", log)


if __name__ == "__main__":
    main()

"""Projects on one host keep out of each other's jobs. The tests run in a network of their own, in
which the usual ports are free."""
import re
import socket

from lib.main import enter_own_network, main
from lib.programs import bin_folder
from lib.up import ANY_PORT, UpCase

DEFAULT_BROKER = "tcp://127.0.0.1:7670"
DEFAULT_DATA = ".local/state/muster"


class Projects(UpCase):
    def setUp(self):
        super().setUp()
        self.shop, self.blog = self.folder / "shop", self.folder / "blog"
        for project in self.shop, self.blog:
            (project / "src").mkdir(parents=True)

    def error_in(self, project, status, *words, **more):
        command = self.start_without_waiting(*words, cwd=project, **more)
        self.assertEqual(command.wait(), status, command.log())
        return command.log()


class DefaultData(Projects):
    def setUp(self):
        super().setUp()
        self.first = self.start("up", *ANY_PORT, cwd=self.shop)
        self.job = self.post_job()

    def assert_starts_with_the_job(self, project, *options, **more):
        up = self.start("up", *ANY_PORT, *options, cwd=project, **more)
        self.wait_job_state(self.job, "ready")
        self.assertEqual(up.stop(), 0)

    def test_another_directory_is_refused(self):
        for _ in "while the first runs", "after it has stopped":
            for options in (), ("--standby",), ("--only-check",):
                self.assertRegex(self.error_in(self.blog, 2, "up", *ANY_PORT, *options),
                                 f"project in {self.shop}, but this is {self.blog}.* --data DIR")
            self.error_in(self.shop / "src", 2, "up", *ANY_PORT)
            self.error_in(self.shop, 0, "up", "--only-check", *ANY_PORT)
            self.first.stop()
        self.assert_starts_with_the_job(self.shop)

    def test_a_chosen_directory_serves_every_release(self):
        self.first.stop()
        data = str(self.folder / DEFAULT_DATA)
        self.assert_starts_with_the_job(self.blog, "--data", data)
        self.assert_starts_with_the_job(self.blog, environment={"MUSTERD_DATA": data})
        self.save_file("blog/muster.yaml", f"broker: {{data: {data}}}")
        self.assert_starts_with_the_job(self.blog)
        self.assert_starts_with_the_job(self.shop)

    def test_a_project_that_has_moved(self):
        self.first.stop()
        moved = self.shop.rename(self.folder / "the shop")
        way_out = re.search(r"moved, delete (\S+)\. ", self.error_in(moved, 2, "up", *ANY_PORT))[1]
        self.shop.symlink_to(moved)
        self.assert_starts_with_the_job(self.shop)
        self.shop.unlink()
        self.paste(f"rm {way_out}")  # The data of 0.6.0 lacks the file too.
        self.error_in(self.blog, 0, "up", "--only-check", *ANY_PORT)
        self.assert_starts_with_the_job(moved)
        self.assertIn(f"project in {moved},", self.error_in(self.blog, 2, "up", *ANY_PORT))

    def test_a_standby_takes_over(self):
        standby = self.start_without_waiting("up", "--standby", *ANY_PORT, cwd=self.shop)
        self.wait_printed(standby, "muster web: standby")
        self.first.stop()
        self.wait_ready(standby)
        self.wait_job_state(self.job, "ready")


class StoppedDev(Projects):
    def setUp(self):
        if len(socket.if_nameindex()) > 1:
            self.skipTest("needs a network namespace of its own")
        super().setUp()

    def start_musterd(self):
        self.cluster.start("musterd", [bin_folder() / "musterd", "--data=jobs"]).wait_ready("ready")

    def assert_shop_is_refused(self):
        for words in (["submit", "work"], ["health"], ["monitor"], ["scheduler"],
                      ["web", *ANY_PORT], ["alerts", "rules.yaml"]):
            self.assertRegex(self.error_in(self.shop / "src", 4, *words),
                             f"`muster dev` is not running in {self.shop},.* --broker")

    def test_it_used_another_address(self):
        self.start_musterd()
        for options in ("--data=../elsewhere",), ():
            self.start("dev", *ANY_PORT, *options, cwd=self.shop).stop()
            self.assert_shop_is_refused()
        self.error_in(self.blog, 0, "queues")

    def test_the_default_broker_belongs_to_another_directory(self):
        self.start("dev", cwd=self.shop).stop()
        for command, project in ("dev", self.blog), ("up", self.blog), ("dev", self.folder):
            other = self.start(command, cwd=project)
            self.assert_shop_is_refused()
            self.assertEqual(self.call_api("jobs")["jobs"], [])
            other.stop()

    def test_it_could_not_start(self):
        self.start("dev", cwd=self.blog)
        self.assertIn("is in use", self.error_in(self.shop, 1, "dev"))
        self.assert_shop_is_refused()

    def test_a_muster_up_beside_that_of_another_directory(self):
        self.start("up", "--data=data", cwd=self.blog)
        self.start("up", "--data=data", *ANY_PORT, cwd=self.shop)
        own = re.search(r"--broker (\S+),", self.error_in(self.shop, 4, "submit", "work"))[1]
        self.error_in(self.shop, 0, "submit", "work", "--broker", own)
        self.assertEqual(len(self.call_api("jobs")["jobs"]), 1)
        self.error_in(self.blog, 0, "queues")

    def test_what_names_a_broker_or_needs_none(self):
        self.start("dev", *ANY_PORT, cwd=self.shop).stop()
        self.start_musterd()
        self.save_file("shop/rules.yaml", "alerts: {a: {on: job.parked, command: 'true'}}")
        for words in (["queues", "--broker", DEFAULT_BROKER], ["schedule", "next", "@daily"],
                      ["web", "--help"], ["alerts", "check", "rules.yaml"],
                      ["web", "token", "ann", "--role=read", "--tokens=tokens"]):
            self.error_in(self.shop, 0, *words)
        self.error_in(self.shop, 0, "queues", environment={"MUSTER_BROKER": DEFAULT_BROKER})
        web = self.start_without_waiting("web", "--broker", DEFAULT_BROKER, cwd=self.shop)
        self.wait_printed(web, "muster web: ready")
        self.start("dev", *ANY_PORT, cwd=self.shop)
        self.error_in(self.shop, 0, "queues")

    def test_its_own_muster_up(self):
        self.start("dev", *ANY_PORT, cwd=self.shop).stop()
        up = self.start("up", *ANY_PORT, cwd=self.shop)
        self.error_in(self.shop, 0, "health")
        up.stop()
        self.start("up", cwd=self.shop)
        self.error_in(self.shop / "src", 0, "queues")

    def test_a_plain_broker_at_its_address(self):
        """The README's tour starts one in the directory of the tutorial."""
        self.start("dev", cwd=self.shop).stop()
        self.start("dev", *ANY_PORT, cwd=self.blog)
        self.start_musterd()
        self.error_in(self.shop, 0, "submit", "work")


if __name__ == "__main__":
    enter_own_network()
    main()

"""Projects on one host keep out of each other's jobs. The tests run in a network of their own, in
which the usual ports are free."""
import re

from lib.main import enter_own_network, main
from lib.up import ANY_PORT, UpCase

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


if __name__ == "__main__":
    enter_own_network()
    main()

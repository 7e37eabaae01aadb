"""Commands reach the `muster dev` of the project that they are run in."""
import json

from lib.main import main
from lib.programs import bin_folder
from lib.up import ANY_PORT, UpCase
from lib.web import READY


class Projects(UpCase):
    def setUp(self):
        super().setUp()
        self.devs = {}
        for name in "shop", "blog", "shop/admin":
            (self.folder / name / "src").mkdir(parents=True)
            self.devs[name] = self.start("dev", *ANY_PORT, cwd=self.folder / name)
            self.post_job(name)

    def start_in(self, folder, *words, **environment):
        return self.cluster.start("command", [bin_folder() / "muster", *words],
                                  {"MUSTER_BROKER": "", **environment}, cwd=self.folder / folder)

    def kinds_listed_in(self, folder, *options, **environment):
        command = self.start_in(folder, "--json", "list", *options, **environment)
        self.assertEqual((command.wait(), command.log()), (0, ""))
        return [job["kind"] for job in json.loads(command.out())]

    def test_the_nearest_project_is_used(self):
        for name in self.devs:
            self.assertEqual(self.kinds_listed_in(name), [name])
            self.assertEqual(self.kinds_listed_in(f"{name}/src"), [name])
        self.assertEqual(self.start_in("blog", "submit", "more").wait(), 0)
        self.assertEqual(self.kinds_listed_in("blog"), ["blog", "more"])
        self.devs["shop/admin"].stop()
        self.assertEqual(self.start_in("shop/admin", "list").wait(), 4)
        self.assertEqual(self.kinds_listed_in("shop"), ["shop"])

    def test_an_option_or_the_variable_comes_first(self):
        self.cluster.start_broker()
        self.submit("other")
        other = self.cluster.endpoints["frontend"]
        self.assertEqual(self.kinds_listed_in("blog", "--broker", other), ["other"])
        self.assertEqual(self.kinds_listed_in("blog", MUSTER_BROKER=other), ["other"])
        self.save_file("blog/web.yaml", f'broker: "{other}"')
        for options, kind in ((), "blog"), (("--config=web.yaml",), "other"):
            self.url = self.start_in("blog", "web", *ANY_PORT, *options).wait_ready(READY)[1]
            self.assertEqual([job["kind"] for job in self.call_api("jobs")["jobs"]], [kind])

    def test_two_in_one_directory_are_not_guessed_at(self):
        self.start("dev", "--data=second", *ANY_PORT, cwd=self.folder / "blog")
        command = self.start_in("blog", "keygen", "ann")  # It does not connect to any broker.
        self.assertEqual(command.wait(), 0)
        self.assertIn("more than one `muster dev`", command.log())


if __name__ == "__main__":
    main()

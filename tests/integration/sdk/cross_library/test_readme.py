"""The README's job works as it stands there, and so does the guides' installation with npm."""
import pathlib
import re
import tempfile
import unittest

from lib import sdk
from lib.main import main
from lib.pages import TOP, Reader, readme_blocks
from lib.programs import wait_for

PAGES = ("docs/typescript.md", "docs/examples/nextjs/README.md")
MAC = 'Object.defineProperties(process, {platform: {value: "darwin"}, arch: {value: "arm64"}});'


class Jobs(unittest.TestCase):
    def setUp(self):
        self.reader = Reader()
        self.addCleanup(lambda: self.assertFalse(self.reader.close()))
        for code in readme_blocks("A job in your application"):
            self.reader.save_file(re.match("// (.*)", code)[1], code)

    def test_typescript_succeeds_at_the_second_attempt(self):
        start, submit = re.findall("`(npx [^`]*)`", (TOP / "README.md").read_text("utf-8"))
        self.reader.install_library_and_start(start)
        self.assertEqual(self.reader.run_in_shell(submit.replace("npx tsx", "node --import tsx")),
                         "Hello, Ada\n")
        wait_for(lambda: re.search("completed greet.*attempt 2", self.reader.programs[-1].out()),
                 "the second attempt")


class Installation(unittest.TestCase):
    def test_installed_project_also_installs_on_a_mac(self):
        packages = sdk.pack_tarballs()[0].parent
        for page in PAGES:
            with self.subTest(page), tempfile.TemporaryDirectory() as folder:
                lines = re.findall(r"^(?:mkdir|npm) .*vendor.*",
                                   (TOP / page).read_text(encoding="utf-8"), re.M)
                # These two packages would need a registry.
                script = re.sub(r" (tsx|zod)\b", "", "\n".join(lines))
                project = pathlib.Path(folder)
                (project / "package.json").write_text("{}")
                (project / "mac.cjs").write_text(MAC)
                sdk.run_for_stdout("env", "npm_config_offline=true", "npm_config_audit=false", "sh",
                                   "-ec",
                                   script.replace("/path/to/muster/build/packages",
                                                  f"'{packages}'"),
                                   cwd=project)
                sdk.run_for_stdout("env", "MUSTER_BIN=", "node_modules/.bin/muster", "--version",
                                   cwd=project)
                sdk.run_for_stdout("env", "NODE_OPTIONS=--require ./mac.cjs", "npm", "ci",
                                   "--offline",
                                   "--no-audit", cwd=project)
                self.assertEqual([path.name for path in project.glob("node_modules/muster*")],
                                 ["muster-jobs"])


if __name__ == "__main__":
    main()

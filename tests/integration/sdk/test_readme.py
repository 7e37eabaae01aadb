"""The README's job in TypeScript works as it stands there, and so does its installation."""
import pathlib
import re
import tempfile
import unittest

from lib import sdk
from lib.main import main
from lib.pages import FENCED, TOP, Reader
from lib.programs import wait_for

PAGES = ("README.md", "docs/typescript.md", "docs/examples/nextjs/README.md")
MAC = 'Object.defineProperties(process, {platform: {value: "darwin"}, arch: {value: "arm64"}});'


class Readme(unittest.TestCase):
    def test_job_succeeds_at_the_second_attempt(self):
        text = (TOP / "README.md").read_text(encoding="utf-8")
        reader = Reader()
        self.addCleanup(lambda: self.assertFalse(reader.close()))
        for language, code in FENCED.findall(text):
            if language == "ts":
                reader.save_file(re.match("// (.*)", code)[1], code)
        reader.install_library_and_start(text)
        submit = re.search(r"^npx tsx (\S+)", text, re.M)[1]
        self.assertEqual(reader.run_in_shell(f"node --import tsx {submit}"), "Hello, Ada\n")
        wait_for(lambda: re.search("completed greet.*attempt 2", reader.programs[-1].out()),
                 "the second attempt")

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

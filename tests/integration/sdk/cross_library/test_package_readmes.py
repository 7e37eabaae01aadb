"""Each library's package shows how to install it, a first job that works, and where the manual is.
release/gate.py runs the install commands against registries."""
import email
import pathlib
import re
import shutil
import tempfile
import unittest
import zipfile

from lib import sdk
from lib.main import main
from lib.pages import FENCED, TOP, Reader

REPOSITORY = "https://git.test/muster"
VERSION = sdk.run_for_stdout("sh", sdk.PACKAGE / "version.sh").strip()
# What rubygems.org does with a description that has such a heading.
RENDER_DESCRIPTION = """
description = Gem::Package.new(ARGV[0]).spec.description
abort "not RDoc" unless description.match?(/^==+ [A-Z]/)
puts RDoc::Markup::ToHtml.new(RDoc::Options.new.tap { _1.pipe = true }).convert(description)
"""


class Readmes(unittest.TestCase):
    def setUp(self):
        self.reader = Reader()
        self.addCleanup(lambda: self.assertFalse(self.reader.close()))
        self.packages = pathlib.Path(tempfile.mkdtemp(prefix="muster readmes "))
        self.addCleanup(shutil.rmtree, self.packages)

    def pack(self, script):
        sdk.run_for_stdout("env", "MUSTER_PUBLIC=yes", f"MUSTER_REPOSITORY={REPOSITORY}", "sh",
                           TOP / "client/sdk" / script, self.packages)
        [package] = self.packages.iterdir()
        return package

    def follow(self, readme, install):
        """Checks the install command and the links, and saves the files. Returns the commands that
        start muster and submit the job."""
        self.assertIn(f"({REPOSITORY}/blob/v{VERSION}/docs/README.md)", readme)
        self.assertNotRegex(readme, r"\]\((?!https://)|local build")
        first, *files, start, submit = (code for _, code in FENCED.findall(readme))
        self.assertEqual(first.strip(), install)
        for code in files:
            self.reader.save_file(re.match("(?://|#) (.*)", code)[1], code)
        return start.strip(), submit.strip()

    def test_a_local_build_warns_of_the_registry_and_has_no_dead_links(self):
        for language in "typescript", "ruby", "python":
            readme = sdk.run_for_stdout("env", "MUSTER_PUBLIC=", "MUSTER_REPOSITORY=", "sh",
                                        sdk.PACKAGE / "readme.sh", language)
            self.assertIn("## Install\n\nThis is a local build.", readme)
            self.assertIn("(`docs/README.md` in muster's repository)", readme)
            self.assertNotIn("](", readme)

    def test_npm(self):
        sdk.skip_without_node_tools()
        readme = sdk.run_for_stdout("tar", "-xOf", self.pack("typescript/scripts/pack.sh"),
                                    "package/README.md")
        start, submit = self.follow(readme, "npm install muster-jobs tsx")
        self.reader.install_library_and_start(start)
        self.assertEqual(self.reader.run_in_shell(submit.replace("npx tsx", "node --import tsx")),
                         "Hello, Ada\n")

    @unittest.skipUnless(shutil.which("ruby"), "ruby is not installed")
    def test_gem(self):
        gem = self.pack("ruby/pack.sh")
        sdk.run_for_stdout("gem", "unpack", gem, cwd=self.packages)
        readme = (self.packages / gem.stem / "README.md").read_text(encoding="utf-8")
        start, submit = self.follow(readme, "bundle add muster-jobs")
        self.assertEqual(self.reader.run_with_source_library("Ruby", start, submit), "Hello, Ada\n")

        page = sdk.run_for_stdout("ruby", "-r", "rubygems/package", "-r", "rdoc",
                                  "-e", RENDER_DESCRIPTION, gem)
        shown = "".join(re.findall("<pre><code>(.*?)</code></pre>", page, re.S))
        for _, code in FENCED.findall(readme):
            self.assertIn(code, shown.replace("&quot;", '"'))
        self.assertEqual(re.findall(r'href="(https:.*?)"', page),
                         re.findall(r"\]\((.*?)\)", readme))

    def test_wheel(self):
        with zipfile.ZipFile(self.pack("python/pack.sh")) as wheel:
            metadata = email.message_from_bytes(
                wheel.read(f"muster_jobs-{VERSION}.dist-info/METADATA"))
        self.assertEqual(metadata["Description-Content-Type"], "text/markdown")
        start, submit = self.follow(metadata.get_payload(), "pip install muster-jobs")
        self.assertEqual(self.reader.run_with_source_library("Python", start, submit),
                         "Hello, Ada\n")


if __name__ == "__main__":
    main()

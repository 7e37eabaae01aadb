"""Tests client/package/publish.sh with fakes of the registries' tools, which record each upload.
gate.py runs the step for npm with the real npm."""
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

from lib import sdk
from lib.main import main

VERSION = sdk.run_for_stdout("sh", sdk.PACKAGE / "version.sh").strip()
TOOL = r"""#!/bin/sh
has() { grep -qxF -- "$1" "$UPLOADS"; }
add() { [ "$1" != "${FAILING:-}" ] && echo "$1" >>"$UPLOADS"; }
case "${0##*/} $1 $2" in
"gh release view") has draft || { echo "${GH_ERROR:-release not found}" >&2 && exit 1; }
    if has release; then echo false; else echo true; fi ;;
"gh release download") cat "$UPLOADS.sums" ;;
"gh release create") cat >"$UPLOADS.notes" && add draft ;;
"gh release upload") ! has release && shift 4 && ls "$@" >"$UPLOADS.assets" &&
    cp "$1" "$UPLOADS.sums" ;;
"gh release edit") add release ;;
"npm view"*) has "./${2%@*}-${2#*@}.tgz" && echo "${2#*@}" ;;
"npm publish"* | "gem push"*) add "$2" ;;
"gem fetch"*) file=$(echo "$2-$4-$6.gem" | sed s/-ruby//) && has "$file" && : >"$file" ;;
"twine upload"*) shift 3 && for file; do has "$file" || add "$file" || exit; done ;;
"docker manifest inspect") has "$3" ;;
"docker manifest push") has "$4" || add "$4" ;;
"docker load"*) [ -e "$3" ] ;;
esac
"""
FILES = [name.replace("V", VERSION) for name in (
    "./muster-jobs-linux-arm64-V.tgz", "./muster-jobs-linux-x64-V.tgz", "./muster-jobs-V.tgz",
    "./muster_jobs-V-py3-none-manylinux_2_17_x86_64.whl", "./muster_jobs-V-py3-none-any.whl",
    "muster-jobs-V-aarch64-linux.gem", "muster-jobs-V-x86_64-linux.gem", "muster-jobs-V.gem")]
ONLY_ATTACHED = [f"muster-{VERSION}-linux-x86_64.tar.gz", f"musterd_{VERSION}-1+2_amd64.deb",
                 f"libmuster0_{VERSION}-1+2_amd64.deb"]
MANIFEST = '{"repository": {"url": "git+https://git.test/muster.git"}}'
EVERYTHING = ["draft", *FILES, "image:latest", f"image:{VERSION}", "release"]


class Publish(unittest.TestCase):
    def setUp(self):
        self.top = pathlib.Path(tempfile.mkdtemp(prefix="muster publish "))
        self.addCleanup(shutil.rmtree, self.top)
        for name in "CMakeLists.txt", "CHANGELOG.md":
            shutil.copy(sdk.TOP / name, self.top)
        shutil.copytree(sdk.PACKAGE, self.top / "client/package")
        (self.top / "tools").mkdir()
        for name in "gh", "npm", "gem", "twine", "docker":
            (self.top / "tools" / name).write_text(TOOL)
            (self.top / "tools" / name).chmod(0o755)
        (self.top / "uploads").touch()
        (self.top / "packages").mkdir()
        self.sh(f"""
            git -C .. init -q
            git -c user.name=a -c user.email=a@a.test -c commit.gpgsign=false commit -q \\
                --allow-empty -m release
            git tag v{VERSION}
            touch {" ".join(FILES + ONLY_ATTACHED)}""")
        self.make_fake_packages(MANIFEST)

    def sh(self, script):
        sdk.run_for_stdout("sh", "-ec", script, cwd=self.top / "packages")

    def make_fake_packages(self, manifest):
        self.sh(f"""
            mkdir -p package && echo '{manifest}' >package/package.json
            tar -czf muster-jobs-{VERSION}.tgz package
            sha256sum *muster* >SHA256SUMS
            for target in x86_64 aarch64 alpine; do cp SHA256SUMS passed-$target; done
            touch image-x86_64.tar image-aarch64.tar""")

    def publish(self, **more):
        settings = {"PATH": f"{self.top}/tools:{os.environ['PATH']}", "MUSTER_IMAGE": "image",
                    "UPLOADS": str(self.top / "uploads"), **more}
        return subprocess.run(["sh", "client/package/publish.sh", "packages"], cwd=self.top,
                              env=os.environ | settings, capture_output=True, text=True,
                              check=False)

    def recorded_uploads(self):
        return (self.top / "uploads").read_text().splitlines()

    def assertRefused(self, words, **more):
        done = self.publish(**more)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn(words, done.stderr)
        self.assertEqual(self.recorded_uploads(), [])

    def test_programs_go_before_their_library_and_the_release_goes_last(self):
        for _ in range(2):
            done = self.publish()
            self.assertEqual((done.returncode, self.recorded_uploads()), (0, EVERYTHING),
                             done.stderr)
        notes = (self.top / "uploads.notes").read_text()
        section = (sdk.TOP / "CHANGELOG.md").read_text().split(f"\n## {VERSION}\n")[1]
        self.assertEqual(notes.replace(f"https://git.test/muster/blob/v{VERSION}/", "").strip(),
                         section.split("\n## ")[0].strip())
        self.assertIn(f"](https://git.test/muster/blob/v{VERSION}/docs/", notes)
        self.assertNotRegex(notes, r"(?m)^## |\]\(docs")

    def test_every_package_is_attached_with_its_checksum(self):
        self.assertEqual(self.publish().returncode, 0)
        packages = [name.removeprefix("./") for name in FILES + ONLY_ATTACHED]
        self.assertCountEqual((self.top / "uploads.assets").read_text().split(),
                              ["SHA256SUMS", *packages])
        self.assertCountEqual((self.top / "uploads.sums").read_text().split()[1::2], packages)

    def test_a_second_run_goes_on_where_the_first_failed(self):
        for count, failing in enumerate(EVERYTHING):
            self.assertNotEqual(self.publish(FAILING=failing).returncode, 0, failing)
            self.assertEqual(self.recorded_uploads(), EVERYTHING[:count])
        self.assertEqual((self.publish().returncode, self.recorded_uploads()), (0, EVERYTHING))

    def test_two_builds_are_never_mixed(self):
        self.publish(FAILING=FILES[1])
        self.make_fake_packages(MANIFEST.replace("{", '{"other": 1, ', 1))
        self.assertIn("another build", self.publish().stderr)
        self.assertEqual(self.recorded_uploads(), ["draft", FILES[0]])

    def test_an_error_is_not_taken_for_a_missing_release(self):
        self.assertRefused("no connection", GH_ERROR="no connection")

    def test_nothing_is_published_unless_all_is_ready(self):
        for change, words in [
                ("echo other packages >passed-alpine", "gate on alpine"),
                ("rm passed-aarch64", "gate on aarch64"),
                (f"echo >>{FILES[0]}", "have changed"),
                ("touch OUTDATED", "security updates"),
                (f"git tag -d v{VERSION}", "lacks the tag"),
                ("echo >../CHANGELOG.md", "CHANGELOG.md has no section")]:
            self.sh(change)
            self.assertRefused(words)

    def test_it_needs_the_addresses_of_the_image_and_the_repository(self):
        self.assertRefused("MUSTER_IMAGE", MUSTER_IMAGE="")
        self.make_fake_packages("{}")
        self.assertRefused("MUSTER_REPOSITORY")


if __name__ == "__main__":
    main()

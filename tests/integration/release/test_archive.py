"""Runs the files of the archive and the image in a root directory that has only a shell, and glibc
unless the programs are static. Exits with 77 (skipped) if this user may not create a mount
namespace."""
import os
import pathlib
import shutil
import subprocess
import sys

from lib import sdk
from lib.main import main
from lib.programs import wait_for
from lib.up import ANY_PORT, UpCase

UNSHARE = ["unshare", "--mount", *(["--map-root-user"] if os.geteuid() else [])]
ENTER = """mount --rbind /proc root/proc && mount --rbind /dev root/dev &&
    PATH=$PATH:/usr/sbin:/usr/local/bin exec chroot root "$@" """
GLIBC = ("libm.so.6", "libdl.so.2", "libpthread.so.0", "librt.so.1", "libresolv.so.2")


def copy_shell_and_glibc(root):
    loaded = subprocess.check_output(["ldd", "/bin/sh"], text=True).split()
    paths = [pathlib.Path(word) for word in loaded if word.startswith("/")]
    [libc] = [path for path in paths if path.name == "libc.so.6"]
    for path in pathlib.Path("/bin/sh"), *paths, *map(libc.with_name, GLIBC):
        copy = root / path.relative_to("/")
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(path, copy)


class Archive(UpCase):
    def make_minimal_root(self):
        root = self.folder / "root"
        for folder in "proc", "dev", "tmp":
            (root / folder).mkdir(parents=True)
        bundle = sdk.ensure_program_bundle()
        if "static" in (bundle / "platform").read_text():
            (root / "bin").mkdir()
            shutil.copy("/bin/busybox", root / "bin/sh")  # Debian's busybox-static
        else:
            copy_shell_and_glibc(root)
        sdk.run_for_stdout("sh", sdk.PACKAGE / "prefix.sh", bundle, root / "usr/local")

    def test_every_part_runs_and_knows_time_zones(self):
        self.make_minimal_root()
        self.save_file("root/muster.yaml", """
worker: {exec: {work: echo 7, bad: exit 65, tick: echo >/tmp/ticked}}
schedules:
  noon: {cron: "0 12 * * *", timezone: Asia/Kolkata, kind: work}
  often: {every: 1s, kind: tick}
alerts: {parked: {on: job.parked, command: "echo >/tmp/told"}}
""")
        self.wait_ready(self.cluster.start(
            "up", [*UNSHARE, "sh", "-c", ENTER, "sh", "muster", "up", "--data=/data", *ANY_PORT]))
        self.assertEqual(self.run_for_result(), 7)
        self.assertIn("T06:30:00", str(self.call_api("schedules")))
        self.post_job("bad")
        wait_for((self.folder / "root/tmp/told").exists, "the alert")
        wait_for((self.folder / "root/tmp/ticked").exists, "the scheduled job")


if __name__ == "__main__":
    if subprocess.run([*UNSHARE, "true"], capture_output=True, check=False).returncode:
        print("skipped: this user may not make a mount namespace")
        sys.exit(77)
    sys.argv[1:2] = [os.environ.get("PLAIN_PROGRAMS") or sys.argv[1]]
    main()

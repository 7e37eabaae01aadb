"""The Debian packages on a bare Debian 12, in a container: installed, used by hand, then started by
systemd after a restart, upgraded, removed and purged. Then the steps of docs/install.md.

BUILT_PACKAGES names a folder that `./run package` has filled already.
Exit 77: no Docker engine answers, or it has no such image."""
import os
import pathlib
import re
import subprocess
import sys
import unittest

from lib.main import main
from lib.pages import FENCED
from lib.programs import wait_for

TOP = pathlib.Path(__file__).resolve().parents[3]
IMAGE = "debian:bookworm-slim"
# Its first process is systemd, once that is installed.
INIT = "[ -x /sbin/init ] && exec /sbin/init; exec sleep infinity"
# What systemd needs of a container: its folders for what lasts until the next start, and cgroups.
FOR_SYSTEMD = ["--tmpfs=/run", "--tmpfs=/run/lock", "--cgroupns=host",
               "--volume=/sys/fs/cgroup:/sys/fs/cgroup", "--cap-add=SYS_ADMIN",
               "--security-opt=seccomp=unconfined", "--security-opt=apparmor=unconfined"]
APT = ("DEBIAN_FRONTEND=noninteractive apt-get -q -o Acquire::Retries=3 "
       "-o DPkg::Options::=--force-unsafe-io")
SERVICES = ("musterd", "muster-worker", "muster-scheduler", "muster-web", "muster-alerts")
# The image has no curl.
READY = r"""bash -c 'exec 3<>/dev/tcp/127.0.0.1/7680 &&
    printf "GET /readyz HTTP/1.0\r\nHost: localhost\r\n\r\n" >&3 && grep -q "^HTTP/1.. 200" <&3'"""
PAGE = (TOP / "docs/install.md").read_text(encoding="utf-8")
# The page's three hosts are all this container.
HOSTS = [f"--add-host={name}.example:127.0.0.1" for name in ("broker", "web", "worker")]
ON_ONE_HOST = f"""set -e; cd /packages; scp() {{ :; }}; apt() {{ {APT} -y "$@"; }}\n"""
# Accepts the alerts instead of Slack.
HOOK = r"""use IO::Socket; $| = 1; $/ = "}]}";
    $server = IO::Socket::INET->new(LocalAddr => "127.0.0.1:9099", Listen => 5);
    while ($peer = $server->accept) {
        print scalar <$peer>; print $peer "HTTP/1.0 200 OK\r\n\r\nok"; close $peer }"""


def docker(*words, timeout=300):
    return subprocess.run(["docker", *words], capture_output=True, text=True, timeout=timeout,
                          check=False, stdin=subprocess.DEVNULL)


def blocks(heading, language, page=PAGE):
    """The code in a section of the page."""
    section = page.split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return [text for one, text in FENCED.findall(section) if one == language]


def why_not():
    """What is missing for this test, or None."""
    try:
        if docker("version", timeout=20).returncode:
            return "no Docker engine answers"
    except (OSError, subprocess.TimeoutExpired):
        return "there is no Docker engine"
    if docker("image", "inspect", IMAGE).returncode and docker("pull", IMAGE).returncode:
        return f"there is no image {IMAGE}, and none can be pulled"
    return None


class Package(unittest.TestCase):
    def build_packages(self):
        """Returns their folder."""
        build = subprocess.run([TOP / "run", "package"], capture_output=True, text=True,
                               env={**os.environ, "MUSTER_DEPS": "skip"}, check=False)
        self.assertEqual(build.returncode, 0, build.stdout[-3000:] + build.stderr)
        return str(TOP / "build/packages")

    def setUp(self):
        packages = os.environ.get("BUILT_PACKAGES") or self.build_packages()
        started = docker("run", "--detach", *FOR_SYSTEMD, *HOSTS, IMAGE, "sh", "-c", INIT)
        self.assertEqual(started.returncode, 0, started.stderr)
        self.container = started.stdout.strip()
        self.addCleanup(docker, "rm", "--force", "--volumes", self.container)
        copied = docker("cp", packages, f"{self.container}:/packages")
        self.assertEqual(copied.returncode, 0, copied.stderr)

    # ---- in the container ----

    def run_in(self, command):
        return docker("exec", self.container, "sh", "-c", command)

    def sh(self, command):
        """What a command prints; it must succeed."""
        done = self.run_in(command)
        self.assertEqual(done.returncode, 0, f"{command}\n{done.stdout[-3000:]}{done.stderr}")
        return done.stdout

    def wait_until(self, command):
        wait_for(lambda: self.run_in(command).returncode == 0, command, timeout=60)

    def count_words(self):
        self.assertEqual(self.sh("muster submit word.count '\"to be or not to be\"' --wait"), "6\n")

    def states(self, what):
        """What systemctl says of each service: is-active or is-enabled."""
        return self.run_in(f"systemctl {what} {' '.join(SERVICES)}").stdout.split()

    def pids(self):
        return self.sh("systemctl show --property MainPID musterd muster-worker").split()

    # ---- the life of the packages ----

    def test_life(self):
        self.sh(f"{APT} update && {APT} install -y --no-install-recommends /packages/*.deb")
        self.has_pages()
        self.by_hand()
        self.sh(f"{APT} install -y --no-install-recommends systemd-sysv")
        self.sh("rm -f /usr/sbin/policy-rc.d")  # images have it, so that nothing is started
        self.assertEqual(docker("restart", "-t", "0", self.container).returncode, 0)
        if not self.systemd_runs():
            print("skipped: the services, since systemd does not run in this engine's containers")
            self.remove()
            return
        self.by_systemd()
        self.upgrade()
        self.remove()
        self.one_host()
        self.three_hosts()

    def has_pages(self):
        """Small images leave out what is in /usr/share/doc, so it is looked for in the packages."""
        files = self.sh("for package in /packages/*.deb; do dpkg --contents $package; done")
        for file in ("muster/README.md", "muster/CHANGELOG.md", "muster/docs/operations.md",
                     "muster/docs/man/muster.1.md", "muster/docs/examples/serve/",
                     "muster/proto/PROTOCOL.md", "muster-worker/examples/open.conf"):
            self.assertIn(f"/usr/share/doc/{file}", files)

    def by_hand(self):
        self.sh("for program in musterd muster-worker muster muster-web muster-alerts; do "
                "$program --version; done")
        self.sh("cd /tmp && (musterd --data /tmp/data & "
                "muster-worker --exec 'word.count=wc -w' &) >/tmp/log 2>&1")
        self.wait_until("muster stats")
        self.count_words()

    def systemd_runs(self):
        try:
            self.wait_until("systemctl is-system-running --wait | grep -E 'running|degraded'")
        except AssertionError:
            return False
        return True

    def by_systemd(self):
        """The broker is enabled; a worker has no command until it is given one."""
        self.wait_until("systemctl is-active musterd")
        self.assertEqual(self.states("is-enabled"), ["enabled"] + ["disabled"] * 4)
        self.assertNotEqual(self.run_in("systemctl start muster-worker").returncode, 0)
        self.assertIn("/etc/muster/worker.yaml", self.sh("journalctl --unit muster-worker"))
        self.assertEqual(self.sh("systemctl show --property NRestarts muster-worker"),
                         "NRestarts=0\n")
        self.sh("printf 'exec:\\n  word.count: wc -w\\n  user.show: id -un\\n' "
                ">>/etc/muster/worker.yaml")
        self.sh("systemctl enable --now muster-worker muster-scheduler muster-web")
        self.assertEqual(self.states("is-active"), ["active"] * 4 + ["inactive"])
        self.wait_until(READY)
        self.count_words()
        self.assertEqual(self.sh("muster submit user.show --wait"), '"muster-worker"\n')
        self.assertEqual(self.sh("stat -c %U:%a /var/lib/muster"), "muster:700\n")

    def upgrade(self):
        """What runs is started anew, what was disabled stays so, settings stay."""
        before = self.pids()
        self.sh("systemctl disable --now muster-scheduler; dpkg -i /packages/*.deb")
        self.assertFalse(set(before) & set(self.pids()))
        self.assertEqual(self.states("is-active"),
                         ["active", "active", "inactive", "active", "inactive"])
        self.count_words()

    def remove(self):
        """Jobs outlive the packages, also purged ones."""
        self.sh("mkdir -p /var/lib/muster && touch /var/lib/muster/data.mdb")
        names = "musterd muster-worker muster muster-web muster-alerts libmuster0 libmuster-dev"
        self.sh(f"dpkg --remove {names}")
        self.assertEqual(self.run_in("grep -s ^muster /proc/[0-9]*/comm").stdout, "")
        self.assertEqual(self.sh("ls /etc/muster").split(),
                         ["alerts.yaml", "musterd.yaml", "schedules.yaml", "web.yaml",
                          "worker.yaml"])
        self.sh(f"dpkg --purge {names}")
        self.assertEqual(self.sh("find /etc /usr -name '*muster*'"), "")
        self.assertIn("data.mdb", self.sh("ls /var/lib/muster"))

    # ---- docs/install.md ----

    def one_host(self):
        """The archive, and muster up as a service."""
        [unpack] = blocks("The archive", "sh")
        unit, _ = blocks("With systemd", "ini", (TOP / "docs/production.md").read_text())
        self.sh(f"cd /packages && {unpack}")
        self.sh(f"cat >/etc/systemd/system/muster.service <<'EOF'\n{unit}EOF")
        self.sh("useradd deploy && mkdir -p /srv/shop/current && "
                "echo 'worker: {exec: {word.count: wc -w}}' >/srv/shop/current/muster.yaml")
        self.sh("systemctl enable --now muster && systemctl reload muster")
        self.count_words()
        self.sh("systemctl disable --now muster && rm -r /usr/local/bin/muster* /var/lib/muster")

    def three_hosts(self):
        script = "".join(blocks("Three hosts", "sh"))
        self.sh("mount --make-rshared /run")  # as on a host; LoadCredential= needs it
        self.sh(f"perl -e '{HOOK}' >/root/alerts 2>&1 &")
        script = re.sub(r"https://\S+", "http://127.0.0.1:9099/", script)
        said = self.sh(ON_ONE_HOST + script)
        self.assertRegex(said, r"(?s)\nworker-1/.*\ndaily .*\n6\n.* broker\.beat")
        self.assertEqual(self.states("is-active"), ["active"] * 5)
        self.sh("echo '  broken: exit 1' >>/etc/muster/worker.yaml")
        self.sh("systemctl restart muster-worker")
        self.sh("muster --key /etc/muster/root.key --server-key /etc/muster/broker.pub "
                "submit broken --max-attempts 1")
        self.wait_until("grep 'broken in default' /root/alerts")


if __name__ == "__main__":
    missing = why_not()
    if missing:
        print(f"skipped: {missing}")
        sys.exit(77)
    main()

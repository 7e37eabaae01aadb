"""Real users for tests. They are in a copy of /etc that only the test sees, so it can run useradd
and usermod without changing the machine. This needs root."""
import atexit
import contextlib
import functools
import os
import pathlib
import pwd
import re
import shutil
import subprocess
import tempfile
import unittest

from lib.cluster import Cluster
from lib.hosts import PROGRAMS
from lib.programs import LIBC, bin_folder, preload, preload_library, preloaded

CLONE_NEWNS = 0x20000
SERVICE, MEMBER, STRANGER = "jobs", "ada", "mallory"
# The ways in which a system can lack the look-up of a TCP connection's owner.
WITHOUT_LOOKUP = ("no_netlink", "no_inet_diag")


def without_lookup(how=WITHOUT_LOOKUP[0]):
    """The environment for a program that cannot find out who owns a TCP connection."""
    return preload("user_lookup", USER_LOOKUP=how)


def shell(script):
    subprocess.run(["sh", "-ec", script], check=True,
                   env={**os.environ, "PATH": f"{os.environ['PATH']}:/usr/sbin"})


@functools.lru_cache
def enter_own_etc():
    """Returns a folder with the programs, which the users may not reach in the build folder."""
    if os.geteuid() != 0 or LIBC.unshare(CLONE_NEWNS):
        raise unittest.SkipTest("switching users needs root and a mount namespace")
    folder = pathlib.Path(tempfile.mkdtemp(prefix="muster-users-"))
    shell(f"mount --make-rprivate / && mount -t tmpfs -o mode=755 none {folder}")
    atexit.register(shell, f"umount -l {folder} && rmdir {folder}")
    shell(f"cp -a /etc {folder}/etc && mount --bind {folder}/etc /etc")
    for path in (*(bin_folder() / name for name in PROGRAMS), preload_library("user_lookup")):
        if path.exists():
            os.chmod(shutil.copy(path, folder), 0o755)
    os.environ["MUSTER_BIN"] = str(folder)
    return folder


def reset_users():
    """Of the three users, only MEMBER is in the group muster."""
    enter_own_etc()
    shell(f"""sed -Ei '/^({SERVICE}|{MEMBER}|{STRANGER}|muster):/d' /etc/passwd /etc/group
              rm -f /etc/shadow /etc/gshadow
              groupadd muster
              for name in {SERVICE} {MEMBER} {STRANGER}; do useradd --no-log-init -MU $name; done
              usermod -aG muster {MEMBER}""")


def follow_advice(refusal):
    """Runs the command with which a refusal tells STRANGER to join the group."""
    command = re.search(r"`(sudo groupadd .*?)`", refusal)[1].replace("sudo ", "")
    shell(f"USER={STRANGER}; {command}")


def as_user(name, groups="--clear-groups"):
    """The words that run a command as this user."""
    user = pwd.getpwnam(name)
    return ["setpriv", f"--reuid={user.pw_uid}", f"--regid={user.pw_gid}", groups,
            "--pdeathsig=keep"]


@contextlib.contextmanager
def acting_as(name):
    """Sockets that are opened within this block belong to the user."""
    os.seteuid(pwd.getpwnam(name).pw_uid)
    try:
        yield
    finally:
        os.seteuid(0)


class UsersCluster(Cluster):
    """The broker and muster web run as SERVICE, and everything else as root."""

    def __init__(self):
        reset_users()
        super().__init__()
        self.folder.chmod(0o777)

    def placed(self, name, command):
        return [*as_user(SERVICE), *command] if name in ("musterd", "web") else command

    def muster_as(self, user, *words, **more):
        return self.run_command([*as_user(user), *self.muster_command(*words)], **more)

    def lookup_settings(self, **variables):
        """The environment in which a service preloads tests/lib/user_lookup.c."""
        return preloaded(str(bin_folder() / preload_library("user_lookup").name), **variables)

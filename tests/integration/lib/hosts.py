"""Stands in for the hosts of the installation guide. Each has a folder and a loopback address, and
runs the packaged services as their own users, so that a file with the wrong owner has an effect.
Needs root."""
import os
import re
import shutil
import subprocess

from lib.cluster import ADDRESS, Cluster
from lib.pages import SETTINGS, UNITS
from lib.programs import Program, bin_folder

NAMES = ("broker", "standby", "web", "worker")
ADDRESSES = {name: re.sub(r"^127\.\d+", f"127.{40 + at}", ADDRESS) for at, name in enumerate(NAMES)}
USERS = {name: 60001 + at for at, name in enumerate(
    ("muster", "muster-worker", "muster-web", "muster-alerts", "muster-scheduler"))}
PROGRAMS = ("musterd", "muster", "muster-worker", "muster-web", "muster-alerts")
# As with scp, the copies belong to root.
PRELUDE = """set -e; umask 022
scp() { cp "$@" --no-preserve=ownership; }
runuser() { setpriv --reuid="$2" --regid="$2" --clear-groups "${@:4}"; }
"""


def install_programs(cluster: Cluster) -> None:
    """The services' users may not be able to reach the build folder."""
    cluster.folder.chmod(0o755)
    (cluster.folder / "bin").mkdir()
    for name in PROGRAMS:
        shutil.copy(bin_folder() / name, cluster.folder / "bin")
    subprocess.run(["chmod", "-R", "a+rX", cluster.folder / "bin"], check=True)


class Host:
    """`replacements` are applied to all commands, and must cover the ports 7670 to 7672."""

    def __init__(self, cluster: Cluster, name: str, replacements: dict[str, str]) -> None:
        self.cluster, self.name, self.replacements = cluster, name, replacements
        self.root = cluster.folder / name
        self.services: dict[str, Program] = {}
        self.shell_state = ""
        for settings in SETTINGS:
            shutil.copytree(settings, self.root / "etc/muster", dirs_exist_ok=True)
        for folder in "etc/default", "etc/systemd/system", "var/lib", "var/backups":
            (self.root / folder).mkdir(parents=True)
        subprocess.run(["chmod", "-R", "a+rX", self.root], check=True)
        self.environment = {"PATH": f"{cluster.folder}/bin:{os.environ['PATH']}",
                            "HOME": str(self.root / "var/lib/muster")}
        self.default_broker = {"MUSTER_BROKER": self.localize(f"tcp://{name}.example:7670")}

    def localize(self, text: str) -> str:
        text = re.sub(r"(?:(\w+)\.example:)?(/etc/|/var/)",
                      lambda found: f"{self.cluster.folder}/{found[1] or self.name}{found[2]}",
                      text)
        text = re.sub(r"(chown|-o|-u) (muster[\w-]*)",
                      lambda found: f"{found[1]} {USERS[found[2]]}", text)
        for old, new in self.replacements.items():
            text = text.replace(old, new)
        text = text.replace("listen: 0.0.0.0", f"listen: {self.name}.example")
        return re.sub(r"(\w+)\.example\b", lambda found: ADDRESSES[found[1]], text)

    def run(self, script: str) -> str:
        """Runs a page's commands, which must succeed, and returns their output."""
        output = ""
        for part in re.split(r"(?m)^((?:systemctl|apt) .*)\n", script):
            if part.startswith("systemctl"):
                self.systemctl(*part.partition("#")[0].split()[1:])
            elif part.startswith("apt"):
                if "musterd_" in part:  # The package starts its service.
                    self.start("musterd")
            elif part:
                output += self.shell(self.localize(part))
        return output

    def shell(self, script: str) -> str:
        shell = self.cluster.start(f"{self.name}-shell",
                                   ["bash", "-c", PRELUDE + self.shell_state + script],
                                   {**self.environment, **self.default_broker})
        assert shell.wait(60) == 0, f"on {self.name}:\n{script}\n{shell.log()}"
        self.shell_state += "".join(re.findall(r"(?m)^(?:cd|export) .*\n", script))
        return shell.out()

    def systemctl(self, verb: str, *words: str) -> None:
        if "--now" in words:
            verb = "start" if verb == "enable" else "stop"
        for unit in (word for word in words if word != "--now"):
            if verb in ("stop", "restart") and unit in self.services:
                self.services.pop(unit).stop()
            if verb in ("start", "restart") and unit not in self.services:
                self.start(unit)

    def unit_variables(self, unit: str, user: int) -> dict[str, str]:
        """Applies the unit's EnvironmentFile, and the Environment and credentials of drop-ins."""
        files = [*self.root.glob(f"etc/systemd/system/{unit}.service.d/*"),
                 *self.root.glob(f"etc/default/{unit}")]
        text = "".join(file.read_text() for file in files).replace("%d", str(self.root))
        for name, source in re.findall(r"LoadCredential=(\w+):(.*)", text):
            os.chown(shutil.copy(source, self.root / name), user, user)
        defaults = self.default_broker if files else {}
        return {**defaults, **dict(re.findall(r"(MUSTER_\w+)=(\S+)", text))}

    def endpoint_flags(self) -> list[str]:
        """Confines the broker to this host's address. Free ports replace the default ones."""
        settings = (self.root / "etc/muster/musterd.yaml").read_text()
        ports = dict(re.findall(r"(?m)^(\w+): tcp://0\.0\.0\.0:(\d+)", settings))
        return [f"--{name}=tcp://{ADDRESSES[self.name]}:{ports.get(name, '*')}"
                for name in ("frontend", "backend", "feed")]

    def localize_copied_files(self) -> None:
        """Settings that were copied from another host must name this host's files."""
        any_host = re.escape(str(self.cluster.folder)) + r"/\w+(?=/etc/)"
        for file in self.root.glob("etc/**/*"):
            if file.suffix in (".yaml", ".conf"):
                file.write_text(re.sub(any_host, str(self.root), file.read_text()))

    def start(self, unit: str) -> None:
        self.localize_copied_files()
        flags = self.endpoint_flags() if unit == "musterd" else []
        command, state = UNITS[unit]
        user = USERS.get(unit, USERS["muster"])
        folder = self.root / "var/lib" / (state or unit)
        folder.mkdir(mode=0o700, exist_ok=True)
        os.chown(folder, user, user)
        as_user = ["setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups",
                   "--pdeathsig=keep"]
        program = self.cluster.start(
            f"{self.name}-{unit}", [*as_user, *self.localize(command).split(), *flags],
            {**self.environment, **self.unit_variables(unit, user), "STATE_DIRECTORY": str(folder)})
        program.wait_ready(": (ready|standby)")
        self.services[unit] = program

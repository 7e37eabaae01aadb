"""Runs the commands of a page as a reader would type them, and compares their output with the page.

A ```console block has commands after `$ `. A command that stays in the foreground has its own
block, which means its own terminal. Comments do what the text tells the reader to do: `file: NAME`
saves the next block as a file, `append: NAME` adds it to one, `kill: PROGRAM` ends a program, and
`run: COMMAND` runs a command whose output does not matter, with $SOURCE for the folder of the
source. `run` alone runs the commands of the next block, and `log: PROGRAM` looks for its lines in a
program's log or output. Where no output is shown, a command must succeed.

Pages for operators use the endpoints and folders of real hosts. The reader has others instead, and
does what apt, an editor and systemd would do.
"""
import os
import pathlib
import re
import shutil
import signal
import subprocess

from lib import sdk
from lib.cluster import Cluster
from lib.programs import Program, alive, bin_folder, wait_for

TOP = pathlib.Path(__file__).resolve().parents[3]
PART = re.compile(r"^<!-- (?P<how>file|append): (?P<file>\S+) -->\n```\w+\n(?P<text>.*?)^```$|"
                  r"^<!-- kill: (?P<kill>[^\n]+) -->$|^<!-- run: (?P<run>[^\n]+) -->$|"
                  r"^<!-- run -->\n```sh\n(?P<script>.*?)^```$|"
                  r"^<!-- log: (?P<log>[^\n]+) -->\n```\n(?P<lines>.*?)^```$|"
                  r"^```console\n(?P<console>.*?)^```$", re.M | re.S)
FENCED = re.compile(r"^```(\w+)\n(.*?)^```$", re.M | re.S)
STAYS = re.compile(r"(musterd(?! --(check|verify|compact|restore))|muster-worker|build/file_facts|"
                   r"muster[ -](dev|scheduler|monitor|web)(?! token))(?= |$)")
LINE = re.compile(r"^(?:.*\\\n)*.+$", re.M)  # one command of a script, with its continuation lines
COMMAND = re.compile(r"^\$ ((?:.*\\\n)*.*)\n((?:(?!\$ ).*\n)*)", re.M)

# The parts of a command's output that differ between runs.
CHANGES = re.compile(r"""
    \d{4}-\d\d-\d\d(T[\d:.]+(Z|[+-]\d\d:\d\d))? | \d\d:\d\d:\d\d\.\d{3} |  # times
    \b[0-9a-f]{64}\b | \b[0-9a-f]{7}$ |  # keys, commits
    (?:tcp|ipc|http)://\S+ | \b6[0-9a-z]{12}\b | session=\w+ |
    (name|address)=\S+ |  # endpoints, ids
    \b(web-|host)\d\b |  # hosts
    \.\.\. | \d+(\.\d+)?(us|ms|s|m)?\b | \s+""", re.X)

# {language: (its `muster` command, the variable that finds the library, the library's folder)}
SOURCE_LIBRARIES = {
    "Ruby": ('ruby "$SOURCE/client/sdk/ruby/exe/muster"', "RUBYLIB", "client/sdk/ruby/lib"),
    "Python": ("python3 -c 'from muster.cli import main; main()'", "PYTHONPATH",
               "client/sdk/python")}

# What the packages install: {service: (command, folder for its data)}.
UNITS = {path.stem: (re.search("^ExecStart=/usr/bin/(.*)", path.read_text(), re.M)[1],
                     re.search(r"^StateDirectory=(.*)|\Z", path.read_text(), re.M)[1])
         for path in [*TOP.glob("*/package/*.service"), *TOP.glob("*/*/package/*.service")]}
SETTINGS = [*TOP.glob("*/package/etc/muster"), *TOP.glob("*/*/package/etc/muster")]
OTHERS = r"""
apt() { [ "$1" = install ]; }
editor() { printf 'exec:\n  word.count: wc -w\n' >>"$1"; }
runuser() { shift 3; "$@"; }
type jq >/dev/null || jq() { :; }
"""


def readme_blocks(heading):
    """Returns the code blocks in a section of the README."""
    text = (TOP / "README.md").read_text(encoding="utf-8")
    section = text.split(f"\n## {heading}\n")[1].partition("\n## ")[0]
    return [code for _, code in FENCED.findall(section)]


def line_pattern(expected):
    """Returns a regular expression for a line of output, in which times, IDs and numbers match any
    value of their kind."""
    parts, end = [], 0
    for match in CHANGES.finditer(expected):
        text = match[0]
        kind = (r"\s+" if text.isspace() else ".*" if text == "..." else
                r"[\d.]+(us|ms|s|m)?" if re.match(r"^\d+(\.\d+)?\D*$", text) else r"\S+")
        parts += [re.escape(expected[end:match.start()]), kind]
        end = match.end()
    return "".join(parts) + re.escape(expected[end:])


def matches_page(expected, output):
    """Returns whether the output matches what the page shows. A line `...` matches any number of
    lines."""
    lines = [r"(.*\n)*?" if line == "..." else line_pattern(line.rstrip()) + r"\s*\n"
             for line in expected.splitlines()]
    return re.fullmatch("".join(lines), output) is not None


class Reader:
    """Plays a reader who follows a page of the manual, in a temporary folder."""

    def __init__(self):
        self.cluster = Cluster()
        self.folder = self.cluster.folder / "home"
        self.folder.mkdir()
        for settings in SETTINGS:
            shutil.copytree(settings, self.folder / "etc/muster", dirs_exist_ok=True)
        self.instead = {"/var/": f"{self.folder}/var/", "/etc/muster": f"{self.folder}/etc/muster",
                        "install -d -o muster": "install -d", " -g muster": "",
                        "0.0.0.0:7680": "127.0.0.1:*"}
        places = {port: f"ipc://{self.cluster.folder}/{port}"
                  for port in (7670, 7671, 7672, 7770, 7771, 7772)}
        for port, place in places.items():
            self.instead |= {f"tcp://{host}:{port}": place
                             for host in ("0.0.0.0", "127.0.0.1", "broker.example")}
        self.environment = {
            **self.cluster.environment, "SOURCE": str(TOP),
            "PATH": f"{bin_folder()}:{os.environ['PATH']}",
            "MUSTERD_FRONTEND": places[7670], "MUSTERD_BACKEND": places[7671],
            "MUSTERD_FEED": places[7672], "MUSTER_BROKER": places[7670],
            "MUSTER_BACKEND": places[7671], "MUSTER_WEB_LISTEN": "127.0.0.1:*"}
        self.shell = subprocess.Popen(
            ["bash", "--norc"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
            stderr=subprocess.STDOUT, cwd=self.folder, env={**os.environ, **self.environment})
        self.run_in_shell(OTHERS)
        self.programs = []

    def substitute_test_locations(self, command):
        """Returns the command with the page's endpoints and folders replaced by the test's."""
        for text, mine in self.instead.items():
            command = command.replace(text, mine)
        return command

    def close(self):
        self.shell.stdin.close()
        self.shell.wait()
        self.shell.stdout.close()
        wrong = self.cluster.close()
        self.cluster.remove()
        return wrong

    def run_in_shell(self, command):
        """Runs a command to its end, and returns its output."""
        self.shell.stdin.write(f"{self.substitute_test_locations(command)}\necho $'\\036'$?\n")
        self.shell.stdin.flush()
        output = ""
        while (line := self.shell.stdout.readline())[:1] != "\036":
            assert line, f"the shell has ended: {command}"
            output += line
        self.status = int(line[1:])
        return output.replace(f"{self.folder}/var/", "/var/")

    def start(self, command, expected, **variables):
        """Starts a command, and returns its output once the expected lines are there. If the page
        shows no output, any will do."""
        program = Program(f"terminal-{len(self.programs)}",
                          ["bash", "-c", f"exec {self.substitute_test_locations(command)}"],
                          self.cluster.folder, {**self.environment, **variables}, cwd=self.folder)
        self.programs.append(program)
        self.cluster.programs.append(program)
        if command.startswith("muster dev"):  # Other lines may surround the ready line.
            program.wait_ready("muster dev: ready")
        wait_for(lambda: not program.alive() or (matches_page(expected, program.out()) if expected
                                                 else program.out()),
                 lambda: f"{command}: {program.out()}\n{program.tail()}")
        return program.out() if expected else ""

    def run_or_start(self, command):
        """Runs a command whose output does not matter, but which must succeed."""
        service = re.match(r"systemctl (stop|reload|start|enable --now) (\S+)$", command)
        if service:
            call, folder = UNITS[service[2]]
            if service[1] == "stop":
                self.find_program(STAYS.match(call)[0]).stop()
            elif service[1] == "reload":
                self.find_program(STAYS.match(call)[0]).signal(signal.SIGHUP)
            else:
                self.start(call, "",
                           STATE_DIRECTORY=self.substitute_test_locations(f"/var/lib/{folder}"))
        elif STAYS.match(command):
            self.start(command, "")
        else:
            output = self.run_in_shell(command)
            assert self.status == 0, f"{command}: status {self.status}\n{output}"

    def install_library_and_start(self, script):
        """Installs the TypeScript library and tsx, and starts the script's `muster` command."""
        sdk.npm_install_offline(self.folder, sdk.pack_tarballs()[0])
        (self.folder / "node_modules/tsx").symlink_to(sdk.LIBRARY / "node_modules/tsx")
        # npx is left out: it does not forward signals, and a test signals only one process.
        command = re.search(r"^(?:npx --no |node_modules/\.bin/)(muster [^#\n]*)", script, re.M)[1]
        self.start(f"node_modules/.bin/{command} --data data", "")
        url = self.programs[-1].wait_ready("ready url=(.*)")[1]
        self.run_in_shell(f"export MUSTER_URL={url}")

    def run_with_source_library(self, language, start, submit):
        """Starts `muster ...` with the Ruby or Python library in the source, which saves packing
        it. Then runs `submit`, and returns its output."""
        muster, variable, library = SOURCE_LIBRARIES[language]
        env = f"env PYTHONDONTWRITEBYTECODE=1 {variable}='{TOP / library}'"
        start, submit = (one.removeprefix("bundle exec ") for one in (start, submit))
        self.start(f"{env} {start.replace('muster', muster, 1)}", "")
        url = self.programs[-1].wait_ready("ready url=(.*)")[1]
        return self.run_in_shell(f"{env} MUSTER_URL={url} {submit}")

    def find_program(self, name):
        return next(one for one in reversed(self.programs)
                    if one.alive() and f"exec {name}" in one.command[2])

    def send_sigquit(self, name):
        program = self.find_program(name)
        parts = program.tree()
        program.signal(signal.SIGQUIT)
        program.wait()
        wait_for(lambda: not any(map(alive, parts)), f"the end of all parts of {name}")

    def wait_for_log_line(self, name, line):
        """Waits for the line in the program's log, and returns the line. If it never appears,
        returns the whole log, for the failure message."""
        program, found = self.find_program(name), re.compile(f"^{line_pattern(line)}$", re.M)

        def read_normalized_log():
            return (program.log() + program.out()).replace(f"{self.folder}/var/", "/var/")
        try:
            wait_for(lambda: found.search(read_normalized_log()), line)
            return line
        except AssertionError:
            return read_normalized_log()

    def save_file(self, name, text):
        path = self.folder / name
        path.write_text(text, encoding="utf-8")
        if text.startswith("#!"):
            path.chmod(0o755)

    def run_page(self, page):
        """Runs the commands of a page one by one, and yields (command, expected output, output)."""
        for part in PART.finditer(pathlib.Path(page).read_text(encoding="utf-8")):
            if part["how"] == "append":
                with (self.folder / part["file"]).open("a", encoding="utf-8") as file:
                    file.write(part["text"])
            elif part["file"]:
                self.save_file(part["file"], part["text"])
            elif part["kill"]:
                self.send_sigquit(part["kill"])
            elif part["run"]:
                self.run_or_start(part["run"])
            elif part["script"]:
                for command in LINE.findall(part["script"]):
                    self.run_or_start(re.sub(r" +# .*", "", command))
                    yield command, "", ""
            elif part["log"]:
                for line in part["lines"].splitlines():
                    yield part["log"], line + "\n", self.wait_for_log_line(part["log"], line) + "\n"
            else:
                for command, expected in COMMAND.findall(part["console"]):
                    stays = STAYS.match(command)
                    yield command, expected, (self.start(command, expected) if stays
                                              else self.run_in_shell(command))

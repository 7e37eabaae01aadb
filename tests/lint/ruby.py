"""All Ruby: RuboCop's rules, and the library's signatures, which must be sound and fit the code.
A class without a signature must be marked as private."""
import shutil

from sources import Finding, Skip, output
from tools import told

FOLDER = "client/sdk/ruby"


def find_program_or_skip(*names):
    """Returns the first of these programs that is installed, or skips the check. Debian has some of
    Ruby's programs only with the version in their name."""
    for name in filter(shutil.which, names):
        return name
    raise Skip(f"{names[0]} is not installed")


def run_rubocop(tree):
    if not tree.named(".gemspec"):
        return
    files = [*tree.newer(".rb", ".gemspec"), f"{FOLDER}/exe/muster"]
    _, text = output(find_program_or_skip("rubocop"), f"--config={FOLDER}/.rubocop.yml",
                     "--format=emacs", "--cache=false", *files)
    yield from told(tree, "rubocop", text)


def check_signatures(tree):
    if not tree.named(".gemspec"):
        return
    rbs = find_program_or_skip("rbs", "rbs3.1", "rbs3.3")
    status, text = output(rbs, "-r", "logger", "-r", "monitor", "-I", f"{FOLDER}/sig",
                          "validate", "--silent")
    if status:
        yield Finding(f"{FOLDER}/sig/muster.rbs", 1, f"rbs: {text.splitlines()[0]}")
    for script in ("signatures.rb", "api_marks.rb"):
        _, text = output("ruby", "-I", f"{FOLDER}/lib", f"{FOLDER}/test/{script}")
        yield from told(tree, script, text)

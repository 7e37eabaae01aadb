"""The examples that users copy must follow the checklist in docs/production.md."""
import re
import unittest

from lib.main import main
from lib.pages import FENCED, TOP

CHECKLIST = (TOP / "docs/production.md").read_text()
[STOP_SECONDS] = set(re.findall(r"(?:TimeoutStopSec=|stop_grace_period: )(\d+)", CHECKLIST))
EVENT = r"(?:job|queue|schedule|broker)\.\w+"
PATTERNS = ("README.md", "docs/*.md", "docs/*/*.md", "docs/examples/*/*.md",
            "docs/examples/*/*.yaml", "compose/**/*.md", "compose/**/*.y*ml",
            "*/package/*.service", "client/*/package/etc/muster/*")
TEXTS = {str(path.relative_to(TOP)): path.read_text()
         for pattern in PATTERNS for path in TOP.glob(pattern)}


def examples(pattern: str) -> list[tuple[str, str]]:
    """Returns the file's name and the text of each file or code block that matches."""
    found = []
    for name, text in TEXTS.items():
        blocks = [code for _, code in FENCED.findall(text)] if name.endswith(".md") else [text]
        found += [(name, code) for code in blocks if re.search(pattern, code)]
    assert found, f"no example matches {pattern}"
    return found


class Examples(unittest.TestCase):
    def test_alert_rules_are_complete_or_link_to_the_complete_ones(self) -> None:
        self.assertIn("(alerts.md#recommended-rules)", CHECKLIST)
        recommended = TEXTS["docs/alerts.md"].split("\n## Recommended rules\n")[1]
        required = set(re.findall(f"on: ({EVENT})", FENCED.search(recommended)[2]))
        self.assertIn("broker.unhealthy", required)
        for name, code in examples(f"on: {EVENT}"):
            is_excerpt = "#recommended-rules" in TEXTS[name] and "on: broker." not in code
            if not is_excerpt:
                self.assertEqual(required - set(re.findall(f"on: ({EVENT})", code)), set(), name)

    def test_units_restart_and_let_jobs_finish(self) -> None:
        for name, code in examples(r"(?s)Type=notify.*ExecStart=[^\n]*muster( up|.work)"):
            for line in f"TimeoutStopSec={STOP_SECONDS}", "Restart=always", "KillMode=mixed":
                self.assertIn(line, code, name)

    def test_containers_restart_and_let_jobs_finish(self) -> None:
        for name, code in examples("docker run -d"):
            for command in re.findall("docker run -d.*", code.replace("\\\n", "")):
                self.assertIn(f"--stop-timeout {STOP_SECONDS}", command, name)
                self.assertIn("--restart", command, name)

    def test_restores_name_the_data_directory(self) -> None:
        """A shell lacks the STATE_DIRECTORY of the service."""
        for name, text in TEXTS.items():
            for command in re.findall(r"musterd --restore [^`\n]+", text.replace("\\\n", "")):
                self.assertIn("--data", command, name)


if __name__ == "__main__":
    main()

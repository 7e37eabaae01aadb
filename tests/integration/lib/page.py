"""The web page of muster web in a real browser, controlled by the scripts in tests/page/."""
import os
import pathlib
import shutil
import subprocess
import unittest

from lib.main import BROWSER
from lib.web import WebCase

FOLDER = pathlib.Path(__file__).resolve().parents[2] / "page"
BROWSERS = ("chromium-headless-shell", "chromium", "chromium-browser", "google-chrome")


def skip_without_browser():
    """Skips the test with a reason if there is no browser."""
    if not shutil.which("node"):
        raise unittest.SkipTest("node is not installed")
    if not (FOLDER / "node_modules/axe-core").exists():
        raise unittest.SkipTest("npm ci --prefix tests/page has not been done")
    if not any(map(shutil.which, BROWSERS)):
        raise unittest.SkipTest("there is no chromium")


def run_browser_script(script, *words, steps=None):
    """Runs a browser script to its end. When the script prints `do WORD`, this calls `steps[WORD]`
    and answers `done`."""
    assert BROWSER in os.environ, "call main(browser=True), or other tests will disturb the browser"
    with subprocess.Popen(["node", FOLDER / script, *words], text=True, stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE) as page:
        try:
            said = []
            for line in page.stdout:
                said.append(line)
                if line.startswith("do "):
                    steps[line[3:].strip()]()
                    print("done", file=page.stdin, flush=True)
            if page.wait(60):
                raise AssertionError("".join(said) + page.stderr.read())
        finally:
            page.kill()


class PageCase(WebCase):
    # The page must not report a worker that only waits for a CPU while the browser starts.
    settings = {"heartbeat": "5s", "lease": "60s"}

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        skip_without_browser()

    def run_browser_script(self, script, *words, steps=None):
        run_browser_script(script, self.url, *words, steps=steps)

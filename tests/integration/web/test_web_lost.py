"""Tests the web page when it loses its connection to muster web, or when the thing that it shows
disappears."""
from lib.main import main
from lib.page import PageCase


class Lost(PageCase):
    kinds = {"bad": "echo refused >&2; exit 65",
             "stubborn": "set gate; trap '' TERM; . \"$HANDLERS/gate.sh\""}

    def test_lines(self):
        self.submit("nobody")
        self.run_browser_script("lost.js", steps={"submit a job": lambda: self.submit("nobody")})

    def test_stopping(self):
        job = self.submit("stubborn")
        self.wait_state(job, "running")
        self.run_browser_script("stopping.js", job, steps={"open the gate": self.cluster.open_gate})

    def test_jobs(self):
        deleted, other, tried = (self.submit("bad") for _ in range(3))
        for job in (deleted, other, tried):
            self.wait_state(job, "parked")

        def delete_once_parked(job):
            self.wait_state(job, "parked")
            self.post(f"/v1/jobs/{job}/delete")
        self.run_browser_script("gone.js", deleted, steps={
            "delete the job": lambda: delete_once_parked(deleted),
            "delete the tried one": lambda: delete_once_parked(tried)})


if __name__ == "__main__":
    main(browser=True)

"""Tests that the page's views report what is true in less common situations."""
import functools

from lib.main import main
from lib.page import PageCase

GATE = 'sh "$HANDLERS/gate.sh"'
HOLD = f"exec {GATE} gate"
BURSTS = ("200", "300", "2100", "2200")  # the last line of each, and the gate that it waits for


class Reports(PageCase):
    kinds = {"bad": "exit 65", "hold": HOLD,
             "chatty": f"seq 100 >&2; at=100; for end in {' '.join(BURSTS)}; do "
                       f"{GATE} $end; seq $((at + 1)) $end >&2; at=$end; done; {HOLD}"}

    def test_kinds_without_worker(self) -> None:
        """They wait behind more jobs than the page reads."""
        self.cluster.start_worker(name="drained", kinds={"later": "true"})
        self.post("/v1/workers/drained/drain")
        self.muster("submit", "--file=-", stdin='{"kind": "hold"}\n' * 300)
        for kind in "later", "ocr", "pdf":
            self.submit(kind)
        self.run_browser_script("reports.js", "kindsWithoutWorker")

    def test_refused_retry(self) -> None:
        jobs = [self.wait_state(self.submit("bad"), "parked")["id"] for _ in range(3)]
        self.post("/v1/queues/default/pause")
        self.run_browser_script("reports.js", "refusedRetry", steps={
            "delete the newest": lambda: self.muster("parked", "delete", jobs[2]),
            "cancel": lambda: self.muster("cancel", jobs[1])})

    def test_log_bursts(self) -> None:
        steps = {end: functools.partial(self.cluster.open_gate, end) for end in BURSTS}
        self.run_browser_script("reports.js", "logBursts", self.submit("chatty"), steps=steps)

    def test_workers_with_one_name(self) -> None:
        for kind, command in ("first", HOLD), ("second", HOLD), ("third", "exit 65"):
            self.cluster.start(kind, self.cluster.worker_command(name="app", kinds={kind: command}))
        for kind in "first", "second":
            self.wait_state(self.submit(kind), "running")
        for _ in range(3):
            self.wait_state(self.submit("third"), "parked")
        self.run_browser_script("reports.js", "workersWithOneName")

    def test_weekdays(self) -> None:
        texts = {"0-7": "daily", "0-6": "daily", "1-7": "daily", "3-3": "Wed", "7": "Sun",
                 "1-5": "Mon to Fri", "2-7": "Tue to Sun"}
        for days in texts:
            self.muster("schedule", "put", f"days-{days}", f"--cron=0 9 * * {days}", "--kind=k")
        self.run_browser_script("reports.js", "weekdays", *map("=".join, texts.items()))

    def test_a_token_for_a_control_queue_cannot_view_workers(self) -> None:
        tokens = f"--tokens={self.cluster.folder}/tokens"
        token = self.muster("web", "token", "ada", "--role=read", "--queue=default,celery.control",
                            tokens).out.strip()
        self.start_web(tokens)
        self.run_browser_script("reports.js", "limitedWorkers", token)

    def test_failed_sign_out(self) -> None:
        tokens = f"--tokens={self.cluster.folder}/tokens"
        token = self.muster("web", "token", "ada", "--role=read", tokens).out.strip()
        self.start_web(tokens)
        self.run_browser_script("reports.js", "failedSignOut", token)


if __name__ == "__main__":
    main(browser=True)

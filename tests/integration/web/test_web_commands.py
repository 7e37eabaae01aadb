"""Tests what a token for some queues sees of Celery's commands, with workers that echo args."""
from typing import Any

from lib.events import Reader
from lib.main import main
from lib.web import WebCase

UNLABELLED, OURS, SHARED = (f"shop.control/{name}/17" for name in ("old", "ours", "shared"))
KINDS = {UNLABELLED: "cat", "ordinary": "cat",
         OURS: "echo 'The reply may describe these queues: shop' >&2; cat",
         SHARED: "echo 'The reply may describe these queues: payroll shop' >&2; cat"}
HARMLESS = [None, {"ok": "pong"}, {"ok": "tasks {'1'} flagged as revoked"},
            {"ok": "terminate: tasks unknown"}, {"revoked": {"1": [0, "1"]}, "clock": 3}]
TELLING = [[{"name": "payroll"}], {"ok": "add consumer payroll"}, {"error": "payroll"},
           {"ok": "pong", "queue": "payroll"}, {"revoked": {}, "clock": 3, "queue": "payroll"}]
WITHHELD = "[withheld]"


class Commands(WebCase):
    def setUp(self) -> None:
        super().setUp()
        tokens = f"--tokens={self.cluster.folder}/tokens"
        made = self.muster("web", "token", "shop", "--role=submit", "--queue=shop,shop.control",
                           tokens)
        self.header = {"Authorization": f"Bearer {made.out.strip()}"}
        self.start_web(tokens)
        self.cluster.start_worker(name="echo", queues=["shop", "shop.control"], kinds=KINDS)

    def read(self, path: str) -> Any:
        return self.get(f"/v1/{path}", **self.header)

    def run_job(self, kind: str, reply: Any, queue: str = "shop.control") -> Any:
        job = self.post("/v1/jobs", {"kind": kind, "queue": queue, "args": {"w": reply}},
                        status=201, **self.header)
        return job | self.read(f"jobs/{job['id']}?wait=30s")

    def test_only_harmless_replies_need_no_label(self) -> None:
        for kind in UNLABELLED, SHARED:
            for reply in HARMLESS:
                self.assertEqual(self.run_job(kind, reply)["result"], {"w": reply})
            for reply in TELLING:
                self.assertEqual(self.run_job(kind, reply)["result"], WITHHELD)
        for kind in OURS, "ordinary":
            self.assertEqual(self.run_job(kind, TELLING)["result"], {"w": TELLING})

    def test_a_watch_token_sees_no_more(self) -> None:
        job = self.run_job(SHARED, TELLING)
        path, query = f"/v1/jobs/{job['id']}", f"?token={job['watch_token']}"
        self.assertEqual(self.get(path + query)["result"], WITHHELD)
        stream = Reader(self, f"{path}/events{query}")
        stream.wait_end()
        self.assertIn(WITHHELD, str(stream.events[-1].data))

    def test_a_search_does_not_confirm_a_guess(self) -> None:
        self.run_job(SHARED, TELLING)
        for query in "text=payroll", "text=payroll&queue=shop.control":
            self.assertEqual(self.read(f"jobs?{query}")["jobs"], [])
            self.assertEqual(self.read(f"jobs/count?{query}"), {"count": 0, "exact": False})
        self.run_job("ordinary", "basket", "shop")
        self.assertEqual(self.read("jobs/count?text=basket&queue=shop"),
                         {"count": 1, "exact": True})


if __name__ == "__main__":
    main()

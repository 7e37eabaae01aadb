"""What an application needs to treat a key as its job's name: idempotency_until and retain_for, a
cancel that spares running jobs, the pause of a new queue, and a token that manages its queues."""
import signal

from lib import lifetime
from lib.main import main
from lib.programs import wait_for
from lib.web import WebCase
from lib.web_access import TokenCase


class Lifetime(lifetime.Lifetime):
    pass


class Copies(WebCase):
    def test_backup_and_salvage(self) -> None:
        cluster = self.cluster
        tied = "--idempotency-key=k", "--idempotency-until=deleted", "--retain-for=1h"
        job = self.submit("good", *tied)
        self.wait_state(job, "completed")
        self.muster("backup", cluster.folder / "backup")
        self.assertEqual(cluster.broker.stop(), 0)
        restored = cluster.folder / "restored"
        for data, flag in ((restored, f"--restore={cluster.folder / 'backup'}"),
                           (cluster.data, "--salvage")):
            for one in flag, "--verify":
                self.run_musterd(one, data=data)
            cluster.start_broker(data=data)
            self.assertEqual(self.submit("other", *tied), job)
            self.assertEqual(self.show(job)["retain_for"], "1h")
            self.assertEqual(cluster.broker.stop(), 0)


class Rights(TokenCase):
    queues = "default", "mail"

    def test_manage_queues(self) -> None:
        self.make_token("mail", "--role=submit", "--manage-queues", "--queue=mail")
        self.make_token("all", "--role=submit", "--manage-queues", "--manage-schedules")
        self.muster("web", "token", "no", "--role=read", "--manage-queues", "--tokens", self.file,
                    status=2)
        self.assertIn(" +manage-schedules +manage-queues\n", self.file.read_text())
        self.web.signal(signal.SIGHUP)
        wait_for(lambda: "tokens reloaded" in self.web.log(), "the new tokens")
        for queue, who in ("default", "submit"), ("default", "mail"), ("mail", "mail"):
            self.check_orders(queue, who)
        for method, path, body in (("PUT", "/v1/limits", {"kind": "k", "concurrency": 1}),
                                   ("DELETE", "/v1/limits?kind=k", None),
                                   ("DELETE", "/v1/queues/mail", None),
                                   ("POST", "/v1/workers/worker/drain", None),
                                   ("POST", "/v1/schedules/s/backfill", None)):
            self.assert_problem(self.ask(method, path, body, **self.auth_header("all")), 403,
                                "denied", "operate")
        self.post("/v1/jobs/cancel?all=true", status=403, **self.auth_header("mail"))

    def check_orders(self, queue: str, who: str) -> None:
        """Only a token for the queue may give these orders, and then they have an effect."""
        allowed, header = queue == who, self.auth_header(who)
        parked, done, other = (self.submit(kind, f"--queue={queue}", "--max-attempts=1")
                               for kind in ("bad", "good", "good"))
        later = self.submit("nobody", f"--queue={queue}", "--delay=1h")
        for job in parked, done, other:
            self.wait_state(job, "parked", "completed")
        for method, path, body in (
                ("POST", f"/v1/queues/{queue}/pause?create=true", None),
                ("PUT", "/v1/limits", {"queue": queue, "concurrency": 1}),
                ("DELETE", f"/v1/limits?queue={queue}", None),
                ("POST", f"/v1/jobs/{parked}/retry", None),
                ("POST", f"/v1/jobs/{later}/run-now", None),
                ("POST", f"/v1/jobs/{done}/delete", None),
                *(("POST", f"/v1/jobs/{order}?queue={queue}", None)
                  for order in ("retry", "delete", "cancel")),
                ("POST", f"/v1/queues/{queue}/resume", None)):
            answer = self.ask(method, path, body, **header)
            self.assertIn(answer.status, (200,) if allowed else (403, 404, 410), (path, answer))
        self.ask("POST", "/v1/jobs/delete-finished", {"ids": [other]}, **header)
        left = {job["id"]: job["state"] for job in self.json("list", f"--queue={queue}")}
        self.assertEqual([left.get(job) for job in (parked, later, done, other)],
                         ["cancelled", "cancelled", None, None] if allowed else
                         ["parked", "scheduled", "completed", "completed"])


if __name__ == "__main__":
    main()

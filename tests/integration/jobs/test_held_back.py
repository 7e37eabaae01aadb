"""Jobs that a limit holds back still expire, do not block other kinds, and obey new limits."""
from lib import wire
from lib.cluster import Case
from lib.main import main
from lib.programs import wait_for


def group_fields(name: str, count: int) -> dict[str, object]:
    return {"group_lengths": [len(name)] * count, "group_keys": name.encode() * count}


class HeldBack(Case):
    settings = {"heartbeat": "5s", "lease": "60s"}

    def submit_jobs(self, queue: str, kind: str, count: int = 1, **more: object) -> list[int]:
        return self.cluster.client().submit(kind, [{}] * count, queue=queue, **more)

    def set_limit(self, *words: str) -> None:
        self.muster("limit", "set", *words)

    def test_expiry_and_limits_from_before_a_restart(self) -> None:
        self.submit_jobs("expiry", "member", batch="b", expires_in_ms=1000)
        self.submit_jobs("expiry", "owner", ordered=1, expires_in_ms=1000, **group_fields("g", 1))
        alarm = self.muster("submit", "next", "--queue=expiry", "--after=b", "--run-if=failed").out
        behind = self.submit_jobs("expiry", "next", ordered=1, **group_fields("g", 1))
        stopped = self.submit_jobs("limits", "k", **group_fields("stopped", 1))
        self.set_limit("--queue=limits", "--group=stopped", "--concurrency=0")
        free = self.submit_jobs("limits", "k", **group_fields("free", 1))
        self.cluster.restart_broker()

        worker = self.cluster.raw_worker(queues=["expiry"], kinds=["next"], slots=2, credit=2)
        self.assertCountEqual(worker.jobs(2), [wire.id_number(alarm.strip()), *behind])

        worker = self.cluster.raw_worker(queues=["limits"], slots=1, credit=1)
        self.assertCountEqual(worker.jobs(1), free)
        client = self.cluster.client()
        wait_for(lambda: client.jobs(stopped)[stopped[0]]["waits"]["reason"] == "limit", "a limit")
        self.set_limit("--queue=limits", "--group=stopped", "--concurrency=1")
        worker.results(1, {free[0]: 1})
        self.assertCountEqual(worker.jobs(1), stopped)

    def test_a_stopped_kind_stops_no_other_of_its_group(self) -> None:
        self.set_limit("--kind=held", "--hold=1h")
        self.set_limit("--queue=capped", "--each-group", "--concurrency=1")
        for queue in ("open", "capped"):
            worker = self.cluster.raw_worker(queues=[queue], kinds=["held", "mail"], slots=1,
                                             credit=1)
            for kind in ("held", "unserved"):
                self.submit_jobs(queue, kind, 20, **group_fields("acme", 20))
            for number, mail in enumerate(self.submit_jobs(queue, "mail", 3,
                                                           **group_fields("acme", 3)), 1):
                self.assertCountEqual(worker.jobs(1), [mail])
                worker.results(number, {mail: 1})


if __name__ == "__main__":
    main()

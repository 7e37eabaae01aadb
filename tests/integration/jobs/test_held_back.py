"""Jobs that are held back: they expire by themselves, stop no other kind, and obey new limits."""
from lib import wire
from lib.cluster import Case
from lib.main import main
from lib.programs import wait_for


def group(name: str, count: int) -> dict[str, object]:
    return {"group_lengths": [len(name)] * count, "group_keys": name.encode() * count}


class HeldBack(Case):
    settings = {"heartbeat": "5s", "lease": "60s"}

    def put(self, queue: str, kind: str, count: int = 1, **more: object) -> list[int]:
        return self.cluster.client().submit(kind, [{}] * count, queue=queue, **more)

    def limit(self, *words: str) -> None:
        self.muster("limit", "set", *words)

    def test_expiry_and_limits_from_before_a_restart(self) -> None:
        self.put("expiry", "member", batch="b", expires_in_ms=1000)
        self.put("expiry", "owner", ordered=1, expires_in_ms=1000, **group("g", 1))
        alarm = self.muster("submit", "next", "--queue=expiry", "--after=b", "--run-if=failed").out
        behind = self.put("expiry", "next", ordered=1, **group("g", 1))
        stopped = self.put("limits", "k", **group("stopped", 1))
        self.limit("--queue=limits", "--group=stopped", "--concurrency=0")
        free = self.put("limits", "k", **group("free", 1))
        self.cluster.restart_broker()

        worker = self.cluster.raw_worker(queues=["expiry"], kinds=["next"], slots=2, credit=2)
        self.assertCountEqual(worker.jobs(2), [wire.id_number(alarm.strip()), *behind])

        worker = self.cluster.raw_worker(queues=["limits"], slots=1, credit=1)
        self.assertCountEqual(worker.jobs(1), free)
        client = self.cluster.client()
        wait_for(lambda: client.jobs(stopped)[stopped[0]]["waits"]["reason"] == "limit", "a limit")
        self.limit("--queue=limits", "--group=stopped", "--concurrency=1")
        worker.results(1, {free[0]: 1})
        self.assertCountEqual(worker.jobs(1), stopped)

    def test_a_stopped_kind_stops_no_other_of_its_group(self) -> None:
        self.limit("--kind=held", "--hold=1h")
        self.limit("--queue=capped", "--each-group", "--concurrency=1")
        for queue in ("open", "capped"):
            worker = self.cluster.raw_worker(queues=[queue], kinds=["held", "mail"], slots=1,
                                             credit=1)
            for kind in ("held", "unserved"):
                self.put(queue, kind, 20, **group("acme", 20))
            for number, mail in enumerate(self.put(queue, "mail", 3, **group("acme", 3)), 1):
                self.assertCountEqual(worker.jobs(1), [mail])
                worker.results(number, {mail: 1})


if __name__ == "__main__":
    main()

"""Replaces the broker's key as docs/reference/security.md describes, while jobs run. No peer may
be locked out, no job lost, and none run twice."""
from lib.keys import KeyCase
from lib.main import main
from lib.programs import wait_for

GATE = {"gate": 'exec sh "$HANDLERS/gate.sh" "$MUSTER_QUEUE"'}


class Change(KeyCase):
    people = {"ann": "client", "viewer": "monitor", "worker": "worker"}
    settings = {"lease": "3s", "restart-grace": "20s"}

    def setUp(self):
        super().setUp()
        self.server_keys = self.cluster.folder / "broker.pub"
        self.server_keys.write_text(f"{self.keys.broker.line}\n")

    def environment_for_key(self, key):
        return {"MUSTER_KEY": str(key.path), "MUSTER_SERVER_KEY": str(self.server_keys)}

    def start_worker_with_key(self, name):
        return self.cluster.start_worker(name=name, kinds=GATE, queues=[name],
                                         environment=self.environment_for_key(self.worker))

    def submit_and_await_start(self, queue):
        job = self.muster("submit", "gate", "--queue", queue,
                          environment=self.environment_for_key(self.ann)).out.strip()
        self.wait_handled("start", job)
        return job

    def test_while_jobs_run(self):
        first = self.start_worker_with_key("a")
        jobs = [self.submit_and_await_start("a")]
        # 1. Give both keys to every peer, and restart it. Workers finish their running jobs.
        new = self.keys.make("broker-2027", "broker")
        with self.server_keys.open("a") as file:
            file.write(f"{new.line}\n")
        second = self.start_worker_with_key("b")
        first.signal(15)
        self.cluster.open_gate("a")
        self.assertEqual(first.wait(), 0)
        jobs.append(self.submit_and_await_start("b"))
        monitor = self.cluster.start_muster("monitor", "--json", "monitor", "job",
                                            environment=self.environment_for_key(self.viewer))
        wait_for(lambda: "snapshot" in monitor.out(), "the monitor")
        waiting = self.cluster.start_muster("wait", "--json", "wait", *jobs,
                                            environment=self.environment_for_key(self.ann))
        # 2. Restart the broker with its new key.
        self.cluster.broker.stop()
        self.cluster.key.server = new.line  # This is the key that raw peers expect.
        self.cluster.start_broker(key=new.path)
        self.cluster.open_gate("b")
        self.assertEqual(waiting.wait(), 0, waiting.log())
        admin = self.cluster.client()
        for job in admin.all_jobs():
            self.assertEqual((job["state"], job["losses"], len(job["attempts"])),
                             ("completed", 0, 1), job)
        wait_for(lambda: monitor.out().count('"snapshot"') == 2, "the monitor, again")
        # 3. Remove the old key from the peers.
        self.server_keys.write_text(f"{new.line}\n")
        self.muster("list", environment=self.environment_for_key(self.ann))
        self.assertEqual(second.stop(), 0)


if __name__ == "__main__":
    main()

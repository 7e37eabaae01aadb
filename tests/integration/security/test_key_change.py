"""The broker gets another key, as docs/security.md says, while jobs run: nobody loses it, nothing
is lost, and nothing runs twice."""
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

    def known_as(self, key):
        return {"MUSTER_KEY": str(key.path), "MUSTER_SERVER_KEY": str(self.server_keys)}

    def start_one(self, name):
        return self.cluster.start_worker(name=name, kinds=GATE, queues=[name],
                                         environment=self.known_as(self.worker))

    def submit_to(self, queue):
        job = self.muster("submit", "gate", "--queue", queue,
                          environment=self.known_as(self.ann)).out.strip()
        self.wait_handled("start", job)
        return job

    def test_while_jobs_run(self):
        first = self.start_one("a")
        jobs = [self.submit_to("a")]
        # 1. Both keys, to every peer, which is started anew: workers end what they run.
        new = self.keys.make("broker-2027", "broker")
        with self.server_keys.open("a") as file:
            file.write(f"{new.line}\n")
        second = self.start_one("b")
        first.signal(15)
        self.cluster.open_gate("a")
        self.assertEqual(first.wait(), 0)
        jobs.append(self.submit_to("b"))
        monitor = self.cluster.start_muster("monitor", "--json", "monitor", "job",
                                            environment=self.known_as(self.viewer))
        wait_for(lambda: "snapshot" in monitor.out(), "the monitor")
        waiting = self.cluster.start_muster("wait", "--json", "wait", *jobs,
                                            environment=self.known_as(self.ann))
        # 2. The broker, with its new key.
        self.cluster.broker.stop()
        self.cluster.key.server = new.line  # of raw peers
        self.cluster.start_broker(key=new.path)
        self.cluster.open_gate("b")
        self.assertEqual(waiting.wait(), 0, waiting.log())
        admin = self.cluster.client()
        for job in admin.all_jobs():
            self.assertEqual((job["state"], job["losses"], len(job["attempts"])),
                             ("completed", 0, 1), job)
        wait_for(lambda: monitor.out().count('"snapshot"') == 2, "the monitor, again")
        # 3. The old key goes.
        self.server_keys.write_text(f"{new.line}\n")
        self.muster("list", environment=self.known_as(self.ann))
        self.assertEqual(second.stop(), 0)


if __name__ == "__main__":
    main()

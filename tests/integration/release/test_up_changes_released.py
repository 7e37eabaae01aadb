"""The last release accepts a store with the record of the applied limits and defaults, and keeps
that record."""
from lib.main import main
from lib.released import WithMixed
from lib.up_changes import ChangesCase


class Rollback(WithMixed, ChangesCase):
    old = ["musterd"]

    def test_the_last_release_serves_backs_up_and_restores_the_store(self) -> None:
        paused = {"paused": {"concurrency": 5}}
        self.deploy(limits={"kinds": {**paused, "dropped": {"concurrency": 1}}},
                    defaults={"kinds": {"dropped": {"priority": 1}}}).stop()
        data = self.cluster.data = self.folder / "data"
        broker = self.cluster.start_broker()
        self.cluster.old |= {"muster"}
        self.operate("limit set --kind=paused --concurrency=0", f"backup {self.folder}/backup")
        self.cluster.old -= {"muster"}
        broker.stop()
        self.assertIn("no problems", self.run_musterd("--verify").out)
        data.rename(self.folder / "before")
        self.run_musterd(f"--restore={self.folder}/backup")

        self.deploy(limits={"kinds": paused})
        self.await_settings({"paused": {"concurrency": 0}}, {})


if __name__ == "__main__":
    main()

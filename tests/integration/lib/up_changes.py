"""The base class for tests of how `muster up` applies `limits` and `defaults`."""
import json
import signal
from typing import Any

from lib.programs import Program, wait_for
from lib.up import ANY_PORT, UpCase

LIMIT_SETTINGS = ("concurrency", "rate", "burst", "max_waiting")
Settings = dict[str, dict[str, Any]]


class ChangesCase(UpCase):
    def setUp(self) -> None:
        super().setUp()
        frontend = self.cluster.endpoints["frontend"] = f"ipc://{self.folder}/frontend"
        self.cluster.environment["MUSTERD_FRONTEND"] = frontend
        self.up: Program | None = None

    def configure(self, **sections: object) -> None:
        self.save_file("muster.yaml", json.dumps({"schedules": {}, **sections}))

    def deploy(self, **sections: object) -> Program:
        """Starts `muster up` again with this file. It has been applied when this returns."""
        if self.up:
            self.up.stop()
        self.configure(**sections)
        self.up = self.start("up", "--data=data", *ANY_PORT)
        return self.up

    def reload(self, **sections: object) -> None:
        assert self.up
        self.configure(**sections)
        self.up.signal(signal.SIGHUP)

    def operate(self, *commands: str) -> None:
        for command in commands:
            self.muster(*command.split())

    def limits(self) -> Settings:
        """The limit for each group of a queue is called QUEUE/*."""
        return {(row["kind"] or row["queue"]) + "/*" * row["each_group"]:
                {name: row[name] for name in LIMIT_SETTINGS if row[name] is not None}
                for row in self.json("limit", "list")}

    def defaults(self) -> Settings:
        return {row.pop("kind", None) or row.pop("queue"): row
                for row in self.json("defaults", "list")}

    def await_settings(self, limits: Settings, defaults: Settings) -> None:
        wait_for(lambda: (self.limits(), self.defaults()) == (limits, defaults),
                 lambda: f"{self.limits()} {self.defaults()}")

"""Tests which max silence a worker asks for. The test plays the broker and reads the HELLO."""
import json
import signal

import zmq

from lib import wire
from lib.cluster import ANYWHERE, Case
from lib.main import main
from lib.programs import Program, wait_for

APP = '--app=exec /usr/bin/python3 -IS "$HANDLERS/app.py"'
EXEC = "--exec=a=true"


class MaxSilence(Case):
    broker_first = False

    def start(self, *flags: str, **environment: str) -> Program:
        self.backend = zmq.Context.instance().socket(zmq.ROUTER)
        self.addCleanup(self.backend.close, 0)
        self.backend.rcvtimeo = 30000
        self.backend.bind(ANYWHERE["backend"])
        self.cluster.endpoints["backend"] = self.backend.last_endpoint.decode()
        return self.cluster.start_worker(*flags, wait=False, environment=environment)

    def requested_ms(self) -> int | None:
        return wire.Message(self.backend.recv_multipart()[-1]).max_silence_ms

    def write_hello(self, max_silence: object) -> None:
        hello = {"hello": 1, "kinds": ["a"], "max_silence": max_silence}
        (self.cluster.folder / "hello.json").write_text(json.dumps(hello))

    def test_the_default_is_left_to_the_broker(self) -> None:
        self.start(EXEC)
        self.assertIsNone(self.requested_ms())

    def test_option_overrides_variable_overrides_file_overrides_hello(self) -> None:
        self.write_hello("1m")
        (self.cluster.folder / "muster.yaml").write_text("worker:\n  max-silence: 2m\n")
        self.start(APP, "--config=muster.yaml")
        self.assertEqual(self.requested_ms(), 120_000)
        self.start(APP, "--config=muster.yaml", MUSTER_MAX_SILENCE="3m")
        self.assertEqual(self.requested_ms(), 180_000)
        self.start(EXEC, "--max-silence=1h", MUSTER_MAX_SILENCE="3m")
        self.assertEqual(self.requested_ms(), 3_600_000)

    def test_a_reload_follows_the_new_hello(self) -> None:
        self.write_hello("1h")
        worker = self.start(APP)
        self.assertEqual(self.requested_ms(), 3_600_000)
        self.write_hello(None)
        worker.signal(signal.SIGHUP)
        wait_for(lambda: self.requested_ms() is None, "a HELLO without a max silence")

    def test_an_option_above_the_maximum_is_refused(self) -> None:
        worker = self.start(EXEC, "--max-silence=61m")
        self.assertEqual(worker.wait(), 2)
        self.assertRegex(worker.log(), "max-silence.* 1h")

    def test_a_hello_above_the_maximum_is_refused(self) -> None:
        self.write_hello("61m")
        worker = self.start(APP)
        wait_for(lambda: '"max_silence" must be a duration from 1ms to 1h' in worker.log(),
                 worker.log)


if __name__ == "__main__":
    main()

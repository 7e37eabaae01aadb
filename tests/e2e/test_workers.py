"""Workers on up to five hosts: they come and go, die, and stand still."""
import contextlib
import signal

from lib.fleet import FleetCase
from lib.main import main
from lib.network import enter


@contextlib.contextmanager
def standing_still(who):
    """A program, or all of a host."""
    who.signal(signal.SIGSTOP)
    try:
        yield
    finally:
        who.signal(signal.SIGCONT)


class Workers(FleetCase):
    hosts = ("w1", "w2", "w3", "w4", "w5")

    def test_scale(self):
        with self.load():
            first = self.start_worker("w1")
            self.wait_work(first)
            more = [self.start_worker(host) for host in self.hosts[1:]]
            self.wait_work(first, *more)
            for worker in more:
                worker.signal(signal.SIGTERM)
            self.assertEqual([worker.wait() for worker in more], [0, 0, 0, 0])
            self.wait_work(first)
        self.assertEqual(self.lapses(), [])

    def test_dying(self):
        with self.load():
            program, host, other = map(self.start_worker, ("w1", "w2", "w3"))
            self.wait_work(program, host, other)
            with self.busy(program, host):
                program.kill()
                self.network["w2"].crash()
            self.wait_told("worker.lost", program, host)
            self.network["w2"].boot()
            self.wait_work(self.start_worker("w1"), self.start_worker("w2"), other)
        self.assertEqual({worker for _, worker in self.lapses()}, {program.name, host.name})

    def test_standing_still(self):
        with self.load():
            program, host, _ = map(self.start_worker, ("w1", "w2", "w3"))
            for who, worker in ((program, program), (self.network["w2"], host)):
                self.ride_out(standing_still(who), worker)
                self.outlast(standing_still(who), worker)


if __name__ == "__main__":
    enter()
    main()

"""The current libraries try to use steps with one program of the third release, which has no
steps."""
from conformance.cases import Has
from conformance.scripts import call, completed, nap, run, wait
from lib.main import main
from lib.released import THIRD, Mixed
from test_conformance_steps import RealCase, setUpModule

__all__ = ["setUpModule"]


class WithOld(RealCase):
    old = ""

    def make_cluster(self) -> Mixed:
        cluster = Mixed(THIRD)
        cluster.old = frozenset([self.old])
        return cluster

    def check_steps_demand_upgrade(self) -> None:
        for _, client in self.each_language():
            job = self.submit_script(client, run("charge"), max_attempts=1)
            self.assertFits(self.wait_ended(client, job),
                            {"state": "parked", "error": {"message": Has("pgrade")}})
            self.assertEqual(self.read_notes(job), [])


class OldWorker(WithOld):
    old = "worker"

    def test_steps_work(self) -> None:
        for _, client in self.each_language():
            job = self.submit_script(client, run("charge"), nap("nap"), wait("go"),
                                     call("ship", "echo", 1))
            self.wait_asleep(job)
            client.ask("signal", id=job, name="go")
            self.assertFits(self.wait_ended(client, job), completed("charge", None, True, 1))
            self.assertEqual(self.begun_steps(job), ["charge"])


class OldWeb(WithOld):
    old = "web"

    def test_the_attempt_fails_before_any_step(self) -> None:
        self.check_steps_demand_upgrade()


class OldBroker(WithOld):
    old = "musterd"

    def test_the_attempt_fails_before_any_step(self) -> None:
        self.check_steps_demand_upgrade()


if __name__ == "__main__":
    main()

"""Each library and its fake count every job of a queue exactly once."""
from lib.conformance import peers
from lib.conformance.checks import SUBJECTS, Checks, setUpModule  # noqa: F401
from lib.main import main
from lib.web import WebCase

__all__ = ["setUpModule"]


class Counts(WebCase, Checks):
    def test_blocked_jobs(self):
        for language, subject in SUBJECTS.items():
            for mode in ["client", "60s"], ["fake"]:
                with self.subTest(language, mode=mode):
                    client = peers.Client(self.cluster, [subject, *mode], MUSTER_URL=self.url)
                    self.check_blocked_jobs(client, language)

    def check_blocked_jobs(self, client, name):
        client.submit("echo", 0, queue=name, batch=name)
        client.submit("echo", 0, queue=name, delay="1h")
        client.submit("echo", 0, queue=name, after=[name])
        for number in range(3):
            client.submit("echo", number, queue=name, group_key="g", ordered=True)
        queues = {row["queue"]: row for row in client.ask("list_queues")}
        self.assertFits(queues[name], {"ready": 2, "scheduled": 1, "blocked": 3, "running": 0})


if __name__ == "__main__":
    main()

"""What muster web and `muster wait` do when the broker does not accept their key."""
import contextlib
import socket

from lib import wire
from lib.cluster import ANYWHERE
from lib.keys import KeyCase
from lib.main import main
from lib.programs import bin_folder, let_time_pass, wait_for
from lib.relay import Link, shut_down, start_thread
from lib.web import READY, Answer, Connection

ADVICE = "restart muster web"


class Web(KeyCase):
    people = {"ann": "admin", "shop": ("client", "shop.*")}

    def start_web(self, key, *frontends):
        brokers = [f"--broker={at}" for at in frontends or [self.cluster.endpoints["frontend"]]]
        self.web = self.cluster.start(
            "web", [bin_folder() / "muster-web", "--listen=127.0.0.1:*", *brokers],
            key.environment())
        self.connection = Connection(*self.web.wait_ready(READY).groups()[1:], timeout=30)
        self.addCleanup(self.connection.close)

    def get(self, path):
        self.connection.request("GET", path)
        return Answer(self.connection.getresponse())

    def status(self, path="/readyz"):
        return self.get(path).status

    def await_rejection(self, count=1):
        wait_for(lambda: self.web.log().count(ADVICE) == count, self.web.log)
        self.assertEqual((self.status(), self.status("/healthz")), (503, 200))

    def test_a_key_is_revoked_and_restored(self):
        self.start_web(self.ann)
        for count in 1, 2:
            wait_for(lambda: self.status() == 200, "it is ready")
            self.keys.change(self.ann)
            self.await_rejection(count)
            self.keys.add("ann", "admin")
            self.keys.reload()

    def test_a_key_that_is_unknown_at_the_start(self):
        self.start_web(self.keys.make("stranger", "admin"))
        self.await_rejection()

    def test_a_denied_request_is_not_a_rejected_key(self):
        self.start_web(self.shop)
        wait_for(lambda: self.status("/v1/workers") == 403, "a denial")
        self.assertEqual((self.status("/v1/queues"), self.status()), (200, 200))
        self.assertNotIn(ADVICE, self.web.log())

    def start_web_with_two_brokers(self):
        """Returns the first broker, once it serves, and a stalled link to the second. From now on,
        only the second broker reloads the keys file."""
        first, first_frontend = self.cluster.broker, self.cluster.endpoints["frontend"]
        self.cluster.endpoints = dict(ANYWHERE)
        self.cluster.start_broker(name="second", data=self.cluster.folder / "second", shard=1)
        link = Link()
        self.addCleanup(link.close)
        link.stall()
        self.start_web(self.ann, first_frontend, link.to(self.cluster.endpoints["frontend"]))
        wait_for(lambda: self.status() == 200, "the first broker has answered")
        return first, link

    def check_that_one_broker_is_enough(self, first):
        self.assertEqual(self.status(), 200)
        self.assertNotIn(ADVICE, self.web.log())
        first.kill()
        self.await_rejection()

    def test_one_of_two_brokers_revokes_the_key(self):
        first, link = self.start_web_with_two_brokers()
        link.resume()
        wait_for(lambda: len(self.get("/v1/stats?all=true").json()) == 2, "both brokers serve")
        self.keys.change(self.ann)
        wait_for(lambda: len(self.keys.said("refused")) >= 2,
                 "another attempt has followed the denial")
        self.check_that_one_broker_is_enough(first)

    def test_one_of_two_brokers_refuses_the_connection(self):
        first, link = self.start_web_with_two_brokers()
        self.keys.change(self.ann)
        link.resume()
        wait_for(lambda: self.keys.said("connection refused"), "a refusal")
        wait_for(lambda: link.connections >= 2, "another attempt has followed the refusal")
        self.check_that_one_broker_is_enough(first)


class Wait(KeyCase):
    people = {"ann": "client"}

    def setUp(self):
        super().setUp()
        [self.job] = self.admin.submit("work")

    def start_wait(self, name, environment, *options):
        return self.cluster.start_muster(name, *options, "wait", wire.id_text(self.job),
                                         environment=environment)

    def test_a_rejected_missing_or_wrong_key(self):
        wrong_server = {**self.ann.environment(), "MUSTER_SERVER_KEY": self.ann.public}
        cases = [(self.keys.make("stranger").environment(), 5, "rejected this key"),
                 ({}, 4, "requires keys"), (wrong_server, 4, "check that server-key")]
        waits = [(self.start_wait(f"wait{status}{len(text)}{len(options)}", environment, *options),
                  status, text)
                 for environment, status, text in cases for options in ((), ("--json",))]
        for command, status, text in waits:
            self.assertEqual(command.wait(), status, command.log())
            self.assertIn(text, command.log())

    def stop_broker_during_a_wait(self):
        command = self.start_wait("wait", self.ann.environment())
        wait_for(lambda: self.admin.stats()["clients"] == 2, "it waits")
        self.cluster.broker.kill()
        return command

    def test_a_key_that_is_revoked_during_a_restart(self):
        command = self.stop_broker_during_a_wait()
        self.keys.write(f"{self.keys.admin.line}\n")
        self.cluster.start_broker()
        self.assertEqual(command.wait(), 5)
        self.assertIn("rejected this key", command.log())

    def test_a_restart_behind_a_proxy_that_hangs_up(self):
        early = self.stop_broker_during_a_wait()
        host, port = self.cluster.endpoints["frontend"].removeprefix("tcp://").split(":")
        with socket.create_server((host, int(port))) as proxy:
            start_thread(hang_up_on_all, proxy)
            let_time_pass(7, "longer than the command tolerates a wrong key")
            shut_down(proxy)
        late = self.start_wait("late", self.ann.environment())
        let_time_pass(7, "longer than other commands wait for a broker")
        self.cluster.start_broker()
        self.cluster.client().ask("CANCEL", ids=[self.job])
        for command in early, late:
            self.assertEqual(command.wait(), 1, command.log())
            self.assertIn("cancelled", command.out())


def hang_up_on_all(server):
    with contextlib.suppress(OSError):
        while True:
            server.accept()[0].close()


if __name__ == "__main__":
    main()

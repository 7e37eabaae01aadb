"""Without keys, the broker admits only its own user, root and the group muster."""
import contextlib
import grp
import socket

from lib import zmtp
from lib.cluster import WORKER_READY, Case
from lib.local_users import (MEMBER, SERVICE, STRANGER, WITHOUT_LOOKUP, UsersCluster, acting_as,
                             as_user, follow_advice, shell)
from lib.main import main
from lib.programs import bin_folder, wait_for

REFUSED = f"the broker refuses the user {STRANGER}"
WAYS_IN = ("its own user, root and the group muster", f"usermod -aG muster {STRANGER}", "keys")
DENIED, USAGE = 5, 2
SOCKETS = ("frontend", "backend", "feed")


class UsersCase(Case):
    def make_cluster(self):
        return UsersCluster()

    def is_admitted(self, user):
        answer = self.cluster.muster_as(user, "--timeout=30s", "queues")
        self.assertIn(answer.status, (0, DENIED), answer)
        return answer.status == 0

    def start_worker_as(self, user):
        command = self.cluster.worker_command(name=user, kinds={"whoami": "id -un"})
        return self.cluster.start(user, [*as_user(user), *command])

    def use_unix_sockets(self):
        """They are abstract, so no file's mode keeps anybody out."""
        self.cluster.endpoints = {name: f"ipc://@{self.cluster.folder.name}-{name}"
                                  for name in SOCKETS}


class OverTcp(UsersCase):
    def open_socket(self, name):
        return zmtp.Plain(self.cluster.endpoints[name]).socket

    def test_who_is_admitted(self):
        for user in SERVICE, MEMBER, "root":
            self.assertTrue(self.is_admitted(user), user)
        self.assertFalse(self.is_admitted(STRANGER))
        self.assertIn(f"audit: connection refused user={STRANGER} times=1",
                      self.cluster.broker.log())

    def test_a_refused_command_ends_without_waiting_for_its_timeout(self):
        job = self.submit("secret", '{"code": "sesame"}')
        (self.cluster.folder / "rows.csv").write_text("name\nAda\n")
        for command in (f"show {job}", f"cancel {job}", f"wait {job}", f"logs {job}", "list", "top",
                        "submit other", "submit other --wait", "import rows.csv --kind other",
                        "submit other --file rows.csv --lines", "monitor", "health", "workers",
                        "pause default", "schedule list", "defaults set --kind a --priority 1"):
            with self.subTest(command):
                answer = self.cluster.muster_as(STRANGER, "--timeout=1h", *command.split())
                self.assertEqual(answer.status, DENIED, answer)
                for words in REFUSED, *WAYS_IN:
                    self.assertIn(words, answer.printed)
                self.assertNotIn("sesame", answer.printed)
        self.assertEqual([(one["id"], one["state"]) for one in self.json("list")], [(job, "ready")])

    def test_a_refused_worker_gets_jobs_once_its_user_has_joined_the_group(self):
        shell("groupdel muster")
        job = self.submit("whoami")
        worker = self.start_worker_as(STRANGER)
        wait_for(lambda: REFUSED in worker.log(), worker.log)
        self.assertEqual((self.show(job)["state"], self.json("workers")), ("ready", []))
        follow_advice(worker.log())
        self.assertEqual(self.wait_state(job, "completed")["result"], STRANGER)

    def test_each_socket_refuses_a_peer_that_does_not_wait_for_the_greeting(self):
        for user in MEMBER, STRANGER:  # A command retries while the user database is slow.
            self.is_admitted(user)
        for name, kind in zip(SOCKETS, (b"DEALER", b"DEALER", b"SUB")):
            ready = zmtp.command(b"READY", zmtp.metadata(Socket_Type=kind))
            for user, reply in (STRANGER, b"\x05ERROR\x03400"), (MEMBER, b"\x05READY"):
                with self.subTest(socket=name, user=user):
                    with acting_as(user):
                        peer = self.open_socket(name)
                    with peer, peer.makefile("rb") as received:
                        with contextlib.suppress(BrokenPipeError):
                            peer.sendall(zmtp.greeting(b"NULL") + ready)
                        received.read(len(zmtp.greeting(b"NULL")) + 2)
                        self.assertEqual(received.read(len(reply)), reply)


class OverUnixSockets(OverTcp):
    """These need no look-up, so the broker does not have it here."""

    broker_first = False

    def setUp(self):
        super().setUp()
        self.use_unix_sockets()
        self.cluster.start_broker(
            environment=self.cluster.lookup_settings(USER_LOOKUP=WITHOUT_LOOKUP[0]))

    def open_socket(self, name):
        peer = socket.socket(socket.AF_UNIX)
        peer.settimeout(30)
        peer.connect(self.cluster.endpoints[name].replace("ipc://@", "\0"))
        return peer


class Membership(UsersCase):
    def test_only_the_user_database_counts(self):
        groups = f"--groups={grp.getgrnam('muster').gr_gid}"
        answer = self.cluster.run_command(
            [*as_user(STRANGER, groups), *self.cluster.muster_command("queues")])
        self.assertIn(REFUSED, answer.err)
        shell(f"usermod -g muster {STRANGER}")  # A primary group has no list of members.
        wait_for(lambda: self.is_admitted(STRANGER), "the new member is admitted")

    def test_a_removed_member_keeps_only_its_open_connections(self):
        self.start_worker_as(MEMBER).wait_ready(WORKER_READY)
        shell(f"usermod -G '' {MEMBER}")
        wait_for(lambda: not self.is_admitted(MEMBER), "the former member is refused")
        self.assertEqual(self.wait_state(self.submit("whoami"), "completed")["result"], MEMBER)

    def test_a_user_without_a_name_is_refused_by_number(self):
        answer = self.cluster.run_command(
            ["setpriv", "--reuid=54321", *self.cluster.muster_command("queues")])
        self.assertIn("refuses the user 54321", answer.err)
        self.assertIn("user=54321", self.cluster.broker.log())


class OtherSystems(UsersCase):
    broker_first = False

    def test_ipv6(self):
        try:
            socket.create_server(("::1", 0), family=socket.AF_INET6).close()
        except OSError:
            self.skipTest("this machine has no IPv6")
        self.cluster.endpoints = dict.fromkeys(SOCKETS, "tcp://[::1]:*")
        self.cluster.start_broker()
        self.assertEqual([self.is_admitted(MEMBER), self.is_admitted(STRANGER)], [True, False])

    def test_a_slow_user_database_holds_up_only_those_that_it_has_to_judge(self):
        hold = self.cluster.folder / "hold"
        hold.touch()
        self.cluster.start_broker(
            environment=self.cluster.lookup_settings(HOLD_GROUPS_FILE=str(hold)))
        member = self.cluster.start("member", [
            *as_user(MEMBER), *self.cluster.muster_command("--timeout=1h", "queues")])
        wait_for(lambda: "user=unknown" in self.cluster.broker.log(), "the member is put off")
        self.assertTrue(self.is_admitted(SERVICE))
        self.assertTrue(member.alive())
        hold.unlink()
        self.assertEqual(member.wait(), 0)

    def test_users_outside_a_user_namespace_are_unknown(self):
        shell("usermod -aG muster nobody")  # Inside, they all have its number.
        self.cluster.placed = lambda name, command: (
            ["unshare", "--map-root-user", *command] if name == "musterd" else command)
        self.cluster.start_broker()
        self.assertTrue(self.is_admitted("root"))
        stranger = self.cluster.start("stranger", [
            *as_user(STRANGER), *self.cluster.worker_command(name="w", kinds={"a": "true"})])
        wait_for(lambda: "cannot tell which user this is" in stranger.log(), stranger.log)
        self.assertEqual(self.json("workers"), [])

    def assert_start_refused(self, words, before=(), environment=None):
        for flags in [], ["--only-check"]:
            answer = self.cluster.run_command([*before, *self.cluster.broker_command(), *flags],
                                              environment=environment)
            self.assertEqual(answer.status, USAGE, answer)
            for word in "cannot tell which user connects", "`keys`", "insecure: true", *words:
                self.assertIn(word, answer.err)

    def test_a_broker_with_the_number_of_all_unmapped_users_does_not_start(self):
        self.use_unix_sockets()
        self.assert_start_refused(["another user"], before=["unshare", "--map-user=65534"])

    def test_without_the_look_up_a_broker_does_not_start_on_tcp(self):
        for how in WITHOUT_LOOKUP:
            with self.subTest(how):
                self.assert_start_refused(["inet_diag", "ipc://"],
                                          environment=self.cluster.lookup_settings(USER_LOOKUP=how))

    def test_the_benchmark_needs_no_look_up(self):
        for flags in [], ["--curve"]:
            answer = self.cluster.run_command(
                [bin_folder() / "muster", "bench", "--jobs=100", *flags],
                environment=self.cluster.lookup_settings(USER_LOOKUP=WITHOUT_LOOKUP[0]))
            self.assertEqual(answer.status, 0, answer)

    def test_insecure_admits_everybody_and_needs_no_look_up(self):
        self.cluster.start_broker(
            environment={**self.cluster.lookup_settings(USER_LOOKUP=WITHOUT_LOOKUP[0]),
                         "MUSTERD_INSECURE": "true"})
        self.assertTrue(self.is_admitted(STRANGER))

    def test_a_key_admits_any_user_and_needs_no_look_up(self):
        for name, role, listed in ("broker", "broker", "broker.pub"), ("app", "admin", "keys"):
            owner = SERVICE if name == "broker" else STRANGER
            made = self.cluster.run_command(
                [*as_user(owner), bin_folder() / "muster", "keygen", name, "--role", role])
            (self.cluster.folder / listed).write_text(made.out)
        self.cluster.start_broker(
            environment=self.cluster.lookup_settings(USER_LOOKUP=WITHOUT_LOOKUP[0]),
            key="broker.key", keys="keys")
        answer = self.cluster.muster_as(STRANGER, "--json", "--key=app.key",
                                        "--server-key=broker.pub", "queues")
        self.assertEqual((answer.status, answer.json()), (0, []), answer)


if __name__ == "__main__":
    main()

"""Where the kernel does not say who owns a TCP connection, `muster up` and `muster dev` use Unix
sockets and a token. The tests run in a network of their own, in which the usual ports are free."""
import re
import socket
import urllib.error

from lib.local_users import SERVICE, WITHOUT_LOOKUP, as_user, reset_users, without_lookup
from lib.main import enter_own_network, main
from lib.up import ANY_PORT, UpCase

WARNING = r"does not say who owns a TCP connection.*"
SETTINGS = """worker: {exec: {work: 'echo "${#MUSTER_API_TOKEN}"'}}\n"""


def broker_has_its_port():
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", 7670)) == 0


class UsualPorts(UpCase):
    def setUp(self):
        if len(socket.if_nameindex()) > 1:
            self.skipTest("needs a network namespace of its own")
        super().setUp()
        self.save_file("muster.yaml", SETTINGS)

    def output_of(self, *words, **more):
        command = self.start_without_waiting(*words, **more)
        self.assertEqual(command.wait(), 0, command.log())
        return command.out().strip()


class WithoutLookup(UsualPorts):
    def assert_needs_its_token(self, program):
        [warning] = re.findall(WARNING, program.log())
        with self.assertRaises(urllib.error.HTTPError) as refused:
            self.call_api("queues")
        with refused.exception as answer:
            self.assertEqual(answer.code, 401)
        token = (self.folder / re.search(r"the token in (\S+)", warning)[1]).read_text().strip()
        self.call_api("queues", Authorization=f"Bearer {token}")
        return token

    def test_the_usual_ports(self):
        (self.folder / "src").mkdir()
        for command, how in zip(("up", "dev"), WITHOUT_LOOKUP):
            program = self.start(command, environment=without_lookup(how))
            token = self.assert_needs_its_token(program)
            self.assertFalse(broker_has_its_port())
            self.assertEqual(self.output_of("submit", "work", "--wait", cwd=self.folder / "src"),
                             str(len(token)))
            frontend = re.search(r"listens on (ipc://\S+),", program.log())[1]
            self.output_of("health", "--broker", frontend, cwd="/")
            self.assertEqual(program.stop(), 0)

    def test_a_standby_on_another_port(self):
        self.cluster.environment.update(without_lookup())
        first = self.start("up", *ANY_PORT)
        standby = self.start_without_waiting("up", "--standby", *ANY_PORT)
        self.wait_printed(standby, "muster web: standby")
        first.stop()
        self.assert_needs_its_token(self.wait_ready(standby))

    def test_only_an_insecure_broker_keeps_its_port(self):
        self.cluster.environment.update(without_lookup())
        for insecure in False, True:
            self.save_file("muster.yaml", f"broker: {{insecure: {insecure}}}")
            self.output_of("up", "--only-check")
            up = self.start("up")
            self.assert_needs_its_token(up)
            self.assertEqual(broker_has_its_port(), insecure)
            up.stop()

    def test_a_configured_port_is_refused_by_the_check_and_the_start(self):
        self.save_file("muster.yaml", "broker: {backend: 'tcp://127.0.0.1:7671'}")
        for options in (), ("--only-check",):
            up = self.start_without_waiting("up", *options, environment=without_lookup())
            self.assertEqual(up.wait(), 2)
            self.assertIn("use ipc:// addresses", up.log())


class WithLookup(UsualPorts):
    def test_an_ordinary_user_needs_no_setting(self):
        reset_users()
        self.folder.chmod(0o777)
        for command in "up", "dev":
            program = self.start(command, before=as_user(SERVICE))
            self.assertTrue(broker_has_its_port())
            self.assertEqual(self.output_of("submit", "work", "--wait", before=as_user(SERVICE)),
                             "0")
            self.assertEqual(self.run_for_result(), 0)
            self.assertEqual(program.stop(), 0)
            self.assertNotRegex(program.log(), WARNING)


if __name__ == "__main__":
    enter_own_network()
    main()

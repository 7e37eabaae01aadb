"""Whatever would make a standby fail at the takeover must show when it starts."""
import os
import pathlib
import signal
import socket
import subprocess

from lib.cluster import ADDRESS, ANYWHERE, READY
from lib.main import main
from lib.postgres_case import STANDBY, Shared
from lib.programs import NotReady, free_ports, wait_for

WARNING = "a takeover will fail unless"


class StandbyStart(Shared):
    def assert_refused(self, status: int, words: str, **settings: object) -> None:
        with self.subTest(settings):
            with self.assertRaises(NotReady) as caught:
                self.start_standby(**{**ANYWHERE, **settings}).kill()
            self.assertEqual(caught.exception.status, status)
            self.assertIn(words, str(caught.exception))

    def test_addresses_that_can_never_be_bound(self) -> None:
        self.cluster.start_broker()
        folder = self.cluster.folder
        for setting in ANYWHERE:
            self.assert_refused(4, f"cannot open the {setting}", **{setting: f"ipc://{folder}/a/b"})
        self.assert_refused(4, "is not a socket", feed=f"ipc://{self.cluster.handler_log}")
        [port] = free_ports(1)
        for same in f"ipc://{folder}/same", f"tcp://{ADDRESS}:{port}":
            self.assert_refused(4, "the frontend uses the same address", frontend=same, feed=same)
        self.assert_refused(4, "the backend uses the same address", backend=f"tcp://*:{port}",
                            feed=f"tcp://{ADDRESS}:{port}", insecure="true")

    def test_a_socket_in_a_new_data_directory(self) -> None:
        data = self.cluster.folder / "new/data"
        self.cluster.start_broker(data=data, frontend=f"ipc://{data}/frontend")
        self.submit("work")

    def test_a_privileged_port(self) -> None:
        lowest = int(pathlib.Path("/proc/sys/net/ipv4/ip_unprivileged_port_start").read_text())
        if lowest < 2:
            self.skipTest("this machine has no privileged ports")
        self.cluster.start_broker()
        command = self.cluster.broker_command(data=self.cluster.folder / "standby",
                                              feed=f"tcp://{ADDRESS}:{lowest - 1}")
        if os.geteuid() == 0:
            command = ["setpriv", "--bounding-set=-net_bind_service", "--inh-caps=-all", *command]
        with self.assertRaisesRegex(NotReady, "cannot open the feed.*Permission denied"):
            self.cluster.start("standby", command).wait_ready(STANDBY)

    def test_unusable_key_files(self) -> None:
        self.cluster.start_broker()
        for role in "broker", "admin":
            made = self.cluster.muster("keygen", role, "--role", role)
        (self.cluster.folder / "keys").write_text(made.out)
        (self.cluster.folder / "invalid").write_text("nonsense\n")
        for name in "missing", "invalid":
            self.assert_refused(2, name, key=name, keys="keys")
            self.assert_refused(2, name, key="broker.key", keys=name)

    def test_a_role_that_can_only_read(self) -> None:
        self.cluster.start_broker()
        self.postgres.sql("CREATE ROLE reader LOGIN; GRANT USAGE ON SCHEMA muster TO reader;"
                          "GRANT SELECT ON ALL TABLES IN SCHEMA muster TO reader", self.database)
        self.assert_refused(2, "permission denied to write",
                            store=self.cluster.settings["store"].replace("muster@", "reader@"))

    def test_a_port_that_is_taken(self) -> None:
        self.cluster.start_broker()
        with socket.create_server((ADDRESS, 0)) as other:
            taken = f"tcp://{ADDRESS}:{other.getsockname()[1]}"
            standby = self.start_standby(**{**ANYWHERE, "backend": taken})
        wait_for(lambda: "standing by" in standby.log(), "the log")
        self.assertRegex(standby.log(), f"{WARNING}.*setting=backend.*in use")
        self.assertEqual(standby.log().count(WARNING), 1)

    def test_a_floating_address(self) -> None:
        """A new network namespace has no addresses yet, not even that of the loopback interface."""
        own_network = ["unshare", "--net"]
        if subprocess.run([*own_network, "true"], capture_output=True, check=False).returncode:
            self.skipTest("this user cannot create network namespaces")
        self.cluster.start_broker()
        command = self.cluster.broker_command(data=self.cluster.folder / "standby",
                                              frontend="tcp://[::1]:*")
        standby = self.cluster.start("standby", [*own_network, *command])
        standby.wait_ready(STANDBY)
        wait_for(lambda: "cannot bind tcp://[::1]:*" in standby.log(), "the warning")
        wait_for(lambda: "standby_misconfigured" in self.muster("health").err, "the health")
        self.muster("brokers", "handover", status=3)
        self.cluster.broker.stop()
        subprocess.run(["nsenter", "--net", f"--target={standby.pid}",
                        "ip", "link", "set", "lo", "up"], check=True)
        standby.wait_ready(READY)

    def test_shared_addresses_and_sighup(self) -> None:
        active = self.cluster.start_broker(frontend=f"ipc://{self.cluster.folder}/frontend")
        standby = self.start_standby()
        standby.signal(signal.SIGHUP)
        job = self.submit("work")
        active.stop()
        standby.wait_ready(READY)
        self.assertEqual(self.show(job)["state"], "ready")
        self.assertNotIn(WARNING, active.log())


if __name__ == "__main__":
    main()

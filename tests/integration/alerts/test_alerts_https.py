"""Tests which certificates muster-alerts trusts. Other systems are simulated by mounting another
/etc."""
import http.server
import pathlib
import shutil
import ssl
import subprocess
import threading
from typing import Any

from lib.cluster import Case
from lib.main import main
from lib.programs import bin_folder, wait_for

DEBIAN = "ssl/certs/ca-certificates.crt"


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_: Any) -> None:
        pass


class Certificates(Case):
    broker_first = False

    def setUp(self) -> None:
        super().setUp()
        self.folder = self.cluster.folder
        self.etc = self.folder / "etc"
        self.etc.mkdir()
        if not shutil.which("openssl") or not shutil.which("unshare") or subprocess.run(
                self.command_with_fake_etc("true"), capture_output=True, check=False).returncode:
            self.skipTest("needs openssl, and a mount namespace")
        for name in ("receiver", "other"):
            self.openssl("req", "-x509", "-newkey", "ed25519", "-nodes", "-keyout", f"{name}.key",
                         "-out", f"{name}.pem", "-subj", f"/CN={name}",
                         "-addext", "subjectAltName=IP:127.0.0.1")
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(self.folder / "receiver.pem", self.folder / "receiver.key")
        server = http.server.HTTPServer(("127.0.0.1", 0), Handler)
        server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        self.rules = self.folder / "a.yaml"
        self.rules.write_text("alerts: {r: {on: broker.down, for: 0s, "
                              f"slack: 'https://127.0.0.1:{server.server_port}/'}}}}")

    def openssl(self, *words: str) -> None:
        subprocess.run(["openssl", *words], cwd=self.folder, capture_output=True, check=True)

    def command_with_fake_etc(self, *words: str | pathlib.Path) -> list[str | pathlib.Path]:
        return ["unshare", "-Urm", "sh", "-c", 'mount --bind "$0" /etc && exec "$@"', self.etc,
                *words]

    def install_certificate(self, name: str, path: str) -> None:
        (self.etc / path).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(self.folder / f"{name}.pem", self.etc / path)

    def start_alerts(self, *words: str, chosen: str = "") -> Any:
        return self.cluster.start(
            f"alerts-{self.cluster.started}",
            self.command_with_fake_etc(bin_folder() / "muster-alerts", *words,
                                       f"--broker=ipc://{self.folder}/no"),
            {"no_proxy": "*", "SSL_CERT_FILE": chosen})

    def run_alerts(self, task: str, status: int = 0, chosen: str = "") -> str:
        program = self.start_alerts(task, "a.yaml", *["r"] * (task == "test"), chosen=chosen)
        self.assertEqual(program.wait(), status, program.log())
        return str(program.log())

    def test_each_system(self) -> None:
        for path in (DEBIAN, "pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
                     "pki/tls/certs/ca-bundle.crt", "ssl/ca-bundle.pem", "ssl/cert.pem"):
            self.install_certificate("other", path)
            self.assertIn("certificate", self.run_alerts("test", 1))
            self.install_certificate("receiver", path)
            self.run_alerts("check")
            self.run_alerts("test")
            (self.etc / path).write_text("")

    def test_a_system_without_any_until_they_are_installed(self) -> None:
        for task in ("check", "test"):
            self.assertIn("install the package ca-certificates", self.run_alerts(task, 1))
        program = self.start_alerts("a.yaml", "--timeout=100ms")
        wait_for(lambda: "not delivered" in program.log(), program.log)
        self.assertRegex(program.log(), "error +this system has no .*ca-certificates")
        self.install_certificate("receiver", DEBIAN)
        wait_for(lambda: "was delivered" in program.log(), program.log)
        (self.etc / DEBIAN).unlink()
        self.rules.write_text(self.rules.read_text().replace("https", "http"))
        self.run_alerts("check")

    def test_ssl_cert_file_replaces_the_systems(self) -> None:
        self.run_alerts("test", chosen="receiver.pem")
        self.install_certificate("receiver", "ssl/certs/receiver.pem")
        self.openssl("rehash", "etc/ssl/certs")
        self.install_certificate("receiver", DEBIAN)
        self.assertIn("certificate", self.run_alerts("test", 1, chosen="other.pem"))
        for wrong in ("missing.pem", "receiver.key", "etc"):
            for task in ("check", "test"):
                self.assertIn("SSL_CERT_FILE must name", self.run_alerts(task, 1, chosen=wrong))


if __name__ == "__main__":
    main()

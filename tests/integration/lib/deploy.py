"""Several `muster up` as a platform runs them, with the jobs in PostgreSQL or a shared folder."""
import contextlib
import http.client
import secrets
import subprocess

from lib.cluster import ADDRESS
from lib.postgres import Postgres
from lib.programs import bin_folder, free_ports, wait_for
from lib.up import UpCase


def new_token():
    return f"muster_{secrets.token_hex(32)}"


def ask(up, path, body=None, token=None, **headers):
    """Returns the response, with its body in `text`."""
    if token:
        headers["Authorization"] = f"Bearer {token}"
    with contextlib.closing(http.client.HTTPConnection(ADDRESS, up.port, timeout=30)) as server:
        server.request("GET" if body is None else "POST", path, body, headers)
        response = server.getresponse()
        response.text = response.read().decode()
        return response


def is_healthy(up):
    with contextlib.suppress(ConnectionRefusedError):
        return ask(up, "/healthz").status == 200
    return False


class DeployCase(UpCase):
    def setUp(self):
        super().setUp()
        self.token = new_token()

    def use_postgres(self):
        postgres = Postgres()
        self.addClassCleanup(postgres.close)
        subprocess.run([bin_folder() / "musterd", "--migrate", "--store", postgres.address],
                       check=True, capture_output=True)
        self.cluster.environment["MUSTERD_STORE"] = postgres.address

    def launch(self, *words, port=None):
        port = port or free_ports(1, ADDRESS)[0]
        data = f"data-{port}" if "MUSTERD_STORE" in self.cluster.environment else "data"
        up = self.start_without_waiting(
            "up", f"--listen={ADDRESS}:$PORT", f"--data={data}", "--standby", *words,
            environment={"PORT": str(port), "MUSTER_WEB_ADMIN_TOKEN": self.token})
        up.port = port
        return up

    def launch_until_healthy(self, *words):
        up = self.launch(*words)
        wait_for(lambda: is_healthy(up), up.log)
        return up

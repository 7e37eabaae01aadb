"""Kept connections and the token, with a server that can fall silent on a connection."""
import json
import shutil
import ssl
import subprocess
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from unittest import mock

import pytest

import muster


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.server.requests.append((self, self.headers["Authorization"]))
        if self not in self.server.dead:
            body = json.dumps({"id": "1", "watch_token": ""}).encode()
            self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%b" % (len(body), body))


@pytest.fixture
def server(monkeypatch):
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.requests, server.dead = [], set()
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        monkeypatch.setenv("MUSTER_URL", f"http://127.0.0.1:{server.server_port}")
        yield server
        server.shutdown()


def submit():
    muster.prepare("any", {}).submit()


def test_a_dead_connection_costs_no_submit(server, monkeypatch):
    monkeypatch.setattr("muster._config.config.timeout", 4)
    submit()
    server.dead.add(server.requests[0][0])
    submit()
    assert server.requests[-1][0] not in server.dead


@pytest.mark.parametrize("idle, connections", [(1, 1), (3, 2)])
def test_an_idle_connection_is_replaced(server, monkeypatch, idle, connections):
    now = time.time()
    for seconds in 0, idle:
        monkeypatch.setattr("time.time", lambda: now + seconds)
        submit()
    assert len({connection for connection, _ in server.requests}) == connections


@pytest.mark.parametrize("configured, api_token, sent", [
    ("own", "api", "own"), (None, "api", "api"), (None, "", "old")])
def test_which_token_wins(server, monkeypatch, configured, api_token, sent):
    monkeypatch.setattr("muster._config.config.token", configured)
    monkeypatch.setenv("MUSTER_API_TOKEN", api_token)
    monkeypatch.setenv("MUSTER_TOKEN", "old")
    submit()
    assert server.requests[0][1] == f"Bearer {sent}"


@pytest.mark.skipif(not shutil.which("openssl"), reason="openssl is not installed")
def test_certificates_are_read_again_only_when_they_fail(server, monkeypatch, tmp_path):
    def renew_certificate(file):
        subprocess.run("openssl req -x509 -newkey ed25519 -nodes -keyout key -subj /CN=test "
                       f"-addext subjectAltName=IP:127.0.0.1 -out {file}".split(),
                       cwd=tmp_path, check=True)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(tmp_path / file, tmp_path / "key")
        server.get_request = lambda: (context.wrap_socket(server.socket.accept()[0], True), ())

    create = mock.Mock(wraps=ssl.create_default_context)
    monkeypatch.setattr("ssl._create_default_https_context", create)
    monkeypatch.setattr("muster._transport.http._IDLE_MAX", -1)
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "trusted"))
    monkeypatch.setenv("MUSTER_URL", f"https://127.0.0.1:{server.server_port}")
    for reads in 1, 2:
        renew_certificate("trusted")
        submit(), submit()
        assert create.call_count == reads
    renew_certificate("unknown")
    with pytest.raises(muster.MusterError, match="CERTIFICATE_VERIFY_FAILED"):
        muster._transport.http.Call().exchange("POST", "/v1/jobs", b"{}", {})

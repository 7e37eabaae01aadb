"""Without tokens, muster web admits only its own user, root and the group muster."""
import contextlib
import json
import os
import pwd
import re
import shutil
import signal
import socket

from lib.cluster import ADDRESS
from lib.local_users import (MEMBER, SERVICE, STRANGER, WITHOUT_LOOKUP, UsersCluster, acting_as,
                             as_user, follow_advice)
from lib.main import main
from lib.nginx import start_nginx
from lib.page import run_browser_script, skip_without_browser
from lib.programs import bin_folder, free_ports, wait_for
from lib.released import LAST_RELEASE, build_release, unpack_commit_or_skip
from lib.web import Answer, Connection, WebCase, read_routes

REFUSED = f"muster web refuses the user {STRANGER}"
WAYS_IN = ("its own user, root and the group muster", "usermod -aG muster $USER", "tokens")
JOB = {"kind": "reset", "args": {"code": "sesame"}}
TCP_REPAIR = 19  # A socket in this mode closes without telling its peer.
SPOOLING_APP = """import muster
muster.configure(spool_dir="spool", timeout="1m")
@muster.job("reset")
def reset(): ...
reset.submit()
print("submitted", flush=True)
"""


class UsersCase(WebCase):
    def make_cluster(self):
        return UsersCluster()

    def start_web(self, *flags, **more):
        """On a busy machine, the first answer of the user database may come too late."""
        super().start_web(*flags, **more)
        for user in MEMBER, STRANGER:
            wait_for(lambda: "cannot tell" not in self.ask_as(user, "GET", "/v1/session").body,
                     f"a verdict on {user}")

    def ask_as(self, user, method, path, body=None, address=None, **headers):
        connection = Connection(*address or (self.host, self.port), timeout=60)
        with contextlib.closing(connection):
            with acting_as(user):
                connection.connect()
            connection.request(method, path, body and json.dumps(body), headers)
            return Answer(connection.getresponse())


class Users(UsersCase):
    def test_who_is_admitted(self):
        job = self.post("/v1/jobs", JOB, 201)["id"]
        for user in SERVICE, MEMBER, "root":
            self.assertIn("sesame", self.ask_as(user, "GET", f"/v1/jobs/{job}").body, user)
        refusal = self.ask_as(STRANGER, "GET", f"/v1/jobs/{job}")
        self.assert_problem(refusal, 403, "denied", REFUSED, *WAYS_IN)
        self.assertRegex(self.web.log(), f"audit: refused .*{REFUSED}")
        follow_advice(refusal.json()["detail"])
        wait_for(lambda: self.ask_as(STRANGER, "GET", f"/v1/jobs/{job}").status == 200, "admitted")

    def test_every_route_refuses_a_stranger_unless_it_is_public(self):
        job = self.post("/v1/jobs", JOB, 201)["id"]
        served = set()
        for _, method, path, right, _, _ in read_routes():
            answer = self.ask_as(STRANGER, method, re.sub(r"\{\w+\}", job, path))
            if answer.status < 300:
                served.add(f"{method} {path}")
            elif right == "SUBMIT":
                self.assert_problem(answer, 503, "handshake", REFUSED)
            else:
                self.assert_problem(answer, 403, "denied", REFUSED)
        self.assertEqual(served, {"GET /healthz", "GET /readyz", "GET /metrics",
                                  "GET /v1/openapi.json", "DELETE /v1/session"})
        self.assertEqual([one["state"] for one in self.json("list")], ["ready"])

    def test_a_watch_token_works_for_any_user_and_a_session_does_not(self):
        job, other = (self.post("/v1/jobs", JOB, 201) for _ in range(2))
        for target, status in (job, 200), (other, 403):
            path = f"/v1/jobs/{target['id']}?token={job['watch_token']}"
            self.assertEqual(self.ask_as(STRANGER, "GET", path).status, status)
        cookie = self.ask("POST", "/v1/session").headers["Set-Cookie"].partition(";")[0]
        self.assert_problem(self.ask_as(STRANGER, "GET", "/v1/jobs", Cookie=cookie), 403, "denied")

    def submit_and_leave(self, user, leave):
        """The server sees the request only after leave(socket) has run."""
        body = json.dumps(JOB)
        self.web.signal(signal.SIGSTOP)
        with acting_as(user):
            peer = self.open_raw_socket(f"POST /v1/jobs HTTP/1.1\r\nHost: localhost\r\n"
                                        f"Content-Length: {len(body)}\r\n\r\n{body}".encode())
        leave(peer)
        self.web.signal(signal.SIGCONT)
        wait_for(lambda: "cannot tell which user" in self.web.log(), self.web.log)
        self.assertEqual(self.json("list"), [])

    def test_a_closed_socket_is_not_taken_for_one_of_root(self):
        self.submit_and_leave(STRANGER, socket.socket.close)

    def test_even_the_servers_own_user_must_wait_for_the_response(self):
        self.submit_and_leave(SERVICE, socket.socket.close)

    def test_a_listener_of_root_on_the_port_does_not_stand_in_for_the_peer(self):
        def vanish(peer):
            address = peer.getsockname()
            peer.setsockopt(socket.IPPROTO_TCP, TCP_REPAIR, 1)
            peer.close()
            self.addCleanup(socket.create_server(address).close)
        self.submit_and_leave(STRANGER, vanish)

    def test_a_client_that_only_stops_sending_is_served(self):
        with acting_as(MEMBER):
            peer = self.open_raw_socket(b"GET /v1/session HTTP/1.1\r\nHost: localhost\r\n\r\n")
        peer.shutdown(socket.SHUT_WR)
        self.assertRegex(peer.recv(100), rb"^HTTP/1.1 200")

    def start_proxy_as(self, user):
        address = ADDRESS, free_ports(1, ADDRESS)[0]
        start_nginx(self, f"listen {ADDRESS}:{address[1]}; location / {{ proxy_pass {self.url}; }}",
                    before=as_user(user))
        return address

    def test_nginx_with_only_proxy_pass_shows_its_visitors_no_job(self):
        job = self.post("/v1/jobs", JOB, 201)
        proxy = self.start_proxy_as(STRANGER)
        for method, path in ("GET", "/v1/jobs"), ("POST", f"/v1/jobs/{job['id']}/cancel"):
            self.assert_problem(self.ask_as("root", method, path, address=proxy), 403, "denied")
        for path in f"/v1/jobs/{job['id']}?token={job['watch_token']}", "/metrics":
            self.assertEqual(self.ask_as("root", "GET", path, address=proxy).status, 200, path)

    def test_nginx_under_a_member_lets_its_visitors_in_as_the_manual_warns(self):
        self.post("/v1/jobs", JOB, 201)
        proxy = self.start_proxy_as(MEMBER)
        self.assertIn("sesame", self.ask_as(STRANGER, "GET", "/v1/jobs", address=proxy).body)

    def test_a_browser_shows_the_refusal(self):
        skip_without_browser()
        host, port = self.start_proxy_as(STRANGER)
        run_browser_script("refused.js", f"http://{host}:{port}/", STRANGER)

    def test_the_last_release_spools_a_refused_job_until_its_user_is_admitted(self):
        unpack_commit_or_skip(LAST_RELEASE, self.cluster.folder)
        app = self.cluster.start(
            "app", [*as_user(STRANGER), "/usr/bin/python3", "-c", SPOOLING_APP],
            {"MUSTER_URL": self.url, "PYTHONPATH": "client/sdk/python"})
        app.wait_ready("submitted")
        wait_for(lambda: REFUSED in app.log(), app.log)
        self.assertEqual(self.json("list"), [])
        follow_advice(app.log())
        self.assertEqual(app.wait(), 0)
        self.assertEqual([one["kind"] for one in self.json("list")], ["reset"])


class OtherSetUps(UsersCase):
    def restart_web(self, *flags, **more):
        self.web.stop()
        self.start_web(*flags, **more)

    def test_insecure_opens_only_the_broker(self):
        self.cluster.environment["MUSTERD_INSECURE"] = "true"
        self.cluster.restart_broker()
        self.restart_web()
        self.assertEqual(self.cluster.muster_as(STRANGER, "queues").status, 0)
        self.assert_problem(self.ask_as(STRANGER, "GET", "/v1/jobs"), 403, "denied", REFUSED)

    def test_a_command_of_the_last_release_is_refused_as_the_changelog_says(self):
        old = shutil.copy(build_release(LAST_RELEASE) / "build/bin/muster", self.cluster.folder)
        self.cluster.placed = lambda name, command: [*as_user(STRANGER), old, *command[1:]]
        self.muster_soon("this is the backend address", "queues", status=5)

    def test_a_server_that_the_broker_refuses_says_so_and_lets_spools_keep_their_jobs(self):
        self.cluster.placed = lambda name, command: [*as_user(STRANGER), *command]
        self.restart_web()
        told = f"the broker refuses the user {STRANGER}"
        wait_for(lambda: told in self.ask("GET", "/readyz").body, "it is not ready")
        answer = self.ask("POST", "/v1/jobs", JOB)
        self.assertEqual(answer.status, 503, answer)
        self.assertIn(answer.json()["code"], ("handshake", "no_broker"))
        self.assertIn(told, answer.body)
        wait_for(lambda: told in self.web.log(), self.web.log)

    def test_without_the_look_up_it_needs_tokens(self):
        for how in WITHOUT_LOOKUP:
            for flags in [], ["--only-check"]:
                answer = self.cluster.run_command(
                    [bin_folder() / "muster-web", "--listen=127.0.0.1:*", *flags],
                    environment=self.cluster.lookup_settings(USER_LOOKUP=how))
                self.assertEqual(answer.status, 2, answer)
                self.assertRegex(answer.err, "tokens are required.*inet_diag")

        token = self.muster("web", "token", "app", "--role=submit", "--tokens=tokens").out.strip()
        os.chown(self.cluster.folder / "tokens", pwd.getpwnam(SERVICE).pw_uid, -1)
        self.restart_web("--tokens=tokens",
                         environment=self.cluster.lookup_settings(USER_LOOKUP=WITHOUT_LOOKUP[0]))
        answer = self.ask_as(STRANGER, "POST", "/v1/jobs", JOB, Authorization=f"Bearer {token}")
        self.assertEqual(answer.status, 201, answer)
        self.assertEqual(self.ask_as(SERVICE, "GET", "/v1/jobs").status, 401)


if __name__ == "__main__":
    main(browser=True)

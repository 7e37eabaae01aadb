"""Large request bodies take turns, and neither slow clients nor those without a token keep others
from theirs."""
import http.client
import json
import signal
import socket
import threading
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait

from lib.main import main
from lib.programs import NO_QUARANTINE, PATIENCE, wait_for
from lib.web import Answer, WebCase
from lib.web_access import TokenCase

MIB = 1 << 20
PADDING = b" " * 3 * MIB  # makes a body large without burdening the broker
LINE_BYTES = 12 * MIB  # more than enough to make later bodies wait
BURST = 60
BUSY = "busy with other large requests"


def head(size: int, line: str = "POST /v1/jobs", token: str = "") -> bytes:
    authorization = f"Authorization: Bearer {token}\r\n" if token else ""
    return (f"{line} HTTP/1.1\r\nHost: localhost\r\n{authorization}"
            f"Content-Length: {size}\r\n\r\n").encode()


class BodiesCase(WebCase):
    settings = {"heartbeat": "20s", "lease": "60s"}  # A frozen broker must not count as dead.
    flags = ("--timeout=60s", "--idle-timeout=1h")

    def setUp(self) -> None:
        super().setUp()
        self.await_all_shards()


class Turns(BodiesCase):
    def test_a_burst_is_stored_in_little_memory(self) -> None:
        self.connection.close()
        self.start_web(*self.flags, environment=NO_QUARANTINE)
        self.await_all_shards()
        before = self.web.peak_memory()
        body = b'{"kind":"none"}' + PADDING
        all_connected = threading.Barrier(BURST, timeout=PATIENCE)

        def post(is_chunked: bool) -> int:
            connection = http.client.HTTPConnection(self.host, self.port, 90)
            self.addCleanup(connection.close)
            connection.connect()
            all_connected.wait()
            connection.request("POST", "/v1/jobs", iter([body]) if is_chunked else body)
            return connection.getresponse().status
        with ThreadPoolExecutor(BURST) as pool:
            self.assertEqual(set(pool.map(post, [False, True] * (BURST // 2))), {201})
        self.assertLess(self.web.peak_memory() - before, BURST * len(body) // 2)

    def test_a_stalled_upload_loses_its_turn_and_can_still_finish(self) -> None:
        job = b'{"kind":"none"}'
        stalled = self.open_raw_socket(head(LINE_BYTES + len(job)) + b" " * LINE_BYTES)
        self.post("/v1/jobs", job + PADDING, 201)
        stalled.sendall(job)
        self.assertIn(b" 201 ", stalled.recv(4096))


class FrozenBrokerCase(BodiesCase):
    """The first large jobs wait for a frozen broker, and the others for their turn."""

    def start_burst(self, hang_up: bool = False) -> None:
        def finish(peer: socket.socket) -> Answer | None:
            peer.sendall(PADDING)
            if hang_up:  # To the server, this looks like close(), but the answer can be read.
                peer.shutdown(socket.SHUT_WR)
                if not peer.recv(1, socket.MSG_PEEK):
                    return None
            response = http.client.HTTPResponse(peer)
            response.begin()
            return Answer(response)

        self.cluster.broker.signal(signal.SIGSTOP)
        self.addCleanup(self.cluster.broker.signal, signal.SIGCONT)
        jobs = {f"job{n}": json.dumps({"kind": f"job{n}"}).encode() for n in range(15)}
        peers = {kind: self.open_raw_socket(head(len(job) + len(PADDING)) + job)
                 for kind, job in jobs.items()}
        self.fetch_first_bytes("GET", "/healthz")  # After this, the server has read the headers.
        pool = ThreadPoolExecutor(len(peers))
        self.addCleanup(pool.shutdown, wait=False)
        self.answers = {kind: pool.submit(finish, peer) for kind, peer in peers.items()}

    def thaw_after_first_answer(self) -> None:
        wait(self.answers.values(), PATIENCE, FIRST_COMPLETED)
        self.cluster.broker.signal(signal.SIGCONT)

    def assert_refused_and_not_stored(self, code: str, words: str) -> None:
        answers = {kind: answer.result() for kind, answer in self.answers.items()}
        refused = {kind: answer for kind, answer in answers.items()
                   if answer and words in answer.body}
        self.assertTrue(refused, answers)
        for answer in refused.values():
            self.assert_problem(answer, 503, code)
            self.assertEqual(answer.headers["Retry-After"], "1")
        self.assertFalse(refused.keys() & {job["kind"] for job in self.json("list")})


class Waiting(FrozenBrokerCase):
    def test_clients_that_have_given_up(self) -> None:
        """This also shows that requests lose their turn while they wait for the broker."""
        self.start_burst(hang_up=True)
        self.thaw_after_first_answer()
        self.assert_refused_and_not_stored("busy", BUSY)

    def test_sigterm(self) -> None:
        self.start_burst()
        self.assert_problem(self.ask("POST", "/v1/jobs", "small, so it does not wait"), 400,
                            "invalid")
        self.web.signal(signal.SIGTERM)
        self.thaw_after_first_answer()
        self.assertEqual(self.web.wait(), 0)
        self.assert_refused_and_not_stored("shutting_down", "this server is stopping")


class Timeout(FrozenBrokerCase):
    flags = ("--timeout=300ms",)

    def test_a_long_wait_is_answered(self) -> None:
        self.start_burst()
        wait(self.answers.values())
        self.cluster.broker.signal(signal.SIGCONT)
        wait_for(lambda: self.ask("POST", "/v1/jobs", b'{"kind":"last"}' + PADDING).status == 201,
                 "a later job is stored")
        self.assert_refused_and_not_stored("busy", BUSY)


class NoWaiting(TokenCase):
    flags = ("--timeout=100ms", "--max-body=16MiB")

    def assert_large_body_is_read(self) -> None:
        """An invalid job needs no broker, so only a wait for its turn could time out."""
        answer = self.ask("POST", "/v1/jobs", b"?" + PADDING, **self.auth_header("submit"))
        self.assert_problem(answer, 400, "invalid")

    def test_bodies_that_are_only_announced(self) -> None:
        for begin in [b"", b"{"] * 100:
            self.open_raw_socket(head(LINE_BYTES, token=self.tokens["submit"]) + begin)
        self.assert_large_body_is_read()

    def test_clients_without_a_token(self) -> None:
        for line in "POST /v1/jobs", "GET /healthz":
            peer = self.open_raw_socket(head(LINE_BYTES + 1, line) + b" " * LINE_BYTES)
            self.assert_large_body_is_read()
        peer.sendall(b" ")
        self.assertIn(b" 200 ", peer.recv(4096))


if __name__ == "__main__":
    main()

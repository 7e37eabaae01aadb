"""Tests the HTTP server itself: limits, requests that cannot be answered, silent or slow clients,
and shutdown."""
import concurrent.futures
import contextlib
import http.client
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import time

from lib.main import main
from lib.programs import bin_folder, wait_for
from lib.web import Answer, WebCase


class Requests(WebCase):
    flags = ("--max-body=64KiB",)

    def test_paths_and_methods(self):
        self.assert_problem(self.ask("GET", "/v2/jobs"), 404, "not_found", "/v1/openapi.json")
        answer = self.ask("PUT", "/v1/jobs")
        self.assert_problem(answer, 405, "method_not_allowed")
        self.assertEqual(answer.headers["Allow"], "POST, GET")
        self.assert_problem(self.ask("GET", "/v1/jobs?stat=ready"), 400, "invalid",
                            'did you mean "state"?')
        self.assert_problem(self.ask("GET", "/v1/jobs?queue=a&queue=b"), 400, "invalid", "twice")
        self.assert_problem(self.ask("POST", "/v1/jobs/retry?queue=a&from_start=yes"), 400,
                            "invalid",
                            "from_start must be true or false")
        self.assert_problem(self.ask("GET", "/v1/jobs/%zz"), 400, "invalid", "hexadecimal")
        self.assert_problem(self.ask("POST", "/v1/queues/a%00b/pause"), 400, "invalid")
        head = self.ask("HEAD", "/healthz")
        self.assertEqual((head.status, head.body), (200, ""))

    def test_host(self):
        """Foreign Host names are refused, because another site may point its name at this machine
        (DNS rebinding)."""
        for host in ("localhost", f"127.0.0.1:{self.port}", "[::1]:80", "LOCALHOST"):
            self.get("/healthz", Host=host)
        for host in ("evil.example", "localhost.evil.example", "127.0.0.1.evil.example", ""):
            self.assert_problem(self.ask("GET", "/healthz", Host=host), 421, "denied")

    def test_body_over_limit(self):
        """A body that is announced as too large is refused before the client has sent any of it."""
        peer = self.open_raw_socket(b"POST /v1/jobs HTTP/1.1\r\nHost: localhost\r\n"
                                    b"Content-Length: 1000000000\r\n\r\n")
        response = http.client.HTTPResponse(peer)
        response.begin()
        self.assert_problem(Answer(response), 413, "too_big", "65536 bytes")
        self.assert_problem(self.ask("POST", "/v1/jobs", b"x" * 65_537), 413, "too_big")
        chunks = (b"x" * 1000 for _ in range(100))
        self.assert_problem(self.ask("POST", "/v1/jobs", chunks), 413, "too_big")
        self.get("/healthz")  # The same connection still works.

    def test_body_that_is_sent_all_the_same(self):
        """The server reads and discards an oversized body, because most clients read no answer
        until they have sent everything."""
        for _ in range(3):
            self.assert_problem(self.ask("POST", "/v1/jobs", b"x" * 5_000_000), 413, "too_big")
            self.assert_problem(self.ask("POST", "/v2/jobs", b"x" * 5_000_000), 404, "not_found")
        # A very large body is refused at once. The client finds the answer when it has sent
        # everything.
        self.assert_problem(self.ask("POST", "/v1/jobs", b"x" * 100_000_000), 413, "too_big")
        # A client that sends Expect: 100-continue is refused at once.
        peer = self.open_raw_socket(b"POST /v1/jobs HTTP/1.1\r\nHost: localhost\r\n"
                                    b"Expect: 100-continue\r\nContent-Length: 5000000\r\n\r\n")
        self.assertIn(b" 413 ", peer.recv(4096))

    def test_headers_over_limit(self):
        peer = self.open_raw_socket(b"GET /healthz HTTP/1.1\r\nHost: localhost\r\nX: " +
                                    b"x" * 100_000)
        self.assertIn(peer.recv(100).split(b" ")[1], (b"431", b"413"))
        self.get("/healthz")

    def test_no_http(self):
        for text in (b"\0" * 100 + b"\r\n\r\n", b"GET\r\n\r\n", b"GET / HTTP/9.9\r\n\r\n"):
            with self.subTest(text=text):
                peer = self.open_raw_socket(text)
                peer.shutdown(socket.SHUT_WR)
                wait_for(lambda: not peer.recv(4096), "the connection is closed")
        self.get("/healthz")

    def test_large_cookies(self):
        """Large cookies use up buffer space, so the answer is sent in smaller parts."""
        lines = '{"kid":1}\n' * 500
        for size in (1000, 7000, 12_000, 15_000):
            with self.subTest(size=size):
                answer = self.ask("POST", "/v1/jobs/bulk", lines, Cookie="c=" + "x" * size)
                self.assertEqual([line["line"] for line in answer.json_lines()],
                                 list(range(1, 501)))

    def test_jobs_as_they_arise(self):
        """A line of a bulk upload is submitted as soon as it is complete, without waiting for the
        next line."""
        peer = self.open_raw_socket(b"POST /v1/jobs/bulk HTTP/1.1\r\nHost: localhost\r\n"
                                    b"Content-Length: 5000\r\n\r\n" b'{"kind":')
        self.get("/healthz")  # After this round trip, the server has read that part.
        peer.sendall(b'"none"}\n')
        wait_for(lambda: self.get("/v1/jobs?kind=none")["jobs"], "the job is there")


class Slow(WebCase):
    flags = ("--idle-timeout=1s", "--max-connections=100")

    def seconds_until_closed(self, text, drip):
        """Returns the seconds until the server disconnects a client that sends `text`, and then
        `drip` now and then."""
        begun = time.monotonic()
        peer = self.open_raw_socket(text)

        def drip_and_check_closed():
            try:
                if drip:
                    peer.sendall(b"x")
                peer.settimeout(0.1)
                return peer.recv(4096) == b""
            except TimeoutError:
                return False
            except OSError:
                return True
        wait_for(drip_and_check_closed, "it is closed")
        return time.monotonic() - begun

    def test_slow_clients(self):
        for text in (b"", b"GET /healthz HTTP/1.1\r\nX: ",
                     b"POST /v1/jobs HTTP/1.1\r\nHost: localhost\r\nContent-Length: 5000\r\n\r\n"):
            for drip in (False, True) if text else (False,):
                with self.subTest(text=text, drip=drip):
                    self.assertGreater(self.seconds_until_closed(text, drip), 0.5)
        self.connection.close()  # The next request opens a new connection.
        self.get("/healthz")

    def test_more_clients_than_places(self):
        """When there are too many connections, the one that has been silent longest is closed."""
        for _ in range(300):
            self.open_raw_socket()
        self.connection.close()
        self.get("/healthz")

    def test_more_streams_than_places(self):
        """Streams cannot use up all connections; some are reserved for other requests."""
        self.connection.close()
        for _ in range(90):
            peer = self.open_raw_socket(b"GET /v1/events HTTP/1.1\r\nHost: localhost\r\n\r\n")
            self.assertIn(b" 200 ", peer.recv(4096))
        for _ in range(10):
            self.assertEqual(self.fetch_first_bytes("GET", "/healthz")[0], 200)


class Away(WebCase):
    flags = ("--timeout=1s",)

    def submit_until_stored(self, kind):
        """Submits until a job is stored, because on a busy machine a submit may time out."""
        wait_for(lambda: self.ask("POST", "/v1/jobs", {"kind": kind}).status == 201, "it is stored")

    def test_broker_away(self):
        """Requests that need the broker are refused within the timeout, and are answered again when
        it is back."""
        self.cluster.broker.kill()
        wait_for(lambda: self.ask("GET", "/readyz").status == 503, "it is away")
        for method, path, body in (("GET", "/v1/queues", None), ("GET", "/v1/jobs", None),
                                   ("POST", "/v1/jobs", {"kind": "good"})):
            answer = self.ask(method, path, body)
            self.assert_problem(answer, 503, "no_broker")
            self.assertEqual(answer.headers["Retry-After"], "1")
        told = self.ask("POST", "/v1/jobs/bulk", '{"kind":"good"}\n').json_lines()
        self.assertEqual(told[0]["error"]["code"], "no_broker")
        self.get("/healthz")
        self.cluster.start_broker()
        wait_for(lambda: self.ask("GET", "/readyz").status == 200, "it is back")
        self.submit_until_stored("good")

    def test_bulk_while_away(self):
        """A line reported as not submitted is never stored later. A line that only waits briefly
        for the broker is stored."""
        self.cluster.broker.kill()
        wait_for(lambda: self.ask("GET", "/readyz").status == 503, "it is away")
        for end in ("", "\n", "\n\n"):
            [line] = self.ask("POST", "/v1/jobs/bulk", '{"kind":"lost"}' + end).json_lines()
            self.assertEqual(line["error"]["code"], "no_broker")
        self.cluster.start_broker()
        wait_for(lambda: self.ask("GET", "/readyz").status == 200, "it is back")
        self.submit_until_stored("none")
        self.assertEqual({job["kind"] for job in self.json("list")}, {"none"})

    def test_what_was_not_sent(self):
        """Jobs pile up while the broker is frozen. A job that is reported as not stored really is
        not; for the others, the outcome is unknown."""
        self.cluster.broker.signal(signal.SIGSTOP)
        connections = [http.client.HTTPConnection(self.host, self.port, timeout=60)
                       for _ in range(8)]
        for number, connection in enumerate(connections):
            self.addCleanup(connection.close)
            connection.request("POST", "/v1/jobs", f'{{"kind":"none","args":{number}}}')
            self.fetch_first_bytes("GET", "/healthz")
        answers = [Answer(connection.getresponse()) for connection in connections]
        unsure = {number for number, answer in enumerate(answers) if answer.status == 504}
        for number, answer in enumerate(answers):
            if number in unsure:
                self.assert_problem(answer, 504, "timeout", "may have been stored")
                continue
            # On a slow machine, the frozen broker counts as disconnected by now.
            self.assert_problem(answer, 503, answer.json()["code"], "was not stored")
            self.assertIn(answer.json()["code"], ("busy", "no_broker"))
            self.assertEqual(answer.headers["Retry-After"], "1")
        self.assertIn(0, unsure)
        self.assertLess(len(unsure), len(answers))
        self.cluster.broker.signal(signal.SIGCONT)
        wait_for(lambda: self.ask("GET", "/readyz").status == 200, "it is back")
        self.submit_until_stored("last")
        jobs = self.json("list", "--kind=none")
        self.assertEqual({self.show(job["id"])["args"] for job in jobs}, unsure)


class Plain(WebCase):
    """Runs muster web with its default settings."""

    settings = {"heartbeat": "20s", "lease": "60s"}  # A frozen broker must not count as dead.

    def test_end(self):
        """On SIGTERM, muster web answers the waiting requests and exits."""
        job = self.post("/v1/jobs", {"kind": "hold"}, 201)["id"]
        self.connection.request("GET", f"/v1/jobs/{job}?wait=1m")
        self.open_raw_socket(b"GET / HT")
        wait_for(lambda: self.muster("--json", "stats").json()["running"] == 1, "it runs")
        self.web.signal(signal.SIGTERM)
        self.assert_problem(Answer(self.connection.getresponse()), 503, "shutting_down")
        self.assertEqual(self.web.wait(), 0)

    def test_end_of_a_bulk_answer(self):
        """After SIGTERM, a bulk answer is still sent in full, even if none of its lines is ready
        yet."""
        self.cluster.broker.signal(signal.SIGSTOP)
        self.connection.request("POST", "/v1/jobs/bulk", '{"kind":"none"}\n')
        response = self.connection.getresponse()
        self.web.signal(signal.SIGTERM)
        wait_for(self.refuses_connections, "the signal has come")
        self.cluster.broker.signal(signal.SIGCONT)
        [line] = Answer(response).json_lines()
        self.assertEqual(self.show(line["id"])["state"], "ready")
        self.assertEqual(self.web.wait(), 0)

    def test_broker_lost(self):
        """A request that was sent to the lost broker may still take effect, and gets 504. One that
        was not sent is withdrawn, and gets 503."""
        connection = http.client.HTTPConnection(self.host, self.port, timeout=60)
        self.addCleanup(connection.close)
        self.cluster.broker.signal(signal.SIGSTOP)
        self.connection.request("POST", "/v1/jobs", '{"kind":"none"}')
        connection.request("POST", "/v1/jobs/bulk", '{"kind":"none"}\n')
        self.fetch_first_bytes("GET", "/healthz")
        self.cluster.broker.kill()
        wait_for(lambda: self.fetch_first_bytes("GET", "/readyz")[0] == 503, "it is away")
        answer = Answer(self.connection.getresponse())
        self.assert_error_tells_if_sent(answer, answer.json()["code"], answer.json()["detail"])
        [line] = Answer(connection.getresponse()).json_lines()
        self.assert_error_tells_if_sent(None, line["error"]["code"], line["error"]["message"])

    def test_second_signal(self):
        """After a second signal, muster web does not wait for the broker, but tells waiting clients
        what is known."""
        self.cluster.broker.signal(signal.SIGSTOP)
        self.connection.request("POST", "/v1/jobs", '{"kind":"none"}')
        self.fetch_first_bytes("GET", "/healthz")
        self.web.signal(signal.SIGTERM)
        wait_for(self.refuses_connections, "the signal has come")
        self.web.signal(signal.SIGTERM)
        answer = Answer(self.connection.getresponse())
        self.assert_error_tells_if_sent(answer, answer.json()["code"], answer.json()["detail"])
        self.assertIn("this server is stopping", answer.json()["detail"])
        self.assertEqual(self.web.wait(), 0)
        self.cluster.broker.signal(signal.SIGCONT)

    def assert_error_tells_if_sent(self, answer, code, text):
        """Asserts that the answer is consistent about whether the job was sent before the broker
        was lost. On a busy machine, it may not have been."""
        left = code == "timeout"
        self.assertIn("may have been stored" if left else "not stored", text)
        if answer:
            self.assertEqual((answer.status, "Retry-After" in answer.headers),
                             (504, False) if left else (503, True))

    def refuses_connections(self):
        try:
            self.open_raw_socket()
        except (ConnectionRefusedError, ConnectionResetError):
            return True
        return False

    def test_bodies_that_do_not_come(self):
        """Memory is allocated for the bytes that have arrived, not for the announced length, so
        other requests still fit."""
        for _ in range(70):
            self.open_raw_socket(b"POST /v1/jobs HTTP/1.1\r\nHost: localhost\r\n"
                                 b"Content-Length: 4194304\r\n\r\n{")
        self.get("/healthz")
        self.post("/v1/jobs", {"kind": "none"}, 201)

    def test_options(self):
        """Wrong options are reported before anything is served, both by `muster web` and by
        muster-web."""
        for words, said in ((("--listen", "7680"), "HOST:PORT"),
                            (("--listen", f"127.0.0.1:{self.port}"), " in use; choose"),
                            (("--listen", "127.0.0.1:99999"), "HOST:PORT"),
                            (("--max-body", "1"), "at least"), (("--broker", "x"), "tcp://"),
                            (("--tokens", "--x", "--port=1"), "did you mean --listen?"),
                            (("--max-conections", "1"), "did you mean --max-connections?")):
            answer = self.cluster.muster("web", *words)
            self.assertIn(answer.status, (1, 2), answer)
            self.assertIn(said, answer.err)
        # Flags before the word "web" are passed on.
        answer = self.cluster.muster("--timeout", "90s", "web", "--listen", "127.0.0.1:*")
        self.assertIn("timeout", answer.err)

    def test_broker_before_web(self):
        """An explicit --broker is passed on even if it equals the default, because a settings file
        may name another broker."""
        folder = self.cluster.folder / "bin"
        folder.mkdir()
        muster, beside = folder / "muster", folder / "muster-web"
        shutil.copy(bin_folder() / "muster", muster)
        beside.write_text('#!/bin/sh\necho "$@"\n', encoding="ascii")
        beside.chmod(0o755)
        usual = "tcp://127.0.0.1:7670"
        for typed, variable, told in ((usual, "", f"--broker {usual}"), (None, "", ""),
                                      ("ipc://a", "ipc://a", "--broker ipc://a"),
                                      (None, "ipc://a", "")):
            before = ["--broker", typed] if typed else []
            done = subprocess.run([muster, *before, "web", "-l", "x"], capture_output=True,
                                  env={**os.environ, "MUSTER_BROKER": variable}, check=True,
                                  text=True, timeout=60)
            self.assertEqual(done.stdout.split(), [*told.split(), "-l", "x"])


class Below(WebCase):
    """muster web runs under a base path, which the proxy leaves in its requests."""

    flags = ("--base-path=/ops/muster/",)

    def test_all_is_there(self):
        self.assertTrue(self.url.endswith(f":{self.port}/ops/muster"))
        slash = self.ask("GET", "/ops/muster?q=a")
        self.assertEqual((slash.status, slash.headers["Location"]), (308, "/ops/muster/"))
        index = self.get("/ops/muster/").body
        self.assertEqual(self.get("/ops/muster/jobs?q=a").body, index)
        script = re.search(r'src="(page/.+?)"', index)[1]
        self.assertEqual(self.fetch_first_bytes("HEAD", f"/ops/muster/{script}")[0], 200)
        job = self.ask("POST", "/ops/muster/v1/jobs", {"kind": "good"})
        place = job.headers["Location"]
        self.assertEqual(place, f"/ops/muster/v1/jobs/{job.json()['id']}")
        self.assertEqual(self.get(f"{place}?wait=30s")["state"], "completed")
        self.get("/healthz")  # A local health check needs no base path.
        for path in ("/ops/musters/v1/jobs", "/ops/v1/jobs", "/ops/muster/ops/muster/v1/jobs"):
            self.assert_problem(self.ask("GET", path), 404, "not_found")

    def test_what_is_no_path(self):
        for path in ("muster", "/a b", "/a//b", "/" + 200 * "a", "https://jobs.example.org/muster"):
            answer = self.cluster.muster("web", "--listen", "127.0.0.1:*", "--base-path", path)
            self.assertEqual((answer.status, "a path such as /muster" in answer.err), (2, True))


class Large(WebCase):
    """Tests pages of jobs that are 8 MB large."""

    flags = ("--timeout=50s",)  # On a busy machine, the broker is slow with large answers.

    def setUp(self):
        super().setUp()
        jobs = "".join(json.dumps({"kind": "none", "args": "x" * 200_000}) + "\n"
                       for _ in range(40))
        self.ask("POST", "/v1/jobs/bulk", jobs)

    def test_many_at_once(self):
        """Large requests wait for their turn, so that the brokers' answers do not pile up in
        memory."""
        self.connection.close()
        self.start_web(*self.flags, environment={
            # Otherwise ASan holds on to freed memory.
            "ASAN_OPTIONS": "exitcode=99:quarantine_size_mb=1"})

        def get_jobs_status(_):
            connection = http.client.HTTPConnection(self.host, self.port, timeout=300)
            connection.request("GET", "/v1/jobs")
            with contextlib.closing(connection):
                return Answer(connection.getresponse()).status
        with concurrent.futures.ThreadPoolExecutor(60) as pool:
            statuses = set(pool.map(get_jobs_status, range(60)))
        self.assertIn(200, statuses)
        self.assertLessEqual(statuses, {200, 503, 504})
        self.assertLess(self.web.peak_memory() >> 10, 300_000)

    def test_answers_that_nobody_reads(self):
        """Unread answers use only their share of memory. Another large request has to wait, and all
        others are served."""
        peers, status = [], b"200"
        while status == b"200":
            self.assertLess(len(peers), 25, "there is room for all")
            peers.append(self.open_raw_socket(b"GET /v1/jobs HTTP/1.1\r\nHost: localhost\r\n\r\n"))
            status = peers[-1].recv(12)[-3:]
        self.assertEqual(status, b"503")
        self.get("/v1/queues")
        for peer in peers:
            peer.close()
        wait_for(lambda: self.ask("GET", "/v1/jobs").status == 200, "there is room again")


if __name__ == "__main__":
    main()

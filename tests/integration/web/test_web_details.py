"""Tests muster web with the unusual input of real clients, editors and handlers, and after it was
suspended."""
import gzip
import lzma
import re
import signal
import sys

from lib.events import Reader
from lib.main import main
from lib.programs import let_time_pass, wait_for
from lib.web import Answer, WebCase

JOB = '{"kind":"k"}'
# A handler that writes its args to the log in parts. Each part ends at a given byte, and waits for
# its own gate.
WRITER = """import json, os, sys, time
text, *ends = json.load(sys.stdin)
data, at = text.encode(), 0
for end in ends:
    while not os.path.exists(f"{os.environ['GATES']}/to-{end}"):
        time.sleep(0.01)
    sys.stderr.buffer.write(data[at:end])
    sys.stderr.flush()
    at = end
"""


class Alone(WebCase):
    """Runs muster web without a worker."""

    broker_first = False

    def start_web(self, *flags, **more):
        if not self.cluster.broker:
            self.cluster.start_broker()
        if self.connection:
            self.connection.close()
        super().start_web(*flags, **more)


class Requests(Alone):
    def send_raw_request(self, line, *headers, body=""):
        """Sends a raw request, reads until the server closes, and returns (head, body)."""
        head = "".join(f"{header}\r\n" for header in (f"{line} HTTP/1.1", *headers))
        peer = self.open_raw_socket(f"{head}Content-Length: {len(body)}\r\n\r\n{body}".encode())
        answer = b"".join(iter(lambda: peer.recv(65536), b""))
        head, _, body = answer.partition(b"\r\n\r\n")
        return head.decode(), body

    def raw_status(self, line, *headers, host="localhost", body=""):
        head, _ = self.send_raw_request(line, f"Host: {host}", "Connection: close", *headers,
                                        body=body)
        return int(head.split()[1])

    def test_first_lines_and_headers(self):
        for target, host, status in (
                ("http://localhost/healthz", "localhost", 200),
                ("HTTPS://127.0.0.1:1/v1/jobs?limit=1", "example.org", 200),
                ("http://localhost", "localhost", 200), ("http://localhost?q=1", "localhost", 200),
                ("http://example.org/v1/jobs", "localhost", 421), ("http://", "localhost", 421),
                ("/v1/jobs", "localhost \t", 200),
                ("/v1/jobs?ended=True", "localhost", 200),
                ("/v1/jobs?ended=tru", "localhost", 400)):
            self.assertEqual(self.raw_status(f"GET {target}", host=host), status, target)
        for first, again in (('"a"', '"a" '), ("b", "b\t"), ("c\\d", '"c\\\\d"'),
                             ('e"f', '"e\\"f"'), ("g\\h", '"g\\h"')):
            statuses = [self.raw_status("POST /v1/jobs", f"Idempotency-Key: {key}", body=JOB)
                        for key in (first, again)]
            self.assertEqual(statuses, [201, 200], again)

        job = self.post("/v1/jobs", JOB, 201)["id"]
        for path in ("/v1/events", f"/v1/jobs/{job}/events"):
            head, body = self.send_raw_request(f"HEAD {path}", "Host: localhost",
                                               "Connection: close")
            self.assertIn("text/event-stream", head)
            self.assertIn("Cache-Control: no-transform", head)
            self.assertEqual(body, b"")

        for path, status in ((f"/v1/jobs/{job}", 204), (f"/v1/jobs/{job}/events?token=x", 204),
                             ("/v1/events", 405), (f"/v1/jobs/{job}/cancel", 405)):
            answer = self.ask("OPTIONS", path, Origin="https://shop.example")
            self.assertEqual((answer.status, answer.headers["Access-Control-Allow-Origin"]),
                             (status, "*" if status == 204 else None), path)

        file = "/" + re.search(r"page/\w+/page.css", self.get("/").body)[0]
        for accepted, packed in (("gzip", True), ("br, GZIP;q=0.5", True), ("identity", False),
                                 ("gzip; q=0.0, br", False), ("", False)):
            head, body = self.send_raw_request(f"GET {file}", "Host: localhost",
                                               "Connection: close", f"Accept-Encoding: {accepted}")
            self.assertEqual("Content-Encoding: gzip" in head, packed, accepted)
            self.assertIn("Vary: Accept-Encoding", head)
            self.assertIn(b"progress {", gzip.decompress(body) if packed else body)

    def test_bodies_are_called_by_their_names(self):
        lines = '{"kind":"k","args":[1,2]}\n' * 20
        for path in ("/v1/jobs/bulk", "/v1/jobs", "/v1/jobs/cancel", "/v1/jobs/export"):
            for body, name in ((gzip.compress(lines.encode()), "gzip"),
                               (lzma.compress(lines.encode()), "xz"),
                               (lines.encode("utf-16"), "UTF-16"),
                               (lines.encode("utf-16-be"), "UTF-16"),
                               (lines.encode("utf-32"), "UTF-32")):
                self.assert_problem(self.ask("POST", path, body), 400, "invalid", name)
            for coding in ("GZIP", "identity, br"):
                self.assert_problem(self.ask("POST", path, b"\x1b\x03", Content_Encoding=coding),
                                    415, "invalid", coding.split()[-1].lower())
        self.assert_problem(self.ask("POST", "/v1/jobs/bulk", f"[{JOB}]".encode("utf-8-sig")),
                            400, "invalid", "JSON array")
        self.assertEqual(self.get("/v1/jobs")["jobs"], [])
        answer = self.ask("POST", "/v1/jobs/bulk", lines.encode("utf-8-sig"),
                          Content_Encoding="utf-8")
        self.assertEqual(sum("id" in line for line in answer.json_lines()), 20)


class Settings(Alone):
    def test_blanks_in_lists(self):
        job = self.post("/v1/jobs", {"kind": "k", "args": {"a": 1, "b c": 2, "d": 3}}, 201)["id"]
        file = self.cluster.folder / "web.yaml"
        for text, *flags in (("hide: a, b c\n",), ("hide: [a, b c]\n",), ("hide: >\n a ,\n b c\n",),
                             ("", "--hide", "a", "--hide", " b c,")):
            file.write_text(text)
            self.start_web(f"--config={file}", *flags)
            self.assertEqual(self.get(f"/v1/jobs/{job}")["args"],
                             {"a": "[hidden]", "b c": "[hidden]", "d": 3}, text)
        self.assertEqual(self.fetch_first_bytes("GET", "/v1/events?topic=+job.failed+")[0], 200)

        broker = self.cluster.endpoints["frontend"]
        host = broker.removeprefix("tcp://")
        for written, meant in ((f" {broker} ", broker), (f"{broker} , {host}", f"{broker},{host}")):
            [told] = self.json("--broker", written, "brokers")
            self.assertEqual(told["endpoint"], meant)

        tokens = self.cluster.folder / "tokens"
        self.muster("web", "token", "t", "--role=read", "--queue", "mail , report.*",
                    "--tokens", tokens)
        self.assertIn(" mail report.*", tokens.read_text())

    def test_switches(self):
        file = self.cluster.folder / "file.yaml"
        for word in ("True", "TRUE", "False", "FALSE"):
            file.write_text(f"schedules:\n  s: {{every: 1h, kind: k, paused: {word}}}\n")
            [entry] = self.json("schedule", "check", file)["entries"]
            self.assertEqual(entry["paused"], word[0] == "T")
        file.write_text("strict: True\n")
        self.cluster.start_worker(f"--config={file}", kinds={"k": "true"})
        file.write_text("insecure: False\n")
        self.cluster.restart_broker(config=file)

    def test_location_has_the_path_that_a_proxy_removes(self):
        self.start_web("--public-url=http://localhost/muster/")
        answer = self.ask("POST", "/v1/jobs", JOB)
        self.assertEqual(answer.headers["Location"], f"/muster/v1/jobs/{answer.json()['id']}")


class Suspended(Alone):
    def test_during_a_backfill(self):
        """The backfill's pause and the request's time limit expire in the same pass of the loop."""
        self.muster("schedule", "put", "s", "--every", "1h", "--kind", "k")
        self.cluster.restart_broker(disk_reserve="1000000GiB")
        self.start_web("--timeout=600ms")
        wait_for(lambda: self.ask("GET", "/v1/schedules/s").status == 200, "the broker")
        self.connection.request("POST", "/v1/schedules/s/backfill?from=2026-01-01T00:00:00Z")
        for seconds, number in ((0.4, signal.SIGSTOP), (0.9, signal.SIGCONT)):
            let_time_pass(seconds, "muster web stands still from before its timeout until after it")
            self.web.signal(number)
        self.assertIn(Answer(self.connection.getresponse()).status, (200, 503, 504))
        self.get("/healthz")


class Streams(Alone):
    def first_event_id(self, path):
        reader = Reader(self, path)
        # The ID must come before the first heartbeat.
        last_id = reader.wait_until(lambda _: reader.last_id, 10)
        reader.close()
        return last_id

    def test_a_reader_leaves_before_its_first_event(self):
        path = "/v1/events?topic=job.submitted"
        last_id = self.first_event_id(path)
        job = self.post("/v1/jobs", JOB, 201)["id"]
        reader = Reader(self, path, last_id)
        self.assertEqual(reader.wait_until(lambda _: reader.data_of_type("message"))[0]["id"], job)

        # The feed is interrupted, and no event is numbered during the interruption.
        path = "/v1/events?topic=job.failed"
        last_id, staying = self.first_event_id(path), Reader(self, path)
        self.cluster.restart_broker()
        staying.wait_until(lambda _: staying.data_of_type("gap"))
        back = Reader(self, path, last_id)
        back.wait_until(lambda _: back.data_of_type("gap"))

    def test_characters_stay_whole(self):
        script = self.cluster.folder / "writer.py"
        script.write_text(WRITER)
        self.cluster.start_worker(kinds={"write": f"exec {sys.executable} {script}"})

        def submit_logging_job(text, *ends):
            return self.post("/v1/jobs", {"kind": "write", "args": [text, *ends]}, 201)["id"]

        def follow_log(job):
            reader = Reader(self, f"/v1/jobs/{job}/events?log=true")
            return reader, lambda: "".join(part["text"] for part in reader.data_of_type("log"))

        job = submit_logging_job("a😀b😀", 2, 9, 10)
        reader, text = follow_log(job)
        for end, shown in ((2, "a"), (9, "a😀b"), (10, "a😀b😀")):
            self.cluster.open_gate(f"to-{end}")
            wait_for(lambda: text() == shown, lambda: f"{shown}, not {text()}", 10)
            let_time_pass(0.35, "muster web asks again for the rest of the log, and shows nothing")

        # Only 65,536 bytes are kept, so the log is cut in the middle of a character.
        self.cluster.open_gate("to-90000")
        job = submit_logging_job("€" * 30000, 90000)
        attempt = self.get(f"/v1/jobs/{job}?wait=30s")["attempts"][0]
        reader, text = follow_log(job)
        reader.wait_end()
        for log in (attempt["log"], text(), self.muster("logs", job, "--follow").out.strip()):
            self.assertEqual((set(log), len(log)), ({"€"}, 65536 // 3))


class Counts(Alone):
    def test_progress_without_a_total(self):
        hold = 'exec sh "$HANDLERS/gate.sh" gate'
        line = """printf '{"id":"%s","progress":{VALUE,"text":"rows"}}\\n' $MUSTER_JOB_ID"""
        lines = {"text": "echo progress 4235 rows", "object": line.replace("VALUE", '"done":4235'),
                 "null": line.replace("VALUE", '"done":4235.0,"total":null')}
        self.cluster.start_worker(kinds={kind: f"{say} >&3; {hold}" for kind, say in lines.items()})
        wanted = {"done": 4235, "total": None, "percent": None, "text": "rows"}
        jobs = [self.post("/v1/jobs", {"kind": kind}, 201)["id"] for kind in lines]
        for job in jobs:
            told = wait_for(lambda: self.get(f"/v1/jobs/{job}")["progress"], "progress")
            self.assertLessEqual(wanted.items(), told.items())
        self.assertRegex(self.muster("show", job).out, r"progress:? +4235\b.* rows")
        self.cluster.open_gate()
        [attempt] = self.get(f"/v1/jobs/{job}?wait=30s")["attempts"]
        self.assertLessEqual(wanted.items(), attempt["progress"].items())


if __name__ == "__main__":
    main()

"""Tests event streams over HTTP: following one job to its end, all events for many readers, and
what readers get who were slow, absent or disconnected."""
import collections
import json
import pathlib
import re
import select
import shutil
import socket
import subprocess
import urllib.error
import urllib.request

from lib import wire
from lib.events import Reader
from lib.keys import KeyCase
from lib.main import main
from lib.programs import wait_for
from lib.web import WebCase

EXAMPLE = pathlib.Path(__file__).resolve().parents[3] / "docs/examples/export-page"
KINDS = {
    "work": 'exec sh "$HANDLERS/work.sh"',
    "gate": 'exec sh "$HANDLERS/gate.sh" gate',
    "bad": "exit 65",
    "twice": 'exec sh "$HANDLERS/exit.sh" 3 2',
    "export": """
        for i in 1 2 3; do echo "page $i" >&2; echo "progress $i/3 pages" >&3; sleep 0.3; done
        while [ ! -e "$GATES/gate" ]; do sleep 0.02; done
        echo "last page: Käse" >&2; echo '{"url": "/files/1.csv"}'""",
}


def count_topics(reader):
    return collections.Counter(data["topic"] for data in reader.data_of_type("message"))


class EventsCase(WebCase):
    kinds = KINDS

    def open_event_reader(self, path, last_id=None):
        return Reader(self, path, last_id)

    def follow_job(self, job, log=False, last_id=None):
        return self.open_event_reader(f"/v1/jobs/{job}/events{'?log=1' if log else ''}", last_id)

    def assert_ids_resumable(self, reader):
        """Checks that a reader who resumes from any of the event IDs would miss no text of the
        log."""
        place = (0, 0)
        for event in reader.events:
            if event.type == "log":
                self.assertLessEqual(place, (event.data["attempt"], event.data["offset"]))
            if event.type != "end":
                place = tuple(int(part) for part in event.id.split("-"))

    def stream_status(self, path, last_id=""):
        """Returns the HTTP status of a stream that is refused, or that ends by itself."""
        return self.ask("GET", path, Last_Event_ID=last_id).status

    def pause_and_submit(self, *words):
        """Submits a job to a paused queue, so that it can be followed before it starts, however
        slow the machine is. resume_default_queue() starts it."""
        self.submit("never")  # A queue exists only once it has had a job.
        self.json("pause", "default")
        return self.submit(*words)

    def resume_default_queue(self):
        self.json("resume", "default")

    def restart_web(self):
        self.web.kill()
        self.start_web(*self.flags)


class Job(EventsCase):
    def test_from_submit_to_end(self):
        job = self.pause_and_submit("export")
        reader, silent = self.follow_job(job, log=True), self.follow_job(job)
        for one in (reader, silent):
            one.wait_until(lambda r: r.data_of_type("state"))
        self.resume_default_queue()
        reader.wait_until(lambda r: r.data_of_type("progress")
                          and r.data_of_type("progress")[-1]["done"] == 3)
        self.assertEqual(reader.data_of_type("progress")[-1]["percent"], 100)
        self.assertEqual(reader.data_of_type("progress")[-1]["text"], "pages")
        self.assertFalse(reader.data_of_type("end"))
        self.cluster.open_gate()
        reader.wait_end()
        silent.wait_end()
        states = [state["state"] for state in reader.data_of_type("state")]
        self.assertEqual(list(dict.fromkeys(states)), ["ready", "running", "completed"])
        self.assertEqual("".join(part["text"] for part in reader.data_of_type("log")),
                         "page 1\npage 2\npage 3\nlast page: Käse\n")
        self.assertEqual({part["missed"] for part in reader.data_of_type("log")}, {0})
        self.assert_ids_resumable(reader)
        for one in (reader, silent):
            self.assertEqual(one.events[-1].type, "end")
            [end] = one.data_of_type("end")
            self.assertEqual((end["id"], end["result"]), (job, {"url": "/files/1.csv"}))
            self.assertNotIn("args", end)
        self.assertFalse(silent.data_of_type("log"))
        # A browser reconnects after the stream ends. It gets the end if it may have missed it, and
        # is otherwise told to stop.
        again = self.follow_job(job)
        again.wait_end()
        self.assertEqual([event.type for event in again.events], ["state", "end"])
        self.assertEqual(self.stream_status(f"/v1/jobs/{job}/events", again.last_id), 204)
        self.assertEqual(self.stream_status(f"/v1/jobs/{job}/events", reader.last_id), 204)

    def test_other_ends(self):
        bad = self.submit("bad")
        reader = self.follow_job(bad)
        reader.wait_end()
        self.assertEqual(reader.data_of_type("end")[0]["state"], "parked")
        self.assertEqual(reader.data_of_type("end")[0]["error"]["code"], "exit_65")
        waiting = self.submit("never")
        reader = self.follow_job(waiting)
        reader.wait_until(lambda r: r.data_of_type("state"))
        self.json("cancel", waiting)
        reader.wait_end()
        self.assertEqual(reader.data_of_type("end")[0]["state"], "cancelled")
        # No event announces an expiry, and nobody else reads the job.
        reader = self.follow_job(self.submit("never", "--expires-in=1s"))
        reader.wait_end()
        self.assertEqual(reader.data_of_type("end")[0]["state"], "expired")

    def test_attempts(self):
        job = self.pause_and_submit("twice", "--backoff", "fixed:1s")
        reader = self.follow_job(job, log=True)
        reader.wait_until(lambda r: r.data_of_type("state"))
        self.resume_default_queue()
        reader.wait_end()
        self.assertEqual(reader.data_of_type("end")[0]["state"], "completed")
        text = {}
        for part in reader.data_of_type("log"):
            text[part["attempt"]] = text.get(part["attempt"], "") + part["text"]
        for attempt, lines in text.items():
            self.assertIn(f"attempt {attempt}\n", lines)
        self.assertEqual(set(text), {1, 2})
        self.assert_ids_resumable(reader)

    def test_refused(self):
        self.assertEqual(self.stream_status("/v1/jobs/x/events"), 400)
        self.assertEqual(self.stream_status(f"/v1/jobs/{wire.id_text(1 << 40)}/events"), 404)
        self.assertEqual(self.stream_status(f"/v1/jobs/{self.submit('work')}/events?logs=1"), 400)

    def test_broker_killed_and_back(self):
        job = self.submit("gate")
        self.wait_handled("start", job)
        reader = self.follow_job(job, log=True)
        reader.wait_until(lambda r: r.data_of_type("state"))
        self.cluster.broker.kill()
        # Pages are opened and reloaded meanwhile. They must not be refused, because a refused
        # browser never reconnects.
        others = [self.follow_job(job, last_id="0-0"), self.follow_job(job),
                  self.follow_job(wire.id_text(1 << 40))]
        self.cluster.start_broker()
        self.cluster.open_gate()
        for one in (reader, *others):
            one.wait_end(60)
        self.assertEqual([one.data_of_type("end")[0]["state"] for one in (reader, *others)],
                         ["completed", "completed", "completed", None])

    def test_web_restarted(self):
        job = self.submit("export")
        reader = self.follow_job(job, log=True)
        reader.wait_until(lambda r: r.data_of_type("log"))
        self.restart_web()
        reader.wait_end()
        again = self.follow_job(job, log=True, last_id=reader.last_id)
        self.cluster.open_gate()
        again.wait_end()
        parts = reader.data_of_type("log") + again.data_of_type("log")
        self.assertEqual("".join(part["text"] for part in parts),
                         "page 1\npage 2\npage 3\nlast page: Käse\n")
        self.assertEqual(again.data_of_type("end")[0]["state"], "completed")


class All(EventsCase):
    def test_topics(self):
        self.cluster.start_worker(name="other", kinds=KINDS, queues=["mail"])
        everything = self.open_event_reader("/v1/events")
        some = self.open_event_reader("/v1/events?topic=job.completed&topic=queue.paused.mail")
        self.json("submit", "work", "--wait")
        self.json("submit", "work", "--wait", "--queue", "mail")
        self.json("pause", "mail")
        some.wait_until(lambda r: count_topics(r)["queue.paused.mail"])
        everything.wait_until(lambda r: count_topics(r)["queue.paused.mail"])
        self.assertEqual(count_topics(some), {"job.completed.default": 1, "job.completed.mail": 1,
                                              "queue.paused.mail": 1})
        self.assertLessEqual({"job.submitted.mail", "job.started.default"},
                             set(count_topics(everything)))
        self.assert_problem(self.ask("GET", "/v1/events?topic=job.complete&topic=jobs.failed"), 400,
                            "invalid", "jobs.failed", "did you mean \"job.failed")
        self.assertEqual(self.stream_status("/v1/events?topic=broker.beat"), 400)

    def test_last_event_id(self):
        reader = self.open_event_reader("/v1/events?topic=job.submitted")
        jobs = [self.submit("never") for _ in range(3)]
        reader.wait_until(lambda r: len(r.events) == 3)
        reader.close()
        jobs += [self.submit("never") for _ in range(5)]
        again = self.open_event_reader("/v1/events?topic=job.submitted", reader.last_id)
        jobs.append(self.submit("never"))
        again.wait_until(lambda r: len(r.events) == 6)
        messages = reader.data_of_type("message") + again.data_of_type("message")
        self.assertEqual([data["id"] for data in messages], jobs)
        # muster web did not receive other topics while nobody subscribed to them, so there is a
        # gap.
        other = self.open_event_reader("/v1/events?topic=queue.paused", reader.last_id)
        other.wait_until(lambda r: r.data_of_type("gap"))
        for invented in ("x", f"{reader.last_id}0", "-", "0" * 500):
            self.open_event_reader("/v1/events?topic=job.submitted", invented).wait_until(
                lambda r: r.data_of_type("gap"))

    def test_web_restarted(self):
        reader = self.open_event_reader("/v1/events?topic=job.submitted")
        self.submit("never")
        reader.wait_until(lambda r: r.events)
        self.restart_web()
        again = self.open_event_reader("/v1/events?topic=job.submitted", reader.last_id)
        again.wait_until(lambda r: r.events)
        self.assertEqual([event.type for event in again.events], ["gap"])
        job = self.submit("never")
        again.wait_until(lambda r: [data["id"] for data in r.data_of_type("message")] == [job])

    def test_broker_killed_and_back(self):
        reader = self.open_event_reader("/v1/events?topic=job")
        self.submit("never")
        reader.wait_until(lambda r: r.events)
        self.cluster.restart_broker()
        reader.wait_until(lambda r: r.data_of_type("gap"), 60)
        job = self.submit("never")
        reader.wait_until(lambda r: job in [data["id"] for data in r.data_of_type("message")])
        self.assertEqual(len(reader.data_of_type("gap")), 1)

    def test_connection_is_kept(self):
        reader = self.open_event_reader("/v1/events?topic=queue")
        reader.wait_until(lambda r: r.comments or r.last_id, 40)


class Two(EventsCase):
    """Two brokers, one of which is away for a while."""

    def make_cluster(self):
        cluster = super().make_cluster()
        self.other = super().make_cluster()
        self.other.start_broker(shard=1)
        self.addCleanup(self.other.remove)
        self.addCleanup(self.other.close)
        self.flags = (f"--broker={self.other.endpoints['frontend']}",)
        return cluster

    def test_both(self):
        self.await_all_shards()
        reader = self.open_event_reader("/v1/events?topic=job.submitted")
        jobs = [wire.id_text(cluster.client().submit("never")[0])
                for cluster in (self.cluster, self.other)]
        reader.wait_until(lambda r: sorted(data["id"]
                                           for data in r.data_of_type("message")) == sorted(jobs))
        self.assertFalse(reader.data_of_type("gap"))
        followers = [self.follow_job(job) for job in jobs]
        for one in followers:
            one.wait_until(lambda r: r.data_of_type("state"))
        self.other.broker.kill()
        self.json("cancel", jobs[0])
        followers[0].wait_end()
        self.other.start_broker(shard=1)
        reader.wait_until(lambda r: r.data_of_type("gap"), 60)
        self.other.client().ask("CANCEL", ids=[wire.id_number(jobs[1])])
        followers[1].wait_end(60)


class Crowd(EventsCase):
    """muster web has little memory for events here, so that a slow reader falls behind."""

    flags = ("--events-memory=1MiB",)

    def open_raw_stream(self, path="/v1/events?topic=job.submitted"):
        """Opens an event stream on a plain socket, which the test may leave unread."""
        quiet = socket.socket()
        quiet.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        quiet.connect((self.host, self.port))
        quiet.sendall(f"GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
        self.addCleanup(quiet.close)
        return quiet

    def test_slow_reader(self):
        slow = self.open_raw_stream()
        quick = self.open_event_reader("/v1/events?topic=job.submitted")
        client = self.cluster.client()
        # Long names fill the buffers with fewer than 20,000 events. A fast machine could make more
        # than that in a second, and readers would then get only a count.
        names = {"kind": "never-" + 100 * "k", "queue": 120 * "q"}
        for count in range(500, 19001, 500):
            client.submit(args=[{}] * 500, **names)
            quick.wait_until(lambda r, count=count: len(r.events) >= count)
        self.assertFalse(quick.data_of_type("gap"))
        text = b""
        slow.settimeout(30)
        while b"event: gap" not in text[-200000:]:
            text += slow.recv(1 << 20)
        self.assertIn(b'"reason":"slow"', text)
        job = self.submit("never")
        while f'"id":"{job}"'.encode() not in text[-20000:]:
            text += slow.recv(1 << 20)

    def test_two_hundred_readers(self):
        """A quarter of the readers never read, and some disconnect. The others get every event."""
        quiet = [self.open_raw_stream() for _ in range(50)]
        readers = [self.open_raw_stream() for _ in range(140)]
        for leaver in [self.open_raw_stream() for _ in range(10)]:
            leaver.recv(100)
            leaver.close()
        for one in readers:
            one.setblocking(False)
        texts = {one: b"" for one in readers}

        def read_until(done):
            def receive_and_check():
                for one in select.select(readers, [], [], 0.1)[0]:
                    texts[one] += one.recv(1 << 20)
                return done()
            wait_for(receive_and_check,
                     lambda: f"{collections.Counter(map(len, texts.values()))}", 60)
        read_until(lambda: all(b"retry" in text for text in texts.values()))
        client = self.cluster.client()
        jobs = []
        for turn in range(1, 31):
            jobs += client.submit("never", [{}] * 20)
            last = f'"id":"{wire.id_text(jobs[-1])}"'.encode()
            read_until(lambda mark=last: all(mark in text for text in texts.values()))
        for text in texts.values():
            self.assertEqual(text.count(b'"job.submitted.default"'), len(jobs))
            self.assertNotIn(b"event: gap", text)
        self.assertEqual(self.stream_status("/healthz"), 200)
        for one in quiet:
            one.close()


# A script that clicks the button or opens an export's page, and prints what the page shows once the
# button is enabled again.
CLICK = (pathlib.Path(__file__).parents[1] / "lib/browser.js").read_text() + """
const [address, hash] = process.argv.slice(2);
const {button, span, a} = await open(address, hash);
if (!hash) button.onclick();
setInterval(() => {
    if (button.disabled) return;
    console.log(JSON.stringify([span.textContent, a.href]));
    process.exit();
}, 50);
"""


class PageCase(WebCase):
    """Tests docs/examples/export-page, started as its README says."""

    export = "exec ./export.sh"

    def setUp(self):
        super().setUp()
        shutil.copytree(EXAMPLE, self.cluster.folder / "page")
        here = {"cwd": self.cluster.folder / "page"}
        command = self.cluster.worker_command(name="w", kinds={"customers.export": self.export})
        self.cluster.start("worker", command, **here)
        self.app = self.cluster.start("app", ["/usr/bin/python3", "./app.py"],
                                      {"MUSTER_WEB": self.url, "PORT": "0"}, **here)
        self.page = self.app.wait_ready(r"^(http:.*)/$")[1]

    def render_example_page(self, job=""):
        """Runs the page's script, and returns the [text, link] that the page shows at the end."""
        if not shutil.which("node"):
            self.skipTest("there is no node")
        script = self.cluster.folder / "click.mjs"
        script.write_text(CLICK)
        done = subprocess.run(["node", script, self.page, job and f"#{job}"], check=True,
                              timeout=90, capture_output=True, text=True)
        return json.loads(done.stdout)


class ExportPage(PageCase):
    def test_all(self):
        with urllib.request.urlopen(f"{self.page}/exports", b"") as answer:
            job = answer.read().decode()
        with urllib.request.urlopen(f"{self.page}/exports/{job}") as answer:
            events = answer.read().decode()
        self.assertRegex(events, r'event: progress\ndata: .*"text":"\d00 of 500 customers"')
        [end] = re.findall("event: end\ndata: (.*)", events)
        url = json.loads(end)["result"]["url"]
        with urllib.request.urlopen(self.page + url) as answer:
            self.assertEqual(len(answer.read().splitlines()), 501)
        with self.assertRaises(urllib.error.HTTPError) as refused:
            urllib.request.urlopen(f"{self.page}/files/none.csv")
        self.assertEqual(refused.exception.code, 404)
        self.assertEqual(self.render_example_page(job), ["", url])

    def test_no_longer_kept(self):
        self.assertEqual(self.render_example_page("0" * 13),
                         ["This export is no longer available.", ""])

    def test_broker_away(self):
        self.cluster.broker.kill()
        self.assertEqual(self.render_example_page(),
                         ["The export could not be started. Please try again.", ""])
        self.web.kill()
        self.assertEqual(self.render_example_page(),
                         ["The export could not be started. Please try again.", ""])
        self.assertNotIn("Traceback", self.app.log())


class FailedExport(PageCase):
    export = "echo 'progress 300/500 300 of 500 customers' >&3; exit 65"

    def test_page(self):
        self.assertEqual(self.render_example_page(), ["The export failed.", ""])


class WithKeys(KeyCase):
    people = {"some": "client"}
    start_web, ask = WebCase.start_web, WebCase.ask

    def test_admin(self):
        self.start_web(environment=self.keys.admin.environment())
        reader = Reader(self, "/v1/events?topic=job.submitted")
        self.admin.submit("never")
        reader.wait_until(lambda r: r.events)

    def test_refused_by_the_feed(self):
        """muster web learns that it may not read the feed only when a client asks for events, and
        that client gets an error."""
        self.start_web(environment=self.some.environment())
        for _ in range(2):
            self.assertEqual(WebCase.fetch_first_bytes(self, "GET", "/v1/events")[0], 502)

    def test_without_right_to_the_feed(self):
        """Without the right to read the feed, single jobs can still be followed."""
        self.start_web(environment=self.some.environment())
        [job] = self.admin.submit("never")
        reader = Reader(self, f"/v1/jobs/{wire.id_text(job)}/events")
        reader.wait_until(lambda r: r.data_of_type("state"))
        wait_for(lambda: "rejected this server's key" in self.web.log(), self.web.log)
        self.assertEqual(self.ask("GET", "/v1/events").status, 502)
        self.admin.ask("CANCEL", ids=[job])
        reader.wait_end()
        self.assertEqual(reader.data_of_type("end")[0]["state"], "cancelled")


if __name__ == "__main__":
    main()

"""What the cases of outages share: an application with a spool folder, and a gateway between it
and a real muster web, which fails on demand."""
import collections
import contextlib
import functools
import http.client
import itertools
import json
import pathlib
import threading
import time
import unittest
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from lib.conformance import peers, proxy
from lib.conformance.checks import SUBJECTS, Checks, setUpModule
from lib.programs import let_time_pass, wait_for
from lib.web import WebCase

Json = dict[str, Any]
Reply = str | Callable[["GatewayRequest"], None]
TIMEOUT_S = 70  # The driver gives up sooner, so a submit that waits this long fails its test.
ORDERED: dict[str, Any] = {"group_key": "g", "ordered": True}
EMPTY = {"files": 0, "bytes": 0, "oldest_age_s": 0, "refused": 0}
BEHIND = {"thrown": {"code": "spool_behind", "may_exist": False}}


class Gateway(peers.Web):
    """Refuses connections until the first switch(). `submits` has the path and the lines of each
    submit request, and `tries` counts the requests that had a job, by its args as JSON."""

    def __init__(self, host: str, port: int) -> None:
        super().__init__([], GatewayRequest)
        self.target = host, port
        self.reply: Reply = ""
        self.submits: list[tuple[str, list[bytes]]] = []
        self.tries: collections.Counter[str] = collections.Counter()

    def switch(self, reply: Reply) -> None:
        """From now on, this function or method of GatewayRequest answers."""
        was_listening, self.reply = bool(self.reply), reply
        if not was_listening:
            self.server_activate()
            threading.Thread(target=self.accept_connections, daemon=True).start()

    def tries_of(self, args: object) -> int:
        return self.tries[json.dumps(args)]

    def await_tries(self, args: object, count: int) -> None:
        wait_for(lambda: self.tries_of(args) >= count, f"{count} tries of {args}")


class GatewayRequest(peers.Request):
    server: Gateway

    def record_and_reply(self) -> None:
        gateway = self.server
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        reply = gateway.reply
        if self.command == "POST":
            with gateway.lock, contextlib.suppress(ValueError):
                lines = self.body.splitlines()
                gateway.submits.append((self.path, lines))
                gateway.tries.update(json.dumps(json.loads(line).get("args")) for line in lines)
        (getattr(GatewayRequest, reply) if isinstance(reply, str) else reply)(self)

    do_GET = do_POST = record_and_reply

    def forward(self) -> None:
        self.write_response(*proxy.pass_on(self, self.body, self.server.target))

    def forward_slowly(self) -> None:
        let_time_pass(0.3, "new jobs are submitted while this request is under way")
        self.forward()

    def forward_after_a_single_try(self) -> None:
        let_time_pass(0.7, "a submit that fails fast gives up after 0.5 s")
        self.forward()

    def forward_first_line(self) -> None:
        self.body = self.body.partition(b"\n")[0]
        self.forward()

    def forward_if_small(self) -> None:
        if len(self.body) > 10_000:
            self.write_response(413, b"<html><h1>Request Entity Too Large</h1></html>")
        else:
            self.forward()

    def lose_answer(self) -> None:
        proxy.pass_on(self, self.body, self.server.target)
        self.hang_up()

    def stall(self) -> None:
        self.rfile.read(1)
        self.hang_up()

    def reply_no_broker(self) -> None:
        self.write_problem(503, "no_broker")

    def reply_timeout(self) -> None:
        self.write_problem(504, "timeout")

    def reply_shard_away(self) -> None:
        self.refuse_each_line("shard_away")

    def refuse_each_line(self, code: str) -> None:
        self.write_response(200, self.encode_lines(
            self.refusal_line(number, code)
            for number, _ in enumerate(self.body.splitlines(), 1)))

    def reply_502(self) -> None:
        self.write_response(502, b"<html><h1>Bad Gateway</h1></html>")

    def reply_404(self) -> None:
        self.write_response(404, b"<html><h1>Not Found</h1></html>")

    def reply_foreign_json(self) -> None:
        self.write_response(200, b'{"id":7}')

    def reply_login_page(self) -> None:
        self.write_response(200, b"<html><h1>Please sign in</h1></html>")


class Process(peers.Client):
    """A process of the application. Its jobs go to the application's queue."""

    queue = "default"

    def begin_submit(self, args: object, do: str = "submit", **options: object) -> int:
        return int(self.send_command(do, kind="echo", args=args,
                                     options={"queue": self.queue, **options}))

    def try_submit(self, args: object, do: str = "submit", **options: Any) -> Any:
        return self.await_answer(self.begin_submit(args, do, **options))

    def spool(self, args: object, **options: Any) -> str:
        """Submits a job that must go to the spool, and returns its key."""
        answer = self.try_submit(args, **options)
        assert answer.get("spooled") and "id" not in answer, f"{args!r:.80}: {answer}"
        return str(answer["idempotency_key"])

    def configure(self, **settings: object) -> None:
        answer = self.ask("configure", options=settings)
        assert not (isinstance(answer, dict) and "thrown" in answer), answer

    def run_out_of_time(self, command: int) -> Any:
        """Moves the clock until the command has an answer, and returns that."""
        def has_answer() -> bool:
            self.ask("skip_time", seconds=2)
            return command in self.answers
        wait_for(has_answer, "the timeout")
        return self.await_answer(command)

    def await_log(self, text: str) -> None:
        wait_for(lambda: text in self.program.log(), lambda: f"{text!r} in\n{self.program.tail()}")


class App:
    """An application in one language, with a queue, a spool folder and a gateway of its own."""

    def __init__(self, case: WebCase, language: str) -> None:
        self.cluster, self.name, self.subject = case.cluster, language, SUBJECTS[language]
        self.folder: pathlib.Path = case.cluster.folder / language / "spool"
        self.gateway = Gateway(case.host, case.port)
        self.cluster.peers.append(self.gateway)
        self.environment = {"MUSTER_URL": self.gateway.url, "MUSTER_SPOOL": str(self.folder)}
        self.reader_headers: dict[str, str] = {}
        self.started = 0

    def start(self, timeout: str = f"{TIMEOUT_S}s", wrapper: Sequence[str] = (),
              **environment: str) -> Process:
        self.started += 1
        process = Process(self.cluster, [*wrapper, self.subject, "client", timeout],
                          f"{self.name}-{self.started}", **{**self.environment, **environment})
        process.queue = self.name
        return process

    def files(self) -> list[pathlib.Path]:
        return sorted(self.folder.glob("[0-9]*.jsonl"))

    def line(self, args: object, **options: object) -> bytes:
        """Returns a job's line in a spool file, where the args come last."""
        job = {"kind": "echo", "queue": self.name, "idempotency_key": f"key-{args}"[:50],
               **options, "args": args}
        return json.dumps(job, ensure_ascii=False, separators=(",", ":")).encode() + b"\n"

    def new_path(self, size: int = 0, age_s: float = 0) -> pathlib.Path:
        self.folder.mkdir(0o700, parents=True, exist_ok=True)
        return self.folder / f"{int((time.time() - age_s) * 1e6):016}-0123abcd-{size}.jsonl"

    def leave_file(self, content: bytes, age_s: float = 0) -> pathlib.Path:
        """Writes a spool file, as a process that has ended since would have."""
        path = self.new_path(len(content), age_s)
        draft = self.folder.with_name("draft")
        draft.write_bytes(content)
        draft.chmod(0o600)
        return draft.rename(path)

    def await_files(self, *left: pathlib.Path) -> None:
        """Waits until only these spool files are left."""
        wait_for(lambda: self.files() == sorted(left), lambda: f"delivered: {self.files()[:5]}")

    def end_outage(self) -> None:
        self.gateway.switch("forward")
        self.await_files()

    def jobs(self, queue: str = "") -> list[Json]:
        """Returns the jobs in the order in which the broker has stored them."""
        jobs, before = [], ""
        with contextlib.closing(http.client.HTTPConnection(*self.gateway.target)) as web:
            while True:
                web.request("GET", f"/v1/jobs?queue={queue or self.name}&limit=1000{before}",
                            headers=self.reader_headers)
                page = json.load(web.getresponse())
                jobs += page["jobs"]
                if not page["next"]:
                    return jobs[::-1]
                before = f"&before={page['next']}"

    def stored(self, queue: str = "") -> list[Any]:
        return [job["args"] for job in self.jobs(queue)]

    def await_stored(self, args: object) -> None:
        wait_for(lambda: args in self.stored(), f"{args} is stored")


class OutageCase(WebCase, Checks):
    """A broker and muster web, without a worker."""

    broker_first = False

    def start_web(self, *flags: str, **more: Any) -> None:
        if not self.cluster.broker:
            self.cluster.start_broker()
        super().start_web(*flags, **more)


def in_each_language(check: Callable[[Any, App], None]) -> Callable[[OutageCase], None]:
    """Runs a test for all languages at once, since it mostly waits."""
    @functools.wraps(check)
    def test(case: OutageCase) -> None:
        with ThreadPoolExecutor() as pool:
            runs = {name: pool.submit(check, case, App(case, name)) for name in SUBJECTS}
        for language, run in runs.items():
            with case.subTest(language):
                run.result()
    return test


class SideBySide(unittest.TestSuite):
    """Runs a module's tests three at a time. Each has its own cluster, and mostly waits."""

    def run(self, result: Any, debug: bool = False) -> Any:
        result.showAll = False  # Otherwise a verdict could follow the name of another test.
        try:
            setUpModule()
            with ThreadPoolExecutor(3) as pool:
                list(pool.map(lambda test: test(result), itertools.chain(*self)))
        except unittest.SkipTest as reason:
            result.addSkip(self, str(reason))
        finally:
            unittest.case.doModuleCleanups()
        for _, why in result.skipped:  # Without showAll, unittest does not print these.
            print(f"skipped: {why}", flush=True)
        return result


def load_tests(_loader: object, tests: unittest.TestSuite, _pattern: object) -> SideBySide:
    """unittest calls this for a module that imports it, unless single tests are named."""
    return SideBySide(tests)

"""Checks that openapi.json has each call of routes.def, and that each call answers as described
there: to programs, to curl, and to pages in a browser."""
import email
import io
import json
import pathlib
import re
import shutil
import subprocess
import unittest
from http.client import HTTPResponse

import jsonschema

from lib.main import main
from lib.page import BROWSERS
from lib.web import SOURCE, Answer, WebCase, read_routes

PAGE = pathlib.Path(__file__).resolve().parents[2] / "page"
API = json.loads((SOURCE / "openapi.json").read_text(encoding="utf-8"))


def openapi_operations():
    """Returns the calls of openapi.json as {operation ID: (method, path, operation object)}."""
    return {operation["operationId"]: (method.upper(), path, operation)
            for path, methods in API["paths"].items() for method, operation in methods.items()}


def resolve_refs(part):
    while "$ref" in part:
        found = API
        for key in part["$ref"].split("/")[1:]:
            found = found[key]
        part = found
    return part


class Told(Answer):
    """An Answer built from a response that was read elsewhere, such as by curl or a browser."""

    def __init__(self, status, headers, body):
        self.status, self.headers, self.body = status, headers, body
        self.type = headers.get("Content-Type", "").split(";")[0]


class Api(WebCase):
    def setUp(self):
        super().setUp()
        self.called = set()
        self.resolver = jsonschema.RefResolver.from_schema(API)

    def assert_matches_schema(self, value, schema):
        jsonschema.Draft202012Validator(schema, resolver=self.resolver).validate(value)

    def read_stream_start(self, path):
        """Returns the answer of a stream, with only its first bytes as the body."""
        status, headers, body = self.fetch_first_bytes("GET", path)
        return Told(status, headers, body)

    def call_and_validate(self, operation, status, *, body=None, query="", endless=False, **path):
        """Calls an operation, and checks the answer against the schema in openapi.json for its
        status."""
        method, address, told = openapi_operations()[operation]
        for name, value in path.items():
            address = address.replace(f"{{{name}}}", value)
        address += query
        answer = self.read_stream_start(address) if endless else self.ask(method, address, body)
        self.assertEqual(answer.status, status, answer)
        responses = told["responses"]
        said = resolve_refs(responses.get(str(status), responses["default"]))
        self.assertIn(answer.type, said["content"], answer)
        schema = said["content"][answer.type]["schema"]
        text = not answer.type.endswith("json")
        lines = answer.type == "application/x-ndjson"
        for value in answer.json_lines() if lines else [answer.body if text else answer.json()]:
            self.assert_matches_schema(value, schema)
        self.called.add(operation)
        return answer if lines or text else answer.json()

    def test_file(self):
        """openapi.json and routes.def have the same calls with the same parameters."""
        told = {}
        for operation, (method, path, about) in openapi_operations().items():
            names = [one["name"] for one in map(resolve_refs, about.get("parameters", ()))
                     if one["in"] == "query"]
            told[operation] = (method, path, sorted(names))
        rows = {row[0]: (row[1], row[2], sorted(row[5])) for row in read_routes()}
        self.assertEqual(told, rows)
        for about in resolve_refs(API["components"]["schemas"]).values():
            jsonschema.Draft202012Validator.check_schema(about)
        self.assertEqual(self.get("/v1/openapi.json"), API)

    def test_types(self):
        """Every object describes its properties, because code generators would otherwise make an
        empty record of it."""
        def find_untyped_objects(part, place):
            if isinstance(part, dict) and "object" in part.get("type", ()) and not (
                    part.get("properties") or part.get("additionalProperties")):
                yield place
            if isinstance(part, (dict, list)):
                for key, value in part.items() if isinstance(part, dict) else enumerate(part):
                    yield from find_untyped_objects(value, f"{place}/{key}")
        self.assertEqual(list(find_untyped_objects(API, "#")), [])
        table = (SOURCE.parents[1] / "proto/model/job_options.def").read_text(encoding="utf-8")
        self.assertEqual(set(API["components"]["schemas"]["NewJob"]["properties"]),
                         {"kind", "args", *re.findall(r"^JOB_OPTION\((\w+),", table, re.M)})

    def test_calls(self):
        job = self.call_and_validate("submit", 201, body={"kind": "good", "args": {"n": 1}})["id"]
        once = {"kind": "good", "idempotency_key": "k"}
        other = self.call_and_validate("submit", 201, body=once)["id"]
        self.call_and_validate("submit", 200, body=once)
        self.call_and_validate("submit", 422, body={**once, "args": 2})
        self.call_and_validate("submit", 400, body={"kid": "good"})
        self.assertEqual(self.call_and_validate("job", 200, ID=job, query="?wait=30s")["result"], 5)
        self.call_and_validate("job", 400, ID="x")
        self.call_and_validate("jobs", 200,
                               query="?limit=1&state=completed&kind=good&queue=default")
        self.call_and_validate("jobs", 200,
                               query="?text=good&since=2026-01-01T00:00:00Z&ended=true&limit=1")
        self.call_and_validate("jobs", 400, query="?until=yesterday")
        line, _ = self.call_and_validate("bulk", 200,
                                         body='{"kind":"good"}\n{"kid":1}\n').json_lines()
        # Wait for these jobs to end, so that the cancel below skips them.
        for one in (other, line["id"]):
            self.call_and_validate("job", 200, ID=one, query="?wait=30s")

        later = self.call_and_validate("submit", 201, body={"kind": "good", "delay": "1h"})["id"]
        self.assertEqual(self.call_and_validate("cancel", 200, ID=later)["state"], "cancelled")
        self.call_and_validate("cancel", 409, ID=job)
        self.call_and_validate("run_now", 409, ID=later)
        later = self.call_and_validate("submit", 201, body={"kind": "good", "delay": "1h"})["id"]
        self.assertTrue(self.call_and_validate("run_now", 200, ID=later)["changed"])
        self.assertEqual(self.call_and_validate("job", 200, ID=later, query="?wait=30s")["state"],
                         "completed")
        bad = self.call_and_validate("submit", 201, body={"kind": "bad", "max_attempts": 1})["id"]
        self.assertEqual(self.call_and_validate("job", 200, ID=bad, query="?wait=30s")["state"],
                         "parked")
        self.call_and_validate("jobs_count", 200, query="?text=bad")
        self.call_and_validate("jobs", 200, query="?preview=1")
        group = self.call_and_validate("errors", 200)["groups"][0]["group"]
        self.assertEqual(len(
            self.call_and_validate("errors", 200, query=f"?group={group}")["groups"]), 1)
        self.call_and_validate("export", 200, body={"ids": [bad]})
        for operation in ("retry_all", "cancel_all", "delete_all"):
            self.call_and_validate(operation, 200, body={"ids": [job]})
        self.assertEqual(self.call_and_validate("retry", 200, ID=bad)["failures"], 0)
        self.call_and_validate("job", 200, ID=bad, query="?wait=30s")
        self.assertEqual(self.call_and_validate("retry_all", 200, query="?kind=bad"),
                         {"retried": 1})
        self.call_and_validate("job", 200, ID=bad, query="?wait=30s")
        self.assertEqual(self.call_and_validate("delete", 200, ID=bad),
                         {"id": bad, "deleted": True})
        self.assertEqual(self.call_and_validate("delete", 200, ID=later),
                         {"id": later, "deleted": True})
        self.call_and_validate("delete", 410, ID=later)
        self.call_and_validate("delete_finished", 200, body={"ids": [later]})
        self.call_and_validate("delete_finished", 400, query="?text=nobody")
        self.assertEqual(self.call_and_validate("delete_all", 200, query="?all=true"),
                         {"deleted": 0})
        self.assertEqual(self.call_and_validate("cancel_all", 200, query="?queue=default"),
                         {"cancelled": 0, "running": 0})

        self.call_and_validate("submit", 201,
                               body={"kind": "good", "batch": "a/b", "keep_result": True})
        self.call_and_validate("bulk", 200, body='{"kind":"good","batch":"a/b"}',
                               query="?watch_tokens=true")
        self.call_and_validate("submit", 201,
                               body={"kind": "none", "batch": "a/c", "after": ["a/b"]})
        self.call_and_validate("batch", 200, NAME="a%2Fb", query="?wait=30s")
        self.assertTrue(self.call_and_validate("batch", 200, NAME="a%2Fc")["held_by"])
        self.assertTrue(self.call_and_validate("batch_results", 200, NAME="a%2Fb")["results"])
        self.assertTrue(self.call_and_validate("batches", 200)["batches"])
        self.assertTrue(self.call_and_validate("jobs", 200, query="?batch=a/c")["jobs"])

        held = self.call_and_validate("submit", 201, body={"kind": "hold"})["id"]
        self.wait_state(held, "running")
        run = {"token": f"{held}.1"}
        self.call_and_validate("step", 200, ID=held,
                               body={**run, "name": "a", "type": "run", "state": "failed",
                                     "error": {"code": "no"}})
        self.call_and_validate("step", 200, ID=held,
                               body={**run, "name": "b", "type": "wait", "state": "open"})
        self.call_and_validate("signal", 200, ID=held, body={"name": "b"})
        self.assertEqual(self.call_and_validate("replay", 200, ID=held, body=run)["steps"],
                         self.call_and_validate("job", 200, ID=held)["steps"])
        self.cluster.open_gate()

        self.call_and_validate("queues", 200)
        self.call_and_validate("waiting", 200)
        self.call_and_validate("history", 200)
        self.call_and_validate("history", 200, query="?queue=default&span=3d&points=60")
        self.call_and_validate("history", 400, query="?span=1w")
        self.assertTrue(self.call_and_validate("kinds", 200, query="?queue=default&limit=5"))
        self.call_and_validate("kinds_history", 200)
        self.call_and_validate("kinds_history", 200, query="?kind=good&span=3d&points=60")
        self.call_and_validate("pause", 200, NAME="default")
        self.call_and_validate("resume", 200, NAME="default")
        self.muster("cancel", self.submit("good", "--queue=typo"))
        self.call_and_validate("queue_delete", 200, NAME="typo")
        self.call_and_validate("queue_delete", 409, NAME="default")
        limit = {"queue": "default", "each_group": True, "concurrency": 0, "rate": "5/s"}
        self.call_and_validate("limit_set", 200, body=limit)
        self.call_and_validate("submit", 201,
                               body={"kind": "good", "group_key": "g", "unique_key": "u"})
        self.assertTrue(self.call_and_validate("jobs", 200, query="?group_key=g")["jobs"])
        self.assertTrue(self.call_and_validate("groups", 200, NAME="default")["groups"])
        self.assertTrue(self.call_and_validate("limits", 200))
        self.call_and_validate("limit_unset", 200, query="?queue=default&each_group=true")
        self.call_and_validate("workers", 200)
        self.assertTrue(self.call_and_validate("drain", 200, NAME="worker")[0]["drained"])
        self.assertFalse(self.call_and_validate("worker_resume", 200, NAME="worker")[0]["drained"])
        self.call_and_validate("drain", 404, NAME="nobody")
        self.call_and_validate("workers_history", 200)
        self.call_and_validate("stats", 200)
        self.assertEqual(len(self.call_and_validate("stats", 200, query="?all=true")), 1)
        self.assertEqual(self.call_and_validate("info", 200), {"max_payload": 4 << 20})
        self.call_and_validate("orders", 200, query="?limit=3")
        self.call_and_validate("openapi", 200)
        self.assertEqual(self.call_and_validate("session", 200)["role"], "operate")
        self.call_and_validate("session_begin", 200)
        self.call_and_validate("session_end", 200)
        self.assertEqual(self.call_and_validate("session", 200)["role"], "operate")
        self.call_and_validate("session_begin", 200)
        self.call_and_validate("session_end", 200)
        self.call_and_validate("metrics", 200)
        self.call_and_validate("healthz", 200)
        self.call_and_validate("readyz", 200)

        self.muster("schedule", "put", "a/b", "--every", "1h", "--kind", "good")
        self.assertEqual(self.call_and_validate("schedules", 200)[0]["name"], "a/b")
        self.assertEqual(self.call_and_validate("schedule", 200, NAME="a%2Fb")["entry"].keys(),
                         API["components"]["schemas"]["ScheduleEntry"]["properties"].keys())
        self.call_and_validate("schedule", 404, NAME="b")
        run = self.call_and_validate("trigger", 201, NAME="a%2Fb")["job"]
        self.assertEqual(self.call_and_validate("runs", 200, NAME="a%2Fb")["runs"][0]["job"], run)
        day = "?from=2026-01-01T00:00:00Z&until=2026-01-01T23:59:59Z"
        told = self.call_and_validate("backfill", 200, NAME="a%2Fb", query=f"{day}&dry_run=true")
        self.assertEqual(told["would_fire"], 24)
        self.assertEqual(self.call_and_validate("backfill", 200, NAME="a%2Fb", query=day)["fired"],
                         24)
        self.call_and_validate("calendar", 200, query="?timezone=UTC")
        self.assertTrue(self.call_and_validate("schedule_pause", 200, NAME="a%2Fb")["paused"])
        self.assertFalse(self.call_and_validate("schedule_resume", 200, NAME="a%2Fb")["paused"])
        entry = {"every": "1h", "kind": "good"}
        self.assertEqual(self.call_and_validate("schedule_put", 200, NAME="c",
                                                body=entry)["source"],
                         "app")
        self.call_and_validate("schedule_delete", 200, NAME="c")
        self.call_and_validate("schedules_sync", 200, query="?source=app/shop", body={"c": entry})
        self.assertIn("event: end\n", self.call_and_validate("job_events", 200, ID=job).body)
        self.assertIn("retry: ", self.call_and_validate("events", 200, endless=True).body)
        self.assertEqual(self.called, {row[0] for row in read_routes()},
                         "each call has its line here")


class Printed(io.BytesIO):
    """Wraps the output of `curl -i` so that http.client can parse it like a socket."""

    def makefile(self, _):
        """Returns these bytes as the file from which HTTPResponse reads."""
        return self


class ByCurl(Api):
    test_file = test_types = None

    def curl_command(self, *words):
        return ["curl", "-qsSiN", "--raw", "--noproxy", "*", *words]

    def ask(self, method, path, body=None, **_):
        body = json.dumps(body) if isinstance(body, dict) else body
        words = () if body is None else ("--data-binary", body)
        done = subprocess.run(self.curl_command("-X", method, *words, self.url + path), check=True,
                              capture_output=True, timeout=60)
        response = HTTPResponse(Printed(done.stdout))
        response.begin()
        return Answer(response)

    def read_stream_start(self, path):
        with subprocess.Popen(self.curl_command(self.url + path),
                              stdout=subprocess.PIPE) as running:
            head = b"".join(iter(running.stdout.readline, b"\r\n"))
            status, headers = head.decode().split("\r\n", 1)
            running.stdout.readline()  # Skip the length of the first chunk.
            line = running.stdout.readline().decode()
            running.kill()
        return Told(int(status.split()[1]), email.message_from_string(headers), line)


@unittest.skipUnless(shutil.which("node"), "node is not installed")
@unittest.skipUnless((PAGE / "node_modules/playwright-core").exists(),
                     "playwright-core is not there: npm ci --prefix tests/page")
@unittest.skipUnless(any(map(shutil.which, BROWSERS)), "there is no chromium")
class ByFetch(Api):
    test_file = test_types = None

    def setUp(self):
        super().setUp()
        self.browser = self.cluster.start("browser", ["node", PAGE / "fetch.js", self.url],
                                          stdin=subprocess.PIPE)
        self.browser.wait_ready("^ready$", timeout=120)
        self.asked = 0

    def tearDown(self):
        self.browser.process.stdin.close()
        self.assertEqual(self.browser.wait(120), 0, self.browser.log())
        super().tearDown()

    def fetch_in_browser(self, path, begun=False, origin="here", **options):
        """Calls fetch() in the browser, and returns what the page gets. A refused request gives
        only "refused"."""
        line = json.dumps({"from": origin, "path": path, "options": options, "begun": begun})
        self.browser.process.stdin.write(f"{line}\n".encode())
        self.browser.process.stdin.flush()
        self.asked += 1
        return json.loads(self.browser.wait_ready(r"^\{.*\}$", self.asked, 120)[0])

    def to_answer(self, answer):
        self.assertNotIn("refused", answer)
        headers = {name.title(): value for name, value in answer["headers"]}
        return Told(answer["status"], headers, answer["body"])

    def ask(self, method, path, body=None, **_):
        body = json.dumps(body) if isinstance(body, dict) else body
        return self.to_answer(
            self.fetch_in_browser(path, method=method, **({"body": body} if body else {})))

    def read_stream_start(self, path):
        return self.to_answer(self.fetch_in_browser(path, begun=True))

    def test_another_site(self):
        """Another site's pages can read and change nothing, except a job whose watch token they
        have."""
        made = self.call_and_validate("submit", 201, body={"kind": "none"})
        job = f"/v1/jobs/{made['id']}"
        for path, options in (("/v1/jobs", {}), (job, {}), (f"{job}/events", {}),
                              ("/v1/jobs", {"method": "POST", "body": '{"kind":"good"}'}),
                              (f"{job}/cancel", {"method": "POST"}),
                              ("/v1/session", {"method": "DELETE"})):
            for more in {}, {"mode": "no-cors"}:
                with self.subTest(path=path, **options, **more):
                    answer = self.fetch_in_browser(path, origin="elsewhere", **options, **more)
                    # The request was sent, but the page cannot read its answer.
                    if "refused" not in answer:
                        self.assertEqual((answer["status"], answer["body"]), (0, ""))
        [only] = self.call_and_validate("jobs", 200)["jobs"]
        self.assertEqual((only["id"], only["state"]), (made["id"], "ready"))
        self.assertIn(f'audit: refused order="POST {job}/cancel"', self.web.log())
        answer = self.fetch_in_browser(f"{job}?token={made['watch_token']}", origin="elsewhere")
        self.assertEqual(json.loads(answer["body"])["state"], "ready")


if __name__ == "__main__":
    main(browser=True)

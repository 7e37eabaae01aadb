"""Tests the web page as people use it: on phones, by keyboard, on slow connections, in many
windows, and while the broker is down."""
import json
import re

from lib.cluster import ADDRESS
from lib.main import main
from lib.nginx import start_nginx
from lib.page import PageCase
from lib.programs import free_ports

WRITTEN = {
    "markup": "</pre><img src=x onerror=hacked=1><script>hacked = 1</script>",
    "hebrew": "שלום עולם",
    "turned": "abc\u202egnp.exe",
    "control": "bell\x07, escape\x1b[31m, nothing\0, next\x85",
    "__proto__": {"<b><i>": None},
}
MAX_ARGS = 256 << 10
URL = "https://api.example.com/v2/customers/4711/invoices/2026-12/attachments"

# The nginx configuration of docs/reference/http.md, for serving muster web under a path.
NGINX = """
listen {address};
location /ops/muster/ {{
    proxy_pass {url}/;
    proxy_http_version 1.1;
    proxy_set_header Connection "";
    proxy_set_header Host $http_host;
    proxy_buffering off;
}}
"""


TWICE = """
if [ "$MUSTER_ATTEMPT" = 1 ]; then
    echo run 1 begins >&2; sh "$HANDLERS/gate.sh" first; exit 1
fi
sh "$HANDLERS/gate.sh" second; echo run 2 ends >&2"""


class Views(PageCase):
    kinds = {**PageCase.kinds, "twice": TWICE,
             "bad": f"echo 'GET {URL}: connection refused' >&2; exit 65",
             "flaky": f"echo 'GET {URL}: timeout' >&2; exit 1",
             "echo": 'read -r args; case $args in *true*) exit 65; esac; echo "$args"'}

    def run_job_to_end(self, kind, *flags):
        job = self.submit(kind, *flags)
        self.wait_state(job, "parked" if kind == "bad" else "completed")
        return job

    def test_nobody_is_kept_out(self):
        jobs = [self.run_job_to_end("good"), self.run_job_to_end("bad"), self.submit("hold"),
                self.submit("nobody"),
                self.submit("good", "--delay", "1h"), self.submit("flaky", "--backoff=fixed:1h")]
        self.wait_state(jobs[-1], "scheduled")
        self.muster("schedule", "put", "nightly", "--cron", "0 2 * * *", "--kind", "good")
        self.run_browser_script("views.js", "./", "jobs", "jobs?q=state:parked", "errors",
                                "workers",
                                "schedules", *(f"job?id={job}" for job in jobs))

    def test_nothing_there_yet(self):
        self.run_browser_script("views.js", "./", "jobs", "errors", "schedules",
                                "job?id=0000000000001")

    def test_calls_that_come_with_the_page(self):
        self.run_browser_script("first.js")

    def test_what_users_wrote(self):
        long = "x" * (MAX_ARGS - len(json.dumps(WRITTEN)) - 100)
        job = self.post("/v1/jobs", {"kind": "nobody", "args": {**WRITTEN, "long": long}}, 201)
        self.run_browser_script("texts.js", job["id"], str(len(long)))

    def test_run_again(self):
        parked = self.submit("echo", '{"number": 1234567890123456789, "bad": true}')
        completed = self.submit("echo", json.dumps("x" * 4096))
        delayed = self.submit("echo", "--delay=1h", "--queue=reports")
        self.muster("pause", "reports")
        self.wait_state(parked, "parked")
        self.wait_state(completed, "completed")
        self.assertRegex(self.muster("show", completed).out, "args +null, or not kept")
        self.run_browser_script("again.js", parked, completed, delayed)

    def test_log(self):
        job = self.submit("twice", "--backoff", "fixed:10ms")

        def finish_job():
            self.cluster.open_gate("second")
            self.wait_state(job, "completed")
        self.run_browser_script("log.js", job, steps={
            "end the first run": lambda: self.cluster.open_gate("first"),
            "end the second run": finish_job})

    def test_broker_away(self):
        job = self.submit("hold")
        self.wait_state(job, "running")
        self.run_browser_script("away.js", job, steps={
            "kill the broker": self.cluster.broker.kill,
            "start the broker": self.cluster.start_broker,
            "open the gate": self.cluster.open_gate})

    def test_many_windows(self):
        job = self.submit("hold")
        self.wait_state(job, "running")
        self.run_browser_script("windows.js", job, steps={
            "look at the job": lambda: self.wait_state(job, "cancelled")})

    def test_slow_line(self):
        self.run_browser_script("slow.js", self.run_job_to_end("bad"))


class Prefix(PageCase):
    """muster web runs behind nginx, which strips the path prefix."""

    kinds = {"steps": 'echo "first step" >&2; exec sh "$HANDLERS/gate.sh" gate'}

    def start_web(self, *flags, **more):
        folder = self.cluster.folder
        self.token = self.muster("web", "token", "reader", "--role", "read",
                                 "--tokens", folder / "tokens").out.strip()
        self.nginx = f"{ADDRESS}:{free_ports(1, ADDRESS)[0]}"
        self.address = f"http://{self.nginx}/ops/muster/"
        super().start_web(f"--tokens={folder}/tokens", f"--public-url={self.address}", *flags,
                          **more)

    def test_path_of_a_site(self):
        start_nginx(self, NGINX.format(address=self.nginx, url=self.url))
        job = self.submit("steps")
        self.wait_state(job, "running")
        self.url = self.address
        self.run_browser_script("prefix.js", self.token, job,
                                steps={"open the gate": self.cluster.open_gate})
        # Only the wrong token is logged as a refusal.
        self.assertEqual(re.findall(r'audit: refused order="(.*?)"', self.web.log()),
                         ["POST /v1/session"])


class WholePath(Prefix):
    """muster web runs behind a proxy that cannot strip the path prefix."""

    flags = ("--base-path=/ops/muster/",)


if __name__ == "__main__":
    main(browser=True)

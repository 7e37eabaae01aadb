"""Jobs submitted over HTTP, one a request: muster web, libmicrohttpd alone, and BullMQ behind a
minimal route of Node, in rounds that interleave. A job is durable when it is answered, but for
those of bullmq-everysec.

    python3 tests/bench/submits.py build [--rounds 5] [--seconds 5] [--connections 100]

It needs wrk; BullMQ also node and npm, which installs it below the build folder.
"""
import argparse
import contextlib
import os
import pathlib
import re
import statistics
import subprocess
import sys

import packages
import servers

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "integration"))
from lib.cluster import Cluster  # noqa: E402
from lib.web import READY  # noqa: E402

REQUEST = """
wrk.method = "POST"
wrk.headers["Content-Type"] = "application/json"
wrk.body = '{"kind": "mail.send", "args": {"to": "ada@example.com", "template": "welcome"}}'
"""


class Peers:
    def __init__(self, build, folder):
        self.build, self.folder = build, folder
        self.packages = packages.Packages(build / "peers")

    @contextlib.contextmanager
    def running_server(self, *command, port=r"^(\d+)$"):
        """Starts a server that prints its port; gives the port."""
        process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                   text=True, preexec_fn=servers.die_with_parent)
        try:
            found = re.search(port, process.stdout.readline())
            if not found:
                raise servers.Failed(f"{command[0]} does not start")
            yield found.groups()[-1]
        finally:
            servers.stop(process)

    @contextlib.contextmanager
    def running_muster(self):
        os.environ["MUSTER_BIN"] = str(self.build / "bin")
        cluster = Cluster()
        cluster.data = self.folder / "muster"
        try:
            cluster.start_broker()
            with self.running_server(self.build / "bin/muster-web", "--listen=127.0.0.1:*",
                                     f"--broker={cluster.endpoints['frontend']}",
                                     port=READY) as port:
                yield port
        finally:
            cluster.close()

    def running_bare_http(self):
        return self.running_server(self.build / "bench/bare_http")

    @contextlib.contextmanager
    def running_bullmq(self, appendfsync):
        modules = self.packages.npm("bullmq", "ioredis")
        with servers.serving(self.packages, "redis-server", self.folder, appendfsync) as (redis, _):
            with self.running_server("node", HERE / "bullmq_http.mjs", str(redis), modules) as port:
                yield port

    def starters_by_name(self):
        return {"muster": self.running_muster, "libmicrohttpd": self.running_bare_http,
                "bullmq-always": lambda: self.running_bullmq("always"),
                "bullmq-everysec": lambda: self.running_bullmq("everysec")}


def run_wrk(port, args, script):
    """Sends submits to the port with wrk, and returns the answers a second."""
    text = servers.call(["wrk", "-t1", f"-c{args.connections}", f"-d{args.seconds}s", "-s", script,
                         f"http://127.0.0.1:{port}/v1/jobs"], args.seconds + 60)
    if "Non-2xx" in text or "Socket errors" in text:
        raise servers.Failed(text)
    return float(re.search(r"Requests/sec:\s*([\d.]+)", text)[1])


def main():
    parser = argparse.ArgumentParser(description=__doc__.partition("\n\n")[0])
    parser.add_argument("build", type=pathlib.Path, help="the build folder")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=5)
    parser.add_argument("--connections", type=int, default=100)
    args = parser.parse_args()
    args.build = args.build.resolve()
    rates = {}
    for _ in range(args.rounds):
        with servers.data_folder(args.build) as folder:
            script = folder / "request.lua"
            script.write_text(REQUEST)
            for name, serve in Peers(args.build, folder).starters_by_name().items():
                with serve() as port:
                    rates.setdefault(name, []).append(run_wrk(port, args, script))
    for name, found in rates.items():
        print(f"{name:16} {statistics.median(found):9,.0f} submits/s "
              f"({min(found):,.0f} to {max(found):,.0f}), {len(found)} rounds")


if __name__ == "__main__":
    main()

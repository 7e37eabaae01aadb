"""Real web servers whose muster fails. Each serves an application of
sdk/cross_library/web_servers/, where GET /visit is a page without a job, and
POST /visit?order=order-N submits one."""
import contextlib
import json
import os
import re
import shutil
import signal
import unittest
import urllib.request

from lib import rails, sdk
from lib.cluster import Cluster
from lib.programs import bin_folder, free_ports, wait_for
from lib.sdk import DJANGO_PYTHON

APPLICATIONS = sdk.TOP / "tests/integration/sdk/cross_library/web_servers"


def puma(port):
    """Returns the command and the variables for Rails, in two forked processes of three threads."""
    environment = rails.ruby_environment_or_skip("railties", "activejob", "activerecord", "sqlite3",
                                                 "puma")
    return (["puma", "--environment=production", "--preload", "--workers=2", "--threads=3:3",
             f"--bind=tcp://127.0.0.1:{port}", APPLICATIONS / "config.ru"],
            {**environment, "DATABASE_URL": "sqlite3::memory:"})


def gunicorn(port):
    """Returns the same for Django, in three forked processes without threads."""
    if not DJANGO_PYTHON.exists():
        raise unittest.SkipTest("needs Django 6: run tests/integration/sdk/frameworks.sh")
    return ([DJANGO_PYTHON, "-B", "-m", "gunicorn", "--preload", "--workers=3",
             f"--bind=127.0.0.1:{port}", "django_site"],
            {"PYTHONPATH": f"{APPLICATIONS}:{sdk.TOP}/client/sdk/python"})


def next_start(shop, port):
    """Returns the same for the Next.js example that is installed and built in `shop`."""
    return [shop / "node_modules/.bin/next", "start", "-H", "127.0.0.1", "-p", port, shop], {}


def install_nextjs_example(shop):
    """Installs docs/examples/nextjs with the tarballs, and adds the route /visit."""
    tarballs = sdk.pack_tarballs()
    local = shutil.ignore_patterns(".env*", ".muster", ".next", "data", "node_modules")
    shutil.copytree(sdk.TOP / "docs/examples/nextjs", shop, ignore=local)
    shutil.copytree(APPLICATIONS / "nextjs", shop, dirs_exist_ok=True)
    sdk.run_for_stdout("npm", "install", "--prefer-offline", "--ignore-scripts", "--no-audit",
                       "--no-fund",
                       # By default, a stalled request takes 5 minutes.
                       "--fetch-timeout=45000", "--fetch-retries=4",
                       "--fetch-retry-maxtimeout=10000", *tarballs, cwd=shop)


class Site:
    """A web server and its `muster up`, which has no worker."""

    def __init__(self, cluster, server, spool):
        self.cluster = cluster
        self.port, self.muster_port = free_ports(2)
        self.spool = cluster.folder / "spool"
        command, environment = server(self.port)
        self.start_muster()
        self.server = cluster.start("server", command, {
            **environment, "HOME": str(cluster.folder),
            "MUSTER_URL": f"http://127.0.0.1:{self.muster_port}",
            "MUSTER_SPOOL": str(self.spool) if spool else ""})
        wait_for(self.visit, lambda: f"the first page\n{self.server.tail()}")

    def start_muster(self):
        self.muster = self.cluster.start("muster", [bin_folder() / "muster", "up", "--data", "data",
                                                    "--listen", f"127.0.0.1:{self.muster_port}"])
        self.muster.wait_ready("ready url=")

    @contextlib.contextmanager
    def muster_stopped(self):
        self.muster.stop()
        yield
        self.start_muster()

    @contextlib.contextmanager
    def muster_suspended(self):
        processes = self.muster.tree()
        for pid in processes:
            os.kill(pid, signal.SIGSTOP)
        yield
        for pid in processes:
            os.kill(pid, signal.SIGCONT)

    def visit(self, order=None):
        """Gets the page, or posts the order with this number. Returns whether that succeeded."""
        query, body = ("", None) if order is None else (f"?order=order-{order}", b"")
        try:
            urllib.request.urlopen(f"http://127.0.0.1:{self.port}/visit{query}", body, 120).close()
        except OSError:
            return False
        return True

    def get_muster_api(self, path):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.muster_port}/v1/{path}") as answer:
            return json.load(answer)

    def stored_orders(self):
        """Waits until the spool is empty, and returns the order number of each job, sorted."""
        wait_for(lambda: not any(self.spool.glob("*.jsonl")),
                 lambda: f"an empty spool\n{self.server.tail()}")
        page = self.get_muster_api("jobs?limit=1000")
        assert page["next"] is None, "the jobs do not fit on one page"
        args = [self.get_muster_api(f"jobs/{job['id']}")["args"] for job in page["jobs"]]
        return sorted(map(int, re.findall(r"order-(\d+)", json.dumps(args))))


@contextlib.contextmanager
def running_site(server, spool=True):
    cluster = Cluster()
    try:
        site = Site(cluster, server, spool)
        yield site
        site.server.stop()
    finally:
        problems = cluster.close()
        cluster.remove()
    assert not problems, problems


def check_outages_go_unnoticed(case, server):
    """Checks that no request fails while muster is stopped or suspended, and that each order has
    one job afterwards."""
    orders = []
    with running_site(server) as site:
        for state in contextlib.nullcontext, site.muster_stopped, site.muster_suspended:
            with state():
                for order in range(len(orders), len(orders) + 12):
                    orders.append(order)
                    case.assertTrue(site.visit(order) and site.visit(), site.server.tail())
            case.assertEqual(site.stored_orders(), orders)
        case.assertIn("spooling jobs in", site.server.log())

"""What the visitors of Rails, Django and Next.js notice while muster is stopped, and suspended.

usage: MUSTER_BIN=build/bin PYTHONPATH=tests/integration outages.py rails|django|nextjs [OPTIONS]"""
import argparse
import concurrent.futures
import contextlib
import functools
import itertools
import pathlib
import statistics
import sys
import tempfile
import time

from lib import sdk, web_servers
from lib.programs import let_time_pass

REQUESTS_PER_S = 12
ORDER_EVERY = 6  # requests
SLOW_S = 1


def timed_visit(site, order):
    began = time.monotonic()
    return site.visit(order), time.monotonic() - began


def send_requests(site, seconds, numbers):
    """Sends requests at a fixed rate, as visitors do who know nothing of each other. Returns the
    second in which each began, its order or None, whether it succeeded, and its duration."""
    requests = []
    with concurrent.futures.ThreadPoolExecutor(500) as visitors:
        for n in range(seconds * REQUESTS_PER_S):
            order = None if n % ORDER_EVERY else next(numbers)
            requests.append((n // REQUESTS_PER_S, order, visitors.submit(timed_visit, site, order)))
            let_time_pass(1 / REQUESTS_PER_S, "the rate of requests")
    return [(second, order, *answer.result()) for second, order, answer in requests]


def describe(requests):
    pages = [(second, took) for second, order, _, took in requests if order is None]
    times_ms = [1000 * took for _, took in pages]
    slow = [second for second, took in pages if took > SLOW_S]
    return (f"{sum(not succeeded for _, _, succeeded, _ in requests)} of {len(requests)} requests "
            f"failed; pages without jobs: median {statistics.median(times_ms):.1f} ms, "
            f"longest {max(times_ms):.0f} ms"
            + (f", over {SLOW_S} s until second {slow[-1]}" if slow else ""))


def measure(site, seconds):
    """Prints a line for each state of muster. Returns whether each confirmed order has one job."""
    numbers, confirmed = itertools.count(), set()
    running = ("running", contextlib.nullcontext, seconds // 4)
    for name, state, length in (running, ("stopped", site.muster_stopped, seconds), running,
                                ("suspended", site.muster_suspended, seconds), running):
        with state():
            requests = send_requests(site, length, numbers)
        print(f"{name:10} {describe(requests)}", flush=True)
        confirmed |= {order for _, order, succeeded, _ in requests if succeeded} - {None}
    stored = site.stored_orders()
    lost, doubled = len(confirmed - set(stored)), len(stored) - len(set(stored))
    print(f"{len(confirmed)} orders confirmed, {lost} lost, {doubled} doubled")
    return not lost and not doubled


def prepare_server(framework, folder):
    if framework != "nextjs":
        return {"rails": web_servers.puma, "django": web_servers.gunicorn}[framework]
    shop = pathlib.Path(folder, "shop")
    web_servers.install_nextjs_example(shop)
    sdk.run_for_stdout("env", "NEXT_TELEMETRY_DISABLED=1", "npm", "run", "build", cwd=shop)
    return functools.partial(web_servers.next_start, shop)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("framework", choices=("rails", "django", "nextjs"))
    parser.add_argument("--seconds", type=int, default=60, help="the length of each outage")
    parser.add_argument("--spool", action=argparse.BooleanOptionalAction, default=True)
    args = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="muster-bench-") as folder:
        with web_servers.running_site(prepare_server(args.framework, folder), args.spool) as site:
            return 0 if measure(site, args.seconds) else 1


if __name__ == "__main__":
    sys.exit(main())

#!/usr/bin/env python3
"""An API to try data.sync with. It has the faults of real ones: slow answers, status 500, truncated
JSON, and data that changes while it is being read.

    GET /items?after=KEY&limit=100   {"items": [{"id": 7, "name": "tea", "price": 250}, ...],
                                      "next": KEY for the next page, or null, "total": 5000}
    GET /all                         all items at once, without faults, for comparison
"""
from __future__ import annotations

import argparse
import json
import random
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, urlsplit

Item = dict[str, "int | str"]
WORDS = ("tea", "salt", "o'clock", "rope", "käse", '6" nail', "soap", "\\ash", "wool", "ink")


class Api(ThreadingHTTPServer):
    """With the same seed, the same requests meet the same data, faults and changes."""
    daemon_threads = True

    def __init__(self, port: int = 0, items: int = 5000, seed: int = 1, faults: float = 0.05,
                 changes: int = 200, delay: float = 0.01) -> None:
        super().__init__(("127.0.0.1", port), Answer)
        self.random, self.lock = random.Random(seed), threading.Lock()
        self.never = threading.Event()
        self.faults, self.changes, self.delay = faults, changes, delay
        self.fault, self.fault_left = "", 0
        self.pages: list[int] = []  # the keys that were asked for
        self.items: dict[int, Item] = {}
        while len(self.items) < items:
            self.put_random_item(self.random.randrange(1, items * 3))

    def handle_error(self, request: object, client_address: object) -> None:
        """The client was killed before it had its answer, which is expected here."""

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.server_port}/items"

    def put_random_item(self, key: int) -> None:
        name = " ".join(self.random.choices(WORDS, k=2))
        self.items[key] = {"id": key, "name": name, "price": self.random.randrange(10000)}

    def change_random_item(self) -> None:
        """Changes an item anywhere: before the next page, in it, or after it."""
        known = self.random.choice(list(self.items))
        what = self.random.choice(("new", "changed", "gone"))
        if what == "gone":
            del self.items[known]
        else:
            self.put_random_item(known if what == "changed"
                                 else self.random.randrange(1, max(self.items) + 9))

    def change_and_read_page(self, after: int, limit: int) -> dict[str, object]:
        for _ in range(min(5, self.changes)):
            self.changes -= 1
            self.change_random_item()
        keys = sorted(key for key in self.items if key > after)
        return {"items": [self.items[key] for key in keys[:limit]],
                "next": keys[limit - 1] if len(keys) > limit else None, "total": len(self.items)}

    def next_fault(self) -> str:
        """What is wrong with this answer, if anything. A fault lasts for one to three answers."""
        if not self.fault_left:
            wrong = self.random.random() < self.faults
            self.fault = self.random.choice(("slow", "status 500", "half")) if wrong else ""
            self.fault_left = self.random.randint(1, 3) if wrong else 1
        self.fault_left -= 1
        return self.fault


class Answer(BaseHTTPRequestHandler):
    server: Api

    def do_GET(self) -> None:
        url = urlsplit(self.path)
        query = {name: int(values[0]) for name, values in parse_qs(url.query).items()}
        api, fault = self.server, ""
        with api.lock:
            if url.path == "/all":
                found: object = [api.items[key] for key in sorted(api.items)]
            else:
                fault = api.next_fault()
                api.pages.append(query.get("after", 0))
                found = api.change_and_read_page(query.get("after", 0), query.get("limit", 100))
        if url.path != "/all":
            api.never.wait(api.delay * (20 if fault == "slow" else 1))
        body = json.dumps(found).encode()
        self.send_response(500 if fault == "status 500" else 200)
        self.end_headers()
        self.wfile.write(body[:len(body) // 2] if fault == "half" else body)


def main() -> None:
    parser = argparse.ArgumentParser(description="An API with faults, to try data.sync with.")
    parser.add_argument("--port", type=int, default=0, help="default: any free port")
    parser.add_argument("--items", type=int, default=5000)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--faults", type=float, default=0.05, help="probability of a fault, 0 to 1")
    parser.add_argument("--changes", type=int, default=200, help="how many, 5 with each page")
    parser.add_argument("--delay", type=float, default=0.01, help="seconds until an answer")
    api = Api(**vars(parser.parse_args()))
    print(f"api: ready {api.url}", flush=True)
    api.serve_forever()


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""cron.call: calls a route of an application, as a cron service would.

    args      {"path": "/api/cron/digest"}, optionally "method" (default GET) and "body" (JSON)
    result    {"status": 200, "seconds": 0.31, "answer": {"sent": 12}}

The worker's environment has APP_URL, such as https://app.example.org, and CRON_SECRET, which is
sent as `Authorization: Bearer ...`. Neither is part of a job, so nobody who may submit jobs can
have the secret sent elsewhere.

If the route is busy, fails or cannot be reached, it is called again after a growing delay (the
schedule's backoff). If it refuses the call, the job is parked until somebody looks at it.
"""
from __future__ import annotations

import json
import os
import sys
import time
import urllib.error
import urllib.parse
import urllib.request
from typing import Any, NoReturn

AGAIN = {408, 425, 429}  # and everything from 500 on
ANSWER_BYTES = 16 * 1024  # how much of the answer becomes the result


class Stay(urllib.request.HTTPRedirectHandler):
    """Follows no redirects: the secret is only for this application."""

    def redirect_request(self, *_: Any) -> None:
        return None


def call_route(args: dict[str, Any]) -> dict[str, Any]:
    base = os.environ["APP_URL"].rstrip("/")
    headers = {
        "Authorization": f"Bearer {os.environ['CRON_SECRET']}",
        # The same in every attempt, so the route can tell what it has already done.
        "Idempotency-Key": os.environ.get("MUSTER_JOB_ID", ""),
        "X-Nominal-Time": os.environ.get("MUSTER_NOMINAL_TIME", ""),
    }
    body = None
    if "body" in args:
        body = json.dumps(args["body"]).encode()
        headers["Content-Type"] = "application/json"
    request = urllib.request.Request(base + args["path"], body, headers,
                                     method=args.get("method", "GET"))
    begun = time.monotonic()
    with urllib.request.build_opener(Stay).open(request, timeout=300) as answer:
        text = answer.read(ANSWER_BYTES).decode(errors="replace")
        return {"status": answer.status, "seconds": round(time.monotonic() - begun, 3),
                "answer": parse_json_or_text(text)}


def parse_json_or_text(text: str) -> Any:
    try:
        return json.loads(text)
    except ValueError:
        return text


def exit_with_error(status: int, why: str) -> NoReturn:
    print(why, file=sys.stderr)  # becomes the error message
    sys.exit(status)


def main() -> None:
    args = json.load(sys.stdin)
    if not isinstance(args, dict) or not str(args.get("path", "")).startswith("/"):
        exit_with_error(65, 'args need a "path" that begins with /')
    for name in ("APP_URL", "CRON_SECRET"):
        if not os.environ.get(name):
            exit_with_error(78, f"the worker's environment has no {name}")
    try:
        print(json.dumps(call_route(args)))
    except urllib.error.HTTPError as error:
        about = error.read(500).decode(errors="replace").strip()
        again = error.code >= 500 or error.code in AGAIN
        exit_with_error(1 if again else 65,
                        f"{args['path']}: {error.code} {error.reason} {about}".strip())
    except OSError as error:  # no connection, or no answer in time
        exit_with_error(1, f"{args['path']}: {error}")


if __name__ == "__main__":
    main()

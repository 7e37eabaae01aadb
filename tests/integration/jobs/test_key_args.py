"""Repeats an idempotency key with args that are written differently. The submit is a duplicate if
the args have the same value, and otherwise a conflict."""
import itertools
import json
import struct

import msgpack

from lib.key_args import (CONFLICT, DUPLICATE, NEW, OTHER_JSON, SAME_JSON,
                          keyed_arg_pairs_with_outcomes)
from lib.main import main
from lib.web import WebCase


def pack_raw_map(pairs):
    """Encodes a MessagePack map by hand, so that it can repeat keys and have a longer header than
    necessary."""
    return struct.pack(">BI", 0xdf, len(pairs)) + b"".join(
        msgpack.packb(part) for pair in pairs for part in pair)


MANY = [(n, n % 7) for n in range(50_000)]
SAME_PACKED = [
    *((b"\x07", bytes.fromhex(other)) for other in ("cc07", "d10007", "cf0000000000000007")),
    (b"\xff", bytes.fromhex("d2ffffffff")),
    (struct.pack(">Bf", 0xca, 1.5), msgpack.packb(1.5)),
    (b"\xa1a", b"\xda\x00\x01a"), (b"\xc4\x01a", b"\xc5\x00\x01a"),
    (b"\x91\x01", b"\xdc\x00\x01\x01"),
    (msgpack.packb({"a": float("nan"), 1: b""}), pack_raw_map([(1, b""), ("a", float("nan"))])),
    (b"\x82\x01\x02\x01\x03", pack_raw_map([(1, 2), (1, 3)])),
    (pack_raw_map(MANY), pack_raw_map(MANY[::-1])),
]
OTHER_PACKED = [
    (b"\xa1a", b"\xc4\x01a"),
    (struct.pack(">Bf", 0xca, 0.1), msgpack.packb(0.1)),
    (msgpack.packb(float("inf")), msgpack.packb(float("-inf"))),
    (pack_raw_map([("a", 1), ("b", 0), ("a", 2)]), pack_raw_map([("a", 2), ("b", 0), ("a", 1)])),
    (pack_raw_map([("a", 1), ("a", 1)]), pack_raw_map([("b", 2), ("b", 2)])),
    (pack_raw_map([(0, 9), *MANY]), pack_raw_map([*MANY, (0, 9)])),
    (pack_raw_map(MANY), pack_raw_map([*MANY[:-1], (49_999, 9)])),
]


def job_line(key, args):
    return f'{{"kind": "k", "idempotency_key": "{key}", "args": {args}}}\n'


def outcome_by_message(client, key, args, kind="k"):
    client.send_raw(client.submit_message(kind, [args], keys=[key]))
    answer = client.expect("SUBMIT_ACK")
    return answer.outcomes[0] if answer.outcomes else NEW


class Ways(WebCase):
    def outcome_by_flag(self, key, args):
        answer = self.cluster.muster("--json", "submit", "--idempotency-key", key, "--", "k", args)
        if answer.status:
            self.assertEqual(answer.error()["code"], "key_conflict")
            return CONFLICT
        return DUPLICATE if answer.json().get("duplicate") else NEW

    def outcome_by_file(self, key, args):
        answer = self.cluster.muster("--json", "submit", "--file=-", stdin=job_line(key, args))
        if answer.status:
            self.assertIn("key_conflict", answer.err)
            return CONFLICT
        return DUPLICATE if answer.json()["duplicates"] else NEW

    def outcome_by_post(self, key, args):
        status = self.ask("POST", "/v1/jobs", job_line(key, args).encode()).status
        return {201: NEW, 200: DUPLICATE, 422: CONFLICT}[status]

    def outcome_by_bulk(self, key, args):
        told = json.loads(self.ask("POST", "/v1/jobs/bulk", job_line(key, args).encode()).body)
        if "error" in told:
            self.assertEqual(told["error"]["code"], "key_conflict")
            return CONFLICT
        return DUPLICATE if told["duplicate"] else NEW

    def test_json(self):
        """The pairs of submits rotate through the interfaces. Only a flag can carry the most deeply
        nested args."""
        ways = itertools.cycle(itertools.product(
            (self.outcome_by_flag, self.outcome_by_file, self.outcome_by_post,
             self.outcome_by_bulk),
            repeat=2))
        for key, first, second, outcome in keyed_arg_pairs_with_outcomes(SAME_JSON, OTHER_JSON):
            one, other = \
                (self.outcome_by_flag, self.outcome_by_flag) if "long" in first else next(ways)
            with self.subTest(first=first, second=second, ways=(one.__name__, other.__name__)):
                self.assertEqual((one(key, first), other(key, second)), (NEW, outcome))

    def test_msgpack(self):
        client = self.cluster.client()
        for key, first, second, outcome in keyed_arg_pairs_with_outcomes(SAME_PACKED, OTHER_PACKED):
            with self.subTest(first=first[:40], second=second[:40]):
                self.assertEqual([outcome_by_message(client, key, args)
                                  for args in (first, second, first)],
                                 [NEW, outcome, DUPLICATE])
                self.assertEqual(outcome_by_message(client, key, second, kind="other"), CONFLICT)


if __name__ == "__main__":
    main()

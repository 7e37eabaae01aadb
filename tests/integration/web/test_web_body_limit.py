"""Unless it is set, max-body follows the brokers' max-payload."""
from lib.main import main
from lib.programs import wait_for
from lib.shards import ShardsCase
from lib.web import WebCase

MIB = 1 << 20
JOB = b'{"kind":"none"}'


class LimitCase(WebCase):
    flags = ("--timeout=60s",)

    def bulk_codes(self, *lines: bytes) -> list[str | None]:
        answer = self.ask("POST", "/v1/jobs/bulk", b"\n".join(lines))
        return [line.get("error", {}).get("code") for line in answer.json_lines()]

    def check_limit(self, size: int) -> None:
        """Checks bodies with a length, chunked bodies, and lines of a bulk submit."""
        largest, too_large = JOB.ljust(size), JOB.ljust(size + 1)
        for body in largest, iter([largest]):
            self.post("/v1/jobs", body, 201)
        for body in too_large, iter([too_large]):
            self.assert_problem(self.ask("POST", "/v1/jobs", body), 413, "too_big",
                                f"{size} bytes (max-body")
        self.assertEqual(self.bulk_codes(largest, too_large, JOB), [None, "too_big", None])

    def await_max_payload(self, size: int) -> None:
        wait_for(lambda: self.get("/v1/info")["max_payload"] == size, "muster web knows the limit")


class OneBroker(LimitCase):
    def status_for_length(self, size: int) -> int:
        peer = self.open_raw_socket(b"POST /v1/jobs HTTP/1.1\r\nHost: localhost\r\n"
                                    b"Expect: 100-continue\r\nContent-Length: %d\r\n\r\n" % size)
        return int(peer.recv(100).split()[1])

    def test_it_follows_a_restarted_broker(self) -> None:
        self.await_max_payload(4 * MIB)
        self.check_limit(16 * MIB)
        for payload, body in (1024, 4 * MIB), (64 * MIB, 128 * MIB), (8 * MIB, 32 * MIB):
            self.cluster.restart_broker(max_payload=payload)
            self.await_max_payload(payload)
            self.assertEqual([self.status_for_length(body), self.status_for_length(body + 1)],
                             [100, 413])
        self.post("/v1/jobs", {"kind": "none", "args": "é" * (4 * MIB - 3)}, 201)

    def test_an_explicit_limit_is_fixed(self) -> None:
        for size in 4 * MIB, 17 * MIB:
            self.start_web(*self.flags, f"--max-body={size}")
            self.await_max_payload(4 * MIB)
            self.check_limit(size)
        self.cluster.broker.kill()
        self.start_web("--max-body=5MiB")
        self.assertEqual(self.status_for_length(5 * MIB + 1), 413)

    def test_the_error_is_temporary_until_a_broker_answers(self) -> None:
        self.cluster.broker.kill()
        self.start_web(*self.flags)
        large = JOB.ljust(4 * MIB + 1)
        for body in large, iter([large]):
            self.assert_problem(self.ask("POST", "/v1/jobs", body), 503, "no_broker", "max-payload")
        self.assertEqual(self.bulk_codes(large, JOB), ["no_broker"])  # No later job overtakes it.
        self.assertEqual(self.status_for_length(128 * MIB + 1), 413)
        self.cluster.start_broker()
        self.await_max_payload(4 * MIB)
        self.post("/v1/jobs", large, 201)

    def test_a_broker_that_is_away_may_return_with_a_higher_limit(self) -> None:
        self.await_max_payload(4 * MIB)
        self.cluster.broker.kill()
        wait_for(lambda: self.ask("GET", "/readyz").status == 503, "muster web misses the broker")
        self.assertEqual(self.status_for_length(17 * MIB), 503)


class Shards(LimitCase, ShardsCase):
    def test_the_smallest_limit_counts(self) -> None:
        self.brokers[1].kill()
        self.start_shard(1, max_payload="2MiB")
        self.start_web_for_all_shards(*self.flags)
        self.await_max_payload(2 * MIB)
        self.check_limit(8 * MIB)
        answer = self.ask("POST", "/v1/jobs", {"kind": "none", "args": "x" * 2 * MIB})
        self.assert_problem(answer, 413, "too_big", f"{2 * MIB} (max-payload)")


if __name__ == "__main__":
    main()

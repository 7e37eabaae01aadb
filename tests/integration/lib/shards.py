"""The base class for tests with three brokers, which are the shards 0, 1 and 2."""
from lib.cluster import ANYWHERE, READY
from lib.programs import wait_for
from lib.web import WebCase

DIGITS = "0123456789abcdefghjkmnpqrstvwxyz"


def shard_of(job):
    """Returns a job's shard number, which is the last byte of its ID."""
    return (DIGITS.index(job[-2]) * 32 + DIGITS.index(job[-1])) & 0xff


class ShardsCase(WebCase):
    """Starts the three brokers, but no worker and no muster web."""

    broker_first = False

    def start_web(self, *flags, **more):
        if self.cluster.broker:
            super().start_web(*flags, broker=self.endpoint_list(), **more)

    def start_web_for_all_shards(self, *flags):
        self.start_web(*flags)
        self.await_all_shards()

    def setUp(self):
        super().setUp()
        self.brokers, self.endpoints = {}, {}
        for shard in range(3):
            self.start_shard(shard)

    def start_shard(self, shard, **settings):
        """Starts a shard's broker. Its first start picks free ports, and later starts reuse
        them."""
        if shard == 0:
            self.brokers[0] = self.cluster.start_broker(**settings)
            self.endpoints[0] = self.cluster.endpoints
            return
        command = self.cluster.broker_command(data=self.cluster.folder / f"data{shard}",
                                              shard=shard, **self.endpoints.get(shard, ANYWHERE),
                                              **settings)
        self.brokers[shard] = self.cluster.start(f"musterd{shard}", command)
        self.endpoints[shard] = dict(zip(ANYWHERE, self.brokers[shard].wait_ready(READY).groups()))

    def kill_shard(self, shard):
        """Kills a shard's broker, and waits until muster web knows that it is down. A submit cannot
        serve to ask: one that comes too early is stored when the broker returns."""
        def is_missed():
            missing = self.ask("GET", "/v1/history").headers.get("Muster-Missing-Shards", "")
            return f"{self.endpoint_list(shard)};shard={shard}" in missing
        self.brokers[shard].kill()
        wait_for(is_missed, f"muster web misses shard {shard}")

    def endpoint_list(self, *shards, socket="frontend"):
        """Returns the endpoints of these shards, or of all, separated by commas."""
        return ",".join(self.endpoints[shard][socket] for shard in shards or range(3))

    def broker_flag(self, *shards):
        """Returns the flag that makes `muster` connect to these shards, or to all."""
        return "--broker", self.endpoint_list(*shards)

    def run_until_all_shards_answer(self, *words, **more):
        """Runs `muster` on all shards, and repeats it while its result lacks a broker that did not
        answer in the first second."""
        def answer_if_complete():
            answer = self.muster(*self.broker_flag(), *words, **more)
            return "results do not include" not in answer.err and answer
        return wait_for(answer_if_complete, "all brokers")

    def job_args_in(self, shard):
        """Returns the args of all jobs in this shard."""
        return [job["args"]
                for job in self.json(*self.broker_flag(shard), "list", "--limit=100000")]

    def find_key_for_shard(self, shard):
        """Returns an idempotency key for the queue `default` that belongs to this shard."""
        for key in map("key-{}".format, range(200)):
            job = self.json(*self.broker_flag(), "submit", "probe", "--idempotency-key", key)["id"]
            self.json(*self.broker_flag(), "cancel", job)  # Cancelling frees the key.
            if shard_of(job) == shard:
                return key
        raise AssertionError(f"no key belongs to shard {shard}")

"""A client and a worker that give a recorded broker work, and note what it promises them."""
import itertools
import random
from collections.abc import Callable
from typing import Any
from unittest.mock import ANY

import msgpack

from broker import SIGNALLED, Job, ask, read_state
from lib import wire
from lib.programs import PATIENCE
from promises import Promise, State
from session import Session

RETRY, DELETE = 1, 2  # actions of PARKED


class Workload:
    def __init__(self, session: Session) -> None:
        self.session, self.rng = session, session.rng
        # The name of its kind and its queue.
        self.name = f"w{session.current_moment()}-{self.rng.getrandbits(32)}"
        self.client = session.connect(wire.Client)
        self.worker = session.connect(wire.Worker, queues=[self.name], slots=512)
        self.results = itertools.count(1)
        self.checkpoints = itertools.count(1)
        self.jobs: dict[int, tuple[int, Job]] = {}  # by ID: number, and what was asked for last
        self.running: dict[int, int] = {}  # by ID: run
        self.paused = False

    def do_random_actions(self, count: int) -> None:
        """Does `count` random actions. Each sort comes once before any comes again."""
        steps: list[Callable[[], None]] = [
            self.submit_few_pipelined, self.submit_few_pipelined, self.submit_many,
            self.submit_large, self.run_jobs_to_completion, self.run_jobs_to_completion,
            self.park_delete_and_retry, self.submit_and_cancel, self.toggle_pause,
            self.put_schedule, self.set_defaults, self.start_job_and_checkpoint, self.set_limit,
            self.submit_ordered_batch]
        self.rng.shuffle(steps)
        for step in itertools.islice(itertools.cycle(steps), count):
            step()

    def promise_shown_state(self) -> None:
        """Reads the broker's state, and records it as a promise: what was shown must not be
        lost."""
        promise, promises = self.session.add_promise({}), self.session.promises
        state = read_state(self.client)
        promise.values = {**dict.fromkeys(promises.allowed_values(promise.asked, promise.asked)),
                          **state}
        promise.acknowledged = self.session.current_moment()

    # ---- submitting ----

    def send_jobs(self, sizes: list[int], **options: Any) -> Promise:
        jobs = {self.rng.getrandbits(48): Job("open", self.rng.randbytes(size)) for size in sizes}
        promise = self.session.add_promise({
            **{("job", number): job for number, job in jobs.items()},
            **{("ID of job", number): ANY for number in jobs}})
        self.client.send_raw(self.client.submit_message(
            self.name, [[number, job.payload] for number, job in jobs.items()],
            **{"queue": self.name, "max_attempts": 1, **options}))
        return promise

    def await_submit_ack(self, promise: Promise) -> list[int]:
        answer = self.session.await_ack(promise, self.client, "SUBMIT_ACK")
        for job_id, ((_, number), job) in zip(answer.job_ids(), list(promise.values.items())):
            promise.values["ID of job", number] = wire.id_text(job_id)
            self.jobs[job_id] = number, job
        return answer.job_ids()

    def submit(self, sizes: list[int], **options: Any) -> list[int]:
        return self.await_submit_ack(self.send_jobs(sizes, **options))

    def submit_few_pipelined(self) -> None:
        """Sends several submits at once, so that their commits overlap with later messages."""
        sent = [self.send_jobs([self.rng.randrange(100)], queue="idle")
                for _ in range(self.rng.randint(1, 4))]
        for promise in sent:
            self.await_submit_ack(promise)

    def submit_job_only_in_wal(self) -> None:
        """Afterwards, an acknowledged job is only in data.wal. That takes a commit of its own,
        behind another one: the first after a backup goes to data.mdb, and timing decides how many
        of the messages that are under way share it."""
        self.submit_few_pipelined()
        self.submit([10], queue="idle")

    def submit_many(self) -> None:
        self.submit([self.rng.randrange(400) for _ in range(self.rng.randint(10, 40))],
                    queue="idle", delay_ms=self.rng.choice((0, 3_600_000)))

    def submit_large(self) -> None:
        self.submit([self.rng.randrange(4000, 100_000)], queue="idle")

    def submit_ordered_batch(self) -> None:
        self.submit([10, 10], queue="idle", group_lengths=[1, 1], group_keys=b"gg", ordered=1,
                    batch=self.name)

    # ---- running ----

    def update_expected(self, ids: list[int], **fields: Any) -> State:
        for job_id in ids:
            number, job = self.jobs[job_id]
            self.jobs[job_id] = number, job._replace(**fields)
        return {("job", self.jobs[job_id][0]): self.jobs[job_id][1] for job_id in ids}

    def expect_deleted(self, job_id: int) -> State:
        number = self.jobs[job_id][0]
        return {("job", number): None, ("ID of job", number): None}

    def submit_and_start_jobs(self, count: int) -> dict[int, int]:
        self.submit([self.rng.randrange(2000) for _ in range(count)])
        self.worker.credit(512)
        return self.worker.jobs(count, PATIENCE)

    def send_results(self, runs: dict[int, int], outcome: int, values: State,
                     **fields: Any) -> None:
        promise = self.session.add_promise(values)
        self.worker.results(next(self.results), runs, outcome, **fields)
        self.session.await_ack(promise, self.worker, "RESULTS_ACK")

    def run_jobs_to_completion(self) -> None:
        runs = {**self.running, **self.submit_and_start_jobs(self.rng.randint(1, 8))}
        self.running = {}
        self.send_completions(runs, self.rng.randbytes(self.rng.choice((5, 5000))))

    def send_completions(self, runs: dict[int, int], result: bytes) -> None:
        packed = msgpack.packb(result)
        self.send_results(runs, wire.COMPLETED,
                          self.update_expected(list(runs), state="completed", result=result,
                                               checkpoint=None),
                          result_lengths=[len(packed)] * len(runs), results=packed * len(runs))

    def complete_job(self, result: bytes) -> int:
        runs = self.submit_and_start_jobs(1)
        self.send_completions(runs, result)
        return next(iter(runs))

    def complete_and_delete_job(self) -> None:
        """Leaves an empty row in the history."""
        job_id = self.complete_job(b"")
        self.send_request_with_promise("DELETE", self.expect_deleted(job_id), ids=[job_id])

    def park_delete_and_retry(self) -> None:
        runs = self.submit_and_start_jobs(3)
        retried, deleted, _ = runs
        self.send_results(runs, wire.FAILED, self.update_expected(list(runs), state="parked"))
        self.send_request_with_promise("PARKED", self.expect_deleted(deleted),
                                       action=DELETE, ids=[deleted])
        self.send_request_with_promise("PARKED", self.update_expected([retried], state="open"),
                                       action=RETRY, ids=[retried])
        self.running.update(self.worker.jobs(1, PATIENCE))

    def start_job_and_checkpoint(self) -> None:
        self.running.update(self.submit_and_start_jobs(1))
        job_id, run = self.rng.choice(list(self.running.items()))
        value = self.rng.randbytes(self.rng.choice((5, 5000)))
        packed = msgpack.packb(value)
        promise = self.session.add_promise(self.update_expected([job_id], checkpoint=value))
        self.worker.send("CHECKPOINT", ids=[job_id], runs=[run], numbers=[next(self.checkpoints)],
                         lengths=[len(packed)], values=packed)
        self.session.await_ack(promise, self.worker, "CHECKPOINT_ACK")

    # ---- orders ----

    def send_request_with_promise(self, symbol: str, values: State, **fields: Any) -> None:
        promise = self.session.add_promise(values)
        ask(self.client, symbol, **fields)
        promise.acknowledged = self.session.find_answer_moment(promise, "REPLY",
                                                               request=self.client.request)

    def submit_and_cancel(self) -> None:
        ids = self.submit([20, 20], queue="idle")[:1]
        self.send_request_with_promise("CANCEL", self.update_expected(ids, state="cancelled"),
                                       ids=ids)

    def submit_and_signal(self) -> None:
        [job_id], name = self.submit([20], queue=SIGNALLED), random_name(self.rng)
        self.send_request_with_promise("SIGNAL", {("signal", name): True}, id=job_id, name=name)

    def toggle_pause(self) -> None:
        self.submit([0], queue="idle")  # only a queue that exists can be paused
        self.paused = not self.paused
        self.send_request_with_promise("PAUSE", {("pause of", "idle"): self.paused or None},
                                       queue="idle", paused=int(self.paused))

    def put_schedule(self) -> None:
        name = random_name(self.rng)
        schedule = wire.nested("SCHEDULE", name=name, cron="0 0 1 1 *", queue="idle", kind="tick")
        self.send_request_with_promise("SCHEDULE_PUT", {("schedule", name): True}, source="test",
                                       count=1, lengths=[len(schedule)], schedules=schedule)

    def set_defaults(self) -> None:
        name = random_name(self.rng)
        self.send_request_with_promise("DEFAULTS_SET", {("defaults of", name): True}, kind=name,
                                       priority=1)

    def set_limit(self) -> None:
        limit = self.rng.randint(1, 1000)
        self.send_request_with_promise("LIMIT_SET", {("limit of", "idle"): limit}, queue="idle",
                                       concurrency=limit)

    def back_up(self, path: str, meanwhile: Callable[[], None]) -> None:
        """Requests a backup through a second client, so that `meanwhile` can go on working with the
        first."""
        client = self.session.connect(wire.Client)
        promise = self.session.promises.backups[path] = Promise(self.session.current_moment())
        request = self.rng.getrandbits(31)  # no other reply has this number
        client.send("BACKUP", request, directory=str(self.session.disk / path), token=request)
        meanwhile()
        reply = self.session.await_ack(promise, client, "REPLY")
        assert reply.body and msgpack.unpackb(reply.body)["state"] == "done", reply


def random_name(rng: random.Random) -> str:
    return f"n{rng.getrandbits(32)}"

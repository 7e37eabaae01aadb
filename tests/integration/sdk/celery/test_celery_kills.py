"""Takes chains and chords through kills of the broker, Celery's worker and its children."""
import collections
import contextlib
import os
import signal

from lib.celery import CeleryCase
from lib.kills import KILLS, Kills
from lib.main import main
from lib.programs import wait_for

FLOWS = 20 * KILLS


class Flows(Kills, CeleryCase):
    def count(self, *states):
        return sum(queue[state] for queue in self.json("queues") for state in states
                   if queue["queue"] == "celery")

    def await_rest(self):
        wait_for(lambda: not self.count("ready", "running", "scheduled"), "no task is left", 120)

    def await_parked_step(self, step):
        """On a busy machine, Celery can miss a child's exit until its next check, 5 s later. If the
        next kill came first, the task would be lost with the whole worker instead."""
        def parked_steps():
            jobs = self.json("list", "--state=parked", "--limit=999")
            return [job["args"]["args"][-2:] for job in jobs]

        wait_for(lambda: step in parked_steps(), f"Celery reports the lost child of {step}")

    def kill(self, number, worker, child):
        """Returns the worker that runs afterwards."""
        if number % 5 == 0:
            self.kill_and_replace_broker()
            return worker
        if number % 5 == 4:
            self.cluster.broker.kill()
        own = [one["pid"] for one in self.json("workers")
               if one["pid"] in worker.tree()] if number % 5 == 2 else []
        victims = {1: [child], 2: own, 3: [worker.pid], 4: worker.tree()}[number % 5]
        for pid in victims:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        if number % 5 == 4:
            self.kill_and_replace_broker()
        return self.start_worker("-c", "4") if number % 5 > 2 else worker

    def test_each_flow_ends_or_is_parked_and_continues_after_a_retry(self):
        self.limit_silence_to_the_lease()
        gate = self.folder / "gate"  # the middle step of a flow waits while it is this short
        gate.touch()
        worker = self.start_worker("-c", "4")
        for number in range(KILLS):
            first, end = 20 * number, 20 * (number + 1)
            os.truncate(gate, end - 1)
            self.run_python(f"for flow in range({first}, {end}): start_flow(flow)")
            goal = [end - 1, "b"] if number % 5 == 1 else [self.chance.randrange(first, end), "a"]
            child = wait_for(lambda: [note[-1] for note in self.notes("step") if note[:2] == goal],
                             f"{goal} has begun", 90)[-1]
            worker = self.kill(number, worker, child)
            if number % 5 == 1:
                self.await_parked_step(goal)
        os.truncate(gate, FLOWS)
        self.await_rest()
        starts = collections.Counter(tuple(note[:3]) for note in self.notes("step") if not note[3])
        self.assertEqual([step for step, count in starts.items() if count > 1], [])
        parked = self.json("list", "--state=parked", "--limit=999")
        done = {flow for flow, _ in self.notes("done")}
        self.assertEqual(done | {job["args"]["args"][-2] for job in parked}, set(range(FLOWS)))
        codes = collections.Counter(job["error"]["code"] for job in parked)
        print(f"{len(done)} of {FLOWS} flows have ended; parked tasks: {dict(codes)}")
        self.assertEqual(codes.keys(), {"worker_lost", "WorkerLostError"})
        self.post("/v1/jobs/retry", {"ids": [job["id"] for job in parked]})
        self.await_rest()
        self.assertEqual(set(map(tuple, self.notes("done"))), {(flow, 3) for flow in range(FLOWS)})

    def test_deploys_under_load_repeat_and_park_nothing(self):
        """A warm shutdown can come when a task is on its way to a child."""
        for _ in range(KILLS // 3):
            self.client.submit("shop.mark", [{"args": [n]} for n in range(300)], queue="celery")
            worker = self.start_worker("-c", "4")
            self.await_notes("mark", len(self.notes("mark")) + 10)
            self.assertEqual(worker.stop(), 0)
            self.assertNotIn("could not ensure all messages", worker.log())
            self.assertEqual(self.count("completed"), len(self.notes("mark")))
            self.assertEqual(self.count("parked", "running"), 0)


if __name__ == "__main__":
    main()

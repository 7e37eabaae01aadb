"""Runs jobs as a child of muster-worker, which takes care of leases, time limits and reconnects."""
from __future__ import annotations

import asyncio
import contextvars
import logging
import os
import sys
import threading
from collections.abc import Iterable
from concurrent.futures import Future
from queue import SimpleQueue
from typing import Any

from ._channel import Channel
from ._errors import InvalidError, MusterError
from ._job import Job, registered_jobs
from ._options import check_name
from ._run import Line, Run, running


class _JobLog(logging.Handler):
    """Gives a record to the job whose thread or task has made it."""

    def emit(self, record: logging.LogRecord) -> None:
        if run := running.get(None):
            try:
                run.log(self.format(record))
            except Exception:
                self.handleError(record)


class _Worker:
    """A thread reads the channel, so that a blocked event loop holds up only `async def`."""

    def __init__(self, jobs: dict[str, Job[..., Any]], channel: Channel) -> None:
        self._jobs, self._channel = jobs, channel
        self._loop = asyncio.get_running_loop()
        self._runs: dict[str, Run] = {}
        self._tasks: set[asyncio.Task[None]] = set()  # the loop has only weak references
        self._for_threads: SimpleQueue[Run] = SimpleQueue()
        self._idle_threads = threading.Semaphore(0)
        self._answered: SimpleQueue[bool] = SimpleQueue()
        self.ended: Future[None] = Future()

    def read(self) -> None:
        try:
            for lines in self._channel:
                if runs := [run for line in lines if (run := self._take(line))]:
                    self._loop.call_soon_threadsafe(self._start_tasks, runs)
        except Exception as error:
            self.ended.set_exception(error)
            return
        if self._runs:  # they run elsewhere now, and nothing else ends a thread
            sys.stdout.flush()
            os._exit(0)
        self.ended.set_result(None)

    def _take(self, line: Line) -> Run | None:
        """Returns a run that is for the loop."""
        if "refused" in line:
            raise MusterError(f"the worker refused this process: {line['refused']}", "denied")
        if "token" not in line:  # such as `draining`, after which the channel closes
            return None
        if "stop" in line:
            if run := self._runs.get(line["token"]):
                run._stop(line["stop"])
        elif "kind" in line:
            job = self._jobs.get(line["kind"])
            run = self._runs[line["token"]] = Run(line, job, self._channel.report)
            if job and job.is_async:
                return run
            self._for_threads.put(run)
            if not self._idle_threads.acquire(blocking=False):
                threading.Thread(target=self._serve, name="muster-job", daemon=True).start()
        return None

    def _serve(self) -> None:
        while run := self._for_threads.get():
            answer = contextvars.Context().run(run._perform)
            self._idle_threads.release()
            self._answer(answer)
            if self._for_threads.empty():
                self._channel.flush()
            else:
                self._answered.put(True)
            del run, answer  # or an idle thread would keep their data

    def write(self) -> None:
        """Flushes for threads that have more to do, so that short jobs share a system call."""
        while self._answered.get():
            self._channel.flush()

    def _start_tasks(self, runs: list[Run]) -> None:
        for run in runs:
            self._tasks.add(task := self._loop.create_task(self._aperform(run)))
            task.add_done_callback(self._end_task)

    async def _aperform(self, run: Run) -> None:
        self._answer(await run._aperform())

    def _end_task(self, task: asyncio.Task[None]) -> None:
        self._tasks.remove(task)
        self._channel.flush()  # the answers of one turn of the loop share a system call

    def _answer(self, answer: Line) -> None:
        del self._runs[answer["token"]]
        self._channel.answer(answer)


def work(jobs: Iterable[Job[..., Any]] | None = None, *, slots: int = 10,
         queues: Iterable[str] | None = None) -> None:
    """Runs these jobs, or all registered ones, until the worker is done with this process.

    `queues` defaults to those of the definitions. The worker's --slots and --queue win.
    """
    kinds = {job.kind: job for job in (registered_jobs() if jobs is None else jobs)}
    if not kinds:
        raise InvalidError("there is no job to run; decorate a function with @muster.job")
    queues = [queues] if isinstance(queues, str) else queues
    queues = queues or (job.options.get("queue", "default") for job in kinds.values())
    channel = Channel({"hello": 1, "slots": slots, "kinds": [*kinds],
                       "queues": sorted({check_name(queue, "the queue") for queue in queues})})
    logging.basicConfig(level=logging.INFO)  # unless the application has set it up
    handler = _JobLog()
    handler.setFormatter(logging.Formatter(logging.BASIC_FORMAT))
    logging.root.addHandler(handler)

    async def serve() -> None:
        worker = _Worker(kinds, channel)
        threading.Thread(target=worker.read, name="muster-channel", daemon=True).start()
        threading.Thread(target=worker.write, name="muster-answers", daemon=True).start()
        await asyncio.wrap_future(worker.ended)
    asyncio.run(serve())

"""Applications with a spool, for test_python_spool.py. The argument names the one to run."""
import asyncio
import copy
import dataclasses
import errno
import multiprocessing
import os
import pathlib
import pickle
import signal
import socket
import sys
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

import muster
from lib.programs import let_time_pass, wait_for
from muster.testing import Fake

check = unittest.TestCase()


@muster.job("note")
def note(text):
    pass


always = note.using(spool="always")


def begin_outage():
    """Returns a socket that refuses connections until it listens."""
    server = socket.socket()
    server.bind(("127.0.0.1", 0))
    muster.configure(url=f"http://127.0.0.1:{server.getsockname()[1]}")
    return server


def end_outage():
    muster.configure(url=os.environ["MUSTER_URL"])
    wait_for(lambda: not muster.spool_status().files, "the delivery")


def wsgi_app(environ, respond):
    always.submit("spooled")
    end_outage()
    note.using(spool=False).submit("direct")
    respond("200 OK", [])
    return []


def children():
    """Each child must deliver or sync its file before it exits."""
    def submit_and_watch_syncs():
        os.fsync = lambda file: synced.set()
        muster.configure(timeout="1ms")
        always.submit("child")
    context = multiprocessing.get_context("fork")
    with begin_outage():
        always.submit("parent")
        for _ in range(2):
            synced = context.Event()
            (child := context.Process(target=submit_and_watch_syncs)).start()
            child.join()
            assert synced.is_set()
    end_outage()


def submit_note(text):
    note.submit(text)


def pool():
    with begin_outage(), multiprocessing.get_context("fork").Pool(2) as children:
        children.map(submit_note, "abcd")
    muster.configure(url=os.environ["MUSTER_URL"])


def frozen_clocks():
    frozen_clocks.server = begin_outage()
    muster.configure(timeout="100ms")
    time.time = time.monotonic = lambda: 1e9
    always.submit("a")


def killed_with_the_lock():
    """The child delivers without a submit of its own."""
    (server := begin_outage()).listen()
    muster.configure(timeout="5m")
    always.submit("left")
    while (request := server.accept()[0]).recv(4) != b"POST":
        request.close()
    if os.fork():
        os.kill(os.getpid(), signal.SIGKILL)
    end_outage()


def event_loop():
    def watch(owner, name):
        def call(*args, wrapped=getattr(owner, name)):
            threads.add(threading.current_thread())
            return wrapped(*args)
        setattr(owner, name, call)

    async def submit_all():
        ordered = note.using(group_key="g", ordered=True)
        sent = await asyncio.gather(*map(ordered.asubmit, "abcdefgh"), always.asubmit("i"))
        assert all(each.spooled for each in sent)
    threads = set()
    watch(os, "fsync")
    watch(socket.socket, "connect")
    with begin_outage():
        asyncio.run(submit_all())
    assert threads and threading.main_thread() not in threads
    end_outage()


def gathered():
    def rename_slowly(hidden, name, rename=os.replace):
        if b'"text":"a"' in pathlib.Path(hidden).read_bytes():
            let_time_pass(0.3, "later files could be delivered first")
        rename(hidden, name)

    async def submit_all():
        await asyncio.gather(*map(always.using(group_key="g", ordered=True).asubmit, "abcd"))
    os.replace = rename_slowly
    asyncio.run(submit_all())
    end_outage()


def first_submits_race():
    module = muster._transport.spool.spool

    def create_together(path, create=module.Spool):
        barrier.wait()
        return create(path)
    barrier, module.Spool = threading.Barrier(2), create_together
    muster._config.config.spool_dir += "-new"
    first, second = ThreadPoolExecutor(2).map(lambda _: module.get_spool(), range(2))
    assert first is second


def killed_in_a_rewrite():
    def die_before_replacing(event, args):
        if event == "os.rename" and os.path.exists(args[1]):
            os.kill(os.getpid(), signal.SIGKILL)
    sys.addaudithook(die_before_replacing)
    muster.submit_many(map(always.using(queue="full").prepare, "ab"))
    signal.pause()


def handle():
    sys.modules["fcntl"] = None  # as on Windows
    sent = always.submit("a")
    assert isinstance(sent, muster.Submitted) and sent.idempotency_key in repr(sent)
    assert dataclasses.asdict(sent) == {"spooled": True, "idempotency_key": sent.idempotency_key}
    assert {sent} == {copy.deepcopy(sent), pickle.loads(pickle.dumps(sent))}
    for use in sent.get, sent.cancel, lambda: sent.watch_token, lambda: asyncio.run(sent.aresult()):
        check.assertRaisesRegex(muster.MusterError, "spool=False", use)
    with Fake() as fake:
        assert not always.submit("b").spooled and fake.all[0].options == {}
    end_outage()


def fail_fast_ends_at_a_fork():
    def count_tries():
        events.clear()
        check.assertRaises(muster.SubmitError, note.using(spool=False).submit, "a")
        return events.count(("socket.connect", threading.get_ident()))
    events = []
    sys.addaudithook(lambda event, _: events.append((event, threading.get_ident())))
    muster.configure(timeout="1s")
    with begin_outage():
        assert count_tries() > 1 == count_tries()
        if not os.fork():
            os._exit(count_tries() == 1)
        assert os.wait()[1] == 0


def settings_override_variables():
    os.environ["MUSTER_FAIL_FAST"] = "Off"
    muster.configure(spool_dir="")
    assert always.submit("a").id and muster._config.config.fail_fast is False


def held_after_an_outage():
    with begin_outage():
        muster.submit_many(map(note.using(queue="full").prepare, "ab"))
    muster.configure(url=os.environ["MUSTER_URL"])
    background = muster._transport.spool.get_spool().background
    wait_for(lambda: not background.is_spooling, "the outage's end")


def failing_disk():
    def fail(file):
        raise OSError(errno.EIO, "the disk is broken")
    os.fsync = fail
    with begin_outage(), check.assertLogs("muster", "ERROR") as logs:
        always.submit("a")
        wait_for(lambda: "the disk is broken" in str(logs.output), "an error in the log")
    end_outage()


def worker():
    @muster.job("parent")
    def parent():
        return ThreadPoolExecutor().submit(always.submit, "child").result().spooled
    muster.work()


def submit_parent():
    assert muster.prepare("parent", {}, spool=False).submit().result("1m") is False


def mail(text):
    pass


def django_tasks():
    import django
    from django.conf import settings
    settings.configure(
        ADMINS=["admin@shop.test"], EMAIL_BACKEND="django.core.mail.backends.locmem.EmailBackend",
        SECRET_KEY="test", TASKS={"default": {"BACKEND": "muster.django.Backend"}},
        DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}})
    django.setup()
    from django.db import transaction
    from django.tasks import task
    from muster.django import get_job, options
    mail.__module__ = "spooling"
    send = task(mail)
    assert muster.get_job(send.enqueue("a").id).meta is None
    with begin_outage():
        results = [send.using(priority=7).enqueue("b"), asyncio.run(send.aenqueue("c"))]
        with transaction.atomic():
            results.append(send.enqueue("d"))
            deferred = muster.job("later", after_commit=True)(note.function).submit("e")
        results.append(options(meta="mine")(send).enqueue("f"))
    check.assertRaisesRegex(muster.MusterError, "spool=False", deferred.result)
    end_outage()
    assert [send.get_result(each.id).args for each in results] == [["b"], ["c"], ["d"], ["f"]]
    assert send.get_result(results[0].id).task.priority == 7
    assert [get_job(each.id).meta for each in results[1::2]] == [results[1].id, "mine"]
    always.using(after=["unknown"], expect=3).submit("refused")
    mails = wait_for(lambda: getattr(django.core.mail, "outbox", None), "a mail to the admins")
    assert "refused/" in mails[0].subject


if __name__ == "__main__":
    globals()[sys.argv[1]]()

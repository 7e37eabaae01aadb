"""A job's log, and the text of its failure, keep the masks of the application's log handlers."""
import copy
import gc
import io
import json
import logging
import queue
import re
import sys
from logging.handlers import MemoryHandler, QueueHandler, QueueListener
from types import SimpleNamespace

import pytest

from muster._current import running
from muster._worker import log_masks
from muster._worker.failure_log import format_summary, format_traceback
from muster._worker.limits import error_code_and_message
from muster._worker.worker import _JobLogHandler

SECRET = "sesame"
MESSAGE = f'cannot get "é"\nwith key={SECRET}'


def mask(text):
    return re.sub(r"key=\S+", "key=***", text)


class Masking(logging.Formatter):
    def format(self, record):
        return mask(super().format(record))


class MaskingJson(logging.Formatter):
    def format(self, record):
        return json.dumps({"level": record.levelname, "message": mask(record.getMessage())})


class MaskingExceptions(logging.Formatter):
    def formatException(self, info):
        return mask(super().formatException(info))


class MaskingOneLine(logging.Formatter):
    def format(self, record):
        return mask(super().format(record)).replace("\n", "\\n")


class Broken(logging.Formatter):
    def format(self, record):
        raise ValueError(record.getMessage())


def mask_in_place(record):
    record.msg, record.args = mask(record.getMessage()), ()
    return True


def mask_copy(record):
    record = copy.copy(record)
    mask_in_place(record)
    return record


def drop_secrets(record):
    return SECRET not in record.getMessage()


def handler(formatter=None, filter=None, level=0, kind=logging.StreamHandler):
    made = kind(io.StringIO())
    made.setFormatter(formatter)
    made.setLevel(level)
    if filter:
        made.addFilter(filter)
    return made


@pytest.fixture
def configure(monkeypatch):
    """Returns a function that sets the handlers, and returns the job's log."""
    monkeypatch.setattr(logging.Handler, "filter", logging.Filterer.filter, raising=False)
    monkeypatch.setattr(log_masks, "_failure_loggers", {"shop.tasks"})
    log_masks.observe_filters()
    shop, lines = logging.getLogger("shop"), []
    shop.setLevel(logging.INFO)

    def set_handlers(*root, own=(), later=()):
        monkeypatch.setattr(logging.root, "handlers", [*root, _JobLogHandler(), *later])
        monkeypatch.setattr(shop, "handlers", list(own))
        return lines

    before = running.set(SimpleNamespace(log=lines.append))
    yield set_handlers
    running.reset(before)


def log_secret():
    logging.getLogger("shop.orders").info("get key=%s", SECRET)


@pytest.mark.parametrize("root, own, wanted", [
    ([], [], ["get key=sesame"]),
    ([logging.NullHandler()], [], ["get key=sesame"]),
    ([handler(Masking("%(levelname)s %(message)s"))], [], ["INFO get key=***"]),
    ([handler(Masking("\x1b[1;33m%(message)s\x1b[0m"))], [], ["get key=***"]),
    ([handler(filter=mask_in_place)], [], ["get key=***"]),
    ([handler(filter=mask_in_place, level=logging.ERROR)], [], ["get key=***"]),
    ([handler(Masking())], [handler()], ["get key=***"]),
    ([handler()], [handler(Masking())], ["get key=***"]),
    ([handler(filter=drop_secrets)], [], []),
    ([handler(filter=drop_secrets), handler(Masking())], [], ["get key=***"]),
    ([handler(filter=drop_secrets), handler(level=logging.ERROR)], [], []),
    ([handler(kind=log_masks.DefaultConsole)], [handler(filter=drop_secrets)], []),
    ([MemoryHandler(10, target=handler(Masking()))], [], ["get key=***"]),
    ([handler(Broken())], [], ["[not stored: a log filter or formatter raised ValueError]"]),
])
def test_a_record_is_stored_as_a_handler_writes_it(configure, monkeypatch, root, own, wanted):
    monkeypatch.setattr(logging, "raiseExceptions", False)
    lines = configure(*root, own=own)
    log_secret()
    assert lines == wanted


def test_the_default_console_prints_nothing_that_the_application_masks(configure):
    console = handler(kind=log_masks.DefaultConsole)
    stored = configure(console, own=[handler(Masking())])
    log_secret()
    logging.getLogger("library").warning("send key=%s", SECRET)
    assert stored == ["get key=***", "send key=***"]
    assert console.stream.getvalue() == "send key=***\n"


def test_a_mask_that_the_application_puts_on_the_default_console(configure):
    stored = configure(handler(Masking(), kind=log_masks.DefaultConsole))
    log_secret()
    assert stored == ["get key=***"]


def test_a_handler_that_is_added_later(configure):
    lines = configure(later=[handler(filter=mask_in_place)])
    log_secret()
    assert lines == ["get key=***"]


def test_a_filter_that_returns_a_record(configure):
    own = handler(filter=mask_copy)
    lines = configure(own)
    log_secret()
    assert lines == own.stream.getvalue().splitlines()
    assert (SECRET in lines[0]) == (sys.version_info < (3, 12))
    gc.collect()
    assert not log_masks._verdicts


def test_a_filter_sees_each_record_once(configure):
    seen = []

    def number_and_drop_every_second(record):
        seen.append(record)
        record.msg = f"{len(seen)}. {record.msg}"
        return len(seen) % 2

    own = handler(Masking(), number_and_drop_every_second)
    lines = configure(own)
    for _ in range(3):
        log_secret()
    assert lines == own.stream.getvalue().splitlines() == ["1. get key=***", "3. get key=***"]


def test_the_handlers_behind_a_queue(configure):
    records = queue.SimpleQueue()
    listener = QueueListener(records, handler(Masking()))
    lines = configure(QueueHandler(records))
    listener.start()
    try:
        log_secret()
    finally:
        listener.stop()
    assert lines == ["get key=***"]


def test_a_logged_traceback(configure):
    lines = configure(handler(MaskingExceptions()))
    logging.getLogger("shop").error("failed", exc_info=raise_and_catch())
    assert "key=***" in lines[0] and SECRET not in lines[0]


def raise_and_catch():
    try:
        raise OSError(MESSAGE)
    except OSError as error:
        return error


def describe(error):
    return [format_traceback(error), format_summary(error),
            error_code_and_message(error)["message"]]


@pytest.mark.parametrize("masking", [
    handler(Masking("%(asctime)s %(request_id)s %(message)s")), handler(MaskingJson()),
    handler(MaskingOneLine()), handler(MaskingExceptions()), handler(filter=mask_in_place),
    handler(Masking(), filter=logging.Filter("other"), level=logging.CRITICAL)])
def test_a_failure_changes_only_by_the_mask(configure, masking):
    error = raise_and_catch()
    configure(handler())
    plain = describe(error)
    assert all(SECRET in text for text in plain)
    for root, own in ([handler(), masking], []), ([handler()], [masking]):
        configure(*root, own=own)
        assert describe(error) == [mask(text) for text in plain]


@pytest.mark.parametrize("name", ["", "shop.tasks"])
def test_a_filter_on_a_logger_masks_a_failure(configure, monkeypatch, name):
    error = raise_and_catch()
    configure(handler())
    plain = describe(error)
    monkeypatch.setattr(logging.getLogger(name), "filters", [mask_in_place])
    assert describe(error) == [mask(text) for text in plain]


def test_a_failure_that_cannot_be_masked_keeps_its_class_and_line(configure):
    configure(handler(Broken()))
    texts = describe(raise_and_catch())
    assert SECRET not in "".join(texts)
    assert re.match(r"failed with OSError: \[not stored.*\n  at .* in raise_and_catch", texts[1])

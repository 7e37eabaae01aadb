"""The ways in which a job fails. A comment with @ marks a line that the summary must name."""
import ctypes
import logging
import os
import re
import time

import gateway

logger = logging.getLogger(__name__)


class PricingError(Exception):
    """Celery cannot pickle it, because of the second argument."""

    def __init__(self, message, token):
        super().__init__(message)
        self.token = token


class OddError(Exception):
    def __str__(self):
        raise ValueError("no message")


class Masking(logging.Formatter):
    def format(self, record):
        return re.sub(r"key=\w+", "key=***", super().format(record))


masking_handler = logging.FileHandler(os.devnull)
masking_handler.setFormatter(Masking("masked: %(message)s"))
for name in __name__, "jobs", "store", "celery.app.trace":  # the root logger has no mask
    logging.getLogger(name).addHandler(masking_handler)


def leak():
    url = "/orders?key=" + "SESAME".lower()
    logger.warning("calling %s", url)
    raise OSError(f"cannot get {url}")  # @leak


def rates():
    try:
        gateway.connect()  # @cause
    except OSError as error:
        members = [error, KeyError("another member")]
    raise ExceptionGroup("no rates", members)


def wrapped():
    for _ in range(100):
        logger.warning("row " * 250)
    try:
        rates()
    except Exception as error:
        message = "cannot price the order:\n" + "é€ " * 850
        raise PricingError(message, "SESAME".lower()) from error  # @wrapped


def price():
    try:
        gateway.connect()
    except OSError as error:
        raise PricingError("cannot price the order", token=None) from error


def plain():
    logger.warning("charging order %d", 7)
    return {}["customer"]  # @plain


def odd():
    error, cause = OddError(), KeyError("in a cycle")
    cause.__cause__ = error
    raise error from cause  # @odd


def pause():
    time.sleep(0.05)


def hang():
    try:
        any(pause() for _ in range(10**6))  # @hang
    finally:
        logger.warning("cleaning up\n" * 20)


def segfault():
    ctypes.string_at(0)  # @segfault


def abort():
    os.abort()

"""muster as Celery's broker: CELERY_BROKER_URL=muster.broker://. See docs/moving/celery.md.

Celery's own worker still runs the tasks. This package only replaces Redis or RabbitMQ.
"""
import celery
from celery.exceptions import ImproperlyConfigured

if celery.VERSION < (5, 2):
    raise ImproperlyConfigured(
        f"muster requires Celery 5.2 or later, but {celery.__version__} is installed; "
        "upgrade Celery")

from . import _consumer  # noqa: E402, F401  (it joins each worker that starts)
from ._transport import Transport  # noqa: E402

__all__ = ["Transport"]

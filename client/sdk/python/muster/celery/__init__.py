"""muster as Celery's broker: CELERY_BROKER_URL=muster.broker://. See docs/moving/celery.md.

Celery's own worker still runs the tasks. This package only replaces Redis or RabbitMQ.
"""
import celery
from celery.exceptions import ImproperlyConfigured

if celery.VERSION < (5, 2):
    raise ImproperlyConfigured(f"muster needs Celery 5.2 or later, not {celery.__version__}; "
                               "upgrade Celery first")

from . import _consumer  # noqa: E402, F401  (it joins each worker that starts)
from ._transport import Transport  # noqa: E402

__all__ = ["Transport"]

"""A backend for the tasks of Django 6, `manage.py muster_work`, and the page behind a login."""
import django
from asgiref.sync import async_to_sync, sync_to_async

from .._config import config
from ._page import page

__all__ = ["page"]
if django.VERSION >= (6,):  # an older one has no tasks, but can do the rest with @muster.job
    from ._backend import Backend, options
    from ._results import get_job
    from ._tasks import on_failure
    __all__ += ["Backend", "get_job", "on_failure", "options"]

# asgiref's adapters keep the ORM on the caller's connections, such as in a TestCase's transaction.
config.integration.async_to_sync = async_to_sync
config.integration.sync_to_async = sync_to_async

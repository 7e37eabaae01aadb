"""A backend for the tasks of Django 6, `manage.py muster_work`, and the page behind a login."""
import django

from ._page import page

if django.VERSION >= (6,):  # an older one has no tasks, but can mount the page
    from ._backend import Backend, options
    from ._results import get_job
    from ._tasks import on_failure

__all__ = ["Backend", "get_job", "on_failure", "options", "page"]

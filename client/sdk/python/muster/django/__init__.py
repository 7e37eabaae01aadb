"""A backend for the tasks of Django 6, and the application that has `manage.py muster_work`."""
from ._backend import Backend, options
from ._results import get_job

__all__ = ["Backend", "get_job", "options"]

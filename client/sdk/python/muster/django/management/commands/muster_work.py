"""manage.py muster_work: becomes muster-worker, whose child is this command with --handlers."""
import argparse
import logging
from contextlib import suppress
from typing import Any

import django
from django.conf import settings
from django.core.management import BaseCommand, CommandError
from django.utils.autoreload import get_child_arguments

from muster._config import add_hook, config
from muster._errors import InvalidError, MusterError
from muster._integration import DJANGO_LOGGER
from muster._job import registered_jobs
from muster._worker.log_masks import DefaultConsole
from muster._worker.worker import total_slots, work
from muster.cli import exec_muster_with_app
from muster.django._connections import Connections, dedicated_sync_thread, warn_of_small_pools
from muster.django._discovery import find_and_import_task_modules

_HAS_TASKS = django.VERSION >= (6,)
if _HAS_TASKS:
    from django.tasks import Task, task_backends
    from django.tasks.exceptions import InvalidTask

    from muster.django import Backend


def _find_backends() -> list["Backend"]:
    """Returns muster's backends. A project that uses only @muster.job needs none."""
    if not _HAS_TASKS:
        return []
    backends = [backend for backend in task_backends.all() if isinstance(backend, Backend)]
    if not backends:
        find_and_import_task_modules()
        if not registered_jobs():
            raise CommandError('no entry in TASKS has "BACKEND": "muster.django.Backend"')
    return backends


def _load_tasks(backends: list["Backend"]) -> None:
    """Imports all tasks and jobs, and registers the tasks with muster's backends.

    That includes tasks of other backends, which using(backend=...) may send here.
    """
    tasks = [value for module in find_and_import_task_modules() for value in vars(module).values()
             if backends and issubclass(type(value), Task)]  # isinstance() evaluates lazy objects
    for task in tasks:
        for backend in backends:
            with suppress(InvalidTask, InvalidError):
                task.using(backend=backend.alias)


class Command(BaseCommand):
    help = ("Runs the tasks of the installed apps. Other options, such as --slots and --queue, "
            "are passed to muster-worker, `muster dev` or `muster up`.")

    def create_parser(self, prog_name: str, subcommand: str, **kwargs: Any) -> Any:
        """Replaces parse_args(), which Django calls, so that unknown options are passed on."""
        parser = super().create_parser(prog_name, subcommand, allow_abbrev=False, **kwargs)

        def parse_and_keep_unknown(args: list[str]) -> Any:
            options, unknown = parser.parse_known_args(args)
            options.others = unknown
            return options
        parser.parse_args = parse_and_keep_unknown
        return parser

    def add_arguments(self, parser: argparse.ArgumentParser) -> None:
        mode = parser.add_mutually_exclusive_group()
        mode.add_argument("--dev", dest="mode", action="store_const", const="dev",
                          help="Also run the broker, scheduler and web page, "
                               "and reload on code changes.")
        mode.add_argument("--up", dest="mode", action="store_const", const="up",
                          help="Also run the broker, scheduler and web page, for production use.")
        parser.add_argument("--handlers", action="store_true", help=argparse.SUPPRESS)

    def handle(self, *args: str, **options: Any) -> None:
        backends = _find_backends()
        if not options["handlers"]:
            python, *rest = map(str, get_child_arguments())
            # With -B, no bytecode is cached: it can be stale if a file is saved twice in a second.
            flags = "-uB" if options["mode"] == "dev" else "-u"
            exec_muster_with_app(options["mode"] or "work", options["others"],
                                 [python, flags, *rest, "--handlers"])
        _load_tasks(backends)
        # That logger prints its own records.
        if settings.DEBUG and logging.getLogger("django").handlers:
            console = DefaultConsole()
            console.addFilter(lambda record: record.name.partition(".")[0] != "django")
            logging.basicConfig(level=logging.INFO, handlers=[console])
        warn_of_small_pools(total_slots())
        add_hook(Connections())
        config.integration.failure_logger = DJANGO_LOGGER
        config.integration.around_coroutine = dedicated_sync_thread
        queues = {job.options.get("queue", "default") for job in registered_jobs()}
        try:
            work(queues=queues.union(*(backend.queues for backend in backends)))
        except MusterError as error:
            raise CommandError(error) from None

"""manage.py muster_work: becomes muster-worker, whose child is this command with --handlers."""
import argparse
import logging
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from django.conf import settings
from django.core.management import BaseCommand, CommandError
from django.db import close_old_connections, reset_queries
from django.tasks import task_backends
from django.utils.autoreload import get_child_arguments
from django.utils.module_loading import autodiscover_modules

import muster
from muster.cli import launch
from muster.django import Backend


class _Connections(muster.Hook):
    """Treats the database connections of a job's thread as Django does around a request."""

    @contextmanager
    def run(self, run: muster.Run) -> Iterator[None]:
        reset_queries()
        close_old_connections()
        try:
            yield
        finally:
            close_old_connections()


class Command(BaseCommand):
    help = ("Runs the tasks in the module `tasks` of each application. Other options, such as "
            "--slots and --queue, are those of muster-worker, or of `muster dev` and `muster up`.")

    def create_parser(self, prog_name: str, subcommand: str, **kwargs: Any) -> Any:
        parser = super().create_parser(prog_name, subcommand, allow_abbrev=False, **kwargs)

        def keep_others(args: list[str]) -> Any:
            known, known.others = parser.parse_known_args(args)
            return known
        parser.parse_args = keep_others
        return parser

    def add_arguments(self, parser: argparse.ArgumentParser) -> None:
        mode = parser.add_mutually_exclusive_group()
        mode.add_argument("--dev", dest="mode", action="store_const", const="dev",
                          help="Also run broker, scheduler and web page, and reload saved code.")
        mode.add_argument("--up", dest="mode", action="store_const", const="up",
                          help="Also run broker, scheduler and web page, in production.")
        parser.add_argument("--handlers", action="store_true", help=argparse.SUPPRESS)

    def handle(self, *args: str, **options: Any) -> None:
        backends = [backend for backend in task_backends.all() if isinstance(backend, Backend)]
        if not backends:
            raise CommandError('no entry of TASKS has "BACKEND": "muster.django.Backend"')
        if not options["handlers"]:
            python, *rest = map(str, get_child_arguments())
            # Python takes cached bytecode for current if a file is saved twice in a second.
            flags = "-uB" if options["mode"] == "dev" else "-u"
            launch(options["mode"] or "work", options["others"],
                   [python, flags, *rest, "--handlers"])
        autodiscover_modules("tasks")
        if settings.DEBUG and logging.getLogger("django").handlers:  # it prints its own records
            console = logging.StreamHandler()
            console.addFilter(lambda record: record.name.partition(".")[0] != "django")
            logging.basicConfig(level=logging.INFO, handlers=[console])
        muster.add_hook(_Connections())
        queues = {job.options.get("queue", "default") for job in muster.registered_jobs()}
        try:
            muster.work(queues=queues.union(*(backend.queues for backend in backends)))
        except muster.MusterError as error:
            raise CommandError(error) from None

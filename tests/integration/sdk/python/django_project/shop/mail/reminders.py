"""Tasks that the module `tasks` does not import."""
from django import tasks
from django.tasks import task as background


@background
def remind():
    pass


@tasks.task(backend="immediate")
def elsewhere():
    pass

"""Runs billing.py as a Django task."""
import billing
from django.tasks import task


@task
def bill(way):
    getattr(billing, way)()

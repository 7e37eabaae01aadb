"""Receives jobs from muster-worker, runs their handlers and sends the answers."""

"""Carries calls to `muster web`: HTTP, retries, outages, batching and the spool."""

"""Durable steps: stores their results, and replays them in later runs."""

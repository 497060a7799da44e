"""Searches for lost, stale and unwritten values, and for data that the run did not write."""

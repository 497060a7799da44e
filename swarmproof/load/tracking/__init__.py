"""Follows calls, streams and groups while they are in progress, until they can be recorded."""

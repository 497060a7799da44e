"""Follows the objects, events, logs and resource usage of a namespace."""

"""Starts, watches and stops processes, and leaves nothing behind."""

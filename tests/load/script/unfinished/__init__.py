"""Requests that hang, or whose `catch_response` blocks raise, against the log of their server."""

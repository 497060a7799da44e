"""Keeps the time that imports take out of Locust's run time.

gevent's clock stands still until its loop runs, and Locust sets its timer by that clock. A slow import would shorten
the load, or end it at once with exit code 0.
"""

import functools

import gevent
from locust import events


@functools.cache
def update_clock_at_init() -> None:
    events.init.add_listener(lambda **_: gevent.get_hub().loop.update_now())

"""Raises KeyboardInterrupt in the main greenlet, where Locust expects it; any other would die with a traceback."""

import signal
from typing import Any

import gevent
from gevent import get_hub
from locust import events


def interrupt_in_main_greenlet() -> None:
    """Install the SIGINT handler when Locust fires `init`. Call it once, while the locustfile is imported."""
    events.init.add_listener(_on_init)


def _on_init(**_: Any) -> None:
    if signal.getsignal(signal.SIGINT) is signal.default_int_handler:  # a custom handler is left in place
        gevent.signal_handler(signal.SIGINT, get_hub().handle_system_error, KeyboardInterrupt, KeyboardInterrupt())

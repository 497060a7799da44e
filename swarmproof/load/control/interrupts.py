"""Raises KeyboardInterrupt in the main greenlet, where Locust expects it; any other would die with a traceback."""

import signal
from functools import partial
from typing import Any, Final

import gevent
from gevent import get_hub
from gevent.event import Event
from locust import events
from locust.env import Environment

from swarmproof.load.locust_adapter.startup import runs_locustfile

#: Set by Ctrl-C. Locust may write its HTML report before it announces that it quits.
interrupted: Final = Event()


def interrupt_in_main_greenlet() -> None:
    """Install the SIGINT handler when Locust fires `init`. Call it once, while the locustfile is imported."""
    events.init.add_listener(_on_init)


def _on_init(environment: Environment, **_: Any) -> None:
    # A custom handler is left in place.
    if runs_locustfile(environment) and signal.getsignal(signal.SIGINT) is signal.default_int_handler:
        # Python does not see gevent's handler, so a newer Locust would replace it with one that works only once.
        signal.signal(signal.SIGINT, partial(signal.default_int_handler))
        gevent.signal_handler(signal.SIGINT, _interrupt)


def _interrupt() -> None:
    interrupted.set()
    get_hub().handle_system_error(KeyboardInterrupt, KeyboardInterrupt())

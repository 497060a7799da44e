"""Makes `gevent.signal_handler` work for SIGTERM on Windows, where libuv accepts a watcher and never calls it."""

import signal
from typing import Any

import gevent

from swarmproof.load.locust_adapter.patches import Function, around


def deliver_sigterm() -> None:
    """Call it once, before Locust installs its handler."""
    handlers: list[Any] = []
    loop = gevent.get_hub().loop

    def start_handlers() -> None:
        for handler in handlers:
            if handler.watcher is not None:  # otherwise it was cancelled
                gevent.spawn(handler.handle)

    @around(gevent.signal_handler, "__init__")
    def register(original: Function, handler: Any, signalnum: int, /, *arguments: Any, **named: Any) -> None:
        original(handler, signalnum, *arguments, **named)
        if signalnum == signal.SIGTERM:
            handlers.append(handler)
            signal.signal(signalnum, lambda *_: loop.run_callback_threadsafe(start_handlers))

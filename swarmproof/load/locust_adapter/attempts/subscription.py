"""Starts the observation of clients in a process."""

import functools
import sys

from locust import events

from swarmproof.load.locust_adapter.attempts.http_libraries import observe_httpx, observe_locusts_libraries
from swarmproof.load.locust_adapter.attempts.request_events import on_request
from swarmproof.load.locust_adapter.attempts.sockets import observe_sockets
from swarmproof.load.locust_adapter.http_clients.in_flight import wrap_sessions
from swarmproof.load.tracking.call_log import LISTENERS, CallMoment, Listener

# At once: a listener that comes after our clients have been made would make them fire an event for each success.
events.request.add_listener(on_request)


def subscribe(listener: Listener, moment: CallMoment = CallMoment.ENDED) -> None:
    """Pass each attempt of this process that may write to `listener`, from now on. Idempotent."""
    observe_imported_clients()
    if listener not in LISTENERS.setdefault(moment, []):
        LISTENERS[moment].append(listener)


def observe_imported_clients() -> int:
    """Returns the number of known libraries that are still not imported. Their requests are seen on the sockets."""
    _observe_locusts_clients()
    if httpx := sys.modules.get("httpx"):
        observe_httpx(httpx)
    return 0 if httpx else 1


@functools.cache
def _observe_locusts_clients() -> None:
    wrap_sessions()
    observe_locusts_libraries()
    observe_sockets()
    events.test_start.add_listener(lambda **_: observe_imported_clients())


def unsubscribe(listener: Listener, moment: CallMoment = CallMoment.ENDED) -> None:
    """A listener may call this itself. Without listeners, clients build no records."""
    if others := [other for other in LISTENERS.pop(moment, ()) if other != listener]:
        LISTENERS[moment] = others

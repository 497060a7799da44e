"""Requests of Locust's own HTTP clients for which no `request` event is fired.

HttpUser and FastHttpUser report a request when it ends. One that is still in flight when its user is stopped is
recorded here, with the time that it had waited. So is one whose `with` block was left by an exception that the task
did not handle. (Handling such an exception is Locust's documented way to leave a request out.)
"""

import functools
import time
from collections.abc import Callable
from typing import Any, NamedTuple

from gevent import GreenletExit, Timeout, getcurrent
from locust import clients
from locust.contrib import fasthttp
from requests import PreparedRequest, RequestException

from swarmproof.records.evidence import note_loss
from swarmproof.records.latency import CANCELLED, FAILED
from swarmproof.records.recorder import recorder


class _Request(NamedTuple):
    session: Any
    method: Any
    url: Any
    name: Any
    params: Any
    call_ns: int

    def operation(self) -> str:
        """The name that Locust would have given it."""
        name = self.name
        if not name and isinstance(self.session, clients.HttpSession):
            prepared = PreparedRequest()
            try:
                prepared.prepare_url(self.session._build_url(self.url), self.session.params)
                prepared.prepare_url(prepared.url or "", self.params)
                name = prepared.path_url
            except RequestException:
                pass
        return recorder.names.operation(self.method, name or self.url)


#: By the greenlet that waits for the response.
_in_flight: dict[Any, _Request] = {}


def mark_reported() -> None:
    """The current greenlet has fired the event of its request."""
    _in_flight.pop(getcurrent(), None)


def waiting_greenlets() -> list[Any]:
    """Those that have a request in flight."""
    return list(_in_flight)


def cancel_remaining() -> None:
    """At the end of a test: Locust does not stop the greenlets that tasks have spawned."""
    for greenlet in list(_in_flight):
        _cancel(greenlet)


def _cancel(greenlet: Any) -> None:
    if request := _in_flight.pop(greenlet, None):
        operation = request.operation()
        recorder.evidence.heard.add(operation)
        recorder.latency.cancelled(operation, request.call_ns, request.call_ns, time.monotonic_ns())


def _tracking_request(request: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(request)
    def tracked(self: Any, method: Any, url: Any, *arguments: Any, **named: Any) -> Any:
        greenlet = getcurrent()
        name = (arguments[0] if arguments else named.get("name")) or getattr(self, "request_name", None)
        _in_flight[greenlet] = _Request(self, method, url, name, named.get("params"), time.monotonic_ns())
        try:
            return request(self, method, url, *arguments, **named)
        except (GreenletExit, Timeout):
            _cancel(greenlet)
            raise
        finally:
            _in_flight.pop(greenlet, None)

    return tracked


def _tracking_exit(leave: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(leave)
    def tracked(self: Any, kind: Any, error: Any, traceback: Any) -> Any:
        is_handled = leave(self, kind, error, traceback)
        if error is not None and not is_handled and self._manual_result is None:
            if isinstance(error, GreenletExit):
                _record(self, CANCELLED)
            else:
                vars(error).setdefault("unreported_responses", []).append(self)
        return is_handled

    return tracked


def _on_user_error(exception: Any = None, **_: Any) -> None:
    for response in getattr(exception, "__dict__", {}).pop("unreported_responses", ()):
        _record(response, FAILED)
        note_loss(getcurrent(), None if 0 < (response.status_code or 0) < 400 else time.monotonic_ns())


def _record(response: Any, outcome: int) -> None:
    event = response.request_meta
    operation = recorder.names.operation(event["request_type"], event["name"])
    record_request(operation, int((event["response_time"] or 0) * 1e6), time.monotonic_ns(), outcome)


def record_request(operation: str, took_ns: int | None, return_ns: int, outcome: int) -> None:
    """Record a request of a client that does not record its own."""
    recorder.evidence.heard.add(operation)
    if took_ns is None:
        recorder.latency.record_untimed(operation, return_ns, outcome)
    else:
        recorder.latency.record(operation, return_ns - took_ns, return_ns - took_ns, return_ns, outcome)
        recorder.latency.newest = None


@functools.cache
def _wrap_clients() -> None:
    owner: Any
    for owner in (clients.HttpSession, fasthttp.FastHttpSession):
        owner.request = _tracking_request(owner.request)
    for owner in (clients.ResponseContextManager, fasthttp.ResponseContextManager):
        owner.__exit__ = _tracking_exit(owner.__exit__)


def track_stock_clients(environment: Any) -> None:
    """From now on, in this process."""
    _wrap_clients()
    environment.events.user_error.add_listener(_on_user_error)

"""Measures how long the replies of Locust's HTTP clients lie unread. Their response times include that."""

import select
import socket
from collections.abc import Callable, Mapping
from functools import cache, partial, wraps
from time import monotonic_ns, time_ns
from types import MethodType
from typing import Any, Final

import gevent.socket
from gevent import getcurrent
from gevent.monkey import get_original

from swarmproof.core.units import NS_PER_S, NS_PER_US
from swarmproof.load.locust_adapter.patches import Function, add_method
from swarmproof.load.tracking.internal_errors import bookkeeping
from swarmproof.load.tracking.own_lateness import MIN_LATE_NS, own_lateness
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.sockets.receive_stamps import (
    HAS_STAMPS,
    SO_TIMESTAMPNS,
    STAMP,
    STAMP_BYTES,
    STAMP_ROOM,
    have_stamps_made,
)

#: A look at a socket takes two system calls. After so many in a second, only one request in `_SAMPLED` gets them.
_LOOKS_PER_S: Final = 200
_SAMPLED: Final = 16

_poll: Final[Any] = get_original("select", "poll") if HAS_STAMPS else None


def _unread_ns(raw: Any) -> int:
    """Return how long the next byte has lain in this socket; 0 if there is none, or if that is unknown."""
    try:
        poller = _poll()
        poller.register(descriptor := raw.fileno(), select.POLLIN)
        if poller.poll(0) != [(descriptor, select.POLLIN)]:  # a peek would take a pending error from the reader
            return 0
        if not (notes := raw.recvmsg(1, STAMP_ROOM, socket.MSG_PEEK)[1]):
            have_stamps_made()
            raw.setsockopt(socket.SOL_SOCKET, SO_TIMESTAMPNS, 1)
            notes = raw.recvmsg(1, STAMP_ROOM, socket.MSG_PEEK)[1]
    except OSError, ValueError:
        return 0
    for level, kind, stamp in notes:
        if (level, kind, len(stamp)) == (socket.SOL_SOCKET, SO_TIMESTAMPNS, STAMP_BYTES):
            seconds, rest_ns = STAMP.unpack(stamp)
            return time_ns() - int(seconds * NS_PER_S + rest_ns)
    return 0


class _Reads:
    """Looks at a socket just before each read. `weight` is the number of requests for which this one stands."""

    def __init__(self) -> None:
        self.in_flight: Mapping[Any, Any] = {}
        self.looks_left = self.until_ns = 0

    def read(self, original: Function, weight: int, sock: Any, *arguments: Any, **named: Any) -> Any:
        self._look(sock, weight)
        return original(sock, *arguments, **named)

    def wait(self, original: Function, weight: int, sock: Any, *arguments: Any, **named: Any) -> Any:
        result = original(sock, *arguments, **named)
        self._look(sock, weight)
        return result

    @bookkeeping
    def _look(self, sock: Any, weight: int) -> None:
        self.looks_left -= 1
        unread_ns, now_ns, request = _unread_ns(sock._sock), monotonic_ns(), self.in_flight.get(getcurrent())
        if request and MIN_LATE_NS < unread_ns < now_ns - request.call_ns:  # older data is no reply to it
            own_lateness.note(now_ns - unread_ns, now_ns)
            recorder.evidence.lateness.timed_unread_us[now_ns // NS_PER_S] += weight * unread_ns // NS_PER_US


class _Method:
    """Replaces a method of sockets. A wrapper would add a frame to every wait, and so hide blocked users."""

    def __init__(self, original: Function, measured: Callable[..., Any]) -> None:
        self.original, self._measured = original, measured

    def __get__(self, sock: Any, owner: type | None = None) -> Any:
        if sock is None:
            return self.original
        if (request := _reads.in_flight.get(getcurrent())) is not None:
            call_ns = request.call_ns
            if call_ns > _reads.until_ns:
                _reads.looks_left, _reads.until_ns = _LOOKS_PER_S, call_ns + NS_PER_S
            if _reads.looks_left > 0:
                return partial(self._measured, self.original, 1, sock)
            if not call_ns // NS_PER_US % _SAMPLED:
                return partial(self._measured, self.original, _SAMPLED, sock)
        return MethodType(self.original, sock)


_reads: Final = _Reads()


@cache
def _replace_methods() -> dict[str, _Method]:
    methods: dict[str, Any] = {}
    for name in ("recv", "recv_into", "_wait"):
        methods[name] = _Method(getattr(gevent.socket.socket, name), _reads.wait if name == "_wait" else _reads.read)
        add_method(gevent.socket.socket, name, methods[name])
    return methods


def measure_unread_replies(in_flight: Mapping[Any, Any]) -> None:
    """`in_flight` has the request, with its `call_ns`, of each greenlet that is in one."""
    if HAS_STAMPS:
        _reads.in_flight = in_flight
        _replace_methods()


def wrap_socket_reads(make: Callable[[Function], Function]) -> None:
    """As `wrap`, for `recv` and `recv_into` of gevent's sockets. A second patch there would replace this module's."""
    for name in ("recv", "recv_into"):
        method = _replace_methods()[name]
        method.original = wraps(method.original)(make(method.original))

"""Failures that HTTP clients leave out of Locust's events: streams that break off, and requests sent again."""

import functools
import struct
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any, Final

from gevent import getcurrent

from swarmproof.records._load_kinds import CUT_RESPONSE, RESENT_REQUEST
from swarmproof.records.evidence import note_loss
from swarmproof.records.recorder import recorder

#: No server gives up on an idle connection sooner than this.
_IDLE_FROM_NS: Final = 100_000_000
#: A streamed body whose last part came no longer ago than this is still arriving.
_ARRIVING_NS: Final = 3_000_000_000
#: Linux's request for the number of bytes sent that the peer has not acknowledged.
_SIOCOUTQ: Final = 0x5411

#: Why a request was sent again.
DROPPED: Final = "the server closed the connection without a response"


def was_closed_while_idle(sock: Any, idle_ns: int, *, is_reset: bool) -> bool:
    """Whether the server closed a keep-alive connection before the request reached it. Call it before closing `sock`.

    A server that closes after reading a request has acknowledged its bytes. A reset tells nothing about that, so it
    counts as idle if the connection had been unused for `idle_ns`, long enough for a keep-alive timeout.
    """
    if not is_reset and sys.platform == "linux":
        import fcntl

        try:
            return bool(struct.unpack("i", fcntl.ioctl(sock.fileno(), _SIOCOUTQ, bytes(4)))[0])
        except (OSError, ValueError):
            pass
    return idle_ns >= _IDLE_FROM_NS


def observe_resend(operation: str, why: str) -> None:
    """Report that a client repeats a request by itself, so that the failed attempt is in no statistics."""
    recorder.evidence.observe(RESENT_REQUEST, operation, f"{operation} was sent again after {why}")


def observe_cut(operation: str) -> None:
    """Report that the current greenlet could not read a streamed body to its end."""
    note_loss(getcurrent(), time.monotonic_ns())
    recorder.evidence.observe(CUT_RESPONSE, operation, f"the response to {operation} was cut short")


def note_data() -> None:
    """Note that the current greenlet has read a part of a streamed body."""
    getcurrent().received_ns = time.monotonic_ns()


def waiting_since_ns(sent_ns: int, now_ns: int) -> int:
    """Return since when the current greenlet's request has been unanswered; `now_ns` if its body is arriving."""
    received_ns: int = getattr(getcurrent(), "received_ns", 0)
    if received_ns <= sent_ns:
        return sent_ns
    return now_ns if now_ns - received_ns <= _ARRIVING_NS else received_ns


def fail_afterwards(stats: Any, method: str, name: str, return_ns: int, error: Exception) -> None:
    """Turn a request that was recorded as a success at `return_ns` into one that has failed now."""
    stats.log_error(method, name, error)
    recorder.latency.fail_afterwards(recorder.names.operation(method, name), return_ns, time.monotonic_ns())


def watch_body(body: Any, on_data: Callable[[], None], on_failure: Callable[[Exception], None]) -> None:
    """Follow the reading of one response of urllib3 or geventhttpclient. `on_failure` is called at most once."""
    if hasattr(body, "__dict__") and hasattr(body, "read"):
        base: Any = type(body)
        body.__class__ = _watched(base)  # other responses pay nothing
        body._on_data, body._on_failure = on_data, on_failure


@functools.cache
def _watched(base: type) -> type:
    methods = {name: _reading(getattr(base, name)) for name in ("read", "read1", "readline") if hasattr(base, name)}
    if chunks := getattr(base, "read_chunked", None):
        methods["read_chunked"] = _iterating(chunks)
    return type(base.__name__, (base,), methods)


def _report_failure(body: Any, error: Exception) -> None:
    if on_failure := vars(body).pop("_on_failure", None):
        on_failure(error)


def _reading(method: Callable[..., Any]) -> Callable[..., Any]:
    def read(self: Any, *arguments: Any, **named: Any) -> Any:
        try:
            data = method(self, *arguments, **named)
        except Exception as error:
            _report_failure(self, error)
            raise
        note_data()
        self._on_data()
        return data

    return read


def _iterating(method: Callable[..., Iterator[Any]]) -> Callable[..., Iterator[Any]]:
    def iterate(self: Any, *arguments: Any, **named: Any) -> Iterator[Any]:
        try:
            for data in method(self, *arguments, **named):
                note_data()
                self._on_data()
                yield data
        except Exception as error:
            _report_failure(self, error)
            raise

    return iterate

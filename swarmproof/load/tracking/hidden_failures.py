"""Failures that HTTP clients leave out of Locust's events: streams that break off, and requests sent again."""

import struct
import sys
import time
from typing import Any, Final

from gevent import getcurrent

from swarmproof.load.tracking.exception_state import exception_state
from swarmproof.load.tracking.internal_errors import bookkeeping
from swarmproof.load.tracking.recorder import recorder
from swarmproof.load.tracking.user_life import count_late_failure, life_of, sender_of
from swarmproof.records.run.load_kinds import RESENT_REQUEST, UNFINISHED_BODY

#: No server gives up on an idle connection sooner than this.
IDLE_FROM_NS: Final = 100_000_000
#: A body that has been arriving for less is an ordinary response on its way.
_ENDLESS_FROM_NS: Final = 1_000_000_000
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
        except OSError, ValueError:
            pass
    return idle_ns >= IDLE_FROM_NS


@bookkeeping
def observe_resend(operation: str, why: str) -> None:
    """Report that a client repeats a request by itself, so that the failed attempt is in no statistics."""
    recorder.evidence.observe(RESENT_REQUEST, operation, f"{operation} was sent again after {why}")


def note_unfinished_body() -> None:
    """Mark the exception that is ending a request, for `Recording.interrupted`: its response had begun."""
    if (error := sys.exception()) is not None:
        exception_state(error).was_in_body = True


def observe_unfinished_body(operation: str, waited_ns: int) -> None:
    """Report a request without `stream=True` that was given up while its body was arriving."""
    if waited_ns >= _ENDLESS_FROM_NS:
        text = f"{operation} was answered, but its body had not ended; if it is a stream, pass stream=True"
        recorder.evidence.observe(UNFINISHED_BODY, operation, text)


@bookkeeping
def fail_afterwards(
    stats: Any, method: str, name: str, return_ns: int, error: Exception, *, class_name: str = ""
) -> None:
    """Turn a request that was recorded as a success at `return_ns` into one that has failed now."""
    stats.log_error(method, name, error)
    operation = recorder.names.operation(method, name)
    life = life_of(getcurrent())
    recorder.latency.fail_afterwards(operation, return_ns, time.monotonic_ns(), sender_of(life, class_name))
    count_late_failure(life, operation, class_name)

"""How one call ended, as its client states it, and who wants to know.

The record keeps three things apart: what the connection did, what the server said, and what the script decided.
It holds nothing that is specific to RPC: `code` can be an HTTP or gRPC status, and a client that retries or follows
a redirect states one outcome for each request on the wire.

Locust's `request` event cannot replace it: that mixes connection attempts with calls, and does not say whether a
request was sent.
"""

import contextlib
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Any, Final, Protocol

from greenlet import getcurrent


class Delivery(Enum):
    """What the connection did."""

    NOT_SENT = auto()
    #: It was sent, and the protocol has no reply to it.
    ONE_WAY = auto()
    #: It may have arrived, but the wait ended by a timeout, a lost connection or a stop.
    UNANSWERED = auto()
    ANSWERED = auto()


class Answer(Enum):
    """What the server said."""

    REPLY = auto()
    #: It has certainly had no effect.
    REFUSAL = auto()
    ERROR = auto()
    VIOLATION = auto()


@dataclass(slots=True)
class CallOutcome:
    """One request on the wire. Times are monotonic, and `sent_ns` is 0 if it was not sent."""

    #: Locust's request type and name.
    request_type: str
    name: str
    sent_ns: int
    ended_ns: int
    delivery: Delivery
    answer: Answer | None = None
    #: The server's error code or status.
    code: int | str | None = None
    #: Whether the script's checks accepted the answer. They may accept an error, and reject a reply.
    is_accepted: bool = False
    #: What was asked. It may hold credentials, and is never stored.
    request: bytes = field(default=b"", repr=False)
    #: The socket address of the server.
    peer: tuple[str, int] | None = None
    #: The requests of `on_start` went out on an earlier connection, and were not repeated on this one.
    lacks_setup: bool = False
    #: The protocol says that it changes nothing, as GraphQL does of a query.
    only_reads: bool = False


class CallObserver(Protocol):
    """Follows the calls of one greenlet."""

    def stated_call(self) -> contextlib.AbstractContextManager[None]:
        """Surround a call whose outcome will be stated, so that its traffic and events are not counted too."""

    def add_outcome(self, outcome: CallOutcome) -> None:
        """Take the outcome of a call. A client that learns more later changes the record and states it again."""

    def suspended(self) -> contextlib.AbstractContextManager[None]:
        """Surround work that is not the script's call, such as a reconnect."""


#: The `CallObserver` of each greenlet that has one. Clients build no record for other greenlets.
OBSERVERS: Final[dict[Any, Any]] = {}


def unobserved() -> contextlib.AbstractContextManager[None]:
    """Hide what the current greenlet does in this block from its observer."""
    observer: CallObserver | None = OBSERVERS.get(getcurrent())
    return contextlib.nullcontext() if observer is None else observer.suspended()

"""The terms in which a history describes one attempt of a request."""

from enum import Enum, auto
from typing import Final

#: The methods that HTTP and SQL define as changing nothing.
READING: Final = frozenset({"GET", "HEAD", "OPTIONS", "TRACE", "QUERY", "PROPFIND", "SELECT"})


class Delivery(Enum):
    """What the connection did."""

    NOT_SENT = auto()
    #: It was sent, and the protocol has no reply to it.
    ONE_WAY = auto()
    #: It may have arrived, but the wait ended by a timeout, a lost connection or a stop.
    UNANSWERED = auto()
    ANSWERED = auto()
    #: The response broke off after its status.
    CUT = auto()
    #: Its client cannot be observed, or the script has not waited for the end of a gRPC call.
    UNSEEN = auto()


class ServerAnswer(Enum):
    """What the server said."""

    REPLY = auto()
    #: It has certainly had no effect.
    REFUSAL = auto()
    ERROR = auto()
    VIOLATION = auto()
    REDIRECT = auto()

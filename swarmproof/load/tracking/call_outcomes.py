"""The record of one attempt, for every client.

It keeps three things apart: what the connection did, what the server said, and what the script decided. A client that
retries or follows a redirect has one record for each request on the wire.

Locust's `request` event cannot replace it: that mixes connection attempts with calls, and does not say whether a
request was sent.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Any, Final
from urllib.parse import unquote, urljoin, urlsplit

from swarmproof.load.tracking import graphql
from swarmproof.load.tracking.internal_errors import internal_errors
from swarmproof.records.histories.attempts import READING, Delivery, ServerAnswer

#: These statuses ask for the same request at another address (RFC 9110, 15.4.8 and 15.4.9).
REPEATING: Final = (307, 308)
#: The request type of a gRPC call.
GRPC: Final = "GRPC"
#: So much of a request's body is kept.
MAX_BODY_BYTES: Final = 1 << 14


class CallKind(Enum):
    """Where a record comes from, and so what its `code` means."""

    HTTP = auto()
    GRPC = auto()
    #: A call of swarmproof's TCP and WebSocket clients.
    MESSAGE = auto()
    #: A `request` event of another client. It has no body and no code.
    EVENT = auto()
    #: Whatever the client named by `path` has done.
    UNSEEN = auto()


class ScriptDecision(Enum):
    """What the script made of it. It may accept an error, and reject a reply."""

    #: By `success()` or `allow_errors`.
    ACCEPTED = auto()
    #: By `failure()`.
    REJECTED = auto()
    #: By an exception, or a check such as `expect`.
    FAILED = auto()


_FAILING: Final = (ScriptDecision.REJECTED, ScriptDecision.FAILED)


@dataclass(slots=True, eq=False)
class CallOutcome:
    """One request on the wire. Times are monotonic; `sent_ns` is 0 if it was not sent, and `ended_ns` until it ends."""

    kind: CallKind
    #: The HTTP method, or Locust's request type.
    request_type: str
    #: The path of its URL or gRPC method, or else its name.
    path: str
    #: Its name in Locust's statistics, if that is known.
    name: str = ""
    sent_ns: int = 0
    #: This and the body may hold credentials, and are never stored.
    query: str = field(default="", repr=False)
    request: bytes = field(default=b"", repr=False)
    #: The protocol says that it changes nothing, as GraphQL does of a query.
    only_reads: bool = False
    #: It was made in a ledger's block.
    in_block: bool = False
    #: The attempt whose 307 or 308 led to this one.
    previous_hop: CallOutcome | None = None

    ended_ns: int = 0
    delivery: Delivery = Delivery.UNANSWERED
    #: The socket address of the server.
    peer: tuple[str, int] | None = None
    #: The requests of `on_start` went out on an earlier connection, and were not repeated on this one.
    lacks_setup: bool = False
    #: In a block, the body of a response that our HTTP client reads as it arrives.
    stream: Any = field(default=None, repr=False)

    answer: ServerAnswer | None = None
    #: The server's status or error code.
    code: int | str | None = None
    #: Where a redirect leads.
    location: str = field(default="", repr=False)

    decision: ScriptDecision | None = None
    #: A `request` event has been matched with it, or none will be.
    is_reported: bool = False
    #: That event is all that is known of it.
    is_event: bool = False

    @property
    def writes(self) -> bool:
        """Whether it may change something."""
        return not self.only_reads and (self.kind is not CallKind.HTTP or http_writes(self.request_type, self.request))

    @property
    def has_failed_check(self) -> bool:
        """Whether the script or one of its checks has failed it, whatever the server said."""
        return self.decision in _FAILING

    @property
    def is_cut(self) -> bool:
        return self.delivery is Delivery.CUT or (self.stream is not None and self.stream.failure is not None)

    @property
    def destination(self) -> str:
        """The path that `location` leads to."""
        try:
            return urlsplit(urljoin(self.path, self.location.strip())).path if self.location else ""
        except ValueError:
            return ""

    def is_continued_by(self, call: CallOutcome) -> bool:
        """Return whether a request repeats this one, as its response demanded."""
        if self.code not in REPEATING or not self.location or call.request_type != self.request_type:
            return False
        return unquote(self.destination, "latin-1").rstrip("/") == unquote(call.path, "latin-1").rstrip("/")

    def note_graphql_errors(self, content: Callable[[], object]) -> None:
        """Look at the body of its response: a GraphQL server answers 200 to a mutation that it rejects."""
        if self.answer is ServerAnswer.REPLY and graphql.is_graphql(self.request) and graphql.has_errors(content()):
            self.answer = ServerAnswer.ERROR


def http_writes(method: str, body: bytes) -> bool:
    """Return whether an HTTP request may change something."""
    return method not in READING and not (len(body) < MAX_BODY_BYTES and graphql.only_reads(body))


def peer_of(sock: Any) -> tuple[str, int] | None:
    """Return the address that a socket is connected to."""
    try:
        try:
            peer = sock.getpeername()
        except OSError, AttributeError:  # it is closed, or no socket
            return None
        return peer[:2] if isinstance(peer, tuple) else None
    except Exception as error:
        internal_errors.add_and_log(error)
        raise

"""Replies that no request waits for, and requests that no reply came for: what each of them means.

    no reply by the protocol's rules      "message of the server's own", informational
    cancelled before it was answered      nothing: its user was stopped
    timed out before it was answered      "late reply", informational
    answered before                       "duplicate reply", or a push after `stream=True`
    issued by another connection          "reply on the wrong connection"
    never issued                          "reply with an unknown id"
    overdue, while later ones were
    answered and the connection was fine  "missing reply"

Ids tell by themselves which connection issued them (see load.connections.request_ids), so only cancelled and overdue
ones are remembered, and no more than MAX_ABANDONED of each.
"""

from collections.abc import Callable, Collection
from itertools import chain
from time import monotonic_ns
from typing import Any, Final

from swarmproof.client.connections.request_ids import SMALL_BITS, IdSpace
from swarmproof.client.connections.session import ProtocolSession
from swarmproof.client.connections.streams import Streams
from swarmproof.client.recording.stray import Stray
from swarmproof.protocols.calls.messages import Push, is_error_without_id
from swarmproof.records.measurements.violations import CROSSED, DUPLICATE, LATE, MISSING, NOTIFICATION
from swarmproof.records.run.load_kinds import CUT_IDS, UNRETURNED_IDS

# Timed-out and cancelled requests remembered per connection.
MAX_ABANDONED: Final = 1_024

OnStray = Callable[[Stray], None]


class Strays:
    """The memory of one connection. `lane` is the lane of its ids, `label` its name in records."""

    __slots__ = ("_cancelled", "_ids", "_on_stray", "_overdue", "label", "lane", "session", "streams")

    def __init__(self, session: ProtocolSession, ids: IdSpace, lane: int, label: str, on_stray: OnStray | None) -> None:
        self.session = session
        self.lane = lane
        self.label = label
        self._ids = ids
        self._on_stray = on_stray
        self._cancelled: dict[Any, None] = {}
        self._overdue: dict[Any, int] = {}  # request id -> call_ns
        self.streams: Streams | None = None

    @property
    def has_overdue(self) -> bool:
        return bool(self._overdue)

    def number_of(self, request_id: Any) -> int | None:
        """Return the position of an id among those of this connection, or None for any other id."""
        number = self.session.identify(request_id)
        origin = None if number is None else self._ids.origin(number)
        return origin.number if origin is not None and origin.lane == self.lane else None

    def further_reply(self, reply: Any) -> Push | None:
        """Return a reply as a push if it follows the first one of a stream."""
        if self.streams is None or reply.request_id in self._overdue or reply.request_id in self._cancelled:
            return None
        return self.streams.push_for(reply)

    def cancelled(self, request_id: Any) -> None:
        """A reply to this request is of no interest any more."""
        if len(self._cancelled) >= MAX_ABANDONED:
            del self._cancelled[next(iter(self._cancelled))]
        self._cancelled[request_id] = None

    def overdue(self, request_id: Any, call_ns: int, answered_call_ns: int) -> None:
        """This request timed out. `answered_call_ns`: when the request that was answered last had been sent."""
        if len(self._overdue) >= MAX_ABANDONED:
            self._missing(next(iter(self._overdue)), answered_call_ns)
        self._overdue[request_id] = call_ns

    def explain(self, reply: Any, last_id: int, oldest: Any) -> bool:
        """Report a reply that no request waits for. True: it is the oldest pending request's after all.

        `last_id` is the id that the connection issued last, and `oldest` that of the oldest pending request, or None.
        """
        session = self.session
        if session.speaks_unasked(reply):
            self.report(NOTIFICATION, "", None, reply)
            return False
        request_id = reply.request_id
        if request_id in self._cancelled:
            del self._cancelled[request_id]
            return False
        if request_id in self._overdue:
            late_ms = (monotonic_ns() - self._overdue.pop(request_id)) / 1e6
            self.report(LATE, f"{late_ms:.0f} ms after its request", request_id, reply)
            return False
        if session.has_one_request and oldest is not None:
            self.cancelled(oldest)  # the right reply may still come
            return True
        number = session.identify(request_id)
        origin = None if number is None else self._ids.origin(number)
        last = self._ids.origin(last_id)
        if origin is not None and origin.lane != self.lane:
            kind, why = CROSSED, f"its request went out on connection #{origin.lane}"
        elif origin is not None and last is not None and origin.number <= last.number:
            kind, why = DUPLICATE, "its request had already been answered"
        elif session.answers_in_order and oldest is not None:
            return True
        else:
            unknown = f"no request of this {self._ids.scope} has this id"
            kind, why = session.unasked_kind, "no request was in flight" if request_id is None else unknown
        if oldest is not None:
            why += f", and request {oldest} was waiting"
            session.note_stray(reply)
        self.report(kind, why, request_id, reply)
        return False

    def explain_by_width(self, reply: Any, pending: Collection[Any]) -> bool:
        """Before any reply has matched, report signs that our ids are too large. True: that explains this reply."""
        request_id = reply.request_id
        if is_error_without_id(reply):
            if pending and self.session.matches_by_id:
                self.report(UNRETURNED_IDS, "the server answered with an error that has no id", None, None)
        elif isinstance(request_id, int | float):
            sent = set(chain(pending, self._overdue, self._cancelled))
            if sent and request_id not in sent:
                if any(type(whole) is int and (whole - request_id) % 2**SMALL_BITS == 0 for whole in sent):
                    self.report(CUT_IDS, "the server returns only the low bits of each request id", None, None)
                    return True
                self.report(UNRETURNED_IDS, "the server answered with an id that was not sent", None, None)
        return False

    def give_up(self, answered_call_ns: int) -> None:
        """The connection closes in good order: what is overdue now will not come."""
        for request_id in list(self._overdue):
            self._missing(request_id, answered_call_ns)

    def _missing(self, request_id: Any, answered_call_ns: int) -> None:
        # Without a later request that was answered the server may just have been slow, or gone.
        if self._overdue.pop(request_id) < answered_call_ns and self.session.answers_always:
            overtaken = "a later request on its connection was answered"
            self.report(MISSING, overtaken, request_id, None, request_fails=True)

    def report(self, kind: str, detail: str, request_id: Any, reply: Any, *, request_fails: bool = False) -> None:
        """Tell whoever records it. `request_fails`: a request fails, or has failed, with it."""
        if self._on_stray is not None:
            example = b"" if reply is None else self.session.example(reply)
            self._on_stray(Stray(kind, detail, request_id, example, self.label, request_fails))

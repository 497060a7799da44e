"""Routes a message whose id is not that of a waiting request.

a push, or a further reply of a stream    to the connection's `on_push`
an error without an id                    to the only request that it can concern, or to `UnclaimedErrors`
a notice such as "server at capacity"     into the failure with which the connection ends
a reply of a protocol without ids         to the oldest request
anything else                             to `Strays`, which reports it
"""

from collections.abc import Callable
from typing import Any, Protocol

from swarmproof.client.connections.request_ids import IdSpace
from swarmproof.client.connections.strays import Strays
from swarmproof.client.connections.streams import AsPush, Streams
from swarmproof.client.connections.unclaimed_errors import UnclaimedErrors, mark_uncertain
from swarmproof.client.recording.failures import ConnectionLost, RequestFailure, ServerError, ServerRefused
from swarmproof.protocols.calls.messages import NO_REQUEST, ErrorReply, Push, is_error_without_id


class _RoutedConnection(Protocol):
    """What a router needs of its connection."""

    ids: IdSpace
    is_open: bool
    on_push: Callable[[Push, int, bool], None] | None

    @property
    def has_answered(self) -> bool: ...

    @property
    def last_id(self) -> int: ...


class MessageRouter:
    """Belongs to one session. `pending` is the connection's live map of waiting requests, oldest first."""

    __slots__ = ("_notice", "_pending", "_strays", "_unclaimed", "has_posted")

    def __init__(self, pending: dict[Any, Any], strays: Strays) -> None:
        self._pending, self._strays = pending, strays
        self._notice: str | None = None
        self._unclaimed: UnclaimedErrors | None = None
        #: Whether the client has sent a message that gets no reply. An error without an id may concern that.
        self.has_posted = False

    def reply_streams(self, as_push: AsPush) -> Streams:
        """Return the requests that may have several replies."""
        if self._strays.streams is None:
            self._strays.streams = Streams(self._strays.number_of, as_push)
        return self._strays.streams

    def route(self, connection: _RoutedConnection, reply: Any, size_bytes: int = 0, follows_reply: bool = False) -> Any:
        """Remove and return the waiting request that a message answers, or deliver it elsewhere and return None.

        `follows_reply`: the same read has brought a reply whose caller has not run yet.
        """
        if not connection.is_open:  # a push in the same read has ended it
            return None
        pending, strays = self._pending, self._strays
        if connection.ids.can_be_narrowed and not connection.has_answered and strays.explain_by_width(reply, pending):
            return None
        if reply.request_id is None and isinstance(reply, ErrorReply) and strays.session.names_requests:
            if len(pending) == 1 and not self.has_posted:
                mark_uncertain(reply)
                strays.cancelled(next(iter(pending)))  # the real reply may still come
            else:
                reply = Push("error", error=reply)
        if strays.streams is not None:
            reply = strays.further_reply(reply) or reply
        if reply.request_id is NO_REQUEST and (on_push := connection.on_push) is not None:
            if not pending:
                on_push(reply, size_bytes, follows_reply)
            elif reply.error is not None and strays.session.matches_by_id and is_error_without_id(reply):
                self._unclaimed = self._unclaimed or UnclaimedErrors(pending, on_push)
                self._unclaimed.hold(reply, size_bytes)
            else:
                on_push(reply, size_bytes, True)
            return None
        oldest = next(iter(pending), None)
        if reply.request_id is not None or oldest is None:
            if (notice := strays.session.notice(reply)) is not None:
                self._notice = notice
                return None
            if not strays.explain(reply, connection.last_id, oldest):
                return None
        return pending.pop(oldest)

    def claim_error(self, request_id: Any) -> ServerError | None:
        """Take an error without an id that came while this unanswered request was waiting."""
        return None if self._unclaimed is None else self._unclaimed.claim(request_id)

    def announced_failure(self, *, has_answered: bool) -> RequestFailure | None:
        """Return the server's notice as a failure. It is a refusal only if the session has had no reply."""
        if self._notice is None:
            return None
        is_full = self._notice == self._strays.session.turned_away
        failure = ServerRefused(self._notice) if is_full and not has_answered else ConnectionLost(self._notice)
        failure.is_overload = is_full
        return failure

    def close(self) -> ServerError | None:
        """Return the first error without an id that may concern a waiting request. Surplus ones become pushes."""
        if self._unclaimed is None:
            return None
        errors = list(filter(None, map(self._unclaimed.claim, self._pending)))
        self._unclaimed.close()
        return errors[0] if errors else None

"""States the outcomes of a `websocket-client` script's messages to the ledger blocks in which they were sent.

A message is one-way until the script receives something on its connection while the block is still open.
"""

import functools
from collections import deque
from collections.abc import Callable
from time import monotonic_ns
from typing import Any, Final, NamedTuple, cast

from greenlet import getcurrent

from swarmproof.load.tracking.call_log import LISTENERS, OBSERVERS, CallLog, current_log
from swarmproof.load.tracking.call_outcomes import CallKind, CallOutcome
from swarmproof.protocols.calls.messages import ErrorReply, as_bytes
from swarmproof.records.histories.attempts import Delivery, ServerAnswer

#: Of a block with more messages, the oldest stay without a reply.
_MAX_CALLS: Final = 1_024


def stated[Method: Callable[..., Any]](method: Method) -> Method:
    """Keep a ledger from also counting the traffic and the `request` events of this method."""

    @functools.wraps(method)
    def stating(*arguments: Any, **named: Any) -> Any:
        if not LISTENERS or (observer := current_log()) is None:
            return method(*arguments, **named)
        return observer.stating(method, *arguments, **named)

    return cast(Method, stating)


class _Call(NamedTuple):
    #: None if no connection could be made.
    connection: object
    sender: Any
    observer: CallLog
    outcome: CallOutcome

    def state(self, delivery: Delivery) -> None:
        self.outcome.delivery, self.outcome.ended_ns = delivery, monotonic_ns()
        if not self.outcome.is_reported:
            self.observer.add_outcome(self.outcome)


class LibraryCalls:
    """The messages that one user has sent in its open blocks."""

    def __init__(self, request_type: str) -> None:
        self._request_type = request_type
        self._calls: deque[_Call] = deque(maxlen=_MAX_CALLS)

    def refused(self, name: str) -> None:
        """A connection attempt has failed. That is the block's call, unless a message follows."""
        if call := self._begin(None, name):
            call.state(Delivery.NOT_SENT)

    def sent(self, connection: object, name: str, data: Any) -> None:
        """A message is about to be sent."""
        if LISTENERS and (call := self._begin(connection, name)):
            call.outcome.request, call.outcome.sent_ns = as_bytes(data), monotonic_ns()
            if call.outcome.is_reported:  # as a failed connection attempt
                call.observer.add_part(call.outcome, call.outcome.request)
            call.state(Delivery.ONE_WAY)

    def answered(self, connection: object, error: ErrorReply | None) -> None:
        """A message has arrived. An error that no call waits for replaces the latest reply, which was a push."""
        if not self._calls:
            return
        calls = self._calls_on(connection)
        waiting = [call for call in calls if call.outcome.answer is None]
        for call in waiting[:1] or (calls[-1:] if error is not None else ()):
            outcome = call.outcome
            outcome.answer, outcome.code = (
                (ServerAnswer.REPLY, None) if error is None else (ServerAnswer.ERROR, error.code)
            )
            call.state(Delivery.ANSWERED)

    def unanswered(self, connection: object, *, is_lost: bool) -> None:
        """A wait has failed. If no call was waiting, what the script had received may not have been the reply."""
        calls = self._calls_on(connection)
        waiting = [call for call in calls if call.outcome.answer is None]
        for call in waiting or calls[-1:]:
            call.outcome.answer = None
            call.state(Delivery.UNANSWERED)
            if is_lost:
                self._calls.remove(call)

    def _begin(self, connection: object, name: str) -> _Call | None:
        if (observer := current_log()) is None:
            return None
        outcome = CallOutcome(CallKind.MESSAGE, self._request_type.upper(), name, name)
        if not observer.in_block:  # only a block tells which message a reply belongs to
            return _Call(connection, None, observer, outcome)
        for unsent in self._calls_on(None):
            if unsent.observer is observer:
                self._calls.remove(unsent)
                outcome = unsent.outcome
                outcome.name = outcome.path = name
        self._calls.append(_Call(connection, getcurrent(), observer, outcome))
        return self._calls[-1]

    def _calls_on(self, connection: object) -> list[_Call]:
        """Return the calls on a connection, after forgetting those whose blocks have ended."""
        self._calls = deque((call for call in self._calls if OBSERVERS.get(call.sender) is call.observer), _MAX_CALLS)
        return [call for call in self._calls if call.connection is connection]

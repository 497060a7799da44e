"""Requests that do not end with one reply: their answer is a push, or they have several replies."""

import math
from collections.abc import Callable, Collection
from dataclasses import KW_ONLY, dataclass
from time import monotonic_ns
from typing import Any, Protocol

from gevent.event import Event

from swarmproof.client.calls.backlogs import Arrival, PushBacklog
from swarmproof.client.calls.pushes import PushedClient, PushFlood
from swarmproof.client.connections.call import PendingCall
from swarmproof.client.connections.opening import CLOSED_BY_SERVER
from swarmproof.client.recording.expectations import ANY, is_match
from swarmproof.client.recording.failures import ConnectionLost, ReplyTimeout, RequestFailure, allow_error
from swarmproof.core.units import NS_PER_S
from swarmproof.protocols.calls.messages import Push, Reply, StreamEnd


@dataclass(frozen=True, slots=True)
class Answer:
    """The push that completes a request. Pass it as `answer=`, and the request returns that push's payload.

        self.client.emit("say", text, answer=Answer("said", match=text))

    `name` is the name of the push. None means any push or, with `stream=True`, any reply to the call.
    `match` identifies its payload: a value, a type, a dict of paths and values, or a function that returns a bool.
    `match_for` replaces it if that depends on the call's reply: it takes the result, and returns what to match.
    `expect` and `allow_errors` apply to the matching push. `timeout` is in seconds from the send (default: --timeout).
    """

    name: str | None = None
    match: Any = ANY
    _: KW_ONLY
    match_for: Callable[[Any], Any] | None = None
    expect: Any = ANY
    allow_errors: Collection[int | str] = ()
    timeout: float | None = None

    def __post_init__(self) -> None:
        if not isinstance(self.name, str | None):
            raise TypeError("the first argument of Answer is the name of a push; pass its payload as match=")
        # Without either, a broadcast for another user or a late answer would end the wait.
        if (self.match is ANY) == (self.match_for is None):
            raise TypeError("Answer needs either match= or match_for=, to tell its push from others")
        if self.match_for is not None and not callable(self.match_for):
            raise TypeError("match_for= must be a function of the call's result")
        if self.timeout is not None and not (isinstance(self.timeout, int | float) and 0 < self.timeout < math.inf):
            raise ValueError("the timeout of an Answer must be a positive number of seconds")


class AnswerTimeout(ReplyTimeout):
    """The push that completes a request did not come in time."""

    def __init__(self, name: str | None, *, saw_others: bool) -> None:
        push = "push" if name is None else f"push {name}"
        RequestFailure.__init__(self, f"no {push} {'matched' if saw_others else 'came'} within the timeout")


class _AnsweredClient(PushedClient, Protocol):
    """What a long exchange needs of its `CallClient`."""

    last_sent_ns: int
    timeout_s: float

    def as_push(self, name: str, reply: Any) -> Push: ...

    def check_reply_to(
        self, request_id: Any, name: str, reply: Any, sent: Any, expect: Any
    ) -> RequestFailure | None: ...

    def switch_node(self) -> None: ...


class LongExchange:
    """Sends one request with `answer=` or `stream=True`, and waits for it. `Client.perform` records it."""

    def __init__(self, client: _AnsweredClient, answer: Answer | None, *, is_stream: bool, has_reply: bool) -> None:
        if not isinstance(answer, Answer | None):
            raise TypeError("answer= must be a swarmproof.Answer, such as Answer('done', match={'ref': ref})")
        if not isinstance(is_stream, bool):
            raise TypeError("stream= must be True or False")
        if answer is not None and answer.match_for is not None and not has_reply:
            raise TypeError("match_for= needs a reply, which this message does not get; use match=")
        self._client, self._answer, self._is_stream, self._has_reply = client, answer, is_stream, has_reply
        self._candidates = PushBacklog(client.inbox.limit_bytes)
        self._arrived = Event()
        self.session: Any = None
        #: Set if only the replies to this id can be the answer.
        self._stream: Any = None

    def run(
        self, name: str, data: bytes, call: PendingCall, sent: Any, expect: Any
    ) -> tuple[Reply, RequestFailure | None]:
        """Return the final message and why it fails, if it does. Sets the times of `call`. Raises RequestFailure."""
        client, answer, request_id = self._client, self._answer, call.request_id
        connection = client.connection
        self.session = connection.session
        if self._is_stream:
            if not self.session.matches_by_id:
                raise ValueError("stream=True needs replies with ids; treat the further messages as pushes")
            is_setup = client.connector.preparing is not None
            connection.router.reply_streams(client.as_push).add(request_id, name, is_permanent=is_setup)
            if answer is not None and answer.name is None:
                self._stream = request_id
        of_answer = ANY if answer is None else answer.expect
        if expect is not ANY or of_answer is not ANY:  # either keeps the request from being listed as unchecked
            expect, of_answer = (_accept if wanted is ANY else wanted for wanted in (expect, of_answer))
        client.last_sent_ns = monotonic_ns()
        client.inbox.exchanges.append(self)
        try:
            result = None
            if self._has_reply:
                reply = connection.exchange(request_id, data, call)
                if failure := client.check_reply_to(request_id, name, reply, sent, expect):
                    return reply, failure
                result = client.as_push(name, reply).payload
            else:
                call.call_ns = monotonic_ns()
                connection.post(request_id, data)
            if answer is None:
                return Reply(request_id, result), None
            match = answer.match if answer.match_for is None else answer.match_for(result)
            is_first = self._stream is not None and is_match(match, result)
            push = Push(name, result) if is_first else self._wait(answer, match, call)
        finally:
            client.inbox.exchanges.remove(self)
        final = Reply(request_id, push.payload)
        if failure := client.check_reply_to(request_id, name, push.error or final, sent, of_answer):
            allow_error(failure, answer.allow_errors)
        return final, failure

    def offer(self, arrival: Arrival) -> None:
        """Keep a push that may be the answer. The script's `match` runs later, outside the event loop."""
        if self._answer is None or self.session is not self._client.connection.session:
            return
        if arrival.belongs_to(self._answer.name, self._stream):
            self._candidates.add(arrival)
            self._arrived.set()

    def _wait(self, answer: Answer, match: Any, call: PendingCall) -> Push:
        connection, candidates = self._client.connection, self._candidates
        deadline_ns = call.call_ns + int((answer.timeout or self._client.timeout_s) * NS_PER_S)
        replied_ns, call.return_ns = call.return_ns, 0
        saw_others = False
        while True:
            is_connected = connection.is_open and connection.session is self.session
            while candidates.arrivals:
                arrival = candidates.pop()
                if not call.call_ns <= arrival.at_ns <= deadline_ns:
                    continue
                if self._completes(arrival.push, match) and not arrival.is_answer:
                    arrival.is_answer = True
                    call.return_ns = max(replied_ns, arrival.at_ns)
                    if is_connected:
                        connection.note_answer(call.call_ns)
                    return arrival.push
                saw_others = True
            if candidates.has_overflowed:
                raise PushFlood("flood of pushes: too many came before the answer")
            if not is_connected:
                # A new failure, since the connection's may say that another request was refused.
                raise ConnectionLost(str(self.session.ended_by or CLOSED_BY_SERVER))
            if (left_ns := deadline_ns - monotonic_ns()) <= 0:
                # Only a later request shows that the node works: the reply to this one does not.
                can_leave = connection.failover is not None and self._client.connector.is_prepared
                if can_leave and connection.ends_at_timeout(call.call_ns + 1):
                    self._client.switch_node()
                raise AnswerTimeout(answer.name, saw_others=saw_others)
            self._arrived.clear()
            connection.wait_for(self._arrived, left_ns / NS_PER_S)

    def _completes(self, push: Push, match: Any) -> bool:
        if push.error is not None and self._stream is not None:
            return True
        has_payload = not isinstance(push, StreamEnd) and (push.error is None or push.payload is not None)
        return has_payload and is_match(match, push.payload)


def _accept(_: Any) -> bool:
    return True

"""The client of any protocol whose messages are those of `swarmproof.protocols.calls.messages`."""

from collections.abc import Collection
from functools import cached_property
from time import monotonic_ns
from typing import Any, Final, NamedTuple, Self

from gevent.event import Event
lazy from locust import User

from swarmproof.client.calls.answers import Answer, LongExchange
from swarmproof.client.calls.checking import CheckingClient
from swarmproof.client.calls.pushes import Inbox, Pushes
from swarmproof.client.connections.call import PendingCall
from swarmproof.client.connections.connection_counts import note_expected_pushes
from swarmproof.client.connections.opening import CLOSED_BY_SERVER
from swarmproof.client.connections.transport import Endpoint
from swarmproof.client.recording.check_answers import error_in
from swarmproof.client.recording.expectations import ANY
from swarmproof.client.recording.failures import (
    ConnectFailed,
    ConnectionLost,
    RequestFailure,
    ServerError,
)
from swarmproof.client.recording.requests import Recording, ends_a_user
from swarmproof.protocols.calls.messages import ErrorReply, Push
from swarmproof.protocols.json_text import allow_long_integers
from swarmproof.records.measurements.roles import Role
from swarmproof.targets.stores.store import NotDone

#: A reader's list of everything that a run wrote is one message.
READER_MESSAGE_BYTES: Final = 512 << 20


class _StreamCall(NamedTuple):
    """A request with `stream=True`. `request_id` is None if it failed."""

    name: str
    request_id: Any
    session: Any
    sent_ns: int


class CallClient(CheckingClient):
    """Subclasses define `_session` and `_encode`, and methods for scripts on top of `_request` and `post`."""

    paces_reconnects = True
    #: Whether its calls take `stream=True`.
    has_streams = False
    _stream_call: _StreamCall | None = None

    def __init__(self, user: User, endpoint: Endpoint) -> None:
        super().__init__(user, endpoint)
        allow_long_integers()
        self.recording.has_streams = self.has_streams
        self.inbox: Inbox = Inbox(self)
        self.connection.on_push = self.inbox.deliver
        #: Whether the user's `check(sent, received)` examines each reply.
        self._has_check = False
        #: Whether the user has `sent_at(payload)`, which times pushes.
        self.has_sent_at = False

    def for_lane(self, user: User) -> Self:
        lane = super().for_lane(user)
        lane.last_sent_ns = self.latest_request_ns
        self.inbox.lanes.append(lane)
        return lane

    # -- for scripts ---------------------------------------------------------------------------------------------

    def listen(self, seconds: float) -> None:
        """Connect if necessary and receive pushed messages for `seconds`. A lost connection counts as a failure."""
        self.pace.release()
        if self._open_to_listen():
            session = self.connection.session
            self.connection.wait_for(Event(), seconds)
            self.is_listening_on(session)

    def pushes(self, name: str | None = None, *, timeout: float | None = None) -> Pushes:
        """Connect if necessary, and return an iterator over the payloads of the pushes with this name, or of all.

        It begins with the unread ones that arrived since the latest request was sent, and ends after `timeout` seconds.
        If the connection is lost, or pushes had to be dropped, it ends and records a failure.
        """
        is_open = self._open_to_listen(name)
        pushes = Pushes(self, name, timeout)
        if is_open:
            self.inbox.catch_up(pushes)
        return self._iterate(pushes, is_open=is_open)

    def replies(self, *, timeout: float | None = None) -> Pushes:
        """Return an iterator over the further results of the latest request, which must have had `stream=True`.

        It ends as that of `pushes` does, and is empty if the request failed.
        """
        call = self._stream_call
        if call is None or call.sent_ns != self.latest_request_ns:
            raise RuntimeError("client.replies() must follow a request with stream=True, before any other request")
        pushes = Pushes(self, None, timeout, call.request_id, call.session)
        if call.request_id is not None:
            self.inbox.catch_up(pushes, call.name)
        return self._iterate(pushes, is_open=call.request_id is not None, subscription=call.name)

    def _iterate(self, pushes: Pushes, *, is_open: bool, subscription: str = "") -> Pushes:
        note_expected_pushes(self.user)
        if subscription and not self.connector.is_reader:
            pushes.topic = subscription
            self.recording.service.listen(monotonic_ns(), subscription)
        if is_open:
            self.inbox.attach(pushes)
        else:
            pushes.close()
        return pushes

    def _open_to_listen(self, name: str | None = None) -> bool:
        if not self.connector.is_prepared:
            self.pace.release()  # or another user's request would be late by this reconnect
        try:
            self.connector.open_ahead(self._open, is_for_listening=True)
        except ConnectFailed as failure:  # recorded as "connect"
            if self.connector.is_direct:
                raise
            self.pace.refused()
            self.last_failure = failure
            return False
        self.connector.start_requests.note_use()
        self.push_recording.note_listening(name)
        return True

    # -- replies -------------------------------------------------------------------------------------------------

    def perform_long(
        self,
        name: str,
        request: Any,
        answer: Answer | None,
        *,
        stream: bool = False,
        has_reply: bool = True,
        expect: Any = ANY,
        allow_errors: Collection[int | str] = (),
    ) -> Any:
        """Make a request with `answer=` or `stream=True`. Returns its result, or None after recording a failure."""
        exchange = LongExchange(self, answer, is_stream=stream, has_reply=has_reply)
        reply = self._request(name, request, 0, expect, allow_errors, None, exchange)
        if stream:
            request_id = None if reply is None else reply.request_id
            self._stream_call = _StreamCall(name, request_id, exchange.session, self.latest_request_ns)
        return None if reply is None else reply.payload

    def as_push(self, name: str, reply: Any) -> Push:
        """Return a reply as a push of its request's stream, with the payload that a script would get."""
        if isinstance(reply, ErrorReply):
            return Push(name, stream=reply.request_id, error=reply)
        return Push(name, reply.payload, stream=reply.request_id)

    def _check(self, name: str, reply: Any, expected: Any) -> RequestFailure | None:
        return self._check_result(name, reply, expected, ANY)

    def _check_result(self, name: str, reply: Any, sent: Any, expect: Any) -> RequestFailure | None:
        if isinstance(reply, ErrorReply):
            return ServerError.of(reply)
        if self._has_check and (failure := self._run_check(name, sent, reply.payload)):
            return failure
        if expect is not ANY:
            return self._compare(name, reply.payload, expect)
        if not self._has_check:
            self.recording.note_unchecked(name)
        return None

    def classify_error(self, failure: ServerError, sent: Any, received: Any) -> tuple[ServerError, bool]:
        """Return an error as `check` classifies it, and whether that accepts it. It never becomes a violation."""
        try:
            return failure, not error_in(self.user.check(sent, received))
        except ServerError as declared:
            return declared, False
        except Exception as raised:  # usually it has looked for the result
            if ends_a_user(raised):
                raise
            failure.is_refusal = isinstance(raised, NotDone)
            return failure, False

    # -- pushes --------------------------------------------------------------------------------------------------

    @cached_property
    def push_recording(self) -> Recording:
        """Pushes say nothing about requests, so the circuit breaker does not see them."""
        return self.recording.in_role(Role.PUSH)

    @property
    def latest_request_ns(self) -> int:
        """When this lane sent its latest request. Those of `on_push` and of a finished `on_connect` do not count."""
        return max(self._call.call_ns, self.last_sent_ns)

    def row_of(self, push: Push) -> str:
        """Return the name of a push in the statistics, which must differ from those of requests."""
        return f"push {push.name}"

    def handle_push(self, row: str, push: Push) -> RequestFailure | None:
        """Show a push to the script, and return why it counts as a failure in its row, if it does."""
        answer = self.user.on_push(push.name, push.payload) if self._has_on_push else None
        if push.reject is not None and not self._has_on_push:
            push.reject()
        elif push.respond is not None:
            push.respond(answer)
        return None

    def is_listening_on(self, session: Any) -> bool:
        """Return whether that session is still open. Its loss is a failure, unless the script has closed it."""
        if self.connection.is_open and self.connection.session is session:
            return True
        if not session.is_leaving:
            self.fail_listening(session.ended_by or ConnectionLost(CLOSED_BY_SERVER))
        return False

    def fail_listening(self, failure: RequestFailure) -> None:
        """Record that a wait for pushes has failed. In `on_connect` and in readers, raise that too."""
        self.last_failure = failure
        now_ns = monotonic_ns()  # the time that it has listened is no response time
        self.push_recording.failed("listen", now_ns, now_ns, now_ns, failure)
        if self.connector.is_direct:
            raise failure

    # -- the connection ------------------------------------------------------------------------------------------

    @property
    def has_open_requests(self) -> bool:
        return bool(self.inbox.exchanges) or super().has_open_requests

    def set_up(self) -> None:
        before_ns = self.latest_request_ns
        # The callback runs when `on_connect` first waits, which may be for something that `on_push` does.
        release = self.connection.event_loop.run_callback(self.inbox.release_greetings)
        try:
            super().set_up()
        finally:
            release.stop()
            self._call, self.last_sent_ns = PendingCall(), before_ns
        self.inbox.release_greetings()

    def close(self) -> None:
        super().close()
        self.recording.stop_listening()
        self.last_sent_ns = monotonic_ns()  # the script does not want this connection's pushes on the next one

    def serve_reader(self, recording: Recording, timeout_s: float) -> None:
        """Take this client out of the load: its failures raise, and only `recording` hears of its requests."""
        endpoint = self.connection.endpoint
        self.recording = self.push_recording = self.request_life.recording = recording
        self.timeout_s = max(self.timeout_s, timeout_s)
        limit_bytes = max(endpoint.max_message_bytes, READER_MESSAGE_BYTES)
        self.connection = self._connection_to(endpoint._replace(max_message_bytes=limit_bytes))
        self.connection.on_push = self.inbox.deliver
        self.connector.is_reader = True

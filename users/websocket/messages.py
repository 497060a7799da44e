"""WebSocket messages of one's own: requests, and what the server says by itself.

    class TickerUser(WebSocketMessagesUser):
        host = "ws://127.0.0.1:9000/ticker"
        subscriptions = ({"op": "subscribe", "channel": "trades"},)

        def encode(self, request_id, message):               # text for str, binary for bytes
            return json.dumps({"id": request_id, **message})

        def reply_to(self, received):                        # the id of the request that this answers, or None
            return json.loads(received).get("id")

        @task
        def price(self):
            self.client.request({"op": "price"}, name="price")

Connecting, `--depth`, timeouts, open load, faults, checks and records are those of all protocols (`swarmproof.load`).
"""

import time
from collections.abc import Callable, Sequence
from time import monotonic_ns
from typing import Any, ClassVar, Final, NamedTuple

from gevent.event import Event

from swarmproof.load import options
from swarmproof.load.client import Client
from swarmproof.load.connections.opening import CLOSED_BY_SERVER
from swarmproof.load.connections.request_ids import json_request_ids
from swarmproof.load.connections.session import Session
from swarmproof.load.connections.transport import Endpoint
from swarmproof.load.recording._check_answers import error_in
from swarmproof.load.recording.failures import (
    CheckFailed,
    ConnectFailed,
    ConnectionLost,
    RequestFailure,
    UserCodeRaised,
)
from swarmproof.load.recording.requests import Recording
from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.records.recorder import recorder
from swarmproof.records.request_names import OTHER_MESSAGES
from swarmproof.records.violations import PAYLOAD
from swarmproof.users.framed import UNREADABLE
from swarmproof.users.websocket.user import WebSocketSession, WebSocketUser

#: The ids of subscriptions: 1, 2, 3. Those of requests are spread over 2**53 numbers.
_FIRST_SUBSCRIPTION: Final = 1
_NS_PER_S: Final = 1e9

options.offer("depth", "timeout", "connect_deadline")


class Received(NamedTuple):
    """A message that answers a request; `request_id` None: the oldest one."""

    request_id: int | None
    payload: str | bytes


class MessagesSession(WebSocketSession):
    """Subscribes when the connection opens, and tells answers from what the server says by itself."""

    def __init__(self, endpoint: Endpoint, user: "WebSocketMessagesUser", on_own: "Callable[[Any, int], None]") -> None:
        super().__init__(endpoint)
        self._user = user
        self._on_own = on_own
        self._fault: RemoteProtocolError | None = None
        self._heard_ns = 0  # when the server spoke last by itself, or the connection opened
        self._subscribed = range(_FIRST_SUBSCRIPTION, _FIRST_SUBSCRIPTION + len(user.subscriptions))
        self.matches_by_id = user.has_ids
        self.answers_in_order = not user.has_ids

    @property
    def error(self) -> RemoteProtocolError | None:  # type: ignore[override]
        return self._fault or self._ws.error

    def _on_opened(self) -> None:
        super()._on_opened()
        self._heard_ns = monotonic_ns()
        for request_id, message in zip(self._subscribed, self._user.subscriptions, strict=True):
            payload = self._user.encode(request_id, message)
            if isinstance(payload, str):
                self._ws.send_text(payload)
            else:
                self._ws.send_binary(payload)

    def receive_data(self, data: bytes) -> Sequence[Any]:
        return [reply for reply in super().receive_data(data) if reply is not None]

    def read(self, payload: str | bytes) -> Received | None:
        if self._fault is not None:
            return None
        try:
            answered = self._user.reply_to(payload)
        except UNREADABLE as fault:
            self._fault = RemoteProtocolError("reply_to cannot read it", f"{type(fault).__name__}: {fault}")
            return None
        if not self._user.has_ids:
            if answered:
                return Received(None, payload)
        elif answered is not None:
            request_id = int(answered) if isinstance(answered, str) and answered.isdecimal() else answered
            if request_id not in self._subscribed:
                return Received(request_id, payload)
        before_ns, self._heard_ns = self._heard_ns, monotonic_ns()
        self._on_own(payload, before_ns)
        return None

    def example(self, reply: Received) -> bytes:
        return _bytes(reply.payload)


class WebSocketMessagesClient(Client):
    """`self.client` of a `WebSocketMessagesUser`, with `request`, `send` and `listen`."""

    request_type = "websocket"
    ids = json_request_ids

    def __init__(self, user: "WebSocketMessagesUser", endpoint: Endpoint) -> None:
        self._endpoint = endpoint
        # What nobody asked for says nothing of requests: it is not for the circuit breaker.
        self._own = Recording(user.environment, self.request_type, endpoint.address, user.context)
        self._own.breaker = None
        self._own.others = OTHER_MESSAGES
        super().__init__(user, endpoint)

    def request(self, message: Any, name: str = "request") -> str | bytes | None:
        """Send `message` through the user's `encode` and return the reply, or None after recording a failure.

        The reply is a str for a text message and bytes for a binary one. `name` is the request's name in the
        statistics.
        """
        reply = self.perform(name, message)
        return None if reply is None else reply.payload

    def send(self, message: Any, name: str = "send") -> bool:
        """Send a message that gets no reply, and record it as `name`. Returns whether it could be sent."""
        return self.post(name, message)

    def listen(self, seconds: float) -> None:
        """Connect if necessary and receive pushed messages for `seconds`. A lost connection counts as a failure."""
        begun_ns = monotonic_ns()
        if not self.connection.is_open:
            try:
                self._open()
            except ConnectFailed:
                return  # recorded
        session: Any = self.connection.session
        self.connection.wait_for(Event(), seconds)
        if not self.connection.is_open and not session.is_leaving:
            lost = ConnectionLost(session.finished or CLOSED_BY_SERVER)
            self._own.failed("listen", begun_ns, begun_ns, monotonic_ns(), lost)

    def _session(self) -> Session:
        return MessagesSession(self._endpoint, self.user, self._hear)

    def _encode(self, request_id: int, request: Any) -> tuple[int, bytes, Any]:
        session: Any = self.connection.session
        return request_id, session.frame(self.user.encode(request_id, request)), request

    def _check(self, name: str, reply: Received, expected: Any) -> RequestFailure | None:
        wrong = error_in(self.user.check(expected, reply.payload))
        return self._violation(PAYLOAD, name, b"", _bytes(reply.payload), wrong) if wrong else None

    def _hear(self, payload: str | bytes, before_ns: int) -> None:
        """The server said something by itself; `before_ns` is when it had done so before."""
        user, own = self.user, self._own
        now_ns = since_ns = monotonic_ns()
        name = "message"
        failure: RequestFailure | None = None
        try:
            name = user.name_of(payload)
            sent_at_s = user.sent_at(payload)
            if sent_at_s is None:
                recorder.evidence.intervals.add(own.operation(name))
            since_ns = before_ns if sent_at_s is None else now_ns - max(0, int(time.time_ns() - sent_at_s * _NS_PER_S))
            if wrong := error_in(user.check(None, payload)):
                failure = CheckFailed(PAYLOAD)
                label = self.connection.label
                own.violation(PAYLOAD, name, wrong, request_id=None, connection=label, got=_bytes(payload))
        except Exception as error:
            failure = UserCodeRaised(error)
        recorder.unasked.add(own.operation(name))
        if failure is None:
            own.succeeded(name, since_ns, since_ns, now_ns, length=len(payload), response=payload)
        else:
            own.failed(name, since_ns, since_ns, now_ns, failure)


class WebSocketMessagesUser(WebSocketUser):
    """An abstract user for a custom WebSocket protocol, with requests and messages that the server pushes.

    Set `host`, and define `encode` and `reply_to`. If replies carry no request id, set `has_ids = False`. Tasks call
    `self.client.request`, `send` or `listen`.
    """

    abstract = True
    client_class: ClassVar[type[Client]] = WebSocketMessagesClient
    client: WebSocketMessagesClient

    #: Whether replies carry their request's id. If not, each reply answers the oldest waiting request.
    has_ids: ClassVar[bool] = True
    #: Messages that are sent whenever a connection opens, before all others.
    subscriptions: ClassVar[Sequence[Any]] = ()

    def encode(self, request_id: int, message: Any) -> str | bytes:
        """Return the message to send: a str for text, bytes for binary. By default it is `message` itself.

        `request_id` is a unique number below 2**53, which `reply_to` must find in the reply.
        """
        payload: str | bytes = message
        return payload

    def reply_to(self, received: str | bytes) -> Any:
        """Return the id of the request that `received` answers, or None for a message that the server pushed.

        With `has_ids = False`, return whether the message is a reply; by default every message is one.
        """
        if self.has_ids:
            raise NotImplementedError(f"{type(self).__name__} needs `reply_to`, or `has_ids = False`")
        return True

    def check(self, sent: Any, received: str | bytes) -> str | bool | None:
        """Return "", True or None if `received` is correct. False or a short description is recorded as a violation.

        `sent` is the request's message before encoding, or None for a pushed message. By default all are accepted.
        """
        return ""

    def name_of(self, received: str | bytes) -> str:
        """Return the name in the statistics for a message that the server pushed."""
        return "message"

    def sent_at(self, received: str | bytes) -> float | None:
        """Return when the server sent a pushed message, in seconds since the epoch, or None if that is unknown.

        The message's response time is then its delivery time. With None it is the interval since the previous pushed
        message, and is left out of the row `all`.
        """
        return None


def _bytes(payload: str | bytes) -> bytes:
    return payload.encode("utf-8", "surrogatepass") if isinstance(payload, str) else payload

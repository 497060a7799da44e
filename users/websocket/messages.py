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
from collections.abc import Callable, Collection, Sequence
from time import monotonic_ns
from typing import Any, ClassVar, Final, NamedTuple
from weakref import WeakKeyDictionary

from gevent import getcurrent
from gevent.event import Event

from swarmproof.client.base import Client, hurries
from swarmproof.client.calls.answers import Answer
from swarmproof.client.calls.client import CallClient
from swarmproof.client.connections.batched import BatchedConnection
from swarmproof.client.connections.hooks import PushHooks
from swarmproof.client.connections.request_ids import JSON_BITS, SmallIds, json_request_ids, needs_small_ids
from swarmproof.client.connections.session import ProtocolSession
from swarmproof.client.connections.transport import Endpoint
from swarmproof.client.recording.expectations import ANY
from swarmproof.client.recording.failures import (
    RequestFailure,
    ServerError,
)
from swarmproof.core.redaction.sent.collector import SENT
from swarmproof.core.tuples import new_tuple
from swarmproof.load import options
from swarmproof.load.tracking.call_log import OBSERVERS
from swarmproof.load.tracking.recorder import recorder
from swarmproof.protocols.calls.json_rpc import error_object_in
from swarmproof.protocols.calls.messages import UNREADABLE, ErrorReply, Push, as_bytes
from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.records.run.load_kinds import ACCEPTED_ERRORS
from swarmproof.users.websocket.user import WebSocketSession, WebSocketUser

#: The ids of subscriptions: 1, 2, 3. Those of requests begin at a large random number.
_FIRST_SUBSCRIPTION: Final = 1
#: A subscription may be a login that the next message depends on, but need not have an answer with its id.
_SUBSCRIPTION_S: Final = 0.25
_ALL_SUBSCRIPTIONS_S: Final = 0.5
#: By user class, the ids of the subscriptions that have ever been answered. Only a wait for these is the server's time.
_WITH_ANSWERS: Final[WeakKeyDictionary[type, set[int]]] = WeakKeyDictionary()
#: By Locust environment, the request names that have had a reply other than an error.
_WITH_RESULTS: Final[WeakKeyDictionary[Any, set[str]]] = WeakKeyDictionary()
_MAX_NAMES: Final = 10_000

options.offer("depth", "timeout", "connect_deadline")


class Received(NamedTuple):
    """A message that answers a request; `request_id` None: the oldest one."""

    request_id: int | None
    payload: str | bytes


class _ErrorObject(ServerError):
    """A JSON-RPC error. `reply` is the whole message, if the script gets it."""

    reply: str | bytes | None = None


class MessagesSession(WebSocketSession):
    """Separates replies from pushes, which go to `on_own` instead of the connection if that is given."""

    reply_matcher = "reply_to"

    def __init__(
        self, endpoint: Endpoint, user: WebSocketMessagesUser, on_own: Callable[[Any, int], None] | None = None
    ) -> None:
        super().__init__(endpoint)
        self._user = user
        self._on_own = on_own
        self._fault: RemoteProtocolError | None = None
        self._heard_ns = monotonic_ns()
        #: By the id of each subscription, set when a message with that id has come.
        self.answered = {number: Event() for number, _ in enumerate(user.subscriptions, _FIRST_SUBSCRIPTION)}
        self.matches_by_id = user.has_ids
        self.answers_in_order = not user.has_ids

    @property
    def error(self) -> RemoteProtocolError | None:  # type: ignore[override]
        return self._fault or self._ws.error

    def read(self, payload: str | bytes) -> Received | Push | None:
        if self._fault is not None:
            return None
        try:
            answered = self._user.reply_to(payload)
        except UNREADABLE as fault:
            self._fault = RemoteProtocolError("reply_to cannot read it", f"{type(fault).__name__}: {fault}")
            return None
        if not self._user.has_ids:
            if answered:
                return new_tuple(Received, (None, payload))
        elif answered is not None:
            request_id = int(answered) if isinstance(answered, str) and answered.isdecimal() else answered
            if request_id not in self.answered:
                return new_tuple(Received, (request_id, payload))
            self.answered[request_id].set()
            _WITH_ANSWERS.setdefault(type(self._user), set()).add(request_id)
        if self._on_own is None:
            return Push("message", payload, error=error_object_in(payload))
        before_ns, self._heard_ns = self._heard_ns, monotonic_ns()
        self._on_own(payload, before_ns)
        return None

    def example(self, reply: Received) -> bytes:
        return as_bytes(reply.payload)


class WebSocketMessagesClient(CallClient):
    """`self.client` of a `WebSocketMessagesUser`, with `request`, `send`, `listen` and `pushes`."""

    has_streams = True
    request_type = "websocket"
    ids = json_request_ids

    def __init__(self, user: WebSocketMessagesUser, endpoint: Endpoint) -> None:
        if needs_small_ids(user):
            self.ids = SmallIds()  # type: ignore[misc]
        # Without ids, a request that is withdrawn before it leaves would still take the next reply.
        if hurries(user) and user.has_ids and not endpoint.compression:
            self.connection_class = BatchedConnection
        super().__init__(user, endpoint)
        self._has_check = type(user).check is not WebSocketMessagesUser.check
        self.has_sent_at = True
        self._with_results = _WITH_RESULTS.setdefault(user.environment, set())

    def request(
        self,
        message: Any,
        name: str = "request",
        *,
        expect: Any = ANY,
        allow_errors: Collection[int | str] = (),
        answer: Answer | None = None,
        stream: bool = False,
    ) -> Any:
        """Send `message` through the user's `encode` and return the reply, or None after recording a failure.

        The reply is a str for a text message and bytes for a binary one. A JSON-RPC error is a failure, but is
        returned too unless `check` rejects it. `name` is the request's name in the statistics. `expect` and
        `allow_errors` are as for `JsonRpcUser`.
        With `answer`, the request lasts until that push comes, and returns its payload.
        With `stream`, replies after the first are pushes, which `replies` iterates over.
        """
        if answer is not None or stream:
            return self.perform_long(name, message, answer, stream=stream, expect=expect, allow_errors=allow_errors)
        reply = self._request(name, message, 0, expect, allow_errors)
        if reply is None:
            return self.last_failure.reply if isinstance(self.last_failure, _ErrorObject) else None
        payload: str | bytes = reply.payload
        return payload

    def send(self, message: Any, name: str = "send", *, answer: Answer | None = None) -> Any:
        """Send a message that gets no reply, and record it as `name`. Returns whether it could be sent.

        With `answer`, the request lasts until that push comes, and returns its payload.
        Its default name is then "request", which keeps it apart from mere sends.
        """
        if answer is not None:
            return self.perform_long("request" if name == "send" else name, message, answer, has_reply=False)
        return self.post(name, message)

    @property
    def has_setup(self) -> bool:
        return bool(self.user.subscriptions) or super().has_setup

    def set_up(self) -> None:
        session: Any = self.connection.session
        deadline = time.monotonic() + _ALL_SUBSCRIPTIONS_S
        for (request_id, answered), message in zip(session.answered.items(), self.user.subscriptions, strict=False):
            self.connection.send(self._frame(request_id, message))
            if (wait_s := min(_SUBSCRIPTION_S, deadline - time.monotonic())) > 0:
                began_ns = monotonic_ns()
                self.connection.wait_for(answered, wait_s)
                if request_id not in _WITH_ANSWERS.get(type(self.user), ()):
                    self.connector.pauses_ns += ((began_ns, monotonic_ns()),)
        super().set_up()

    def _session(self) -> ProtocolSession:
        return MessagesSession(self.connection.endpoint, self.user)

    def _encode(self, request_id: int, request: Any) -> tuple[int, bytes, Any]:
        return request_id, self._frame(request_id, request), request

    def _frame(self, request_id: int, message: Any) -> bytes:
        session: Any = self.connection.session
        payload = self.user.encode(request_id, message)
        if SENT.is_on:
            SENT.note_data(payload)
            if not isinstance(payload, str):
                SENT.note_data(message)
        frame: bytes = session.frame(payload)
        return frame

    def _check_result(self, name: str, reply: Any, sent: Any, expect: Any) -> RequestFailure | None:
        if type(reply) is ErrorReply:  # a pushed answer
            return ServerError.of(reply)
        if (error := error_object_in(reply.payload)) is not None:
            return self._check_error(name, sent, reply.payload, error)
        if name not in self._with_results and len(self._with_results) < _MAX_NAMES:
            self._with_results.add(name)
        return super()._check_result(name, reply, sent, expect)

    def _check_error(self, name: str, sent: Any, received: str | bytes, error: ErrorReply) -> RequestFailure:
        """An error is no violation, whatever `check` makes of it."""
        failure = _ErrorObject(error.message, error.code, error.payload)
        classified, is_accepted = self.classify_error(failure, sent, received)
        if not is_accepted:
            return classified
        failure.reply = received
        # Before `allow_errors`, a script tested an error with a request of its own whose `check` accepts it.
        needs_result = name in self._with_results or self.connector.is_direct or getcurrent() in OBSERVERS
        if self._has_check and not needs_result:
            failure.is_allowed = True
            operation = self.recording.operation(name)
            recorder.evidence.observe(ACCEPTED_ERRORS, operation, f"check accepted {failure} as the reply to {name}")
        return failure

    def as_push(self, name: str, reply: Any) -> Push:
        return Push(name, reply.payload, stream=reply.request_id, error=error_object_in(reply.payload))

    def row_of(self, push: Push) -> str:
        if push.stream is not None:
            return super().row_of(push)
        if push.error is None:
            push.name = self.user.name_of(push.payload)
        return push.name

    def handle_push(self, row: str, push: Push) -> RequestFailure | None:
        return self._run_check(row, None, push.payload) or super().handle_push(row, push)


class WebSocketMessagesUser(PushHooks, WebSocketUser):
    """An abstract user for a custom WebSocket protocol, with requests and messages that the server pushes.

    Set `host`, and define `encode` and `reply_to`. If replies carry no request id, set `has_ids = False`. Tasks call
    `self.client.request`, `send` or `listen`.
    """

    abstract = True
    client_class: ClassVar[type[Client]] = WebSocketMessagesClient
    client: WebSocketMessagesClient

    #: Whether replies carry their request's id. If not, each reply answers the oldest waiting request.
    has_ids: ClassVar[bool] = True
    #: How many bits of an id the server keeps. With fewer than 53, ids are unique only within their connection.
    id_bits: ClassVar[int] = JSON_BITS
    #: Messages that are sent whenever a connection opens, before `on_connect`.
    subscriptions: ClassVar[Sequence[Any]] = ()

    def encode(self, request_id: int, message: Any) -> str | bytes:
        """Return the message to send: a str for text, bytes for binary. By default it is `message` itself.

        `request_id` is a number that fits into `id_bits`, which `reply_to` must find in the reply.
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
        If a reply reports an error, raise `ServerError`, or `NotDone` if the request certainly had no effect.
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

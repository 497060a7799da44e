"""Bring your own protocol: a codec, and a user that speaks it.

    class LineCodec:                                   # sans-I/O, a dozen lines
        error = None

        def encode(self, request_id, payload) -> bytes: ...
        def receive_data(self, data) -> list[Reply]: ...

    class LineUser(FramedUser):
        codec = LineCodec
        host = "tcp://127.0.0.1:7000"

        @task
        def ask(self):
            self.client.request(b"hello")              # None when it failed; otherwise the reply's payload

That is all: connecting, `--depth`, timeouts, checks, histograms and failures come with it. A codec is made anew
for each connection, so it may keep what a connection needs. A protocol that names no request gives replies with
`request_id` None; they are matched by their order (say `matches_by_id = False` in the codec).

By default a reply must equal the request's payload. Another rule goes into the user's `check`.
"""

from collections.abc import Collection, Sequence
from typing import Any, ClassVar, Final, Protocol

from swarmproof.client.base import Client, first_difference
from swarmproof.client.calls.answers import Answer
from swarmproof.client.calls.client import CallClient
from swarmproof.client.connections.hooks import PushHooks
from swarmproof.client.connections.request_ids import JSON_BITS, SmallIds, json_request_ids, needs_small_ids
from swarmproof.client.connections.session import CodecSession, ProtocolSession
from swarmproof.client.connections.transport import Endpoint
from swarmproof.client.engine.connection import EngineConnection
from swarmproof.client.engine.state import EngineRequest
from swarmproof.client.recording.expectations import ANY
from swarmproof.client.recording.failures import RequestFailure, ServerError
from swarmproof.client.user import ProtocolUser
from swarmproof.core.redaction.sent.collector import SENT
from swarmproof.load import options
from swarmproof.protocols.calls.messages import NO_REQUEST, UNREADABLE, ErrorReply, Push, as_bytes
from swarmproof.protocols.errors import RemoteProtocolError

options.offer("payload_bytes", "depth", "timeout", "connect_deadline", "engine", "tls_ca")


#: A codec keeps an unfinished message in memory, and a server that never ends one must not exhaust that.
MAX_MESSAGE_BYTES: Final = 64 << 20
#: A codec that returns ids has done so after this many requests.
_MAX_EARLY_IDS: Final = 64


class _ReplyWithoutId(Push):
    """How codecs returned a push before `Push` existed. The user's `check` gets it."""


class FrameCodec(Protocol):
    """The methods of a custom codec. It may also have `error`, `receive_eof()` and `matches_by_id`."""

    def encode(self, request_id: int, payload: Any) -> bytes:
        """Return the bytes of one request. `request_id` fits into the user's `id_bits`."""
        ...

    def receive_data(self, data: bytes) -> Sequence[Any]:
        """Return a `Reply`, `ErrorReply`, `Refusal` or `Push` for each complete message, and keep the rest."""
        ...


class FramedSession(CodecSession):
    """A codec that somebody else wrote: it may raise on bytes that it does not expect."""

    def __init__(self, codec: Any, limit_bytes: int = MAX_MESSAGE_BYTES, *, checks_pushes: bool = False) -> None:
        super().__init__(codec)
        self.matches_by_id = getattr(codec, "matches_by_id", True)
        self._fault: RemoteProtocolError | None = None
        self._limit_bytes, self._unfinished_bytes = limit_bytes, 0
        self._checks_pushes = checks_pushes and self.matches_by_id
        self._has_seen_id = False
        #: The first requests. Until a reply has had an id, a push may be mistaken for the answer to one of them.
        self._early_ids: list[int] = []
        self.collects_ids = self._checks_pushes
        self._replies_without_id = 0
        self.receive_data = self._receive_guarded  # type: ignore[method-assign]

    def _receive_guarded(self, data: bytes) -> Sequence[Any]:
        try:
            replies: Sequence[Any] = self.codec.receive_data(data)
            if type(replies) is not list:
                replies = list(replies or ())
        except RemoteProtocolError as fault:
            self._fault = fault
        except UNREADABLE as fault:
            self._fault = RemoteProtocolError("the codec cannot read it", f"{type(fault).__name__}: {fault}")
        else:
            if replies:
                self._unfinished_bytes = 0
                return self._classify(replies) if self._checks_pushes else replies
            self._unfinished_bytes += len(data)
            if self._unfinished_bytes > self._limit_bytes:
                self._fault = RemoteProtocolError(f"the codec found no message in {self._limit_bytes >> 20} MiB")
        return []

    def _classify(self, replies: Sequence[Any]) -> Sequence[Any]:
        """Among replies with ids, one without cannot be taken for the answer to the oldest request."""
        if not self._has_seen_id:
            ids = [reply.request_id for reply in replies if reply.request_id is not NO_REQUEST]
            if ids.count(None) == len(ids):
                self._replies_without_id += len(ids)
                return replies
            self._has_seen_id, self.collects_ids = True, False
            del self._early_ids[self._replies_without_id :]
        return [
            _ReplyWithoutId("message", reply.payload)
            if reply.request_id is None and not isinstance(reply, ErrorReply)
            else reply
            for reply in replies
        ]

    def note_request(self, request_id: int) -> None:
        self._early_ids.append(request_id)
        self.collects_ids = len(self._early_ids) < _MAX_EARLY_IDS

    def speaks_unasked(self, reply: Any) -> bool:
        """The real reply to a request that was given a push is no duplicate."""
        if is_displaced := reply.request_id in self._early_ids:
            self._early_ids.remove(reply.request_id)
        return is_displaced

    @property
    def error(self) -> RemoteProtocolError | None:  # type: ignore[override]
        error: RemoteProtocolError | None = self._fault or getattr(self.codec, "error", None)
        return error

    def example(self, reply: Any) -> bytes:
        return as_bytes(reply.payload)


class FramedClient(CallClient):
    """`self.client` of a `FramedUser`, with `request`, `send`, `listen` and `pushes`."""

    has_streams = True
    ids = json_request_ids

    def __init__(self, user: FramedUser, endpoint: Endpoint) -> None:
        self.request_type = user.protocol_name  # type: ignore[misc]
        if needs_small_ids(user):
            self.ids = SmallIds()  # type: ignore[misc]
        super().__init__(user, endpoint._replace(max_message_bytes=MAX_MESSAGE_BYTES))
        self._has_check = type(user).check is not FramedUser.check

    def request(
        self,
        payload: Any,
        name: str = "request",
        *,
        expect: Any = ANY,
        allow_errors: Collection[int | str] = (),
        answer: Answer | None = None,
        stream: bool = False,
    ) -> Any | None:
        """Send `payload` and return the reply's payload, or None if the request or the user's `check` failed.

        `name` is the request's name in the statistics. A failure is recorded, not raised, and kept in `last_failure`.
        `expect` and `allow_errors` are as for `JsonRpcUser`; `expect` replaces the default check for an echo.
        With `answer`, the request lasts until that push comes, and returns its payload.
        With `stream`, replies after the first are pushes, which `replies` iterates over.
        """
        if answer is not None or stream:
            return self.perform_long(name, payload, answer, stream=stream, expect=expect, allow_errors=allow_errors)
        length = len(payload) if isinstance(payload, (bytes, str)) else 0
        reply = self._request(name, payload, length, expect, allow_errors)
        return None if reply is None else reply.payload

    def send(self, payload: Any, name: str = "send", *, answer: Answer | None = None) -> Any:
        """Send a message that gets no reply, and record it as `name`. Returns whether it could be sent.

        With `answer`, the request lasts until that push comes, and returns its payload.
        Its default name is then "request", which keeps it apart from mere sends.
        """
        if answer is not None:
            return self.perform_long("request" if name == "send" else name, payload, answer, has_reply=False)
        return self.post(name, payload)

    def _session(self) -> ProtocolSession:
        limit_bytes = self.connection.endpoint.max_message_bytes
        return FramedSession(self.user.codec(), limit_bytes, checks_pushes=self._has_check)

    def _encode(self, request_id: int, request: Any) -> tuple[Any, bytes, Any]:
        session: Any = self.connection.session
        if type(session) is FramedSession and session.collects_ids:
            session.note_request(request_id)
        data = session.codec.encode(request_id, request)
        if SENT.is_on:
            SENT.note_data(request)
            SENT.note(bytes(data))  # the codec may add a login
        return request_id, data, request

    def _check(self, name: str, reply: Any, expected: Any) -> RequestFailure | None:
        if isinstance(reply, ErrorReply):
            return ServerError.of(reply)
        # A list of what was stored is never an echo.
        return (
            self._run_check(name, expected, reply.payload) if self._has_check or not self.connector.is_reader else None
        )

    def _example(self, sent: Any) -> bytes:
        return b"" if sent is None or self.connector.is_direct else as_bytes(sent)

    def handle_push(self, row: str, push: Push) -> RequestFailure | None:
        failure = self._run_check(row, None, push.payload) if isinstance(push, _ReplyWithoutId) else None
        return failure or super().handle_push(row, push)


class FramedEngineConnection(EngineConnection):
    """Engine mode (`--engine`): sends what the user's `next_payload` gives, under the user's `request_name`."""

    __slots__ = ()

    def next_request(self, intended_ns: int) -> EngineRequest:
        user = self.client.user
        payload = user.next_payload()
        length = len(payload) if isinstance(payload, (bytes, str)) else 0
        return EngineRequest(user.request_name, payload, length, intended_ns)


class FramedUser(PushHooks, ProtocolUser):
    """An abstract user for a custom TCP protocol. Set `codec` and `host`, and call `self.client.request` in tasks.

        class LineUser(FramedUser):
            codec = LineCodec  # has encode(request_id, payload) and receive_data(data)
            host = "tcp://127.0.0.1:7000"

            @task
            def ask(self):
                self.client.request(b"hello")

    By default a reply must equal its request's payload; override `check` for another rule.
    """

    abstract = True
    schemes = ("tcp", "tls")
    client_class: ClassVar[type[Client]] = FramedClient
    client: FramedClient

    #: Class (or factory) of a FrameCodec; called for each connection.
    codec: ClassVar[Any]
    #: How many bits of an id the server keeps. With fewer than 53, ids are unique only within their connection.
    id_bits: ClassVar[int] = JSON_BITS
    #: The requests' name in the statistics with `--engine`.
    request_name: ClassVar[str] = "request"
    #: Locust's "type" column and the first word of the operations' names.
    protocol_name: ClassVar[str] = "framed"

    def next_payload(self) -> Any:
        """Override this to support `--engine`: return the next payload, which is sent instead of running tasks."""
        raise NotImplementedError

    def engine_connection_class(self) -> type[EngineConnection] | None:
        return None if type(self).next_payload is FramedUser.next_payload else FramedEngineConnection

    def check(self, sent: Any, received: Any) -> str | bool | None:
        """Return "" if the payload `received` is a correct reply to `sent`, otherwise a short description of the error.

        True and None also mean correct, and False wrong. An error is recorded as a protocol violation. A failed
        `assert` also fails the request. Both make the run invalid. By default the two payloads must be equal.
        If the reply reports an error, raise `ServerError`, or `NotDone` if the request certainly had no effect.
        """
        if sent == received:
            return ""
        return first_difference(as_bytes(sent), as_bytes(received))

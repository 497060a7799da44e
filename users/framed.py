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

import struct
from collections.abc import Sequence
from typing import Any, ClassVar, Final, NamedTuple, Protocol

from swarmproof.load import options
from swarmproof.load.client import Client, first_difference
from swarmproof.load.connections.request_ids import json_request_ids
from swarmproof.load.connections.session import CodecSession, Session
from swarmproof.load.connections.transport import Endpoint
from swarmproof.load.engine.connection import EngineConnection
from swarmproof.load.engine.state import Request
from swarmproof.load.recording._check_answers import error_in
from swarmproof.load.recording.failures import RequestFailure
from swarmproof.load.user import ProtocolUser
from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.records.violations import PAYLOAD

options.offer("payload_bytes", "depth", "timeout", "connect_deadline", "engine")


class Reply(NamedTuple):
    """One decoded reply, as a codec's `receive_data` returns it.

    `request_id` is the id that `encode` was given for the request, or None to answer the oldest waiting request.
    `payload` is passed to the user's `check` and returned by `client.request`.
    """

    request_id: Any
    payload: Any


class FrameCodec(Protocol):
    """The methods of a custom codec. It may also have `error`, `receive_eof()` and `matches_by_id`."""

    def encode(self, request_id: int, payload: Any) -> bytes:
        """Return the bytes of one request. `request_id` is unique and below 2**53, so that it is exact in JSON."""
        ...

    def receive_data(self, data: bytes) -> Sequence[Any]:
        """Return a `Reply` for each reply that `data` completes, and keep any incomplete rest for the next call."""
        ...


# What a codec raises on bytes that it does not expect. Anything else is a mistake in the codec itself.
UNREADABLE: Final = (ValueError, LookupError, EOFError, struct.error)


class FramedSession(CodecSession):
    """A codec that somebody else wrote: it may raise on bytes that it does not expect."""

    def __init__(self, codec: Any) -> None:
        super().__init__(codec)
        self.matches_by_id = getattr(codec, "matches_by_id", True)
        self._fault: RemoteProtocolError | None = None
        self.receive_data = self._receive_guarded  # type: ignore[method-assign]

    def _receive_guarded(self, data: bytes) -> Sequence[Any]:
        try:
            replies: Sequence[Any] = self.codec.receive_data(data)
        except RemoteProtocolError as fault:
            self._fault = fault
        except UNREADABLE as fault:
            self._fault = RemoteProtocolError("the codec cannot read it", f"{type(fault).__name__}: {fault}")
        else:
            return replies
        return []

    @property
    def error(self) -> RemoteProtocolError | None:  # type: ignore[override]
        error: RemoteProtocolError | None = self._fault or getattr(self.codec, "error", None)
        return error

    def example(self, reply: Any) -> bytes:
        return _bytes(reply.payload)


class FramedClient(Client):
    """`self.client` of a `FramedUser`: `request` sends a payload through the codec and checks the reply."""

    ids = json_request_ids

    def __init__(self, user: "FramedUser", endpoint: Endpoint) -> None:
        self.request_type = user.protocol_name  # type: ignore[misc]
        super().__init__(user, endpoint)

    def request(self, payload: Any, name: str = "request") -> Any | None:
        """Send `payload` and return the reply's payload, or None if the request or the user's `check` failed.

        `name` is the request's name in the statistics. A failure is recorded, not raised.
        """
        reply = self.perform(name, payload, len(payload) if isinstance(payload, (bytes, str)) else 0)
        return None if reply is None else reply.payload

    def _session(self) -> Session:
        return FramedSession(self.user.codec())

    def _encode(self, request_id: int, request: Any) -> tuple[Any, bytes, Any]:
        session: Any = self.connection.session
        return request_id, session.codec.encode(request_id, request), request

    def _check(self, name: str, reply: Any, expected: Any) -> RequestFailure | None:
        wrong = error_in(self.user.check(expected, reply.payload))
        if not wrong:
            return None
        return self._violation(PAYLOAD, name, _bytes(expected), _bytes(reply.payload), wrong)


class FramedEngineConnection(EngineConnection):
    """Engine mode (`--engine`): sends what the user's `next_payload` gives, under the user's `request_name`."""

    __slots__ = ()

    def next_request(self, intended_ns: int) -> Request:
        user = self.client.user
        payload = user.next_payload()
        length = len(payload) if isinstance(payload, (bytes, str)) else 0
        return Request(user.request_name, payload, length, intended_ns)


class FramedUser(ProtocolUser):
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
    client_class: ClassVar[type[Client]] = FramedClient
    client: FramedClient

    #: Class (or factory) of a FrameCodec; called for each connection.
    codec: ClassVar[Any]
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
        """
        if sent == received:
            return ""
        return first_difference(_bytes(sent), _bytes(received))


def _bytes(payload: Any) -> bytes:
    if isinstance(payload, str):
        return payload.encode("utf-8", "surrogatepass")
    return bytes(payload) if isinstance(payload, (bytes, bytearray, memoryview)) else repr(payload).encode()

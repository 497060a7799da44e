"""What the WebSocket users share: a session around the sans-I/O protocol, options, and the address of a ws:// host."""

import logging
from collections.abc import Callable, Sequence
from time import monotonic_ns
from typing import Any, ClassVar, Final

from websockets.frames import CloseCode

from swarmproof.client.base import BaseClient
from swarmproof.client.connections.session import ProtocolSession
from swarmproof.client.connections.transport import Endpoint
from swarmproof.client.recording.failures import ConnectionLost
from swarmproof.client.user import ProtocolUser, endpoint_of, with_tls
from swarmproof.core.network.addresses import Host
from swarmproof.load import options
from swarmproof.load.options.checks import parse_interval_s
from swarmproof.load.options.handshake import parse_headers, parse_subprotocols
from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.protocols.websocket import (
    CLIENT_FRAMES,
    FIN_BINARY,
    FIN_TEXT,
    MAX_MESSAGE_BYTES,
    Binary,
    Closed,
    Opened,
    Pong,
    Text,
    WebSocketClient,
)
from swarmproof.users.websocket.keepalive import Keepalive

logger = logging.getLogger(__name__)

NOT_OPEN: Final = "websocket is not open"
# The largest frame that any of the dialects allows (tool calls).
MAX_PAYLOAD_BYTES: Final = 32 * 1024 * 1024

options.offer("tls_ca", "headers", "subprotocols", "compression", "max_message_bytes", "keepalive")
options.carry_payloads_of(MAX_PAYLOAD_BYTES)

_uncompressed: set[str] = set()  # addresses that were told of already


def uri_of(endpoint: Endpoint) -> str:
    """The ws:// or wss:// address of an endpoint."""
    return f"{'wss' if endpoint.tls else 'ws'}://{endpoint.address}{endpoint.path or '/'}"


class WebSocketSession(ProtocolSession):
    """One WebSocket connection: handshake, messages, pongs, close. A subclass reads messages as replies."""

    def __init__(self, endpoint: Endpoint) -> None:
        self._ws = WebSocketClient(
            uri_of(endpoint),
            endpoint.headers,
            subprotocols=endpoint.subprotocols or None,
            max_size=endpoint.max_message_bytes,
            compression=endpoint.compression,
        )
        self._wants_compression = endpoint.compression
        self._address = endpoint.address
        self.ready = False
        self._receive = self._ws.receive_data
        self._has_chatter = False
        self._pongs_due: dict[bytes, Callable[[int], None]] = {}

    @property
    def error(self) -> RemoteProtocolError | None:  # type: ignore[override]
        return self._ws.error

    @property
    def error_source(self) -> Any:
        return self._ws if type(self).error is WebSocketSession.error else self

    def read(self, payload: str | bytes) -> Any:
        """A text (str) or binary (bytes) message as a reply with a `request_id`, or None to skip it."""
        raise NotImplementedError

    def receive_data(self, data: bytes) -> Sequence[Any]:
        replies = []
        for event in self._receive(data):
            if isinstance(event, (Text, Binary)):
                if (reply := self.read(event.data)) is not None:
                    replies.append(reply)
            else:
                self._has_chatter = True
                if isinstance(event, Opened):
                    self._on_opened()
                    self.ready = True
                elif isinstance(event, Pong):
                    self._take_pong(event)
                elif isinstance(event, Closed) and not self.finished:
                    self.note_close(event)
        return replies

    def note_close(self, closed: Closed) -> None:
        """End the session with the server's close code and reason."""
        self.finished, self.close_code, self.close_reason = self.describe_close(closed), closed.code, closed.reason
        self.is_overloaded = self.means_overload(closed)

    def means_overload(self, closed: Closed) -> bool:
        """Whether the server closes because of its rate limit or its capacity."""
        return closed.code == CloseCode.TRY_AGAIN_LATER

    def describe_close(self, closed: Closed) -> str:
        """Return the failure text for the requests that a close interrupts."""
        return f"websocket closed by server with code {closed.code}"

    def _on_opened(self) -> None:
        if self._wants_compression and not self._ws.compressed and self._address not in _uncompressed:
            _uncompressed.add(self._address)
            logger.warning("%s does not support permessage-deflate: messages are sent uncompressed", self._address)

    def _take_pong(self, pong: Pong) -> bool:
        """Whether this answers one of `ping`."""
        heard = self._pongs_due.pop(pong.data, None)
        if heard is not None:
            heard(monotonic_ns())
        return heard is not None

    def ping(self, payload: bytes, heard: Callable[[int], None] | None = None) -> bytes:
        """The bytes of a ping; `heard` is told when (monotonic ns) its pong has come."""
        self._must_be_open()
        if heard is not None:
            self._pongs_due[payload] = heard
        self._ws.send_ping(payload)
        return b"".join(self._ws.data_to_send())

    def receive_eof(self) -> None:
        for event in self._ws.receive_eof() or ():
            if isinstance(event, Closed) and not self.finished:
                self.note_close(event)

    def frame(self, payload: str | bytes) -> bytes:
        """The bytes of one message: text for str, binary for bytes.

        Raises ConnectionLost when the server said goodbye before this greenlet had its turn.
        """
        ws = self._ws
        if ws.between_messages and not self._has_chatter:
            if type(payload) is bytes:
                return CLIENT_FRAMES.frame(FIN_BINARY, payload)
            if type(payload) is str and payload.isascii():
                return CLIENT_FRAMES.frame(FIN_TEXT, payload.encode())
        self._must_be_open()
        if isinstance(payload, str):
            ws.send_text(payload)
        else:
            ws.send_binary(payload)
        pieces = ws.data_to_send()
        return pieces[0] if len(pieces) == 1 else b"".join(pieces)

    def _must_be_open(self) -> None:
        if not self._ws.open:
            failure = ConnectionLost(self.finished or NOT_OPEN)
            failure.is_overload = self.is_overloaded
            raise failure

    def opening(self) -> bytes:
        return b"".join(self._ws.data_to_send())

    def output(self) -> bytes:
        if not self._has_chatter:
            return b""
        self._has_chatter = False
        return b"".join(self._ws.data_to_send())

    def closing(self) -> bytes:
        self.is_leaving = True
        if not self._ws.open:  # not yet, or goodbye was said already
            return b""
        self._ws.send_close()
        return b"".join(self._ws.data_to_send())


def with_handshake(endpoint: Endpoint, parsed_options: Any) -> Endpoint:
    """The endpoint with what the options say about TLS and the handshake. Raises OptionMistake."""
    return with_tls(endpoint, parsed_options)._replace(
        headers=parse_headers(options.value(parsed_options, "headers")),
        subprotocols=parse_subprotocols(options.value(parsed_options, "subprotocols")),
        compression=options.value(parsed_options, "compression"),
    )


class WebSocketUser(ProtocolUser):
    """The base of users with a ws:// or wss:// host. It adds `--headers`, `--compression`, `--keepalive` and more."""

    abstract = True
    schemes: ClassVar[tuple[str, ...]] = ("ws", "wss")
    #: The default of `--max-message-bytes`.
    default_message_bytes: ClassVar[int] = MAX_MESSAGE_BYTES
    #: The size limit of a message that this user sends, and how much of such a message is not payload.
    max_sent_bytes: ClassVar[int] = MAX_PAYLOAD_BYTES
    overhead_bytes: ClassVar[int] = 0

    def _make_client(self, target: Host) -> BaseClient:
        parsed = self.environment.parsed_options
        self.__keepalive_s = parse_interval_s(options.value(parsed, "keepalive"))
        endpoint = with_handshake(endpoint_of(target), parsed)
        return self.client_class(self, endpoint._replace(max_message_bytes=self.message_limit_bytes(parsed)))

    def message_limit_bytes(self, parsed_options: Any) -> int:
        """Return the size of the largest message accepted from the server: `--max-message-bytes` or its default."""
        given: int = options.value(parsed_options, "max_message_bytes")
        return given or self.default_message_bytes

    def payload_bytes(self, parsed_options: Any) -> int:
        """Return `--payload-bytes`. Raises OptionMistake if such a payload would not fit into a message."""
        limit_bytes = self.message_limit_bytes(parsed_options)
        most = min(limit_bytes, self.max_sent_bytes) - self.overhead_bytes
        why = f", the most that fits in --max-message-bytes {limit_bytes}" if limit_bytes < self.max_sent_bytes else ""
        return options.payload_bytes(parsed_options, most, why)

    def run(self) -> None:  # type: ignore[misc]  # as ProtocolUser's
        if self.client is None or not self.__keepalive_s:
            super().run()
            return
        keepalive = Keepalive(self.client, self.__keepalive_s)
        keepalive.start()
        try:
            super().run()
        finally:
            keepalive.stop()

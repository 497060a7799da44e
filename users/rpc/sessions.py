"""Carries the messages of a `MessageCodec` over WebSocket or over a byte stream."""

from collections.abc import Sequence
from typing import Any, Final

from swarmproof.load.connections.session import Session
from swarmproof.load.connections.transport import Endpoint
from swarmproof.load.recording.servers_words import servers_words
from swarmproof.protocols.calls.codec import MessageCodec
from swarmproof.protocols.calls.framing import Framing
from swarmproof.protocols.calls.messages import Message, as_bytes
from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.protocols.frames import TRUNCATED
from swarmproof.protocols.websocket_events import MESSAGE_TOO_BIG
from swarmproof.users.websocket.user import WebSocketSession

#: The limit is the client's, so exceeding it is no violation.
TOO_LARGE: Final = "a message was larger than --max-message-bytes"


class _DecodingSession(Session):
    """What both transports do with whole messages."""

    # Real servers work on calls concurrently, so one that outlasts the timeout may only be slow.
    answers_always = False
    names_requests = True
    codec: MessageCodec
    _fault: RemoteProtocolError | None = None

    def _decode(self, data: bytes, is_text: bool) -> Message | None:
        if self._fault is not None:
            return None
        try:
            message = self.codec.decode(data, is_text)
        except RemoteProtocolError as fault:
            self._fault = fault
            return None
        if self.codec.finished and not self.finished:
            self.finished = servers_words(self.codec.finished)
        return message

    def pack(self, message: bytes | list[bytes]) -> bytes:
        """Return the bytes that carry a result of `MessageCodec.encode`."""
        raise NotImplementedError

    def _take_outbox(self) -> bytes:
        data = b"".join(map(self.pack, self.codec.outbox))
        self.codec.outbox.clear()
        return data

    def example(self, reply: Any) -> bytes:
        return as_bytes(reply.payload)


class WebSocketRpcSession(_DecodingSession, WebSocketSession):
    """Each WebSocket message is one message of the codec."""

    def __init__(self, endpoint: Endpoint, codec: MessageCodec) -> None:
        super().__init__(endpoint)
        self.codec = codec
        self._is_upgraded = False

    @property
    def error(self) -> RemoteProtocolError | None:  # type: ignore[override]
        return None if self.finished is TOO_LARGE else self._fault or self._ws.error

    def _on_opened(self) -> None:
        super()._on_opened()
        self._is_upgraded = True

    def read(self, payload: str | bytes) -> Message | None:
        return self._decode(payload.encode(), True) if isinstance(payload, str) else self._decode(payload, False)

    def receive_data(self, data: bytes) -> Sequence[Any]:
        messages = [message for message in super().receive_data(data) if message is not None]
        self.ready = self._is_upgraded and self.codec.ready
        if self._ws.error is not None and self._ws.error.reason == MESSAGE_TOO_BIG:
            self.finished = TOO_LARGE
        return messages

    def pack(self, message: bytes | list[bytes]) -> bytes:
        self._must_be_open()
        first, *attachments = message if isinstance(message, list) else [message]
        (self._ws.send_text if self.codec.is_text else self._ws.send_binary)(first)
        for attachment in attachments:
            self._ws.send_binary(attachment)
        return b"".join(self._ws.data_to_send())

    def output(self) -> bytes:
        data = super().output()
        return data + self._take_outbox() if self.codec.outbox and self._ws.open else data


class StreamRpcSession(_DecodingSession):
    """A `Framing` finds the codec's messages in a TCP or TLS stream."""

    def __init__(self, endpoint: Endpoint, codec: MessageCodec, framing: Framing) -> None:
        self.codec = codec
        self._framing = framing
        self._limit_bytes = endpoint.max_message_bytes

    @property
    def error(self) -> RemoteProtocolError | None:  # type: ignore[override]
        return self._fault

    def receive_data(self, data: bytes) -> Sequence[Any]:
        messages: list[Message] = []
        try:
            for whole in self._framing.split(data):
                if len(whole) > self._limit_bytes:
                    self.finished = TOO_LARGE
                    break
                if (message := self._decode(whole, self.codec.is_text)) is not None:
                    messages.append(message)
        except RemoteProtocolError as fault:
            self._fault = self._fault or fault
        if len(self._framing.buffer) > self._limit_bytes:
            self.finished = TOO_LARGE
        return messages

    def receive_eof(self) -> None:
        if self._framing.buffer:
            self._fault = RemoteProtocolError(TRUNCATED)

    def pack(self, message: bytes | list[bytes]) -> bytes:
        assert isinstance(message, bytes), "only WebSocket carries attachments"
        return self._framing.frame(message)

    def output(self) -> bytes:
        return self._take_outbox() if self.codec.outbox else b""

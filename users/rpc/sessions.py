"""Carries the messages of a `MessageCodec` over WebSocket or over a byte stream."""

from collections.abc import Sequence
from typing import Any, Final

from swarmproof.client.connections.session import ProtocolSession
from swarmproof.client.connections.transport import Endpoint
from swarmproof.client.recording.servers_words import servers_words
from swarmproof.protocols.calls.codec import MessageCodec
from swarmproof.protocols.calls.framing import Framing
from swarmproof.protocols.calls.messages import Message, as_bytes, with_received
from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.protocols.frames import TRUNCATED
from swarmproof.protocols.json_text import TOO_MANY_DIGITS
from swarmproof.protocols.websocket import CLIENT_FRAMES, FIN_BINARY, FIN_TEXT
from swarmproof.protocols.websocket_events import MESSAGE_TOO_BIG
from swarmproof.users.websocket.user import WebSocketSession

#: The limit is the client's, so exceeding it is no violation.
TOO_LARGE: Final = "a message was larger than --max-message-bytes"

_frame: Final = CLIENT_FRAMES.frame
_AFTER_SHORT_HEAD: Final = slice(2, None)
_AFTER_LONG_HEAD: Final = slice(4, None)


class _DecodingSession(ProtocolSession):
    """What both transports do with whole messages."""

    # Real servers work on calls concurrently, so one that outlasts the timeout may only be slow.
    answers_always = False
    names_requests = True
    codec: MessageCodec
    error: RemoteProtocolError | None = None

    def _decode(self, data: bytes, is_text: bool) -> Message | None:
        if self.error is not None:
            return None
        try:
            message = self.codec.decode(data, is_text)
        except RemoteProtocolError as fault:
            if fault.reason == TOO_MANY_DIGITS:
                self.finished = TOO_MANY_DIGITS
            else:
                self.error = fault
            return None
        if self.codec.finished and not self.finished:
            self.finished = servers_words(self.codec.finished)
        # Secrets can be hidden only in text, so the codec decides how a binary message is shown.
        return with_received(message, data) if is_text else message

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

    #: Whether a message beyond the size limit only ends the connection. Otherwise it is a violation.
    tolerates_large_messages = True

    def __init__(self, endpoint: Endpoint, codec: MessageCodec) -> None:
        super().__init__(endpoint)
        self.codec = codec
        self._is_upgraded = False
        self._first_byte = FIN_TEXT if codec.is_text else FIN_BINARY
        #: Whether the next read can bypass the WebSocket state machine, and the next message too.
        self.is_plain = False

    def _on_opened(self) -> None:
        super()._on_opened()
        self._is_upgraded = True

    def read(self, payload: str | bytes) -> Message | None:
        return self._decode(payload.encode(), True) if isinstance(payload, str) else self._decode(payload, False)

    def only_message(self, data: bytes) -> bytes | None:
        """Return the payload if `data` is one whole frame with a length of 7 or 16 bits, as most reads are."""
        if self.is_plain and 4 < (size := len(data)) <= self._ws.max_size and data[0] == self._first_byte:
            length = data[1]
            if length == size - 2 and length < 126:
                return data[_AFTER_SHORT_HEAD]
            if length == 126 and data[2] * 256 + data[3] == size - 4:
                return data[_AFTER_LONG_HEAD]
        return None

    def receive_data(self, data: bytes) -> Sequence[Any]:
        if (payload := self.only_message(data)) is not None:
            message = self._decode(payload, self.codec.is_text)
            return () if message is None else (message,)
        messages = super().receive_data(data)
        self.ready = self._is_upgraded and self.codec.ready
        self._note_websocket_state()
        return messages

    def receive_eof(self) -> None:
        super().receive_eof()
        self._note_websocket_state()

    def closing(self) -> bytes:
        self.is_plain = False
        return super().closing()

    def _note_websocket_state(self) -> None:
        # A subclass that overrides `read` must see every message.
        self.is_plain = self.ready and self._ws.between_messages and type(self).read is WebSocketRpcSession.read
        if self._ws.error is not None and self._ws.error.reason == MESSAGE_TOO_BIG and self.tolerates_large_messages:
            self.finished = TOO_LARGE
        else:
            self.error = self.error or self._ws.error

    def pack(self, message: bytes | list[bytes]) -> bytes:
        if self.is_plain and type(message) is bytes:
            return _frame(self._first_byte, message)
        self._must_be_open()
        first, *attachments = message if isinstance(message, list) else [message]
        (self._ws.send_text if self.codec.is_text else self._ws.send_binary)(first)
        for attachment in attachments:
            self._ws.send_binary(attachment)
        return b"".join(self._ws.data_to_send())

    def output(self) -> bytes:
        data = super().output() if self._has_chatter else b""
        return data + self._take_outbox() if self.codec.outbox and self._ws.open else data


class StreamRpcSession(_DecodingSession):
    """A `Framing` finds the codec's messages in a TCP or TLS stream."""

    def __init__(self, endpoint: Endpoint, codec: MessageCodec, framing: Framing) -> None:
        self.codec = codec
        self._framing = framing
        self._limit_bytes = endpoint.max_message_bytes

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
            self.error = self.error or fault
        if len(self._framing.buffer) > self._limit_bytes:
            self.finished = TOO_LARGE
        return messages

    def receive_eof(self) -> None:
        if self._framing.buffer:
            self.error = RemoteProtocolError(TRUNCATED)

    def pack(self, message: bytes | list[bytes]) -> bytes:
        assert isinstance(message, bytes), "only WebSocket carries attachments"
        return self._framing.frame(message)

    def output(self) -> bytes:
        return self._take_outbox() if self.codec.outbox else b""

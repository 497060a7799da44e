"""Binary envelopes with other byte orders or field widths than those of `swarmproof.protocols.envelope`."""

import struct
from collections.abc import Mapping
from typing import Final, Literal, NamedTuple

from swarmproof.protocols.envelope import (
    ENVELOPE_TOO_SHORT,
    LENGTH_MISMATCH,
    VERSION,
    Codec,
    Envelope,
    EnvelopeCodec,
    MsgType,
)
from swarmproof.protocols.errors import LocalProtocolError, RemoteProtocolError
from swarmproof.protocols.frames import MAX_FRAME_BYTES, frame_too_large

ByteOrder = Literal["big", "little"]
LAYOUT_FLAGS: Final = "--byte-order, --frame-byte-order and --field-bytes"

#: The possible widths of each field. 0 leaves it out.
_WIDTHS: Final = {
    "frame_len": (2, 4, 8),
    "version": (1, 2, 4, 8),
    "msg_type": (1, 2, 4, 8),
    "request_id": (1, 2, 4, 8),
    "timestamp": (0, 4, 8),
    "payload_len": (0, 2, 4, 8),
}
#: An absent field is packed as b"".
_FORMATS: Final = {0: "0s", 1: "B", 2: "H", 4: "I", 8: "Q"}


class Layout(NamedTuple):
    """The byte orders of the header and of the frame's length, and the width of each field in bytes."""

    byte_order: ByteOrder = "big"
    frame_byte_order: ByteOrder = "big"
    frame_len: int = 4
    version: int = 1
    msg_type: int = 1
    request_id: int = 8
    timestamp: int = 8
    payload_len: int = 4

    @property
    def header(self) -> struct.Struct:
        widths = self.version, self.msg_type, self.request_id, self.timestamp, self.payload_len
        return struct.Struct((">" if self.byte_order == "big" else "<") + "".join(_FORMATS[width] for width in widths))

    @property
    def max_id(self) -> int:
        return _largest(self.request_id)

    @property
    def timestamp_mask(self) -> int:
        """A narrow timestamp holds the low bits of the milliseconds."""
        return _largest(self.timestamp)

    @property
    def max_payload_bytes(self) -> int:
        in_frame = min(MAX_FRAME_BYTES, _largest(self.frame_len)) - self.header.size
        return min(in_frame, _largest(self.payload_len) or in_frame)

    def new_codec(self, codec: Codec = "binary", max_frame_bytes: int = MAX_FRAME_BYTES) -> EnvelopeCodec:
        """Return the codec of one connection. Raises LocalProtocolError."""
        if self == DEFAULT_LAYOUT:
            return EnvelopeCodec(codec, max_frame_bytes)
        if codec != "binary":
            raise LocalProtocolError(f"byte orders and field widths cannot be declared with --codec {codec}")
        return LayoutCodec(self, max_frame_bytes)


DEFAULT_LAYOUT: Final = Layout()


def _largest(width_bytes: int) -> int:
    return (1 << 8 * width_bytes) - 1


def parse_byte_order(text: object) -> ByteOrder:
    """Raises LocalProtocolError."""
    if text not in ("big", "little"):
        raise LocalProtocolError(f"a byte order is big or little, not {text!r}")
    return "big" if text == "big" else "little"


def parse_field_bytes(declared: Mapping[str, int] | str) -> dict[str, int]:
    """Check widths by field, which may be a text such as "request_id=4,timestamp=0". Raises LocalProtocolError."""
    if isinstance(declared, Mapping):
        declared = ",".join(f"{name}={width}" for name, width in declared.items())
    widths: dict[str, int] = {}
    for item in str(declared).split(",") if declared else ():
        name, _, width = map(str.strip, item.partition("="))
        if name not in _WIDTHS:
            raise LocalProtocolError(f"{name!r} is not a field of the envelope; it has {', '.join(_WIDTHS)}")
        if name in widths:
            raise LocalProtocolError(f"the width of {name} is given twice")
        possible = list(map(str, _WIDTHS[name]))
        if width not in possible:
            raise LocalProtocolError(f"{name} has {', '.join(possible[:-1])} or {possible[-1]} bytes, not {width!r}")
        widths[name] = int(width)
    return widths


class LayoutCodec(EnvelopeCodec):
    """An `EnvelopeCodec` for any layout. An absent timestamp reads as 0."""

    __slots__ = ("_header", "_layout", "_max_payload_bytes")

    def __init__(self, layout: Layout, max_frame_bytes: int = MAX_FRAME_BYTES) -> None:
        super().__init__("binary", max_frame_bytes)
        self._layout, self._header, self._max_payload_bytes = layout, layout.header, layout.max_payload_bytes

    def encode(
        self,
        request_id: int,
        payload: bytes,
        msg_type: int = MsgType.ECHO,
        timestamp_ms: int = 0,
        version: int = VERSION,
    ) -> bytes:
        layout, size = self._layout, len(payload)
        if size > self._max_payload_bytes:
            raise LocalProtocolError(f"a payload of {size} bytes exceeds this layout's {self._max_payload_bytes}")
        timestamp = timestamp_ms & layout.timestamp_mask if layout.timestamp else b""
        try:
            header = self._header.pack(version, msg_type, request_id, timestamp, size if layout.payload_len else b"")
        except struct.error as error:
            raise LocalProtocolError(f"envelope field out of range: {error}") from None
        return (len(header) + size).to_bytes(layout.frame_len, layout.frame_byte_order) + header + payload

    def receive_data(self, data: bytes) -> list[Envelope]:
        envelopes: list[Envelope] = []
        if self.error is not None:
            return envelopes
        buffer, start = self._buffer, self._layout.frame_len
        buffer += data
        try:
            while len(buffer) >= start:
                length = int.from_bytes(buffer[:start], self._layout.frame_byte_order)
                if length > self.max_frame_bytes:
                    raise frame_too_large(length, self.max_frame_bytes)
                if len(buffer) < start + length:
                    break
                envelopes.append(self._decode(buffer[start : start + length]))
                del buffer[: start + length]
        except RemoteProtocolError as error:
            self.error = error
            buffer.clear()
        return envelopes

    def _decode(self, body: bytearray) -> Envelope:
        header = self._header
        if len(body) < header.size:
            raise RemoteProtocolError(ENVELOPE_TOO_SHORT, f"{len(body)} bytes, the header has {header.size}")
        version, msg_type, request_id, timestamp, payload_len = header.unpack_from(body)
        if self._layout.payload_len and len(body) != header.size + payload_len:
            detail = f"{len(body)} bytes where the header announces {header.size + payload_len}"
            raise RemoteProtocolError(LENGTH_MISMATCH, detail)
        return Envelope(version, msg_type, request_id, timestamp or 0, bytes(body[header.size :]))

"""The constants and the layout of frames (RFC 9113, sections 4, 6 and 7)."""

from struct import Struct
from typing import Final

from swarmproof.protocols.errors import RemoteProtocolError

PREFACE: Final = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"

DATA, HEADERS, PRIORITY, RST_STREAM, SETTINGS, PUSH_PROMISE, PING, GOAWAY, WINDOW_UPDATE, CONTINUATION = range(10)

END_STREAM: Final = 1
ACK: Final = 1
END_HEADERS: Final = 4
PADDED: Final = 8
HAS_PRIORITY: Final = 32

ENABLE_PUSH, MAX_CONCURRENT_STREAMS, INITIAL_WINDOW_SIZE, MAX_FRAME_SIZE, MAX_HEADER_LIST_SIZE = range(2, 7)

NO_ERROR: Final = 0
PROTOCOL_ERROR: Final = 1
REFUSED_STREAM: Final = 7
CANCEL: Final = 8
_ERROR_NAMES: Final = (
    *("NO_ERROR", "PROTOCOL_ERROR", "INTERNAL_ERROR", "FLOW_CONTROL_ERROR", "SETTINGS_TIMEOUT", "STREAM_CLOSED"),
    *("FRAME_SIZE_ERROR", "REFUSED_STREAM", "CANCEL", "COMPRESSION_ERROR", "CONNECT_ERROR", "ENHANCE_YOUR_CALM"),
    *("INADEQUATE_SECURITY", "HTTP_1_1_REQUIRED"),
)

DEFAULT_WINDOW_BYTES: Final = 65_535
DEFAULT_FRAME_BYTES: Final = 16_384
#: The largest window, and the largest stream id.
MAX_31_BITS: Final = 2**31 - 1

#: The length and the type in one number, then the flags and the stream id.
FRAME_HEAD: Final = Struct(">IBI")
FRAME_HEAD_BYTES: Final = FRAME_HEAD.size
SETTING: Final = Struct(">HI")


def frame(kind: int, flags: int, stream_id: int, payload: bytes = b"") -> bytes:
    return FRAME_HEAD.pack(len(payload) << 8 | kind, flags, stream_id) + payload


def number_frame(kind: int, stream_id: int, number: int) -> bytes:
    """Return a RST_STREAM or WINDOW_UPDATE frame."""
    return frame(kind, 0, stream_id, number.to_bytes(4))


def error_name(code: int) -> str:
    return _ERROR_NAMES[code] if code < len(_ERROR_NAMES) else "an unknown error code"


def violation(detail: str) -> RemoteProtocolError:
    return RemoteProtocolError("invalid HTTP/2 frame", detail)


def unpadded(payload: bytes) -> bytes:
    """Raises RemoteProtocolError."""
    if not payload or payload[0] >= len(payload):
        raise violation("the padding is longer than its frame")
    return payload[1 : len(payload) - payload[0]]

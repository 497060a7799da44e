"""gRPC's layer on HTTP/2, without I/O and without gRPC's libraries: message framing, metadata and statuses."""

import re
import zlib
from base64 import b64decode, b64encode
from collections.abc import Iterable, Mapping
from contextlib import suppress
from functools import lru_cache
from struct import Struct
from typing import Final, NamedTuple
from urllib.parse import unquote_to_bytes

from swarmproof.core.network.grpc_codes import Code
from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.protocols.http2.compression import Field, encode_field, encode_name, encode_value
from swarmproof.protocols.http2.fields import CONNECTION_FIELDS

#: The limit of gRPC's own clients, before and after decompression.
MAX_MESSAGE_BYTES: Final = 4 * 1_048_576
TOO_LARGE: Final = "a message is larger than max_message_bytes"
#: The largest number that `grpc-timeout` can hold.
_MAX_TIMEOUT: Final = 99_999_999

#: For a response without `grpc-status`; any other HTTP status is UNKNOWN.
CODE_OF_HTTP_STATUS: Final = {
    400: Code.INTERNAL,
    401: Code.UNAUTHENTICATED,
    403: Code.PERMISSION_DENIED,
    404: Code.UNIMPLEMENTED,
    **dict.fromkeys((429, 502, 503, 504), Code.UNAVAILABLE),
}
#: By the error code of RST_STREAM; any other is INTERNAL.
CODE_OF_RESET: Final = {7: Code.UNAVAILABLE, 8: Code.CANCELLED, 11: Code.RESOURCE_EXHAUSTED, 12: Code.PERMISSION_DENIED}

_PREFIX: Final = Struct(">BI")
PREFIX_BYTES: Final = _PREFIX.size
_WINDOW_BITS: Final = {b"gzip": 31, b"deflate": 15}
_CODES: Final = {b"%d" % code: code for code in Code}
_TIMEOUT_NAME: Final = encode_name(b"grpc-timeout")
_TIMEOUT_UNITS_NS: Final = ((1_000, b"%du"), (1_000_000, b"%dm"), (10**9, b"%dS"), (3_600 * 10**9, b"%dH"))
_IS_KEY: Final = re.compile(rb"[0-9a-z_.-]+").fullmatch
_IS_TEXT: Final = re.compile(rb"[ -~]*").fullmatch
_IS_PATH: Final = re.compile(r"/[!-~]+").fullmatch
is_grpc_content: Final = re.compile(rb"application/grpc(?:[+;]|\Z)", re.IGNORECASE).match
#: These fields belong to the protocol, and are no metadata.
_RESERVED: Final = CONNECTION_FIELDS | {
    *(b"content-length", b"content-type", b"grpc-accept-encoding", b"grpc-encoding", b"grpc-message", b"grpc-status"),
    *(b"grpc-timeout", b"host", b"te", b"user-agent"),
}


# -- requests -------------------------------------------------------------------------------------------------------


@lru_cache(maxsize=256)  # an intercepted channel asks for every call
def request_head(path: str, authority: str, *, is_tls: bool) -> bytes:
    """Return the header block that all calls of a method begin with. Raises ValueError."""
    if not _IS_PATH(path):
        raise ValueError(f"a gRPC method is written like /package.Service/Method, not {path!r}")
    fields = {
        b":method": b"POST",
        b":scheme": b"https" if is_tls else b"http",
        b":path": path.encode(),
        b":authority": authority.encode(),
        b"te": b"trailers",
        b"content-type": b"application/grpc",
        b"grpc-accept-encoding": b"gzip,deflate",
        b"user-agent": b"grpc-swarmproof",
    }
    return b"".join(encode_field(*field) for field in fields.items())


def timeout_field(timeout_ns: int) -> bytes:
    """Rounded up, so that the server does not give up before the client."""
    for unit_ns, form in _TIMEOUT_UNITS_NS:
        if (count := -(-timeout_ns // unit_ns)) <= _MAX_TIMEOUT:
            return _TIMEOUT_NAME + encode_value(form % count)
    return _TIMEOUT_NAME + encode_value(b"%dH" % _MAX_TIMEOUT)


@lru_cache(maxsize=256)
def _encoded_key(key: str | bytes) -> tuple[bytes, bool]:
    name = key.encode() if isinstance(key, str) else key
    if not _IS_KEY(name):
        raise ValueError(f"the metadata key {key!r:.60} may only have lower-case letters, digits, '_', '.' and '-'")
    if name in _RESERVED:
        raise ValueError(f"the metadata key {key!r} is reserved for the protocol")
    return encode_name(name), name.endswith(b"-bin")


def metadata_fields(metadata: Iterable[tuple[str | bytes, str | bytes]]) -> bytes:
    """Raises TypeError or ValueError, which never show a value: it may be a secret."""
    if isinstance(metadata, Mapping):
        raise TypeError("metadata= takes pairs of a key and a value; pass the items() of a dict")
    fields = []
    for key, given in metadata:
        name, is_binary = _encoded_key(key)
        value = given.encode() if isinstance(given, str) and not is_binary else given
        if not isinstance(value, bytes):
            raise TypeError(f"the value of the metadata key {key!r} must be {'bytes' if is_binary else 'a str'}")
        if not (is_binary or _IS_TEXT(value)):
            raise ValueError(f"the value of the metadata key {key!r} must be printable ASCII, or the key end in -bin")
        fields.append(name + encode_value(b64encode(value).rstrip(b"=") if is_binary else value.strip(b" ")))
    return b"".join(fields)


def frame_message(message: bytes, encoding: bytes = b"") -> bytes:
    """`encoding` is b"gzip", b"deflate" or empty."""
    if encoding:
        message = zlib.compress(message, wbits=_WINDOW_BITS[encoding])
    return _PREFIX.pack(bool(encoding), len(message)) + message


# -- responses ------------------------------------------------------------------------------------------------------


class Compressed(bytes):
    """A message as it arrived. It waits for its reader in this form, whose size flow control bounds."""

    __slots__ = ()

    def expand(self, encoding: bytes, max_bytes: int) -> bytes:
        """Raises RemoteProtocolError."""
        if encoding not in _WINDOW_BITS:
            raise RemoteProtocolError("a message is compressed in an unknown encoding", repr(encoding[:60]))
        decompressor = zlib.decompressobj(_WINDOW_BITS[encoding])
        try:
            message = decompressor.decompress(self, max_bytes + 1)
        except zlib.error as error:
            raise RemoteProtocolError("a message cannot be decompressed", str(error)) from None
        if len(message) > max_bytes:
            raise RemoteProtocolError(TOO_LARGE)
        if not decompressor.eof or decompressor.unused_data:
            raise RemoteProtocolError("a message cannot be decompressed", "its length does not fit its data")
        return message


class MessageReader:
    """Splits the body of a response into messages. It keeps at most one incomplete message of `max_bytes`."""

    __slots__ = ("error", "max_bytes", "rest")

    def __init__(self, max_bytes: int) -> None:
        self.max_bytes = max_bytes
        self.rest: bytearray | None = None
        self.error: RemoteProtocolError | None = None

    def feed(self, chunk: bytes) -> list[bytes]:
        """Return the messages that `chunk` completes. After an `error` there are no further ones."""
        data: bytes | bytearray = chunk
        if self.rest is not None:
            self.rest += chunk
            data = self.rest
        elif self.error is not None:
            return []
        messages: list[bytes] = []
        at, size = 0, len(data)
        while (start := at + PREFIX_BYTES) <= size:
            flag, length = _PREFIX.unpack_from(data, at)
            if flag > 1 or length > self.max_bytes:
                self.error = RemoteProtocolError("a message has an invalid prefix" if flag > 1 else TOO_LARGE)
                at = size
            elif start + length <= size:
                at = start + length
                messages.append(Compressed(data[start:at]) if flag else bytes(data[start:at]))
            else:
                break
        if at == size:
            self.rest = None
        elif at or self.rest is None:
            self.rest = bytearray(data[at:])
        return messages


def status_in(fields: list[Field]) -> tuple[Code, str] | None:
    """Return the code and its message, or None without `grpc-status`. An invalid or ambiguous code is UNKNOWN."""
    found, message = None, b""
    for name, value in fields:
        if name == b"grpc-status":
            found = value if found in (None, value) else b""
        elif name == b"grpc-message":
            message = value
    if found is None:
        return None
    return _CODES.get(found, Code.UNKNOWN), unquote_to_bytes(message).decode(errors="replace") if message else ""


class Metadatum(NamedTuple):
    key: str
    value: str | bytes


def metadata_in(fields: list[Field]) -> tuple[Metadatum, ...]:
    metadata: list[Metadatum] = []
    for name, value in fields:
        if name.endswith(b"-bin"):  # a proxy may have joined several values
            metadata += [Metadatum(name.decode(), _from_base64(part.strip())) for part in value.split(b",")]
        elif name not in _RESERVED:
            metadata.append(Metadatum(name.decode(), value.decode(errors="replace")))
    return tuple(metadata)


def _from_base64(text: bytes) -> bytes:
    """The padding is optional. Other text is returned as it is."""
    with suppress(ValueError):
        return b64decode(text + b"=" * (-len(text) % 4), validate=True)
    return text

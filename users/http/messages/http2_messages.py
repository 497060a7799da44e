"""Translates messages between HTTP/2 and the forms that the rest of the client uses for HTTP/1.1.

Requests are encoded as for HTTP/1.1 and then converted, so both protocols send the same headers, cookies and ids.
"""

from contextlib import suppress
from functools import lru_cache
from http import HTTPStatus
from typing import Final

from swarmproof.protocols.http2.compression import Field, encode_field, encode_name, encode_value
from swarmproof.protocols.http2.fields import CONNECTION_FIELDS
from swarmproof.protocols.http_parsing.chunks import ChunkedBody, Piece
from swarmproof.protocols.http_parsing.heads import CHUNKED, REDIRECTS, Fields, Head, content_coding

#: The cache of encoded header lines is emptied when it is full, and keeps no long lines.
_MAX_LINES: Final = 4_096
_MAX_LINE_BYTES: Final = 2_048


@lru_cache(maxsize=256)
def _start_of_field(name: bytes) -> bytes:
    """Return the encoded name, or b"" for a header that HTTP/2 forbids."""
    name = name.lower()
    return b"" if name in CONNECTION_FIELDS else encode_name(b":authority" if name == b"host" else name)


@lru_cache(maxsize=64)
def _start_of_block(method: bytes, is_tls: bool) -> bytes:
    scheme = b"https" if is_tls else b"http"
    return encode_field(b":method", method) + encode_field(b":scheme", scheme) + encode_name(b":path")


def _encode_line(line: bytes) -> bytes:
    name, _, value = line.partition(b":")
    start = _start_of_field(name)
    if len(name) == 2 and name.lower() == b"te" and value.strip().lower() != b"trailers":
        start = b""
    return start and start + encode_value(value.strip(b" \t"))


class _EncodedLines(dict[bytes, bytes]):
    def __missing__(self, line: bytes) -> bytes:
        encoded = _encode_line(line)
        if len(line) <= _MAX_LINE_BYTES:
            if len(self) >= _MAX_LINES:
                self.clear()
            self[line] = encoded
        return encoded


_encoded_line: Final = _EncodedLines().__getitem__


def translate_request(data: bytes, is_tls: bool) -> tuple[bytes, bytes, bool]:
    """Return the header block and the body of an HTTP/1.1 request, and whether it asks to close the connection.

    The encoder writes Host first, so `:authority` precedes the regular fields.
    """
    head, _, body = data.partition(b"\r\n\r\n")
    lines = head.split(b"\r\n")
    method, target, _ = lines.pop(0).split(b" ")
    fields = list(map(_encoded_line, lines[:-1]))
    if lines:
        fields.append(_encode_line(lines[-1]))  # usually the request's id, which would only fill the cache
    closes = False
    if not all(fields):
        dropped = [line.lower() for line, field in zip(lines, fields, strict=True) if not field]
        closes = any(line.startswith(b"connection:") and b"close" in line for line in dropped)
        if any(line.startswith(b"transfer-encoding:") and b"chunked" in line for line in dropped):
            pieces: list[Piece] = []
            ChunkedBody().feed(body, pieces)
            body = b"".join(pieces)
    return _start_of_block(method, is_tls) + encode_value(target) + b"".join(fields), body, closes


class Http2Head(Head):
    """The head of an HTTP/2 response. Without a content-length, its `size` is CHUNKED."""

    __slots__ = ("_fields",)

    _fields: list[Field]
    closes = says_close = False
    version = "HTTP/2"

    @property
    def reason(self) -> str:
        """HTTP/2 has no reason phrase, so this is the usual one."""
        with suppress(ValueError):
            return HTTPStatus(self.status).phrase
        return ""

    @property
    def fields(self) -> Fields:
        return tuple([(name.decode(), value.decode("latin-1")) for name, value in self._fields])

    @property
    def raw(self) -> bytes:  # type: ignore[override]
        return b"".join([b"%b: %b\r\n" % field for field in self._fields])

    def values(self, name: str) -> list[str]:
        wanted = name.encode()
        return [value.decode("latin-1") for field, value in self._fields if field == wanted]


def head_from(status: int, fields: list[Field], values: dict[bytes, bytes]) -> Head:
    """The arguments are those of `Http2Stream.on_head`."""
    head = Http2Head()
    head._fields = fields
    head.status = status
    get = values.get
    length, encoding, request_id = get(b"content-length"), get(b"content-encoding"), get(b"x-request-id")
    head.size = 0 if status in {204, 304} else CHUNKED if length is None else int(length)
    head.content_type = get(b"content-type", b"")
    head.encoding = content_coding(encoding.decode("latin-1")) if encoding else ""
    head.sets_cookies = b"set-cookie" in values
    head.echoes = () if request_id is None else (("x-request-id", request_id.decode("latin-1")),)
    if b"traceparent" in values:
        head.echoes += (("traceparent", values[b"traceparent"].decode("latin-1")),)
    head.location = get(b"location", b"").decode("latin-1") if status in REDIRECTS else ""
    head.is_plain = status < 300 and not (head.encoding or head.sets_cookies)
    return head

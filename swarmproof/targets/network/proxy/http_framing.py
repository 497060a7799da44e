"""Where HTTP/1 messages begin and end (RFC 9112). Only heads are kept; bodies are followed without being stored.

An HTTP library would rewrite healthy traffic, or reject what the service accepts.
"""

import re
from typing import Final, NamedTuple

#: Common servers accept 8 to 64 KiB. A connection with a longer head is carried without being parsed.
MAX_HEAD_BYTES: Final = 128 * 1024
#: Of a chunk's size with its extensions, or of a trailer field.
MAX_LINE_BYTES: Final = 16 * 1024

TLS: Final = "TLS"
HTTP2: Final = "HTTP/2"
UPGRADED: Final = "WebSockets or other upgraded connections"
OTHER_PROTOCOL: Final = "a protocol other than HTTP"
MALFORMED: Final = "malformed or oversized HTTP"

_END_OF_HEAD: Final = re.compile(rb"\n\r?\n")
_REQUEST_LINE: Final = re.compile(rb"([A-Z][A-Z_-]{0,31}) ([!-~\x80-\xff]+) HTTP/1\.([01])\r?\n")
_REQUEST_START: Final = re.compile(rb"[A-Z][A-Z_-]{0,31}(?: [!-~\x80-\xff]*(?: [HTP/1.0]{0,8}\r?)?)?\Z")
_STATUS_LINE: Final = re.compile(rb"HTTP/1\.([01]) ([1-9]\d\d)(?: [^\n]*|\r)?\n")
_STATUS_START: Final = b"HTTP/1."
_FIELDS: Final = re.compile(rb"\n(content-length|transfer-encoding|connection|expect):([^\n]*)")
_HOST: Final = re.compile(rb"(?<=\n)host:[^\r\n]*", re.IGNORECASE)
_ORIGIN: Final = re.compile(r"^https?://[^/?]*", re.IGNORECASE)
_LENGTH: Final = re.compile(rb"\d{1,18}")
_CHUNK_SIZE: Final = re.compile(rb"([\da-fA-F]{1,16})[ \t]*(?:;[^\n]*|\r)?\n")
_TLS_HANDSHAKE: Final = b"\x16"


class Unparsable(Exception):
    """The stream is not, or no longer, HTTP/1. The text names what it is."""


class Body:
    """Follows one body. `length` is None for a chunked one, and infinite if the end of the connection ends it."""

    def __init__(self, length: float | None) -> None:
        self.is_complete = length == 0
        self.ends_with_connection = length == float("inf")
        self._is_chunked = length is None
        self._left = length or 0
        self._line = b""
        self._expects = "size"

    def skip(self, data: bytes, start: int) -> int:
        """Return the position in `data` up to which the body extends. Errors: Unparsable."""
        while start < len(data) and not self.is_complete:
            if self._left:
                step = int(min(self._left, len(data) - start))
                self._left -= step
                start += step
                self.is_complete = not (self._left or self._is_chunked)
                continue
            end = data.find(b"\n", start) + 1 or len(data)
            self._line += data[start:end]
            start = end
            if len(self._line) > MAX_LINE_BYTES:
                raise Unparsable(MALFORMED)
            if self._line.endswith(b"\n"):
                self._read_line(self._line)
                self._line = b""
        return start

    def _read_line(self, line: bytes) -> None:
        is_blank = line in (b"\r\n", b"\n")
        if self._expects == "trailer":
            self.is_complete = is_blank
        elif self._expects == "end of chunk" and is_blank:
            self._expects = "size"
        elif self._expects == "size" and (size := _CHUNK_SIZE.fullmatch(line)):
            self._left = int(size[1], 16)
            self._expects = "end of chunk" if self._left else "trailer"
        else:
            raise Unparsable(MALFORMED)


class Head:
    """Collects one head after another."""

    def __init__(self) -> None:
        self.data = b""

    def add(self, data: bytes, start: int) -> tuple[int, bool]:
        """Return the position in `data` up to which it was taken, and whether the head is complete."""
        known = len(self.data)
        if known:
            joined = self.data + data[start : start + MAX_HEAD_BYTES]
            found = _END_OF_HEAD.search(joined, max(known - 2, 0))
            self.data = joined[: found.end()] if found else joined
        else:
            found = _END_OF_HEAD.search(data, start, start + MAX_HEAD_BYTES)
            self.data = data[start : found.end() if found else start + MAX_HEAD_BYTES]
        return start + len(self.data) - known, found is not None

    def take(self) -> bytes:
        data, self.data = self.data, b""
        return data


class Request(NamedTuple):
    method: str
    target: str
    body: Body
    keeps_alive: bool
    expects_continue: bool

    @property
    def path(self) -> str:
        return _ORIGIN.sub("", self.target).partition("?")[0] or "/"


class Response(NamedTuple):
    status: int
    body: Body
    keeps_alive: bool
    #: What follows is another protocol.
    switches: bool


def _check_request_start(data: bytes) -> None:
    """Raise Unparsable as soon as an incomplete head cannot become a request."""
    if not (_REQUEST_LINE.match(data) or _REQUEST_START.match(data)):
        raise Unparsable(_protocol_of(data))
    if len(data) >= MAX_HEAD_BYTES:
        raise Unparsable(MALFORMED)


def _check_response_start(data: bytes) -> None:
    """Raise Unparsable as soon as an incomplete head cannot become a response."""
    if not _STATUS_START.startswith(data[: len(_STATUS_START)]):
        raise Unparsable(OTHER_PROTOCOL)
    if len(data) >= MAX_HEAD_BYTES:
        raise Unparsable(MALFORMED)


def parse_request(head: bytes, *, is_complete: bool) -> Request | None:
    """None for the beginning of a head. Errors: Unparsable."""
    if not is_complete:
        _check_request_start(head)
        return None
    if not (line := _REQUEST_LINE.match(head)):
        raise Unparsable(_protocol_of(head))
    fields, is_old = _fields(head), line[3] == b"0"
    body = _body(fields, 0)
    if body.ends_with_connection:  # section 6.3: a request cannot be delimited in that way
        raise Unparsable(MALFORMED)
    expects_continue = b"100-continue" in fields.get(b"expect", ()) and not (is_old or body.is_complete)
    return Request(line[1].decode(), line[2].decode("latin-1"), body, _keeps_alive(fields, is_old), expects_continue)


def parse_response(head: bytes, method: str, *, is_complete: bool) -> Response | None:
    """`method` is that of the request. None for the beginning of a head. Errors: Unparsable."""
    if not is_complete:
        _check_response_start(head)
        return None
    if not (line := _STATUS_LINE.match(head)):
        raise Unparsable(OTHER_PROTOCOL)
    status, fields = int(line[2]), _fields(head)
    switches = status == 101 or (method == "CONNECT" and 200 <= status < 300)
    has_body = not (switches or method == "HEAD" or status < 200 or status in (204, 304))
    body = _body(fields, float("inf")) if has_body else Body(0)
    keeps_alive = _keeps_alive(fields, line[1] == b"0") and not (switches or body.ends_with_connection)
    return Response(status, body, keeps_alive, switches)


def with_host(head: bytes, host: str) -> bytes:
    """The request's head with this `Host`, which is added if it has none."""
    field = f"Host: {host}".encode()
    changed, count = _HOST.subn(lambda _: field, head)
    return changed if count else head.replace(b"\n", b"\n" + field + b"\r\n", 1)


def _protocol_of(data: bytes) -> str:
    if data.startswith(b"PRI * HTTP/2"):
        return HTTP2
    return TLS if data.startswith(_TLS_HANDSHAKE) else OTHER_PROTOCOL


def _fields(head: bytes) -> dict[bytes, list[bytes]]:
    """The items of the fields that decide the framing, in lower case."""
    fields: dict[bytes, list[bytes]] = {}
    for name, value in _FIELDS.findall(head.lower()):
        fields.setdefault(name, []).extend(map(bytes.strip, value.split(b",")))
    return fields


def _body(fields: dict[bytes, list[bytes]], default_length: float) -> Body:
    if codings := fields.get(b"transfer-encoding"):
        return Body(None if codings[-1] == b"chunked" else float("inf"))
    if (lengths := fields.get(b"content-length")) is None:
        return Body(default_length)
    if len(set(lengths)) > 1 or not _LENGTH.fullmatch(lengths[0]):
        raise Unparsable(MALFORMED)
    return Body(int(lengths[0]))


def _keeps_alive(fields: dict[bytes, list[bytes]], is_old: bool) -> bool:
    options = fields.get(b"connection", ())
    return b"close" not in options and (not is_old or b"keep-alive" in options)

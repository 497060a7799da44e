"""Response heads.

One regular expression validates an ordinary HTTP/1.1 head, finds its end and captures the few fields that the client
acts on. It accepts a subset of what llhttp (`httptools`) accepts. Every other head goes to llhttp, which therefore
decides what is malformed. The remaining fields stay bytes until they are asked for.
"""

import re
from collections.abc import Callable
from functools import lru_cache
from typing import Any, Final

from httptools import HttpParserError, HttpParserUpgrade, HttpResponseParser

from swarmproof.protocols.errors import RemoteProtocolError

# How a body ends if not after a number of bytes.
CHUNKED: Final = -1
UNTIL_CLOSE: Final = -2

REDIRECTS: Final = frozenset({301, 302, 303, 307, 308})
# Servers that echo one of these tell which request they answer.
ID_FIELDS: Final = ("x-request-id", "traceparent")

Fields = tuple[tuple[str, str], ...]

# The regular expression engine keeps state for each field, so longer heads are left to llhttp.
_MAX_ORDINARY_BYTES: Final = 32_768

# Each line matches at most one alternative, so matching takes linear time. `(?(n)(?!))` fails if group n is already
# set: repeated and conflicting fields are not ordinary.
_ORDINARY: Final = re.compile(
    rb"""HTTP/1\.1\ ([2-5][0-9][0-9])(?:\ VALUE|)\r\n
    (?:
        [ABD-OQRU-WYZabd-oqru-wyz]TOKEN*+:VALUE\r\n  # most names are ruled out by their initial
      | [Cc](?i:ontent-length:)\ *+(?(2)(?!))(?(3)(?!))([0-9]{1,18}+)\r\n
      | [Tt](?i:ransfer-encoding:\ *+(?(2)(?!))(?(3)(?!))chunked)()\r\n
      | [Cc](?i:onnection:\ *+(?(4)(?!))(keep-alive|close))\r\n
      | [Cc](?i:ontent-type:)[\ \t]*+(?(5)(?!))(VALUE)\r\n
      | [Cc](?i:ontent-encoding:)[\ \t]*+(?(6)(?!))(VALUE)\r\n
      | [Ss](?i:et-cookie:)()VALUE\r\n
      | [Xx](?i:-request-id:)[\ \t]*+(?(8)(?!))(VALUE)\r\n
      | [Tt](?i:raceparent:)[\ \t]*+(?(9)(?!))(VALUE)\r\n
      | [Xx](?!(?i:-request-id:))TOKEN*+:VALUE\r\n
      | [Ss](?!(?i:et-cookie:))TOKEN*+:VALUE\r\n
      | [Cc](?!(?i:on(?:tent-(?:length|type|encoding)|nection):))TOKEN*+:VALUE\r\n
      | [Tt](?!(?i:ra(?:nsfer-encoding|ceparent):))TOKEN*+:VALUE\r\n
      | [Pp](?!(?i:roxy-connection:))TOKEN*+:VALUE\r\n
    )*\r\n""".replace(b"TOKEN", rb"[-.0-9A-Z_a-z]").replace(b"VALUE", rb"[\t\ -~\x80-\xff]*+"),
    re.VERBOSE,
).match
_FIELDS: Final = re.compile(r"\n([^:]++):[ \t]*+([^\r]*+)").findall
#: Searches a head for Set-Cookie2. It begins with the end of the name, because a literal start is found fastest.
mentions_cookie2: Final = re.compile(rb"2:(?<=(?i:-cookie)2:)").search
_STATUS: Final = {b"%d" % status: status for status in range(200, 600)}
_CODINGS: Final = {coding.encode(): coding for coding in ("gzip", "deflate", "br", "zstd")}
_REASON_AT: Final = len("HTTP/1.1 200 ")


class Head:
    """Status line and header fields, made by `head_at` or `head_of`. `raw`: its bytes; `end`: their number.

    `size`: bytes of the body, CHUNKED or UNTIL_CLOSE.

    `closes`: the connection is over after this response; `says_close`: also if it has no body, as one to HEAD.

    `is_plain`: a success in which there is nothing to do but to read the body, and to look at the id of its request if
    it `echoes` one: most responses of most runs.
    """

    __slots__ = (
        "_parsed",
        "closes",
        "content_type",
        "echoes",
        "encoding",
        "end",
        "is_plain",
        "location",
        "raw",
        "says_close",
        "sets_cookies",
        "size",
        "status",
    )

    _parsed: tuple[str, Fields] | None  # llhttp's reason and fields, if the head is not ordinary
    closes: bool
    content_type: bytes
    echoes: Fields
    encoding: str
    end: int
    is_plain: bool
    location: str
    raw: bytes
    says_close: bool
    sets_cookies: bool
    size: int
    status: int

    @property
    def version(self) -> str:
        return self.raw[: len("HTTP/1.1")].decode("latin-1")

    @property
    def reason(self) -> str:
        return self._parsed[0] if self._parsed else self.raw[_REASON_AT : self.raw.index(b"\r")].decode("latin-1")

    @property
    def fields(self) -> Fields:
        return self._parsed[1] if self._parsed else tuple(_FIELDS(self.raw.decode("latin-1")))

    def values(self, name: str) -> list[str]:
        """The values of all fields with this lower-case name."""
        if self._parsed:
            return [value for field, value in self._parsed[1] if field.lower() == name]
        return _finder(name)(self.raw.decode("latin-1"))


@lru_cache(maxsize=64)
def _finder(name: str) -> Callable[[str], list[str]]:
    return re.compile(rf"\n(?ai:{re.escape(name)}):[ \t]*+([^\r]*+)").findall


def head_at(data: bytes) -> Head | None:
    """The head that `data` starts with, or None unless it is complete, ordinary and final (not 1xx)."""
    match = _ORDINARY(data, 0, _MAX_ORDINARY_BYTES)
    if match is None:
        return None
    code, length, chunked, connection, content_type, encoding, cookie, request_id, trace = match.groups()
    head = Head()
    head.status = status = _STATUS[code]
    if status in {204, 304}:
        head.size = 0
    elif length:
        head.size = int(length)
    elif chunked is not None:
        head.size = CHUNKED
    else:
        return None
    head._parsed = None
    head.raw = raw = match[0]
    head.end = len(raw)
    head.closes = head.says_close = closes = connection is not None and len(connection) == 5  # "close" in any case
    head.content_type = content_type or b""
    head.encoding = (_CODINGS.get(encoding) or content_coding(encoding.decode("latin-1"))) if encoding else ""
    head.sets_cookies = cookie is not None
    head.echoes = () if request_id is None else (("x-request-id", request_id.decode("latin-1")),)
    if trace is not None:
        head.echoes += (("traceparent", trace.decode("latin-1")),)
    head.location = next(iter(head.values("location")), "") if status in REDIRECTS else ""
    head.is_plain = status < 300 and cookie is None and not (closes or head.encoding)
    return head


@lru_cache(maxsize=256)  # the engine repeats a few fixed requests
def head_of(raw: bytes) -> Head:
    """The head that is these bytes, the empty line included. Raises RemoteProtocolError."""
    return head_at(raw) or parse_with_llhttp(raw)


def refuse_bare_line_feeds(start: bytes) -> None:
    """Raise RemoteProtocolError if this incomplete head has a line without CR: its end would never be found."""
    if start.count(b"\n") != start.count(b"\r\n"):
        raise RemoteProtocolError("the response headers end their lines with LF instead of CRLF")


def content_coding(value: str) -> str:
    coding = value.strip().lower()
    return "" if coding == "identity" else coding


class _Parse:
    """What llhttp says of one head."""

    def __init__(self) -> None:
        self.parser = HttpResponseParser(self)
        self.status = b""
        self.fields: list[tuple[str, str]] = []
        self.keeps_alive = False
        self.is_complete = False

    def on_status(self, reason: bytes) -> None:
        self.status += reason

    def on_header(self, name: bytes, value: bytes) -> None:
        self.fields.append((name.decode("latin-1"), value.decode("latin-1")))

    def on_headers_complete(self) -> None:
        self.keeps_alive = self.parser.should_keep_alive()

    def on_message_complete(self) -> None:
        self.is_complete = True


def parse_with_llhttp(raw: bytes) -> Head:
    """As `head_of`, for any head, at the cost of a Python call per field."""
    parse: Any = _Parse()
    parser = parse.parser
    try:
        parser.feed_data(raw)
    except HttpParserUpgrade:
        pass  # whoever did not ask for another protocol goes on as if there were none
    except HttpParserError as error:
        raise RemoteProtocolError("not an HTTP response", str(error)) from None
    finally:
        del parse.parser  # a reference cycle
    fields = tuple(parse.fields)
    values = {name.lower(): value for name, value in reversed(fields)}  # the first of a name counts
    options = values.get("connection", "").lower()
    head = Head()
    head._parsed = parse.status.decode("latin-1"), fields
    head.raw, head.end = raw, len(raw)
    head.status = parser.get_status_code()
    head.size = 0 if parse.is_complete else _size(fields)
    head.closes = not parse.keeps_alive
    head.says_close = "close" in options or (parser.get_http_version() < "1.1" and "keep-alive" not in options)
    head.content_type = values.get("content-type", "").encode("latin-1")
    head.encoding = content_coding(values.get("content-encoding", ""))
    head.sets_cookies = "set-cookie" in values
    head.echoes = tuple((name, values[name]) for name in ID_FIELDS if name in values)
    head.location = values.get("location", "") if head.status in REDIRECTS else ""
    head.is_plain = head.status < 300 and not (head.closes or head.encoding or head.sets_cookies)
    return head


def _size(fields: Fields) -> int:
    """llhttp has seen to it that these do not contradict each other, and that a length is a number."""
    size = UNTIL_CLOSE
    for name, value in fields:
        lowered = name.lower()
        if lowered == "transfer-encoding":
            return CHUNKED if value.lower().rpartition(",")[2].strip() == "chunked" else UNTIL_CLOSE
        if lowered == "content-length":
            size = int(value)
    return size

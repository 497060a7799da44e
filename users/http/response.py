"""The result of `self.client.get(...)`: the API of Locust's FastResponse, with properties computed on demand."""

import codecs
import json as jsonlib
from collections.abc import Iterator, Sequence
from contextlib import suppress
from datetime import timedelta
from email.message import Message
from functools import cached_property, lru_cache
from typing import Any, Self
from weakref import ref

from charset_normalizer import detect
from geventhttpclient.header import Headers
from geventhttpclient.url import URL
from locust.exception import LocustError
from requests.cookies import RequestsCookieJar
from requests.utils import get_encoding_from_headers

from swarmproof.client.recording.failures import RequestFailure
from swarmproof.load.tracking.stream_life import fails_block, mark_counted
from swarmproof.load.tracking.timed_events import ALREADY_READ, timed_events
from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.protocols.event_stream import Event, check_response, is_event_stream
from swarmproof.protocols.http_parsing.heads import Head
from swarmproof.protocols.json_text import load_as_stdlib
from swarmproof.records.service.routes import Destination
from swarmproof.users.http.cookies import cookies_of
from swarmproof.users.http.messages.encoder import NO_BODY, Body, Template
from swarmproof.users.http.messages.reader import ParsedResponse
from swarmproof.users.http.messages.streams import MAX_UNREAD_BYTES, Stream, split_lines
from swarmproof.users.http.reports import CaughtResponse, RequestReport

_WITHOUT_CATCH = (
    "If you want to change the state of the request, you must pass catch_response=True. "
    "See http://docs.locust.io/en/stable/writing-a-locustfile.html#validating-responses"
)

_UTF_8 = frozenset({"utf-8", "UTF-8", "utf8", "UTF8"})
_ASCII_SUPERSETS = frozenset({"ISO-8859-1", "iso-8859-1", "ascii", "us-ascii"})
_NOT_ASCII = bytes(range(128, 256))
_PRINTABLE = bytes(range(32, 127)) + b"\t\r\n"


@lru_cache(maxsize=64)
def _charset(content_type: bytes) -> str | None:
    """The charset that a Content-Type declares or implies."""
    headers: Any = {"content-type": content_type.decode("latin-1")}
    return get_encoding_from_headers(headers) or None


def _guess_charset(content: bytes) -> str | None:
    """Detection costs more than a whole request, so ASCII and UTF-8 without control characters skip it."""
    others = content.translate(None, _PRINTABLE)
    if content and not others:
        return "ascii"
    if content and not others.translate(None, _NOT_ASCII) and not content.startswith(codecs.BOM_UTF8):
        with suppress(UnicodeDecodeError):
            content.decode()
            return "utf-8"
    found: str | None = detect(content)["encoding"]
    return found


class Request:
    """The request behind a response: its `method`, `url`, `headers` and `body`."""

    def __init__(self, template: Template, body: Body) -> None:
        self.method = template.method
        self.url = self.full_url = template.url
        self.headers = template.fields.headers.copy()  # the template's are shared by all users
        self.body = self.payload = self.data = body.shown

    @property
    def url_split(self) -> URL:
        """The URL as a geventhttpclient `URL`, with `host`, `path` and `query`."""
        return URL(self.url)

    def get_header(self, name: str, default: Any = None) -> Any:
        """Return the value of a request header, whatever the case of `name`, or `default`."""
        return self.headers.get(name, default)


class Response:
    """The result of an HTTP request. `error` is the exception that made it fail, or None.

    If no response arrived, `status_code` is 0, and `content`, `text` and `headers` are None. Assign to `encoding` to
    choose the charset of `text`.
    """

    encoding: str | None = None
    error: Exception | None = None
    _headers: Any = None
    sent_body = NO_BODY  # that was sent
    sent_data = b""  # the whole request
    diverted_to: Destination | None = None
    # For `history`, with the first body.
    earlier_hops: tuple[Sequence[tuple[Template, ParsedResponse]], Body] = (), NO_BODY
    is_streamed = _has_events = False

    # Filled by `of`, or where every call counts (`FastHttpSession`): Python makes objects faster without `__init__`.
    request_template: Template
    parsed_head: Head | None
    received_data: bytes | None
    elapsed_ns: int
    first_byte_ns: int

    @classmethod
    def of(cls, template: Template, head: Head | None, data: bytes | None, start: int, elapsed_ns: int) -> Self:
        """Build a response whose body is `data[start:]`. `head` and `data` are None if nothing arrived."""
        response = cls()
        response.request_template = template
        response.parsed_head = head
        response.received_data = data and data[start:]
        response.elapsed_ns = response.first_byte_ns = elapsed_ns
        return response

    def sent_head(self) -> str:
        """Internal: return the request line and headers as they were sent, or "" if they were not kept."""
        return self.sent_data[: self.sent_data.find(b"\r\n\r\n")].decode("latin-1")

    def received_body(self) -> bytes:
        """Internal: return `content`, or b"" if that would read from a stream."""
        return self.received_data or b""

    # -- what came -------------------------------------------------------------------------------------------------

    @property
    def content(self) -> bytes | None:
        """The body as bytes, decompressed; None if no response arrived."""
        return self.received_data

    @property
    def status_code(self) -> int:
        """The HTTP status, or 0 if no response arrived."""
        return 0 if self.parsed_head is None else self.parsed_head.status

    @cached_property
    def history(self) -> list[Response]:
        """The redirect responses that led to this one, oldest first."""
        hops, first_body = self.earlier_hops
        responses = [Response.of(template, answer.head, answer.body, 0, 0) for template, answer in hops]
        if responses:
            responses[0].sent_body = first_body
        return responses

    @property
    def status(self) -> str:
        """The status code as text, such as "200"."""
        return str(self.status_code)

    @property
    def data(self) -> bytes | None:
        """The same as `content`."""
        return self.content

    def info(self) -> Any:
        """Return `headers`, as urllib's responses do."""
        return self.headers

    def __len__(self) -> int:
        """Return the Content-Length if there is one, otherwise the size of the body."""
        return self.parsed_head.size if self.parsed_head is not None and self.parsed_head.size >= 0 else self.length

    def __bool__(self) -> bool:
        return True

    @property
    def length(self) -> int:
        """The size of `content` in bytes, which is the response size in Locust's statistics."""
        return len(self.content or b"")

    @property
    def ok(self) -> bool:
        """Whether a response arrived, and its status is below 400."""
        return 0 < self.status_code < 400

    @property
    def reason(self) -> str:
        """The reason phrase of the status line, such as "Not Found"; "" if no response arrived."""
        return "" if self.parsed_head is None else self.parsed_head.reason

    @property
    def http_version(self) -> str:
        """The protocol of this response, such as "HTTP/1.1" or "HTTP/2"; "" if no response arrived."""
        return "" if self.parsed_head is None else self.parsed_head.version

    @property
    def headers(self) -> Any:
        """The headers as a case-insensitive mapping; None if no response arrived."""
        if self._headers is None and self.parsed_head is not None:
            fields = self.parsed_head.fields
            # Headers stores each field under its lower-case name. Filling it directly saves a call per field.
            stored = {field[0].lower(): field for field in fields}
            if len(stored) == len(fields):
                self._headers = dict.__new__(Headers)
                dict.update(self._headers, stored)
            else:
                self._headers = Headers(fields)
        return self._headers

    @property
    def text(self) -> str | None:
        """The body decoded with `encoding`, by default the declared or detected charset.

        It is None if no response arrived, or if no charset could be determined.
        """
        content = self.content
        if content is None:
            return None
        if self.encoding is None and self.parsed_head is not None:
            self.encoding = _charset(self.parsed_head.content_type) or _guess_charset(content)
        return None if self.encoding is None else str(content, self.encoding, "replace")

    def json(self, **options: Any) -> Any:
        """Parse the body as `json.loads(text, **options)` does. Without a declared charset, UTF-8 is tried first.

        Raises JSONDecodeError for invalid JSON, and TypeError if `text` is None.
        """
        content, encoding = self.content, self.encoding
        if content and not options:
            if encoding is None and self.parsed_head is not None:
                encoding = self.encoding = _charset(self.parsed_head.content_type)
            if encoding in _UTF_8 or encoding is None or (encoding in _ASCII_SUPERSETS and content.isascii()):
                try:
                    return load_as_stdlib(content)
                except ValueError:
                    pass  # the standard library accepts more, and scripts expect its errors
        return jsonlib.loads(self.text, **options)  # type: ignore[arg-type]  # without text: a TypeError, as Locust has it

    @property
    def cookies(self) -> RequestsCookieJar:
        """The cookies that this response sets."""
        jar = RequestsCookieJar()
        if self.parsed_head is not None:
            for cookie in cookies_of(self.request_template.url, self.parsed_head.fields):
                jar.set_cookie(cookie)
        return jar

    @property
    def elapsed(self) -> timedelta:
        """The time from sending the first byte to the end of the response; with `stream=True`, to its headers."""
        return timedelta(microseconds=self.elapsed_ns / 1_000)

    @property
    def time_to_first_byte(self) -> timedelta | None:
        """The part of `elapsed` until the response began to arrive; None if no response arrived."""
        return None if self.parsed_head is None else timedelta(microseconds=self.first_byte_ns / 1_000)

    @property
    def request(self) -> Request:
        """The request that this response answers; after redirects, the last one."""
        return Request(self.request_template, self.sent_body)

    @property
    def url(self) -> str:
        """The URL of this response; after redirects, the last one."""
        return self.request_template.url

    @property
    def asked_url(self) -> str:
        """The URL of the original request, before any redirect."""
        hops, _ = self.earlier_hops
        return hops[0][0].url if hops else self.url

    def raise_for_status(self) -> None:
        """Raise `error` if the request failed: by its status, a failed check or a network error."""
        if self.error is not None:
            raise self.error

    # -- in pieces ---------------------------------------------------------------------------------------------------

    @cached_property
    def stream(self) -> Stream:
        """The body as a file-like object, with `read` and `readline`."""
        stream = Stream("")
        stream.feed(self.content or b"")
        stream.end()
        return stream

    def read(self, n: int | None = None) -> bytes:
        """Read the next `n` bytes of the body, by default all the rest. Returns b"" at the end."""
        return self.stream.read(n)

    def readline(self) -> bytes:
        """Read the body up to and including the next CRLF. Returns b"" at the end."""
        return self.stream.readline()

    def __iter__(self) -> Iterator[bytes]:
        yield from iter(self.stream.read1, b"")  # a generator keeps the response, and so its stream, alive

    def release(self) -> None:
        """Stop reading the body."""
        self.stream.close()

    close = release

    def isclosed(self) -> bool:
        """Whether the body has been received completely, has failed or was released."""
        return self.stream.is_over

    def _pieces(self, size_bytes: int) -> Iterator[bytes]:
        content = self.content or b""
        for start in range(0, len(content), size_bytes):
            yield content[start : start + size_bytes]

    def _stream_encoding(self) -> str:
        """Nothing can be detected before the body has arrived."""
        message = Message()
        message["Content-Type"] = str((self.headers or {}).get("content-type", ""))
        return self.encoding or message.get_content_charset() or "utf-8"

    def iter_content(
        self, chunk_size: int | None = 1024, decode_content: bool = True, *, decode_unicode: bool | None = None
    ) -> Iterator[str | bytes]:
        """Yield the body in pieces of at most `chunk_size` bytes.

        As in Locust, a piece that is valid UTF-8 becomes a str, unless `decode_content` is False. As in requests,
        `decode_unicode` makes every piece a str (True) or bytes (False), and a stream that breaks off raises.
        """
        pieces = self._pieces(chunk_size or MAX_UNREAD_BYTES)
        if decode_unicode:
            return codecs.iterdecode(pieces, self._stream_encoding(), "replace")
        return (_as_text(piece, decode_content and decode_unicode is None) for piece in pieces)

    def iter_lines(
        self, chunk_size: int | None = 512, decode_unicode: bool = False, delimiter: str | bytes | None = None
    ) -> Iterator[str | bytes]:
        """Yield the body's lines without their endings: bytes, or str with `decode_unicode`, as in requests."""
        separator = delimiter.encode() if isinstance(delimiter, str) else delimiter
        encoding = self._stream_encoding()
        for line in split_lines(self._pieces(chunk_size or MAX_UNREAD_BYTES), separator or b"\n"):
            bare = line if separator else line.removesuffix(b"\r")
            yield bare.decode(encoding, "replace") if decode_unicode else bare

    def iter_events(self) -> Iterator[Event]:
        """Yield the body's server-sent events, each with `data`, `event`, `id`, `retry` and `json()`.

        With `stream=True` they come as they arrive, and their times are recorded. Leaving the loop closes the stream.
        Raises RequestFailure if the request failed, the response is no event stream, or the stream breaks off.
        """
        if self._has_events:
            raise RuntimeError(ALREADY_READ)
        self._has_events, stream = True, self.stream
        if self.error is not None:
            stream.close()
            if isinstance(self, CaughtResponse):
                self._full_report().cut_short(self.error)
            self._fail_with(self.error)
            raise self.error
        if stream.life is not None:
            stream.life.expect_events()
        try:
            check_response(self.status_code, self._content_type())
        except RemoteProtocolError as error:
            raise stream.reject(error) from None
        return timed_events(stream, self.release)

    def _fail_with(self, failure: Exception) -> None:
        """A read of the body is about to raise this. With `catch_response`, only a with-block counts the request."""
        self.error = self.error or failure
        if isinstance(self, CaughtResponse):
            self.withdraw_success()
        if getattr(self, "_entered", True):
            mark_counted(failure)

    def _content_type(self) -> str:
        return "" if self.parsed_head is None else self.parsed_head.content_type.decode("latin-1")

    def success(self) -> None:
        """Raise LocustError: only a request with `catch_response=True` can be marked as a success."""
        raise LocustError(_WITHOUT_CATCH)

    def failure(self, *_: Any, **__: Any) -> None:
        """Raise LocustError: only a request with `catch_response=True` can be marked as a failure."""
        raise LocustError(_WITHOUT_CATCH)

    def __enter__(self) -> Any:
        return self

    def __exit__(self, exc: Any, value: Any, traceback: Any) -> bool | None:
        self.release()
        return None


def _as_text(piece: bytes, wanted: bool) -> str | bytes:
    if wanted:
        try:
            return piece.decode()
        except UnicodeDecodeError:
            pass
    return piece


class StreamedResponse(Response):
    """The response to a request with `stream=True`, whose body is read as it arrives."""

    body_stream: Stream
    is_streamed = True

    @cached_property
    def stream(self) -> Stream:
        """The body as a file-like object, whose reads wait for data and may raise RequestFailure."""
        return self.body_stream

    @property
    def length(self) -> int:
        """The Content-Length in bytes, or 0 without one, because the body may not have arrived yet."""
        return max(0, self.parsed_head.size) if self.parsed_head is not None else 0

    @property
    def content(self) -> bytes:
        """The unread part of the body. Waits until it has arrived, and raises RequestFailure if that fails."""
        if self.received_data is None:
            self.received_data = self.body_stream.read()
        return self.received_data

    def _pieces(self, size_bytes: int) -> Iterator[bytes]:
        while piece := self.body_stream.read1(size_bytes):
            yield piece

    def report_failure_to(self, report: RequestReport) -> None:
        """Begin the life of the stream, and make a body that breaks off fail the request."""
        response = ref(self)  # a cycle would keep the connection until the garbage collector runs

        def on_failure(failure: RequestFailure) -> None:
            report.cut_short(failure)
            if (alive := response()) is not None:
                alive._fail_with(failure)

        self.body_stream.on_failure = on_failure
        if self.status_code < 400 and (life := report.begin_stream()):
            self.body_stream.follow(life, has_events=is_event_stream(self._content_type()))

    def __del__(self) -> None:
        self.body_stream.close()


class ResponseContextManager(CaughtResponse, Response):
    """The response with `catch_response=True`. The request is recorded when its with-block ends."""


class StreamedContextManager(CaughtResponse, StreamedResponse):
    """The response with both `catch_response=True` and `stream=True`."""

    def __enter__(self) -> Any:
        if (life := self.body_stream.life) is not None:
            life.is_in_block = True
        return super().__enter__()

    def __exit__(self, exc: Any, value: Any, traceback: Any) -> bool:
        if (life := self.body_stream.life) is not None:
            life.end_block(
                has_failed=fails_block(self._manual_result, self.error or self._full_report().exception, value)
            )
        return super().__exit__(exc, value, traceback)

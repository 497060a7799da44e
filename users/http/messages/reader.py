"""Responses out of the bytes of one connection.

`protocols.http_parsing` parses heads and chunked bodies; what is left to do here is to count bytes. Responses come in
the order of their requests, and name none: what the oldest request under way wants (no body, as HEAD; or a body in
pieces) is asked of the pending map.
"""

import re
from collections.abc import Sequence
from io import SEEK_CUR, BytesIO
from itertools import islice
from typing import Any, Final

from swarmproof.client.connections.call import PendingCall
from swarmproof.client.connections.session import ProtocolSession
from swarmproof.client.recording.failures import RequestFailure
from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.protocols.frames import TRUNCATED
from swarmproof.protocols.http_parsing.chunks import ChunkedBody, Piece, only_chunk
from swarmproof.protocols.http_parsing.heads import (
    CHUNKED,
    UNTIL_CLOSE,
    Head,
    head_at,
    parse_with_llhttp,
    refuse_bare_line_feeds,
)
from swarmproof.users.http.ids import is_echoed
from swarmproof.users.http.messages.decoding import too_large
from swarmproof.users.http.messages.streams import Stream

# No server writes so much of itself: it is not HTTP what comes there.
MAX_HEAD_BYTES: Final = 262_144
# From this declared length on, a body is collected in one buffer instead of being joined from pieces.
_LARGE_BODY_BYTES: Final = 65_536

_END: Final = b"\r\n\r\n"
_START: Final = b"HTTP/"
_KEEP_ALIVE: Final = re.compile(rb"\n(?i:keep-alive:[^\r]*?\btimeout) *= *\"?(\d{1,9})\b").search
_new: Final = object.__new__


class HttpCall(PendingCall):
    """A request under way that wants something of its response."""

    __slots__ = ("is_head", "streams")

    def __init__(self, is_head: bool = False, streams: bool = False) -> None:
        super().__init__()
        self.is_head = is_head
        self.streams = streams


class ParsedResponse:
    """One response. `echoed`: whether its head has its request's id; `stream`: its body, if that still comes."""

    __slots__ = ("body", "closes", "echoed", "head", "stream")

    request_id = None  # its place in the order is all that it has

    def __init__(self, head: Head, body: bytes, echoed: bool = False, stream: Stream | None = None) -> None:
        self.head = head
        self.closes = head.closes
        self.body = body
        self.echoed = echoed
        self.stream = stream


def keep_alive_of(head: Head | None) -> int:
    """Return the seconds of the timeout in a response's `Keep-Alive`, or 0."""
    found = None if head is None else _KEEP_ALIVE(head.raw)
    return int(found[1]) if found else 0


class HttpReader(ProtocolSession):
    """Of one connection. `pending` is its map of requests under way."""

    matches_by_id = False
    answers_in_order = True
    unasked_kind = "reply that was not asked for"

    def __init__(self, most_bytes: int) -> None:
        self.pending: dict[Any, PendingCall] = {}
        #: Whether no response has begun to come.
        self.is_between = True
        #: Why no more is read, if it is not the protocol that was broken.
        self.failure: RequestFailure | None = None
        #: What came last, for the records, if it was malformed or left a response incomplete.
        self.latest = b""
        #: Has the full length of the body that is being read, if that is large. Its value is taken without a copy.
        self.large_body: BytesIO | None = None
        self._most_bytes = most_bytes
        self._rest = b""  # of a head that is not complete
        self._head: Head | None = None  # whose body is being read
        self._previous: Head | None = None  # saves parsing it again after `whole`, or if the server repeats it
        self._unusual: Head | None = None  # the latest that llhttp has parsed
        self._echoed = False
        self._is_head = False
        self._missing = 0
        self._pieces: list[Piece] = []
        self._taken = 0
        self._chunks: ChunkedBody | None = None
        self.stream: Stream | None = None
        self._answers: list[ParsedResponse] = []

    def whole(self, data: bytes, request_id: Any) -> ParsedResponse | None:
        """The response if `data` is exactly one ordinary response; otherwise None, and `receive_data` must read it.

        Only between responses, and not for HEAD or streamed requests.
        """
        head = self._previous
        if head is None or not data.startswith(head.raw):
            head = self._previous = head_at(data)
            if head is None:
                return None
        body: bytes | None = None
        if head.size == len(data) - head.end:
            body = data[head.end :]
        elif head.size == CHUNKED:
            body = only_chunk(data, head.end)
        if body is None or len(body) > self._most_bytes:
            return None
        answer = _new(ParsedResponse)  # half the cost of calling `__init__`
        answer.head = head
        answer.closes = head.closes
        answer.body = body
        answer.echoed = is_echoed(head.raw, request_id) if head.echoes else False
        answer.stream = None
        return answer

    def receive_data(self, data: bytes) -> Sequence[ParsedResponse]:
        if self.is_between:
            call = next(iter(self.pending.values()), None)
            if type(call) is not HttpCall and (answer := self.whole(data, call and call.request_id)):
                return (answer,)
        answers = self._answers
        rest = data
        try:
            while rest and self.failure is None:
                rest = self._take_head(rest) if self._head is None else self._take_body(rest)
        except RemoteProtocolError as error:
            self.error = error
        self.is_between = self._head is None and not self._rest
        # An idle connection keeps no body alive.
        self.latest = b"" if self.is_between and self.error is None else data
        self._answers = []
        return answers

    def receive_eof(self) -> None:
        if not self.is_between:
            self.error = RemoteProtocolError(TRUNCATED)

    def last_answer(self) -> ParsedResponse | None:
        """The server has closed: the response whose body ends with that, if it is one."""
        if self._head is None or self._head.size != UNTIL_CLOSE:
            return None
        self._complete()
        self.is_between = True
        return self._answers.pop() if self._answers else None

    def keep_alive_s(self) -> int:
        """The timeout in the latest response's `Keep-Alive`, or 0."""
        return keep_alive_of(self._previous or self._unusual)

    def example(self, reply: Any) -> bytes:
        return reply if isinstance(reply, bytes) else example(reply)

    def notice(self, reply: Any) -> str | None:
        # A server that is tired of an idle connection may say so before it closes it.
        return "the server closed an idle connection" if reply.head.status == 408 else None

    # -- heads ---------------------------------------------------------------------------------------------------

    def _take_head(self, data: bytes) -> bytes:
        """Read as much of a head as there is; what stands behind it."""
        head = self._previous
        if self._rest:
            head = None
        elif head is None or not data.startswith(head.raw):
            head = self._previous = head_at(data)
        if head is None:
            data = (self._rest + data).lstrip(b"\r\n")
            self._rest = b""
            end = data.find(_END) + len(_END)
            if end < len(_END):
                if not data.startswith(_START[: len(data)]):
                    raise RemoteProtocolError("not an HTTP response", repr(data[:60]))
                if len(data) > MAX_HEAD_BYTES:
                    raise RemoteProtocolError("the response headers are too long")
                refuse_bare_line_feeds(data)
                self._rest = data
                return b""
            head = self._unusual = parse_with_llhttp(data[:end])
            if 100 <= head.status < 200 and head.status != 101:
                return data[end:]  # the response is still to come
        self._begin(head)
        return data[head.end :]

    def _begin(self, head: Head) -> None:
        calls = iter(self.pending.values())
        # Those that were answered by the same bytes are still in the map.
        call = next(islice(calls, len(self._answers), None) if self._answers else calls, None)
        self._echoed = is_echoed(head.raw, call.request_id) if head.echoes and call is not None else False
        self._is_head, streams = (call.is_head, call.streams) if isinstance(call, HttpCall) else (False, False)
        size = 0 if self._is_head else head.size
        self._head = head
        if streams:
            self.stream = Stream(head.encoding)
            self._answers.append(ParsedResponse(head, b"", self._echoed, self.stream))
        elif size > self._most_bytes:
            self.failure = too_large(self._most_bytes)
        elif size >= _LARGE_BODY_BYTES:
            self.large_body = BytesIO(bytes(size))
        self._missing = size
        if size == 0:
            self._complete()
        elif size == CHUNKED:
            self._chunks = ChunkedBody()

    # -- bodies --------------------------------------------------------------------------------------------------

    @property
    def is_in_body(self) -> bool:
        """Whether a head has come, and not all of its body."""
        return self._head is not None

    def only_piece(self, data: bytes) -> bytes | None:
        """What `data` adds to a streamed body, if that changes nothing else, as most events do."""
        chunks = self._chunks
        if chunks is None:
            return data if self._missing == UNTIL_CLOSE else None
        return chunks.whole_chunks(data)

    def skip(self, size_bytes: int) -> None:
        """The caller has put so many further bytes into `large_body`, but not its last one."""
        assert self.large_body is not None
        self.large_body.seek(size_bytes, SEEK_CUR)
        self._missing -= size_bytes

    def _take_body(self, data: bytes) -> bytes:
        """Read as much of a body as there is; what stands behind it."""
        missing, pieces, chunks = self._missing, self._pieces, self._chunks
        if chunks is not None:
            rest = chunks.feed(data, pieces)
            self._taken, is_complete = chunks.size_bytes, chunks.is_complete
        elif missing == UNTIL_CLOSE:
            pieces.append(data)
            self._taken += len(data)
            rest, is_complete = b"", False
        else:
            (pieces.append if self.large_body is None else self.large_body.write)(data[:missing])
            self._missing -= len(data)
            rest, is_complete = data[missing:], self._missing <= 0
        if self.stream is not None:
            self._pieces = []
            self.stream.feed(b"".join(pieces))
        elif self._taken > self._most_bytes:
            self.failure = too_large(self._most_bytes)
            return b""
        if is_complete:
            self._complete()
        return rest

    def _complete(self) -> None:
        assert self._head is not None
        if self.stream is not None:
            self.stream.end()
            self.stream = None
        else:
            body = b"".join(self._pieces) if self.large_body is None else self.large_body.getvalue()
            answer = ParsedResponse(self._head, body, self._echoed)
            if self._is_head:
                answer.closes = self._head.says_close
            self._answers.append(answer)
            self._pieces = []
        self._taken = 0
        self._head = self._chunks = self.large_body = None


def example(answer: ParsedResponse) -> bytes:
    """Its head and the beginning of its body, for the records."""
    head = answer.head
    fields = "".join(f"{name}: {value}\n" for name, value in head.fields)
    return f"{head.status} {head.reason}\n{fields}\n".encode("latin-1", "replace") + answer.body

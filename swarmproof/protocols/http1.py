"""HTTP/1.1 as far as a keep-alive client of a JSON gateway needs it: requests out, responses in, no sockets.

    POST /v3/kv/range HTTP/1.1          ->  encode_post("/v3/kv/range", b"{...}", "127.0.0.1:2379")
    HTTP/1.1 200 OK ... {"header": ...} ->  ResponseDecoder().receive_data(data)

Responses come in the order of the requests (RFC 9112, 9.3.2). Bodies are framed by Content-Length or by chunks, with
or without trailers (9112, 6 and 7.1); a body that only ends with the connection is refused, because a keep-alive
client could not tell a whole one from a torn one.
"""

from typing import Final, NamedTuple

from httptools import HttpParserError, HttpResponseParser

from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.protocols.frames import TRUNCATED

# Status line and all header fields together; a gateway's are about 300 bytes.
MAX_HEAD_BYTES: Final = 16 * 1024
# A value of 64 KiB is 88 KiB of base64, and a reply carries a handful of them at most.
MAX_BODY_BYTES: Final = 1024 * 1024

MALFORMED: Final = "malformed HTTP response"
TOO_LARGE: Final = "HTTP response too large"

# httptools has no size limits and reports no offsets. It is fed in slices, and sizes may be overestimated by one slice.
_SLICE_BYTES: Final = 4096


class HttpResponse(NamedTuple):
    """One whole response. `closes`: the server will close the connection after it."""

    status: int
    body: bytes
    closes: bool = False


def encode_post(path: str, body: bytes, host: str = "localhost", authorization: str = "") -> bytes:
    """The bytes of a POST with a JSON body."""
    if not host.isascii():
        host = host.encode("idna").decode()
    head = f"POST {path} HTTP/1.1\r\nHost: {host}\r\nContent-Type: application/json\r\nContent-Length: {len(body)}\r\n"
    if authorization:
        head += f"Authorization: {authorization}\r\n"
    return f"{head}\r\n".encode("ascii") + body


class ResponseDecoder:
    """Received bytes to responses. `receive_data` never raises on them: it sets `error`, and then returns nothing.

    The `on_` methods are httptools' callbacks.
    """

    def __init__(self, max_body_bytes: int = MAX_BODY_BYTES) -> None:
        self.error: RemoteProtocolError | None = None
        self._max_body_bytes = max_body_bytes
        self._parser = HttpResponseParser(self)
        self._responses: list[HttpResponse] = []
        self._body = bytearray()
        self._framing_bytes = 0  # since the start of the response, or the last part of its body
        self._in_response = self._has_length = False

    @property
    def pending_bytes(self) -> int:
        """An upper bound on the bytes held for an incomplete response."""
        return len(self._body) + self._framing_bytes if self._in_response else 0

    def receive_data(self, data: bytes) -> list[HttpResponse]:
        """The responses that `data` completes, in order."""
        if self.error is not None:
            return []
        try:
            for start in range(0, len(data), _SLICE_BYTES):
                part = data[start : start + _SLICE_BYTES]
                self._parser.feed_data(part)
                self._framing_bytes += len(part)
                if self._framing_bytes >= MAX_HEAD_BYTES:
                    self._reject(TOO_LARGE, "the header, the trailer or a chunk size line is too long")
        except (HttpParserError, RemoteProtocolError) as error:
            self.error = self.error or RemoteProtocolError(MALFORMED, str(error))
            self._in_response = False
            self._body.clear()
        responses, self._responses = self._responses, []
        return responses

    def receive_eof(self) -> None:
        """The server closed. Sets `error` when it did so inside a response."""
        if self._in_response and self.error is None:
            self.error = RemoteProtocolError(TRUNCATED, "incomplete HTTP response")

    def on_message_begin(self) -> None:
        self._in_response, self._has_length, self._framing_bytes = True, False, 0

    def on_header(self, name: bytes, value: bytes) -> None:
        name = name.lower()
        if name == b"content-length":
            if int(value) > self._max_body_bytes:
                self._reject(TOO_LARGE, f"Content-Length {int(value)}")
            self._has_length = True
        elif name == b"transfer-encoding":
            if value.strip().lower() != b"chunked":
                self._reject(MALFORMED, "unsupported Transfer-Encoding")
            self._has_length = True

    def on_headers_complete(self) -> None:
        status = self._parser.get_status_code()
        if self._parser.get_http_version() not in ("1.1", "1.0"):
            self._reject(MALFORMED, "the status line is not HTTP/1.x")
        if status < 100 or status in (101, 204):
            self._reject(MALFORMED, f"unexpected status {status}")
        if status >= 200 and not self._has_length:
            self._reject(MALFORMED, "neither Content-Length nor Transfer-Encoding")

    def on_body(self, body: bytes) -> None:
        self._framing_bytes = 0
        self._body += body
        if len(self._body) > self._max_body_bytes:
            self._reject(TOO_LARGE, f"the body exceeds {self._max_body_bytes} bytes")

    def on_message_complete(self) -> None:
        status = self._parser.get_status_code()
        if status >= 200:  # interim responses are skipped (RFC 9110, 15.2)
            self._responses.append(HttpResponse(status, bytes(self._body), not self._parser.should_keep_alive()))
        self._body.clear()
        self._in_response, self._framing_bytes = False, 0

    def _reject(self, reason: str, detail: str) -> None:
        self.error = RemoteProtocolError(reason, detail)  # httptools replaces an exception from a callback
        raise self.error

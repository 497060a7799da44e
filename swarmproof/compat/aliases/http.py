"""Released names of the HTTP client, on top of today's parsers."""

from typing import Any, Final

from swarmproof.protocols.errors import RemoteProtocolError
from swarmproof.protocols.http_parsing.chunks import ChunkedBody, Piece
from swarmproof.protocols.http_parsing.heads import Head, head_of
from swarmproof.users.http.reports import RequestReport

# The client no longer uses these.
MAX_KNOWN: Final = 2_048
MAX_KNOWN_BYTES: Final = 4_096
ID_PLACE: Final = b"~" * 16


def known_head(raw: bytes, default: Head | None = None) -> Head | None:
    """Every valid head counts as known."""
    try:
        return head_of(raw) if raw.endswith(b"\r\n\r\n") else default
    except RemoteProtocolError:
        return default


class Chunks:
    """One connection's chunked bodies, one after the other."""

    def __init__(self) -> None:
        self.is_complete = True
        self._body = ChunkedBody()

    def on_message_complete(self) -> None:
        self.is_complete = True

    def begin(self) -> None:
        self.is_complete = False
        self._body = ChunkedBody()

    def feed(self, data: bytes) -> tuple[bytes, bytes]:
        """What `data` adds to the body, and what follows its end."""
        pieces: list[Piece] = []
        if not self.is_complete:
            data = self._body.feed(data, pieces)
            if self._body.is_complete:
                self.on_message_complete()
        return b"".join(pieces), data


class Report:
    """A `RequestReport` that keeps its response."""

    def __init__(self, recording: Any, name: str, times: tuple[int, int, int], response: Any, context: Any) -> None:
        self._report = RequestReport(recording, name, times, context)
        self._response = response

    @property
    def exception(self) -> Exception | None:
        return self._report.exception

    def meta(self) -> dict[str, Any]:
        return self._report.meta(self._response)

    def send(self, failure: Exception | None) -> None:
        self._report.send(self._response, failure)

    def raised(self, error: BaseException) -> None:
        self._report.raised(error)

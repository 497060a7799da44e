"""Why an HTTP request failed, where the connection core has no words for it."""

from http import HTTPStatus
from typing import Any
from weakref import ref

from locust.contrib.fasthttp import LocustBadStatusCode

from swarmproof.client.recording.failures import CheckFailed, ConnectFailed, RequestFailure


class BadStatus(RequestFailure, LocustBadStatusCode):
    """The server answered with a status that means failure (400 and above).

    `str()` has the URL, as Locust's own; `repr()`, the key of its error table, has none.
    """

    def __init__(self, url: str, code: int, response: Any = None) -> None:
        try:
            text = f"status {code} {HTTPStatus(code).phrase}"
        except ValueError:
            text = f"status {code}"
        Exception.__init__(self, text)
        self.text = text
        self.url = url
        self.code = code
        self.is_overload = code == HTTPStatus.TOO_MANY_REQUESTS
        # Weak, because the response holds this error: a cycle would keep its body and its connection.
        self._response = None if response is None else ref(response)

    @property
    def response(self) -> Any:
        return None if self._response is None else self._response()

    @property
    def request(self) -> Any:
        return getattr(self.response, "request", None)

    def __str__(self) -> str:
        return f"URL {self.url}: code={self.code}"


class Refused(ConnectFailed, ConnectionRefusedError):
    """Nothing listens there. Also the exception that scripts know from Locust's own client."""


class Malformed(CheckFailed):
    """What came instead of a response. `kind`, `detail` and `got` are kept with the request's name."""

    def __init__(self, kind: str, reason: str, detail: str, got: bytes) -> None:
        super().__init__(f"{kind}: {reason}")
        self.kind = kind
        self.detail = detail
        self.got = got


class BadUrl(RequestFailure):
    """A URL that leads nowhere, or a method that is none: nothing was sent."""


class TooManyRedirects(RequestFailure):
    """The server sent the client from one URL to the next for too long."""


class TooLarge(RequestFailure):
    """A body without end, or longer than this user takes."""


class Undecodable(RequestFailure):
    """The body is not compressed as its head says."""


class BadEventStream(RequestFailure):
    """The response is no event stream, or one of its events does not end."""

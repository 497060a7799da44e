"""The HTTP client of invariants, which notices when a function draws its conclusion from an error page.

Whether a 404 is the expected answer or a mistyped path shows only in what the function does with it. An error response
therefore records how it is used: whether its status is looked at, compared with its actual value, or its body is read.
"""

import ast
import contextlib
import re
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from types import FrameType
from typing import TYPE_CHECKING, Any, Final, cast
from urllib.parse import unquote, urlsplit

import requests

from swarmproof.core.message import Message
from swarmproof.core.redaction import redact
from swarmproof.core.redaction.urls import without_tokens
from swarmproof.load.locust_adapter.http_clients.diversions import diversion
from swarmproof.load.locust_adapter.http_clients.response_classes import set_response_class
from swarmproof.load.script.script_source import is_within
from swarmproof.load.tracking.call_outcomes import http_writes
from swarmproof.records.histories.attempts import READING
from swarmproof.workloads.ledger.readers.read_client import CONNECT_S, STALL_S, ReadClient, Response, login_advice

if TYPE_CHECKING:
    from locust import User
    from locust.env import Environment

_DENIED: Final = (401, 403)
_ABSENT: Final = (404, 410)
_STATUS: Final = frozenset({"status_code", "ok", "reason", "raise_for_status"})
_ROUTE: Final = frozenset({"url", "history", "is_redirect", "is_permanent_redirect", "next"})
_BODY: Final = frozenset({"content", "text", "json", "iter_content", "iter_lines", "raw", "headers", "links"})
_PASSWORD_FIELD: Final = re.compile(rb"""type=["']?password""", re.IGNORECASE)
#: So many different requests are kept, to be sent again.
_REQUESTS_KEPT: Final = 20


@dataclass
class _Use:
    """What a function has done with one error page."""

    description: Message
    status: int
    #: The attributes by which a function can tell that this is not the page that it asked for.
    signs: frozenset[str]
    #: The application has turned the client away, so a failure of the function says nothing either.
    is_barrier: bool
    is_expected: bool = False
    is_examined: bool = False
    is_asserted: bool = False
    is_read: bool = False

    def note(self, attribute: str, caller: FrameType) -> None:
        if caller.f_globals.get("__package__") == "requests":
            return
        if attribute in self.signs:
            self.is_examined = True
            self.is_expected |= attribute not in _STATUS
            self.is_asserted = self.is_asserted or _is_asserting(caller)
        elif attribute in _BODY:
            self.is_read = True

    def spoils(self, *, has_held: bool) -> bool:
        """Return whether the function's result may be due to this page, and not to the application's state."""
        if self.is_expected:
            return False
        if not has_held:
            return self.is_barrier
        if self.is_read:
            return True
        if self.is_examined:  # `if response.ok:` skips the check, unless it asks whether something exists
            return not (self.is_asserted or self.status in _ABSENT)
        return self.status in _DENIED


class _Status(int):
    """A status that notes when it is found equal to a number of the script, as in `status in (401, 403)`."""

    use: _Use

    def __eq__(self, other: object) -> bool:
        is_equal = int(self) == other
        self.use.is_expected |= is_equal and not isinstance(other, _Status)
        return is_equal

    def __ne__(self, other: object) -> bool:
        return not self == other

    __hash__ = int.__hash__


class _Document(dict[str, Any]):
    """A JSON object behind a redirect. It is the right one if it has a member that the function insists on."""

    use: _Use

    def __getitem__(self, name: str) -> Any:
        value = super().__getitem__(name)
        self.use.is_expected = True
        return value


class _ErrorPage(Response):
    _use: _Use

    def json(self, **options: Any) -> Any:
        document = super().json(**options)
        if self._use.status < 300:
            self._use.is_expected |= isinstance(document, list | int | float)  # data, and no message
            if type(document) is dict:
                document = _Document(document)
                document.use = self._use
        return document

    def __getattribute__(self, name: str) -> Any:
        value = super().__getattribute__(name)
        if not name.startswith("_"):
            caller = sys._getframe(1)
            self._use.note(name, caller)
            if name == "status_code" and name in self._use.signs and caller.f_globals.get("__package__") != "requests":
                value = _Status(value)
                value.use = self._use
        return value

    def __bool__(self) -> bool:
        self._use.note("ok", sys._getframe(1))
        return bool(vars(self)["status_code"] < 400)


class InvariantClient(ReadClient):
    """Until `has_begun` is set, after the login, it behaves like the client of a reader."""

    def __init__(
        self, environment: Environment, host: str | None, user: type[User] | None, redirects: Sequence[str]
    ) -> None:
        super().__init__(environment, host, user)
        self._redirects = redirects
        #: The paths that were read without a redirect.
        self.pages: set[str] = set()
        self.has_begun = False
        self._uses: list[_Use] = []
        #: By method, URL and body: the request, and the status and content of its first response.
        self._reads: dict[tuple[Any, ...], tuple[requests.PreparedRequest, int, bytes]] = {}
        self._has_written = False

    def _is_error(self, status: int) -> bool:
        return super()._is_error(status) and not (self.has_begun and status in _DENIED)

    def _http_request(self, method: Any, url: Any, *arguments: Any, **options: Any) -> requests.Response:
        response = super()._http_request(method, url, *arguments, **options)
        use = None
        if self.has_begun:
            if not options.get("stream"):
                self._keep(response)
            use = _use_of(response, self._redirects, has_login=self.has_login)
        elif _writes((response.history or [response])[0].request):
            self._uses.clear()  # a login may first try to register, so its last write decides
            use = _refused_login(response)
        if use:
            self._uses.append(use)
            cast("_ErrorPage", response)._use = use
            set_response_class(response, _ErrorPage)
        return response

    def send(self, request: Any, *arguments: Any, **options: Any) -> Any:
        self._has_written |= self.has_begun and isinstance(request, requests.PreparedRequest) and _writes(request)
        return super().send(request, *arguments, **options)

    def note_call(self, *, writes: bool, streams: bool = False) -> None:
        self._has_written |= self.has_begun and writes

    def _keep(self, response: requests.Response) -> None:
        sent = (response.history or [response])[0].request
        if not self._has_written and len(self._reads) < _REQUESTS_KEPT:
            self._reads.setdefault((sent.method, sent.url, sent.body), (sent, response.status_code, response.content))
            if response.status_code == 200 and not response.history:
                self.pages.add(redact(urlsplit(response.url).path))

    def doubt(self, *, has_held: bool) -> Message | None:
        """Return why the function's result cannot be trusted, or None."""
        spoiling = next((use for use in self._uses if use.spoils(has_held=has_held)), None)
        return spoiling.description if spoiling else None

    def repeatable_reads(self) -> list[tuple[requests.PreparedRequest, int, bytes]]:
        return [] if self._has_written else list(self._reads.values())

    def answers_alike(self, sent: requests.PreparedRequest, status: int, content: bytes) -> bool:
        """Send a request again on a new connection, and return whether the response is the same."""
        self.close()
        with contextlib.suppress(requests.RequestException):
            response = self.send(sent, timeout=(CONNECT_S, STALL_S))
            return (response.status_code, response.content) == (status, content)
        return False


def _writes(request: requests.PreparedRequest) -> bool:
    body = request.body.encode() if isinstance(request.body, str) else request.body or b""
    return not isinstance(body, bytes) or http_writes(request.method or "", body)


def _use_of(response: requests.Response, redirects: Sequence[str], *, has_login: bool) -> _Use | None:
    """Return None for the page that was asked for."""
    sent, status = (response.history or [response])[0].request, response.status_code
    asked = sent.url or ""
    label = redact(f"{sent.method} {urlsplit(asked).path}")
    if status >= 400 or response.is_redirect:
        remedy = f"{login_advice(has_login=has_login)}, or " if status in _DENIED else ""
        text = Message(f"{label} returned {status}", f"{remedy}assert status_code == {status} if that is expected")
        if response.is_redirect:
            return _Use(text, status, _STATUS | _ROUTE | {"headers"}, is_barrier=False)
        return _Use(text, status, _STATUS, is_barrier=status in _DENIED)
    is_read = sent.method in READING
    path = diversion(asked, response.url, is_read=is_read) if response.history else ""
    if not path or any(fnmatchcase(path, pattern) for pattern in redirects):
        return None
    if not is_read and _has_taken_effect(response, path):
        return None
    path = redact(without_tokens(path))
    text = Message(f"{label} was redirected to {path}", f'if that is expected, add redirects=["{path}"] to @invariant')
    # The status of such a page is 200, so a function that merely checks `ok` has relied on it.
    return _Use(text, status, _ROUTE, is_barrier=True, is_read=True)


def _refused_login(response: requests.Response) -> _Use | None:
    """An anonymous client may get empty lists instead of errors. A conflict only says that something exists already."""
    status = response.status_code
    if status < 400 or status == 409 or response.history:
        return None
    text = f"its login got {status} from {redact(urlsplit(response.url).path)}"
    step = f"check the credentials, or assert status_code == {status} there"
    return _Use(Message(text, step), status, _STATUS, is_barrier=True, is_read=True)


def _has_taken_effect(response: requests.Response, path: str) -> bool:
    """Return whether a redirected write has led to a numbered object, or has set a cookie as a login does."""
    first, (folder, _, name) = response.history[0], path.strip("/").rpartition("/")
    will_return = urlsplit(first.url).path in unquote(urlsplit(response.url).query)
    if will_return or _PASSWORD_FIELD.search(response.content):
        return False
    return "Set-Cookie" in first.headers or bool(folder and name.isdigit())


def _is_asserting(frame: FrameType | None) -> bool:
    """Return whether the script is evaluating an `assert`, or the result of the invariant itself.

    Nothing else tells `assert not page.ok`, which is a check, from `if page.ok:`, which skips one.
    """
    is_result = False
    while frame is not None and not str(frame.f_globals.get("__name__")).startswith("swarmproof.workloads."):
        if is_within(frame, ast.Assert):
            return True
        is_result, frame = is_within(frame, ast.Return), frame.f_back
    return is_result

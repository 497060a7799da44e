"""swarmproof's own requests to a resource. They follow no redirect, and never raise for what the server does."""

import json
import time
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from swarmproof.core.message import ProblemError
from swarmproof.core.redaction import redact
from swarmproof.core.redaction.data import redact_data
from swarmproof.core.redaction.messages import remember_reply
from swarmproof.workloads.resources.endpoint import Request

#: To connect, and to wait for a response.
TIMEOUT_S: Final = (5.0, 10.0)
#: The statuses with which applications answer for a missing object.
ABSENT: Final = (403, 404, 410)
_MAX_QUOTED: Final = 200
#: Of a body in a transcript.
_MAX_SHOWN: Final = 600
#: So much of a reply is searched for secrets, which takes some tens of milliseconds.
_MAX_SEARCHED: Final = 128 * 1024


@dataclass(frozen=True, slots=True)
class Transcript:
    """An exchange as it may be printed and stored: one line for each side, without secrets."""

    request: str
    reply: str
    status: int


@dataclass(frozen=True, slots=True)
class Exchange:
    """One request and its response. `status` is 0 if there was none, and `text` is then the error."""

    request: Request
    status: int
    text: str
    document: Any = None
    #: Their names are in lowercase.
    headers: Mapping[str, str] = field(default_factory=dict)
    call_ns: int = 0
    return_ns: int = 0

    @classmethod
    def of(cls, request: Request, response: Any, call_ns: int = 0) -> Exchange:
        return_ns, text = time.monotonic_ns(), (response.content or b"").decode(errors="replace")
        return cls(request, response.status_code or 0, text, parsed(text), headers_of(response), call_ns, return_ns)

    @property
    def method(self) -> str:
        return self.request.method

    @property
    def path(self) -> str:
        return self.request.path

    @property
    def sent(self) -> Any:
        return self.request.body

    @property
    def etag(self) -> str:
        return self.headers.get("etag", "")

    @property
    def location(self) -> str:
        return self.headers.get("location", "")

    @property
    def ok(self) -> bool:
        return 200 <= self.status < 300

    def remember_secrets(self) -> None:
        """A secret that this reply names may appear without its name in a path, or in another reply."""
        remember_reply(self.text[:_MAX_SEARCHED])
        remember_reply(self.location)

    def transcript(self) -> Transcript:
        """Headers that may hold a login are left out."""
        self.remember_secrets()
        headers = self.request.headers
        request = [self.method, self.request.url]
        request += [f"({name}: {headers[name]})" for name in ("Content-Type", "If-Match") if name in headers]
        request += [] if self.sent is None else [json.dumps(redact_data(self.sent))]
        reply = [str(self.status or "no response:"), f"(Location: {self.location})" if self.location else "", self.text]
        return Transcript(_line(" ".join(request), _MAX_SHOWN), _line(" ".join(reply), _MAX_SHOWN), self.status)

    def __str__(self) -> str:
        """One line without secrets."""
        self.remember_secrets()
        text = _line(self.text, _MAX_QUOTED)
        result = f"returned {self.status}" if self.status else "failed"
        return f"{self.method} {redact(self.path)} {result}" + (f": {text}" if text else "")


def _line(text: str, max_chars: int) -> str:
    return " ".join(redact(text[: 20 * max_chars]).split())[:max_chars]


def headers_of(response: Any) -> dict[str, str]:
    return {str(name).lower(): str(value) for name, value in (response.headers or {}).items()}


class Unproved(ProblemError):
    """The application did not do what a check would rely on."""

    def __init__(self, what: str, reply: Exchange, next_step: str = "") -> None:
        if reply.status == 415:
            next_step = "declare the type of the body with Endpoint(..., media_type=)"
        super().__init__(f"{what}: {reply}" if what else str(reply), next_step=next_step)
        self.reply = reply


class Api:
    """A requests session and the URL that paths are appended to."""

    def __init__(self, session: Any, base_url: str) -> None:
        self.session, self.base_url = session, base_url.rstrip("/")
        self.requests = 0

    def exchange(self, request: Request) -> Exchange:
        self.requests += 1
        url, call_ns = self.base_url + request.url, time.monotonic_ns()
        try:
            response = self.session.request(request.method, url, **request.arguments(), timeout=TIMEOUT_S)
        except OSError as error:  # also those of requests; their texts may quote a URL with a password
            return Exchange(request, 0, type(error).__name__, call_ns=call_ns, return_ns=time.monotonic_ns())
        if response.status_code >= 500:  # some servers now close the connection without saying so
            self.session.close()
        exchange = Exchange.of(request, response, call_ns)
        if request.method != "GET":  # the final reads are too many; one that is quoted is searched then
            exchange.remember_secrets()
        return exchange


def parsed(text: Any) -> Any:
    """Return None for what is not JSON."""
    try:
        return json.loads(text)
    except TypeError, ValueError, RecursionError:
        return None

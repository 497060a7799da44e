"""swarmproof's own requests to a resource. They follow no redirect, and never raise for what the server does."""

import json
import time
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

from swarmproof.core.redaction import redact

#: To connect, and to wait for a response.
TIMEOUT_S: Final = (5.0, 10.0)
#: The statuses with which applications answer for a missing object.
ABSENT: Final = (403, 404, 410)
_MAX_QUOTED: Final = 200


@dataclass(frozen=True, slots=True)
class Exchange:
    """One request and its response. `status` is 0 if there was none, and `text` is then the error."""

    method: str
    path: str
    sent: Any
    if_match: str
    status: int
    text: str
    document: Any
    etag: str
    call_ns: int
    return_ns: int

    @property
    def ok(self) -> bool:
        return 200 <= self.status < 300

    def __str__(self) -> str:
        """One line without secrets."""
        text = " ".join(redact(self.text[: 20 * _MAX_QUOTED]).split())[:_MAX_QUOTED]
        result = f"returned {self.status}" if self.status else "failed"
        return f"{self.method} {redact(self.path)} {result}" + (f": {text}" if text else "")


class Api:
    """A requests session and the URL that paths are appended to."""

    def __init__(self, session: Any, base_url: str) -> None:
        self.session, self.base_url = session, base_url.rstrip("/")
        self.requests = 0

    def send(self, method: str, path: str, body: Any = None, *, if_match: str = "") -> Exchange:
        headers: Mapping[str, str] = {"If-Match": if_match} if if_match else {}
        self.requests += 1
        call_ns = time.monotonic_ns()
        try:
            response = self.session.request(
                method, self.base_url + path, json=body, headers=headers, allow_redirects=False, timeout=TIMEOUT_S
            )
        except OSError as error:  # also those of requests; their texts may quote a URL with a password
            status, text, etag = 0, type(error).__name__, ""
        else:
            status, text = response.status_code, response.content.decode(errors="replace")
            etag = response.headers.get("ETag", "")
            if status >= 500:  # some servers now close the connection without saying so
                self.session.close()
        return Exchange(method, path, body, if_match, status, text, parsed(text), etag, call_ns, time.monotonic_ns())


def parsed(text: Any) -> Any:
    """Return None for what is not JSON."""
    try:
        return json.loads(text)
    except (TypeError, ValueError, RecursionError):
        return None
